//! ScheduleDestruction and CancelDestruction.

use common::reason::Reason;
use envelope::id::{KeyId, KeyVersion};
use ward_proto::admin::v1::{
    CancelDestructionRequest, CancelDestructionResponse, ScheduleDestructionRequest,
    ScheduleDestructionResponse,
};

use super::obstacles::Waiting;
use super::status;
use crate::api::error::ApiError;
use crate::api::key_lookup::{ResolvedKey, lookup};
use crate::api::keys::changes::KeyChange;
use crate::api::propose::OnConflict;
use crate::api::request::RequestContext;
use crate::api::{convert, key_peers};
use crate::crypto::USE_PRECISION_MS;
use crate::policy::Action;
use crate::state::commands::{
    AdvanceDestruction, Command, DestructionStep, KeyUse, ScheduleDestruction,
};
use crate::state::{DESTRUCTION_WAIT_MAX_S, DESTRUCTION_WAIT_MIN_S, Role};

pub(crate) async fn schedule(
    call: &RequestContext,
    request: ScheduleDestructionRequest,
) -> Result<ScheduleDestructionResponse, ApiError> {
    let node = &call.node;
    let version = request.key_version;
    let wait_s = request.wait_s;
    if !(node.destruction_wait_min_s..=DESTRUCTION_WAIT_MAX_S).contains(&wait_s) {
        return Err(ApiError::invalid(
            "the waiting period of a destruction has 7 to 30 days",
        ));
    }
    let named = node
        .replica
        .read(|index| lookup(index, request.key.as_ref()).map(|key| key.key_id));
    let (uses, evidence) = match named {
        Ok(key_id) if call.caller.role == Role::Operator => {
            tokio::join!(
                key_peers::uses(node, Some(key_id)),
                key_peers::evidence(node)
            )
        }
        Ok(_) | Err(_) => Default::default(),
    };
    let change = KeyChange {
        action: Action::ScheduleDestruction,
        key: request.key.as_ref(),
        version: (version != 0).then_some(KeyVersion(version)),
        on_conflict: OnConflict::Retry,
        revokes: false,
        command: |call: &RequestContext, found: &ResolvedKey| {
            let key_id = found.key_id;
            if !request.force {
                check_unused(call, key_id, version, &uses)?;
            }
            Ok(Command::ScheduleDestruction(ScheduleDestruction {
                key_id,
                version,
                wait_s,
            }))
        },
    };
    let (key, index) = change
        .execute(call, &request, request.write.as_ref())
        .await?;
    let key_id = KeyId::try_from(key.key_id.as_ref()).ok();
    let stored = node
        .replica
        .read(|index| index.destruction(key_id?, version).cloned());
    let mut destruction = node
        .replica
        .read(|index| status::of(index, stored.as_ref()?));
    if let Some(destruction) = &mut destruction
        && let Some(waiting) = stored.and_then(|it| Waiting::of(node, &it))
    {
        destruction.postponed = waiting.obstacles(&evidence);
    }
    Ok(ScheduleDestructionResponse {
        destruction,
        applied: convert::applied(index),
    })
}

/// Refuses a key or version that was used within the shortest waiting period.
fn check_unused(
    call: &RequestContext,
    key_id: KeyId,
    version: u32,
    uses: &[KeyUse],
) -> Result<(), ApiError> {
    let reported = uses
        .iter()
        .filter(|it| it.key_id == key_id && [0, it.version].contains(&version));
    let recorded_ms = call
        .node
        .replica
        .read(|index| index.last_use_ms(key_id, version));
    let used_ms = reported.map(|it| it.used_ms).fold(recorded_ms, u64::max);
    let now_ms = call.node.retention.clock.read().confirmed_ms(used_ms);
    let age_ms = now_ms.saturating_sub(used_ms);
    if used_ms == 0 || age_ms > u64::from(DESTRUCTION_WAIT_MIN_S) * 1_000 + USE_PRECISION_MS {
        return Ok(());
    }
    let message = format!(
        "it was used in the last 7 days, about {} hours ago; `ward audit tail` shows by whom. To \
         destroy it all the same, use --force",
        age_ms / USE_PRECISION_MS
    );
    Err(ApiError::new(Reason::Conflict, message))
}

/// Serves CancelDestruction. It succeeds also when the audit log cannot be written.
pub(crate) async fn cancel(
    call: &RequestContext,
    request: CancelDestructionRequest,
) -> Result<CancelDestructionResponse, ApiError> {
    let version = request.key_version;
    let change = KeyChange {
        action: Action::CancelDestruction,
        key: request.key.as_ref(),
        version: (version != 0).then_some(KeyVersion(version)),
        on_conflict: OnConflict::Retry,
        revokes: true,
        command: |_: &RequestContext, found: &ResolvedKey| {
            let key_id = found.key_id;
            let step = DestructionStep::Cancel;
            Ok(Command::AdvanceDestruction(AdvanceDestruction {
                key_id,
                version,
                step,
            }))
        },
    };
    let (_, index) = change
        .execute(call, &request, request.write.as_ref())
        .await?;
    let applied = convert::applied(index);
    Ok(CancelDestructionResponse { applied })
}
