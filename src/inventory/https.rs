//! HTTPS with a generated certificate, the default of `load_balancer.tls`.

use std::net::IpAddr;

use serde::Serialize;

use super::model::{Inventory, LoadBalancer};
use super::web_url::WebUrl;
use crate::resource::HostName;

/// What the balancers do with a generated certificate. A decoded inventory has [`Self::Off`] or [`Self::Redirect`], and
/// `planner::defaults` lowers the latter to what the hosts allow.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum GeneratedHttps {
    /// The inventory has `tls`, or it leaves no place for HTTPS.
    Off,
    /// It arrives with the next ordinary run.
    Postponed,
    /// Something else has port 443 on this host.
    PortTaken(HostName),
    /// They serve port 443, but browsers stay where they are.
    NoRedirect(RedirectObstacle),
    /// They also send browsers there, as soon as a login has begun over HTTPS.
    Redirect,
}

/// Why browsers are not redirected.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum RedirectObstacle {
    /// `kuboard.url` has another address or port than the balancer, so users come through a proxy or a mapped port.
    OtherUrl,
    /// The name in `kuboard.url` resolves to another address than that of the balancer.
    OtherAddress,
    /// The packet rules of this host drop or divert port 443.
    Rules(HostName),
    /// A login from this host got this answer.
    Login(HostName, String),
    /// The cluster has users, and this run cannot ask.
    Unconfirmed,
}

impl GeneratedHttps {
    /// Whether the balancers listen on port 443 with the generated certificate.
    pub fn is_served(&self) -> bool {
        matches!(self, Self::NoRedirect(_) | Self::Redirect)
    }
}

impl LoadBalancer {
    /// Whether it listens on port 443, with either kind of certificate.
    pub fn serves_https(&self) -> bool {
        self.tls.is_some() || self.generated_https.is_served()
    }
}

impl Inventory {
    /// What the balancers do with a generated certificate.
    pub fn generated_https(&self) -> &GeneratedHttps {
        self.load_balancer.as_ref().map_or(&GeneratedHttps::Off, |balancer| &balancer.generated_https)
    }

    /// Whether `kuboard.url` has the balancer's port, and either its address or a name.
    pub(crate) fn url_fits_balancer(&self) -> bool {
        let (Some(balancer), Ok(url)) = (&self.load_balancer, WebUrl::parse(&self.kuboard.url)) else {
            return false;
        };
        url.port() == balancer.port && url.address.is_none_or(|address| address == balancer.address)
    }

    /// The host name in `kuboard.url`, unless that has an address.
    pub(crate) fn url_name(&self) -> Option<String> {
        let url = WebUrl::parse(&self.kuboard.url).ok()?;
        url.address.is_none().then(|| url.host.to_ascii_lowercase())
    }

    /// What a generated certificate is valid for: the name in `kuboard.url`, then the floating address.
    pub(crate) fn https_names(&self) -> Vec<String> {
        let address = self.load_balancer.as_ref().map(|balancer| balancer.address.to_string());
        self.url_name().into_iter().chain(address).collect()
    }

    /// The address at which the balancers serve the generated certificate.
    pub fn https_url(&self) -> Option<String> {
        let names = self.https_names();
        let name = match self.generated_https() {
            GeneratedHttps::NoRedirect(RedirectObstacle::OtherUrl | RedirectObstacle::OtherAddress) => {
                names.last()
            }
            GeneratedHttps::NoRedirect(_) | GeneratedHttps::Redirect => names.first(),
            GeneratedHttps::Off | GeneratedHttps::Postponed | GeneratedHttps::PortTaken(_) => None,
        };
        Some(format!("https://{}", url_host(name?)))
    }

    /// The address that people should open. It is the one with HTTPS, unless something is known to be in its way.
    pub fn browser_url(&self) -> String {
        let works = matches!(
            self.generated_https(),
            GeneratedHttps::Redirect | GeneratedHttps::NoRedirect(RedirectObstacle::Unconfirmed)
        );
        self.https_url().filter(|_| works).unwrap_or_else(|| self.kuboard.url.clone())
    }
}

/// A name or an address as it is written in a URL.
pub(crate) fn url_host(name: &str) -> String {
    match name.parse() {
        Ok(IpAddr::V6(address)) => format!("[{address}]"),
        _ => name.to_owned(),
    }
}
