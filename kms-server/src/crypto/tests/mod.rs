//! Tests of the crypto engine: round trips, and every way in which a call must be refused. This
//! file holds the fixture, the others one area each.

mod canaries;
mod data_keys;
mod encryption;
mod imports;
mod material;
mod re_encrypt;
mod rewrap;
mod signatures;

use envelope::blob::{BlobHeader, Purpose};
use envelope::context::{EncryptionContext, reserved};
use envelope::id::{KeyId, KeyVersion};
use envelope::secret::SecretKey;

use super::*;
use crate::audit::{Audit, AuditConfig, AuditRecord, ContextDigest, DurableRecord, LogName};
use crate::policy::{
    Action, Authorized, DeviceRef, Engine, GatewayRole, Principal, PrincipalKind, Request,
    RequestAttributes, RequestEnvironment, Resource,
};
use crate::seal::{self, FileSeal, RecordError};
use crate::state::KeyType;

/// An unsealed engine with two keys of its own and one of a device.
struct Fixture {
    crypto: CryptoEngine,
    engine: Engine,
    audit: Audit,
    dir: tempfile::TempDir,
    records: Vec<(KeyId, Vec<Sealed>)>,
}

const NAMES: [&str; 3] = ["billing", "archive", "device/mon-1"];
const DEVICE: usize = 2;

impl Fixture {
    fn new() -> Self {
        let dir = tempfile::tempdir().unwrap();
        let seal = FileSeal::create(&dir.path().join("root")).unwrap();
        let new =
            seal::NewKeyRing::create(&seal.secret().unwrap(), ClusterId::from_bytes([1; 16]), 1)
                .unwrap();
        let crypto = CryptoEngine::sealed();
        crypto.unseal(new.ring);
        let config = AuditConfig {
            dir: dir.path().join("audit"),
            key: dir.path().join("audit-key"),
            name: LogName {
                cluster_id: ClusterId::from_bytes([9; 16]),
                node: 1,
            },
        };
        let records = NAMES
            .map(|name| {
                let id = KeyId::random();
                let version = |number| Sealed {
                    revision: 1,
                    record: crypto
                        .new_key_version(KeyType::Aes256Gcm, id, KeyVersion(number), name, 2)
                        .unwrap()
                        .sealed,
                };
                (id, vec![version(1), version(2)])
            })
            .to_vec();
        let engine = Engine::built_in().unwrap();
        let audit = Audit::open(&config).unwrap();
        Self {
            crypto,
            engine,
            audit,
            dir,
            records,
        }
    }

    fn key(&self, key: usize, version: u32) -> KeyHandle<'_> {
        let (key_id, records) = &self.records[key];
        KeyHandle {
            name: NAMES[key],
            key_id: *key_id,
            key_type: KeyType::Aes256Gcm,
            version: KeyVersion(version),
            epoch: 0,
            sealed: &records[version as usize - 1],
            device: (key == DEVICE).then_some("mon-1"),
        }
    }

    /// The proof that an operator, or for what only gateways do a gateway, may do `action` with the
    /// key.
    fn may(&self, action: Action, key: usize) -> Authorized {
        let principal = Principal {
            kind: if action == Action::RewrapDataKeys {
                PrincipalKind::Gateway(Some(GatewayRole::Core))
            } else {
                PrincipalKind::Operator(crate::state::OperatorRoles::ADMINISTRATOR)
            },
            id: "me".to_owned(),
            login: None,
        };
        let device = (key == DEVICE).then_some(DeviceRef {
            id: "mon-1",
            gateway: None,
        });
        let encryption = EncryptionContext::new();
        self.engine
            .authorize(&Request {
                principal: &principal,
                action,
                resource: Resource::Key {
                    name: NAMES[key],
                    device,
                    labels: None,
                },
                facts: if action.has_context() {
                    RequestAttributes::Use {
                        encryption: &encryption,
                        count: 1,
                    }
                } else {
                    RequestAttributes::None
                },
                circumstances: RequestEnvironment::default(),
            })
            .unwrap()
    }

    fn encrypt(&self, key: usize, version: u32, plaintext: &[u8]) -> Vec<u8> {
        let may = self.may(Action::Encrypt, key);
        self.crypto
            .encrypt(&may, &self.key(key, version), &context(&[]), plaintext)
            .unwrap()
    }

    fn data_key(&self, key: usize) -> WrappedDataKey {
        let may = self.may(Action::GenerateDataKeyWithoutPlaintext, key);
        let key = self.key(key, 1);
        let kind = DataKeyKind::Object;
        let context = context(&[("study", "7")]);
        let mut made = self
            .crypto
            .generate_wrapped_data_keys(&may, &key, kind, &context, 1)
            .unwrap();
        made.remove(0)
    }

    async fn durable(&self) -> DurableRecord {
        self.audit
            .record(AuditRecord::new(3, "me", "Decrypt", "billing"))
            .await
            .unwrap()
    }
}

fn context(pairs: &[(&str, &str)]) -> EncryptionContext {
    let mut context = EncryptionContext::new();
    for (key, value) in pairs {
        if key.starts_with(reserved::PREFIX) {
            context.insert_reserved(*key, *value).unwrap();
        } else {
            context.insert(*key, *value).unwrap();
        }
    }
    context
}

/// A data key's context with one pair replaced, or taken away.
fn altered(context: &EncryptionContext, key: &str, value: Option<&str>) -> EncryptionContext {
    let pairs: Vec<_> = context.iter().filter(|(name, _)| *name != key).collect();
    let mut altered = self::context(&pairs);
    if let Some(value) = value {
        altered.insert_reserved(key, value).unwrap();
    }
    altered
}

fn refused<T>(result: Result<T, CryptoError>) -> CryptoError {
    result.err().expect("is refused")
}
