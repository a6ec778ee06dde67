//! Checks the objects that a backup has saved from an external etcd.

use std::io::Read;

use super::backup_file::corrupt;
use crate::artifact::{ArchiveProblem, digest_reader};
use crate::digest::Sha256Digest;
use crate::language::tr;

/// The size and the digest of the file `objects`.
pub(super) struct Objects {
    bytes: u64,
    digest: Sha256Digest,
}

impl Objects {
    pub fn read(content: &mut dyn Read) -> Result<Self, ArchiveProblem> {
        let mut counting = content.take(u64::MAX);
        let digest = digest_reader(&mut counting).map_err(|error| corrupt(&error))?;
        Ok(Self { bytes: u64::MAX - counting.limit(), digest })
    }

    /// Compares the file with the description of its backup. Older backups have no digest.
    pub fn check(&self, info: &str) -> Result<(), ArchiveProblem> {
        let is_changed = info.lines().any(|line| match line.split_once(' ') {
            Some(("size", bytes)) => bytes != self.bytes.to_string(),
            Some(("sha256", digest)) => digest != self.digest.as_str(),
            _ => false,
        });
        if is_changed {
            let why = tr!("the objects do not match their size or digest", "对象的大小或摘要不符");
            return Err(ArchiveProblem::Corrupt { why });
        }
        Ok(())
    }
}
