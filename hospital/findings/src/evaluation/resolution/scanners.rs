//! What ends the findings that come from the reports of vulnerability scanners.

use collector_api::scan::Scanner;
use common::status::Status;
use common::time::date;
use inventory::Row;

use super::case::{Case, ended};
use crate::evaluation::rules::forbidden_scan::is_scanned_since;
use crate::evaluation::rules::scanner_result::records;
use crate::host::scanned::{Ending, ScannedHost};

pub(super) fn result(case: &Case<'_>, row: &Row, scanner: Scanner) -> Status {
    let results = records(case.input, row).flat_map(|host| &host.results);
    let results = Vec::from_iter(results.filter(|result| result.check == case.subject));
    if results.iter().any(|result| result.is_current()) {
        return Status::observed_now("It is now listed under the advisory that has its CVEs.");
    }

    let name = scanner.name();
    let endings = results.iter().filter_map(|result| result.ending);
    let reason = endings
        .max_by_key(|it| it.time_ms())
        .map(|ending| match ending {
            Ending::NotFound(time_ms) => {
                let day = date(time_ms);
                format!("{name}'s scan of {day} has looked for it, and has not found it.")
            }
            Ending::OtherDevice => OTHER_DEVICE.to_owned(),
            Ending::Fixed(time_ms) => format!("{name} reports it as fixed on {}.", date(time_ms)),
        });
    ended(reason, "its result is no longer stored")
}

pub(super) fn forbidden_scan(case: &Case<'_>, row: &Row) -> Status {
    if !case.input.controls.has_device_documents {
        return Status::unknown("the declarations could not be read");
    }
    if !row.is_excluded_from_scans() {
        return Status::observed_now("It may now be scanned.");
    }

    let is_corrected = records(case.input, row).any(ScannedHost::is_disowned);
    let address = case
        .evidence()
        .and_then(|it| it.scanned_address.parse().ok());
    let reason = if address.is_some_and(|it| is_scanned_since(case.input, it, case.former.since_ms))
    {
        Some("A later scan of its network does not have it.".to_owned())
    } else {
        is_corrected.then(|| OTHER_DEVICE.to_owned())
    };
    ended(
        reason,
        "the scan is no longer stored, or no longer matched to it",
    )
}

const OTHER_DEVICE: &str = "Another device now has the MAC address of the scanned host.";
