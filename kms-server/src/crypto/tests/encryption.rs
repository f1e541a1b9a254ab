//! Encrypt and Decrypt, and the proofs that every verb demands.

use super::*;

#[tokio::test]
async fn data_is_only_decrypted_with_the_same_version_and_context() {
    let fixture = Fixture::new();
    let may = fixture.may(Action::Encrypt, 0);
    let bed = context(&[("bed", "12")]);
    let key = fixture.key(0, 1);
    let blob = fixture.crypto.encrypt(&may, &key, &bed, b"value").unwrap();

    let may = fixture.may(Action::Decrypt, 0);
    let decrypt = |key: &KeyHandle<'_>, context: &EncryptionContext, blob: &[u8]| {
        fixture.crypto.decrypt(&may, key, context, blob)
    };
    let secret = decrypt(&key, &bed, &blob)
        .unwrap()
        .release(&fixture.durable().await);
    assert_eq!(secret.expose(), b"value");

    let open_failed = |result| assert_eq!(refused(result), CryptoError::OpenFailed);
    open_failed(decrypt(&fixture.key(0, 2), &bed, &blob));
    open_failed(decrypt(&key, &context(&[("bed", "13")]), &blob));
    open_failed(decrypt(&key, &context(&[]), &blob));
    open_failed(decrypt(&key, &context(&[("bed", "12"), ("x", "y")]), &blob));
    for position in 0..blob.len() {
        let mut changed = blob.clone();
        changed[position] ^= 1;
        open_failed(decrypt(&key, &bed, &changed));
    }
    open_failed(decrypt(&key, &bed, b""));
}

#[test]
fn a_proof_for_another_action_or_key_is_refused() {
    let fixture = Fixture::new();
    let none = context(&[]);
    let key = fixture.key(0, 1);
    let blob = fixture.encrypt(0, 1, b"x");
    for (action, of) in [
        (Action::Encrypt, 0),
        (Action::UnwrapDataKey, 0),
        (Action::Decrypt, 1),
    ] {
        let wrong = fixture.may(action, of);
        let result = fixture.crypto.decrypt(&wrong, &key, &none, &blob);
        assert_eq!(refused(result), CryptoError::NotAuthorized);
    }
    let wrong = fixture.may(Action::Decrypt, 0);
    let crypto = &fixture.crypto;
    let kind = DataKeyKind::Object;
    assert_eq!(
        refused(crypto.encrypt(&wrong, &key, &none, b"")),
        CryptoError::NotAuthorized
    );
    let result = crypto.generate_data_keys(&wrong, &key, kind, &none, 1);
    assert_eq!(refused(result), CryptoError::NotAuthorized);
    let result = crypto.generate_wrapped_data_keys(&wrong, &key, kind, &none, 1);
    assert_eq!(refused(result), CryptoError::NotAuthorized);
    let result = crypto.unwrap_data_key(&wrong, &key, &none, &blob);
    assert_eq!(refused(result), CryptoError::NotAuthorized);
}
