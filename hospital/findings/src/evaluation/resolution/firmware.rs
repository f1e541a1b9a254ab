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

    // A device that has stopped stating an unapproved version may still have it.
    let mut approved = firmware.images.iter().filter(|image| image.is_approved);
    if let Some(evidence) = case.evidence()
        && evidence.is_firmware_stated
        && row.stated_version().is_empty()
        && !approved.any(|image| image.version == evidence.firmware_version)
    {
        return Status::unknown("it no longer states a version");
    }
    Status::observed_now(format!("Its firmware is approved: {}.", firmware.why))
}
