//! A verb's request on its way: options, then one node after the other until one answers, a refusal
//! is final, or the deadline passes.
//!
//! Every request may be sent twice: reads change nothing, and a write carries one idempotency key
//! for all its attempts.

use std::error::Error as StdError;
use std::pin::pin;
use std::sync::atomic::Ordering;
use std::sync::{Arc, OnceLock};
use std::time::{Duration, Instant};

use bytes::Bytes;
use common::error::Error;
use common::generation::Generation;
use common::reason::Reason;
use futures::future::BoxFuture;
use net::identity::Identity;
use prost::Message;
use ring::rand::{SecureRandom, SystemRandom};
use tokio::time::{sleep, timeout};
use tonic::transport::Channel;
use tonic::{Request, Response, Status};
use ward_proto::{Rpc, v1};

use super::generation::{SeenGeneration, request_in};
use super::nodes::{Route, Target, unary, unary_encoded};
use super::status::{AttemptFailure, RetryTarget};
use super::{Client, Inner};
use crate::limits::{ATTEMPT_MAX, GENERATION_STORE_MAX, LEADER_HOPS_MAX, ROUTE_WAIT};
use crate::model::malformed_answer;

/// One attempt: where to, and for how long.
pub(super) struct Attempt {
    pub(super) channel: Channel,
    /// Names the connection among all of this process.
    pub(super) connection: u64,
    /// The newest one that was seen before this attempt.
    pub(super) generation: Generation,
    seen: Arc<SeenGeneration>,
    time: Duration,
}

impl Attempt {
    /// Sends a request, and refuses an answer of a former generation.
    pub(super) async fn send<R: Rpc>(self, request: R) -> Result<Response<R::Response>, Status> {
        let request = self.request(request);
        let response = unary(self.channel, request).await?;
        self.seen.accept_applied(R::applied(response.get_ref()))?;
        Ok(response)
    }

    /// A request with the time that is left, so that the node gives up when this side does.
    fn request<T>(&self, message: T) -> Request<T> {
        let mut request = request_in(self.generation, message);
        request.set_timeout(self.time);
        request
    }
}

impl Client {
    /// Sends the request of a verb until it is answered. Verbs leave `write` and `read` empty: both
    /// are set here.
    pub(crate) async fn call<R: Rpc>(&self, request: R) -> Result<R::Response, Error> {
        // Operators' services are served by the leader alone.
        let route = if R::PATH.starts_with("/ward.admin.") {
            Route::Leader
        } else if R::PATH == <v1::GetRouteTableRequest as Rpc>::PATH {
            Route::LongPoll
        } else {
            Route::AnyNode
        };

        let mut request = self.inner.with_options(request)?;
        if let Some(Some(write)) = request.write_options() {
            write.allow_lockout = self.allows_lockout;
            write.include_devices.clone_from(&self.included.device_ids);
            write.include_count = self.included.count;
        }
        let request = request.encode_to_vec();

        let accepted = OnceLock::new();
        let accept = |answer: Response<Bytes>| {
            let (metadata, encoded, _) = answer.into_parts();
            let response = R::Response::decode(encoded).map_err(|_| {
                Status::internal(
                    "the response cannot be decoded; is the node older than this client?",
                )
            })?;
            let applied = R::applied(&response);
            self.inner.generation.accept_applied(applied)?;
            self.inner.observe(applied);
            self.record_warning(&metadata);
            accepted.get_or_init(|| response);
            Ok(())
        };
        self.inner
            .call_encoded(route, R::PATH, request.into(), &accept)
            .await?;
        accepted
            .into_inner()
            .ok_or_else(|| malformed_answer("body"))
    }
}

impl Inner {
    /// What is the same for all verbs, as one function: it would otherwise be compiled for each of
    /// them, in every program that uses them. An attempt fails if `accept` refuses its response.
    fn call_encoded<'a>(
        &'a self,
        route: Route,
        path: &'static str,
        request: Bytes,
        accept: &'a (dyn Fn(Response<Bytes>) -> Result<(), Status> + Sync),
    ) -> BoxFuture<'a, Result<(), Error>> {
        Box::pin(self.retry(route, move |attempt: Attempt| {
            let request = attempt.request(request.clone());
            let sent = unary_encoded(attempt.channel, path, request);
            async move { accept(sent.await?).map(Response::new) }
        }))
    }

    /// Gives a write its idempotency key, and lets a read wait for what this client has seen.
    pub(super) fn with_options<R: Rpc>(&self, mut request: R) -> Result<R, Error> {
        if let Some(write) = request.write_options() {
            *write = Some(v1::WriteOptions {
                idempotency_key: random_key()?.to_vec().into(),
                ..v1::WriteOptions::default()
            });
        }
        if let Some(read) = request.read_options() {
            *read = Some(v1::ReadOptions {
                min_index: self.seen_index.load(Ordering::Acquire),
            });
        }
        Ok(request)
    }

    /// Makes attempts with `send` until one is answered. An expired certificate is renewed first.
    pub(super) async fn retry<T, F, Sent>(&self, route: Route, send: F) -> Result<T, Error>
    where
        F: Fn(Attempt) -> Sent,
        Sent: Future<Output = Result<Response<T>, Status>>,
    {
        let end = sys::clock::monotonic() + self.deadline + self.extra_time(route);
        // A certificate that another process has stored in the folder may have expired as well.
        for _ in 0..RENEWALS_PER_CALL {
            let used = self.nodes.identity();
            match self.retry_until(route, end, &send).await {
                Err(refused) if refused.reason() == Reason::CertificateExpired => {
                    self.renew_after(refused, &used, end).await?;
                }
                result => return result,
            }
        }
        self.retry_until(route, end, &send).await
    }

    /// Renews this client's certificate where that is what was refused.
    pub(super) async fn renew_after(
        &self,
        refused: Error,
        used: &Arc<Identity>,
        end: Instant,
    ) -> Result<(), Error> {
        let present = self.nodes.identity();
        // If this certificate was replaced before, the node's has expired.
        let is_expired = |expired: &Arc<Identity>| {
            self.may_renew() && (Arc::ptr_eq(expired, used) || Arc::ptr_eq(expired, &present))
        };
        let Some(with) = self.nodes.last_expired().filter(is_expired) else {
            return Err(refused);
        };
        let Err(error) = self.renew_unless_replaced(&with, end).await else {
            return Ok(());
        };
        if self.nodes.identity().certificate() != with.certificate() {
            tracing::warn!(reason = %error.reason(), "the renewed certificate is used, but not stored: {error}");
            return Ok(());
        }
        // Why it cannot be renewed explains more than "expired": a replaced identity, or no quorum.
        Err(error)
    }

    /// As [`Self::retry`], until `end` and without renewing the certificate.
    pub(super) async fn retry_until<T, F, Sent>(
        &self,
        route: Route,
        end: Instant,
        send: &F,
    ) -> Result<T, Error>
    where
        F: Fn(Attempt) -> Sent,
        Sent: Future<Output = Result<Response<T>, Status>>,
    {
        let mut backoff = self.nodes.pace().backoff();
        let mut previous = None;
        loop {
            let failure = match self.round(route, end, send).await {
                Ok(answer) => {
                    self.refresh_when_due();
                    if let Some(storing) = self.generation.store_if_new() {
                        // The program may end after this call.
                        drop(timeout(GENERATION_STORE_MAX, storing).await);
                    }
                    return Ok(answer);
                }
                Err(failure) => failure,
            };
            let reloaded = self.reload().await;
            match failure.remedy {
                RetryTarget::None => return Err(failure.error),
                // No node expects that waiting helps.
                RetryTarget::OtherNodeOnly if !reloaded => return Err(failure.error),
                RetryTarget::OtherNodeOnly | RetryTarget::Elsewhere | RetryTarget::Leader(_) => {}
            }
            let pause = backoff.next();
            if remaining(end) <= pause {
                return Err(at_deadline(previous, failure).error);
            }
            previous = Some(failure);
            sleep(pause).await;
        }
    }

    /// Tries each node once; follows the leader's address where a node answers with it.
    async fn round<T, F, Sent>(
        &self,
        route: Route,
        end: Instant,
        send: &F,
    ) -> Result<T, AttemptFailure>
    where
        F: Fn(Attempt) -> Sent,
        Sent: Future<Output = Result<Response<T>, Status>>,
    {
        // The next one to try is last.
        let mut targets = self.nodes.targets(route);
        targets.reverse();
        let mut reported = self.no_target();
        let mut hops_left = LEADER_HOPS_MAX;
        let known = targets.len();
        let mut unreachable = 0;
        while let Some(first) = targets.pop() {
            let (leader, result) = self.hedged_attempt(&first, route, end, send).await;
            let target = leader.unwrap_or(first);
            let failure = match result {
                Ok(answer) => {
                    self.nodes.succeeded(&target, route);
                    return Ok(answer);
                }
                Err(failure) => failure,
            };
            unreachable += usize::from(is_unreachable(&failure));
            match &failure.remedy {
                RetryTarget::None => return Err(failure),
                RetryTarget::Leader(address) if self.may_follow(route) && hops_left > 0 => {
                    hops_left -= 1;
                    let leader = self.nodes.target_at(address);
                    targets.retain(|other| other.address != leader.address);
                    targets.push(leader);
                }
                RetryTarget::Leader(_) => {}
                RetryTarget::Elsewhere | RetryTarget::OtherNodeOnly => self.nodes.failed(&target),
            }
            let is_named_leader = matches!(
                &reported.remedy,
                RetryTarget::Leader(address) if *address == target.address
            );
            // The other nodes would only name the leader again, which would hide its answer.
            if is_named_leader && failure.error.reason() == Reason::VersionNewer {
                return Err(failure);
            }

            let failure = if is_named_leader {
                unresponsive_leader(failure, &target.address)
            } else {
                failure
            };
            reported = more_specific(reported, failure);
            if remaining(end).is_zero() {
                break;
            }
        }
        Err(explain_expired_node(reported, unreachable, known))
    }

    /// Makes an attempt, and a second one at the leader if `target` is stopped or cut off. Also
    /// returns that leader, if the result is its own.
    async fn hedged_attempt<T, F, Sent>(
        &self,
        target: &Target,
        route: Route,
        end: Instant,
        send: &F,
    ) -> (Option<Target>, Result<T, AttemptFailure>)
    where
        F: Fn(Attempt) -> Sent,
        Sent: Future<Output = Result<Response<T>, Status>>,
    {
        let mut original = pin!(self.attempt(target, route, end, send));
        let leader = tokio::select! {
            biased;
            result = &mut original => return (None, result),
            Some(leader) = self.hedge_target(target, route) => leader,
        };
        self.nodes.failed(target);

        // The two do not race: the copy is applied later, and may replace what the original made.
        let copy = Box::pin(self.attempt(&leader, route, end, send)).await;

        // The original's success may be why the copy is refused: it has used an approval, say.
        let is_refused = copy.as_ref().is_err_and(|failure| {
            matches!(
                failure.remedy,
                RetryTarget::None | RetryTarget::OtherNodeOnly
            )
        });
        if is_refused && let Ok(answer) = original.await {
            return (None, Ok(answer));
        }
        (Some(leader), copy)
    }

    async fn attempt<T, F, Sent>(
        &self,
        target: &Target,
        route: Route,
        end: Instant,
        send: &F,
    ) -> Result<T, AttemptFailure>
    where
        F: Fn(Attempt) -> Sent,
        Sent: Future<Output = Result<Response<T>, Status>>,
    {
        let time = if self.nodes.is_bound() {
            remaining(end)
        } else {
            remaining(end).min(ATTEMPT_MAX + self.extra_time(route))
        };
        let node = self
            .nodes
            .channel_for(target, route)
            .map_err(final_failure)?;
        let sent = send(Attempt {
            channel: node.channel.clone(),
            connection: node.number,
            generation: self.generation.get(),
            seen: Arc::clone(&self.generation),
            time,
        });
        let failure = match timeout(time, sent).await {
            Ok(Ok(answer)) => return Ok(answer.into_inner()),
            Ok(Err(status)) => self.nodes.read(&status, target, &node),
            Err(_) => {
                let message = format!(
                    "{} did not answer within {time:.1?}; is it overloaded or cut off?",
                    target.address
                );
                AttemptFailure::of(Reason::Deadline, message, RetryTarget::Elsewhere)
            }
        };
        if matches!(
            failure.remedy,
            RetryTarget::Elsewhere | RetryTarget::OtherNodeOnly
        ) {
            self.nodes
                .disconnect_after(failure.error.reason(), target, node.number);
        }
        Err(failure)
    }

    /// By how much a request may wait at the node for longer than the usual limits allow for.
    fn extra_time(&self, route: Route) -> Duration {
        match route {
            Route::LongPoll => self.nodes.pace().route_wait().saturating_sub(ROUTE_WAIT),
            Route::AnyNode | Route::Leader | Route::DataKeys => Duration::ZERO,
        }
    }

    /// A client bound to one node leaves it only for what that node may not do itself.
    fn may_follow(&self, route: Route) -> bool {
        !self.nodes.is_bound() || route == Route::Leader
    }

    fn no_target(&self) -> AttemptFailure {
        let message = match self.nodes.only() {
            Some(node) => format!("{node} is not in endpoints.toml; choose another node"),
            None => "no node is known; write endpoints.toml or join again".to_owned(),
        };
        AttemptFailure::of(Reason::Unavailable, message, RetryTarget::OtherNodeOnly)
    }
}

/// The failure when the node that another names as the leader does not answer: "only the leader
/// serves this" would not help then.
fn unresponsive_leader(failure: AttemptFailure, leader: &str) -> AttemptFailure {
    if !is_unreachable(&failure) {
        return failure;
    }
    let message = format!(
        "the leader last known, {leader}, does not answer and no other was elected; check that \
         most nodes run and reach each other"
    );
    let error = Error::new(Reason::NoLeader, message).with_source(failure.error);
    AttemptFailure::from_error(error, RetryTarget::Elsewhere)
}

fn is_unreachable(failure: &AttemptFailure) -> bool {
    [Reason::Unavailable, Reason::Deadline].contains(&failure.error.reason())
}

/// Nodes need a quorum to renew their certificates, so an expired one is only a symptom while no
/// majority answers.
fn explain_expired_node(
    failure: AttemptFailure,
    unreachable: usize,
    known: usize,
) -> AttemptFailure {
    let is_node_expired =
        failure.error.reason() == Reason::CertificateExpired && !failure.own_expired;
    let has_majority = unreachable * 2 < known;
    if !is_node_expired || has_majority {
        return failure;
    }

    let message = format!(
        "there is no quorum: {unreachable} of {known} nodes do not answer; check that most nodes \
         run and reach each other"
    );
    AttemptFailure::of(Reason::NoQuorum, message, RetryTarget::Elsewhere)
}

/// The failure of a call whose deadline has passed. The last attempt may have had too little time
/// for an answer, or left none to ask the leader that it named; the refusals of the round before
/// explain more then.
fn at_deadline(previous: Option<AttemptFailure>, last: AttemptFailure) -> AttemptFailure {
    let is_cut_short = is_timeout(&last.error) || matches!(last.remedy, RetryTarget::Leader(_));
    match previous {
        Some(previous) if is_cut_short => more_specific(last, previous),
        Some(_) | None => last,
    }
}

/// Whether a node did not answer in time, by this error or its source.
fn is_timeout(error: &Error) -> bool {
    let source = StdError::source(error).and_then(|source| source.downcast_ref::<Error>());
    [Some(error), source]
        .into_iter()
        .flatten()
        .any(|error| error.reason() == Reason::Deadline)
}

/// Chooses the failure that explains more: a node's refusal over a node that was not reached, and a
/// reason that may pass over one that does not. A quota that is used up comes first: the shares of
/// unreachable nodes cannot be used.
fn more_specific(one: AttemptFailure, other: AttemptFailure) -> AttemptFailure {
    let rank = |failure: &AttemptFailure| match (&failure.remedy, failure.error.reason()) {
        (_, Reason::Quota) => 3,
        (RetryTarget::OtherNodeOnly, _) => 0,
        (_, Reason::Unavailable | Reason::Deadline) => 1,
        _ => 2,
    };
    if rank(&other) >= rank(&one) {
        other
    } else {
        one
    }
}

fn final_failure(error: Error) -> AttemptFailure {
    AttemptFailure::from_error(error, RetryTarget::None)
}

pub(super) fn remaining(end: Instant) -> Duration {
    end.saturating_duration_since(sys::clock::monotonic())
}

fn random_key() -> Result<[u8; 16], Error> {
    let mut key = [0; 16];
    let filled = SystemRandom::new().fill(&mut key);
    filled.map_err(|ring::error::Unspecified| {
        let message = "the operating system returns no random bytes";
        Error::new(Reason::Internal, message)
    })?;
    Ok(key)
}

/// How often one call renews the certificate before it gives up.
const RENEWALS_PER_CALL: usize = 2;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_expired_node_without_a_majority_is_reported_as_a_missing_quorum() {
        for (reason, unreachable, known, expected) in [
            (Reason::CertificateExpired, 2, 3, Reason::NoQuorum),
            (Reason::CertificateExpired, 1, 2, Reason::NoQuorum),
            (Reason::CertificateExpired, 1, 3, Reason::CertificateExpired),
            (Reason::Sealed, 2, 3, Reason::Sealed),
        ] {
            let failure = AttemptFailure::of(reason, "refused", RetryTarget::Elsewhere);
            let reported = explain_expired_node(failure, unreachable, known);
            assert_eq!(reported.error.reason(), expected);
        }
    }

    #[test]
    fn a_redirection_at_the_deadline_does_not_hide_a_missing_leader() {
        let no_leader = AttemptFailure::of(Reason::NoLeader, "no answer", RetryTarget::Elsewhere);
        let leader = RetryTarget::Leader("node-1:7400".to_owned());
        let redirected = AttemptFailure::of(Reason::NotLeader, "ask node-1", leader);
        let reported = at_deadline(Some(no_leader), redirected);
        assert_eq!(reported.error.reason(), Reason::NoLeader);
    }
}
