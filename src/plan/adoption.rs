//! Files that a user installed by hand and kuboard-ha takes over.

use crate::facts::model::{FileFact, FileState, Observed};
use crate::language::tr;
use crate::limits;
use crate::plan::builder::JobBuilder;
use crate::plan::model::{Action, Reason, Risk};
use crate::resource::ResourceId;

/// The recorded key of such a file, until kuboard-ha replaces it.
pub const ADOPTED: &str = "adopted";

impl JobBuilder<'_, '_> {
    /// A file of the user that kuboard-ha may replace from now on. A copy of it stays beside it.
    pub fn adopt(&mut self, path: &str) {
        let found = self.predicted().and_then(|host| host.files.get(path)).and_then(Observed::known);
        if !matches!(found, Some(Some(FileFact { state: FileState::Foreign(_), .. }))) {
            return;
        }
        let action = Action::Adopt { path: path.to_owned() };
        let reason = Reason::Needed(tr!("it was installed by hand", "它是手工安装的"));
        self.step(ResourceId::new("file", path), action, reason, Risk::Replace, limits::QUICK);
    }
}
