//! Files of ours that somebody has changed since. A service may have read any version of its file, so it reads the file again when `up`
//! writes it back. `place_file` and `remove_file` in `shell/steps.sh` have the same rules.

use crate::facts::manifest::{UNKNOWN, file_entry};
use crate::facts::model::{FileFact, FileState, HostFacts, Observed};
use crate::language::{choose, tr};
use crate::plan::effects::stamp_key;
use crate::plan::model::{Action, Finding, Severity};
use crate::plan::retire;
use crate::resource::{HostName, Sha256Digest};

const CODE: &str = "file.edited";
/// Stands for these reloads among the changes that a saved plan of an earlier version lacks.
pub(crate) const RELOADS: &str = "reloads after hand edits";

impl HostFacts {
    /// Whether a file of ours has another content than its record.
    pub(crate) fn is_edited(&self, path: &str) -> bool {
        let Some(Observed::Known(Some(file))) = self.files.get(path) else { return false };
        matches!(&file.state, FileState::Ours { recorded, intact: false } if recorded.as_str() != UNKNOWN)
    }

    /// Whether a file may have had another content before it was deleted. The program of a unit never reads the unit's file.
    fn is_deleted(&self, path: &str) -> bool {
        let is_gone = self.files.get(path) == Some(&Observed::Known(None));
        is_gone && self.has_written(path) && !path.starts_with("/etc/systemd/")
    }

    /// Whether a running service may have a version of this file that kuboard-ha did not write.
    pub(crate) fn may_use_edit(&self, path: &str) -> bool {
        let is_written_back = self.capabilities.files.written_back.contains(path);
        (is_written_back || self.is_edited(path) || self.is_deleted(path)) && !self.keeps(RELOADS)
    }

    /// Whether a unit runs with the present content of these files.
    pub(crate) fn runs_with(&self, unit: &str, files: &[&str]) -> bool {
        let paths: Vec<String> = files.iter().map(|path| (*path).to_owned()).collect();
        let present = Observed::Known(Some(stamp_key(&paths, self)));
        let has_stamp = matches!(self.units.get(unit), Some(Some(state)) if state.running == present);

        has_stamp && !files.iter().any(|path| self.may_use_edit(path))
    }

    /// Whether another installer may have taken the path of a file of ours.
    pub(crate) fn may_be_taken(&self, path: &str) -> bool {
        self.is_edited(path) && !path.contains("kuboard")
    }
}

/// Why a service restarts after a hand edit.
pub(crate) fn edit_in_use(path: &str) -> String {
    tr!("it may use a hand edit of {path}", "它可能在使用手工修改过的 {path}")
}

/// The warnings about the edited files that a step writes back or removes.
pub(super) fn findings(action: &Action, host: &HostName, before: &HostFacts) -> Vec<Finding> {
    let paths = match action {
        Action::WriteFile { path, .. } | Action::Sysctl { path, .. } if before.is_edited(path) => {
            return vec![written_back(host, path)];
        }
        Action::Remove { path } => vec![path.as_str()],
        Action::Call(call) if call.name == retire::NAME => call.args["files"].split(' ').collect(),
        _ => Vec::new(),
    };

    let edited = paths.into_iter().filter(|path| before.is_edited(path));
    edited.map(|path| not_deleted(host, path, before)).collect()
}

fn written_back(host: &HostName, path: &str) -> Finding {
    let message = tr!(
        "{path} was changed by hand. `up` writes it back, and keeps the changed text as {path}.edited.",
        "{path} 被手工修改过。`up` 会把它写回原样，并把修改后的内容保存为 {path}.edited。"
    );
    let hint = choose(
        "to keep a setting, put it into the inventory. `kuboard-ha plan --diff` shows the change",
        "要保留某项设置，请把它写入清单。`kuboard-ha plan --diff` 会显示改动",
    );
    Finding::on(host, Severity::Warning, CODE, message).hint(hint)
}

fn not_deleted(host: &HostName, path: &str, before: &HostFacts) -> Finding {
    let message = if before.may_be_taken(path) {
        tr!(
            "{path} was changed after kuboard-ha wrote it, and may belong to another installer now. It stays, and kuboard-ha forgets it.",
            "{path} 在 kuboard-ha 写入后被修改过，现在可能属于其他安装程序。它会保留，kuboard-ha 不再管理它。"
        )
    } else {
        tr!(
            "{path} was changed after kuboard-ha wrote it. This host no longer needs it, so it is renamed to {path}.edited.",
            "{path} 在 kuboard-ha 写入后被修改过。这台主机不再需要它，所以它会被改名为 {path}.edited。"
        )
    };
    let hint = choose(
        "if nothing uses this file, delete it after the run. It may contain secrets",
        "如果没有程序使用这个文件，请在运行结束后删除它。其中可能有密钥",
    );
    Finding::on(host, Severity::Warning, CODE, message).hint(hint)
}

/// Applies the effects of replacing a file. Call it before the file changes.
pub(super) fn replace(path: &str, predicted: &mut HostFacts) {
    if predicted.is_edited(path) || predicted.is_deleted(path) {
        predicted.capabilities.files.written_back.insert(path.to_owned());
    }
}

/// Applies the effects of a start or reload that reads these files.
pub(crate) fn mark_read(files: &[impl AsRef<str>], predicted: &mut HostFacts) {
    for path in files {
        predicted.capabilities.files.written_back.remove(path.as_ref());
    }
}

/// Applies the effects of the removal of a file.
pub(super) fn remove(path: &str, predicted: &mut HostFacts) {
    let is_taken = predicted.may_be_taken(path);
    predicted.manifest.remove(&file_entry(path));

    match predicted.files.get_mut(path) {
        Some(Observed::Known(Some(FileFact { state, text, .. }))) if is_taken => {
            *state = FileState::Foreign(Sha256Digest::of(text.as_deref().unwrap_or_default().as_bytes()));
        }
        _ => drop(predicted.files.insert(path.to_owned(), Observed::Known(None))),
    }
}
