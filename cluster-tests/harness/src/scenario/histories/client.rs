//! One client: makes random calls to one node, one after the other, and records each.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use common::reason::Reason;
use common::signature::KeyType;
use envelope::context::EncryptionContext;

use super::calls::{SubjectClient, to_answer};
use super::shared_state::{Sealed, SealedBytes, SharedState, type_of};
use crate::cluster::NodeProxy;
use crate::history::audit::digest;
use crate::history::record::{Answer, Intent, Op, Recorder, Subject};

pub(super) struct Worker {
    pub(super) number: usize,
    /// The node that it calls, then all others.
    pub(super) nodes: Vec<NodeProxy>,
    pub(super) random: fastrand::Rng,
    pub(super) recorder: Arc<Recorder>,
    pub(super) shared: Arc<SharedState>,
    pub(super) stop: Arc<AtomicBool>,
}

impl Worker {
    /// Runs until `stop` is set.
    pub(super) async fn run(mut self) {
        while !self.stop.load(Ordering::Relaxed) {
            let (subject, op, sealed) = self.choose();
            let answer = self.call(0, subject, op, sealed).await;
            match answer {
                // While there is no service, only reads are sent: each write with an unknown end is
                // one more that may still take effect.
                Answer::Unknown(_) => self.wait_served().await,
                Answer::Done(_) if op.is_write() => self.use_through_another_node(subject).await,
                Answer::Done(_) | Answer::Refused(_) => {}
            }
        }
    }

    /// Uses what was just changed through another node, which must know of it.
    async fn use_through_another_node(&mut self, subject: Subject) {
        let node = match self.nodes.len() {
            1 => 0,
            all => self.random.usize(1..all),
        };
        let op = match subject {
            Subject::Key(key) => use_of(key),
            Subject::Device(_) => Op::GenerateDataKey,
            Subject::Lease => return,
        };
        self.call(node, subject, op, None).await;
    }

    /// Asks with a read until something is answered.
    async fn wait_served(&mut self) {
        while !self.stop.load(Ordering::Relaxed) {
            tokio::time::sleep(PAUSE).await;
            let Some(key) = self.shared.some_key(&mut self.random) else {
                return;
            };
            let answer = self.call(0, Subject::Key(key), use_of(key), None).await;
            if !matches!(answer, Answer::Unknown(_)) {
                return;
            }
        }
    }

    fn choose(&mut self) -> (Subject, Op, Option<Sealed>) {
        let roll = self.random.u32(..1_000);
        let key = self.shared.some_key(&mut self.random);
        let device = self.shared.some_device(&mut self.random);
        let (Some(key), Some(device)) = (key, device) else {
            return if self.random.bool() {
                (Subject::Key(self.shared.new_key()), Op::Create, None)
            } else {
                (Subject::Device(self.shared.new_device()), Op::Create, None)
            };
        };
        let op = match roll {
            0..20 => return (Subject::Key(self.shared.new_key()), Op::Create, None),
            20..75 => return (Subject::Device(self.shared.new_device()), Op::Create, None),
            75..130 => return (Subject::Device(device), Op::Revoke, None),
            130..150 => return (Subject::Device(device), Op::Isolate, None),
            150..170 => return (Subject::Device(device), Op::Release, None),
            170..220 => return (Subject::Device(device), Op::GenerateDataKey, None),
            220..350 => Op::Disable,
            350..490 => Op::Enable,
            490..630 => return self.change_version(key),
            630..655 => Op::Rotate,
            // Few keys, since each has its own policy.
            655..675 => return (Subject::Key(key % POLICIES), Op::Forbid, None),
            675..700 => return (Subject::Key(key % POLICIES), Op::Permit, None),
            700..770 => use_of(key),
            770..830 if use_of(key) == Op::Encrypt => Op::GenerateDataKey,
            _ => return self.open(key),
        };
        (Subject::Key(key), op, None)
    }

    /// Disables a version that was used, or enables it again.
    fn change_version(&mut self, key: usize) -> (Subject, Op, Option<Sealed>) {
        let sealed = self.shared.some_sealed(&mut self.random);
        let of_key = sealed.filter(|it| matches!(it.subject, Subject::Key(_)));
        let (subject, version) =
            of_key.map_or((Subject::Key(key), 1), |it| (it.subject, it.version));
        let op = match self.random.u8(..12) {
            0..5 => Op::DisableVersion(version),
            _ => Op::EnableVersion(version),
        };
        (subject, op, None)
    }

    fn open(&mut self, key: usize) -> (Subject, Op, Option<Sealed>) {
        let Some(sealed) = self.shared.some_sealed(&mut self.random) else {
            return (Subject::Key(key), use_of(key), None);
        };
        (sealed.subject, opening(&sealed), Some(sealed))
    }

    /// Calls one of the nodes, and records the call.
    pub(super) async fn call(
        &self,
        node: usize,
        subject: Subject,
        op: Op,
        sealed: Option<Sealed>,
    ) -> Answer {
        let node = &self.nodes[node];
        let member = node.member();
        let intent = Intent {
            client: self.number,
            node: node.node,
            subject,
            op,
        };
        let begun = self.recorder.begin();
        let context = sealed
            .as_ref()
            .map_or_else(|| own_context(begun.id), |sealed| sealed.context.clone());
        let has_none = op.is_write()
            || matches!(
                op,
                Op::Renew | Op::Sign | Op::Mac | Op::Verify(_) | Op::VerifyMac(_)
            );
        let digest = if has_none {
            String::new()
        } else {
            digest(&context)
        };
        let subject_client = SubjectClient {
            client: &node.client(),
            shared: &self.shared,
            subject,
        };
        let mut answer = to_answer(subject_client.call(op, sealed, context).await);
        // The node may have been replaced in the meantime: then another member answered.
        let foreign = Reason::CertificateForeign;
        if answer == Answer::Refused(foreign) && node.member() != member {
            answer = Answer::Unknown(foreign);
        }
        self.recorder.end(&begun, intent, digest, answer);
        if op == Op::Create && matches!(answer, Answer::Done(_)) {
            self.shared.add(subject);
        }
        answer
    }
}

/// A use of the key's primary version.
pub(super) fn use_of(key: usize) -> Op {
    match type_of(key) {
        KeyType::Ed25519 | KeyType::EcdsaP256 => Op::Sign,
        KeyType::HmacSha256 => Op::Mac,
        KeyType::Aes256Gcm => Op::Encrypt,
    }
}

/// The call that opens what was sealed.
pub(super) fn opening(sealed: &Sealed) -> Op {
    match sealed.bytes {
        SealedBytes::Blob(_) => Op::Decrypt(sealed.version),
        SealedBytes::DataKey(_) => Op::Unwrap(sealed.version),
        SealedBytes::Signature(_) => Op::Verify(sealed.version),
        SealedBytes::Mac(_) => Op::VerifyMac(sealed.version),
    }
}

/// The context of a use: no two calls have the same.
fn own_context(call: u64) -> EncryptionContext {
    let mut context = EncryptionContext::new();
    let added = context.insert("call", call.to_string());
    added.expect("a short pair");
    context
}

const POLICIES: usize = 6;
const PAUSE: Duration = Duration::from_millis(50);
