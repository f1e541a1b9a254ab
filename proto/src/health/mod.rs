//! The one assessment of a cluster's health, for the tool, the console and the metrics.
//!
//! [`Health::assess`] takes a node's answer to GetClusterStatus, and returns a [`Verdict`] for each
//! [`Subject`]: good with its evidence (ADR 0071), or a [`Problem`]. It uses no I/O or clock. It is
//! beside the contract because nodes and clients share that message, and no crate above it.
//!
//! A new kind of problem is a variant in `problem.rs`, with its severity and its sentence, and a
//! check in the file of its subject. `check.rs` sums everything up by [`Area`].

mod area;
mod backups;
mod check;
#[cfg(test)]
mod check_tests;
mod delivery;
mod disks;
mod floating;
mod gateways;
mod kmip;
mod nodes;
mod problem;
mod programs;
mod retention;
mod seals;
#[cfg(test)]
mod tests;
mod verdict;

use std::collections::BTreeMap;

use common::status::Status;
use common::text::first_of;
use routes::delivery::ClusterDelivery;

pub use self::area::{Area, AreaState, AreaVerdict};
use self::check::AreaResults;
pub use self::disks::{ClusterDisks, disk_verdict};
pub use self::floating::{UnassignedAddresses, holders};
pub use self::gateways::gateway_runs;
use self::problem::SHARED_IDENTITY_REMEDY;
pub use self::problem::{
    BackupCoverage, FailingNode, GatewayFault, NAMES_SHOWN, NodeFault, Problem, Severity,
};
pub use self::programs::ClusterPrograms;
pub use self::verdict::{DiskOwner, Subject, Verdict};
pub use crate::v1::Ailment as NodeFaultKind;
use crate::v1::GetClusterStatusResponse;

/// What works in a cluster, what does not, and what is not known.
#[derive(Clone, Debug)]
pub struct Health {
    verdicts: BTreeMap<Subject, Verdict>,
    backup_coverage: Option<BackupCoverage>,
    disks: ClusterDisks,
    area_results: AreaResults,
    programs: ClusterPrograms,
    delivery: Option<ClusterDelivery>,
    has_enforced_segments: Option<bool>,
    retention_notes: Vec<String>,
}

impl Health {
    /// Judges everything that `status` reports. `now_ms` is the wall clock.
    #[must_use]
    pub fn assess(status: &GetClusterStatusResponse, now_ms: u64) -> Self {
        let backups = status.backups.as_ref();
        let disks = disks::reported(status);
        let delivery = status.delivery.clone().map(ClusterDelivery::from);

        let mut verdicts = BTreeMap::new();
        verdicts.extend(nodes::assess(status));
        verdicts.extend(gateways::assess(status));
        verdicts.extend(delivery::assess(delivery.as_ref()));
        verdicts.extend(disks::assess(status, &disks));
        verdicts.extend(backups::assess(status, now_ms));
        verdicts.extend(seals::assess(status));
        verdicts.extend(retention::assess(status));
        verdicts.extend(kmip::assess(status));

        Self {
            area_results: AreaResults::collect(status, &verdicts, &disks),
            verdicts,
            disks,
            delivery,
            programs: ClusterPrograms::reported(status),
            retention_notes: retention::notes(status),
            has_enforced_segments: status.has_enforced_segments,
            backup_coverage: backups.map(|backups| backups::coverage(backups, now_ms)),
        }
    }

    /// The verdict on a whole area. `name_of` names a node by its member id.
    #[must_use]
    pub fn area(&self, area: Area, name_of: impl Fn(u64) -> String) -> AreaVerdict {
        let mut verdict = self.area_results.verdict(area, name_of);
        if area == Area::Ledgers {
            verdict.details.extend_from_slice(&self.retention_notes);
        }
        verdict
    }

    /// What an operator should know about retention periods, although it fails no check.
    #[must_use]
    pub fn retention_notes(&self) -> &[String] {
        &self.retention_notes
    }

    /// Whether backups work, for summaries. Changes that wait for the next one do not count.
    #[must_use]
    pub fn backups(&self) -> AreaVerdict {
        self.area_results.lasting_backup_problems()
    }

    /// All verdicts, in the order of [`Subject`].
    pub fn verdicts(&self) -> impl Iterator<Item = (&Subject, &Verdict)> {
        self.verdicts.iter()
    }

    #[must_use]
    pub fn verdict(&self, subject: &Subject) -> Option<&Verdict> {
        self.verdicts.get(subject)
    }

    #[must_use]
    pub fn problem(&self, subject: &Subject) -> Option<&Problem> {
        self.verdict(subject)?.problem()
    }

    /// As [`Verdict::is_healthy`]; also `None` for a subject without a verdict.
    #[must_use]
    pub fn is_healthy(&self, subject: &Subject) -> Option<bool> {
        self.verdict(subject)?.is_healthy()
    }

    /// `None` if the node is too old to report backups.
    #[must_use]
    pub fn backup_coverage(&self) -> Option<BackupCoverage> {
        self.backup_coverage
    }

    #[must_use]
    pub fn disks(&self) -> &ClusterDisks {
        &self.disks
    }

    #[must_use]
    pub fn programs(&self) -> &ClusterPrograms {
        &self.programs
    }

    /// `None` unless it was requested, and the node knows it.
    #[must_use]
    pub fn delivery(&self) -> Option<&ClusterDelivery> {
        self.delivery.as_ref()
    }

    /// Judges the routes again with what the classes of their devices say, which nodes do not know.
    /// `is_life_support` takes a device's id, and returns `None` if its class is not known.
    #[doc(hidden)]
    pub fn apply_classes(&mut self, is_life_support: impl Fn(&str) -> Option<bool>) {
        let Some(delivery) = &mut self.delivery else {
            return;
        };
        for route in &mut delivery.routes {
            if route.may_be_life_support {
                route.apply_class(is_life_support(&route.device));
            }
        }

        let verdicts = delivery::assess(Some(delivery));
        self.area_results.replace_delivery(&verdicts);
        self.verdicts
            .retain(|subject, _| !matches!(subject, Subject::Delivery(_)));
        self.verdicts.extend(verdicts);
    }

    /// False only if the node has reported that no network segment is enforced, and that no RADIUS
    /// host is registered.
    #[must_use]
    pub fn may_have_enforced_segments(&self) -> bool {
        self.has_enforced_segments != Some(false)
    }

    /// The verdict on a gateway, also on one that has never announced itself.
    #[must_use]
    pub fn gateway(&self, id: &str) -> &Verdict {
        static UNANNOUNCED: Verdict = Verdict::Problem(Problem::LeaseUnknown);

        let subject = Subject::Gateway(id.to_owned());
        self.verdict(&subject).unwrap_or(&UNANNOUNCED)
    }

    /// These gateways as a whole. It names those that are not known to be healthy.
    pub fn gateways<'a>(&self, ids: impl IntoIterator<Item = &'a str>) -> Status {
        let mut oldest_report = None;
        let mut others = Vec::new();
        let mut has_fault = false;
        let mut has_copy = false;
        for id in ids {
            match self.gateway(id) {
                Verdict::Good(evidence) => oldest_report = oldest_report.max(Some(evidence.age())),
                Verdict::Problem(problem) => {
                    has_fault |= problem.severity() == Severity::Fault;
                    has_copy |= problem.is_identity_shared();
                    others.push(format!("{id} ({problem})"));
                }
            }
        }

        let named = first_of(&others, NAMES_SHOWN);
        // A host does not know of its copy, so its own status would not help.
        if has_copy {
            return Status::bad(named, SHARED_IDENTITY_REMEDY);
        }
        if has_fault {
            return Status::bad(named, "run `ward gateway status` there");
        }
        if !others.is_empty() {
            return Status::unknown(named);
        }
        let Some(age) = oldest_report else {
            return Status::unknown("none has announced itself");
        };

        // Each age was checked against its gateway's lease.
        Status::observed("each reported that it serves its devices", Some(age), age)
    }

    /// All gateways as a whole, which is also bad while the devices of an edge or group have none.
    pub fn all_gateways(&self) -> Status {
        let mut ids = Vec::new();
        let mut unserved = Vec::new();
        for (subject, verdict) in &self.verdicts {
            if let Subject::Gateway(id) = subject {
                ids.push(id.as_str());
            } else if let Subject::Group(name) = subject
                && verdict.problem() == Some(&Problem::GroupUnserved)
            {
                unserved.push(name);
            }
        }

        let gateways = self.gateways(ids);
        if unserved.is_empty() {
            return gateways;
        }

        let names = first_of(&unserved, NAMES_SHOWN);
        let mut cause = format!("the devices of {names} have no gateway");
        if let Status::Bad { cause: other, .. } = gateways {
            cause = format!("{cause}; {other}");
        }
        Status::bad(cause, Problem::GroupUnserved.remedy())
    }
}
