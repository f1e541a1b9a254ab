//! Finds where else the selected objects may be than in the archives that a reader has opened.

use std::fmt::Display;
use std::time::Duration;

use archive::reader::{Anchor, Archive, Query};
use common::error::Error;
use common::reason::Reason;
use common::text::counted;
use common::time::rfc3339;
use envelope::id::ArchiveId;
use kms_client::Client;
use kms_client::model::{ArchiveStatus, GatewayHealth};
use sys::terminal::visible_value;

use super::Cause;
use crate::coverage::{Coverage, end_ms, has_segments, is_folder_of, may_read_anchors};

/// Archives and parts of archives that are not read, each with a count and a sentence. It is the
/// same for all archives of a command, also if each gets a statement of its own.
#[derive(Clone, Debug, Default)]
pub struct UnreadArchives(pub(super) Vec<(Cause, u64, String)>);

impl UnreadArchives {
    pub fn sentences(&self) -> impl Iterator<Item = &str> {
        self.0.iter().map(|(_, _, sentence)| sentence.as_str())
    }

    pub fn add_unopened(&mut self, location: impl Display, why: impl Display) {
        self.add(Cause::Archive, format!("{location} was not read: {why}"));
    }

    /// Adds the archives that are read in a store, and not in their folder too.
    pub fn add_stores(&mut self, archives: &[Archive]) {
        let in_folder: Vec<_> = folders(archives).map(|(id, _)| id).collect();
        for archive in archives.iter().filter(|it| it.is_only_uploaded()) {
            if id_of(archive).is_none_or(|id| !in_folder.contains(&id)) {
                self.add(Cause::Store, only_uploaded(archive));
            }
        }
    }

    /// Adds what the cluster knows. Without its answer that is unknown, and no error: lists and
    /// encrypted exports need no KMS.
    pub async fn add_from_cluster(&mut self, client: &Client, archives: &[Archive], query: &Query) {
        let waiting = self.wait_for_cluster(client, archives, query);
        if tokio::time::timeout(CLUSTER_TIMEOUT, waiting)
            .await
            .is_err()
        {
            self.add_unknown("the KMS does not answer");
        }
    }

    /// The same for a reader that needs the KMS anyway, and so waits as long as for any request.
    pub async fn wait_for_cluster(&mut self, client: &Client, archives: &[Archive], query: &Query) {
        if let Err(error) = Box::pin(self.request(client, archives, query)).await {
            self.add_unknown(error);
        }
    }

    /// Records that the cluster cannot say which archives it has.
    pub fn add_unknown(&mut self, why: impl Display) {
        let sentence = format!("it is unknown whether there are other archives: {why}");
        self.add(Cause::Cluster, sentence);
    }

    async fn request(
        &mut self,
        client: &Client,
        archives: &[Archive],
        query: &Query,
    ) -> Result<(), Error> {
        let period = query.period.clone().unwrap_or(0..u64::MAX);
        let report = client.cluster_report().await?;

        let coverage = Coverage::read(client, &report, archives, period.start).await;
        self.add_other_archives(&coverage, &report.archives, archives);
        self.add_lost_ends(&report.archives, archives, period.end);
        self.add_spools(report.gateways, archives);
        if may_read_anchors(client) {
            self.add_older_copies(client, archives, period.end).await?;
        }

        // A folder that lacks closed segments lacks the open ones too, and is named once.
        if self.0.iter().all(|(cause, ..)| *cause != Cause::OlderCopy) {
            self.add_missing_ends(&report.archives, archives, period.end);
        }
        Ok(())
    }

    /// Adds the archives that were read only in folders which lack one of their newest segments.
    pub fn add_missing_ends(&mut self, known: &[ArchiveStatus], archives: &[Archive], end_ms: u64) {
        // Not those of a continued copy or its original, which have the same id.
        let mut undecided: Vec<_> = folders(archives).collect();
        undecided.retain(|(_, folder)| !known.iter().any(|it| is_folder_of(folder, it)));

        for status in known.iter().filter(|it| !it.is_lost()) {
            let mut needed = status.end.clone();
            needed.retain(|segment| segment.created_ms < end_ms);
            let has_end = |(id, folder)| Some(id) == status.id && has_segments(folder, &needed);

            if let Some((_, folder)) = undecided.iter().find(|(id, _)| Some(*id) == status.id)
                && !folders(archives).any(has_end)
            {
                let sentence = format!(
                    "{} lacks the newest segments that its gateway has written: if it is a copy, \
                     copy it again",
                    folder.location()
                );
                self.add(Cause::OlderCopy, sentence);
            }
        }
    }

    /// Adds the former archives that are read only in their stores, which will never get the rest.
    fn add_lost_ends(&mut self, known: &[ArchiveStatus], archives: &[Archive], end_ms: u64) {
        for status in known.iter().filter(|it| !it.is_written()) {
            let is_read_whole = folders(archives).any(|(id, _)| Some(id) == status.id);
            let is_copy = |it: &&Archive| status.id.is_some() && id_of(it) == status.id;
            let Some(copy) = archives.iter().find(is_copy).filter(|_| !is_read_whole) else {
                continue;
            };

            let lacking = status.end.iter().filter(|it| !has_segments(copy, &[**it]));
            let last_ms = copy.stats().ok().and_then(|it| it.held.to_ms);
            let from_ms = lacking.map(|it| it.created_ms).chain(last_ms).min();

            if let Some(time) = from_ms.filter(|it| *it < end_ms).and_then(rfc3339) {
                let sentence = format!(
                    "{} is the copy of an archive that is no longer written: what was archived \
                     after {time} may never have been copied",
                    copy.location()
                );
                let without_time = only_uploaded(copy);
                self.0.retain(|(.., earlier)| *earlier != without_time);
                self.add(Cause::Store, sentence);
            }
        }
    }

    fn add_other_archives(
        &mut self,
        coverage: &Coverage,
        known: &[ArchiveStatus],
        read: &[Archive],
    ) {
        for archive in &coverage.unread {
            let cause = if archive.is_lost() {
                Cause::LostArchive
            } else {
                Cause::OtherCore
            };
            let successor = successor(archive, known, read);
            let sentence = not_read(archive, successor);
            self.add(cause, visible_value(&sentence).into_owned());
        }

        if let unnamed @ 1.. = coverage.cores_without_archive() as u64 {
            let cores = counted(unnamed, "core gateway");
            let sentence = format!("{cores} may have an archive that was not read");
            self.0.push((Cause::OtherCore, unnamed, sentence));
        } else if let unproven @ 1.. = coverage.unproven_cores() as u64 {
            let cause = Cause::UnanchoredCore;
            self.0.push((cause, unproven, cause.line(unproven)));
        }
    }

    fn add_spools(&mut self, mut gateways: Vec<GatewayHealth>, archives: &[Archive]) {
        gateways.retain(|gateway| {
            let mut faults = gateway.condition.iter().flat_map(|it| &it.faults);
            faults.any(|fault| fault.reason == "ARCHIVE_MISSING")
        });

        // A spool does not name its gateway, so only their numbers can be compared.
        if archives.iter().filter(|it| it.is_spool()).count() >= gateways.len() {
            return;
        }
        for gateway in gateways {
            let sentence = format!(
                "{} reports ARCHIVE_MISSING: its newest messages are in its spool, not in its \
                 archive; see `ward store list` on its host",
                gateway.gateway_id
            );
            self.add(Cause::Spool, sentence);
        }
    }

    /// Adds the folders whose ledger lacks entries that the cluster has.
    async fn add_older_copies(
        &mut self,
        client: &Client,
        archives: &[Archive],
        end_ms: u64,
    ) -> Result<(), Error> {
        let mut current = Vec::new();
        let mut older = Vec::new();
        for (id, archive) in folders(archives) {
            let anchored = match client.archive_anchors(None, Some(id)).await {
                // Most roles may not read anchors.
                Err(error) if error.reason() == Reason::Denied => return Ok(()),
                anchored => anchored?.archives,
            };
            let Some(anchor) = anchored.iter().find(|it| it.archive_id == id) else {
                continue;
            };

            match archive.compare_anchor(anchor.chain)? {
                None | Some(Anchor::Holds(_)) => current.push(id),
                Some(Anchor::Shorter) if reaches(archive, end_ms) => {}
                Some(Anchor::Shorter | Anchor::Rewritten) => older.push((id, archive)),
            }
        }

        for (_, archive) in older.iter().filter(|(id, _)| !current.contains(id)) {
            let sentence = format!(
                "{} is an older copy, which lacks segments that its gateway has closed: copy it \
                 again, or see `ward archive verify`",
                archive.location()
            );
            self.add(Cause::OlderCopy, sentence);
        }
        Ok(())
    }

    pub(super) fn add(&mut self, cause: Cause, sentence: String) {
        self.0.push((cause, 1, sentence));
    }
}

/// What an archive in a store may lack.
pub fn only_uploaded(archive: &Archive) -> String {
    format!(
        "{} has only uploaded segments: newer ones may be absent, also of times before its latest \
         object",
        archive.location()
    )
}

/// The archive that was read, and that the same gateway has in the folder of a former one.
fn successor<'a>(
    former: &ArchiveStatus,
    known: &[ArchiveStatus],
    read: &'a [Archive],
) -> Option<&'a Archive> {
    let (gateway, _) = former.name.split_once('/')?;
    let present = known.iter().find(|it| it.name == gateway)?;
    let id = present.id.filter(|_| present.location == former.location)?;
    read.iter().find(|it| id_of(it) == Some(id))
}

/// Names an archive that was not read, and what to do about it.
fn not_read(archive: &ArchiveStatus, successor: Option<&Archive>) -> String {
    let name = match archive.id {
        Some(id) if archive.name.is_empty() => id.to_string(),
        None if archive.name.is_empty() => "of a core gateway".to_owned(),
        Some(_) | None => archive.name.clone(),
    };
    let place = match archive.location.as_str() {
        "" => String::new(),
        location => format!(" in {location}"),
    };
    if archive.is_written() {
        return format!("the archive {name}{place} was not read: add it with --archive-dir");
    }

    let end = end_ms(archive).and_then(rfc3339);
    let later = end.map(|end| format!("; only a period after {end} is complete without it"));
    let later = later.unwrap_or_default();
    if archive.is_lost() {
        return format!("the archive {name} was declared lost{later}");
    }
    let state = &archive.state;
    let Some(successor) = successor else {
        return format!(
            "the {state} archive {name}{place} was not read: add it with --archive-dir{later}"
        );
    };

    let begun_ms = successor.stats().ok().and_then(|it| it.held.from_ms);
    let content = if id_of(successor) == archive.id {
        "another copy of it"
    } else if begun_ms.is_some() && begun_ms <= archive.written_ms {
        "an older copy of it, which continues under a new id"
    } else {
        "another archive"
    };
    format!(
        "the {state} archive {name}{place} was replaced: that folder now has {content}; add the \
         former one with --archive-dir, or see `ward archive declare-lost`{later}"
    )
}

/// The archives that are read in a folder, and have a ledger.
fn folders(archives: &[Archive]) -> impl Iterator<Item = (ArchiveId, &Archive)> {
    let folders = archives.iter().filter(|it| !it.is_only_uploaded());
    folders.filter_map(|archive| Some((id_of(archive)?, archive)))
}

fn id_of(archive: &Archive) -> Option<ArchiveId> {
    archive.id().ok().flatten()
}

/// Whether an archive was written to after this time.
fn reaches(archive: &Archive, time_ms: u64) -> bool {
    time_ms < u64::MAX
        && archive
            .stats()
            .is_ok_and(|it| it.held.to_ms > Some(time_ms))
}

/// The longest that a KMS which does not answer delays a reader.
const CLUSTER_TIMEOUT: Duration = Duration::from_secs(3);
