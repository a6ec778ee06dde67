//! Names the proxy of a request in its errors.

use std::env;

use hyper_util::client::proxy::matcher::Matcher;
use reqwest::Url;

use super::error::FetchFailure;
use crate::language::tr;
use crate::shell::word;

/// The proxy that the environment selects for an address.
pub(super) struct Proxy {
    /// Without its login.
    address: String,
    variable: String,
    /// The server behind it.
    host: String,
}

impl Proxy {
    pub(super) fn of(url: &str) -> Option<Self> {
        let url = Url::parse(url).ok()?;
        let target = url.origin().ascii_serialization().parse().ok()?;
        let address = Matcher::from_env().intercept(&target)?.uri().to_string();

        let own = spelling(&format!("{}_proxy", url.scheme()));
        let is_own =
            Matcher::builder().all(env::var(&own).unwrap_or_default()).build().intercept(&target).is_some();
        Some(Self {
            address: address.trim_end_matches('/').to_owned(),
            variable: if is_own { own } else { spelling("all_proxy") },
            host: url.host_str()?.trim_matches(['[', ']']).to_owned(),
        })
    }

    /// The words that follow an address in an error.
    pub(super) fn note(&self) -> String {
        tr!(" through the proxy {} ({})", "（经代理 {}，来自 {}）", self.address, self.variable)
    }

    pub(super) fn bypass(&self) -> String {
        format!("export {0}={1},${0}", spelling("no_proxy"), word(&self.host))
    }

    /// Puts the proxy before the hint for a `direct` request. `failure` is `None` if the answer had the wrong content.
    fn hint(&self, failure: Option<&FetchFailure>, direct: &str) -> String {
        let Self { variable, host, .. } = self;
        let own = tr!(
            "the fault may be that of the proxy, so check {variable}. If {host} needs no proxy, exempt it. A pattern with `*` does not work:\n  {}",
            "问题可能出在代理上，请检查 {variable}。如果访问 {host} 不需要代理，请把它排除（带 `*` 的写法无效）：\n  {}",
            self.bypass()
        );
        match failure {
            // Their hints advise a proxy.
            Some(
                FetchFailure::Connect { .. }
                | FetchFailure::Timeout { .. }
                | FetchFailure::Redirects
                | FetchFailure::Proxy { .. },
            ) => own,
            _ => tr!("{own}\notherwise, {direct}", "{own}\n如果不是代理的问题：{direct}"),
        }
    }
}

/// The words that follow this address in an error; empty without a proxy.
pub(crate) fn note(url: &str) -> String {
    Proxy::of(url).map(|proxy| proxy.note()).unwrap_or_default()
}

/// The hint for a failed request to this address.
pub(super) fn hint(url: &str, failure: Option<&FetchFailure>, direct: String) -> String {
    Proxy::of(url).map(|proxy| proxy.hint(failure, &direct)).unwrap_or(direct)
}

/// reqwest ignores the variable in lower case if that in upper case is set.
fn spelling(name: &str) -> String {
    let upper = name.to_uppercase();
    if env::var(&upper).is_ok() { upper } else { name.to_owned() }
}
