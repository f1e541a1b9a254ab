//! What Ward has acknowledged, and what of it people have given up. It knows only the steps and
//! their answers.

mod apply;
mod archives;
mod holds;
mod hosts;
mod key;
mod kmip;
mod records;
mod secret;
#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, BTreeSet};

use self::archives::Archives;
pub(super) use self::archives::{ArchiveNumber, Custody};
use self::holds::Holds;
use self::hosts::Hosts;
pub(super) use self::key::{Key, Scope};
use self::kmip::KmipKeys;
pub(super) use self::secret::{Right, Secret};
use super::layout::{DEVICES, Process, key_of};

#[derive(Clone, Debug, Default)]
pub(crate) struct Model {
    pub(super) hosts: Hosts,
    pub(super) kms: Kms,
    /// What the newest backup has.
    pub(super) saved: Kms,
    pub(super) rows: Vec<Row>,
    pub(super) messages: Vec<Message>,
    /// The name of each message that an archive has ever listed, also if it was given up later.
    pub(super) ever_listed: BTreeSet<String>,
    pub(super) archives: Archives,
    pub(super) holds: Holds,
    /// By the wall clocks, from the beginning of the sequence.
    pub(super) today: u64,
    pub(super) confirmed_day: u64,
}

/// What a restore takes back.
#[derive(Clone, Debug, Default)]
pub(super) struct Kms {
    pub(super) keys: BTreeMap<String, Key>,
    pub(super) secrets: BTreeMap<String, Secret>,
    pub(super) kmip: KmipKeys,
}

/// A ciphertext that the application stores.
#[derive(Clone, Debug, Default)]
pub(super) struct Row {
    pub(super) key: String,
    pub(super) versions: Versions,
    /// In base64.
    pub(super) plaintext: String,
    pub(super) ciphertext: String,
}

/// A message of a device that the server has answered.
#[derive(Clone, Debug, Default)]
pub(super) struct Message {
    /// Its sending application, which the archive lists.
    pub(super) name: String,
    pub(super) key: String,
    pub(super) archive: ArchiveNumber,
    pub(super) sent_ms: u64,
    day: u64,
    is_sent_without_kms: bool,
    /// Whether the archive's disk was mounted at some time since it was sent.
    may_be_on_disk: bool,
    is_in_snapshot: bool,
    /// `None` until the archive lists it.
    pub(super) versions: Option<Versions>,
    /// Whether something has happened for which the manual allows a recorded gap.
    pub(super) may_be_gap: bool,
}

/// The versions of a key under which something was encrypted at first, and is now.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Versions {
    pub(super) first: u64,
    pub(super) present: u64,
}

/// How a step has ended, and what Ward has acknowledged with it.
#[derive(Debug, Default)]
pub(super) struct Answer {
    pub(super) is_done: bool,
    pub(super) text: String,
    /// The tool's JSON, or the agent's `data`.
    pub(super) data: serde_json::Value,
    pub(super) has_warning: bool,
    /// The plaintext, secret or message's name that the step has sent.
    pub(super) value: String,
    /// When it was sent, by the clocks of the sequence.
    pub(super) time_ms: u64,
}

impl Model {
    pub(super) fn new() -> Self {
        let mut kms = Kms::default();
        for device in DEVICES {
            kms.key(&key_of(device)).versions.insert(1);
        }

        let mut hosts = Hosts::default();
        hosts.absent.insert(Process::SecondCore);

        Self {
            hosts,
            saved: kms.clone(),
            kms,
            ..Self::default()
        }
    }

    pub(super) fn required_rows(&self) -> impl Iterator<Item = &Row> {
        self.rows
            .iter()
            .filter(|row| self.kms.must_open(&row.key, row.versions))
    }

    /// Those of the archives that can be read now.
    pub(super) fn reachable_messages(&self) -> impl Iterator<Item = &Message> {
        let readable = self.readable_archives();

        self.messages
            .iter()
            .filter(move |message| readable.contains(&message.archive))
    }

    /// Of those that their archive has listed.
    pub(super) fn required_messages(&self) -> impl Iterator<Item = &Message> {
        self.reachable_messages().filter(|message| {
            message
                .versions
                .is_some_and(|versions| self.kms.must_open(&message.key, versions))
        })
    }
}

impl Kms {
    /// The keys and secrets with a version that `older` lacks, as Ward's audit log names them.
    /// Deleted versions do not count.
    pub(super) fn newer_than(&self, older: &Self) -> Vec<String> {
        let mut names = Vec::new();

        for (name, key) in &self.keys {
            if older.keys.get(name).map(Key::primary) < Some(key.primary()) {
                names.push(name.clone());
            }
        }

        for (name, secret) in &self.secrets {
            let known = older
                .secrets
                .get(name)
                .and_then(|former| former.versions.keys().last());

            if known < secret.readable().last() {
                names.push(format!("secret/{name}"));
            }
        }
        names
    }

    /// A restore may lose what was first encrypted under an unsaved version. What a rewrap has
    /// moved there was safe before, and must stay so.
    fn must_open(&self, name: &str, versions: Versions) -> bool {
        self.keys.get(name).is_some_and(|key| {
            key.versions.contains(&versions.first) && key.is_enabled(versions.present)
        })
    }

    fn key(&mut self, name: &str) -> &mut Key {
        self.keys.entry(name.to_owned()).or_default()
    }

    fn secret(&mut self, name: &str) -> &mut Secret {
        self.secrets.entry(name.to_owned()).or_default()
    }
}

impl Versions {
    pub(super) fn new(first: u64) -> Self {
        Self {
            first,
            present: first,
        }
    }
}
