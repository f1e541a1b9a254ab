//! `ward archive verify`: checks that the archive is whole and that every object in it opens.

use archive::reader::{
    Archive, Filter, Query, SignatureReport, StructureReport, VerifyFailure, VerifyReport,
};
use archive_access::completeness::UnreadArchives;
use archive_access::reading::Reading;
use archive_access::selection::absent::WithoutPayloads;
use common::archive_read::Purpose;
use common::status::Status;
use common::text::counted;
use common::time::rfc3339_or_unknown;
use envelope::segment::segment_name;
use kms_client::Client;
use kms_client::client::SigningKey;
use serde::Serialize;

use super::arguments::VerifyArchiveArguments;
use super::each;
use super::ledger::LedgerView;
use super::lost::LostObjects;
use super::manifest;
use super::open::archive;
use super::selection::warn_of_payloads;
use crate::arguments::GlobalOptions;
use crate::client::client;
use crate::error::{Failure, Reason};
use crate::output::{Output, print_note};

/// Checks everything; what is found is shown, and a finding is a failure.
pub(crate) async fn run(
    global: &GlobalOptions,
    arguments: &VerifyArchiveArguments,
) -> Result<(), Failure> {
    let begun_ms = sys::clock::wall_ms();
    let archive = archive(global)?.snapshot()?;
    let client = client(global)?;
    let mut lost = LostObjects::default();
    let decrypts = decrypts(&client, arguments).await;
    let (structure, report) = if decrypts {
        // What cannot be listed is in the report.
        let objects = archive.tally(&Query::default())?;
        let reading = Reading::new(&client, Purpose::Verify, arguments.reason.text()).of(objects);
        Box::pin(archive.verify_all(&reading, |it, why| lost.add(it, why))).await?
    } else {
        (archive.verify_structure()?, VerifyReport::default())
    };
    let mut found = ReportView::new(&structure, &report);
    found.separate_omissions(&archive)?;
    found.unclosed_segments = archive.unclosed_segments()?.len() as u64;
    found.segments_in_store = archive.moved_segments()?.len() as u64;
    found.lost = lost;
    found.decrypted = decrypts;
    if !decrypts {
        found.truncated = structure.truncated;
    }
    // A KMS that gives no keys gives no anchors either.
    let reachable = report.stopped.is_none().then_some(&client);
    found.compare_ledger(LedgerView::find(&archive, reachable, arguments).await?);
    if let (Some(name), None) = (&arguments.signed_by, &report.stopped) {
        let key = SigningKey {
            client: &client,
            name,
        };
        let signatures = archive.verify_signatures(&key).await?;
        found.signatures = Some(SignaturesView::from(&signatures));
    }
    found.checked_until = EndView::of(&archive, begun_ms)?;
    let faults = refuse_faults(&found, report);
    let faults = faults.and_then(|()| manifest::check(&archive, Some(&client.identity())));
    let faults = faults.and_then(|()| manifest::check_required(&archive, arguments));
    let status = found.status(&archive, &faults)?;
    found.intact = status.is_good();
    each::print(global, &found)?;
    warn_of_payloads(&found.without_payloads);
    if let (Some(client), Some(gateway)) = (reachable, &arguments.gateway) {
        warn_of_later_records(client, &archive, gateway).await;
    }
    faults.and(Failure::unless_good(Reason::CHECK_FAILED, &status))
}

/// The checked folder may be whole although it is a copy, or its gateway writes elsewhere.
async fn warn_of_later_records(client: &Client, archive: &Archive, gateway: &str) {
    let Ok(report) = client.cluster_report().await else {
        return;
    };

    let mut unread = UnreadArchives::default();
    unread.add_missing_ends(&report.archives, std::slice::from_ref(archive), u64::MAX);
    for sentence in unread.sentences() {
        print_note(format_args!("warning: {sentence}"));
    }

    let health = report
        .gateways
        .into_iter()
        .find(|it| it.gateway_id == gateway);
    let condition = health.and_then(|it| it.condition).unwrap_or_default();
    if condition
        .faults
        .iter()
        .any(|it| it.reason == "ARCHIVE_MISSING")
    {
        print_note(format_args!(
            "warning: {gateway} reports ARCHIVE_MISSING: its newest messages are in its spool, \
             not in its archive; see `ward store list` on its host"
        ));
    }
}

/// Fails with the worst thing that was found, or with what was not checked.
fn refuse_faults(found: &ReportView, report: VerifyReport) -> Result<(), Failure> {
    if found.is_damaged() {
        return Err(damage(found));
    }
    if let Some(ledger) = &found.ledger {
        ledger.refuse()?;
    }
    if let Some(signatures) = &found.signatures {
        signatures.refuse()?;
    }
    let not_compared = found
        .ledger
        .as_ref()
        .and_then(|ledger| ledger.not_compared.clone());
    let unfinished = refuse_unfinished(
        report,
        not_compared,
        found.objects + found.truncated,
        found.withheld,
    );
    // What is known to be lost comes before what is not known.
    match (found.lost.refuse(), unfinished) {
        (Err(lost), Err(unfinished)) => Err(lost.and(unfinished.sentence())),
        (lost, unfinished) => lost.and(unfinished),
    }
}

fn refuse_unfinished(
    report: VerifyReport,
    not_compared: Option<Failure>,
    checked: u64,
    withheld: u64,
) -> Result<(), Failure> {
    if let Some(why) = report.stopped {
        return Err(Failure::from(why).of(format!(
            "{checked} objects were checked and no damage was found, then the KMS or the store \
             could not be asked; check again when it answers"
        )));
    }
    if let Some(why) = report.withheld_why {
        let failure = Failure::from(why).of(format!(
            "no damage was found, and {withheld} objects were not checked since the KMS refuses \
             their keys"
        ));
        return Err(failure.and(
            "if that is intended, as after an erasure, verify with --gateway ID --no-decrypt",
        ));
    }
    match not_compared {
        Some(why) => Err(why.of(
            "no damage was found, and the ledger was not compared with its anchor in the \
             cluster, so the newest segments may be missing",
        )),
        None => Ok(()),
    }
}

/// Whether objects are opened. An identity that may only read records does not try: that would be
/// recorded as a refused reading of each device.
async fn decrypts(client: &Client, arguments: &VerifyArchiveArguments) -> bool {
    if arguments.gateway.is_none() {
        return true;
    }
    !arguments.no_decrypt && !client.own_privileges().await.is_ok_and(|it| it.is_empty())
}

/// Checks what can be checked without a KMS; nothing is decrypted.
pub(crate) fn without_kms(global: &GlobalOptions) -> Result<(), Failure> {
    let begun_ms = sys::clock::wall_ms();
    let archive = archive(global)?.snapshot()?;
    let structure = archive.verify_structure()?;
    let mut found = ReportView::new(&structure, &VerifyReport::default());
    found.compare_ledger(LedgerView::alone(&archive)?);
    found.separate_omissions(&archive)?;
    found.unclosed_segments = archive.unclosed_segments()?.len() as u64;
    found.segments_in_store = archive.moved_segments()?.len() as u64;
    found.checked_until = EndView::of(&archive, begun_ms)?;
    found.truncated = structure.truncated;
    found.finished = false;
    each::print(global, &found)?;
    warn_of_payloads(&found.without_payloads);
    if found.is_damaged() {
        return Err(damage(&found));
    }
    let faults = found.ledger.as_ref().map_or(Ok(()), LedgerView::refuse);
    let faults = faults.and_then(|()| manifest::check(&archive, None));
    let status = found.status(&archive, &faults)?;
    faults.and(Failure::unless_good(Reason::CHECK_FAILED, &status))
}

fn damage(found: &ReportView) -> Failure {
    // A place that cannot be read counts as one failure, however many objects it had.
    let objects = if found.findings.iter().any(|it| it.object_id.is_none()) {
        "an unknown number of".to_owned()
    } else {
        (found.failed - found.lost.count()).to_string()
    };

    let sentence = format!(
        "{objects} objects do not open, {} places are damaged, {} objects lack their beginning, \
         {} their key, {} streams have bytes that nothing covers: restore the damaged files from \
         a copy",
        found.damaged, found.orphans, found.keyless, found.uncovered
    );
    let failure = Failure::new(Reason::OPEN_FAILED, sentence);
    // Without decryption only the ledger knows the file.
    match found.ledger.as_ref().and_then(|it| it.refuse().err()) {
        Some(ledger) => failure.and(ledger.sentence()),
        None => failure,
    }
}

/// What was found, as shown.
#[derive(Serialize)]
struct ReportView {
    /// Whether everything was checked and found whole.
    #[serde(rename = "sound")]
    intact: bool,
    /// Whether everything was checked; false where the KMS did not answer, or was not to be used.
    finished: bool,
    /// Whether opening the objects was among the checks.
    decrypted: bool,
    objects: u64,
    bytes: u64,
    truncated: u64,
    open: u64,
    gaps: u64,
    without_payloads: WithoutPayloads,
    failed: u64,
    /// Those of them whose key version a restore has lost, which is no damage.
    lost: LostObjects,
    /// Objects whose keys the KMS refuses, which is no damage.
    withheld: u64,
    damaged: u64,
    orphans: u64,
    keyless: u64,
    /// Directions of flows with bytes that neither an object nor a gap covers.
    uncovered: u64,
    /// Segments that were deleted since everything in them had expired, which is no damage.
    deleted_segments: u64,
    /// Segments that the ledger does not have yet: their ends cannot be checked.
    unclosed_segments: u64,
    /// Segments that the folder lacks, and that are read from the gateway's store.
    segments_in_store: u64,
    /// Null where there was no last segment to read.
    checked_until: Option<EndView>,
    /// Null where there is no ledger, as in an export.
    ledger: Option<LedgerView>,
    /// Null unless signatures were to be checked.
    signatures: Option<SignaturesView>,
    /// The first of what failed; `failed` counts all.
    findings: Vec<FindingView>,
}

/// Where the archive ended when the check began.
#[derive(Serialize)]
struct EndView {
    segment: String,
    bytes: u64,
    time: String,
    /// Whether more was archived since in any series, which is not checked.
    has_grown: bool,
}

impl EndView {
    fn of(snapshot: &Archive, begun_ms: u64) -> Result<Option<Self>, Failure> {
        let now = snapshot.snapshot()?.snapshot_ends();
        Ok(snapshot.snapshot_end().map(|(sequence, bytes)| Self {
            segment: segment_name(sequence),
            bytes,
            time: rfc3339_or_unknown(begun_ms),
            has_grown: now != snapshot.snapshot_ends(),
        }))
    }
}

/// The signatures of closed segments: numbers of segments, as in their files' names.
#[derive(Serialize)]
struct SignaturesView {
    good: u64,
    missing: Vec<String>,
    wrong: Vec<String>,
}

impl From<&SignatureReport> for SignaturesView {
    fn from(found: &SignatureReport) -> Self {
        let names = |segments: &[u64]| segments.iter().copied().map(segment_name).collect();
        Self {
            good: found.good,
            missing: names(&found.missing),
            wrong: names(&found.wrong),
        }
    }
}

impl SignaturesView {
    fn refuse(&self) -> Result<(), Failure> {
        let sentence = match (self.wrong.first(), self.missing.first()) {
            (Some(first), _) => format!(
                "{} segments are not what was signed, or their signatures are damaged or of \
                 another key, the first is {first}: restore them and their .sig files from a copy",
                self.wrong.len()
            ),
            (None, Some(first)) => format!(
                "{} closed segments have no signature, the first is {first}: a gateway signs \
                 within a minute if the KMS permits it; check its log",
                self.missing.len()
            ),
            (None, None) => return Ok(()),
        };
        Err(Failure::new(Reason::CHECK_FAILED, sentence))
    }
}

#[derive(Serialize)]
struct FindingView {
    /// Null for a place that could not be read.
    object_id: Option<String>,
    reason: String,
    what: String,
}

impl From<&VerifyFailure> for FindingView {
    fn from(finding: &VerifyFailure) -> Self {
        Self {
            object_id: finding.object.map(|object| object.to_string()),
            reason: finding.error.reason().to_string(),
            what: sys::terminal::chain(&finding.error),
        }
    }
}

impl ReportView {
    fn new(structure: &StructureReport, report: &VerifyReport) -> Self {
        Self {
            intact: false,
            finished: report.stopped.is_none(),
            decrypted: false,
            objects: report.opened,
            bytes: report.bytes,
            truncated: report.truncated,
            open: structure.open,
            gaps: structure.gaps,
            without_payloads: WithoutPayloads::default(),
            failed: report.failed,
            lost: LostObjects::default(),
            withheld: report.withheld,
            damaged: structure.damaged,
            orphans: structure.orphans,
            keyless: structure.keyless,
            uncovered: structure.uncovered,
            deleted_segments: structure.deleted,
            unclosed_segments: 0,
            segments_in_store: 0,
            checked_until: None,
            ledger: None,
            signatures: None,
            findings: report.failures.iter().map(FindingView::from).collect(),
        }
    }

    /// Payloads that a device does not archive are not missing.
    fn separate_omissions(&mut self, archive: &Archive) -> Result<(), Failure> {
        if self.gaps > 0 {
            let archives = std::slice::from_ref(archive);
            self.without_payloads = WithoutPayloads::read(archives, &Query::default())?;
            self.gaps = self.gaps.saturating_sub(self.without_payloads.entries());
        }
        Ok(())
    }

    fn compare_ledger(&mut self, ledger: Option<LedgerView>) {
        self.finished &= ledger.as_ref().is_none_or(|it| it.not_compared.is_none());
        self.ledger = ledger;
    }

    /// Unknown if there was nothing to check, as in a folder whose files were all removed.
    fn status(&self, archive: &Archive, faults: &Result<(), Failure>) -> Result<Status, Failure> {
        if let Err(fault) = faults {
            return Ok(Status::bad(fault.sentence(), ""));
        }
        if self.ledger.is_some()
            || self.gaps + self.without_payloads.entries() > 0
            || archive.list(Filter::default())?.next().is_some()
        {
            return Ok(Status::observed_now("its content passed the checks"));
        }
        Ok(Status::unknown(
            "nothing was verified: there is neither an object nor a ledger here; check the \
             folder, or compare it with the cluster's anchor by --gateway ID",
        ))
    }

    /// What was left out for want of keys or of a ledger, as lines.
    fn limits(&self) -> &'static str {
        match (
            self.decrypted,
            self.ledger.as_ref().is_some_and(LedgerView::exists),
        ) {
            (true, true) => "",
            (true, false) => {
                "there is no ledger, so whether segments are missing at the end cannot be checked\n"
            }
            (false, true) => {
                "nothing was decrypted: closed segments were compared with the ledger, the open \
                 one only with its checksums\n"
            }
            (false, false) => {
                "nothing was decrypted, and there is no ledger: only checksums were compared, and \
                 whether segments are missing at the end cannot be checked\n"
            }
        }
    }

    /// One line for consecutive findings of one cause, such as a missing side-car.
    fn finding_lines(&self) -> String {
        let is_same = |one: &FindingView, next: &FindingView| {
            one.what == next.what && one.object_id.is_some() == next.object_id.is_some()
        };

        let mut text = String::new();
        for group in self.findings.chunk_by(is_same) {
            let first = &group[0];
            text.push_str(first.object_id.as_deref().unwrap_or("a place"));
            if group.len() > 1 {
                text.push_str(&format!(" and {} more", group.len() - 1));
            }
            text.push_str(&format!(": {}\n", first.what));
        }

        let listed = self.lost.count() + self.findings.len() as u64;
        if self.failed > listed {
            text.push_str(&format!("not listed: {} more\n", self.failed - listed));
        }
        text
    }

    fn is_damaged(&self) -> bool {
        let counts = [self.damaged, self.orphans, self.keyless, self.uncovered];
        self.failed > self.lost.count() || counts.iter().any(|count| *count > 0)
    }
}

impl Output for ReportView {
    fn text(&self) -> String {
        let rows = [
            ("objects opened", self.objects),
            ("bytes", self.bytes),
            ("cut by a stop", self.truncated),
            ("still open", self.open),
            ("gaps", self.gaps),
            ("not opened", self.failed),
            ("keys kept back", self.withheld),
            ("damaged places", self.damaged),
            ("without beginning", self.orphans),
            ("without key", self.keyless),
            ("not covered", self.uncovered),
            ("segments deleted", self.deleted_segments),
        ];
        let line = |(name, count): (&str, u64)| format!("{name:<18} {count}\n");
        let mut text: String = rows.map(line).concat();
        if let Some(ledger) = &self.ledger {
            text.push_str(&ledger.text());
        }
        if let Some(signatures) = &self.signatures {
            text.push_str(&line(("segments as signed", signatures.good)));
            text.push_str(&line(("not as signed", signatures.wrong.len() as u64)));
            text.push_str(&line(("not signed", signatures.missing.len() as u64)));
        }
        text.extend(self.lost.lines());
        text.push_str(self.limits());
        match self.unclosed_segments {
            0 if self.ledger.is_some() => {
                text.push_str("whether an open segment is missing at the end cannot be checked\n");
            }
            0 => {}
            1 => text.push_str("1 segment is not closed; its end cannot be checked\n"),
            count => text.push_str(&format!(
                "{count} segments are not closed; their ends cannot be checked\n"
            )),
        }
        if let Some(end) = self.checked_until.as_ref().filter(|it| it.has_grown) {
            text.push_str(&format!(
                "what was archived after byte {} of {} ({}) was not checked\n",
                end.bytes, end.segment, end.time
            ));
        }
        if self.segments_in_store > 0 {
            text.push_str(&format!(
                "this folder is not a whole copy: it needs its S3 store for {}\n",
                counted(self.segments_in_store, "segment")
            ));
        }
        text + &self.finding_lines()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn one_cause_has_one_line_and_a_place_is_not_counted_as_an_object() {
        let finding = |object: Option<&str>| FindingView {
            object_id: object.map(str::to_owned),
            reason: "STORAGE".to_owned(),
            what: "missing".to_owned(),
        };
        let mut found = ReportView::new(&StructureReport::default(), &VerifyReport::default());
        found.failed = 3;
        found.findings = [Some("a"), Some("b"), None].map(finding).into();

        assert_eq!(
            found.finding_lines(),
            "a and 1 more: missing\na place: missing\n"
        );
        assert!(damage(&found).sentence().starts_with("an unknown number"));
    }

    #[test]
    fn gaps_are_counted_when_nothing_is_decrypted() {
        let structure = StructureReport {
            gaps: 2,
            ..StructureReport::default()
        };
        let found = ReportView::new(&structure, &VerifyReport::default());
        assert_eq!(found.gaps, 2);
    }

    #[test]
    fn the_end_of_an_archive_without_an_open_segment_is_named_as_not_checked() {
        let released = "../cluster-tests/released/741cdddd/site/core/archive";
        let folder = std::path::Path::new(env!("CARGO_MANIFEST_DIR")).join(released);
        let mut found = ReportView::new(&StructureReport::default(), &VerifyReport::default());
        found.compare_ledger(LedgerView::alone(&Archive::open(&folder).unwrap()).unwrap());
        assert!(
            found
                .text()
                .contains("is missing at the end cannot be checked")
        );
    }

    #[test]
    fn without_a_ledger_no_comparison_with_it_is_claimed() {
        let found = ReportView::new(&StructureReport::default(), &VerifyReport::default());
        let text = found.text();
        assert!(text.contains("there is no ledger") && !text.contains("with the ledger"));
    }

    #[test]
    fn what_is_archived_during_a_check_is_named_as_not_checked() {
        let dir = tempfile::tempdir().unwrap();
        let segment = dir.path().join(segment_name(1));
        std::fs::write(&segment, [0; 100]).unwrap();
        let snapshot = Archive::open(dir.path()).unwrap().snapshot().unwrap();
        let text = || {
            let mut found = ReportView::new(&StructureReport::default(), &VerifyReport::default());
            found.checked_until = EndView::of(&snapshot, 0).unwrap();
            found.text()
        };
        assert!(!text().contains("was not checked"), "{}", text());
        std::fs::write(&segment, [0; 200]).unwrap();
        let expected = format!("what was archived after byte 100 of {}", segment_name(1));
        assert!(text().contains(&expected), "{}", text());
    }
}
