//! Kuboard: one replica per host, in a Docker container. Replicas keep their state in etcd and their audit log in QuestDB.
//!
//! # The failover to another member or replica
//!
//! Kuboard sends requests to all etcd members in turn, and has no keepalive. On its own, it would keep using a silent member for 15 min. So a member is avoided
//! after it fails `/health`, which needs quorum, twice in a row. If all fail, all are used. `templates/kuboard/etcd-watch.j2` does that, or with TLS or an
//! external etcd, the proxy. `net.ipv4.tcp_retries2=5` in the container ends any connection 13 s after a request that was not acknowledged.
//!
//! HAProxy avoids a replica after two failed checks or one failed login. Failed logins alone never exclude most replicas.

mod admin_password;
mod adoption;
mod agents;
mod audit_log;
mod causes;
mod causes_pull;
mod check;
mod content;
mod docker;
mod docker_archive;
mod effects;
mod engine_settings;
mod etcd_watch;
mod first_start;
mod missing_agents;
mod names;
mod network;
mod no_proxy;
mod overlap;
pub(crate) mod pause;
mod plan;
mod profile;
pub(crate) mod public_key;
mod read;
mod replica;
mod requests;
pub(crate) mod resolver;
mod retire;
mod rollback;
mod running_replicas;
mod shutdown;
mod signs;
mod state;
mod store;
pub(crate) mod turn;

pub(crate) use admin_password::check_admin_password;
pub(crate) use adoption::udp_agents;
pub use adoption::{adopt, by_hand};
pub use agents::{agent_addresses, agent_command, has_agent, lost_agents};
pub(crate) use audit_log::lacks_table;
pub use causes::cause;
pub(crate) use causes::{NO_ETCD, missing_rules, suspect_hardening};
pub(crate) use causes_pull::{pull_cause, registry_unreachable};
pub(crate) use docker::{KEEP_FORWARDING, is_too_old as is_old_docker};
pub(crate) use docker_archive::folders as docker_folders;
pub use effects::effects;
pub(crate) use etcd_watch::{ERROR_FILE as WATCH_ERROR, UNIT as WATCH_UNIT};
pub use missing_agents::{MISSING as MISSING_AGENTS, is_settled};
pub use names::{CONTAINER, ENV_FILE, SERVED};
pub(crate) use names::{DOCKER_UNIT, KEY_IN_CONTAINER, port_in_image};
pub(crate) use plan::STAGE;
pub use plan::plan;
pub use profile::profile;
pub(crate) use replica::restart_proxy;
pub use replica::{renew, stop};
pub(crate) use requests::{PROBE, PROCESSES, env_request, reconnected};
pub use requests::{ready, requests};
pub use retire::retire;
pub(crate) use rollback::Rollback;
pub(crate) use running_replicas::find_installed;
pub(crate) use shutdown::{
    docker_requests, is_part_of_docker, keeps_docker, shut_down, uninstall, uninstall_docker,
};
pub use state::serves_on_other_ports;
pub(crate) use state::{has_passed_check, runs, state};
pub(crate) use store::{
    STORE, has_moved, needs_former_proxy, other_store, replica_without_members, used_endpoints,
    uses_client_tls,
};

pub use crate::services::common::names::removal_command;
pub use crate::services::common::usage::{changes_login_type, login_type};
