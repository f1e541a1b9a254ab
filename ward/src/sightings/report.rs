//! Reads the report of a vulnerability scanner here, and sends only its results. It may have
//! gigabytes, and the output of its checks has passwords.

use collector_api::CollectorClient;
use collector_api::outcome::REFUSED;
use collector_api::v1::{
    ImportAccount, ImportAssumptions, ImportScanReportRequest, ImportSightingsResponse,
};
use common::local_time::LOCAL_ZONE;
use scanners::report::{Clock, Format};

use super::parts::Parts;
use crate::error::{Failure, Reason};
use crate::time::{Period, TypedTime};

pub(super) struct Report {
    pub(super) request: ImportScanReportRequest,
    /// What the collector cannot know.
    account: ImportAccount,
    warnings: Vec<String>,
}

/// One, unless files were joined.
pub(super) fn read(
    parts: Parts,
    format: Format,
    scanned_at: Option<&TypedTime>,
) -> Result<Vec<Report>, Failure> {
    let now_ms = sys::clock::wall_ms();
    let clock = Clock {
        now_ms,
        zone: LOCAL_ZONE.clone(),
        scanned_ms: Period::new(scanned_at, None, now_ms)?.from_ms,
    };
    let charset = parts.charset.name();

    let reports = scanners::report::read(format, parts.into_text(), &clock)?;
    let reports = reports.into_iter().map(|report| Report {
        request: report.request,
        account: ImportAccount {
            rows: report.omitted,
            assumed: Some(ImportAssumptions {
                charset: charset.to_owned(),
                notes: report.assumed.into_iter().collect(),
            }),
            ..ImportAccount::default()
        },
        warnings: report.warnings.into_iter().collect(),
    });
    Ok(reports.collect())
}

impl Report {
    /// The answer accounts for the whole report.
    pub(super) async fn send(
        self,
        collector: &CollectorClient,
    ) -> Result<ImportSightingsResponse, Failure> {
        let mut answer = collector.import_scan_report(self.request).await?;
        answer.warnings.splice(..0, self.warnings);

        let account = answer.account.get_or_insert_default();
        account.assumed = self.account.assumed;
        account.rows.extend(self.account.rows);
        account.rows.sort_by_key(|row| row.line);

        let refused = account.rows.iter().filter(|row| row.outcome == REFUSED);
        account.refused = refused.count() as u64;
        account.skipped = account.rows.len() as u64 - account.refused;
        account.read = account.taken + account.skipped + account.refused;
        answer.unreadable = account.refused;
        Ok(answer)
    }
}

/// Fails also if only a part was refused, since the next report may be a month away.
pub(super) fn check_taken(answer: &ImportSightingsResponse) -> Result<(), Failure> {
    let problem = match answer.account.clone().unwrap_or_default() {
        ImportAccount { read: 0, .. } => "the report has no host: check the scan and its filter",
        ImportAccount { taken: 0, .. } => "no host was taken",
        ImportAccount { refused: 0, .. } => return Ok(()),
        ImportAccount { .. } => {
            "a part of the report was refused; the hosts that were taken are stored"
        }
    };
    Err(Failure::new(Reason::INVALID_ARGUMENT, problem))
}
