//! Facts about hosts: the model, the requests and their script, and the parsers of its output.

pub mod backup;
pub mod capabilities;
pub mod certificate;
pub(crate) mod chain;
pub mod connections;
pub(crate) mod databases;
pub mod existing;
pub mod fsync;
pub mod health;
pub mod history;
pub(crate) mod late;
pub(crate) mod lineage;
pub(crate) mod machine;
pub(crate) mod manifest;
pub mod model;
pub(crate) mod offers;
pub(crate) mod operations;
pub(crate) mod ownership;
pub mod probe;
pub mod read;
pub(crate) mod replica;
pub mod requests;
pub(crate) mod rules;
pub mod script;
pub mod service;
pub mod shutdown;
pub(crate) mod signs;
pub(crate) mod traffic;

pub use model::{Facts, HostFacts, HostState, Observed};
