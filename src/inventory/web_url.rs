//! Validates HTTP and HTTPS URLs. Callers keep the user's text: the normal form of a URL drops `:80`, which Kuboard's agents need.

use std::net::{IpAddr, Ipv6Addr};

use url::{Host, ParseError, Url};

/// The parts of a valid URL without a login.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct WebUrl<'t> {
    pub is_https: bool,
    /// The host as written, without the brackets of an IPv6 address.
    pub host: &'t str,
    /// The host, if it is an IP address.
    pub address: Option<IpAddr>,
    /// The port if one is written, even the default one.
    pub written_port: Option<u16>,
    /// Path, query and fragment as written.
    pub rest: &'t str,
}

/// Why a text is not such a URL.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum UrlError<'t> {
    /// It has no `://`.
    NoScheme,
    /// Its scheme is neither `http` nor `https`.
    Scheme(&'t str),
    Login,
    /// This IPv6 address has no brackets.
    Brackets(&'t str),
    /// This host and port have an invalid port.
    Port(&'t str),
    /// This host name is valid, but not ASCII.
    Unicode(&'t str),
    /// This host and port have an invalid host.
    Host(&'t str),
}

impl<'t> WebUrl<'t> {
    /// Accepts only what all programs read alike. The `url` crate repairs more, as browsers do: `http://010.1` becomes `http://8.0.0.1`.
    pub fn parse(text: &'t str) -> Result<Self, UrlError<'t>> {
        let (scheme, after) = text.split_once("://").ok_or(UrlError::NoScheme)?;
        if !["http", "https"].contains(&scheme) {
            return Err(UrlError::Scheme(scheme));
        }

        let (authority, rest) = after.split_at(after.find(['/', '?', '#']).unwrap_or(after.len()));
        if authority.contains('@') {
            return Err(UrlError::Login);
        }
        if authority.parse::<Ipv6Addr>().is_ok() {
            return Err(UrlError::Brackets(authority));
        }

        let url = Url::parse(text).map_err(|error| match error {
            ParseError::InvalidPort => UrlError::Port(authority),
            _ => UrlError::Host(authority),
        })?;
        let port = url.port_or_known_default().filter(|port| *port > 0).ok_or(UrlError::Port(authority))?;

        let before_port = authority.strip_suffix(&format!(":{port}"));
        let written = before_port.unwrap_or(authority);
        let in_brackets = written.strip_prefix('[').and_then(|inner| inner.strip_suffix(']'));
        let (host, address) = match (url.host(), in_brackets) {
            (Some(Host::Ipv6(address)), Some(inner)) => (inner, Some(address.into())),
            _ if written.contains(':') => return Err(UrlError::Port(authority)),
            (Some(Host::Ipv4(address)), _) if written.parse() == Ok(address) => {
                (written, Some(address.into()))
            }
            (Some(Host::Domain(_)), _) if is_name(written) => (written, None),
            (Some(Host::Domain(name)), _) if is_name(name) && !written.is_ascii() => {
                return Err(UrlError::Unicode(written));
            }
            _ => return Err(UrlError::Host(authority)),
        };
        Ok(Self { is_https: scheme == "https", host, address, written_port: before_port.map(|_| port), rest })
    }

    /// The written port, or the default of the scheme.
    pub fn port(&self) -> u16 {
        self.written_port.unwrap_or(if self.is_https { 443 } else { 80 })
    }

    /// Whether only slashes follow the host and the port.
    pub fn is_root(&self) -> bool {
        self.rest.bytes().all(|byte| byte == b'/')
    }

    /// Whether the host means "this machine" to whoever connects.
    pub fn is_local(&self) -> bool {
        let name = self.host.trim_end_matches('.').to_ascii_lowercase();
        match self.address {
            Some(address) => address.is_loopback() || address.is_unspecified(),
            None => name == "localhost" || name.ends_with(".localhost"),
        }
    }
}

fn is_name(host: &str) -> bool {
    host.starts_with(|c: char| c != '-' && c != '.')
        && host.bytes().all(|byte| byte.is_ascii_alphanumeric() || b".-_".contains(&byte))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn parts_are_returned_as_written() {
        for (text, host, written_port, port, rest) in [
            ("http://Kuboard.example.com:80", "Kuboard.example.com", Some(80), 80, ""),
            ("http://10.0.0.80", "10.0.0.80", None, 80, ""),
            ("https://k8s_1/", "k8s_1", None, 443, "/"),
            ("https://[fd00:0::443]", "fd00:0::443", None, 443, ""),
            ("https://[fd00::1]:6443/a/../b?c@d", "fd00::1", Some(6443), 6443, "/a/../b?c@d"),
        ] {
            let url = WebUrl::parse(text).unwrap();
            assert_eq!((url.host, url.written_port, url.port(), url.rest), (host, written_port, port, rest));
            assert_eq!(url.address, host.parse().ok());
        }
    }

    #[test]
    fn urls_that_programs_read_differently_are_refused() {
        assert_eq!(WebUrl::parse("http:/a"), Err(UrlError::NoScheme));
        assert_eq!(WebUrl::parse("ftp://a"), Err(UrlError::Scheme("ftp")));
        assert_eq!(WebUrl::parse("http://a:b@c"), Err(UrlError::Login));
        assert_eq!(WebUrl::parse("https://fd00::1:6443"), Err(UrlError::Brackets("fd00::1:6443")));
        assert_eq!(WebUrl::parse("http://镜像.cn/a"), Err(UrlError::Unicode("镜像.cn")));
        for authority in ["a:0", "a:", "a:080", "a:65536", "a:b", "[fd00::1]:"] {
            assert_eq!(WebUrl::parse(&format!("http://{authority}")), Err(UrlError::Port(authority)));
        }
        for authority in [
            "",
            "[[:6443",
            ":80",
            "010.0.0.1",
            "10.1",
            "10.0.0.256",
            "0x7f.1",
            "%61",
            "a b",
            "a\\b",
            "-a",
            "$(id)",
        ] {
            assert_eq!(WebUrl::parse(&format!("http://{authority}")), Err(UrlError::Host(authority)));
        }
        assert_eq!(WebUrl::parse("http:///a"), Err(UrlError::Host("")));
    }
}
