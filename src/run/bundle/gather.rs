//! `bundle --packages-from`: apt or dnf on a connected machine chooses, downloads and verifies the packages for its system.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write as _;
use std::fs::File;
use std::io::{self, Seek as _, Write as _};
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use super::{BundleError, BundleErrorKind};
use crate::artifact::bundle::{BundleContent, places};
use crate::artifact::counted::ByteProgress;
use crate::diagnosis::plain;
use crate::facts::capabilities::{Offer, without_epoch};
use crate::facts::offers;
use crate::host::local::Local;
use crate::host::session::{Observation, Session, SessionOptions, Sudo};
use crate::host::ssh::askpass::Password;
use crate::host::ssh::{SshClient, SshTransport};
use crate::host::{HostError, Transport};
use crate::inventory::Inventory;
use crate::inventory::bundled::{APT_LIST, PackageFile, PackageSet};
use crate::inventory::model::Ssh;
use crate::language::{choose, tr};
use crate::limits;
use crate::resource::{Arch, HostName, Sha256Digest};
use crate::run::hosts::secret_variables;
use crate::run::{LoginSecrets, packages, random_name};
use crate::services::kuboard::is_old_docker;
use crate::shell::{Procedure, RUNTIME, without_comments};

/// Hosts can get these in another way, or rarely need them.
const OPTIONAL: [&str; 4] = ["docker.io", "apparmor", "age", "rclone"];
/// The fields that apt needs to choose a package. It also compares them with those of an installed one.
const FIELDS: [&str; 14] = [
    "Package",
    "Version",
    "Architecture",
    "Multi-Arch",
    "Essential",
    "Priority",
    "Installed-Size",
    "Depends",
    "Pre-Depends",
    "Recommends",
    "Conflicts",
    "Breaks",
    "Replaces",
    "Provides",
];

/// The packages of one system, in an unlinked file.
pub(crate) struct GatheredPackages {
    pub set: PackageSet,
    /// In the order of its files.
    pub contents: Vec<BundleContent>,
    /// The packages that its sources lack, each with the reason.
    pub left_out: Vec<String>,
}

/// A shell on a machine that reaches its package sources. Its temporary folder goes when the shell ends.
pub(crate) struct PackageHost {
    name: String,
    session: Session,
    folder: String,
    uses_apt: bool,
    /// It has no files.
    pub system: PackageSet,
}

impl PackageHost {
    /// Logs in, and checks the tools. Without a `login`, it is this machine.
    pub(crate) async fn open(
        name: &str,
        login: Option<(Ssh, LoginSecrets)>,
        inventory: &Inventory,
    ) -> Result<Self, BundleError> {
        let mut options = SessionOptions::new(&inventory.cluster, &random_name(), RUNTIME);
        let transport: Box<dyn Transport> = match login {
            None => Box::new(Local::new(name)),
            Some((ssh, secrets)) => {
                options.sudo =
                    (ssh.user.as_deref() != Some("root")).then_some(Sudo { password: secrets.sudo_password });
                let password = secrets.password.map(Password::fetched_by_this_program);
                let client = SshClient::without_variables(secret_variables(inventory));
                Box::new(SshTransport::new(
                    HostName::new(name),
                    Ssh { persist: None, ..ssh },
                    password,
                    &client,
                ))
            }
        };
        let mut session =
            Session::open(transport.as_ref(), options).await.map_err(|error| lost(name, error))?;

        let answer = session.gather(&script("begin", "", ""), limits::QUICK).await;
        let text = answer.map_err(|error| lost(name, error))?.text;
        let values = |key: &'static str| {
            text.lines().filter_map(move |line| line.strip_prefix(key)?.strip_prefix(' '))
        };
        let value = |key| values(key).next().unwrap_or_default().to_owned();
        let missing: Vec<&str> = values("lacks").collect();
        if !missing.is_empty() {
            return Err(lacks_tools(name, &missing));
        }

        let arch = match value("machine").as_str() {
            "x86_64" => Some(Arch::Amd64),
            "aarch64" => Some(Arch::Arm64),
            _ => None,
        };
        let (folder, version) = (value("folder"), value("version"));
        let Some(arch) = arch.filter(|_| folder.starts_with('/') && !version.is_empty()) else {
            let hint = choose(
                "choose an amd64 or arm64 machine that runs a numbered release, and whose /var/tmp is writable",
                "请选择一台 amd64 或 arm64 的机器，它的发行版要有版本号，且 /var/tmp 可写",
            );
            return Err(failed(name, plain(&text.replace('\n', "; ")), hint));
        };

        let system = PackageSet { os: value("os"), version, arch, files: Vec::new() };
        Ok(Self { name: name.to_owned(), session, folder, uses_apt: value("tool") == "apt-cache", system })
    }

    /// Gets all packages that the inventory may need into an unlinked file in `directory`.
    pub(crate) async fn gather(
        mut self,
        inventory: &Inventory,
        directory: &Path,
        progress: ByteProgress<'_>,
    ) -> Result<GatheredPackages, BundleError> {
        let gathered = self.download(inventory, directory, progress).await;
        // If this fails, the folder goes with the shell.
        let _ = self.run("end", &BTreeSet::new(), limits::UNIT).await;
        let _ = self.session.close().await;
        gathered
    }

    async fn download(
        &mut self,
        inventory: &Inventory,
        directory: &Path,
        progress: ByteProgress<'_>,
    ) -> Result<GatheredPackages, BundleError> {
        let mut names = packages::for_bundle(inventory, self.uses_apt);
        let offered = self.run("offers", &names, limits::INSTALL).await?;
        let left_out = self.leave_out(&mut names, &offered.text)?;

        let downloaded = self.run("download", &names, limits::COPY).await?;
        if downloaded.rc != 0 {
            let last = downloaded.text.lines().rfind(|line| !line.trim().is_empty());
            let why =
                last.filter(|_| downloaded.rc != 124).unwrap_or(choose("the download timed out", "下载超时"));
            return Err(failed(&self.name, plain(why), &self.sources_hint()));
        }

        let unwritable = |error: io::Error| {
            let message =
                tr!("cannot store the packages in {}", "无法把软件包保存到 {}", directory.display());
            let hint = choose("check the free space there", "请检查该位置的剩余空间");
            BundleError::new(BundleErrorKind::Local, message, hint).because(&error)
        };
        let file = Arc::new(tempfile::tempfile_in(directory).map_err(unwritable)?);
        let mut into = tokio::fs::File::from_std(file.try_clone().map_err(unwritable)?);
        let folder = format!("{}/files", self.folder);
        let copied = self.session.send_folder_counted(&folder, &mut into, progress).await;
        copied.map_err(|error| lost(&self.name, error))?;

        let descriptions = self.uses_apt.then_some(downloaded.text);
        let archive = Arc::clone(&file);
        let files = tokio::task::spawn_blocking(move || list(&archive, descriptions.as_deref())).await;
        let files = files.map_err(io::Error::from).and_then(|files| files).map_err(unwritable)?;

        let contents =
            files.iter().map(|part| BundleContent::Package(Arc::clone(&file), part.clone())).collect();
        let set = PackageSet { files, ..self.system.clone() };
        match set.fault() {
            Some(why) => Err(failed(&self.name, why, &self.sources_hint())),
            None => Ok(GatheredPackages { set, contents, left_out }),
        }
    }

    /// Removes the optional packages that the sources cannot provide, and says why. Fails if they lack another one.
    fn leave_out(&self, names: &mut BTreeSet<&str>, output: &str) -> Result<Vec<String>, BundleError> {
        let (offered, system) = (offers::read(output), self.system.title());
        let mut left_out = Vec::new();
        for name in names.clone() {
            match offered.get(name) {
                Some(Offer::Version(version)) if name == "docker.io" && is_old_docker(version) => left_out
                    .push(tr!(
                        "Docker {version} from {system} is too old, so hosts with that system will use the static archive",
                        "{system} 的 Docker {version} 太旧，这些主机将使用静态二进制包"
                    )),
                Some(Offer::Version(_)) => continue,
                _ if OPTIONAL.contains(&name) => left_out.push(tr!(
                    "{name} is not available from the {system} package sources",
                    "{system} 的软件源无法提供 {name}"
                )),
                _ => {
                    let answer = output.split("@@ ").find(|answer| answer.starts_with(&format!("{name} ")));
                    let mut why = format!("{name}: {}", plain(&offers::reason(answer.unwrap_or(output))));
                    for source in offers::broken_sources(output) {
                        why += &tr!("; the source {source} is broken", "；软件源 {source} 不可用");
                    }
                    return Err(failed(&self.name, why, &self.sources_hint()));
                }
            }
            names.remove(name);
        }
        Ok(left_out)
    }

    async fn run(
        &mut self,
        part: &str,
        names: &BTreeSet<&str>,
        limit: Duration,
    ) -> Result<Observation, BundleError> {
        let names: Vec<&str> = names.iter().copied().collect();
        let script = script(part, &self.folder, &names.join(" "));
        self.session.gather(&script, limit).await.map_err(|error| lost(&self.name, error))
    }

    fn sources_hint(&self) -> String {
        let refresh = if self.uses_apt { "apt-get update" } else { "dnf makecache" };
        tr!(
            "that machine needs working package sources and free space in /var/tmp. dnf also needs root. To test the sources there:\n  {refresh}",
            "那台机器需要可用的软件源，/var/tmp 也要有空间。dnf 还需要 root 权限。在那台机器上测试软件源：\n  {refresh}"
        )
    }
}

fn script(part: &str, folder: &str, names: &str) -> String {
    let args =
        [("part", part.to_owned()), ("package_folder", folder.to_owned()), ("packages", names.to_owned())];
    without_comments(&Procedure::new("bundle.packages", include_str!("gather.sh"), args).script())
}

fn failed(name: &str, why: String, hint: &str) -> BundleError {
    let message = tr!("cannot get the packages from {name}", "无法从 {name} 获取软件包");
    BundleError { causes: vec![why], ..BundleError::new(BundleErrorKind::Content, message, hint) }
}

fn lost(name: &str, error: HostError) -> BundleError {
    let usual = choose(
        "check the host name and the inventory's `ssh` section. To use this machine, specify `--packages-from local`",
        "请检查主机名和清单中的 `ssh` 一节。要使用本机，请写 `--packages-from local`",
    );
    BundleError {
        kind: BundleErrorKind::Unreachable,
        ..failed(name, error.message, error.hint.as_deref().unwrap_or(usual))
    }
}

fn lacks_tools(name: &str, tools: &[&str]) -> BundleError {
    if tools.contains(&"dnf") {
        let why = tr!("it has neither apt-get nor dnf", "它既没有 apt-get，也没有 dnf");
        return failed(
            name,
            why,
            choose(
                "choose a machine that runs the same system as the hosts",
                "请选择一台与主机系统相同的机器",
            ),
        );
    }

    let tools = tools.join(" ");
    let hint = tr!(
        "kuboard-ha installs nothing on that machine. Install {tools} there, then run the same command again",
        "kuboard-ha 不会在那台机器上安装任何东西。请先在那里安装 {tools}，再执行同一条命令"
    );
    failed(name, tr!("it does not have {tools}", "它缺少 {tools}"), &hint)
}

/// The files in the archive of a machine's folder; blocks. With apt's `descriptions`, it appends the list for apt to the archive.
pub(super) fn list(archive: &Arc<File>, descriptions: Option<&str>) -> io::Result<Vec<PackageFile>> {
    let mut files = Vec::new();
    for (path, (offset, bytes)) in places(archive)? {
        let name = without_escaped_epoch(path.strip_prefix("files/").unwrap_or(&path));
        let mut file = PackageFile { name, sha256: Sha256Digest::of(b""), bytes, offset };
        (file.sha256, _) =
            BundleContent::Package(Arc::clone(archive), file.clone()).measure(&mut io::sink())?;
        files.push(file);
    }

    if let Some(descriptions) = descriptions {
        let text = apt_list(descriptions, &files)?;
        let mut end = archive.as_ref();
        let offset = end.seek(io::SeekFrom::End(0))?;
        end.write_all(text.as_bytes())?;
        let sha256 = Sha256Digest::of(text.as_bytes());
        files.push(PackageFile { name: APT_LIST.to_owned(), sha256, bytes: text.len() as u64, offset });
    }
    Ok(files)
}

/// apt names a download `NAME_EPOCH%3aVERSION_ARCH.deb`. Its releases disagree on whether a list escapes that `%` again.
fn without_escaped_epoch(name: &str) -> String {
    match name.split_once('_') {
        Some((package, rest)) => format!("{package}_{}", without_epoch(&rest.replace("%3a", ":"))),
        None => name.to_owned(),
    }
}

/// Turns the output of `apt-cache show` into the list of a source that has these files.
fn apt_list(descriptions: &str, files: &[PackageFile]) -> io::Result<String> {
    let mut by_file = BTreeMap::new();
    for description in descriptions.split("\n\n") {
        let unfolded = description.replace("\n ", " ");
        let fields: BTreeMap<&str, &str> =
            unfolded.lines().filter_map(|line| line.split_once(": ")).collect();
        let field = |name| fields.get(name).copied().unwrap_or_default();
        let kept: String =
            FIELDS.iter().filter_map(|name| Some(format!("{name}: {}\n", fields.get(name)?))).collect();
        by_file
            .entry(offers::deb_file(field("Package"), field("Version"), field("Architecture")))
            .or_insert(kept);
    }

    let mut text = String::new();
    for PackageFile { name, sha256, bytes, .. } in files {
        let fields =
            by_file.get(name).ok_or_else(|| io::Error::other(format!("apt does not describe {name}")))?;
        let _ = writeln!(text, "{fields}Filename: ./{name}\nSize: {bytes}\nSHA256: {sha256}\n");
    }
    Ok(text)
}
