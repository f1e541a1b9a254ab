//! What ends the finding of unapproved firmware.

use common::status::Status;
use inventory::Row;

use super::case::Case;

/// Good if every version that the device has is approved. Removing its model's images is not that.
pub(super) fn unapproved(case: &Case<'_>, row: &Row) -> Status {
    let Some(approved) = &case.input.controls.firmware else {
        return Status::unknown("the collector cannot read which firmware is approved");
    };
    let firmware = approved.of_device(row);
    if firmware.is_approved != Some(true) {
        return Status::unknown(firmware.why);
    }
    // Only the text of its evidence outlasts an evaluation that does not detect it.
    let stated = case.former.why.split_once("the stated version ");
    let mut approved = firmware.images.iter().filter(|image| image.is_approved);
    if let Some((_, stated)) = stated
        && row.stated_version().is_empty()
        && !approved.any(|image| stated.starts_with(&format!("{} is ", image.version)))
    {
        return Status::unknown("it no longer states a version");
    }
    Status::observed_now(format!("Its firmware is approved: {}.", firmware.why))
}
