//! X25519MLKEM768 of Ward and of aws-lc, each as client and as server of the other.

use std::sync::Arc;

use rustls::crypto::{CryptoProvider, SupportedKxGroup, aws_lc_rs, ring};
use rustls::pki_types::PrivateKeyDer;
use rustls::{ClientConfig, ClientConnection, NamedGroup, RootCertStore, ServerConfig};
use rustls::{ConnectionCommon, ServerConnection, SideData};

#[path = "../../src/tls/hybrid.rs"]
mod hybrid;

/// A provider that knows no other group.
fn only(provider: CryptoProvider, group: &'static dyn SupportedKxGroup) -> Arc<CryptoProvider> {
    Arc::new(CryptoProvider {
        kx_groups: vec![group],
        ..provider
    })
}

fn pass<A: SideData, B: SideData>(from: &mut ConnectionCommon<A>, to: &mut ConnectionCommon<B>) {
    let mut wire = Vec::new();
    while from.wants_write() {
        from.write_tls(&mut wire).unwrap();
    }
    let mut wire = &wire[..];
    while !wire.is_empty() {
        to.read_tls(&mut wire).unwrap();
        to.process_new_packets().unwrap();
    }
}

#[test]
#[expect(
    deprecated,
    reason = "ring has no post-quantum group, which is why there is one to be tested"
)]
fn each_is_the_other_s_client_and_server() {
    let own = only(ring::default_provider(), hybrid::X25519_MLKEM768);
    let other = aws_lc_rs::kx_group::X25519MLKEM768;
    let other = only(aws_lc_rs::default_provider(), other);
    let issued = rcgen::generate_simple_self_signed(["ward.test".to_owned()]).unwrap();
    let certificate = issued.cert.der().clone();
    let mut roots = RootCertStore::empty();
    roots.add(certificate.clone()).unwrap();
    for (client, server) in [(&own, &other), (&other, &own), (&own, &own)] {
        let key = PrivateKeyDer::try_from(issued.signing_key.serialize_der()).unwrap();
        let client = ClientConfig::builder_with_provider(Arc::clone(client))
            .with_safe_default_protocol_versions()
            .unwrap()
            .with_root_certificates(roots.clone())
            .with_no_client_auth();
        let server = ServerConfig::builder_with_provider(Arc::clone(server))
            .with_safe_default_protocol_versions()
            .unwrap()
            .with_no_client_auth()
            .with_single_cert(vec![certificate.clone()], key)
            .unwrap();
        let name = "ward.test".try_into().unwrap();
        let mut client = ClientConnection::new(Arc::new(client), name).unwrap();
        let mut server = ServerConnection::new(Arc::new(server)).unwrap();
        while client.is_handshaking() || server.is_handshaking() {
            pass(&mut client, &mut server);
            pass(&mut server, &mut client);
        }
        let group = server.negotiated_key_exchange_group().unwrap();
        assert_eq!(group.name(), NamedGroup::X25519MLKEM768);
    }
}
