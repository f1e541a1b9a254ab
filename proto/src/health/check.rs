//! Sums up a cluster's health by area, for `ward cluster status --check`.
//!
//! Every problem counts, also a warning. An area is good only with evidence, and unused only if the
//! answer shows that the site has nothing of its kind.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use common::status::Status;

use super::area::{Area, AreaState, AreaVerdict};
use super::backups::is_scheduled;
use super::disks::{ClusterDisks, disk_verdict};
use super::gateways::{gateway_runs, problem_of};
use super::nodes::leader_report;
use super::problem::{GatewayFault, NAMES_SHOWN, Problem};
use super::verdict::{DiskOwner, Subject, Verdict};
use crate::v1::{GatewayCondition, GatewayStatus, GetClusterStatusResponse, LedgerState, Program};

/// All problems, and the areas in which something was seen to work.
#[derive(Clone, Debug, Default)]
pub(super) struct AreaResults {
    problems: Vec<AreaProblem>,
    confirmed: BTreeSet<Area>,
}

#[derive(Clone, Debug)]
struct AreaProblem {
    area: Area,
    owner: Owner,
    problem: Problem,
}

/// Who has a problem.
#[derive(Clone, Debug)]
enum Owner {
    Cluster,
    /// By its member id, since only the caller knows its name.
    Node(u64),
    Named(String),
}

impl AreaResults {
    pub(super) fn collect(
        status: &GetClusterStatusResponse,
        verdicts: &BTreeMap<Subject, Verdict>,
        disks: &ClusterDisks,
    ) -> Self {
        let mut all = Self::default();
        let has_schedule = is_scheduled(status);
        let is_on_schedule = status.nodes.iter().any(|node| node.backups_on_schedule);
        for (subject, verdict) in verdicts {
            // Otherwise every change would fail the check until the next increment.
            if is_on_schedule && verdict.problem().is_some_and(awaits_next_backup) {
                all.confirmed.insert(Area::Backups);
            } else {
                all.add_subject(subject, verdict, has_schedule);
            }
        }

        for (process, reports) in disks {
            let owner = match process {
                DiskOwner::Node(id) => Owner::Node(*id),
                DiskOwner::Gateway(id) => Owner::Named(id.clone()),
            };
            all.add(Area::Disks, &owner, disk_verdict(reports));
        }

        let serving = status
            .nodes
            .iter()
            .find(|it| it.node_id == status.served_by);
        let expected = serving.and_then(|node| node.program.as_ref());
        for node in &status.nodes {
            let owner = Owner::Node(node.node_id);
            all.add(
                Area::Versions,
                &owner,
                version(node.program.as_ref(), expected),
            );

            if has_schedule && node.backup_status.is_none() {
                all.add(Area::Backups, &owner, Status::unknown(UNREPORTED));
            }
        }
        for gateway in &status.gateways {
            all.add_report(gateway, expected);
        }

        if let Some(found) = route_status(status) {
            all.add(Area::Routes, &Owner::Cluster, found);
        }
        if status.delivery.is_none() && !status.gateways.is_empty() {
            let missing = "the node did not report it; upgrade the nodes";
            all.add(Area::Delivery, &Owner::Cluster, Status::unknown(missing));
        }

        // One voter is a trial. Two stop more often than one, and are usually the rest of three.
        if status.nodes.iter().filter(|node| node.voter).count() == 2 {
            all.add(Area::Quorum, &Owner::Cluster, Problem::TwoVoters);
        }
        all
    }

    pub(super) fn replace_delivery(&mut self, verdicts: &[(Subject, Verdict)]) {
        self.problems.retain(|it| it.area != Area::Delivery);
        self.confirmed.remove(&Area::Delivery);

        for (_, verdict) in verdicts {
            self.add(Area::Delivery, &Owner::Cluster, verdict.clone());
        }
    }

    pub(super) fn verdict(&self, area: Area, name_of: impl Fn(u64) -> String) -> AreaVerdict {
        let found = self.problems.iter().filter(|it| it.area == area);
        self.sum_up(area, found.collect(), name_of)
    }

    pub(super) fn lasting_backup_problems(&self) -> AreaVerdict {
        let is_lasting = |found: &&AreaProblem| {
            found.area == Area::Backups && !awaits_next_backup(&found.problem)
        };

        let found = self.problems.iter().filter(is_lasting).collect();
        self.sum_up(Area::Backups, found, |id| format!("node-{id}"))
    }

    fn sum_up(
        &self,
        area: Area,
        mut found: Vec<&AreaProblem>,
        name_of: impl Fn(u64) -> String,
    ) -> AreaVerdict {
        found.sort_by_key(|it| Reverse(it.problem.severity()));
        let Some(worst) = found.first() else {
            return if self.confirmed.contains(&area) {
                AreaVerdict::new(AreaState::Good, area.evidence())
            } else {
                AreaVerdict::new(AreaState::Unused, "the cluster has none")
            };
        };

        let shown = found.iter().take(NAMES_SHOWN);
        let mut details: Vec<_> = shown.map(|it| it.text(&name_of)).collect();
        if found.len() > NAMES_SHOWN {
            details.push(format!("and {} more", found.len() - NAMES_SHOWN));
        }

        AreaVerdict {
            state: worst.problem.severity().into(),
            details,
        }
    }

    fn add(&mut self, area: Area, owner: &Owner, verdict: impl Into<Verdict>) {
        match verdict.into() {
            // A site may choose to unseal only by hand.
            Verdict::Good(_) | Verdict::Problem(Problem::NoAutomaticSeal) => {
                self.confirmed.insert(area);
            }
            Verdict::Problem(problem) => self.problems.push(AreaProblem {
                area,
                owner: owner.clone(),
                problem,
            }),
        }
    }

    fn add_subject(&mut self, subject: &Subject, verdict: &Verdict, has_schedule: bool) {
        let (area, owner) = match subject {
            Subject::Nodes | Subject::Deletions => (Area::Quorum, Owner::Cluster),
            Subject::Node(id) => (Area::Quorum, Owner::Node(*id)),
            Subject::ManualSeal | Subject::AutomaticSeals => (Area::Seals, Owner::Cluster),
            Subject::NodeSeal(id) => (Area::Seals, Owner::Node(*id)),
            Subject::Group(id) | Subject::Gateway(id) => (Area::Gateways, Owner::Named(id.clone())),
            Subject::FormerArchives | Subject::Retention => (Area::Ledgers, Owner::Cluster),
            Subject::Kmip => (Area::Kmip, Owner::Cluster),
            Subject::Paths => (Area::Routes, Owner::Cluster),
            Subject::Delivery(_) => (Area::Delivery, Owner::Cluster),
            Subject::NodeBackups(id) => (Area::Backups, Owner::Node(*id)),
            // Without a target there is nowhere to search for another generation.
            Subject::Generation if !has_schedule && verdict.is_healthy().is_none() => return,
            Subject::Backups
            | Subject::KeyBackups
            | Subject::BackupSchedule
            | Subject::Generation => (Area::Backups, Owner::Cluster),
            // Disks are added apart, with those of all edges. A store for archives is optional.
            Subject::Disks(_) | Subject::Archives => return,
        };

        if let Some(Problem::GatewayFailing(faults) | Problem::FirewallUnconfirmed(faults)) =
            verdict.problem()
        {
            self.add_faults(&owner, faults);
        } else {
            self.add(area, &owner, verdict.clone());
        }
    }

    /// A mere risk counts only in its own area, so that leaving that area out takes effect. What
    /// stops traffic always counts for the gateways too.
    fn add_faults(&mut self, owner: &Owner, faults: &[GatewayFault]) {
        for fault in faults {
            let problem = problem_of(vec![fault.clone()]);
            let reason = fault.reason.as_str();
            let own_area = match reason {
                routes::ADOPTION_FAILED => Some(Area::Ledgers),
                routes::ARCHIVE_COPY_FAILING => Some(Area::Backups),
                _ => FIREWALL_REASONS
                    .contains(&reason)
                    .then_some(Area::Firewalls),
            };
            if let Some(area) = own_area {
                self.add(area, owner, problem.clone());
            }

            let has_own_area = own_area.is_some() || reason == routes::LEDGER_DIVERGED;
            if has_own_area && fault.effect == "at_risk" {
                self.confirmed.insert(Area::Gateways);
            } else {
                self.add(Area::Gateways, owner, problem);
            }
        }
    }

    /// Adds what only a recent report of a running gateway shows.
    fn add_report(&mut self, gateway: &GatewayStatus, expected: Option<&Program>) {
        let owner = Owner::Named(gateway.gateway_id.clone());
        let running = gateway.health.as_ref().filter(|it| gateway_runs(it));
        let condition = running.and_then(|health| health.condition.as_ref());

        if gateway.role == "core"
            && let Some(found) = ledger_status(condition)
        {
            self.add(Area::Ledgers, &owner, found);
        }

        let program = condition.and_then(|it| it.program.as_ref());
        self.add(Area::Versions, &owner, version(program, expected));
        if let Some(rules) = condition.and_then(|it| it.rules_program.as_ref()) {
            let unit = format!("ward-gateway-rules-follow at {}", gateway.gateway_id);
            self.add(
                Area::Versions,
                &Owner::Named(unit),
                version(Some(rules), expected),
            );
        }

        // A gateway checks its rules for each report, and what it finds is among its faults.
        if condition.is_some() {
            self.confirmed.insert(Area::Firewalls);
        } else {
            self.add(Area::Firewalls, &owner, Status::unknown(UNREPORTED));
        }
    }
}

impl AreaProblem {
    fn text(&self, name_of: &impl Fn(u64) -> String) -> String {
        let problem = &self.problem;
        let text = match &self.owner {
            Owner::Cluster => problem.to_string(),
            Owner::Node(id) => format!("{}: {problem}", name_of(*id)),
            Owner::Named(name) => format!("{name}: {problem}"),
        };

        match problem.remedy() {
            "" => text,
            remedy => format!("{text}; {remedy}"),
        }
    }
}

fn awaits_next_backup(problem: &Problem) -> bool {
    matches!(
        problem,
        Problem::UnsavedChanges(_) | Problem::UnsavedKeys { .. }
    )
}

/// `None` if the cluster has no routes or services.
fn route_status(status: &GetClusterStatusResponse) -> Option<Status> {
    let Some(counts) = &status.route_counts else {
        return Some(Status::unknown(
            "the node did not count them; upgrade the nodes",
        ));
    };
    if leader_report(status).is_none() {
        return Some(Status::unknown("their states need a leader"));
    }

    if counts.failed > 0 {
        let cause = format!("{} failed", counts.failed);
        return Some(Status::bad(
            cause,
            "`ward route list --state failed` says why",
        ));
    }
    if counts.pending > 0 {
        let missing = format!("{} pending; `ward route list` says where", counts.pending);
        return Some(Status::unknown(missing));
    }
    (counts.in_force > 0).then(|| Status::observed_now("their gateways confirmed them"))
}

/// `None` for a core without an archive.
fn ledger_status(condition: Option<&GatewayCondition>) -> Option<Status> {
    let state = condition.map_or(LedgerState::Unspecified, GatewayCondition::ledger);

    Some(match state {
        LedgerState::NoArchive => return None,
        LedgerState::Unspecified => Status::unknown(UNREPORTED),
        LedgerState::Unconfirmed => {
            Status::unknown("its ledger is not anchored; see its log, and `ward archive verify`")
        }
        LedgerState::Anchored => Status::observed_now("its ledger is anchored"),
        LedgerState::Diverged => Status::bad(
            "its ledger diverges from the cluster's anchor",
            "run `ward archive verify`",
        ),
    })
}

/// `expected` is the program of the node that answered.
fn version(program: Option<&Program>, expected: Option<&Program>) -> Verdict {
    let Some(program) = program.filter(|it| !it.version.is_empty()) else {
        return Status::unknown(UNREPORTED).into();
    };
    if program.replaced == Some(true) {
        return Problem::ProgramReplaced.into();
    }

    match expected.filter(|it| it.version != program.version) {
        Some(other) => Verdict::Problem(Problem::VersionDiffers {
            own: program.version.clone(),
            other: other.version.clone(),
        }),
        None => Status::observed_now("it reported its version").into(),
    }
}

const FIREWALL_REASONS: [&str; 6] = [
    routes::NO_FIREWALL_RULES,
    routes::FIREWALL_UNCONFIRMED,
    routes::NO_BACKSTOP,
    routes::HOST_FIREWALL,
    routes::BRIDGE_BLOCKED,
    routes::CABLES_SWAPPED,
];

const UNREPORTED: &str = "no recent report of this; start it, or upgrade it and the nodes";
