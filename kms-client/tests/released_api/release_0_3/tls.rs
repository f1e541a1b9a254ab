//! Key exchanges, pinned certificates and PEM files.

use std::path::Path;

use kms_client::Error;
use kms_client::tls::{ClassicalPeer, Handshakes, KeyExchange, PinnedCertificate};
use rustls::client::danger::HandshakeSignatureValid;
use rustls::sign::CertifiedKey;
use rustls::{CertificateError, CommonState, DigitallySignedStruct};
use rustls_pki_types::{CertificateDer, PrivateKeyDer, UnixTime};

use crate::any;

const _: ClassicalPeer = ClassicalPeer;
fn handshakes_is_made_of(hybrid: u64, classical: u64) -> Handshakes {
    Handshakes { hybrid, classical }
}
fn variants_of_key_exchange(it: &KeyExchange) {
    match it {
        KeyExchange::HybridPreferred | KeyExchange::HybridRequired | KeyExchange::Classical => {}
    }
}
fn functions() {
    let _: Result<Vec<CertificateDer<'static>>, Error> =
        kms_client::tls::pem_file::certificates(any::<&Path>());
    let _: Result<Vec<CertificateDer<'static>>, Error> =
        kms_client::tls::pem_file::chain(any::<&Path>());
    let _: Result<PrivateKeyDer<'static>, Error> =
        kms_client::tls::pem_file::private_key(any::<&Path>());
    let _: Result<CertifiedKey, rustls::Error> = kms_client::tls::certified_key(
        any::<Vec<CertificateDer<'static>>>(),
        any::<PrivateKeyDer<'static>>(),
    );
}
fn pinned_certificate_has() {
    let _: &CertificateDer<'static> = &any::<&PinnedCertificate>().der;
    let _: &Option<usize> = &any::<&PinnedCertificate>().rsa_bits;
    let _: &bool = &any::<&PinnedCertificate>().has_names;
}
fn pinned_certificate() {
    let _: Option<PinnedCertificate> = PinnedCertificate::read(any::<&CertificateDer<'_>>());
    let _: bool = any::<&PinnedCertificate>().is_supported();
    let _: Result<(), CertificateError> =
        any::<&PinnedCertificate>().check_dates(any::<UnixTime>());
    let _: Result<HandshakeSignatureValid, rustls::Error> =
        any::<&PinnedCertificate>().verify_tls12(any::<&[u8]>(), any::<&DigitallySignedStruct>());
    let _: Result<HandshakeSignatureValid, rustls::Error> =
        any::<&PinnedCertificate>().verify_tls13(any::<&[u8]>(), any::<&DigitallySignedStruct>());
}
fn classical_peer() {
    let _: Option<ClassicalPeer> = ClassicalPeer::of(any::<&rustls::Error>());
}
fn handshakes() {
    let _: () = Handshakes::record(any::<&CommonState>());
    let _: Handshakes = Handshakes::since_start();
    let _: [(&'static str, u64); 2] = any::<Handshakes>().labelled();
}
fn key_exchange() {
    let _: () = any::<KeyExchange>().set_for_process();
}
