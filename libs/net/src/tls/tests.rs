//! Handshakes in memory: which peers are accepted, which are not, and why.

use std::sync::Arc;
use std::time::Duration;

use rustls::client::danger::ServerCertVerifier;
use rustls::server::danger::ClientCertVerifier;
use rustls::{
    AlertDescription, CertificateError, ClientConfig, ClientConnection, ServerConfig,
    ServerConnection,
};
use rustls_pki_types::UnixTime;

use super::authority::{ClientVerifier, ServerVerifier};
use super::*;
use crate::identity::{Identity, Role, spki_sha256};
use crate::testing::{Authority, Validity};

/// Runs a handshake to its end; answers each side's error.
fn shake(
    client: ClientConfig,
    server: ServerConfig,
) -> (
    Result<(), rustls::Error>,
    Result<ServerConnection, rustls::Error>,
) {
    let mut client = ClientConnection::new(Arc::new(client), server_name()).unwrap();
    let mut server = ServerConnection::new(Arc::new(server)).unwrap();
    let mut client_result = Ok(());
    let mut server_result = Ok(());
    for _ in 0..6 {
        let mut wire = Vec::new();
        while client.wants_write() {
            client.write_tls(&mut wire).unwrap();
        }
        server_result = server_result.and(feed_server(&mut server, &wire));
        let mut wire = Vec::new();
        while server.wants_write() {
            server.write_tls(&mut wire).unwrap();
        }
        client_result = client_result.and(feed_client(&mut client, &wire));
    }
    (client_result, server_result.map(|()| server))
}

fn feed_server(server: &mut ServerConnection, mut wire: &[u8]) -> Result<(), rustls::Error> {
    while !wire.is_empty() {
        server.read_tls(&mut wire).unwrap();
        server.process_new_packets()?;
    }
    Ok(())
}

fn feed_client(client: &mut ClientConnection, mut wire: &[u8]) -> Result<(), rustls::Error> {
    while !wire.is_empty() {
        client.read_tls(&mut wire).unwrap();
        client.process_new_packets()?;
    }
    Ok(())
}

fn nodes(authority: &Authority) -> ExpectedPeer {
    ExpectedPeer::of(authority.trust_domain(), &[Role::Node])
}

fn apps(authority: &Authority) -> ExpectedPeer {
    ExpectedPeer::of(authority.trust_domain(), &[Role::App, Role::Operator])
}

fn serve(authority: &Authority, dates: ExpiryCheck) -> ServerConfig {
    let node = authority.identity(Role::Node, "1");
    server_config(&node, apps(authority), dates, ALPN_H2).unwrap()
}

fn connect(authority: &Authority, identity: &Identity) -> ClientConfig {
    client_config(identity, nodes(authority), ALPN_H2).unwrap()
}

fn is_refused_peer(error: &rustls::Error) -> bool {
    *error == super::authority::refused()
        || matches!(error, rustls::Error::InvalidCertificate(CertificateError::Other(other))
            if other.0.is::<RefusedPeer>())
}

#[test]
fn both_sides_learn_who_the_other_is() {
    let authority = Authority::new("ward.test");
    let app = authority.identity(Role::App, "reader");
    let (client, server) = shake(
        connect(&authority, &app),
        serve(&authority, ExpiryCheck::Checked),
    );
    client.unwrap();
    let server = server.unwrap();
    assert_eq!(
        peer_identity(server.peer_certificates()).unwrap(),
        *app.id()
    );
    assert_eq!(
        peer_facts(server.peer_certificates()).unwrap(),
        *app.facts()
    );
    assert_eq!(server.alpn_protocol(), Some(ALPN_H2));
}

#[test]
fn without_a_certificate_there_is_no_identity() {
    assert_eq!(
        peer_identity(None).unwrap_err().reason(),
        Reason::Unauthenticated
    );
    let authority = Authority::new("ward.test");
    let pin = spki_sha256(&authority.certificate()).unwrap();
    let mut anonymous = join_client_config(pin).unwrap();
    anonymous.alpn_protocols = vec![ALPN_H2.to_vec()];
    let node = authority.identity(Role::Node, "1");
    let mut server = serve(&authority, ExpiryCheck::Checked);
    // Send the authority along, so that only the missing client certificate is refused.
    server.cert_resolver = join_server_config(&node).unwrap().cert_resolver;
    let (client, server) = shake(anonymous, server);
    assert_eq!(
        server.err().unwrap(),
        rustls::Error::NoCertificatesPresented
    );
    let alert = rustls::Error::AlertReceived(AlertDescription::CertificateRequired);
    assert_eq!(client.unwrap_err(), alert);
}

#[test]
fn a_client_of_another_authority_is_refused() {
    let ours = Authority::new("ward.test");
    let theirs = Authority::new("ward.test");
    let untrusted = theirs.identity(Role::App, "reader");
    // It even trusts our authority; only its own certificate is foreign.
    let key_of_theirs = connect(&ours, &ours.identity(Role::App, "x"));
    let mut config = key_of_theirs;
    config.client_auth_cert_resolver = connect(&theirs, &untrusted).client_auth_cert_resolver;
    let (client, server) = shake(config, serve(&ours, ExpiryCheck::LeftToTheServer));
    assert!(matches!(
        server.err().unwrap(),
        rustls::Error::InvalidCertificate(_)
    ));
    assert!(matches!(
        client.unwrap_err(),
        rustls::Error::AlertReceived(_)
    ));
}

#[test]
fn a_server_of_another_authority_domain_role_or_id_is_refused() {
    let authority = Authority::new("ward.test");
    let app = authority.identity(Role::App, "reader");
    let other = Authority::new("ward.test");
    let foreign = client_config(&other.identity(Role::App, "x"), nodes(&authority), ALPN_H2);
    let (client, _) = shake(foreign.unwrap(), serve(&authority, ExpiryCheck::Checked));
    assert!(matches!(
        client.unwrap_err(),
        rustls::Error::InvalidCertificate(_)
    ));

    for expected in [
        ExpectedPeer::of("other.test", &[Role::Node]),
        ExpectedPeer::of("ward.test", &[Role::Gateway]),
        nodes(&authority).with_id("2"),
    ] {
        let config = client_config(&app, expected, ALPN_H2).unwrap();
        let (client, _) = shake(config, serve(&authority, ExpiryCheck::Checked));
        assert!(is_refused_peer(&client.unwrap_err()));
    }
    let config = client_config(&app, nodes(&authority).with_id("1"), ALPN_H2).unwrap();
    shake(config, serve(&authority, ExpiryCheck::Checked))
        .0
        .unwrap();
}

#[test]
fn a_client_of_the_wrong_role_is_refused() {
    let authority = Authority::new("ward.test");
    let device = authority.identity(Role::Device, "mon-1");
    let (_, server) = shake(
        connect(&authority, &device),
        serve(&authority, ExpiryCheck::Checked),
    );
    assert!(is_refused_peer(&server.err().unwrap()));
}

#[test]
fn expired_certificates_are_refused_or_left_to_the_server() {
    let authority = Authority::new("ward.test");
    let expired = authority.identity_for(Role::App, "reader", Validity::OVER);
    let (client, server) = shake(
        connect(&authority, &expired),
        serve(&authority, ExpiryCheck::Checked),
    );
    assert!(matches!(
        server.err().unwrap(),
        rustls::Error::InvalidCertificate(CertificateError::ExpiredContext { .. })
    ));
    let alert = rustls::Error::AlertReceived(AlertDescription::CertificateExpired);
    assert_eq!(client.unwrap_err(), alert);

    let lenient = serve(&authority, ExpiryCheck::LeftToTheServer);
    let (client, server) = shake(connect(&authority, &expired), lenient);
    client.unwrap();
    let facts = peer_facts(server.unwrap().peer_certificates()).unwrap();
    assert!(facts.is_expired(sys::clock::wall_ms()));

    let node = authority.identity_for(Role::Node, "1", Validity::OVER);
    let stale = server_config(&node, apps(&authority), ExpiryCheck::Checked, ALPN_H2).unwrap();
    let app = authority.identity(Role::App, "reader");
    let (client, _) = shake(connect(&authority, &app), stale);
    assert!(matches!(
        client.unwrap_err(),
        rustls::Error::InvalidCertificate(CertificateError::ExpiredContext { .. })
    ));
}

#[test]
fn a_clock_that_is_behind_refuses_no_certificate() {
    let authority = Authority::new("ward.test");
    let of_1970 = UnixTime::since_unix_epoch(Duration::from_secs(60));
    let app = authority.identity(Role::App, "reader");
    let server = ClientVerifier::new(app.ca(), apps(&authority), ExpiryCheck::Checked).unwrap();
    server
        .verify_client_cert(app.certificate(), &[], of_1970)
        .unwrap();

    let node = authority.identity(Role::Node, "1");
    let client = ServerVerifier::new(node.ca(), nodes(&authority)).unwrap();
    client
        .verify_server_cert(node.certificate(), &[], &server_name(), &[], of_1970)
        .unwrap();
}

#[test]
fn nodes_know_each_other_by_key_whatever_the_dates_and_the_authority() {
    let one = Authority::new("ward.test");
    let two = Authority::new("ward.test");
    let first = one.identity_for(Role::Node, "1", Validity::OVER);
    let second = two.identity_for(Role::Node, "2", Validity::OVER);
    let only = |identity: &Identity| -> TrustedKeys {
        let key = identity.facts().spki_sha256;
        Arc::new(move |candidate| *candidate == key)
    };
    let client = |trusted| pinned_client_config(&first, trusted, ALPN_H2).unwrap();
    let server = |trusted| pinned_server_config(&second, trusted, ALPN_H2).unwrap();
    let (client_result, server_result) = shake(client(only(&second)), server(only(&first)));
    client_result.unwrap();
    server_result.unwrap();
    let (client_result, _) = shake(client(only(&first)), server(only(&first)));
    assert!(is_refused_peer(&client_result.unwrap_err()));
    let (_, server_result) = shake(client(only(&second)), server(only(&second)));
    assert!(is_refused_peer(&server_result.err().unwrap()));
}

#[test]
fn a_stolen_certificate_without_its_key_does_not_pass_the_pin() {
    let authority = Authority::new("ward.test");
    let node = authority.identity(Role::Node, "1");
    let thief = authority.identity(Role::Node, "2");
    let key = thief.certified().key.clone();
    let stolen = rustls::sign::CertifiedKey::new(node.certified().cert.clone(), key);
    let trusted: TrustedKeys = {
        let key = node.facts().spki_sha256;
        Arc::new(move |candidate| *candidate == key)
    };
    let mut server = pinned_server_config(&thief, Arc::clone(&trusted), ALPN_H2).unwrap();
    server.cert_resolver = Arc::new(rustls::sign::SingleCertAndKey::from(stolen));
    let client = pinned_client_config(&node, trusted, ALPN_H2).unwrap();
    let (client, _) = shake(client, server);
    assert_eq!(
        client.unwrap_err(),
        rustls::Error::InvalidCertificate(CertificateError::BadSignature)
    );
}

#[test]
fn a_joiner_trusts_only_a_node_of_the_pinned_authority() {
    let ours = Authority::new("ward.test");
    let theirs = Authority::new("ward.test");
    let pin = spki_sha256(&ours.certificate()).unwrap();
    let node = ours.identity_for(Role::Node, "1", Validity::OVER);
    let listener = |identity: &Identity| join_server_config(identity).unwrap();
    let joiner = || join_client_config(pin).unwrap();
    shake(joiner(), listener(&node)).0.unwrap();

    let (refused, _) = shake(joiner(), listener(&theirs.identity(Role::Node, "1")));
    assert!(is_refused_peer(&refused.unwrap_err()));
    let (refused, _) = shake(joiner(), listener(&ours.identity(Role::Gateway, "edge")));
    assert!(is_refused_peer(&refused.unwrap_err()));

    // An untrusted peer may send our authority's certificate along: its own is still not signed by
    // it.
    let untrusted = theirs.identity(Role::Node, "1");
    let chain = vec![untrusted.certificate().clone(), ours.certificate()];
    let mixed = rustls::sign::CertifiedKey::new(chain, untrusted.certified().key.clone());
    let mut config = listener(&untrusted);
    config.cert_resolver = Arc::new(rustls::sign::SingleCertAndKey::from(mixed));
    let (refused, _) = shake(joiner(), config);
    assert!(matches!(
        refused.unwrap_err(),
        rustls::Error::InvalidCertificate(_)
    ));
}

#[test]
fn tls_sessions_cannot_be_resumed() {
    let authority = Authority::new("ward.test");
    let config = serve(&authority, ExpiryCheck::Checked);
    assert_eq!(config.send_tls13_tickets, 0);
    assert!(!config.session_storage.can_cache());
    assert_eq!(config.max_early_data_size, 0);
}

#[test]
fn every_kind_of_connection_has_the_hybrid_key_exchange() {
    let authority = Authority::new("ward.test");
    let node = authority.identity(Role::Node, "1");
    let app = authority.identity(Role::App, "portal");
    let pin = spki_sha256(&node.ca()[0]).unwrap();
    let anyone: TrustedKeys = Arc::new(|_| true);
    let issued = |alpn: &[u8]| {
        let client = client_config(&app, nodes(&authority), alpn);
        (
            client,
            server_config(&node, apps(&authority), ExpiryCheck::Checked, alpn),
        )
    };
    let pinned = (
        pinned_client_config(&node, Arc::clone(&anyone), ALPN_H2),
        pinned_server_config(&node, anyone, ALPN_H2),
    );
    let join = (join_client_config(pin), join_server_config(&node));
    for (client, server) in [issued(ALPN_H2), issued(ALPN_TUNNEL), pinned, join] {
        let server = shake(client.unwrap(), server.unwrap()).1.unwrap();
        let agreed = server.negotiated_key_exchange_group().unwrap().name();
        assert_eq!(agreed, rustls::NamedGroup::X25519MLKEM768);
    }
}

/// A handshake between processes that have made these choices.
fn shake_choosing(
    client: KeyExchange,
    server: KeyExchange,
) -> (
    Result<(), rustls::Error>,
    Result<ServerConnection, rustls::Error>,
) {
    let provider = |choice: KeyExchange| {
        let mut provider = Arc::unwrap_or_clone(super::provider());
        provider.kx_groups = choice.groups();
        Arc::new(provider)
    };
    let authority = Authority::new("ward.test");
    let node = authority.identity(Role::Node, "1");
    let verifier = ServerVerifier::new(node.ca(), nodes(&authority)).unwrap();
    let client = ClientConfig::builder_with_provider(provider(client))
        .with_protocol_versions(&[&rustls::version::TLS13])
        .unwrap()
        .dangerous()
        .with_custom_certificate_verifier(Arc::new(verifier))
        .with_no_client_auth();
    let server = ServerConfig::builder_with_provider(provider(server))
        .with_protocol_versions(&[&rustls::version::TLS13])
        .unwrap()
        .with_no_client_auth()
        .with_cert_resolver(serve(&authority, ExpiryCheck::Checked).cert_resolver);
    shake(client, server)
}

/// Mutation: a client that sends no share for X25519 gets a HelloRetryRequest.
#[test]
fn the_best_common_group_is_agreed_without_a_second_round_trip() {
    use KeyExchange::{Classical, HybridPreferred, HybridRequired};
    use rustls::NamedGroup::{X25519, X25519MLKEM768};
    for (client, server, expected) in [
        (HybridPreferred, Classical, X25519),
        (Classical, HybridPreferred, X25519),
        (HybridPreferred, HybridRequired, X25519MLKEM768),
        (HybridRequired, HybridPreferred, X25519MLKEM768),
    ] {
        let (connected, accepted) = shake_choosing(client, server);
        connected.unwrap();
        let accepted = accepted.unwrap();
        let agreed = accepted.negotiated_key_exchange_group().unwrap().name();
        assert_eq!(agreed, expected, "{client:?} to {server:?}");
        assert_eq!(accepted.handshake_kind(), Some(rustls::HandshakeKind::Full));
    }
}

#[test]
fn a_process_that_requires_the_hybrid_exchange_refuses_others_and_knows_why() {
    use KeyExchange::{Classical, HybridPreferred, HybridRequired};
    let as_client = shake_choosing(HybridRequired, Classical).0.unwrap_err();
    let as_server = shake_choosing(Classical, HybridRequired).1.unwrap_err();
    for error in [as_client, as_server] {
        assert!(HybridRequired.explains(&error), "{error:?}");
        assert!(!HybridPreferred.explains(&error), "{error:?}");
    }
    assert!(!HybridRequired.explains(&rustls::Error::NoCertificatesPresented));
}

/// A side with AES has the configuration of the released gateways.
#[test]
fn a_tunnel_uses_chacha20_if_either_side_lacks_aes() {
    use rustls::CipherSuite::{TLS13_AES_256_GCM_SHA384, TLS13_CHACHA20_POLY1305_SHA256};

    use super::cipher::Preference::{Aes, ChaCha20};
    let authority = Authority::new("ward.test");
    let node = authority.identity(Role::Node, "1");
    let app = authority.identity(Role::App, "portal");
    for (edge, core, expected) in [
        (Aes, Aes, TLS13_AES_256_GCM_SHA384),
        (ChaCha20, Aes, TLS13_CHACHA20_POLY1305_SHA256),
        (Aes, ChaCha20, TLS13_CHACHA20_POLY1305_SHA256),
        (ChaCha20, ChaCha20, TLS13_CHACHA20_POLY1305_SHA256),
    ] {
        let servers = Arc::new(ServerVerifier::new(app.ca(), nodes(&authority)).unwrap());
        let client = super::config::client_preferring(edge, servers, Some(&app), ALPN_TUNNEL);
        let clients = client_verifier(&node, apps(&authority), ExpiryCheck::Checked).unwrap();
        let own = Arc::clone(node.certified());
        let server = super::config::server_preferring(core, clients, own, ALPN_TUNNEL);
        let (client, server) = shake(client.unwrap(), server.unwrap());
        client.unwrap();
        let agreed = server.unwrap().negotiated_cipher_suite().unwrap().suite();
        assert_eq!(agreed, expected, "{edge:?} to {core:?}");
    }
}
