//! Networks of IP addresses.

use std::fmt;
use std::net::{IpAddr, Ipv4Addr};

use ipnet::IpNet;
use serde::{Serialize, Serializer};

/// A network or a single address: `10.99.16.0/24`, `10.99.16.9`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Network(IpNet);

impl Network {
    /// The network with this prefix length that contains `ip`.
    pub fn of(ip: IpAddr, prefix: u8) -> Self {
        Self(IpNet::new(ip, prefix).unwrap_or_else(|_| ip.into()).trunc())
    }

    /// Parses `ADDRESS` or `ADDRESS/PREFIX`.
    pub fn parse(text: &str) -> Option<Self> {
        let Some((ip, prefix)) = text.split_once('/') else {
            return text.parse::<IpAddr>().ok().map(Self::from);
        };
        // The parser of ipnet would also accept the ambiguous 010.0.0.0/8.
        IpNet::new(ip.parse().ok()?, prefix.parse().ok()?).ok().map(|network| Self(network.trunc()))
    }

    /// The first address.
    pub fn base(&self) -> IpAddr {
        self.0.network()
    }

    /// The length of the prefix.
    pub fn prefix(&self) -> u8 {
        self.0.prefix_len()
    }

    /// The first and the last address that a host of an IPv4 network can have.
    pub fn first_and_last_host(&self) -> Option<(Ipv4Addr, Ipv4Addr)> {
        match self.0 {
            IpNet::V4(network) if (1..=30).contains(&self.prefix()) => {
                network.hosts().next().zip(network.hosts().next_back())
            }
            _ => None,
        }
    }

    /// Whether it is a single address.
    pub fn is_single(&self) -> bool {
        self.prefix() == self.0.max_prefix_len()
    }

    /// The highest address.
    pub(crate) fn last(&self) -> IpAddr {
        self.0.broadcast()
    }

    /// Whether it contains all addresses of `other`.
    pub fn contains(&self, other: &Self) -> bool {
        self.0.contains(&other.0)
    }
}

impl From<IpAddr> for Network {
    fn from(ip: IpAddr) -> Self {
        Self(ip.into())
    }
}

impl fmt::Display for Network {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.is_single() { self.base().fmt(f) } else { self.0.fmt(f) }
    }
}

impl Serialize for Network {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_str(self)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn network(text: &str) -> Network {
        Network::parse(text).unwrap()
    }

    #[test]
    fn networks_are_parsed_and_printed() {
        for text in ["10.99.16.9", "10.99.16.0/24", "0.0.0.0/0", "fd00::9", "fd00::/64", "::/0"] {
            assert_eq!(network(text).to_string(), text);
        }
        assert_eq!(network("10.99.16.9/24"), network("10.99.16.0/24"));
        assert_eq!(network("10.99.16.9/32"), network("10.99.16.9"));
        for text in ["", "10.0.0.0/33", "10.0.0/8", "10.0.0.0/", "host", "10.0.0.0/-1", "010.0.0.0/8"] {
            assert_eq!(Network::parse(text), None, "{text}");
        }
    }

    #[test]
    fn network_contains_its_parts() {
        for (outer, inner, contains) in [
            ("10.99.16.0/24", "10.99.16.9", true),
            ("10.99.16.0/24", "10.99.17.9", false),
            ("10.99.16.9", "10.99.16.0/24", false),
            ("0.0.0.0/0", "10.99.16.0/24", true),
            ("0.0.0.0/0", "fd00::1", false),
            ("fd00::/64", "fd00::1:2:3:4", true),
            ("::/0", "fd00::/64", true),
        ] {
            assert_eq!(network(outer).contains(&network(inner)), contains, "{outer} {inner}");
        }
    }
}
