//! The credentials of clients: identities of the site, and all kinds of invalid ones.

use std::path::Path;
use std::sync::Arc;

use net::identity::IdentityDir;
use rustls::SignatureScheme;
use rustls::client::ResolvesClientCert;
use rustls::crypto::ring::sign::any_supported_type;
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use rustls::sign::CertifiedKey;

use super::pki::TestPki;
use crate::peers::authority::{Authority, CertificateExpiry, Issued};
use crate::site::Site;

/// A certificate with a key that need not match it, or nothing. It is presented whatever the server
/// requests.
#[derive(Clone, Debug)]
pub(super) struct TestCredentials {
    pub(super) name: &'static str,
    /// The one port that accepts them.
    pub(super) admitted_at: Option<&'static str>,
    certificate: Option<Arc<CertifiedKey>>,
}

impl TestCredentials {
    /// An identity in its folder.
    pub(super) fn read(name: &'static str, folder: &Path) -> Self {
        let read = |file| std::fs::read_to_string(folder.join(file)).expect("an identity");
        let issued = Issued {
            chain: read("cert.pem"),
            key: read("key.pem"),
        };
        Self::of(name, &issued)
    }

    fn of(name: &'static str, issued: &Issued) -> Self {
        let chain = CertificateDer::pem_slice_iter(issued.chain.as_bytes());
        let chain = chain.collect::<Result<_, _>>().expect("a certificate");
        let key = PrivateKeyDer::from_pem_slice(issued.key.as_bytes()).expect("a key");
        let key = any_supported_type(&key).expect("a key that signs");
        Self {
            name,
            admitted_at: None,
            certificate: Some(Arc::new(CertifiedKey::new(chain, key))),
        }
    }

    fn for_port(self, port: &'static str) -> Self {
        let port = Some(port);
        Self {
            admitted_at: port,
            ..self
        }
    }

    /// Their certificate, which is public, with another key.
    fn without_key(&self, name: &'static str) -> Self {
        let other = Self::of(name, &Issued::self_signed("thief"));
        let [theirs, own] =
            [self, &other].map(|it| it.certificate.as_ref().expect("a certificate"));
        let shown = CertifiedKey::new(theirs.cert.clone(), Arc::clone(&own.key));
        Self {
            certificate: Some(Arc::new(shown)),
            ..other
        }
    }
}

impl ResolvesClientCert for TestCredentials {
    fn resolve(&self, _: &[&[u8]], _: &[SignatureScheme]) -> Option<Arc<CertifiedKey>> {
        self.certificate.clone()
    }

    fn has_certs(&self) -> bool {
        self.certificate.is_some()
    }
}

/// All credentials: first those that a port accepts, then those that none does.
pub(super) fn all(site: &Site, pki: &TestPki, expired: &[TestCredentials]) -> Vec<TestCredentials> {
    let node = site.cluster.home(1).join("tls");
    let monitor = pki
        .authority
        .issue("mon-1.hospital", CertificateExpiry::Later);
    let valid = [
        TestCredentials::read("device", &site.device_identity("edge-1", "mon-1"))
            .for_port("tunnel"),
        TestCredentials::read("operator", &site.operator()).for_port("api"),
        TestCredentials::read("node", &node).for_port("peer"),
        TestCredentials::of("hospital's device", &monitor).for_port("segment"),
    ];
    let thieves = [
        "device's certificate without its key",
        "operator's certificate without its key",
        "node's certificate without its key",
        "hospital's certificate without its key",
    ];
    let stolen = valid.iter().zip(thieves);
    let stolen: Vec<TestCredentials> = stolen.map(|(of, name)| of.without_key(name)).collect();
    let nobody = TestCredentials {
        name: "nobody",
        admitted_at: None,
        certificate: None,
    };
    let mut all = Vec::from(valid);
    all.extend(stolen);
    all.push(nobody);
    all.extend_from_slice(expired);
    all.push(TestCredentials::of(
        "hospital's expired device",
        &pki.authority
            .issue("mon-1.hospital", CertificateExpiry::Past),
    ));
    all.extend([
        TestCredentials::read("sibling device", &site.device_identity("edge-1", "mon-2")),
        TestCredentials::read("edge", &site.home("edge-1")),
        TestCredentials::read("core", &site.home("core-1")),
    ]);
    all.extend(forged(site));
    all
}

/// Valid names in certificates that are self-signed, or signed by an authority with the same name
/// as the real one.
fn forged(site: &Site) -> impl Iterator<Item = TestCredentials> {
    let operator = IdentityDir::new(site.operator()).load();
    let operator = operator.expect("the operator's identity");
    let domain = operator.id().trust_domain().to_owned();
    let foreign = Authority::new(&format!("Ward authority of {domain}"));
    let device = format!("spiffe://{domain}/device/mon-1");
    let node = format!("spiffe://{domain}/node/1");
    let names = [
        (device, "self-signed device", "foreign device"),
        (
            operator.id().to_string(),
            "self-signed operator",
            "foreign operator",
        ),
        (node, "self-signed node", "foreign node"),
    ];
    names
        .into_iter()
        .flat_map(move |(name, by_itself, foreigner)| {
            [
                TestCredentials::of(by_itself, &Issued::self_signed(&name)),
                TestCredentials::of(foreigner, &foreign.issue(&name, CertificateExpiry::Later)),
            ]
        })
}
