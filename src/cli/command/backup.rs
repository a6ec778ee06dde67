//! `backup`: takes a backup now, or lists all backups.

use std::cell::Cell;
use std::fmt::Write as _;
use std::fs::File;
use std::io::PipeWriter;
use std::os::fd::OwnedFd;
use std::path::{Path, PathBuf};
use std::time::Instant;

use clap::Args;
use indicatif::HumanBytes;
use serde::Serialize;

use crate::cli::Global;
use crate::cli::backup_file::{BackupFile, save};
use crate::cli::command::status::LIMITS;
use crate::cli::command::{PlannedSite, SavedFacts, interrupted, observe, options};
use crate::cli::engine::Cancel;
use crate::cli::error::CliError;
use crate::cli::exit::Exit;
use crate::cli::output::console::Console;
use crate::cli::output::outcome_event::exit;
use crate::cli::output::outcome_view::outcome_view;
use crate::cli::output::text::{Canvas, columns, elapsed};
use crate::cli::run_error::other_run;
use crate::cli::signals;
use crate::cli::site::{InventoryArg, Site};
use crate::event::count;
use crate::facts::Facts;
use crate::facts::service::{AuditLogBackup, Backup};
use crate::plan::goal::Goal;
use crate::plan::model::{Plan, Planning};
use crate::resource::HostName;
use crate::run::apply::ApplyOutcome;
use crate::run::{Cluster, Hosts, Operator, RunError, RunResult, converge};
use crate::services::backup::{NEWEST, age, all, find, folder as backup_folder, members};
use crate::status::{FurtherBackups, backup_status};

/// Take a backup of Kuboard's data now, and list all backups
///
/// Every etcd host also takes one regularly, by default every 6 h. Each backup is proven: a temporary etcd starts with it and must have the same data. To restore
/// one, run `kuboard-ha up --restore newest`, or use its name or its file.
#[derive(Debug, Args)]
#[command(after_help = "\
Examples:
  kuboard-ha backup
  kuboard-ha backup --list            also without quorum and with dead hosts
  kuboard-ha backup --list -o json | jq '.backups[0].age'
  kuboard-ha backup --to /mnt/safe    copy the newest one to this machine
  kuboard-ha backup --inventory kuboard-20261217T055600Z-etcd2.tar.age \\
      --identity key.txt > inventory.yaml")]
pub struct BackupArgs {
    #[command(flatten)]
    inventory: InventoryArg,
    /// Only list the backups
    #[arg(long)]
    list: bool,
    /// Copy the newest backup with users to this folder, encrypted for `backup.encrypt_to`. Takes no new one
    #[arg(long, value_name = "FOLDER", conflicts_with = "list")]
    to: Option<PathBuf>,
    /// With --to: copy this backup from the list
    #[arg(long, value_name = "BACKUP", requires = "to", default_value = NEWEST, hide_default_value = true)]
    name: String,
    /// With --to: do not encrypt. Anyone who can read the file controls all imported clusters
    #[arg(long, requires = "to")]
    plain: bool,
    /// Print the inventory that a backup in this file contains
    #[arg(long = "inventory", value_name = "FILE", conflicts_with_all = ["list", "to"])]
    contained_inventory: Option<PathBuf>,
    /// The file with the private key for an encrypted backup
    #[arg(long, value_name = "FILE", requires = "contained_inventory")]
    identity: Option<PathBuf>,
    #[command(flatten)]
    saved: SavedFacts,
}

pub(super) async fn run(args: &BackupArgs, global: &Global, console: &Console) -> Result<Exit, CliError> {
    if let Some(path) = &args.contained_inventory {
        return print_inventory(path, args.identity.as_deref(), console);
    }
    let site = Site::load(&args.inventory, console)?;
    if let Some(folder) = &args.to {
        return copy(site, folder, args, global, console).await;
    }
    if args.list || args.saved.facts.is_some() {
        let planned = observe(site, &args.saved, Vec::new(), Some(LIMITS), global, console).await?;
        let PlannedSite { site, facts, .. } = &planned;
        return print(site, facts, console);
    }
    // This command prints no findings, so it must not record them as shown.
    let site = Site { goal: Goal::BackUp, shows_findings: false, ..site.with_secrets()? };
    let start = Instant::now();
    let feed = console.observation_feed();
    let cancel = Cancel::new();
    signals::listen(&cancel, &feed);
    let options = options(global, &cancel, feed.clone());
    let mut cluster = Once { hosts: Hosts::new(site.target(), options), is_done: Cell::new(false) };
    let outcome = converge(&mut cluster, &mut NoQuestions, &cancel).await;
    feed.finish();
    let outcome = outcome?;
    if let Some(error) = other_run(&outcome) {
        return Err(error);
    }
    if matches!(outcome.result, RunResult::Converged | RunResult::Unchanged) {
        return print(&site, &outcome.facts, console);
    }
    console.say(&outcome_view(&site, &outcome, &elapsed(start.elapsed()), console.stderr_canvas()));
    Ok(exit(&outcome))
}

fn print_inventory(path: &Path, identity: Option<&Path>, console: &Console) -> Result<Exit, CliError> {
    let Some(inventory) = BackupFile::open(path, identity)?.inventory else {
        let error = format!("the backup {} contains no inventory", path.display());
        return Err(CliError::new(Exit::Inventory, error)
            .hint("write a new one:\n  kuboard-ha init > inventory.yaml"));
    };
    console.result(&inventory)?;
    Ok(Exit::Ok)
}

/// Copies a backup from its host to a folder on this machine.
async fn copy(
    site: Site,
    folder: &Path,
    args: &BackupArgs,
    global: &Global,
    console: &Console,
) -> Result<Exit, CliError> {
    let recipient = if args.plain { None } else { Some(recipient(&site)?) };
    if !folder.is_dir() {
        return Err(CliError::new(Exit::Usage, format!("there is no folder {}", folder.display())));
    }
    let planned = observe(site, &args.saved, Vec::new(), Some(LIMITS), global, console).await?;
    let PlannedSite { site, facts, .. } = &planned;
    let Some((host, backup)) = find(facts, &args.name) else {
        let wanted = if args.name == NEWEST { "a backup that contains users" } else { &args.name };
        let error = CliError::new(Exit::Blocked, format!("no reachable host has {wanted}"));
        return Err(error.hint(format!("list all backups:\n  {} --list", site.command("backup"))));
    };
    let ending = if recipient.is_some() { ".tar.age" } else { ".tar" };
    let name = format!("{}-{}{ending}", site.inventory.cluster, backup.name);
    let failed = |error: &dyn std::error::Error| {
        CliError::new(Exit::Unexpected, "cannot copy the backup").because(error)
    };
    let (reader, writer) = std::io::pipe().map_err(|error| failed(&error))?;
    let target = folder.to_owned();
    let saving = tokio::task::spawn_blocking(move || save(reader, &target, &name, recipient.as_deref()));
    let sent = send(site, &host, &backup, writer, global, console).await;
    let saved = saving.await.map_err(|error| failed(&error))?;
    let path = match (sent, saved) {
        // Saving ended first, for example because the disk is full.
        (Err(error), Err(reason)) if error.kind == Exit::Unexpected => return Err(reason),
        (Err(error), _) | (_, Err(error)) => return Err(error),
        (Ok(()), Ok(path)) => path,
    };
    if console.is_json() {
        let (schema, cluster) = ("kuboard-ha.backups/1", &site.inventory.cluster);
        let (backups, unreachable) = (vec![Row { host: &host, backup: &backup }], Vec::new());
        console.document(&Document {
            schema,
            cluster,
            backups,
            unreachable,
            file: Some(&path),
            off_site: None,
            audit_log: Vec::new(),
        })?;
    } else {
        let (name, content, path) = (&backup.name, backup.content(), path.display());
        console.result(&format!("copied {name} ({content}) to {path}\n"))?;
    }
    Ok(Exit::Ok)
}

/// The key for which copies are encrypted.
fn recipient(site: &Site) -> Result<Box<dyn age::Recipient + Send>, CliError> {
    site.inventory.backup.recipient().ok_or_else(|| {
        let error = "the inventory has no key for which the backup can be encrypted";
        CliError::new(Exit::Blocked, error).hint(
            "create one with `age-keygen -o key.txt`, keep that file in a safe place, and write the public key to the inventory:\n  \
             backup: { encrypt_to: age1… }\nWith --plain, anyone who can read the file controls all imported clusters",
        )
    })
}

/// Sends a backup from its host into a pipe.
async fn send(
    site: &Site,
    host: &HostName,
    backup: &Backup,
    pipe: PipeWriter,
    global: &Global,
    console: &Console,
) -> Result<(), CliError> {
    let (cancel, feed) = (Cancel::new(), console.observation_feed());
    signals::listen(&cancel, &feed);
    let mut hosts = Hosts::new(site.target(), options(global, &cancel, feed.clone()));
    let folder = format!("{}/{}", backup_folder(&site.inventory), backup.name);
    let mut pipe = tokio::fs::File::from_std(File::from(OwnedFd::from(pipe)));
    let sent = tokio::select! {
        sent = hosts.download(host, &folder, &mut pipe) => sent.map_err(|error| CliError::host(host, &error)),
        () = cancel.cancelled() => Err(interrupted()),
    };
    feed.finish();
    sent
}

/// Hosts that get one plan: a backup could be taken again and again.
struct Once<'a> {
    hosts: Hosts<'a>,
    is_done: Cell<bool>,
}

impl Cluster for Once<'_> {
    async fn observe(&mut self) -> Facts {
        self.hosts.observe().await
    }

    fn plan(&self, facts: &Facts) -> Planning {
        if self.is_done.get() { Planning::default() } else { self.hosts.plan(facts) }
    }

    async fn apply(&mut self, plan: &Plan) -> Result<ApplyOutcome, RunError> {
        let outcome = self.hosts.apply(plan).await?;
        self.is_done.set(outcome.is_complete());
        Ok(outcome)
    }
}

/// A backup changes nothing that a user must confirm.
struct NoQuestions;

impl Operator for NoQuestions {
    async fn confirm(&mut self, _planning: &Planning, _facts: &Facts) -> bool {
        true
    }
}

/// The backups for programs.
#[derive(Serialize)]
struct Document<'a> {
    schema: &'static str,
    cluster: &'a str,
    backups: Vec<Row<'a>>,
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
}

fn print(site: &Site, facts: &Facts, console: &Console) -> Result<Exit, CliError> {
    let backups = all(facts);
    let hosts = members(&site.inventory).iter();
    let unreachable: Vec<&HostName> = hosts.filter(|host| facts.host(host).is_none()).collect();
    let observed = facts.hosts.keys().filter_map(|host| facts.host(host));
    let mut audit_log: Vec<&AuditLogBackup> =
        observed.flat_map(|observed| &observed.backups.audit_log).collect();
    audit_log.sort_by_key(|backup| backup.age);
    let status = backup_status(&site.inventory, facts);
    if console.is_json() {
        let rows = backups.iter().map(|(host, backup)| Row { host, backup }).collect();
        let (schema, cluster) = ("kuboard-ha.backups/1", &site.inventory.cluster);
        let (file, off_site) = (None, status.off_site.as_ref());
        console.document(&Document {
            schema,
            cluster,
            backups: rows,
            unreachable,
            file,
            off_site,
            audit_log,
        })?;
        return Ok(Exit::Ok);
    }
    let mut text = table(&backups, console.canvas());
    for further in status.further() {
        let _ = writeln!(text, "{}", further.summary());
    }
    for AuditLogBackup { name, age: seconds, bytes, rows } in audit_log {
        let (bytes, rows) = (HumanBytes(*bytes), count(rows, "record"));
        let _ = writeln!(text, "  {name}  {}  {bytes}  {rows}", age(*seconds));
    }
    console.result(&text)?;
    for host in unreachable {
        console.say(&format!("{host} is unreachable and may have other backups\n"));
    }
    Ok(Exit::Ok)
}

/// One line for each backup, the newest first.
fn table(backups: &[(HostName, Backup)], canvas: &Canvas) -> String {
    if backups.is_empty() {
        return "There is no backup yet. To take one: kuboard-ha backup\n".to_owned();
    }
    let wide = backups.iter().map(|(_, backup)| columns(&backup.name)).max().unwrap_or(0);
    let mut text = format!("{}  age      size        users  clusters\n", canvas.cell(None, "name", wide));
    for (_, backup) in backups {
        let row = [
            canvas.cell(None, &backup.name, wide),
            canvas.cell(None, &age(backup.age), 7),
            canvas.cell(None, &HumanBytes(backup.bytes).to_string(), 10),
            canvas.cell(None, &backup.users.to_string(), 5),
            backup.clusters.to_string(),
        ];
        let _ = writeln!(text, "{}", row.join("  "));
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
            name                    age      size        users  clusters
            20261217T055600Z-etcd2  3 min    17.17 MiB   3      2
            20261210T055600Z-etcd1  7 days   2.00 KiB    12     2
        "#]]
        .assert_eq(&table(&backups, &Canvas::PLAIN));
    }
}
