//! StartRewrap and CancelRewrap.

use ward_proto::admin::v1::{
    CancelRewrapRequest, CancelRewrapResponse, Rewrap, StartRewrapRequest, StartRewrapResponse,
};
use ward_proto::v1::{KeyRef, WriteOptions};

use super::messages;
use crate::api::error::ApiError;
use crate::api::key_lookup::{AuthorizedKey, ResolvedKey, authorize_key, record_reference};
use crate::api::propose::{OnConflict, WriteIntent, key_of, propose_recorded};
use crate::api::request::RequestContext;
use crate::api::{ApprovableRequest, convert};
use crate::audit::AuditRecord;
use crate::policy::{Action, RequestAttributes};
use crate::raft::ReadBarrier;
use crate::state::commands::{CancelRewrap, Command, StartRewrap};
use crate::state::{KeyUsage, REWRAP_RATE_MAX};

pub(crate) async fn start(
    call: &RequestContext,
    request: StartRewrapRequest,
) -> Result<StartRewrapResponse, ApiError> {
    if request.rate > REWRAP_RATE_MAX {
        let message = "a rate is at most 100 000 data keys a second";
        return Err(ApiError::invalid(message));
    }
    let rate = request.rate;
    let by = call.caller.id.to_string();
    let command = |key: &ResolvedKey| {
        // A key that wraps nothing, or cannot be used, has nothing to rewrap.
        key.usable(KeyUsage::EncryptDecrypt)?;
        Ok(Command::StartRewrap(StartRewrap {
            key_id: key.key_id,
            target: key.version.0,
            rate,
            by: by.clone(),
        }))
    };
    let of = (request.key.as_ref(), request.write.as_ref());
    let (rewrap, index) = propose_for_key(call, Action::StartRewrap, of, &request, command).await?;
    Ok(StartRewrapResponse {
        rewrap: Some(rewrap),
        applied: convert::applied(index),
    })
}

pub(crate) async fn cancel(
    call: &RequestContext,
    request: CancelRewrapRequest,
) -> Result<CancelRewrapResponse, ApiError> {
    let command = |key: &ResolvedKey| {
        let key_id = key.key_id;
        Ok(Command::CancelRewrap(CancelRewrap { key_id }))
    };
    let of = (request.key.as_ref(), request.write.as_ref());
    let (rewrap, index) =
        propose_for_key(call, Action::CancelRewrap, of, &request, command).await?;
    Ok(CancelRewrapResponse {
        rewrap: Some(rewrap),
        applied: convert::applied(index),
    })
}

/// Proposes the command for the key that was found and authorized, and returns the job as it is
/// afterwards.
async fn propose_for_key<M: ApprovableRequest>(
    call: &RequestContext,
    action: Action,
    (key, write): (Option<&KeyRef>, Option<&WriteOptions>),
    request: &M,
    command: impl Fn(&ResolvedKey) -> Result<Command, ApiError> + Sync,
) -> Result<(Rewrap, u64), ApiError> {
    let intent = WriteIntent::new(call, action.name(), request, write)?;
    let mut record = call.record(action.name(), "");
    record_reference(&mut record, key);
    let decide = |barrier: &ReadBarrier, record: &mut AuditRecord| {
        let AuthorizedKey {
            key: found,
            authorized,
        } = authorize_key(call, barrier, action, key, RequestAttributes::None, record)?;
        Ok((authorized, command(&found)?))
    };
    let made = propose_recorded(call, &intent, OnConflict::Retry, &mut record, decide).await;
    let made = made.and_then(|made| {
        let key_id = key_of(&made.outcome)?;
        let message = call.node.replica.read(|index| {
            let job = index.rewrap(&key_id)?;
            Some(messages::rewrap(index, job))
        });
        let message =
            message.ok_or_else(|| ApiError::internal("a job that was written does not exist"))?;
        Ok((message, made.index))
    });
    Ok(call.finish(record, made).await?.0)
}
