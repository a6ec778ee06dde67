//! The certificate with which this machine connects to etcd while it uses TLS.

use std::collections::BTreeMap;
use std::io::{Error, ErrorKind, Read as _, Write as _};
use std::net::TcpStream;
use std::sync::{Arc, Mutex};

use rustls::CertificateError::{BadSignature, UnknownIssuer};
use rustls::pki_types::pem::PemObject as _;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use rustls::{ClientConfig, ClientConnection, ConfigBuilder, RootCertStore, StreamOwned, WantsVerifier};

use crate::lab;

/// The container of each lab host, by its address.
static HOSTS: Mutex<BTreeMap<String, String>> = Mutex::new(BTreeMap::new());
/// The newest certificate for each lab, by its network.
static ISSUED: Mutex<BTreeMap<String, Arc<ClientConfig>>> = Mutex::new(BTreeMap::new());

pub fn add_host(address: &str, container: String) {
    HOSTS.lock().unwrap().insert(address.to_owned(), container);
}

/// The answer to a request, or `None` if the member does not use TLS. If the member has an unknown CA, its host issues a certificate.
pub fn exchange(
    address: &str,
    open: impl Fn() -> Result<TcpStream, String>,
    request: &str,
) -> Result<Option<Vec<u8>>, String> {
    let network = address.rsplit_once('.').unwrap().0;
    let known = ISSUED.lock().unwrap().get(network).cloned();
    let trusts_nobody = || builder().with_root_certificates(RootCertStore::empty()).with_no_client_auth();
    let mut answer = send(known.unwrap_or_else(|| Arc::new(trusts_nobody())), open()?, request);

    if answer.as_ref().is_err_and(has_unknown_authority) {
        let issued = Arc::new(issue(address)?);
        ISSUED.lock().unwrap().insert(network.to_owned(), Arc::clone(&issued));
        answer = send(issued, open()?, request);
    }
    answer.map_err(|error| format!("{address}:2379: {error}"))
}

/// Uses the commands of the manual.
fn issue(address: &str) -> Result<ClientConfig, String> {
    let page = include_str!("../../docs/etcd-tls.md");
    let commands = page.split("```sh\n").nth(1).unwrap().split("```").next().unwrap();
    let commands =
        commands.replace("/kuboard/", "/$(ls /var/lib/kuboard-ha/*/secrets/etcd-ca | cut -d / -f 5)/");
    let container = HOSTS.lock().unwrap()[address].clone();
    let script = format!("set -e\n{commands}\ncat client.key client.crt ca.crt; rm -r \"$PWD\"");
    let pem = lab::exec_in(&container, &script)?;

    let chain: Vec<_> = CertificateDer::pem_slice_iter(pem.as_bytes()).map(Result::unwrap).collect();
    let mut roots = RootCertStore::empty();
    roots.add(chain[1].clone()).unwrap();
    let key = PrivateKeyDer::from_pem_slice(pem.as_bytes()).unwrap();
    Ok(builder().with_root_certificates(roots).with_client_auth_cert(chain, key).unwrap())
}

fn builder() -> ConfigBuilder<ClientConfig, WantsVerifier> {
    let provider = Arc::new(rustls::crypto::ring::default_provider());
    ClientConfig::builder_with_provider(provider).with_safe_default_protocol_versions().unwrap()
}

fn send(config: Arc<ClientConfig>, stream: TcpStream, request: &str) -> std::io::Result<Option<Vec<u8>>> {
    let name = stream.peer_addr()?.ip().into();
    let mut tls = StreamOwned::new(ClientConnection::new(config, name).unwrap(), stream);
    match tls.conn.complete_io(&mut tls.sock) {
        Err(error) if error.kind() == ErrorKind::WouldBlock || has_unknown_authority(&error) => {
            return Err(error);
        }
        Err(_) => return Ok(None),
        Ok(_) => tls.write_all(request.as_bytes())?,
    }
    let mut answer = Vec::new();
    tls.read_to_end(&mut answer)?;
    Ok(Some(answer))
}

/// All CAs of kuboard-ha have the same name, so the certificate of another one has a bad signature.
fn has_unknown_authority(error: &Error) -> bool {
    let cause = error.get_ref().and_then(|cause| cause.downcast_ref());
    matches!(cause, Some(rustls::Error::InvalidCertificate(UnknownIssuer | BadSignature)))
}
