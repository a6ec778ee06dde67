//! Decides what works, and what may stop. `status` prints this, and every rolling change asks it.

use std::collections::BTreeMap;
use std::fmt;

use crate::inventory::Service;
use crate::language::{choose, tr};
use crate::resource::HostName;

/// The state of each service on each of its hosts.
#[derive(Clone, Debug, Default)]
pub(crate) struct Availability {
    pub services: BTreeMap<(Service, HostName), ServiceState>,
    /// The members of etcd that vote, or that will once the inventory is applied.
    pub voters: usize,
}

/// A service on one host.
#[derive(Clone, Debug, Default)]
pub(crate) struct ServiceState {
    /// What its own host shows.
    pub own: State,
    /// Faults on the way to it or from it. It may still serve some users.
    pub faults: Vec<String>,
    /// Whether it is a replica on which no user can have logged in yet, whatever it answers.
    pub is_untried: bool,
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) enum State {
    Works,
    Broken(Breakage),
    /// Its host answers, but not about the service.
    Unknown(Option<String>),
    #[default]
    Unreachable,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Breakage {
    NoPages,
    NoAgentPort,
    NoEtcd,
    NoLogins,
    NotInstalled,
    NotRunning,
    NoPort,
    NoAuditLogin,
    NotInQuorum,
    CannotHoldAddress,
}

/// How much users get from a service, in ascending order.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Serves {
    Nobody,
    /// Logins fail, but open sessions and terminals go on.
    Sessions,
    /// It is not healthy, but users may depend on it.
    Maybe,
    Everybody,
}

/// Why a service cannot stop on a host.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Need {
    /// The inventory has no other host for it.
    Only,
    NoOtherWorks,
    Quorum {
        needed: usize,
        healthy: usize,
    },
}

impl Availability {
    pub fn of(&self, service: Service, host: &HostName) -> ServiceState {
        self.services.get(&(service, host.clone())).cloned().unwrap_or_default()
    }

    pub fn serves(&self, service: Service, host: &HostName) -> Serves {
        self.services.get(&(service, host.clone())).map_or(Serves::Nobody, ServiceState::serves)
    }

    pub fn works(&self, service: Service, host: &HostName) -> bool {
        self.serves(service, host) == Serves::Everybody
    }

    /// The hosts of a service with their states.
    pub fn hosts(&self, service: Service) -> impl Iterator<Item = (&HostName, &ServiceState)> {
        self.services
            .iter()
            .filter(move |((own, _), _)| *own == service)
            .map(|((_, host), state)| (host, state))
    }

    /// Whether the other hosts do the work of a service without this one.
    pub fn can_spare(&self, service: Service, host: &HostName) -> Result<(), Need> {
        let (own, others): (Vec<_>, Vec<_>) = self.hosts(service).partition(|(other, _)| *other == host);
        let working = others.iter().filter(|(_, state)| state.serves() == Serves::Everybody).count();

        match service {
            _ if own.is_empty() => Ok(()),
            Service::Etcd => quorum(working, self.voters),
            _ if others.is_empty() => Err(Need::Only),
            _ if working == 0 => Err(Need::NoOtherWorks),
            _ => Ok(()),
        }
    }
}

/// Whether the `healthy` members that stay are a majority of all voters.
pub(crate) fn quorum(healthy: usize, voters: usize) -> Result<(), Need> {
    let needed = voters / 2 + 1;
    match voters {
        1 => Err(Need::Only),
        _ if healthy < needed => Err(Need::Quorum { needed, healthy }),
        _ => Ok(()),
    }
}

impl Serves {
    /// Whether a stop would disconnect users.
    pub fn is_in_use(self) -> bool {
        self > Self::Nobody
    }

    /// Whether new users may get in.
    pub fn takes_users(self) -> bool {
        self >= Self::Maybe
    }
}

impl From<State> for ServiceState {
    fn from(own: State) -> Self {
        Self { own, ..Self::default() }
    }
}

impl ServiceState {
    /// The one definition of "serves".
    pub fn serves(&self) -> Serves {
        match self.own {
            _ if self.is_untried => Serves::Nobody,
            State::Works if self.faults.is_empty() => Serves::Everybody,
            State::Works | State::Broken(Breakage::NoAgentPort) | State::Unknown(_) => Serves::Maybe,
            State::Broken(Breakage::NoEtcd | Breakage::NoLogins) => Serves::Sessions,
            State::Broken(_) | State::Unreachable => Serves::Nobody,
        }
    }

    /// `None` if it is unknown.
    pub fn is_healthy(&self) -> Option<bool> {
        match self.own {
            _ if !self.faults.is_empty() => Some(false),
            State::Works => Some(true),
            State::Broken(_) => Some(false),
            State::Unknown(_) | State::Unreachable => None,
        }
    }

    /// Why it is not healthy, or unknown.
    pub fn why(&self) -> Option<String> {
        if self.faults.is_empty() { self.own.why() } else { Some(self.faults.join("; ")) }
    }
}

impl State {
    pub fn works_if(works: bool, otherwise: Breakage) -> Self {
        if works { Self::Works } else { Self::Broken(otherwise) }
    }

    /// For a replica: whether users can log in there; `None` if it is unknown.
    pub fn accepts_logins(&self) -> Option<bool> {
        match self {
            Self::Works | Self::Broken(Breakage::NoAgentPort) => Some(true),
            Self::Broken(_) => Some(false),
            Self::Unknown(_) | Self::Unreachable => None,
        }
    }

    pub fn why(&self) -> Option<String> {
        match self {
            Self::Works => None,
            Self::Broken(breakage) => Some(breakage.to_string()),
            Self::Unknown(why) => why.clone(),
            Self::Unreachable => Some(tr!("its host is unreachable", "主机无法连接")),
        }
    }
}

impl fmt::Display for Breakage {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::NoPages => choose("it does not serve pages", "无法提供页面"),
            Self::NoAgentPort => choose("its agent port does not answer", "agent 端口没有响应"),
            Self::NoEtcd => choose("it cannot reach any etcd member", "连接不到任何 etcd 成员"),
            Self::NoLogins => {
                choose("users cannot log in, because it cannot write to etcd", "无法写入 etcd，用户不能登录")
            }
            Self::NotInstalled => choose("it is not installed", "没有安装"),
            Self::NotRunning => choose("it is not running", "没有运行"),
            Self::NoPort => choose("its port does not answer", "端口没有响应"),
            Self::NoAuditLogin => choose("logging in with the stored password fails", "无法用保存的密码登录"),
            Self::NotInQuorum => {
                choose("it does not answer reads that need quorum", "不响应需要 quorum 的读请求")
            }
            Self::CannotHoldAddress => choose("it cannot take the floating address", "无法接管浮动 IP"),
        })
    }
}
