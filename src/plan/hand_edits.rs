//! Files of ours that somebody has changed since. `remove_file` in `shell/steps.sh` has the same rules.

use crate::facts::manifest::{UNKNOWN, file_entry};
use crate::facts::model::{FileFact, FileState, HostFacts, Observed};
use crate::language::{choose, tr};
use crate::plan::model::{Action, Finding, Severity};
use crate::plan::retire;
use crate::resource::{HostName, Sha256Digest};

const CODE: &str = "file.edited";

impl HostFacts {
    /// Whether a file of ours has another content than its record.
    pub(crate) fn is_edited(&self, path: &str) -> bool {
        let Some(Observed::Known(Some(file))) = self.files.get(path) else { return false };
        matches!(&file.state, FileState::Ours { recorded, intact: false } if recorded.as_str() != UNKNOWN)
    }

    /// Whether another installer may have taken the path of a file of ours.
    pub(crate) fn may_be_taken(&self, path: &str) -> bool {
        self.is_edited(path) && !path.contains("kuboard")
    }
}

/// The warnings about the edited files that a step removes.
pub(super) fn findings(action: &Action, host: &HostName, before: &HostFacts) -> Vec<Finding> {
    let paths = match action {
        Action::Remove { path } => vec![path.as_str()],
        Action::Call(call) if call.name == retire::NAME => call.args["files"].split(' ').collect(),
        _ => Vec::new(),
    };

    let edited = paths.into_iter().filter(|path| before.is_edited(path));
    edited.map(|path| not_deleted(host, path, before)).collect()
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
