//! Finds out why a service does not start, from what its host shows. Pure.
//!
//! A [`Profile`] says what to collect. [`script`] turns it into one shell script with a time limit, [`read`] parses the
//! output into [`Evidence`], and [`summarize`] picks the lines to show. A cause is a function from evidence to [`Cause`].
//! Causes that any service may have are here; those of one service are in its own folder. `preflight` reports the
//! problems that it finds before a run with the same functions, and so in the same words.

pub mod clock;
pub mod disk;
mod evidence;
mod lines;
pub mod machine;
mod memory;
mod packages;
pub(crate) mod path;
pub mod port;
mod program;
mod script;
mod summary;
mod unit;

pub use evidence::{ContainerEvidence, Evidence, OwnedPath, Reach, Reached, UnitEvidence, read};
pub use lines::plain;
pub use script::script;
pub use summary::summarize;

use crate::event::Cause;
pub use crate::profile::Profile;

/// The most likely cause among those that any service may have. If there is none, [`fallback_cause`] is the
/// fallback.
pub fn general(evidence: &Evidence) -> Option<Cause> {
    packages::cause(evidence)
        .or_else(|| memory::cause(evidence))
        .or_else(|| disk::cause(evidence))
        .or_else(|| machine::denied(evidence))
        .or_else(|| path::cause(evidence))
        .or_else(|| path::immutable(evidence))
        .or_else(|| program::cause(evidence))
        .or_else(|| port::cause(evidence))
        .or_else(|| disk::owner(evidence))
        .or_else(|| clock::cause(evidence))
}

/// The fallback for an unknown cause: the unit or container failed, or fails again and again.
pub fn fallback_cause(evidence: &Evidence) -> Option<Cause> {
    unit::cause(evidence)
}

#[cfg(test)]
pub(crate) mod testing;
#[cfg(test)]
mod tests;
