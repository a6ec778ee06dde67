//! Shares expensive values between the tests of one process.

use std::collections::BTreeMap;
use std::fmt::Debug;
use std::sync::{Arc, Mutex, OnceLock};

/// Values by the `Debug` text of their keys, because an inventory has neither `Eq` nor `Hash`.
pub struct Cache<V>(Mutex<BTreeMap<String, Arc<OnceLock<V>>>>);

impl<V: Clone> Cache<V> {
    pub const fn empty() -> Self {
        Self(Mutex::new(BTreeMap::new()))
    }

    /// A copy of the value for a key. Only callers with the same key wait for `make`.
    pub fn get(&self, key: impl Debug, make: impl FnOnce() -> V) -> V {
        let key = format!("{key:?}");
        let cell = Arc::clone(self.0.lock().expect("a look-up does not panic").entry(key).or_default());
        cell.get_or_init(make).clone()
    }
}
