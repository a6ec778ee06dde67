//! Runs the rendered scripts that take, prune and copy backups. `stubs.sh` imitates the programs that they call.

#![expect(clippy::unwrap_used, reason = "tests fail by panicking")]

mod histories;
mod objects;
mod off_site;
mod rendering;
mod site;
mod store;
