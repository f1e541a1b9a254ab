//! Cases in memory, for tests.

use kms_client::documents::CaseEntry;

use crate::case::Case;
use crate::entry::{Action, Entry};
use crate::plan;

/// 2027-01-31 12:00 UTC.
pub(crate) const OPENED_MS: u64 = 1_801_396_800_000;

/// A case with the example's plan that alice opened at [`OPENED_MS`].
pub(crate) fn case_of(devices: &[&str]) -> Case {
    let mut case = Case::new("2027-003");
    let body = CaseEntry {
        plan: Some(plan::example()),
        ..with_devices(Action::Opened.body("", "pumps"), devices)
    };
    write(&mut case, OPENED_MS, body);
    case
}

pub(crate) fn with_devices(body: CaseEntry, devices: &[&str]) -> CaseEntry {
    let devices = devices.iter().map(|id| (*id).to_owned()).collect();
    CaseEntry { devices, ..body }
}

pub(crate) fn write(case: &mut Case, written_ms: u64, body: CaseEntry) {
    case.apply(Entry {
        number: case.last_number + 1,
        author: "alice".to_owned(),
        written_ms,
        body,
    });
}
