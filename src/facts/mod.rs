//! Facts about hosts: the model, the requests and their script, and the parsers of its output.

pub mod backup;
pub mod connections;
pub mod existing;
pub mod history;
pub mod model;
pub mod probe;
pub mod read;
pub mod requests;
pub mod script;
pub mod service;

pub use model::{Facts, HostFacts, HostState, Observed};
