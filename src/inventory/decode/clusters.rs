//! `clusters`: Kubernetes clusters that are imported into Kuboard.

use std::collections::BTreeMap;

use crate::inventory::kubeconfig::{self, KubernetesCluster};
use crate::inventory::problem::ValueError;
use crate::inventory::read::{Reading, SectionReader, key_of};
use crate::inventory::scalar;

const FORM: &str =
    "write the path of a kubeconfig on this machine, as in `kubeconfig: { file: prod.kubeconfig }`";

/// Reads the section.
pub(super) fn clusters(
    reading: Reading<'_>,
    section: &SectionReader<'_>,
) -> BTreeMap<String, KubernetesCluster> {
    let mut clusters = BTreeMap::new();
    for (entry, path) in section.all() {
        if let Err(error) = scalar::cluster(&entry.key) {
            reading.report.refuse(key_of(&path), error);
        }
        let cluster = SectionReader::open(reading, &entry.value, &path);
        let source = cluster.required("kubeconfig", FORM);
        let parse = |text: &str| {
            let file = reading.context.resolve(scalar::path(text)?);
            kubeconfig::read(&file, reading.context)
        };
        let access = source.required_value("file", parse, FORM);
        source.report_unknown_keys();
        let apiservers = match cluster.list("apiservers") {
            Some(texts) => listed(reading, &texts, &format!("{path}/apiservers")),
            None => match access.as_ref().map(|access| apiserver(&access.server)) {
                Some(Ok(url)) => vec![url],
                Some(Err(error)) => {
                    let message = format!("in the kubeconfig, {}", error.message);
                    reading.report.refuse(format!("{path}/kubeconfig"), ValueError { message, ..error });
                    Vec::new()
                }
                None => Vec::new(),
            },
        };
        cluster.report_unknown_keys();
        if let Some((access, first)) = access.zip(apiservers.first()) {
            let kubeconfig = access.kubeconfig(&entry.key, first);
            let certificate = access.certificate;
            if certificate.is_none() {
                advise_certificate(reading, &entry.key, &path);
            }
            clusters.insert(entry.key.clone(), KubernetesCluster { apiservers, certificate, kubeconfig });
        }
    }
    clusters
}

/// Kuboard builds a key pair from a kubeconfig, and fails without one (eip-work/kuboard-press, issue 304).
fn advise_certificate(reading: Reading<'_>, name: &str, path: &str) {
    reading.report.advise(
        format!("{path}/kubeconfig"),
        "kubernetes.token-only",
        format!("the kubeconfig of {name} has a token but no usable client certificate: Kuboard probably cannot open this cluster"),
        "use a kubeconfig with a client certificate, or remove this entry and import the cluster with a token on Kuboard's web page",
    );
}

/// The apiservers in the list at `path`.
fn listed(reading: Reading<'_>, texts: &[String], path: &str) -> Vec<String> {
    if texts.is_empty() {
        let hint = "list them, or remove the key to use the address in the kubeconfig";
        reading.report.problem(path, "`apiservers` is empty", hint);
    }
    let mut urls = Vec::new();
    for (index, text) in texts.iter().enumerate() {
        match apiserver(text) {
            Ok(url) => urls.push(url),
            Err(error) => reading.report.refuse(format!("{path}/{index}"), error),
        }
    }
    urls
}

/// `https://10.99.15.11:6443`.
fn apiserver(text: &str) -> Result<String, ValueError> {
    let hint = "write `https://ADDRESS:PORT`; most clusters use port 6443";
    let url = text.strip_suffix('/').unwrap_or(text);
    let Some(authority) = url.strip_prefix("https://") else {
        return Err(ValueError::new(format!("`{text}` is not the HTTPS URL of an apiserver"), hint));
    };
    let (host, port) = match authority.rsplit_once(':') {
        Some((host, port)) if !host.is_empty() && !authority.ends_with(']') => (host, port),
        _ => {
            let message = format!("`{text}` has no port, and Kuboard needs one");
            let hint = format!("write {url}:443 if this is the port, or {url}:6443, which most clusters use");
            return Err(ValueError::new(message, hint));
        }
    };
    let is_valid = host.bytes().all(|byte| byte.is_ascii_alphanumeric() || b".-_:[]".contains(&byte));
    if !is_valid {
        return Err(ValueError::new(format!("`{text}` is not the URL of an apiserver"), hint));
    }
    scalar::port(port)?;
    Ok(url.to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn apiservers_need_https_and_a_port() {
        for good in ["https://10.0.0.1:6443", "https://k8s.example.com:443/", "https://[fd00::1]:6443"] {
            assert!(apiserver(good).is_ok(), "{good}");
        }
        for bad in [
            "http://10.0.0.1:6443",
            "https://10.0.0.1",
            "https://[fd00::1]",
            "https://a:b@c:6443/",
            "https://10.0.0.1:6443/k8s/clusters/c-1",
            "https://:6443",
            "https://a,https://b:1",
        ] {
            assert!(apiserver(bad).is_err(), "{bad}");
        }
    }
}
