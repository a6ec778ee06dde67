//! The status of the certificate that browsers see.

use std::time::Duration;

use serde::Serialize;

use crate::facts::certificate::DAY;
use crate::facts::model::Facts;
use crate::inventory::Inventory;
use crate::services::load_balancer::served_expiry;

#[derive(Clone, Copy, Debug, Serialize)]
pub(crate) struct CertificateStatus {
    /// In seconds since 1970.
    pub expires: u64,
    /// `None` if it has expired.
    pub days_left: Option<u64>,
}

impl CertificateStatus {
    /// `None` without HTTPS, or if no balancer was observed. `now` is the time since 1970.
    pub fn of(inventory: &Inventory, facts: &Facts, now: Duration) -> Option<Self> {
        let expires = served_expiry(inventory, facts)?.as_secs();
        Some(Self { expires, days_left: expires.checked_sub(now.as_secs()).map(|left| left / DAY) })
    }
}
