//! Ways out of a refusal. Each has one printed form, which the simulated hosts follow in `tests/model/histories/ways_out`.

use std::fmt;

use crate::language::{choose, tr};
use crate::resource::HostName;

pub(crate) enum WayOut {
    /// Keys such as `etcd.peer_port`, each with its value. Keys of one section are next to each other.
    Set(Vec<(String, String)>),
    /// A key whose earlier value only the user knows in full.
    PutBack(&'static str),
    /// A host, and its earlier name.
    Rename(HostName, String),
    /// The source for `up --restore`.
    Restore(HostName),
}

impl WayOut {
    pub(crate) fn set(key: &str, value: impl fmt::Display) -> Self {
        Self::Set(vec![(key.to_owned(), value.to_string())])
    }
}

impl fmt::Display for WayOut {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Set(values) => {
                f.write_str(choose("set this in the inventory:", "在清单中设置："))?;
                let mut open = "";
                for (path, value) in values {
                    let (section, key) = path.split_once('.').unwrap_or(("", path));
                    if std::mem::replace(&mut open, section) != section {
                        write!(f, "\n  {section}:")?;
                    }
                    let indent = if section.is_empty() { "" } else { "  " };
                    write!(f, "\n  {indent}{key}: {value}")?;
                }
                Ok(())
            }
            Self::PutBack(key) => f.write_str(&tr!(
                "put the earlier `{key}` back into the inventory",
                "把原来的 `{key}` 写回清单"
            )),
            Self::Rename(host, old) => f.write_str(&tr!(
                "rename {host} back to {old} in the inventory",
                "在清单中把 {host} 改回 {old}"
            )),
            Self::Restore(host) => f.write_str(&tr!(
                "form a new cluster from the data of {host}:\n  kuboard-ha up --restore {host}",
                "用 {host} 的数据组建新集群：\n  kuboard-ha up --restore {host}"
            )),
        }
    }
}
