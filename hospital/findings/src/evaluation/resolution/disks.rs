//! What shows that the disks of a process have enough space again.

use common::disk::DiskReport;
use common::status::Status;

use super::case::Case;
use crate::evaluation::rules::disk_space::forecast_subject;

pub(in crate::evaluation) fn of_disks(case: &Case<'_>) -> Status {
    let all = case.input.disks;
    let id = &case.former.device_id;

    let disks = match all.processes.iter().find(|(row, _)| row.id == *id) {
        Some((_, disks)) => disks,
        None if all.is_complete => return Status::observed_now("It has left the cluster."),
        None => return Status::unknown("the nodes do not answer"),
    };
    if disks.is_empty() {
        return Status::unknown("it does not report its disks");
    }

    let is_ample = if case.subject == forecast_subject(id) {
        DiskReport::has_ample_time
    } else {
        DiskReport::has_ample_space
    };
    if disks.iter().all(is_ample) {
        Status::observed_now("Its disks have enough space again.")
    } else {
        Status::unknown("not all of its disks were measured well above the threshold")
    }
}
