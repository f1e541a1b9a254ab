//! The file of an export that lists what it lacks.

use common::local_time::formatted;
use common::text::counted;
use sys::terminal::chain;

use super::folder::NewFolder;
use super::{ExportError, MISSING, Remark, TIME_IN_INDEX};
use crate::selection::absent::{Absent, NO_PAYLOADS, cause_name};
use crate::selection::{Selection, is_damage};

/// Writes [`MISSING`], unless it would have no row.
pub(super) fn write(
    folder: &mut NewFolder,
    selection: &Selection,
    absent: &Absent,
    remarks: &[Remark],
) -> Result<(), ExportError> {
    let damage = &absent.damage;
    if absent.gaps + absent.without_payloads.entries() + damage.count == 0 && remarks.is_empty() {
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
    for (device, tally) in absent.without_payloads.0.iter() {
        push(
            "payloads",
            device,
            Some([tally.from_ms, tally.to_ms]),
            NO_PAYLOADS,
        )?;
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
