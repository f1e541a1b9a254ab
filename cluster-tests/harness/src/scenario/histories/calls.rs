//! One call through the client library, and its answer as the history records it.

use std::time::Duration;

use common::error::Error;
use common::reason::Reason;
use envelope::context::EncryptionContext;
use envelope::id::KeyVersion;
use kms_client::Client;
use kms_client::model::{
    ContainLevel, ContainOrder, ContainmentReport, DataKeyKind, NewDevice, NewKey,
};

use super::shared_state::{Sealed, SealedBytes, SharedState, type_of};
use crate::history::audit::name;
use crate::history::containment::has_limit;
use crate::history::record::{Answer, Op, Subject};

/// A client with the subject of its calls.
pub(super) struct SubjectClient<'a> {
    pub(super) client: &'a Client,
    pub(super) shared: &'a SharedState,
    pub(super) subject: Subject,
}

impl SubjectClient<'_> {
    /// Asks; answers the number that the answer had.
    pub(super) async fn call(
        &self,
        op: Op,
        sealed: Option<Sealed>,
        context: EncryptionContext,
    ) -> Result<u64, Error> {
        if let Some(sealed) = sealed {
            return self.open_sealed(sealed).await;
        }
        match self.subject {
            Subject::Key(_) => self.use_key(op, context).await,
            Subject::Device(_) => self.use_device(op, context).await,
            Subject::Lease => Ok(self.client.renew_lease().await?.index),
        }
    }

    #[expect(clippy::wildcard_enum_match_arm, reason = "the others are for devices")]
    async fn use_key(&self, op: Op, context: EncryptionContext) -> Result<u64, Error> {
        let key = name(self.subject);
        let client = self.client;
        let primary = |key: kms_client::model::Key| u64::from(key.primary_version.0);
        match op {
            Op::Create => client
                .create_key(new_key(self.subject, key))
                .await
                .map(primary),
            Op::Rotate => client.rotate_key(key, None).await.map(primary),
            Op::Enable => client.enable_key(key).await.map(primary),
            Op::Disable => client.disable_key(key).await.map(primary),
            Op::EnableVersion(version) => {
                let version = KeyVersion(version);
                client.enable_key_version(key, version).await.map(primary)
            }
            Op::DisableVersion(version) => {
                let version = KeyVersion(version);
                client.disable_key_version(key, version).await.map(primary)
            }
            Op::Forbid => self.put_policy(&key).await,
            Op::Permit => self.put_policy("nothing").await,
            Op::Encrypt => self.encrypt(key, context).await,
            Op::Sign => {
                let signed = client.sign(key, SECRET, None).await?;
                Ok(self.store_sealed(
                    context,
                    signed.key_version,
                    SealedBytes::Signature(signed.bytes),
                ))
            }
            Op::Mac => {
                let mac = client.generate_mac(key, SECRET, None).await?;
                Ok(self.store_sealed(context, mac.key_version, SealedBytes::Mac(mac.bytes)))
            }
            Op::GenerateDataKey => self.data_key(key, context).await,
            _ => unreachable!("no such call about a key"),
        }
    }

    #[expect(clippy::wildcard_enum_match_arm, reason = "the others are for keys")]
    async fn use_device(&self, op: Op, context: EncryptionContext) -> Result<u64, Error> {
        let device = name(self.subject);
        let client = self.client;
        match op {
            Op::Create => {
                let is_limited = matches!(self.subject, Subject::Device(it) if has_limit(it));
                let device = NewDevice {
                    id: device,
                    offline_allowance: is_limited.then_some(Duration::ZERO),
                    ..NewDevice::default()
                };
                client.enroll_device(&device).await.map(|_| 0)
            }
            Op::Isolate => {
                let order = ContainOrder::of(ContainLevel::Isolate);
                client.contain_device(&device, &order).await.map(complete)
            }
            Op::Release => client.release_device(&device).await.map(|_| 0),
            Op::Revoke => client.revoke_device(&device, None).await.map(complete),
            Op::GenerateDataKey => {
                let key = format!("device/{device}");
                self.data_key(key, context).await
            }
            _ => unreachable!("no such call about a device"),
        }
    }

    async fn encrypt(&self, key: String, context: EncryptionContext) -> Result<u64, Error> {
        let made = self.client.encrypt(key, SECRET, &context).await?;
        Ok(self.store_sealed(context, made.key_version, SealedBytes::Blob(made.blob)))
    }

    async fn data_key(&self, key: String, context: EncryptionContext) -> Result<u64, Error> {
        let made = self
            .client
            .generate_data_keys(key, &context, DataKeyKind::Object, 1)
            .await?;
        for key in made.keys {
            self.store_sealed(
                key.context,
                made.key_version,
                SealedBytes::DataKey(key.wrapped),
            );
        }
        Ok(made.key_version.0.into())
    }

    /// Keeps what was made, to be opened later; answers the version that made it.
    fn store_sealed(
        &self,
        context: EncryptionContext,
        version: KeyVersion,
        what: SealedBytes,
    ) -> u64 {
        self.shared.add_sealed(Sealed {
            subject: self.subject,
            context,
            version: version.0,
            bytes: what,
        });
        version.0.into()
    }

    async fn open_sealed(&self, sealed: Sealed) -> Result<u64, Error> {
        let Sealed {
            context,
            bytes: what,
            ..
        } = sealed;
        let key = name(self.subject);
        let version = KeyVersion(sealed.version);
        match what {
            SealedBytes::Blob(blob) => {
                let opened = self.client.decrypt(&blob, &context).await?;
                if opened.plaintext.expose() == SECRET {
                    Ok(opened.key_version.0.into())
                } else {
                    Err(Error::new(Reason::OpenFailed, "another plaintext"))
                }
            }
            SealedBytes::DataKey(wrapped) => {
                let opened = self.client.unwrap_data_key(&wrapped, &context).await?;
                Ok(opened.key_version.0.into())
            }
            SealedBytes::Signature(made) => {
                let verified = self.client.verify(key, version, SECRET, &made);
                verified.await.map(|()| version.0.into())
            }
            SealedBytes::Mac(made) => {
                let verified = self.client.verify_mac(key, version, SECRET, &made);
                verified.await.map(|()| version.0.into())
            }
        }
    }

    /// Forbids every use of the key with this name; replaces the former policy of the key.
    async fn put_policy(&self, forbidden: &str) -> Result<u64, Error> {
        let id = name(self.subject).replace('/', "-");
        let uses = [
            "Encrypt",
            "Decrypt",
            "GenerateDataKey",
            "UnwrapDataKey",
            "Sign",
            "Verify",
            "GenerateMac",
            "VerifyMac",
        ];
        let actions = uses
            .map(|action| format!("Ward::Action::\"{action}\""))
            .join(", ");
        let text = format!(
            "@id(\"{id}\") forbid (principal, action in [{actions}], resource) \
             when {{ resource.name == \"{forbidden}\" }};"
        );
        self.client.put_policy(&id, &text).await
    }
}

fn new_key(subject: Subject, name: String) -> NewKey {
    let mut key = NewKey::from(name);
    if let Subject::Key(number) = subject {
        key.key_type = type_of(number);
    }
    key
}

/// The epoch of an order that is complete. An answer describes the current order; after a release
/// in between there is nothing to wait for.
fn complete(report: ContainmentReport) -> u64 {
    let standing = &report.device.containment;
    if report.is_complete() && standing.level >= ContainLevel::Isolate {
        standing.epoch
    } else {
        0
    }
}

/// The recorded answer of a call.
pub(super) fn to_answer(result: Result<u64, Error>) -> Answer {
    match result {
        Ok(number) => Answer::Done(number),
        Err(error) if is_inconclusive(error.reason()) => Answer::Unknown(error.reason()),
        Err(error) => Answer::Refused(error.reason()),
    }
}

/// Whether an error for this reason implies nothing about the state, nor whether a write took
/// effect. All others are refusals, correct or not.
fn is_inconclusive(reason: Reason) -> bool {
    // While clocks jump, a renewed certificate may have expired at once.
    let others = [
        Reason::StorageFull,
        Reason::Internal,
        Reason::CertificateExpired,
    ];
    reason.may_pass() || others.contains(&reason)
}

const SECRET: &[u8] = b"what a history seals";
