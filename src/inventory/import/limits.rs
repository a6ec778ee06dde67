//! The limits of an installer's file. `docs/installers.md` lists them.

use super::mistake;
use crate::inventory::problem::Problem;
use crate::language::{Text, choose, tr};

/// Kubernetes supports 5000 nodes.
pub(super) const HOSTS: FileLimit = FileLimit { most: 5000, unit: Text("hosts", "台主机") };
pub(super) const GROUPS: FileLimit = FileLimit { most: 1000, unit: Text("groups", "个组") };
/// A host counts each time that a group lists it, or contains it through a child.
pub(super) const MEMBERS: FileLimit =
    FileLimit { most: 100_000, unit: Text("host entries in its groups", "条组内主机记录") };
/// YAML has the same limit for keys.
pub(super) const NAME: FileLimit =
    FileLimit { most: 1024, unit: Text("bytes in one name", "字节的名称") };
/// An alias counts as all values that it repeats, which stops YAML bombs.
pub(super) const VALUES: FileLimit = FileLimit {
    most: 500_000,
    unit: Text("YAML values, including those that aliases repeat", "个 YAML 值（含别名重复的值）"),
};
pub(super) const LEVELS: FileLimit = FileLimit { most: 64, unit: Text("nested levels", "层嵌套") };

pub(super) struct FileLimit {
    pub most: usize,
    unit: Text,
}

impl FileLimit {
    pub fn check(&self, count: usize, line: usize) -> Result<(), Problem> {
        if count > self.most { Err(self.exceeded(line)) } else { Ok(()) }
    }

    pub fn exceeded(&self, line: usize) -> Problem {
        let hint = choose(
            "check that this is the right file, or run `init` on a copy that lists only the control plane and the balancer hosts",
            "请确认没有选错文件；或者另存一份只含控制平面和负载均衡主机的文件，再交给 `init`",
        );
        mistake(
            line,
            tr!("the file has more than {} {}", "文件超出了上限：最多 {} {}", self.most, self.unit),
            hint,
        )
    }
}
