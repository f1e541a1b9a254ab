//! Batch and UseKeys: many uses of keys in one request or on one stream. Each is authorized,
//! executed and recorded by itself.
//!
//! The uses run concurrently. Those of a batch pass one read barrier; on a stream they share
//! barriers as requests do that arrive at the same time. One sync covers their audit records.

use std::pin::Pin;
use std::sync::Arc;

use common::reason::Reason;
use futures::future::{BoxFuture, TryFutureExt, join_all};
use futures::stream::{Stream, StreamExt};
use prost::Message;
use tonic::{Request, Response, Status, Streaming};
use ward_proto::v1::batch_item::Use;
use ward_proto::v1::batch_result::Result as Made;
use ward_proto::v1::batch_service_server::BatchService;
use ward_proto::v1::{
    BatchItem, BatchRefusal, BatchRequest, BatchResponse, BatchResult, UseKeysRequest,
    UseKeysResponse,
};

use super::{PendingResponse, data_keys, decrypt, encrypt, re_encrypt, signatures};
use crate::api::context::Api;
use crate::api::error::ApiError;
use crate::api::request::{RequestContext, count_response};
use crate::api::{convert, refusals};
use crate::limits::{REQUEST_BYTES_MAX, USES_PER_STREAM_MAX};
use net::limiter::LimitReached;

#[tonic::async_trait]
impl BatchService for Api {
    async fn batch(
        &self,
        request: Request<BatchRequest>,
    ) -> Result<Response<BatchResponse>, Status> {
        let mut call = RequestContext::begin(&self.node, &request)?;
        Ok(Response::new(batch(&mut call, request.into_inner()).await?))
    }

    type UseKeysStream = UseStream;

    async fn use_keys(
        &self,
        request: Request<Streaming<UseKeysRequest>>,
    ) -> Result<Response<UseStream>, Status> {
        let call = RequestContext::begin(&self.node, &request)?;
        Ok(Response::new(use_keys(call, request.into_inner())?))
    }
}

async fn batch(
    call: &mut RequestContext,
    request: BatchRequest,
) -> Result<BatchResponse, ApiError> {
    check(&request.items)?;
    call.share_barrier().await;
    let call = &*call;
    let pending = join_all(request.items.into_iter().map(|item| serve(call, item))).await;
    // Released together, after the last audit record is durable.
    let release = |pending: Result<PendingResponse<Made>, ApiError>| pending?.release(call);
    let made: Vec<_> = pending.into_iter().map(release).collect();
    if let Some(failure) = common_refusal(&made) {
        return Err(failure.clone());
    }
    let results = made.into_iter().map(|made| BatchResult {
        result: Some(made.unwrap_or_else(refused)),
    });
    Ok(BatchResponse {
        results: results.collect(),
        applied: convert::applied(call.node.replica.applied_index()),
    })
}

/// The result of an item that failed.
fn refused(failure: ApiError) -> Made {
    Made::Refused(BatchRefusal {
        reason: failure.reason.to_string(),
        message: failure.message,
        detail: failure.detail.map(|it| it.to_string()).unwrap_or_default(),
        retry_after_ms: failure.retry_after.map_or(0, |wait| {
            u64::try_from(wait.as_millis()).unwrap_or(u64::MAX)
        }),
    })
}

/// Refuses a request beyond the limits.
fn check(items: &[BatchItem]) -> Result<(), ApiError> {
    if items.is_empty() || items.len() > ITEMS_MAX {
        return Err(ApiError::invalid(
            "a batch has 1 to 256 items; send several",
        ));
    }
    let data_keys: u64 = items.iter().map(data_keys).sum();
    if data_keys > DATA_KEYS_MAX {
        let message = "a batch has at most 1 000 data keys in all; send several";
        return Err(ApiError::invalid(message));
    }
    Ok(())
}

fn data_keys(item: &BatchItem) -> u64 {
    let requested = |count: u32| u64::from(count.max(1));
    match &item.r#use {
        Some(Use::GenerateDataKey(request)) => requested(request.count),
        Some(Use::GenerateDataKeyWithoutPlaintext(request)) => requested(request.count),
        Some(
            Use::Encrypt(_)
            | Use::Decrypt(_)
            | Use::ReEncrypt(_)
            | Use::UnwrapDataKey(_)
            | Use::Sign(_)
            | Use::Verify(_)
            | Use::GenerateMac(_)
            | Use::VerifyMac(_)
            | Use::GenerateRandom(_),
        )
        | None => 0,
    }
}

/// The refusal of the whole batch, if all items failed for the same reason, and another node or a
/// later attempt may succeed.
fn common_refusal(made: &[Result<Made, ApiError>]) -> Option<&ApiError> {
    let first = made.first()?.as_ref().err()?;
    let same = |made: &Result<Made, ApiError>| {
        made.as_ref()
            .is_err_and(|failure| failure.reason == first.reason)
    };
    let elsewhere = first.reason.may_pass() || first.reason == Reason::Quota;
    (elsewhere && made.iter().all(same)).then_some(first)
}

/// An item that is being executed. Boxed: each would otherwise be as large as the largest, and be
/// copied with it.
type Serving<'a> = BoxFuture<'a, Result<PendingResponse<Made>, ApiError>>;

/// Executes one item, up to the last check.
fn serve(call: &RequestContext, item: BatchItem) -> Serving<'_> {
    let Some(usage) = item.r#use else {
        let empty = ApiError::invalid("an item is empty; set its operation");
        return Box::pin(std::future::ready(Err(empty)));
    };
    match usage {
        Use::Encrypt(it) => boxed(encrypt(call, it), Made::Encrypt),
        Use::Decrypt(it) => boxed(decrypt(call, it), Made::Decrypt),
        Use::ReEncrypt(it) => boxed(re_encrypt(call, it), Made::ReEncrypt),
        Use::GenerateDataKey(it) => boxed(
            data_keys::generate_data_key(call, it),
            Made::GenerateDataKey,
        ),
        Use::GenerateDataKeyWithoutPlaintext(it) => boxed(
            data_keys::generate_wrapped(call, it),
            Made::GenerateDataKeyWithoutPlaintext,
        ),
        Use::UnwrapDataKey(it) => boxed(data_keys::unwrap_data_key(call, it), Made::UnwrapDataKey),
        Use::Sign(it) => boxed(signatures::sign(call, it), Made::Sign),
        Use::Verify(it) => boxed(signatures::verify(call, it), Made::Verify),
        Use::GenerateMac(it) => boxed(signatures::generate_mac(call, it), Made::GenerateMac),
        Use::VerifyMac(it) => boxed(signatures::verify_mac(call, it), Made::VerifyMac),
        Use::GenerateRandom(it) => {
            boxed(data_keys::generate_random(call, it), Made::GenerateRandom)
        }
    }
}

fn boxed<'a, T: 'a>(
    handler: impl Future<Output = Result<PendingResponse<T>, ApiError>> + Send + 'a,
    made: fn(T) -> Made,
) -> Serving<'a> {
    Box::pin(handler.map_ok(move |pending| pending.map(made)))
}

const ITEMS_MAX: usize = 256;
const DATA_KEYS_MAX: u64 = 1_000;

type UseStream = Pin<Box<dyn Stream<Item = Result<UseKeysResponse, Status>> + Send>>;

/// Serves UseKeys. The stream ends when the client ends its side, when the node stops, and when the
/// caller's identity ends. Uses that were read before get their responses.
fn use_keys<S>(call: RequestContext, requests: S) -> Result<UseStream, ApiError>
where
    S: Stream<Item = Result<UseKeysRequest, Status>> + Send + 'static,
{
    let permit = call.node.use_streams.try_acquire(call.audit_name());
    let permit = permit.map_err(stream_refusal)?;
    let call = Arc::new(call);
    let stop = call.node.draining.clone().cancelled_owned();
    let responses = requests.take_until(stop).map(move |request| {
        let call = Arc::clone(&call);
        async move { respond(&call, request?).await }
    });
    let responses = responses.buffer_unordered(USES_PER_STREAM_MAX);
    let responses = responses.map(move |response| {
        let _until_the_stream_ends = &permit;
        response
    });
    Ok(responses.boxed())
}

/// The refusal of a stream over the limit.
fn stream_refusal(full: LimitReached) -> ApiError {
    match full {
        LimitReached::Own => ApiError::new(
            Reason::Quota,
            "this identity has reached its limit of streams on this node; end one",
        ),
        LimitReached::All => ApiError::new(
            Reason::Overloaded,
            "this node has reached its limit of streams; use another node",
        ),
    }
}

/// Executes one use and returns its response.
///
/// # Errors
/// When the caller's identity has ended, which ends the stream.
async fn respond(
    call: &RequestContext,
    request: UseKeysRequest,
) -> Result<UseKeysResponse, Status> {
    refusals::check_recorded(call, "UseKeys").await?;
    let began = sys::clock::monotonic();
    let item = request.item.unwrap_or_default();
    let verb = item.r#use.as_ref().map(verb_name);
    let made = serve_in_limits(call, item).await;
    if let Some(verb) = verb {
        let reason = made.as_ref().err().map(|failure| failure.reason);
        count_response(verb, reason.map_or("OK", Reason::as_str), began);
    }
    let result = made.unwrap_or_else(refused);
    Ok(UseKeysResponse {
        number: request.number,
        result: Some(BatchResult {
            result: Some(result),
        }),
        applied: convert::applied(call.node.replica.applied_index()),
    })
}

/// As a request by itself: with the same limits, deadline and last check.
async fn serve_in_limits(call: &RequestContext, item: BatchItem) -> Result<Made, ApiError> {
    call.node.rate.check(&call.caller.spki_sha256)?;
    if item.encoded_len() > REQUEST_BYTES_MAX {
        return Err(ApiError::invalid(
            "a use has at most 128 KiB, as a request by itself; make it smaller",
        ));
    }
    let _permit = call.node.permits.take()?;
    call.node.check_manual_seal()?;
    if call.node.crypto.is_sealed() {
        let message = "this node is sealed: it lacks the root key; ask another node";
        return Err(ApiError::new(Reason::Sealed, message));
    }
    let pending = tokio::time::timeout(call.node.request_deadline(), serve(call, item));
    let pending = pending.await.map_err(|_elapsed| {
        let message = "no answer in time; ask again";
        ApiError::new(Reason::Deadline, message)
    })?;
    pending?.release(call)
}

/// As the table of verbs has it, for the metrics.
fn verb_name(usage: &Use) -> &'static str {
    match usage {
        Use::Encrypt(_) => "Encrypt",
        Use::Decrypt(_) => "Decrypt",
        Use::ReEncrypt(_) => "ReEncrypt",
        Use::GenerateDataKey(_) => "GenerateDataKey",
        Use::GenerateDataKeyWithoutPlaintext(_) => "GenerateDataKeyWithoutPlaintext",
        Use::UnwrapDataKey(_) => "UnwrapDataKey",
        Use::Sign(_) => "Sign",
        Use::Verify(_) => "Verify",
        Use::GenerateMac(_) => "GenerateMac",
        Use::VerifyMac(_) => "VerifyMac",
        Use::GenerateRandom(_) => "GenerateRandom",
    }
}

#[cfg(test)]
mod tests {
    use ward_proto::v1::VerifyResponse;

    use super::*;

    #[test]
    fn a_batch_is_refused_only_if_another_attempt_may_serve_all_items() {
        let refused = |reason| Err(ApiError::new(reason, "x"));
        let done = || Ok(Made::Verify(VerifyResponse::default()));
        let is_refused = |made: &[Result<Made, ApiError>]| common_refusal(made).is_some();
        assert!(is_refused(&[
            refused(Reason::NoQuorum),
            refused(Reason::NoQuorum)
        ]));
        assert!(is_refused(&[
            refused(Reason::Quota),
            refused(Reason::Quota)
        ]));
        assert!(!is_refused(&[refused(Reason::NoQuorum), done()]));
        assert!(!is_refused(&[done(), refused(Reason::NoQuorum)]));
        assert!(!is_refused(&[
            refused(Reason::KeyDisabled),
            refused(Reason::KeyDisabled)
        ]));
    }
}
