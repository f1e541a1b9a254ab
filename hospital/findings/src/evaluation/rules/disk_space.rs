//! A disk of a node, a gateway or the collector has little space left, or fills within two weeks.
//!
//! These are two findings, because different evidence ends them.

use common::disk::{DiskLevel, DiskReport};
use inventory::Row;

use super::evidence::detection;
use crate::evaluation::detection::{Detection, Input};
use crate::severity::Severity;

pub(super) fn detect<'a>(input: &Input<'a>) -> Vec<Detection<'a>> {
    let disks = input.disks.disks();
    let detections =
        disks.flat_map(|(row, disk)| [little_space(row, disk), little_time(row, disk)]);
    detections.flatten().collect()
}

/// The subject of the finding about a process's forecast. That about its space is the id alone.
pub(in crate::evaluation) fn forecast_subject(id: &str) -> String {
    format!("{id}/forecast")
}

fn little_space<'a>(row: &'a Row, disk: &DiskReport) -> Option<Detection<'a>> {
    if !disk.lacks_space() {
        return None;
    }

    // Without figures, since each change of the text is stored.
    let (severity, state) = if disk.level() == DiskLevel::Full {
        (Severity::High, "is nearly full")
    } else {
        (Severity::Medium, "is running out of space")
    };
    let title = format!("{}: a disk {state}", row.id);
    let why = format!("its {} disk {state}", disk.folder);

    Some(Detection {
        subject: row.id.clone(),
        ..detection(row, severity, (&title, REMEDY), why)
    })
}

fn little_time<'a>(row: &'a Row, disk: &DiskReport) -> Option<Detection<'a>> {
    if !disk.lacks_time() {
        return None;
    }

    let title = format!("{}: a disk will be full within two weeks", row.id);
    let why = format!("the growth on its {} disk", disk.folder);
    Some(Detection {
        subject: forecast_subject(&row.id),
        ..detection(row, Severity::Medium, (&title, REMEDY), why)
    })
}

const REMEDY: &str = "Free some space, or enlarge the disk. `ward cluster status` and `ward \
    collector status` show what is left. On a full disk a core gateway stops archiving, a node \
    stops using keys, and the collector deletes its oldest detail.";
