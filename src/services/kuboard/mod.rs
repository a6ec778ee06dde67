//! Kuboard: one replica per host, in a Docker container. Replicas keep their state in etcd and their audit log in QuestDB.

mod admin_password;
mod adoption;
mod agents;
mod audit_log;
mod causes;
mod check;
mod content;
mod docker;
mod effects;
mod etcd_watch;
mod missing_agents;
mod names;
mod plan;
mod profile;
mod read;
mod replica;
mod requests;
mod store;

pub(crate) use admin_password::check_admin_password;
pub use adoption::{adopt, by_hand};
pub use agents::{agent_addresses, agent_command, has_agent, lost_agents};
pub use causes::cause;
pub(crate) use causes::{NO_ETCD, missing_rules};
pub use check::{removal_command, retire};
pub use effects::effects;
pub(crate) use etcd_watch::UNIT as WATCH_UNIT;
pub use missing_agents::{MISSING as MISSING_AGENTS, is_settled};
pub(crate) use names::KEY_IN_CONTAINER;
pub use names::{CONTAINER, ENV_FILE, SERVED};
pub use plan::plan;
pub use profile::profile;
pub(crate) use replica::runs;
pub use replica::{renew, serves_on_other_ports, stop};
pub(crate) use requests::PROCESSES;
pub use requests::{changes_login_type, login_type, ready, requests};
pub(crate) use store::other_store;
