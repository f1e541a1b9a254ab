//! The disks of nodes and gateways in `ward cluster status`.

use common::disk::{DISK_REMEDY, DiskLevel, DiskReport};
use common::status::Status;
use common::text::first_of;
use kms_client::health::{DiskOwner, Health, NAMES_SHOWN, Subject, Verdict};

use super::health;
use crate::disk_lines::disk_lines;

pub(super) fn of(health: &Health, owner: &DiskOwner) -> Vec<DiskReport> {
    health.disks().get(owner).cloned().unwrap_or_default()
}

/// The cell in the column HEALTH. A process that serves is not called healthy while it lacks space.
pub(super) fn health_cell(verdict: &Verdict, disks: &[DiskReport]) -> String {
    match (verdict, disks.iter().map(DiskReport::level).max()) {
        (Verdict::Good(_), Some(DiskLevel::Low)) => "disk running out of space".to_owned(),
        (Verdict::Good(_), Some(DiskLevel::Full)) => "disk nearly full".to_owned(),
        (_, _) => health::cell(verdict),
    }
}

/// All disks as a whole. `name_of` names a node by its member id.
pub(super) fn status(health: &Health, name_of: impl Fn(u64) -> String) -> Status {
    let mut short = Vec::new();
    let mut unmeasured = Vec::new();
    for (name, disks) in judged(health, name_of) {
        match disks.iter().map(DiskReport::level).max() {
            Some(DiskLevel::Good) => {}
            Some(DiskLevel::Low | DiskLevel::Full) => short.push(name),
            Some(DiskLevel::Unknown) | None => unmeasured.push(name),
        }
    }

    if !short.is_empty() {
        let names = first_of(&short, NAMES_SHOWN);
        return Status::bad(format!("disk space is short at {names}"), DISK_REMEDY);
    }
    if !unmeasured.is_empty() {
        let names = first_of(&unmeasured, NAMES_SHOWN);
        return Status::unknown(format!("disks of {names} are not measured"));
    }
    Status::observed_now("each node and core gateway reported enough space")
}

/// A paragraph with a line for each disk, or nothing.
pub(super) fn text(health: &Health, name_of: impl Fn(u64) -> String) -> String {
    let lines: String = judged(health, name_of)
        .map(|(name, disks)| disk_lines(&format!("{name}: "), disks))
        .collect();

    if lines.is_empty() {
        lines
    } else {
        format!("\n{lines}")
    }
}

/// The name and the disks of each process that has a verdict on them.
fn judged(
    health: &Health,
    name_of: impl Fn(u64) -> String,
) -> impl Iterator<Item = (String, &[DiskReport])> {
    health.disks().iter().filter_map(move |(owner, disks)| {
        health.verdict(&Subject::Disks(owner.clone()))?;

        let name = match owner {
            DiskOwner::Node(id) => name_of(*id),
            DiskOwner::Gateway(id) => id.clone(),
        };
        Some((name, disks.as_slice()))
    })
}
