//! kuboard-ha turns Linux hosts into a highly available Kuboard over SSH: an etcd cluster, QuestDB for the audit log, Kuboard
//! replicas in Docker, and HAProxy with Keepalived.
//!
//! This page explains the design to new maintainers. `CONTRIBUTING.md` explains how to build and test the program, and how to add
//! to it.
//!
//! # What happens in a run
//!
//! 1. [`inventory`] reads and validates the user's file. It reports all mistakes at once.
//! 2. [`run`] opens one root shell on each host, over one SSH connection ([`host::session`]), and observes the hosts. This is
//!    read-only. The result is [`facts::Facts`].
//! 3. [`planner::plan`] compares the inventory with the facts. The result is a [`plan::model::Planning`]: jobs in an order, and
//!    findings.
//! 4. If a finding blocks, the run ends. If the plan restarts or replaces something, `up` asks the user.
//! 5. [`run::apply`] locks all hosts and runs the jobs. A job is a list of steps on one host. Jobs on different hosts run in
//!    parallel. Before the first job, all hosts record who starts the run and what changed in the inventory.
//! 6. The run observes and plans again. It has succeeded when the new plan is empty. It applies at most five plans
//!    ([`run::converge()`]).
//!
//! `up` does all of this. `check`, `plan` and `status` end after step 3 and change nothing.
//!
//! # Rules
//!
//! - **Planning is pure.** It has no I/O, no clock, no random numbers and no values of secrets. The same input gives the same
//!   plan, so most tests need no host. [`plan::effects`] describes how a step changes the facts. The planner uses it to plan
//!   several steps in advance, and the tests use it to prove that a plan reaches its goal.
//! - **Facts are observations.** A value that could not be read is [`facts::Observed::Unknown`] and never counts as absent. Facts
//!   describe what runs, not only which files exist: if a run ends between writing a file and restarting the service, the next
//!   run finds the difference.
//! - **The hosts hold the truth.** Generated secrets, records and locks are in `/var/lib/kuboard-ha` on the hosts, readable by
//!   root. The machine that runs kuboard-ha has only a cache of downloads, so any other machine can continue.
//! - **A refusal names a way out.** If the state of the data is ambiguous, a finding blocks, and its hint has the next command.
//!   kuboard-ha never deletes the data of a service: it moves the data aside, and asks before it replaces anything that is in
//!   use.
//! - **Done means observed.** After a service was started, a step waits until the service works. If it cannot work, [`diagnosis`]
//!   finds the cause and the wait ends early.
//! - **A run can end at any time.** If the connection ends, the shell on the host finishes its current step. The steps inherit
//!   the lock, so no other run changes the host before they have ended. Each job first checks its preconditions. If one no longer
//!   holds, the run observes and plans again.
//! - **Record, do not guess.** A restore, migration, rotation or adoption has a typed record in the manifest, with a sequence
//!   number. The highest one wins, so a host that returns starts nothing. A backup names its installation, the lineage of its data
//!   and its reason; choosing and pruning use these.
//! - **Check everything, then change.** An operation in several parts plans the later ones from predicted facts before its first
//!   step. [`run::operations`] reach hosts only through one trait, so the simulated hosts can run them.
//! - **Plans contain no secrets.** Secrets are generated on a host. A plan contains only their names, the planner compares
//!   fingerprints, and the hosts insert the values into files ([`resource::Content`]). If a secret is copied to another host, its
//!   value passes through the memory of this program.
//!
//! # The order of a deployment
//!
//! The planner orders the services, and gives them the backup before a risky change. `tests/cli/layers.rs` lists which of them
//! import each other. Their jobs wait for a [`plan::builder::Milestone`], for example until etcd has quorum.
//! Everything else runs in parallel, and what is already done is skipped.
//!
//! 1. **Preparation** on all hosts: generate and copy secrets; install programs, packages, Docker and Kuboard's image; allow new
//!    clients to connect to etcd and QuestDB. This restarts no service.
//! 2. **etcd starts.** Members with data start first, then empty members one after another.
//! 3. **etcd is updated** when all members are healthy. First, members are removed, replaced or added one at a time, with a
//!    backup before the first removal. Then members with changed settings restart one after another, the leader last.
//!
//!    kuboard-ha does not change an external etcd. In place of 2 and 3, a proxy starts on each Kuboard host after Docker.
//! 4. **QuestDB** starts without waiting for etcd. It is ready when it accepts a login.
//! 5. **Kuboard.** In a new Kuboard, the first replica starts after QuestDB, and writes the first keys and the audit table.
//!    Then the others start. In an existing Kuboard, replicas that are down start first, then the working ones are replaced one after
//!    another. A replica is ready when users can log in.
//! 6. **The load balancer.** HAProxy and Keepalived start without waiting for Kuboard. If they already serve users, one host is
//!    changed after another, and the holder of the floating address last. Then each balancer host waits until Kuboard answers at
//!    this address.
//! 7. **Kubernetes clusters.** One replica at a time restarts and imports the clusters of the inventory that Kuboard does not have.
//!    Then the other replicas restart in turn.
//! 8. **Lost roles.** Hosts that are no longer Kuboard or QuestDB hosts stop the service and delete its secrets.
//! 9. **Access lists.** Addresses that are no longer needed are removed from the access lists of etcd and QuestDB. If this locks
//!    out a client that needs access, the previous list is restored.
//! 10. **Health.** If a path of a user's request fails although its services run, `up` repairs it, or fails with the cause.
//!
//! # Where things are
//!
//! A folder imports only from the rows below its own. `tests/cli/layers.rs` checks this. Only [`cli`], [`run`], [`host`] and
//! [`artifact`] have side effects.
//!
//! | folder | content |
//! |---|---|
//! | [`cli`] | commands, options, the user's files, output, exit codes |
//! | [`run`] | the loop of `up`, and operations; `run::apply` is the only code that changes hosts |
//! | [`status`] | the document that `status` prints |
//! | [`planner`] | the whole plan, and the checks before it |
//! | [`services`] | one folder per service: what to observe, jobs, findings, causes of failures |
//! | [`plan`], [`diagnosis`], [`host`] | plans as data, for any service; why a service does not start; shells on hosts |
//! | [`facts`], [`profile`], [`artifact`] | the state of a host, and the script that reads it; what a service needs there; downloads |
//! | [`inventory`], [`render`] | the user's file; templates |
//! | [`catalog`], [`codes`], [`event`] | known releases; explanations of all codes; events of a run |
//! | [`resource`], [`shell`] | names and contents of files, units and so on; shell scripts as data |
//! | [`secret`] | values that cannot be printed |
//! | [`digest`] | SHA-256 |
//!
//! The shell scripts of a service are in its folder, and the files that it writes on hosts are in `templates/`. Steps and
//! probes leave JSON to a [`shell::Reader`] in this program. The backup of an external etcd parses it, because a timer runs it.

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
