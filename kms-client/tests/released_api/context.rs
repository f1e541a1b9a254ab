//! The encryption context and join tokens.

use std::fmt::Display;

use envelope::FormatError;
use envelope::context::EncryptionContext;
use envelope::id::ClusterId;
use envelope::secret::SecretKey;
use kms_client::JoinToken;
use zeroize::Zeroizing;

use crate::any;

fn join_token_has(it: &JoinToken) {
    let _: &ClusterId = &it.cluster_id;
    let _: &u8 = &it.role;
    let _: &String = &it.id;
    let _: &SecretKey = &it.secret;
    let _: &[u8; 32] = &it.ca_spki_sha256;
    let _: &u64 = &it.expires_ms;
}
fn pairs() {
    fn are_pairs<'a>(_: impl ExactSizeIterator<Item = (&'a str, &'a str)>) {}
    are_pairs(any::<&EncryptionContext>().iter());
    let _: Result<(), FormatError> =
        any::<&mut EncryptionContext>().insert(any::<&str>(), any::<&str>());
    let _: Result<(), FormatError> =
        any::<&mut EncryptionContext>().write_reserved(any::<&str>(), any::<&dyn Display>());
}
fn encryption_context() {
    let _: EncryptionContext = EncryptionContext::new();
    let _: Result<(), FormatError> =
        any::<&mut EncryptionContext>().insert(any::<String>(), any::<String>());
    let _: Result<(), FormatError> =
        any::<&mut EncryptionContext>().insert_reserved(any::<String>(), any::<String>());
    let _: Option<&str> = any::<&EncryptionContext>().get(any::<&str>());
    let _: usize = any::<&EncryptionContext>().len();
    let _: bool = any::<&EncryptionContext>().is_empty();
    let _: bool = any::<&EncryptionContext>().includes(any::<&EncryptionContext>());
    let _: Vec<u8> = any::<&EncryptionContext>().encode();
    let _: Result<EncryptionContext, FormatError> = EncryptionContext::decode(any::<&[u8]>());
}
fn join_token() {
    let _: Result<Zeroizing<String>, FormatError> = any::<&JoinToken>().encode();
    let _: Result<JoinToken, FormatError> = JoinToken::decode(any::<&str>());
}
