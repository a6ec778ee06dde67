//! Creates the CA of etcd and signs certificates with it. Keys exist only in memory and on the hosts.

use std::net::IpAddr;
use std::time::{Duration, SystemTime};

use rcgen::{
    BasicConstraints, CertificateParams, DistinguishedName, DnType, ExtendedKeyUsagePurpose, IsCa, Issuer,
    KeyPair, KeyUsagePurpose, SanType, date_time_ymd,
};

use crate::facts::certificate::{AUTHORITY, DAY, LIFETIME};
use crate::language::{choose, tr};
use crate::resource::HostName;
use crate::secret::{Fingerprint, Secret, SecretId};

const CERTIFICATE: &str = "-----BEGIN CERTIFICATE-----";

/// A new CA: its key, then its certificate.
pub(super) fn authority() -> Result<Secret<String>, String> {
    let created = KeyPair::generate().and_then(|key| {
        let certificate = authority_parameters().self_signed(&key)?;
        Ok(Secret::new(key.serialize_pem() + &certificate.pem()))
    });
    created.map_err(|error| tr!("cannot create the etcd CA: {error}", "无法创建 etcd 的 CA：{error}"))
}

/// A new key and certificate for `host`, in the layout that `facts::certificate` describes. Only with an `address` can a server use it.
pub(super) fn issue(
    cluster: &str,
    authority: &Secret<String>,
    host: &HostName,
    address: Option<IpAddr>,
) -> Result<Secret<String>, String> {
    let text = authority.reveal();
    let (authority_key, trusted) = text.split_at(text.find(CERTIFICATE).ok_or_else(damaged_authority)?);
    let issuer = Issuer::new(
        authority_parameters(),
        KeyPair::from_pem(authority_key).map_err(|_| damaged_authority())?,
    );

    let mut parameters = parameters(&format!("kuboard-ha {host}"));
    parameters.not_after = parameters.not_before + Duration::from_secs(LIFETIME);
    parameters.is_ca = IsCa::ExplicitNoCa;
    parameters.use_authority_key_identifier_extension = true;
    parameters.key_usages = vec![KeyUsagePurpose::DigitalSignature];
    parameters.extended_key_usages = vec![ExtendedKeyUsagePurpose::ClientAuth];
    if let Some(address) = address {
        parameters.subject_alt_names = vec![SanType::IpAddress(address)];
        parameters.extended_key_usages.push(ExtendedKeyUsagePurpose::ServerAuth);
    }

    let print = Fingerprint::of(cluster, &SecretId::new(SecretId::ETCD_CA), authority);
    let signed = KeyPair::generate().and_then(|key| {
        let own = parameters.signed_by(&key, &issuer)?.pem();
        Ok(Secret::new(format!("{AUTHORITY}{}\n{}{own}{trusted}", print.as_str(), key.serialize_pem())))
    });
    signed.map_err(|error| {
        tr!("cannot sign the certificate for {host}: {error}", "无法为 {host} 签发证书：{error}")
    })
}

fn damaged_authority() -> String {
    let hint = choose(
        "Move the file aside on all etcd hosts, then run `kuboard-ha up`, which will tell you the next step",
        "请在所有 etcd 主机上移开该文件，再执行 `kuboard-ha up`，它会给出下一步",
    );
    tr!(
        "the secret {} is not a key followed by a certificate. {hint}",
        "敏感信息 {} 不是私钥加证书的格式。{hint}",
        SecretId::ETCD_CA
    )
}

/// Certificates name their CA by these, so a release must never change them.
fn authority_parameters() -> CertificateParams {
    let mut parameters = parameters("kuboard-ha etcd CA");
    // etcd reads the CA only at its start, so a CA that expires could not be renewed without restarts.
    parameters.not_after = date_time_ymd(9999, 12, 31);
    parameters.is_ca = IsCa::Ca(BasicConstraints::Constrained(0));
    parameters.key_usages = vec![KeyUsagePurpose::KeyCertSign, KeyUsagePurpose::CrlSign];
    parameters
}

fn parameters(name: &str) -> CertificateParams {
    let mut parameters = CertificateParams::default();
    parameters.distinguished_name = DistinguishedName::new();
    parameters.distinguished_name.push(DnType::CommonName, name);
    // The clock of a host may be behind.
    parameters.not_before = (SystemTime::now() - Duration::from_secs(DAY)).into();
    parameters
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use rustls::RootCertStore;
    use rustls::client::WebPkiServerVerifier;
    use rustls::client::danger::ServerCertVerifier as _;
    use rustls::pki_types::pem::PemObject as _;
    use rustls::pki_types::{CertificateDer, UnixTime};

    use super::*;
    use crate::facts::certificate::CertificateFacts;

    fn issued(authority: &Secret<String>, address: Option<&str>) -> String {
        let address = address.map(|address| address.parse().unwrap());
        issue("c", authority, &HostName::new("etcd1"), address).unwrap().reveal().clone()
    }

    fn is_server(certificate: &str, authority: &Secret<String>, address: &str) -> bool {
        let first = |text: &str| CertificateDer::from_pem_slice(text.as_bytes()).unwrap();
        let mut roots = RootCertStore::empty();
        roots.add(first(authority.reveal())).unwrap();
        let provider = Arc::new(rustls::crypto::ring::default_provider());
        let verifier =
            WebPkiServerVerifier::builder_with_provider(Arc::new(roots), provider).build().unwrap();
        let name = address.try_into().unwrap();
        verifier.verify_server_cert(&first(certificate), &[], &name, &[], UnixTime::now()).is_ok()
    }

    #[test]
    fn only_a_member_is_a_server_and_only_at_its_address() {
        let (ours, other) = (authority().unwrap(), authority().unwrap());
        for address in ["10.0.0.1", "fd00::1"] {
            let member = issued(&ours, Some(address));
            assert!(is_server(&member, &ours, address));
            assert!(!is_server(&member, &ours, "10.0.0.2"));
            assert!(!is_server(&member, &other, address));
            assert!(!is_server(&issued(&ours, None), &ours, address));
        }
    }

    #[test]
    fn observation_reads_what_was_issued() {
        let authority = authority().unwrap();
        let now = UnixTime::now().as_secs();
        let text = issued(&authority, Some("fd00::1"));
        let after = |days| CertificateFacts::read(&format!("now {}\n{text}", now + days * DAY)).unwrap();
        assert_eq!(after(0).authority, Fingerprint::of("c", &SecretId::new("etcd-ca"), &authority));
        assert_eq!(after(0).address, "fd00::1".parse().ok());
        let states =
            [0, 2400, 2440, 3650].map(|days| (after(days).is_valid(), after(days).is_in_last_third()));
        assert_eq!(states, [(true, false), (true, false), (true, true), (false, true)]);
        assert_eq!(CertificateFacts::read(&format!("now {now}\n{}", &text[..text.len() - 40])), None);
    }

    #[test]
    fn certificate_does_not_contain_the_key_of_the_ca() {
        let authority = authority().unwrap();
        let key = authority.reveal().lines().nth(1).unwrap();
        assert!(!issued(&authority, None).contains(key));
    }

    #[test]
    fn damaged_ca_is_named_without_its_content() {
        for text in ["poison", "poison\n-----BEGIN CERTIFICATE-----\n"] {
            let error = issue("c", &Secret::new(text.to_owned()), &HostName::new("a"), None).unwrap_err();
            assert!(error.starts_with("the secret etcd-ca is not") && !error.contains("poison"), "{error}");
        }
    }
}
