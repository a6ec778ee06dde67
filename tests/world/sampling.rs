//! Decides how many generated cases a test runs, and which.
//!
//! `KUBOARD_HA_TESTS=quick`, the default, runs a sample, and `KUBOARD_HA_TESTS=full` runs everything. `KUBOARD_HA_SEED=N`
//! repeats the sample and the random inputs of an earlier run.

use std::cell::Cell;
use std::hash::{DefaultHasher, Hash, Hasher as _};
use std::str::FromStr;
use std::sync::{LazyLock, Mutex};
use std::{env, thread};

/// The value for the tier that `KUBOARD_HA_TESTS` names.
pub fn by_tier<T>(quick: T, full: T) -> T {
    match env::var_os("KUBOARD_HA_TESTS") {
        None => quick,
        Some(tier) if tier == "quick" => quick,
        Some(tier) if tier == "full" => full,
        Some(tier) => panic!("KUBOARD_HA_TESTS must be `quick` or `full`, not `{}`", tier.display()),
    }
}

pub fn is_full() -> bool {
    by_tier(false, true)
}

/// The number in an environment variable, or else the one for the tier.
pub fn count<T: FromStr>(variable: &str, quick: T, full: T) -> T {
    let default = by_tier(quick, full);
    number(variable).unwrap_or(default)
}

fn number<T: FromStr>(variable: &str) -> Option<T> {
    let value = env::var_os(variable)?;
    let text = value.to_string_lossy();
    Some(text.parse().unwrap_or_else(|_| panic!("{variable} must be a number, not `{text}`")))
}

/// The text in `KUBOARD_HA_CASE`, which limits a test to the cases that have it in their names.
pub fn selection() -> Option<String> {
    env::var("KUBOARD_HA_CASE").ok()
}

/// Whether [`selection`] includes the case with this name.
pub fn is_selected(name: &str) -> bool {
    selection().is_none_or(|text| name.contains(&text))
}

/// The seed of this test program, which only `KUBOARD_HA_SEED` changes.
#[expect(clippy::print_stderr, reason = "a failed test must show its seed")]
pub fn seed() -> u64 {
    static SEED: LazyLock<u64> = LazyLock::new(|| number("KUBOARD_HA_SEED").unwrap_or(1));
    thread_local!(static IS_PRINTED: Cell<bool> = const { Cell::new(false) });

    // Each test has a thread, and a failure shows only the output of that test.
    if !IS_PRINTED.replace(true) {
        eprintln!("KUBOARD_HA_TESTS={} KUBOARD_HA_SEED={}", by_tier("quick", "full"), *SEED);
    }
    *SEED
}

/// A seed that depends only on [`seed`] and the label.
pub fn seed_for(label: impl Hash) -> u64 {
    let mut hasher = DefaultHasher::new();
    (seed(), label).hash(&mut hasher);
    hasher.finish()
}

/// Up to `count` random items, in their original order. Different labels give independent choices.
pub fn choose<T>(label: impl Hash, count: usize, items: impl IntoIterator<Item = T>) -> Vec<T> {
    let mut numbered: Vec<(usize, T)> = items.into_iter().enumerate().collect();
    numbered.sort_by_cached_key(|(index, _)| seed_for((&label, index)));
    numbered.truncate(count);

    numbered.sort_by_key(|(index, _)| *index);
    numbered.into_iter().map(|(_, item)| item).collect()
}

/// Up to `quick` random items in the quick tier, and all of them in the full tier. Panics if there are none.
pub fn subset<T>(label: impl Hash, quick: usize, items: impl IntoIterator<Item = T>) -> Vec<T> {
    let chosen = choose(label, by_tier(quick, usize::MAX), items);
    assert!(!chosen.is_empty(), "there is nothing to test");
    chosen
}

/// Maps items on all cores. The results have no fixed order.
pub fn in_parallel<T: Sync, R: Send>(items: &[T], work: impl Fn(&T) -> R + Sync) -> Vec<R> {
    let queue = Mutex::new(items.iter());
    let next = || queue.lock().expect("taking an item does not panic").next();
    let drain = || std::iter::from_fn(next).map(&work).collect::<Vec<R>>();
    let cores = thread::available_parallelism().map_or(1, usize::from);

    thread::scope(|scope| {
        let workers: Vec<_> = (0..cores).map(|_| scope.spawn(drain)).collect();
        workers.into_iter().flat_map(|worker| worker.join().expect("no worker panics")).collect()
    })
}
