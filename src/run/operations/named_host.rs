//! A machine as the user names it: `[USER@]HOST`.

use std::net::{IpAddr, Ipv4Addr};

use crate::resource::HostName;

/// A machine that may not be in the inventory.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct NamedHost {
    /// The user; `~/.ssh/config` or the inventory decides without one.
    pub user: Option<String>,
    /// The name or address given to `ssh`.
    pub host: String,
}

impl NamedHost {
    /// Parses `[USER@]HOST`; `None` if ssh could take a part for an option or a command.
    pub fn parse(text: &str) -> Option<Self> {
        let (user, host) = text.rsplit_once('@').map_or((None, text), |(user, host)| (Some(user), host));
        let is_valid = is_safe(host, b".:_-") && user.is_none_or(|user| is_safe(user, b"._-@"));
        is_valid.then(|| Self { user: user.map(str::to_owned), host: host.to_owned() })
    }

    /// Its name for messages and records.
    pub fn name(&self) -> HostName {
        let name = self.host.to_ascii_lowercase().replace([':', '_'], "-");
        HostName::new(name.trim_matches(['-', '.']))
    }

    /// Its address, unspecified if the user gave a name.
    pub fn address(&self) -> IpAddr {
        self.host.parse().unwrap_or(IpAddr::V4(Ipv4Addr::UNSPECIFIED))
    }
}

fn is_safe(text: &str, marks: &[u8]) -> bool {
    !text.is_empty()
        && !text.starts_with('-')
        && text.bytes().all(|byte| byte.is_ascii_alphanumeric() || marks.contains(&byte))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn options_and_commands_are_no_machines() {
        let login = NamedHost::parse("root@10.0.0.5").unwrap();
        assert_eq!((login.user.as_deref(), login.host.as_str()), (Some("root"), "10.0.0.5"));
        assert_eq!(NamedHost::parse("Old_Host").unwrap().name().as_str(), "old-host");
        for text in ["", "-oProxyCommand=x", "root@-x", "a b", "@host", "$(id)", "x@"] {
            assert_eq!(NamedHost::parse(text), None, "{text}");
        }
    }
}
