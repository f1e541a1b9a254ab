//! Applies `backup::guard` to requests: before every rewrap, and before and after every write.

use std::sync::Arc;
use std::time::Duration;

use common::backup_warning::{BACKUP_WARNING_METADATA, BackupWarning};
use common::error_detail::ErrorDetail;
use common::reason::Reason;
use futures::FutureExt;
use sys::log::{Line, REPEATED_LINE_PERIOD, Repeats};
use tokio::time::{sleep, timeout};
use tonic::Response;
use tonic::metadata::MetadataValue;

use crate::api::backup_schedule::{check_target, fault, is_leader_failing, policy};
use crate::api::context::NodeContext;
use crate::api::error::ApiError;
use crate::api::key_lookup::ResolvedKey;
use crate::api::request::RequestContext;
use crate::backup::guard::{BackupPolicy, Change, Material};
use crate::raft::Applied;
use crate::state::{Index, Proposal, RecordId};

/// Checks that data may move to this version: a restore must not lose what it could open before.
///
/// # Errors
/// UNAVAILABLE.
pub(crate) fn check_rewrap(node: &NodeContext, to: &ResolvedKey) -> Result<(), ApiError> {
    let version = RecordId::KeyVersion(to.key_id, to.version.0);
    if node.replica.is_saved(&version) || !policy(node).demands_backup(Change::Rewrap) {
        return Ok(());
    }

    if is_leader_failing(node) {
        return Err(backups_failing(REWRAP_REFUSED));
    }
    let message = "no backup has the key's newest version yet; try again";
    Err(ApiError::new(Reason::Unavailable, message))
}

/// As [`check_rewrap`], but waits for a backup that is under way: clients do not repeat single
/// items of a batch.
///
/// # Errors
/// UNAVAILABLE.
pub(crate) async fn admit_rewrap(node: &NodeContext, to: &ResolvedKey) -> Result<(), ApiError> {
    let began = sys::clock::monotonic();
    loop {
        let checked = check_rewrap(node, to);
        if checked.is_ok() || is_leader_failing(node) || began.elapsed() >= WAIT_MAX {
            return checked;
        }
        sleep(POLL_INTERVAL).await;
    }
}

/// With `refuse_unsaved_keys`, refuses key material unless a backup can be written now.
///
/// # Errors
/// UNAVAILABLE.
pub(crate) async fn admit_write(
    call: &RequestContext,
    proposal: &Proposal,
) -> Result<(), ApiError> {
    let node = &call.node;
    let policy = policy(node);
    // No write needs more than a creation, so this spares the trial.
    if !policy.demands_backup(Change::Creation) {
        return Ok(());
    }

    let role = call.caller.role;
    let change = node
        .replica
        .read(|index| Change::of_proposal(index, proposal, role));
    if !change.is_some_and(|change| policy.demands_backup(change)) {
        return Ok(());
    }

    match timeout(WAIT_MAX, can_save(node)).await {
        Ok(true) => Ok(()),
        Ok(false) => Err(backups_failing(WRITE_REFUSED)),
        Err(_) => Err(ApiError::new(Reason::Unavailable, WRITE_REFUSED)),
    }
}

/// Whether a backup would have a version that the leader makes by itself; true without a schedule.
pub(crate) async fn is_target_ready(node: &Arc<NodeContext>) -> bool {
    // The lost changes may have used its number.
    if node.backups.rollback().is_some() {
        return false;
    }
    policy(node) == BackupPolicy::Unscheduled || (save_all(node).await && can_save(node).await)
}

/// The target may have failed, or come back, since the job's last round.
async fn can_save(node: &Arc<NodeContext>) -> bool {
    if fault(node).is_some() && !save_all(node).await {
        return false;
    }

    let probe_age_max = if node.backups.has_store() {
        STORE_PROBE_AGE_MAX
    } else {
        Duration::ZERO
    };
    check_target(node, probe_age_max).await
}

/// Notes for [`respond`] that a write, or the one that it repeats, has made key material.
pub(crate) fn record_write(call: &RequestContext, applied: &Applied) {
    if let Some(material) = Material::of(&applied.outcome) {
        call.material.get_or_init(|| (material, applied.index));
        call.node.backups.save_soon();
    }
}

/// The response to a write, with a warning if it has made key material that no backup has.
pub(crate) async fn respond<T>(call: &RequestContext, message: T) -> Response<T> {
    let warning = wait_for_backup(call).boxed().await;

    let mut response = Response::new(message);
    if let Some(warning) = warning {
        let name = MetadataValue::from_static(warning.as_str());
        response
            .metadata_mut()
            .insert(BACKUP_WARNING_METADATA, name);
    }
    response
}

async fn wait_for_backup(call: &RequestContext) -> Option<BackupWarning> {
    static WARNED: Repeats<()> = Repeats::new(1, REPEATED_LINE_PERIOD);

    let node = &call.node;
    let &(material, written) = call.material.get()?;
    let policy = policy(node);
    if policy == BackupPolicy::Unscheduled {
        return None;
    }

    // An increment for each key of a large import would make that slow, and fill the target.
    let shares_increment = material == Material::Keys
        && policy == BackupPolicy::Warn
        && node.backups.series().add(sys::clock::monotonic()) > SERIES_WAITS_MAX;
    let is_late = if shares_increment {
        node.backups.round_duration() >= WAIT_MAX
    } else {
        let is_saved = |index: &Index| index.saved_through().is_some_and(|it| it.index >= written);
        let saved = timeout(WAIT_MAX, save_until(node, is_saved)).await;
        if material == Material::Keys {
            node.backups.series().extend(sys::clock::monotonic());
        }
        if saved == Ok(true) {
            return None;
        }
        true
    };

    let warning = fault(node).or(is_late.then_some(BackupWarning::TargetSlow))?;
    if let Some(Line { left_out }) = WARNED.next(()) {
        tracing::warn!(left_out, "{warning}");
    }
    Some(warning)
}

/// Delays the response to a step of the authority's rotation until a backup has it. It never
/// fails: the rotation may answer an incident.
pub(crate) async fn wait_saved<T>(call: &RequestContext, response: T) -> Result<T, ApiError> {
    let node = &call.node;
    let is_scheduled = policy(node) != BackupPolicy::Unscheduled;
    if is_scheduled && timeout(WAIT_MAX, save_all(node)).await != Ok(true) {
        tracing::warn!("a change of the certificate authority is in use before a backup has it");
    }
    Ok(response)
}

/// Checks that a backup can be written now, for what is acknowledged only once one has it.
///
/// # Errors
/// UNAVAILABLE.
pub(crate) async fn require_target(node: &Arc<NodeContext>) -> Result<(), ApiError> {
    if policy(node) == BackupPolicy::Unscheduled {
        return Err(backups_failing(KMIP_UNSCHEDULED));
    }

    // The last attempt's result is enough: the write is followed by another.
    if fault(node).is_none() {
        return Ok(());
    }
    match timeout(WAIT_MAX, can_save(node)).await {
        Ok(true) => Ok(()),
        Ok(false) => Err(backups_failing(KMIP_REFUSED)),
        Err(_) => Err(ApiError::new(Reason::Unavailable, KMIP_REFUSED)),
    }
}

/// Waits until a backup has every change up to now.
///
/// # Errors
/// UNAVAILABLE. The changes remain, and a repetition of their request waits again.
pub(crate) async fn require_saved(node: &NodeContext) -> Result<(), ApiError> {
    let changes = node.replica.read(Index::changes);
    let is_saved = |index: &Index| index.ever_saved_changes() >= changes;

    if timeout(WAIT_MAX, save_until(node, is_saved)).await == Ok(true) {
        return Ok(());
    }
    let message = "it is stored, but no backup has it yet; see `ward cluster status`";
    Err(ApiError::new(Reason::Unavailable, message))
}

/// Waits a moment for a backup of every change up to now, unless none can be expected.
pub(crate) async fn try_saving(node: &NodeContext) {
    if fault(node).is_none() && timeout(WAIT_MAX, save_all(node)).await != Ok(true) {
        tracing::warn!("a change of KMIP is answered before a backup has it");
    }
}

/// Forces an increment, and returns whether a backup then has every change up to now.
async fn save_all(node: &NodeContext) -> bool {
    let changes = node.replica.read(Index::changes);
    let is_saved = |index: &Index| {
        index
            .saved_through()
            .is_some_and(|it| it.changes >= changes)
    };
    save_until(node, is_saved).await
}

async fn save_until(node: &NodeContext, is_saved: impl Fn(&Index) -> bool + Copy) -> bool {
    // The first round may have begun before the change.
    for _ in 0..2 {
        if node.backups.schedule.is_some() && !node.replica.read(is_saved) {
            node.backups.force_round().await;
        }
    }
    node.replica.read(is_saved)
}

fn backups_failing(message: &str) -> ApiError {
    ApiError::new(Reason::Unavailable, message).with_detail(ErrorDetail::BackupsFailing)
}

/// Clients repeat a request after three seconds. `ward` waits the rest of five seconds itself.
const WAIT_MAX: Duration = Duration::from_secs(2);
const POLL_INTERVAL: Duration = Duration::from_millis(50);
/// Object Lock retains each probe.
const STORE_PROBE_AGE_MAX: Duration = Duration::from_mins(1);
/// How many new keys of a series wait for their backup.
const SERIES_WAITS_MAX: u32 = 8;

const REWRAP_REFUSED: &str = "scheduled backups fail, and no backup is known to have the key's \
    newest version; keep the ciphertext, and try again after an operator has repaired them \
    (`ward cluster status`) or has run `ward backup save`";
const WRITE_REFUSED: &str = "no backup can be written now, and refuse_unsaved_keys is set; try \
    again after the target is repaired (`ward cluster status`). Operators can still rotate keys \
    and secrets";
const KMIP_UNSCHEDULED: &str = "a key is stored only if a backup can have it; add [backup] to the \
    node.toml of every node";
const KMIP_REFUSED: &str = "a key is stored only if a backup can have it, and none can be written \
    now; `ward cluster status` says why";
