//! The file of an export that lists what it lacks.

use common::local_time::formatted;
use common::text::counted;
use sys::terminal::chain;

use super::folder::NewFolder;
use super::{ExportError, MISSING, Remark, Summary, TIME_IN_INDEX};
use crate::selection::absent::{NO_PAYLOADS, cause_name};
use crate::selection::{Selection, is_damage};

/// Writes [`MISSING`], unless it would have no row.
pub(super) fn write(
    folder: &mut NewFolder,
    selection: &Selection,
    summary: &Summary,
    remarks: &[Remark],
) -> Result<(), ExportError> {
    let damage = &summary.absent.damage;
    let periods = periods(summary);
    if summary.absent.gaps + damage.count == 0 && periods.is_empty() && remarks.is_empty() {
        return Ok(());
    }

    let mut file = folder.begin_csv(&["what", "device", "from", "to", "cause"])?;
    let mut push = |what: &str, device: &str, period: Option<[u64; 2]>, cause: &str| {
        let period = period.map(|times| times.map(|ms| formatted(ms, TIME_IN_INDEX)));
        let [from, to] = period.unwrap_or_default();
        let row = [what, device, from.as_str(), to.as_str(), cause];
        file.push(&row).map_err(|error| folder.unwritable(error))
    };

    for gap in selection.gaps()? {
        match gap {
            Ok(gap) if !gap.is_omission() => {
                push(
                    "gap",
                    &gap.device,
                    Some([gap.from_ms, gap.to_ms]),
                    cause_name(&gap),
                )?;
            }
            Err(error) if !is_damage(&error) => return Err(error.into()),
            Ok(_) | Err(_) => {}
        }
    }
    for (what, device, period, cause) in periods {
        push(what, device, Some(period), cause)?;
    }

    for error in &damage.errors {
        push("damage", "", None, &chain(error))?;
    }
    if let more @ 1.. = damage.count - damage.errors.len() as u64 {
        push("damage", "", None, &counted(more, "more damaged part"))?;
    }
    for remark in remarks {
        push(remark.what, "", None, &remark.cause)?;
    }
    folder.write(MISSING, |out| file.copy_to(out))
}

/// The rows that sum up a period of a device, in the order of the columns.
fn periods(summary: &Summary) -> Vec<(&str, &str, [u64; 2], &str)> {
    let mut rows = Vec::new();
    for (what, tallies, cause) in [
        ("payloads", &summary.absent.without_payloads.0, NO_PAYLOADS),
        ("expired", &summary.expired.0, EXPIRED),
        ("DICOM file", &summary.raw_images, RAW_IMAGES),
    ] {
        for (device, tally) in tallies.iter() {
            rows.push((what, device, [tally.from_ms, tally.to_ms], cause));
        }
    }
    rows
}

const EXPIRED: &str = "deleted at the end of the retention period";

const RAW_IMAGES: &str = "images are exported as .bin, since they are incomplete or malformed, \
    or their association is damaged or not in the archive";

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn expired_segments_and_images_without_a_dicom_file_have_rows() {
        let mut summary = Summary::default();
        assert!(periods(&summary).is_empty());

        summary.expired.0.add("mon-1", 1, 1, 2);
        summary.raw_images.add("ct-1", 1, 5, 5);
        summary.raw_images.add("ct-1", 1, 7, 7);
        let expected = [
            ("expired", "mon-1", [1, 2], EXPIRED),
            ("DICOM file", "ct-1", [5, 7], RAW_IMAGES),
        ];
        assert_eq!(periods(&summary), expected);
    }
}
