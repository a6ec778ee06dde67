//! Puts a backup of the audit log in the place of the present records, which are set aside.

use super::names::{CLAIMED, OWNER, UNIT};
use super::plan::{STAGE, prepare};
use super::requests::ready;
use crate::codes::{BACKUP_RESTORED_BEFORE, QUESTDB_RESTORE};
use crate::facts::backup::{AuditLogBackup, age};
use crate::facts::model::HostFacts;
use crate::inventory::model::Questdb;
use crate::language::{choose, counted, tr};
use crate::limits;
use crate::plan::builder::{JobBuilder, PlanBuilder, Rest};
use crate::plan::goal::AuditLogArchive;
use crate::plan::model::{Action, Finding, Reason, Risk, Severity, Step};
use crate::resource::ResourceId;
use crate::shell::{Procedure, TITLE};

/// Manifest entry: the id of the last restore, and the name of its backup.
const RESTORED: &str = "questdb restored";
const EXCHANGE: &str = "questdb.exchange";

/// Adds the job of a requested restore. The rest is planned afterwards, because it depends on the restored records.
pub(crate) fn plan(builder: &mut PlanBuilder<'_>) {
    let Some((request, archive)) = builder.goal.audit_log_restore() else { return };
    let Some(questdb) = &builder.inventory.questdb else { return };
    let Some(observed) = builder.observed.host(&questdb.host) else {
        return builder.find(unreachable(questdb));
    };

    let name = archive.backup.name.as_str();
    let has_data = observed.questdb.as_ref().is_some_and(|facts| facts.has_data);
    let last = observed.manifest.get(RESTORED).and_then(|value| value.split_once(' '));
    match last {
        Some((id, _)) if id == request.id => return,
        Some((_, backup)) if backup == name && has_data && !request.again => {
            return builder.find(restored_before(name));
        }
        // QuestDB's own jobs refuse a database of somebody else.
        _ if has_data && !observed.manifest.contains_key(CLAIMED) => return,
        _ => builder.find(announcement(questdb, &archive.backup, has_data)),
    }

    builder.stage(STAGE, "QuestDB");
    let prepared = prepare(builder, questdb);
    let answers = ready(builder.inventory);
    let mut job = builder.job("questdb.restore", STAGE, &questdb.host);
    job.after([&prepared]);
    unpack(&mut job, questdb, archive);
    exchange(&mut job, questdb, &format!("{} {name}", request.id), has_data);
    if let Some(answers) = answers
        && observed.runs(UNIT)
    {
        let reason =
            Reason::Needed(tr!("it must start with the restored records", "它必须能用恢复的记录启动"));
        job.wait(ResourceId::new("questdb", "login"), answers, reason, limits::READY);
    }
    job.done();
    builder.end_part(Rest::CheckedNow);
}

fn unpack(job: &mut JobBuilder<'_, '_>, questdb: &Questdb, archive: &AuditLogArchive) {
    let name = &archive.backup.name;
    let args = [
        ("sha256", archive.artifact.sha256.to_string()),
        ("name", name.clone()),
        ("data_dir", questdb.data_dir.clone()),
        (TITLE, tr!("unpack the backup {name}", "解开备份 {name}")),
    ];
    let procedure = Procedure::new("questdb.unpack", include_str!("unpack_backup.sh"), args);
    let reason = Reason::Needed(tr!("before QuestDB stops", "在 QuestDB 停止之前"));

    job.stage_artifact(&archive.artifact);
    job.call(ResourceId::new("questdb", "data"), procedure, reason, Risk::None, limits::COPY);
}

fn exchange(job: &mut JobBuilder<'_, '_>, questdb: &Questdb, value: &str, has_data: bool) {
    let args = [
        ("data_dir", questdb.data_dir.clone()),
        ("unit", UNIT.to_owned()),
        ("claimed", CLAIMED.to_owned()),
        ("restored", RESTORED.to_owned()),
        ("value", value.to_owned()),
        (TITLE, tr!("give QuestDB the records of the backup", "让 QuestDB 使用备份中的记录")),
    ];
    let procedure = Procedure::new(EXCHANGE, include_str!("exchange.sh"), args);
    let (why, risk) = if has_data {
        (choose("the present records are set aside", "现有的记录会被移到一边"), Risk::Replace)
    } else {
        (choose("it has none", "它还没有记录"), Risk::None)
    };

    job.call(
        ResourceId::new("service", "questdb"),
        procedure,
        Reason::Needed(why.to_owned()),
        risk,
        limits::START,
    );
}

pub(super) fn effects(step: &Step, observed: &mut HostFacts) {
    let Action::Call(Procedure { name: EXCHANGE, args, .. }) = &step.action else { return };
    observed.manifest.insert(CLAIMED.to_owned(), args["data_dir"].clone());
    observed.manifest.insert(RESTORED.to_owned(), args["value"].clone());

    let questdb = observed.questdb.get_or_insert_default();
    (questdb.has_data, questdb.has_tables, questdb.unreadable) = (true, true, false);
    questdb.data_owner = Some(OWNER.to_owned());
}

fn announcement(questdb: &Questdb, backup: &AuditLogBackup, has_data: bool) -> Finding {
    let (name, records) = (&backup.name, counted(backup.rows, "record", "条记录"));
    let mut message = tr!(
        "The audit log gets the backup {name}, which is {} old and has {records}.",
        "审计日志将恢复为备份 {name}，它是 {}前的，有 {records}。",
        age(backup.age)
    );
    if has_data {
        message += &tr!(
            " The present records move to {}/aside-…, so Kuboard no longer shows the later ones.",
            "现有的记录会移到 {}/aside-… 中，之后 Kuboard 不再显示备份之后的记录。",
            questdb.data_dir
        );
    }
    Finding::on(&questdb.host, Severity::Warning, QUESTDB_RESTORE, message)
}

fn restored_before(name: &str) -> Finding {
    let message = tr!(
        "Nothing is restored: the audit log has got {name} before. A second restore would remove the later records.",
        "没有恢复任何内容：审计日志之前已恢复过 {name}。再次恢复会移走之后的记录。"
    );
    let hint = choose("to restore it anyway, add --again", "如果仍要恢复，请加上 --again");
    Finding::cluster(Severity::Warning, BACKUP_RESTORED_BEFORE, message).hint(hint)
}

fn unreachable(questdb: &Questdb) -> Finding {
    let message =
        choose("The audit log cannot be restored without this host.", "没有这台主机就无法恢复审计日志。");
    let hint = choose(
        "start it, or set questdb.host to another host",
        "请启动它，或者把 questdb.host 改为另一台主机",
    );
    Finding::on(&questdb.host, Severity::Blocked, QUESTDB_RESTORE, message).hint(hint)
}
