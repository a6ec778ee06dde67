//! Deletes the secrets that came from the user's machine and that the inventory no longer names. Earlier backups still have them.

use crate::facts::HostFacts;
use crate::language::{choose, tr};
use crate::limits;
use crate::plan::builder::PlanBuilder;
use crate::plan::model::{Reason, Risk};
use crate::plan::retire::Role;
use crate::plan::secrets::is_used;
use crate::resource::ResourceId;
use crate::secret::SecretId;
use crate::services::common::earlier_plans;

const STAGE: &str = "unused-secrets";

/// Adds a job for each host. Call it after all services are planned, because it waits for all jobs so far.
pub(crate) fn plan(builder: &mut PlanBuilder<'_>) {
    let before = builder.job_ids();
    builder.stage(STAGE, choose("Unused secrets", "不再使用的密钥"));
    for host in builder.inventory.hosts.keys() {
        let secrets = builder.facts.host(host).map(|observed| unused(builder, observed));
        let Some(secrets) = secrets.filter(|secrets| !secrets.is_empty()) else { continue };

        let names: Vec<&str> = secrets.iter().map(SecretId::as_str).collect();
        let title = tr!("delete the secrets {}", "删除密钥 {}", names.join(", "));
        let role = Role { name: STAGE, stage: STAGE, units: &[], container: None, files: &[], entry: None };
        let reason = Reason::Needed(tr!("the inventory no longer names them", "清单不再使用它们"));

        let mut job = builder.job("unused-secrets.delete", STAGE, host);
        job.after(&before);
        job.call(
            ResourceId::new("secret", STAGE),
            role.procedure(title, &secrets),
            reason,
            Risk::None,
            limits::UNIT,
        );
        job.done();
    }
}

/// A secret stays while a file still has its value, for example that of a replica which cannot be replaced yet.
fn unused(builder: &PlanBuilder<'_>, observed: &HostFacts) -> Vec<SecretId> {
    if earlier_plans::is_before_1_3(observed) {
        return Vec::new();
    }
    let named = builder.inventory.supplied_secrets();

    let mut unused = Vec::new();
    for (id, fingerprint) in &observed.secrets {
        let original = id.original();
        if original.is_never_generated()
            && !named.contains_key(&original)
            && !is_used(&builder.facts, fingerprint)
        {
            unused.push(id.clone());
        }
    }
    unused
}
