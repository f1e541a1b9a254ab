//! What the clients of one history share: which keys and devices there are, and what was sealed.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Mutex;
use std::sync::atomic::{AtomicUsize, Ordering};

use common::signature::KeyType;
use envelope::context::EncryptionContext;

use crate::history::record::Subject;

#[derive(Default)]
pub(super) struct SharedState {
    keys_begun: AtomicUsize,
    devices_begun: AtomicUsize,
    keys: Mutex<Vec<usize>>,
    /// The youngest, since a revoked device is of no more use.
    devices: Mutex<VecDeque<usize>>,
    sealed: Mutex<VecDeque<Sealed>>,
}

#[derive(Clone)]
pub(super) struct Sealed {
    pub(super) subject: Subject,
    pub(super) context: EncryptionContext,
    pub(super) version: u32,
    pub(super) bytes: SealedBytes,
}

#[derive(Clone)]
pub(super) enum SealedBytes {
    Blob(Vec<u8>),
    DataKey(Vec<u8>),
    Signature(Vec<u8>),
    Mac(Vec<u8>),
}

impl SharedState {
    /// A key to be made.
    pub(super) fn new_key(&self) -> usize {
        self.keys_begun.fetch_add(1, Ordering::Relaxed)
    }

    /// A device to be enrolled.
    pub(super) fn new_device(&self) -> usize {
        self.devices_begun.fetch_add(1, Ordering::Relaxed)
    }

    /// Notes that it was made.
    pub(super) fn add(&self, subject: Subject) {
        match subject {
            Subject::Key(key) => self.keys.lock().expect("no task panicked").push(key),
            Subject::Device(device) => {
                let mut devices = self.devices.lock().expect("no task panicked");
                devices.push_back(device);
                if devices.len() > DEVICES_MAX {
                    devices.pop_front();
                }
            }
            Subject::Lease => {}
        }
    }

    /// Some key, once there is one.
    pub(super) fn some_key(&self, random: &mut fastrand::Rng) -> Option<usize> {
        let keys = self.keys.lock().expect("no task panicked");
        random.choice(keys.iter()).copied()
    }

    /// Some device, once there is one.
    pub(super) fn some_device(&self, random: &mut fastrand::Rng) -> Option<usize> {
        let devices = self.devices.lock().expect("no task panicked");
        random.choice(devices.iter()).copied()
    }

    /// Every key that was made.
    pub(super) fn keys(&self) -> Vec<usize> {
        self.keys.lock().expect("no task panicked").clone()
    }

    /// Every device that was enrolled, or may have been.
    pub(super) fn devices(&self) -> std::ops::Range<usize> {
        0..self.devices_begun.load(Ordering::Relaxed)
    }

    /// One stored ciphertext or signature for each version of each subject.
    pub(super) fn sealed_by_version(&self) -> Vec<Sealed> {
        let all = self.sealed.lock().expect("no task panicked");
        let by_version = |sealed: &Sealed| ((sealed.subject, sealed.version), sealed.clone());
        let first: BTreeMap<_, _> = all.iter().map(by_version).collect();
        first.into_values().collect()
    }

    /// Keeps what was sealed, to be opened later.
    pub(super) fn add_sealed(&self, sealed: Sealed) {
        let mut all = self.sealed.lock().expect("no task panicked");
        all.push_back(sealed);
        if all.len() > SEALED_MAX {
            all.pop_front();
        }
    }

    pub(super) fn some_sealed(&self, random: &mut fastrand::Rng) -> Option<Sealed> {
        let all = self.sealed.lock().expect("no task panicked");
        random.choice(all.iter()).cloned()
    }
}

/// What a key is for: of eight, one signs, one authenticates, the others encrypt.
pub(super) fn type_of(key: usize) -> KeyType {
    match key % 8 {
        3 => KeyType::Ed25519,
        7 => KeyType::HmacSha256,
        _ => KeyType::Aes256Gcm,
    }
}

const DEVICES_MAX: usize = 6;
const SEALED_MAX: usize = 256;
