//! Networks of IP addresses.

use std::fmt;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};

use serde::{Serialize, Serializer};

/// A network or a single address: `10.99.16.0/24`, `10.99.16.9`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Network {
    base: IpAddr,
    prefix: u8,
}

impl Network {
    /// The network with this prefix length that contains `ip`.
    pub fn of(ip: IpAddr, prefix: u8) -> Self {
        let prefix = prefix.min(width(ip));
        let shift = u32::from(width(ip) - prefix);
        let bits = bits(ip).checked_shr(shift).unwrap_or(0).checked_shl(shift).unwrap_or(0);
        let base = match ip {
            IpAddr::V4(_) => IpAddr::V4(Ipv4Addr::from(u32::try_from(bits).unwrap_or_default())),
            IpAddr::V6(_) => IpAddr::V6(Ipv6Addr::from(bits)),
        };
        Self { base, prefix }
    }

    /// Parses `ADDRESS` or `ADDRESS/PREFIX`.
    pub fn parse(text: &str) -> Option<Self> {
        let (ip, prefix) = text.split_once('/').map_or((text, None), |(ip, prefix)| (ip, Some(prefix)));
        let ip: IpAddr = ip.parse().ok()?;
        let prefix = prefix.map_or(Some(width(ip)), |prefix| prefix.parse().ok())?;
        (prefix <= width(ip)).then(|| Self::of(ip, prefix))
    }

    /// The first address.
    pub fn base(&self) -> IpAddr {
        self.base
    }

    /// The length of the prefix.
    pub fn prefix(&self) -> u8 {
        self.prefix
    }

    /// The first and the last address that a host of an IPv4 network can have.
    pub fn first_and_last_host(&self) -> Option<(Ipv4Addr, Ipv4Addr)> {
        let IpAddr::V4(base) = self.base else { return None };
        let size = 1_u32.checked_shl(u32::from(32 - self.prefix)).filter(|size| *size >= 4)?;
        Some((Ipv4Addr::from(u32::from(base) + 1), Ipv4Addr::from(u32::from(base) + size - 2)))
    }

    /// Whether it is a single address.
    pub fn is_single(&self) -> bool {
        self.prefix == width(self.base)
    }

    /// The highest address.
    pub(crate) fn last(&self) -> IpAddr {
        let mask = |width: u32| u128::MAX.checked_shr(128 - width + u32::from(self.prefix)).unwrap_or(0);
        match self.base {
            IpAddr::V4(v4) => {
                Ipv4Addr::from(u32::from(v4) | u32::try_from(mask(32)).unwrap_or_default()).into()
            }
            IpAddr::V6(v6) => Ipv6Addr::from(u128::from(v6) | mask(128)).into(),
        }
    }

    /// Whether it contains all addresses of `other`.
    pub fn contains(&self, other: &Self) -> bool {
        self.base.is_ipv4() == other.base.is_ipv4()
            && self.prefix <= other.prefix
            && Self::of(other.base, self.prefix) == *self
    }
}

impl From<IpAddr> for Network {
    fn from(ip: IpAddr) -> Self {
        Self::of(ip, width(ip))
    }
}

impl fmt::Display for Network {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.is_single() { self.base.fmt(f) } else { write!(f, "{}/{}", self.base, self.prefix) }
    }
}

impl Serialize for Network {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_str(self)
    }
}

fn width(ip: IpAddr) -> u8 {
    if ip.is_ipv4() { 32 } else { 128 }
}

fn bits(ip: IpAddr) -> u128 {
    match ip {
        IpAddr::V4(v4) => u128::from(u32::from(v4)),
        IpAddr::V6(v6) => u128::from(v6),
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
        for text in ["", "10.0.0.0/33", "10.0.0/8", "10.0.0.0/", "host", "10.0.0.0/-1"] {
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
