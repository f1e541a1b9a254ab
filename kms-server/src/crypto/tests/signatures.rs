//! Signing and authenticating: each key for what its type is for, and for nothing else.

use envelope::signature;

use super::*;
use crate::state::KeyUsage;

const TYPES: [KeyType; 4] = [
    KeyType::Aes256Gcm,
    KeyType::HmacSha256,
    KeyType::Ed25519,
    KeyType::EcdsaP256,
];

/// A key of some type beside those of the fixture.
struct Typed {
    id: KeyId,
    key_type: KeyType,
    sealed: Sealed,
    public_key: Vec<u8>,
}

impl Typed {
    fn new(fixture: &Fixture, key_type: KeyType) -> Self {
        let id = KeyId::random();
        let crypto = &fixture.crypto;
        let made = crypto.new_key_version(key_type, id, KeyVersion(1), NAMES[0], 2);
        let made = made.unwrap();
        Self {
            id,
            key_type,
            sealed: Sealed {
                revision: 1,
                record: made.sealed,
            },
            public_key: made.public_key,
        }
    }

    fn used(&self) -> KeyHandle<'_> {
        KeyHandle {
            name: NAMES[0],
            key_id: self.id,
            key_type: self.key_type,
            version: KeyVersion(1),
            epoch: 0,
            sealed: &self.sealed,
            device: None,
        }
    }
}

/// Uses the key in every way, and answers by which refusal each ended.
fn uses(fixture: &Fixture, key: &KeyHandle<'_>) -> Vec<(KeyUsage, Option<CryptoError>)> {
    let crypto = &fixture.crypto;
    let none = context(&[]);
    let may = |action| fixture.may(action, 0);
    let kind = DataKeyKind::Object;
    let data_keys = may(Action::GenerateDataKey);
    vec![
        (
            KeyUsage::EncryptDecrypt,
            crypto
                .encrypt(&may(Action::Encrypt), key, &none, b"x")
                .err(),
        ),
        (
            KeyUsage::EncryptDecrypt,
            crypto
                .generate_data_keys(&data_keys, key, kind, &none, 1)
                .err(),
        ),
        (
            KeyUsage::Mac,
            crypto
                .generate_mac(&may(Action::GenerateMac), key, b"x")
                .err(),
        ),
        (
            KeyUsage::Mac,
            crypto
                .verify_mac(&may(Action::VerifyMac), key, b"x", &[0; 32])
                .err(),
        ),
        (
            KeyUsage::SignVerify,
            crypto.sign(&may(Action::Sign), key, b"x").err(),
        ),
        (
            KeyUsage::SignVerify,
            crypto
                .verify(&may(Action::Verify), key, b"x", &[0; 64])
                .err(),
        ),
    ]
}

#[test]
fn a_key_does_what_its_type_is_for_and_nothing_else() {
    let fixture = Fixture::new();
    for key_type in TYPES {
        let key = Typed::new(&fixture, key_type);
        let own = key_type.usage();
        for (usage, refused) in uses(&fixture, &key.used()) {
            if usage == own {
                let verifies = matches!(refused, None | Some(CryptoError::VerifyFailed));
                assert!(verifies, "{key_type:?} for {usage:?}: {refused:?}");
            } else {
                let expected = Some(CryptoError::KeyUsage { usage: own });
                assert_eq!(refused, expected, "{key_type:?} for {usage:?}");
            }
        }
    }
}

/// Nor does it when the state beside it says that it is of another type.
#[test]
fn a_sealed_key_opens_as_its_own_type_alone() {
    let fixture = Fixture::new();
    for key_type in TYPES {
        let key = Typed::new(&fixture, key_type);
        for other in TYPES.into_iter().filter(|other| *other != key_type) {
            let lied = KeyHandle {
                key_type: other,
                ..key.used()
            };
            for (_, refused) in uses(&fixture, &lied) {
                let Some(CryptoError::Material { source, .. }) = refused else {
                    panic!("{key_type:?} as {other:?}: {refused:?}");
                };
                assert_eq!(source, RecordError::Misplaced);
            }
        }
    }
}

#[tokio::test]
async fn signatures_are_verified_by_ward_and_by_other_libraries() {
    let fixture = Fixture::new();
    for key_type in [KeyType::Ed25519, KeyType::EcdsaP256] {
        let key = Typed::new(&fixture, key_type);
        let may = fixture.may(Action::Sign, 0);
        let made = fixture.crypto.sign(&may, &key.used(), b"message").unwrap();
        let made = made.release(&fixture.durable().await);
        let may = fixture.may(Action::Verify, 0);
        let used = key.used();
        let verify =
            |message: &[u8], made: &[u8]| fixture.crypto.verify(&may, &used, message, made);
        assert_eq!(verify(b"message", &made), Ok(()));
        assert_eq!(verify(b"massage", &made), Err(CryptoError::VerifyFailed));
        assert_eq!(
            verify(b"message", &made[1..]),
            Err(CryptoError::VerifyFailed)
        );
        let algorithm = key_type.algorithm().unwrap();
        let elsewhere = signature::verify(algorithm, &key.public_key, b"message", &made);
        assert_eq!(elsewhere, Ok(()));
    }
    let key = Typed::new(&fixture, KeyType::HmacSha256);
    assert!(key.public_key.is_empty());
    let may = fixture.may(Action::GenerateMac, 0);
    let made = fixture
        .crypto
        .generate_mac(&may, &key.used(), b"message")
        .unwrap();
    let made = made.release(&fixture.durable().await);
    let may = fixture.may(Action::VerifyMac, 0);
    let used = key.used();
    let verify =
        |message: &[u8], made: &[u8]| fixture.crypto.verify_mac(&may, &used, message, made);
    assert_eq!(verify(b"message", &made), Ok(()));
    assert_eq!(verify(b"massage", &made), Err(CryptoError::VerifyFailed));
    // The first half of a right code is no code.
    assert_eq!(
        verify(b"message", &made[..16]),
        Err(CryptoError::VerifyFailed)
    );
}

#[test]
fn messages_are_bounded_and_a_proof_permits_one_verb() {
    let fixture = Fixture::new();
    let key = Typed::new(&fixture, KeyType::Ed25519);
    let used = key.used();
    let long = vec![0; MESSAGE_BYTES_MAX + 1];
    let sign = |action, message: &[u8]| {
        let may = fixture.may(action, 0);
        fixture.crypto.sign(&may, &used, message).err()
    };
    assert_eq!(sign(Action::Sign, &long[1..]), None);
    assert_eq!(sign(Action::Sign, &long), Some(CryptoError::MessageTooLong));
    for other in [Action::Verify, Action::GenerateMac, Action::Encrypt] {
        assert_eq!(sign(other, b"x"), Some(CryptoError::NotAuthorized));
    }
}
