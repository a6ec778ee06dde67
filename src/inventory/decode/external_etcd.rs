//! `etcd.external`.

use std::net::SocketAddr;

use super::tls;
use crate::inventory::model::{ClientTls, ExternalEtcd};
use crate::inventory::problem::ValueError;
use crate::inventory::read::{Reading, SectionReader, listed, title};
use crate::inventory::{WebUrl, scalar};

/// Reads the section `external` of `etcd`, if there is one.
pub(super) fn external_etcd(reading: Reading<'_>, etcd: &SectionReader<'_>) -> Option<ExternalEtcd> {
    let section = etcd.section("external")?;
    let others: Vec<&str> =
        etcd.all().map(|(entry, _)| entry.key.as_str()).filter(|key| *key != "external").collect();
    if !others.is_empty() {
        let message =
            "`etcd.external` is an etcd that kuboard-ha does not manage, so `etcd` can have no other key";
        let hint = format!("remove {}, or remove `external`", listed(&others).replace(" or ", " and "));
        reading.report.problem(&section.path, message, hint);
    }
    let endpoints = endpoints(reading, &section);
    let tls = section.section("tls").and_then(|below| {
        let ca = tls::pem(reading, &below, "ca");
        let own = tls::tls(reading, &below);
        below.report_unknown_keys();
        let ((_, ca_pem), own) = ca.zip(own)?;
        Some(ClientTls { ca_pem, own })
    });
    section.report_unknown_keys();
    Some(ExternalEtcd { endpoints, tls })
}

fn endpoints(reading: Reading<'_>, section: &SectionReader<'_>) -> Vec<SocketAddr> {
    let hint = "list the members, as in `endpoints: [https://10.99.16.11:2379]`";
    let texts = section.list("endpoints");
    let has_tls = section.node("tls").is_some();
    match &texts {
        None => section.missing("endpoints", hint),
        Some(texts) if texts.is_empty() => {
            reading.report.problem(section.at("endpoints"), "etcd.external.endpoints is empty", hint);
        }
        Some(_) => {}
    }

    let texts = texts.unwrap_or_default();
    let mut endpoints = Vec::new();
    for (index, text) in texts.iter().enumerate() {
        let endpoint = endpoint(text, has_tls).and_then(|endpoint| {
            if endpoints.contains(&endpoint) {
                return Err(ValueError::new(format!("`{text}` is listed twice"), "remove one of them"));
            }
            Ok(endpoint)
        });
        match endpoint {
            Ok(endpoint) => endpoints.push(endpoint),
            Err(error) => {
                let path = format!("{}/{index}", section.at("endpoints"));
                let message = format!("{}: {}", title(&path), error.message);
                reading.report.refuse(&path, ValueError { message, ..error });
            }
        }
    }
    endpoints
}

/// The address of `https://10.99.16.11:2379`.
fn endpoint(text: &str, has_tls: bool) -> Result<SocketAddr, ValueError> {
    let form = "write `https://ADDRESS:PORT` with the IP address of the member";
    let invalid = || ValueError::new(format!("`{text}` is not the URL of an etcd member"), form);
    let url = WebUrl::parse(text).ok().filter(WebUrl::is_root).ok_or_else(invalid)?;
    let endpoint = SocketAddr::from(url.address.zip(url.written_port).ok_or_else(invalid)?);
    scalar::address(&endpoint.ip().to_string())?;
    match (url.is_https, has_tls) {
        (true, true) | (false, false) => Ok(endpoint),
        (true, false) => Err(ValueError::new(
            format!("`{text}` needs `etcd.external.tls`"),
            "add `tls` with `ca`, `certificate` and `key`. kubeadm has these files in /etc/kubernetes/pki: etcd/ca.crt, \
             apiserver-etcd-client.crt and apiserver-etcd-client.key",
        )),
        (false, true) => Err(ValueError::new(
            format!("`{text}` is not encrypted, but `etcd.external.tls` is set"),
            "write `https://`, or remove `tls`",
        )),
    }
}
