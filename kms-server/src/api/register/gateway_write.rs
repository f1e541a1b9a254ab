//! Passes a core gateway's change of the register to the leader, which authorizes and records it.

use common::register::ArchiveLocation;
use envelope::id::ArchiveId;

use super::guards::{check_approved, check_hold, check_loss_approved};
use super::placeholders::is_replacement;
use crate::api::error::ApiError;
use crate::api::forward;
use crate::api::forwarded_write::{ForwardedCaller, ForwardedWrite};
use crate::api::propose::{OnConflict, WriteIntent, execute, propose};
use crate::api::request::RequestContext;
use crate::audit::AuditRecord;
use crate::policy::Action;
use crate::state::commands::{AdoptArchive, Command, ReleaseHolds, ReportArchiveEnd};

/// Returns the index of the write once this node has applied it.
pub(crate) async fn send(call: &RequestContext, command: Command) -> Result<u64, ApiError> {
    let caller = ForwardedCaller::of(&call.caller, call.peer);
    let write = ForwardedWrite::ChangeRegister(caller, Box::new(command));
    let (_, index) = forward::to_leader(&call.node, write).await?;
    call.wait_applied(index).await?;
    Ok(index)
}

/// Executes it, on the leader. The member that forwards it has put the caller's id into it.
///
/// # Errors
/// DENIED for callers that are not core gateways; APPROVAL_REQUIRED for a release where operators
/// need an approval.
pub(crate) async fn on_leader(call: &RequestContext, command: Command) -> Result<u64, ApiError> {
    let mut record = record_of(call, &command)?;
    let intent = WriteIntent::repeatable();
    let decide = |_barrier: &_| {
        let authorized = call.authorize_on_cluster(Action::ReportArchive)?;
        if let Command::SetHold(set) = &command {
            check_hold(call, &set.0)?;
        } else if let Command::AdoptArchive(adoption) = &command {
            check_loss_approved(call, adoption)?;
        } else if let Command::ReleaseHolds(release) = &command
            && !is_replacement(call, release)
        {
            check_approved(call, Action::ReleaseHold)?;
        }
        Ok((authorized, command.clone()))
    };

    // A census arrives every minute, and an end more often. Only refusals are recorded.
    let is_routine = matches!(command, Command::ReportAdoptedArchive(_))
        || matches!(&command, Command::ReportArchiveEnd(end) if end.continued_copies.is_empty());
    if is_routine {
        return match propose(call, &intent, OnConflict::Retry, &mut record, decide).await {
            Ok(made) => Ok(made.index),
            Err(refused) => Ok(call.finish(record, Err(refused)).await?.0),
        };
    }
    let made = execute(call, &intent, OnConflict::Refuse, record, decide).await?;
    Ok(made.index)
}

#[expect(
    clippy::wildcard_enum_match_arm,
    reason = "all other commands are refused"
)]
fn record_of(call: &RequestContext, command: &Command) -> Result<AuditRecord, ApiError> {
    let gateway_id = call.caller.id.id();
    let id = ArchiveId::from_bytes;
    let (action, resource, order) = match command {
        Command::SetHold(set) => {
            let hold = &set.0;
            let order = format!("case={:?} by={}", hold.id.case, hold.by);
            ("SetHold", hold.id.device.as_str(), order)
        }
        Command::ReleaseHolds(ReleaseHolds(ids)) if ids.len() == 1 => {
            let order = format!("case={:?}", ids[0].case);
            ("ReleaseHold", ids[0].device.as_str(), order)
        }
        Command::RegisterArchive(register) => {
            let order = register
                .location
                .as_ref()
                .map_or_else(|| "archive none".to_owned(), describe);
            ("ReportWrittenArchive", gateway_id, order)
        }
        Command::AdoptArchive(adopt) => {
            ("AdoptArchive", gateway_id, describe_adoption(call, adopt))
        }
        Command::ReportAdoptedArchive(report) => {
            let order = format!("archive {}", id(report.archive_id));
            ("ReportArchive", gateway_id, order)
        }
        Command::ReportArchiveEnd(end) => ("ReportArchiveEnd", gateway_id, describe_end(end)),
        Command::SetSchedule(set) => {
            let order = format!(
                "archive {} retention {}",
                id(set.archive_id),
                set.next.schedule
            );
            ("ReportRetention", gateway_id, order)
        }
        _ => return Err(ApiError::internal("a gateway cannot make this change")),
    };

    let mut record = call.record(action, resource);
    record.order = Some(order);
    Ok(record)
}

fn describe(location: &ArchiveLocation) -> String {
    let id = ArchiveId::from_bytes(location.archive_id);
    format!("archive {id} store={:?}", location.store)
}

fn describe_end(end: &ReportArchiveEnd) -> String {
    let id = |id: &[u8; 16]| ArchiveId::from_bytes(*id).to_string();
    let copies: Vec<_> = end
        .continued_copies
        .iter()
        .take(COPIES_SHOWN)
        .map(id)
        .collect();
    format!(
        "archive {} continues={}",
        id(&end.archive_id),
        copies.join(",")
    )
}

fn describe_adoption(call: &RequestContext, adoption: &AdoptArchive) -> String {
    let order = describe(&adoption.location);
    let Some(lacking) = adoption.accepted_loss else {
        return order;
    };

    let archive_id = adoption.location.archive_id;
    let known = call
        .node
        .replica
        .read(|index| index.archive_location(archive_id));
    format!(
        "{order} accept_loss lost_ledger_entries={lacking} former_store={:?}",
        known.store
    )
}

/// A gateway has fewer archives in its life.
const COPIES_SHOWN: usize = 32;
