//! Findings about QuestDB's host, except its data.

use crate::inventory::model::{Questdb, QuestdbFlavour};
use crate::language::tr;
use crate::plan::builder::PlanBuilder;
use crate::plan::model::{Finding, Severity};
use crate::plan::retire::Role;
use crate::resource::{Artifact, HostName};
use crate::secret::SecretId;
use crate::services::questdb::names::{ENV_FILE, JAVA_NEEDED, JAVA_PACKAGE, SERVED, UNIT, release};
use crate::services::questdb::plan::STAGE;

/// The release for QuestDB's host and its directory; reports a release without a digest. Preflight reports unsupported architectures.
pub fn release_for(builder: &mut PlanBuilder<'_>, questdb: &Questdb) -> Option<(Artifact, String)> {
    let host = &questdb.host;
    let arch = builder.observed.host(host)?.system.arch?;
    match release(questdb, arch) {
        Ok(found) => Some(found),
        Err(error) => {
            let message = tr!(
                "{error}. kuboard-ha does not install a release that it cannot verify.",
                "{error}。kuboard-ha 不会安装无法校验的发行版。"
            );
            let finding = Finding::on(host, Severity::Blocked, "questdb.no-digest", message);
            builder.find(finding.hint(error.hint));
            None
        }
    }
}

/// Reports a Java that is too old, unless the distribution's package will replace it. On RPM systems, an installed Java stays the default.
pub fn java(builder: &mut PlanBuilder<'_>, questdb: &Questdb) {
    let host = &questdb.host;
    let Some(observed) = builder.observed.host(host) else { return };
    let java = observed.questdb.as_ref().and_then(|questdb| questdb.java);
    let installed = matches!(observed.packages.get(JAVA_PACKAGE), Some(Some(_)));
    let stays = installed || observed.system.uses_rpm();
    let Some(java) = java.filter(|java| *java < JAVA_NEEDED && stays) else { return };
    if questdb.flavour != QuestdbFlavour::NoJre {
        return;
    }
    let message = tr!(
        "/usr/bin/java is Java {java}. QuestDB needs Java {JAVA_NEEDED} or later.",
        "/usr/bin/java 是 Java {java}。QuestDB 需要 Java {JAVA_NEEDED} 或更高版本。"
    );
    let install = (!installed).then(|| observed.system.install_command("java-11-openjdk-headless") + "\n  ");
    let hint = tr!(
        "set questdb.flavour: rt, or choose a newer Java on the host:\n  {}update-alternatives --config java",
        "设置 questdb.flavour: rt，或者在主机上选择较新的 Java：\n  {}update-alternatives --config java",
        install.unwrap_or_default()
    );
    builder.find(Finding::on(host, Severity::Blocked, "questdb.java-too-old", message).hint(hint));
}

/// Adds the job that stops QuestDB on a host that lost the role; its data stays.
pub fn retire(builder: &mut PlanBuilder<'_>) {
    super::retention::retire(builder);
    let inventory = builder.inventory;
    let hosts: Vec<HostName> = inventory.questdb.iter().map(|questdb| questdb.host.clone()).collect();
    let role = Role {
        name: "QuestDB",
        stage: STAGE,
        units: &[UNIT],
        container: None,
        files: &[ENV_FILE.to_owned()],
        entry: Some(SERVED),
    };
    builder.retire(&role, &hosts, |host, observed| {
        let password = SecretId::new(SecretId::QUESTDB_PASSWORD);
        let is_left = observed.secrets.contains_key(&password) && !inventory.kuboard.hosts.contains(host);
        let is_set_up = observed.manifest.contains_key(SERVED) || observed.has_written(ENV_FILE);
        is_set_up.then(|| is_left.then_some(password).into_iter().collect())
    });
}
