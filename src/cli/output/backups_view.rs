//! The list of backups, for people and for programs.

use std::fmt::Write as _;
use std::path::Path;

use serde::Serialize;

use crate::cli::error::CliError;
use crate::cli::exit::Exit;
use crate::cli::language::{counted, is_chinese, tr};
use crate::cli::output::console::Console;
use crate::cli::output::login_view::login_view;
use crate::cli::output::outcome_view::hang;
use crate::cli::output::text::{Canvas, Tone, clean_line, columns};
use crate::cli::site::Site;
use crate::diagnosis::disk::size;
use crate::facts::backup::{AuditLogBackup, Backup};
use crate::facts::{Facts, HostFacts};
use crate::inventory::Inventory;
use crate::language::choose;
use crate::resource::HostName;
use crate::run::operations::backup::FetchedBackup;
use crate::services::backup::change::precedes;
use crate::services::backup::{AUDIT_LOG, NEWEST, age, all, find_audit_log, members};
use crate::services::data_history;
use crate::status::{FurtherBackups, backup_status};

const SCHEMA: &str = "kuboard-ha.backups/1";

/// The backups for programs.
#[derive(Default, Serialize)]
struct Document<'a> {
    schema: &'static str,
    cluster: &'a str,
    backups: Vec<Row<'a>>,
    /// The backup that `up --restore newest` takes.
    #[serde(skip_serializing_if = "Option::is_none")]
    newest: Option<&'a str>,
    /// Hosts that may have further backups.
    unreachable: Vec<&'a HostName>,
    /// The copy on this machine.
    #[serde(skip_serializing_if = "Option::is_none")]
    file: Option<&'a Path>,
    /// The copies in another place, if the inventory asks for them.
    #[serde(skip_serializing_if = "Option::is_none")]
    off_site: Option<&'a FurtherBackups>,
    /// The backups of the audit log.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    audit_log: Vec<&'a AuditLogBackup>,
}

#[derive(Serialize)]
struct Row<'a> {
    host: &'a HostName,
    #[serde(flatten)]
    backup: &'a Backup,
    /// The change before which `up` or `down` took it.
    #[serde(skip_serializing_if = "Option::is_none")]
    precedes: Option<&'a str>,
}

/// Prints which backup was copied, and where.
pub(crate) fn print_copy(site: &Site, fetched: &FetchedBackup, console: &Console) -> Result<Exit, CliError> {
    let FetchedBackup { host, backup, path } = fetched;
    if console.is_json() {
        console.document(&Document {
            schema: SCHEMA,
            cluster: &site.inventory.cluster,
            backups: vec![Row { host, backup, precedes: None }],
            file: Some(path),
            ..Document::default()
        })?;
    } else {
        console.result(&tr!(
            "copied {} ({}) to {}\n",
            "已把 {}（{}）复制到 {}\n",
            backup.name,
            backup.content(),
            path.display()
        ))?;
    }
    Ok(Exit::Ok)
}

/// Prints all backups.
pub(crate) fn print(site: &Site, facts: &Facts, console: &Console) -> Result<Exit, CliError> {
    let backups = all(facts);
    let newest = data_history(&site.inventory, facts).newest().map(|(_, backup)| backup.name.as_str());
    let hosts = members(&site.inventory).iter();
    let unreachable: Vec<&HostName> =
        hosts.filter(|host| facts.host(host).is_none_or(HostFacts::is_partial)).collect();
    let observed = facts.reached();
    let mut audit_log: Vec<&AuditLogBackup> =
        observed.flat_map(|observed| &observed.backups.audit_log).collect();
    audit_log.sort_by_key(|backup| backup.age);
    let status = backup_status(&site.inventory, facts);
    let is_complete = unreachable.is_empty();
    let is_unknown = !is_complete && unreachable.len() == members(&site.inventory).len();
    let exit = if is_unknown { Exit::Unreachable } else { Exit::Ok };

    if console.is_json() {
        let rows = backups
            .iter()
            .map(|(host, backup)| Row { host, backup, precedes: precedes(facts, backup) })
            .collect();
        let (schema, cluster) = (SCHEMA, &site.inventory.cluster);
        let (file, off_site) = (None, status.off_site.as_ref());
        console.document(&Document {
            schema,
            cluster,
            backups: rows,
            newest,
            unreachable,
            file,
            off_site,
            audit_log,
        })?;
        return Ok(exit);
    }
    if is_unknown {
        console.result(&tr!(
            "The backups are unknown: none of their hosts answers\n",
            "备份情况未知：保存备份的主机都没有应答\n"
        ))?;
        console.say(&login_view(facts, console.stderr_canvas()));
        return Ok(exit);
    }

    let mut text = match (backups.is_empty(), is_complete) {
        (true, true) => tr!(
            "There is no backup yet. To take one: {}\n",
            "还没有备份。立即备份：{}\n",
            site.command("backup")
        ),
        (true, false) => tr!("The reachable hosts have no backup\n", "能连接的主机上没有备份\n"),
        (false, _) => table(&backups, facts, console.canvas()),
    };
    if let Some(name) = newest {
        text += &tr!("`up --restore newest` takes {name}\n", "`up --restore newest` 会使用 {name}\n");
    }
    for further in status.further() {
        let _ = writeln!(text, "{}", further.observed_summary(!facts.has_unreachable_host()));
    }
    for AuditLogBackup { name, age: seconds, bytes, rows } in audit_log {
        let (bytes, rows) = (size(*bytes), counted(rows, "record", "条记录"));
        let _ = writeln!(text, "  {name}  {}  {bytes}  {rows}", age(*seconds));
    }
    text.extend(audit_log_restore(&site.inventory, facts).map(|line| console.canvas().wrapped(&line)));
    console.result(&text)?;
    for host in unreachable {
        let state = match facts.host(host) {
            Some(_) => choose("could not be read completely", "的状态未能完整读取"),
            None => choose("is unreachable", "无法连接"),
        };
        console
            .say(&tr!("{host} {state} and may have other backups\n", "{host} {state}，可能还有其他备份\n"));
    }
    console.say(&login_view(facts, console.stderr_canvas()));
    Ok(Exit::Ok)
}

/// How the audit log comes back.
fn audit_log_restore(inventory: &Inventory, facts: &Facts) -> Option<String> {
    if let Some((_, AuditLogBackup { name, .. })) = find_audit_log(facts, NEWEST) {
        return Some(tr!(
            "`up --restore {AUDIT_LOG}newest` takes {name}",
            "`up --restore {AUDIT_LOG}newest` 会使用 {name}"
        ));
    }

    let storage = &inventory.backup.copy_to.as_ref()?.rclone;
    inventory.backup.audit_log.then(|| {
        tr!(
            "{storage} may have earlier copies of the audit log. `up --restore FILE` takes one",
            "{storage} 中可能有审计日志较早的异地备份，可以用 `up --restore FILE` 恢复"
        )
    })
}

/// The names of backups with a date in the future.
fn future(facts: &Facts) -> Vec<&String> {
    facts.reached().flat_map(|observed| &observed.backups.future).collect()
}

/// One line for each backup, the newest first, and below it the change that it precedes.
fn table(backups: &[(HostName, Backup)], facts: &Facts, canvas: &Canvas) -> String {
    let future = future(facts);
    let wide = backups.iter().map(|(_, backup)| columns(&backup.name)).max().unwrap_or(0);
    let content = if backups.iter().any(|(_, backup)| backup.keys.is_some()) {
        tr!("keys ", "键   ")
    } else {
        tr!("users", "用户 ")
    };

    let mut text = tr!(
        "{}  age      size        {content}  clusters  reason\n",
        "{}  距今      大小        {content}  集群      原因\n",
        canvas.cell(None, &tr!("name", "名称"), wide)
    );

    for (_, backup) in backups {
        let age = if future.contains(&&backup.name) { tr!("future", "未来") } else { age(backup.age) };
        let row = [
            canvas.cell(None, &backup.name, wide),
            canvas.cell(None, &age, if is_chinese() { 8 } else { 7 }),
            canvas.cell(None, &size(backup.bytes), 10),
            canvas.cell(None, &backup.keys.unwrap_or(backup.users).to_string(), 5),
            canvas.cell(None, &backup.clusters.to_string(), 8),
            backup.identity.as_ref().map_or("-", |identity| identity.reason.as_str()).to_owned(),
        ];
        let _ = writeln!(text, "{}", row.join("  "));
        if let Some(change) = precedes(facts, backup) {
            hang(
                &mut text,
                &tr!("  before ", "  随后的变更："),
                &clean_line(change),
                Some(Tone::Dim),
                canvas,
            );
        }
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn backups_are_a_table() {
        let backup = |name: &str, age, bytes, users| Backup {
            name: name.to_owned(),
            age,
            revision: 7,
            bytes,
            users,
            clusters: 2,
            ..Backup::default()
        };
        let backups = [
            (HostName::new("etcd2"), backup("20261217T055600Z-etcd2", 180, 18_000_000, 3)),
            (HostName::new("etcd1"), backup("20261210T055600Z-etcd1", 604_800, 2_048, 12)),
        ];
        expect_test::expect![[r#"
            name                    age      size        users  clusters  reason
            20261217T055600Z-etcd2  3 min    17 MiB      3      2         -
            20261210T055600Z-etcd1  7 days   2 KiB       12     2         -
        "#]]
        .assert_eq(&table(&backups, &Facts::default(), &Canvas::PLAIN));
    }
}
