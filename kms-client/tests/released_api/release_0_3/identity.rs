//! Certificates and protected keys of an identity.

use std::path::Path;

use kms_client::Error;
use kms_client::identity::{
    CertificateInfo, Identity, IdentityDir, KeyFile, LOGIN_FILE, NodeId, ProtectedKey,
};
use rustls_pki_types::CertificateDer;
use zeroize::Zeroizing;

use crate::any;

const _: &str = LOGIN_FILE;
fn variants_of_key_file(it: &KeyFile) {
    match it {
        KeyFile::Plain(..) | KeyFile::Encrypted(..) | KeyFile::Token(..) => {}
    }
}
fn protected_key_new(sign: impl Fn(&[u8]) -> Result<Vec<u8>, Error> + Send + Sync + 'static) {
    let _: ProtectedKey = ProtectedKey::new(any::<Vec<u8>>(), sign);
}
fn set_key_opener(
    opener: impl Fn(&Path, &KeyFile) -> Result<ProtectedKey, Error> + Send + Sync + 'static,
) {
    let _: () = kms_client::identity::set_key_opener(opener);
}
fn node_id_has() {
    let _: &u64 = &any::<&NodeId>().0;
}
fn functions() {
    let _: bool = kms_client::identity::has_name_constraints(any::<&CertificateDer<'_>>());
    let _: Result<u64, Error> = kms_client::identity::not_after_ms(any::<&CertificateDer<'_>>());
    let _: String = kms_client::identity::certificates_pem(any::<&[CertificateDer<'_>]>());
}
fn identity_dir() {
    let _: bool = any::<&IdentityDir>().is_login();
    let _: Option<CertificateInfo> = any::<&IdentityDir>().key_holder();
    let _: Result<KeyFile, Error> = any::<&IdentityDir>().key_file();
    let _: bool = any::<&IdentityDir>().has_key();
    let _: Result<(), Error> = any::<&IdentityDir>().create_encrypted_key(any::<&[u8]>());
    let _: Result<(), Error> =
        any::<&IdentityDir>().store_encrypted_key(any::<&[u8]>(), any::<&[u8]>());
    let _: Result<(), Error> =
        any::<&IdentityDir>().store_token_key(any::<&str>(), any::<ProtectedKey>());
    let _: Result<(), Error> = any::<&IdentityDir>().replace_key(any::<&str>());
}
fn key_file() {
    let _: KeyFile = KeyFile::Plain(any::<Zeroizing<Vec<u8>>>());
    let _: KeyFile = KeyFile::Encrypted(any::<Vec<u8>>());
    let _: KeyFile = KeyFile::Token(any::<String>());
}
fn protected_key() {
    let _: Result<ProtectedKey, Error> = ProtectedKey::from_pkcs8(any::<&[u8]>());
}
fn identity() {
    let _: Identity = any::<&Identity>().with_ca(any::<Vec<CertificateDer<'static>>>());
}
