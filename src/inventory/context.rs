//! Describes what the inventory needs from the machine that reads it. This layer does no I/O.

use std::path::{Path, PathBuf};

use super::problem::ValueError;
use crate::language::tr;

/// The machine that reads the inventory.
#[derive(Clone, Copy)]
pub struct Context<'a> {
    /// The folder of the inventory: relative paths start here.
    pub folder: &'a Path,
    /// The user's home folder, for `~/` in paths that kuboard-ha reads.
    pub home: Option<&'a Path>,
    /// Reads a public file such as a certificate; the error is a fragment like `no such file`. Further lines of the error
    /// say what to do, if the path is right and the content is not.
    pub read: &'a dyn Fn(&Path) -> Result<String, String>,
}

impl Context<'_> {
    /// Reads a file. The message of the error starts with `failure`; `hint` applies unless the reader has its own.
    pub(crate) fn read_file(&self, path: &Path, failure: &str, hint: &str) -> Result<String, ValueError> {
        (self.read)(path).map_err(|error| {
            let (why, hint) = error.split_once('\n').unwrap_or((&error, hint));
            ValueError::new(tr!("{failure}: {why}", "{failure}：{why}"), hint)
        })
    }

    /// Resolves a path of the inventory on this machine.
    pub fn resolve(&self, text: &str) -> PathBuf {
        match (text.strip_prefix("~/"), self.home) {
            (Some(rest), Some(home)) => home.join(rest),
            _ => self.folder.join(text),
        }
    }
}
