//! What an archive has of the messages, and the gaps that it records.

use std::collections::HashSet;
use std::path::Path;

use archive::reader::{Archive, Direction, Filter, GapInfo, Query};
use envelope::segment::GapCause;
use kms_client::Client;

use super::devices::Sent;

/// An archive, read to its end.
#[derive(Default)]
pub(super) struct Archived {
    /// The decrypted objects that contain a complete message to the server.
    pub(super) complete: HashSet<Vec<u8>>,
    pub(super) gaps: Vec<Missing>,
    /// Gaps that excuse nothing.
    pub(super) unexplained: usize,
}

/// A kill of the gateway that archives, in milliseconds since 1970-01-01 UTC.
pub(super) struct Kill {
    pub(super) at_ms: u64,
    pub(super) served_again_ms: u64,
}

pub(super) struct Missing {
    /// Whether the gateway found it when it started again. It recorded all others while it ran.
    pub(super) after_kill: bool,
    /// The device; none when the gateway was killed before it had written whose flow it was.
    pub(super) device: Option<String>,
    pub(super) from_ms: u64,
    pub(super) to_ms: u64,
}

impl Archived {
    /// Opens everything in `folder`.
    ///
    /// # Panics
    /// When something cannot be read.
    pub(super) async fn read(folder: &Path, client: &Client) -> Self {
        let archive = Archive::open(folder).expect("the archive");
        let mut opener = archive.opener(client);
        let mut complete = HashSet::new();
        for object in archive.list(Filter::default()).expect("the archive") {
            let object = object.expect("a sound archive");
            if object.complete && object.direction == Direction::ToService {
                let mut bytes = Vec::new();
                let opened = opener.open(&object, &mut bytes).await;
                opened.expect("the object opens");
                complete.insert(bytes);
            }
        }

        let gaps = archive.gaps().expect("the archive");
        Self {
            complete,
            gaps: gaps
                .map(|gap| Missing::from(gap.expect("a sound archive")))
                .collect(),
            unexplained: 0,
        }
    }

    /// Removes the gaps after an unclean stop that no kill explains, so that they excuse nothing:
    /// one that begins long before the kill would excuse every message since. It may begin at the
    /// last archived message, which is some time ago when the disk is slow to sync.
    pub(super) fn explain(&mut self, kills: &[Kill], sent: &[Sent]) {
        let archived = sent.iter().filter(|it| self.complete.contains(&it.bytes));
        let archived: Vec<_> = archived.map(|message| message.to_ms).collect();
        let archived_until = |kill: &Kill| {
            let before = archived.iter().filter(|to_ms| **to_ms <= kill.at_ms);
            before.max().copied().unwrap_or(0)
        };
        let kills: Vec<_> = kills
            .iter()
            .map(|it| (archived_until(it), it.served_again_ms))
            .collect();
        let all = self.gaps.len();
        self.gaps.retain(|gap| {
            let mut kills = kills.iter();
            let is_explained = kills.any(|(archived_until_ms, over_ms)| {
                *archived_until_ms <= gap.from_ms + AROUND_MS && gap.to_ms <= over_ms + AROUND_MS
            });
            is_explained || !gap.after_kill
        });
        self.unexplained = all - self.gaps.len();
    }

    /// Whether a gap covers the time of this message, or some of it.
    pub(super) fn has_gap_for(&self, message: &Sent) -> bool {
        self.gaps.iter().any(|gap| {
            let is_its = gap.device.as_ref().is_none_or(|it| *it == message.device);
            is_its && gap.from_ms <= message.to_ms && message.from_ms <= gap.to_ms
        })
    }
}

impl From<GapInfo> for Missing {
    fn from(GapInfo { gap, .. }: GapInfo) -> Self {
        Self {
            after_kill: gap.cause == GapCause::UncleanStop,
            device: (!gap.device.is_empty()).then_some(gap.device),
            from_ms: gap.from_ms,
            to_ms: gap.to_ms,
        }
    }
}

/// How many messages of devices since `from_ms` the archive in `folder` has, while it is written.
pub(super) fn messages_since(folder: &Path, from_ms: u64) -> usize {
    let mut query = Query::default();
    query.period = Some(from_ms..u64::MAX);
    query.direction = Some(Direction::ToService);
    let objects = Archive::open(folder).and_then(|archive| archive.query(query));
    // Damage is found at the end, when nothing writes.
    let objects = objects.into_iter().flatten().flatten();
    objects.filter(|object| object.complete).count()
}

/// A device's bytes wait up to 5 s for a data key while others are archived, and the gap begins
/// with them. A gateway that serves again has recorded its gaps sooner.
const AROUND_MS: u64 = 10_000;
