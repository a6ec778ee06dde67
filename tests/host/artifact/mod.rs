//! Downloads over loopback, and harmful archives.

#![expect(clippy::unwrap_used, reason = "a test fails by panicking")]

mod bundle_packages;
mod bundle_registry;
mod bundle_use;
mod bundler;
mod credentials;
mod environment;
mod failures;
mod fetching;
mod hostile;
mod lying;
mod planted;
mod registry;
mod server;
mod sharing;
