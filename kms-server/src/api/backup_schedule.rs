//! What a node knows of the cluster's scheduled backups, and whether it could write them itself.

use std::io;
use std::sync::Arc;
use std::time::{Duration, Instant};

use common::backup_warning::BackupWarning;
use common::generation::Generation;
use common::status::Status;
use sys::store_thread::is_timeout;
use ward_proto::peer::v1::BackupReport;

use crate::api::context::NodeContext;
use crate::api::node_backups::TargetCheck;
use crate::api::write_tasks::blocking;
use crate::backup::guard::BackupPolicy;
use crate::limits::SELF_CHECK_AGE_MAX;

/// The policy of the cluster, which holds also at a node without `[backup]`.
pub(crate) fn policy(node: &NodeContext) -> BackupPolicy {
    // Those of a former generation show nothing about the settings of the restored nodes.
    let generation = node.generation();
    let has_scheduled_backup = node.replica.read(|index| {
        let mut scheduled = index.backups().filter(|backup| backup.name.is_some());
        scheduled.any(|backup| Generation::of_index(backup.snapshot.index) == generation)
    });

    let members = reports(node).into_iter().map(|it| it.map(policy_of));
    BackupPolicy::of_cluster(members, has_scheduled_backup)
}

fn policy_of(report: BackupReport) -> BackupPolicy {
    if report.refuses_unsaved_keys {
        BackupPolicy::Refuse
    } else if report.scheduled {
        BackupPolicy::Warn
    } else {
        BackupPolicy::Unscheduled
    }
}

/// The latest report of each member, if it has sent one.
fn reports(node: &NodeContext) -> Vec<Option<BackupReport>> {
    let members = node.replica.status().members;
    let others = members.iter().filter(|member| member.node_id != node.id);
    let others = others.map(|member| node.backups.report_of(member.node_id));
    others.chain([Some(own_report(node))]).collect()
}

pub(crate) fn own_report(node: &NodeContext) -> BackupReport {
    let schedule = node.backups.schedule.as_ref();
    BackupReport {
        scheduled: schedule.is_some(),
        refuses_unsaved_keys: schedule.is_some_and(|it| it.refuses_unsaved_keys),
        failing: node.leads() && fault(node).is_some(),
    }
}

/// Whether the leader is known not to write backups.
pub(crate) fn is_leader_failing(node: &NodeContext) -> bool {
    if node.leads() {
        return fault(node).is_some();
    }
    let leader = node.replica.leader();
    let report = leader.and_then(|(id, _)| node.backups.report_of(id));
    report.is_some_and(|report| report.failing)
}

/// Why this node, as the leader, writes no backups.
pub(crate) fn fault(node: &NodeContext) -> Option<BackupWarning> {
    if node.backups.schedule.is_none() {
        return Some(BackupWarning::LeaderUnscheduled);
    }
    let has_failed = !node.backups.failure().is_empty();
    has_failed.then_some(BackupWarning::TargetFailing)
}

/// For the status: why this node does not write the backups that are due. Otherwise empty.
pub(crate) fn failure(node: &NodeContext) -> String {
    let leads_unscheduled = node.backups.schedule.is_none() && node.leads();
    if leads_unscheduled && policy(node) != BackupPolicy::Unscheduled {
        return BackupWarning::LeaderUnscheduled.cause().to_owned();
    }
    node.backups.failure()
}

/// Whether this node could write backups as the leader; `None` if no node has a schedule.
pub(crate) fn status(node: &NodeContext) -> Option<Status> {
    if node.backups.schedule.is_none() {
        let cause = "it has no [backup], so no backup is written while it leads";
        let remedy = "copy that section from another node's node.toml, and restart it";
        let is_needed = policy(node) != BackupPolicy::Unscheduled;
        return is_needed.then(|| Status::bad(cause, remedy));
    }

    let Some(check) = node.backups.last_check() else {
        return Some(Status::unknown("its backup target has not answered yet"));
    };
    Some(match check.failure {
        Some(failure) => Status::bad(
            format!("it cannot write backups ({failure})"),
            "repair the target on that host",
        ),
        None => Status::observed(
            "it could write to its backup target",
            Some(check.began.elapsed()),
            SELF_CHECK_AGE_MAX,
        ),
    })
}

/// Lists the target, and writes to it unless that has succeeded within `probe_age_max`. Returns
/// whether it works.
pub(crate) async fn check_target(node: &Arc<NodeContext>, probe_age_max: Duration) -> bool {
    let mut probed = Arc::clone(&node.backups.probed).lock_owned().await;
    let node = Arc::clone(node);

    blocking(move || {
        let began = sys::clock::monotonic();
        let recent = probed.filter(|at| at.elapsed() < probe_age_max);
        let own = Arc::clone(&node);
        let result = node.backups.checking.call(move || probe(&own, recent));
        *probed = result.as_ref().ok().copied();

        let failure = match result {
            Ok(_) => None,
            Err(error) if is_timeout(&error) && !node.backups.has_store() => {
                Some(report_no_answer(&node))
            }
            Err(error) => Some(error.to_string()),
        };
        node.backups.record_check(TargetCheck { began, failure });
        probed.is_some()
    })
    .await
}

/// The jobs that use the target are blocked, and report nothing. Returns the sentence.
fn report_no_answer(node: &NodeContext) -> String {
    let sentence = node.backups.no_answer();
    let former = node.backups.last_check().and_then(|check| check.failure);
    if former.as_ref() != Some(&sentence) {
        tracing::error!("{sentence}");
    }

    if node.leads() {
        node.backups.fail_round(sentence.clone());
    }
    sentence
}

/// Returns when a probe was last written. Blocking.
fn probe(node: &NodeContext, recent: Option<Instant>) -> io::Result<Instant> {
    let target = node.backups.open_target()?;
    target.names()?;

    match recent {
        Some(at) => Ok(at),
        None => target.probe().map(|()| sys::clock::monotonic()),
    }
}
