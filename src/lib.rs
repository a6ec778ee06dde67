//! kuboard-ha turns Linux hosts into a highly available Kuboard over SSH: an etcd cluster, QuestDB for the audit log, Kuboard
//! replicas in Docker, and HAProxy with Keepalived.
//!
//! `docs/architecture.md` explains the design. To read the code, start at [`planner::plan`] and [`run::converge()`].

pub mod artifact;
pub mod catalog;
pub mod cli;
pub mod codes;
pub mod diagnosis;
pub mod digest;
pub mod event;
pub mod facts;
pub mod host;
pub mod inventory;
mod language;
mod limits;
pub mod plan;
pub mod planner;
pub mod profile;
pub mod render;
pub mod resource;
pub mod run;
pub mod secret;
pub mod services;
pub mod shell;
pub mod status;

pub use language::in_chinese;
