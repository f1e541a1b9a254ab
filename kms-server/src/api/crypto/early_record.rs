//! Writes the audit record of new data keys while their read barrier is still under way, so that
//! the caller waits for the slower of the two instead of for both (ADR 0063).
//!
//! Only the record is early: it is what the leader's own state lets it expect. The request is
//! decided, and the key is used, behind the barrier. Where that leads to another record, a refusal
//! for instance, it follows the early one with the same `request_id`.

use std::pin::Pin;
use std::sync::atomic::{AtomicU64, Ordering};

use common::reason::Reason;
use ward_proto::v1::KeyRef;

use crate::api::error::ApiError;
use crate::api::key_lookup::{self, ResolvedKey};
use crate::api::request::RequestContext;
use crate::audit::{Audit, AuditRecord, DurableRecord, Outcome};
use crate::limits::{EARLY_RECORD_BARRIER_AGE_MAX, EARLY_RECORD_REQUESTS_MAX};
use crate::policy::{Action, RequestAttributes};
use crate::state::KeyUsage;

/// Whether an early record can shorten this call's wait.
pub(super) fn is_worthwhile(call: &RequestContext) -> bool {
    let node = &call.node;
    call.needs_own_barrier()
        && node.permits.in_flight() <= EARLY_RECORD_REQUESTS_MAX
        && node.replica.is_recent(EARLY_RECORD_BARRIER_AGE_MAX)
        // A follower may lack a change that was answered already.
        && node.leads()
}

/// The record that GenerateDataKey will have unless the cluster's state is newer than this node's.
/// `None` where the request may be refused.
pub(super) fn expect(
    call: &RequestContext,
    key: Option<&KeyRef>,
    attributes: RequestAttributes<'_>,
    begun: &AuditRecord,
) -> Option<Box<AuditRecord>> {
    let node = &call.node;
    let caller = &call.caller;
    let key = node.replica.read(|index| {
        let has_quota = index.quota_of(caller.role, caller.id.id()).is_some();
        let found = key_lookup::lookup(index, key).ok().filter(|_| !has_quota)?;
        ResolvedKey::of_primary(index, found)
    })?;
    key.usable_for_encryption(KeyUsage::EncryptDecrypt).ok()?;
    let mut record = AuditRecord {
        key_version: Some(key.version),
        ..begun.clone()
    };
    key_lookup::authorize_found(call, Action::GenerateDataKey, key, attributes, &mut record)
        .ok()?;
    Some(Box::new(record))
}

/// Awaits `decided` and writes `expected` at the same time. Returns the result with the proof that
/// its own record is durable.
///
/// # Errors
/// The request's own, or AUDIT_UNAVAILABLE.
pub(super) async fn finish<T>(
    call: &RequestContext,
    expected: Option<Box<AuditRecord>>,
    decided: Pin<&mut impl Future<Output = (AuditRecord, Result<T, ApiError>)>>,
) -> Result<(T, DurableRecord), ApiError> {
    let Some(mut expected) = expected else {
        let (record, made) = decided.await;
        return call.finish(record, made).await;
    };
    static NUMBERS: AtomicU64 = AtomicU64::new(1);
    let number = NUMBERS.fetch_add(1, Ordering::Relaxed);
    expected.request_id = format!("{}-{number}", expected.time_ms);
    let audit = &call.node.audit;
    let request_id = expected.request_id.clone();
    let written = audit.record((*expected).clone());
    let mut early = Unconfirmed(audit, Some(expected));
    let ((mut record, made), durable) = tokio::join!(decided, written);
    record.request_id = request_id;
    let is_recorded = early.1.take().is_some_and(|it| *it == record) && made.is_ok();
    count(is_recorded);
    if is_recorded {
        Ok((made?, durable?))
    } else {
        call.finish(record, made).await
    }
}

/// An early record whose barrier is under way. Dropped then, because the caller has given up or the
/// deadline has passed, it records that nothing was answered.
struct Unconfirmed<'a>(&'a Audit, Option<Box<AuditRecord>>);

impl Drop for Unconfirmed<'_> {
    fn drop(&mut self) {
        if let Some(mut record) = self.1.take() {
            record.outcome = Outcome::Failed;
            record.reason = Some(Reason::Deadline.to_string());
            self.0.record_without_waiting(record);
            count(false);
        }
    }
}

fn count(is_confirmed: bool) {
    let outcome = if is_confirmed {
        "confirmed"
    } else {
        "superseded"
    };
    metrics::counter!("ward_audit_early_records_total", "outcome" => outcome).increment(1);
}
