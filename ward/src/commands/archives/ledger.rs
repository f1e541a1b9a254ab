//! The part of `ward archive verify` about the archive's ledger and its anchors in the cluster.

use std::time::Duration;

use archive::kms::{AnchoredArchive, AnchoredArchives};
use archive::reader::{Anchor, Archive, LedgerReport};
use common::time::rfc3339_or_unknown;
use envelope::segment::segment_name;
use kms_client::Client;
use serde::Serialize;
use tokio::time::sleep;

use super::arguments::VerifyArchiveArguments;
use crate::error::{Failure, Reason};

/// What was found, as shown. Segments are named as their files are.
#[derive(Serialize)]
pub(super) struct LedgerView {
    /// Null where there is no ledger.
    archive_id: Option<String>,
    entries: u64,
    /// Segments that are, to the byte, what they were when they were closed.
    good: u64,
    changed: Vec<String>,
    /// Segments that were closed, and are neither here nor deleted.
    missing: Vec<String>,
    /// Segments that are deleted, and whose deletion was not reported to the cluster.
    #[serde(rename = "untold")]
    unreported: Vec<String>,
    /// Segments that were never closed here, although later ones were.
    foreign: Vec<String>,
    /// Segments whose deletion is recorded, and the ledger does not know of it.
    forged: Vec<String>,
    /// Whether an entry before others cannot be read.
    damaged: bool,
    /// Null where there was no answer of the cluster.
    anchor: Option<AnchorView>,
    #[serde(skip)]
    pub(super) not_compared: Option<Failure>,
}

/// The anchor in the cluster.
#[derive(Serialize)]
struct AnchorView {
    /// Null where this archive was never anchored.
    gateway_id: Option<String>,
    ledger: AnchorComparison,
    /// How many entries are anchored.
    entries: u64,
    /// When the last ones were; null for never.
    at: Option<String>,
    /// Entries for which the gateway alone vouches.
    unanchored: u64,
    /// Other archives that the same gateway has had, but for those that are known.
    others: Vec<OtherView>,
    /// Whether these are a finding.
    #[serde(skip)]
    demanded: bool,
}

/// The ledger compared with its anchor.
#[derive(Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "lowercase")]
enum AnchorComparison {
    /// It has all of that.
    Holds,
    Shorter,
    Rewritten,
    Missing,
}

#[derive(Serialize)]
struct OtherView {
    archive_id: String,
    entries: u64,
    at: String,
}

impl LedgerView {
    /// Compares the archive with its ledger, and with a `client` the ledger with its anchor.
    pub(super) async fn find(
        archive: &Archive,
        client: Option<&Client>,
        arguments: &VerifyArchiveArguments,
    ) -> Result<Option<Self>, Failure> {
        let id = archive.id()?;
        let gateway = arguments.gateway.as_deref();
        let Some(client) = client.filter(|_| id.is_some() || gateway.is_some()) else {
            return Self::alone(archive);
        };
        // Before the ledger is read, which only grows.
        let mut anchored = match client.archive_anchors(gateway, id).await {
            Ok(anchored) => anchored,
            // Without permission to read audit logs, the rest is still shown.
            Err(error) => {
                let Some(alone) = Self::alone(archive)? else {
                    return Err(error.into());
                };
                let not_compared = Some(error.into());
                return Ok(Some(Self {
                    not_compared,
                    ..alone
                }));
            }
        };
        let mut found = archive.verify_ledger(Some(&anchored))?;
        for _ in 0..RETRIES_MAX {
            let incomplete = found.as_mut().filter(|found| !found.untold.is_empty());
            let Some(incomplete) = incomplete else { break };
            sleep(RETRY_PAUSE).await;
            let Ok(again) = client.archive_anchors(gateway, id).await else {
                break;
            };
            anchored = again;
            archive.excuse_deleted(incomplete, Some(&anchored))?;
        }
        let anchor = AnchorView::new(&anchored, found.as_ref(), arguments);
        Ok(Some(Self::new(found, Some(anchor))))
    }

    /// Compares the archive with its ledger alone.
    pub(super) fn alone(archive: &Archive) -> Result<Option<Self>, Failure> {
        let found = archive.verify_ledger(None)?;
        Ok(found.map(|found| Self::new(Some(found), None)))
    }

    fn new(found: Option<LedgerReport>, anchor: Option<AnchorView>) -> Self {
        let names = |segments: &[u64]| segments.iter().copied().map(segment_name).collect();
        let of = |list: fn(&LedgerReport) -> &[u64]| {
            found.as_ref().map(list).map(names).unwrap_or_default()
        };
        Self {
            changed: of(|it| &it.changed),
            missing: of(|it| &it.missing),
            unreported: of(|it| &it.untold),
            foreign: of(|it| &it.foreign),
            forged: of(|it| &it.forged),
            archive_id: found.as_ref().map(|it| it.archive_id.to_string()),
            entries: found.as_ref().map_or(0, |it| it.entries),
            good: found.as_ref().map_or(0, |it| it.good),
            damaged: found.as_ref().is_some_and(|it| it.damaged),
            anchor,
            not_compared: None,
        }
    }

    /// Whether the archive has a ledger; this may also show only its anchor.
    pub(super) fn exists(&self) -> bool {
        self.archive_id.is_some()
    }

    /// Fails with the worst finding.
    pub(super) fn refuse(&self) -> Result<(), Failure> {
        let refuse = |sentence: String| Err(Failure::new(Reason::CHECK_FAILED, sentence));
        if let Some(anchor) = &self.anchor
            && let Some(sentence) = anchor.finding(self)
        {
            return refuse(sentence);
        }
        if self.damaged {
            let sentence =
                "the ledger is damaged and was compared up to there: restore it from a copy";
            return refuse(sentence.to_owned());
        }
        let lists = [
            (
                &self.changed,
                "are not what they were when they were closed",
                RESTORE,
            ),
            (
                &self.missing,
                "were closed, and are neither here nor deleted",
                MISSING,
            ),
            (
                &self.unreported,
                "are deleted, and their deletion was never reported to the cluster",
                UNREPORTED,
            ),
            (
                &self.forged,
                "are recorded as deleted, and the gateway never deleted them",
                RESTORE,
            ),
            (&self.foreign, "were never closed by this archive", FOREIGN),
        ];
        for (segments, what, remedy) in lists {
            if let Some(first) = segments.first() {
                let count = segments.len();
                return refuse(format!(
                    "{count} segments {what}, the first is {first}: {remedy}"
                ));
            }
        }
        Ok(())
    }

    pub(super) fn text(&self) -> String {
        let rows = [
            ("segments as closed", self.good),
            ("not as closed", self.changed.len() as u64),
            ("segments missing", self.missing.len() as u64),
            ("not reported", self.unreported.len() as u64),
            ("forged deletions", self.forged.len() as u64),
            ("never closed", self.foreign.len() as u64),
        ];
        let row = |(name, count): (&str, u64)| format!("{name:<18} {count}\n");
        let mut text: String = rows.map(row).concat();
        let Some(anchor) = &self.anchor else {
            return text + "anchor             not compared\n";
        };
        text.push_str(&row(("entries anchored", anchor.entries)));
        text.push_str(&row(("not anchored yet", anchor.unanchored)));
        for other in &anchor.others {
            let OtherView {
                archive_id,
                entries,
                at,
            } = other;
            text.push_str(&format!(
                "another archive {archive_id}: {entries} entries, until {at}\n"
            ));
        }
        text
    }
}

/// How often the anchors are read again. A gateway reports deletions within a second.
const RETRIES_MAX: usize = 5;
const RETRY_PAUSE: Duration = Duration::from_secs(1);

const RESTORE: &str = "restore them from a copy";
const MISSING: &str = "restore them from a copy; in a store, they may not be uploaded yet";
const UNREPORTED: &str = "a gateway that reaches the cluster reports it within a second, so verify again \
                      then; if they stay, restore them from a copy";
const FOREIGN: &str = "they were added from elsewhere, or were damaged when they were closed";

impl AnchorView {
    fn new(
        anchored: &AnchoredArchives,
        found: Option<&LedgerReport>,
        arguments: &VerifyArchiveArguments,
    ) -> Self {
        let own =
            |it: &&AnchoredArchive| found.is_some_and(|found| found.archive_id == it.archive_id);
        let mine = anchored.archives.iter().find(own);
        let others = anchored.archives.iter().filter(|it| !own(it));
        let others = others.filter(|it| !arguments.former.contains(&it.archive_id));
        let (ledger, unanchored) = match found.and_then(|found| found.anchor) {
            Some(Anchor::Holds(more)) => (AnchorComparison::Holds, more),
            Some(Anchor::Rewritten) => (AnchorComparison::Rewritten, 0),
            Some(Anchor::Shorter) => (AnchorComparison::Shorter, 0),
            None => (AnchorComparison::Missing, 0),
        };
        Self {
            gateway_id: Some(anchored.gateway_id.clone()).filter(|id| !id.is_empty()),
            ledger,
            entries: mine.map_or(0, |it| it.chain.entries),
            at: mine.map(|it| rfc3339_or_unknown(it.anchored_ms)),
            unanchored,
            others: others.map(OtherView::from).collect(),
            demanded: arguments.gateway.is_some(),
        }
    }

    /// The worst finding of the comparison.
    fn finding(&self, found: &LedgerView) -> Option<String> {
        let anchored = self.entries;
        let here = found.entries;
        let at = self.at.as_deref().unwrap_or("never");
        match self.ledger {
            AnchorComparison::Shorter => Some(format!(
                "the archive is shorter than its anchor: its gateway had reported {anchored} entries \
                 by {at}, and {here} are here. A copy ends where it was made, and a store \
                 follows once the newest segment is uploaded: verify it again then, or the \
                 gateway's own folder. If this is that folder, somebody shortened it: restore it \
                 from a newer copy"
            )),
            AnchorComparison::Rewritten => Some(format!(
                "the archive was rewritten: its ledger is not the one that its gateway had reported \
                 by {at}; restore the folder from a copy"
            )),
            AnchorComparison::Holds | AnchorComparison::Missing if self.demanded => {
                self.other_archive(here)
            }
            AnchorComparison::Holds | AnchorComparison::Missing => None,
        }
    }

    /// Why this is not the only archive of the named gateway.
    fn other_archive(&self, here: u64) -> Option<String> {
        if let Some(OtherView {
            archive_id,
            entries,
            at,
        }) = self.others.first()
        {
            let count = self.others.len();
            return Some(format!(
                "the gateway has had {count} other archives, the first is {archive_id} with {entries} \
                 entries until {at}: find and verify them, then name them with --former"
            ));
        }
        match (self.ledger, &self.at) {
            (AnchorComparison::Missing, _) => {
                Some("the archive has no ledger: it is an export, or it was removed".to_owned())
            }
            (_, None) if here > 0 => Some(
                "the gateway has not anchored this archive: name the one that writes it, or \
                 verify again when it reaches the cluster"
                    .to_owned(),
            ),
            _ => None,
        }
    }
}

impl From<&AnchoredArchive> for OtherView {
    fn from(archive: &AnchoredArchive) -> Self {
        Self {
            archive_id: archive.archive_id.to_string(),
            entries: archive.chain.entries,
            at: rfc3339_or_unknown(archive.anchored_ms),
        }
    }
}
