//! Findings about QuestDB's host, except its data.

use crate::inventory::Service;
use crate::inventory::model::{Questdb, QuestdbFlavour};
use crate::language::tr;
use crate::plan::builder::PlanBuilder;
use crate::plan::model::{Finding, Severity};
use crate::resource::Artifact;
use crate::services::common::owners::Belongings;
use crate::services::questdb::names::{JAVA_NEEDED, JAVA_PACKAGE, release};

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
    Belongings::of(Service::Questdb, builder.inventory).retire_leaving(builder);
}
