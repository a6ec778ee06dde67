//! Stops a service on a host that lost this role but stays in the inventory, and removes its secrets.

use crate::facts::model::{Docker, HostFacts, Observed};
use crate::language::{spaced, tr};
use crate::limits;
use crate::plan::builder::{Milestone, PlanBuilder};
use crate::plan::hand_edits;
use crate::plan::model::{Finding, JobId, Reason, Risk, Severity};
use crate::resource::{HostName, ResourceId};
use crate::secret::SecretId;
use crate::shell::Procedure;
use crate::shell::TITLE;

/// The name of the procedure.
pub const NAME: &str = "service.retire";

/// A service, and what it leaves on a host.
pub struct Role<'r> {
    /// `Kuboard`.
    pub name: &'static str,
    /// Its stage in plans, and the first part of its codes: `kuboard`.
    pub stage: &'static str,
    /// Its units.
    pub units: &'r [&'r str],
    /// Its container.
    pub container: Option<&'r str>,
    /// Its files that contain secrets or would start it again. Files that kuboard-ha did not write are kept, and edited ones are renamed.
    pub files: &'r [String],
    /// The manifest entry which says that it has worked, if there is one.
    pub entry: Option<&'r str>,
}

impl Role<'_> {
    /// The step that stops the service and removes these secrets.
    pub fn procedure(&self, title: String, secrets: &[SecretId]) -> Procedure {
        let secrets: Vec<&str> = secrets.iter().map(SecretId::as_str).collect();
        let args = [
            (TITLE, title),
            ("units", self.units.join(" ")),
            ("container", self.container.unwrap_or_default().to_owned()),
            ("files", self.files.join(" ")),
            ("secrets", secrets.join(" ")),
            ("entry", self.entry.unwrap_or_default().to_owned()),
        ];
        Procedure::new(NAME, include_str!("retire.sh"), args)
    }
}

/// The step that stops these units, and removes these files and secrets.
pub(crate) fn removal(title: String, units: &[&str], files: &[String], secrets: &[SecretId]) -> Procedure {
    Role { name: "", stage: "", units, container: None, files, entry: None }.procedure(title, secrets)
}

impl PlanBuilder<'_> {
    /// Adds a job for each host that lost the role, which `hosts` have now. `left` returns the secrets that a
    /// host needs only for this role, or `None` if it never had the role. Call it after all services were
    /// planned, because the job waits for all jobs so far.
    pub fn retire(
        &mut self,
        role: &Role<'_>,
        hosts: &[HostName],
        left: impl Fn(&HostName, &HostFacts) -> Option<Vec<SecretId>>,
    ) {
        let missing: Vec<&str> =
            hosts.iter().filter(|host| self.observed.host(host).is_none()).map(HostName::as_str).collect();
        let before = self.job_ids();

        for host in self.inventory.hosts.keys().filter(|host| !hosts.contains(host)) {
            let Some(secrets) = self.facts.host(host).and_then(|predicted| left(host, predicted)) else {
                continue;
            };

            if !missing.is_empty() {
                let message = tr!(
                    "The inventory no longer lists {host} for {0}. kuboard-ha can stop {0} there and remove its secrets only when all {0} hosts are reachable. Unreachable: {1}.",
                    "清单不再把 {host} 用于 {0}。只有 {0} 的全部主机都能连接时，kuboard-ha 才会在那里停止 {0} 并删除它的敏感信息。无法连接：{1}。",
                    role.name,
                    missing.join(", ")
                );
                let finding = Finding::on(host, Severity::Warning, "service.left-over", message);
                self.find(finding.hint(tr!(
                    "make {} reachable, then run `kuboard-ha up`",
                    "恢复 {} 的连接，再执行 `kuboard-ha up`",
                    missing.join(", ")
                )));
                continue;
            }

            self.stage(role.stage, role.name);
            self.retire_host(role, host, &secrets, &before);
        }
    }

    /// Adds the job for one host, which waits for the jobs in `after`.
    pub fn retire_host(
        &mut self,
        role: &Role<'_>,
        host: &HostName,
        secrets: &[SecretId],
        after: &[JobId],
    ) -> JobId {
        let title = tr!(
            "stop {} and remove its secrets (its data is kept)",
            "停止{}并删除它的敏感信息（数据保留）",
            spaced(role.name)
        );
        let procedure = role.procedure(title, secrets);
        let mut job = self.job(&format!("{}.retire", role.stage), role.stage, host);
        job.after(after);
        let reason = Reason::Needed(tr!(
            "the inventory no longer lists this host for {}",
            "清单不再把这台主机用于{}",
            spaced(role.name)
        ));
        job.call(ResourceId::new("service", role.stage), procedure, reason, Risk::Replace, limits::START);
        let retired = job.done();
        self.provide(Milestone::Retired, retired.clone());
        retired
    }
}

/// The effects of the step.
pub fn effects(call: &Procedure, observed: &mut HostFacts) {
    if call.name != NAME {
        return;
    }
    let words = |name: &str| call.args.get(name).into_iter().flat_map(|words| words.split(' '));
    for unit in words("units") {
        observed.units.insert(unit.to_owned(), None);
    }
    if let Observed::Known(Some(Docker { containers, .. })) = &mut observed.docker {
        words("container").for_each(|name| drop(containers.remove(name)));
    }
    for file in words("files") {
        if observed.has_written(file) {
            hand_edits::remove(file, observed);
        }
    }
    for id in words("secrets") {
        observed.secrets.remove(&SecretId::new(id));
        observed.manifest.remove(&format!("operation rotation:{id}"));
    }
    if let Some(entry) = call.args.get("entry") {
        observed.manifest.remove(entry);
    }
}
