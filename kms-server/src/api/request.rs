//! The context of a request: who makes it, what the policies say, and how its audit record becomes
//! durable.

use std::net::SocketAddr;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::Instant;

use common::app_host::with_host;
use common::reason::{IdentityRefusal, Reason};
use futures::FutureExt;
use futures::future::Either;
use tonic::Request;

use crate::api::caller::Caller;
use crate::api::context::NodeContext;
use crate::api::error::ApiError;
use crate::api::{app_hosts, explicit_grants, member_scope, policy_refresh, session_principal};
use crate::audit::{AuditError, AuditRecord, DurableRecord, Outcome, TextPart};
use crate::backup::guard::Material;
use crate::listener::accept::PeerInfo;
use crate::lockout::announced_role;
use crate::policy::{
    Action, Authorized, Principal, PrincipalKind, RequestAttributes, RequestEnvironment, Resource,
};
use crate::raft::{BarrierError, ReadBarrier};
use crate::state::{self, Precondition, Role};

/// The caller as policies see it. A gateway has no role before it announces itself, and policies
/// that read the role fail.
pub(crate) fn principal(node: &NodeContext, caller: &Caller) -> Principal {
    session_principal::of_session(node, caller)
        .unwrap_or_else(|| principal_named(node, caller.role, caller.id.id()))
}

/// An identity as policies see it, whether or not the cluster knows it.
pub(crate) fn principal_named(node: &NodeContext, role: Role, id: &str) -> Principal {
    let kind = match role {
        Role::Node => PrincipalKind::Node,
        Role::Gateway => PrincipalKind::Gateway(node.replica.read(|it| announced_role(it, id))),
        Role::Device => PrincipalKind::Device,
        Role::App => PrincipalKind::App,
        Role::Operator => PrincipalKind::Operator(node.replica.read(|it| it.operator_roles(id))),
    };
    Principal {
        kind,
        id: id.to_owned(),
        login: None,
    }
}

/// A request without its message.
pub(crate) struct RequestContext {
    pub(crate) node: Arc<NodeContext>,
    pub(crate) caller: Caller,
    /// The caller's address; none for requests of the node itself.
    pub(crate) peer: Option<SocketAddr>,
    /// The key material that its write has made, and the log index of that write.
    pub(crate) material: OnceLock<(Material, u64)>,
    /// Whether the policies now decide as if a second operator had approved the request.
    approved: AtomicBool,
    /// The result of the read barrier that all items of a batch share.
    shared_barrier: Option<Result<ReadBarrier, BarrierError>>,
}

impl RequestContext {
    /// The context of a request that has passed the middleware.
    ///
    /// # Errors
    /// INTERNAL if the middleware has not identified the caller.
    pub(crate) fn begin<T>(
        node: &Arc<NodeContext>,
        request: &Request<T>,
    ) -> Result<Self, ApiError> {
        let Some(caller) = request.extensions().get::<Caller>().cloned() else {
            return Err(ApiError::internal("a request came without a caller"));
        };
        let peer = request
            .extensions()
            .get::<PeerInfo>()
            .map(|remote| remote.address);
        let node = Arc::clone(node);
        Ok(Self::new(node, caller, peer))
    }

    /// The context of a request that another member forwarded.
    pub(crate) fn on_behalf(
        node: &Arc<NodeContext>,
        caller: Caller,
        peer: Option<SocketAddr>,
    ) -> Self {
        Self::new(Arc::clone(node), caller, peer)
    }

    fn new(node: Arc<NodeContext>, caller: Caller, peer: Option<SocketAddr>) -> Self {
        Self {
            node,
            caller,
            peer,
            material: OnceLock::new(),
            approved: AtomicBool::new(false),
            shared_barrier: None,
        }
    }

    /// Passes one read barrier for all items of a batch. They have arrived by now; those of a
    /// stream have not, and each needs its own.
    pub(in crate::api) async fn share_barrier(&mut self) {
        self.shared_barrier = Some(self.node.replica.read_barrier().await);
    }

    /// Whether [`Self::barrier`] waits for the cluster.
    pub(in crate::api) fn needs_own_barrier(&self) -> bool {
        self.shared_barrier.is_none()
    }

    /// Waits until this node has applied everything that the cluster confirmed before this call,
    /// and checks the caller again: a confirmed revocation counts.
    ///
    /// # Errors
    /// Without a leader or a quorum, or when the caller's identity has ended.
    pub(crate) async fn barrier(&self) -> Result<ReadBarrier, ApiError> {
        let barrier = match self.shared_barrier {
            Some(shared) => shared?,
            None => self.node.replica.read_barrier().await?,
        };
        self.check_caller()?;
        Ok(barrier)
    }

    /// Waits until this node has applied what the caller has already seen. A read barrier brings at
    /// least that, so no request waits for an index that never comes.
    ///
    /// # Errors
    /// INVALID_ARGUMENT for an index that no response had, or as [`Self::barrier`].
    pub(crate) async fn wait_applied(&self, min_index: u64) -> Result<(), ApiError> {
        if min_index <= self.node.replica.applied_index() {
            return Ok(());
        }
        self.barrier().await?;
        if min_index > self.node.replica.applied_index() {
            let message = "no response of this cluster had this index; send one that it returned";
            return Err(ApiError::invalid(message));
        }
        Ok(())
    }

    /// Decides as if a second operator had approved the request.
    ///
    /// # Security
    /// The result is proposed only in a command that consumes an approval. Only
    /// [`crate::api::propose`] calls this.
    pub(in crate::api) fn as_approved<T>(&self, decide: impl FnOnce() -> T) -> T {
        self.approved.store(true, Ordering::Relaxed);
        let decided = decide();
        self.approved.store(false, Ordering::Relaxed);
        decided
    }

    /// Checks that the policies permit an action.
    ///
    /// # Errors
    /// DENIED, with the policies that forbid it for the audit record; APPROVAL_REQUIRED if they
    /// permit it with an approval.
    pub(crate) fn authorize(
        &self,
        action: Action,
        resource: Resource<'_>,
        facts: RequestAttributes<'_>,
    ) -> Result<Authorized, ApiError> {
        if self.caller.role == Role::Gateway {
            let replica = &self.node.replica;
            replica.read(|index| member_scope::check(index, &self.caller, action, resource))?;
        }
        let principal = principal(&self.node, &self.caller);
        self.authorize_as(&principal, action, resource, facts)
    }

    /// Checks that the policies permit `principal` to do `action` on `resource`, and returns the
    /// proof of that. The principal is usually the caller, but can be another identity, such as the
    /// group of a calling gateway. `facts` are further details of the request that policies can
    /// test.
    ///
    /// # Errors
    /// APPROVAL_REQUIRED if a second operator's approval would make the request permitted, and
    /// DENIED for other refusals. Also fails if the current policies cannot be loaded.
    pub(in crate::api) fn authorize_as(
        &self,
        principal: &Principal,
        action: Action,
        resource: Resource<'_>,
        facts: RequestAttributes<'_>,
    ) -> Result<Authorized, ApiError> {
        // The compiled policies may be older than those in the replicated state.
        policy_refresh::refresh(&self.node)?;

        // The collector parses untrusted data, so no policy can let it read secrets or change keys.
        explicit_grants::check_collector(&self.node, principal, action)?;

        let request = crate::policy::Request {
            principal,
            action,
            resource,
            facts,
            circumstances: self.environment(),
        };
        let policies = &self.node.policies;
        let denial = match policies.authorize(&request) {
            Ok(authorized) => return Ok(authorized),
            Err(denied) => explicit_grants::with_remedy(principal, denied),
        };

        // Both errors name the forbidding policies, for the audit record.
        if policies.would_permit_approved(&request) {
            return Err(ApiError {
                denied_by: denial.denied_by,
                ..ApiError::new(Reason::ApprovalRequired, NEEDS_APPROVAL)
            });
        }
        Err(denial)
    }

    fn environment(&self) -> RequestEnvironment {
        RequestEnvironment {
            now_ms: self.node.replica.agreed_ms(),
            approved: self.approved.load(Ordering::Relaxed),
        }
    }

    /// Demands a second operator if an administrator would need one to invite an operator.
    ///
    /// # Errors
    /// APPROVAL_REQUIRED.
    pub(crate) fn check_approved_like_invitations(&self) -> Result<(), ApiError> {
        let role = Role::Operator.as_str();
        self.check_approved_like(Action::CreateJoinToken, RequestAttributes::Invite { role })
    }

    /// Demands a second operator's approval for the current request if an administrator would need
    /// one for `action`, a different action with a similar effect.
    ///
    /// For example, if inviting an operator needs two people, then other requests that give
    /// somebody an operator's rights must need two as well. `Ok` only means that no approval is
    /// missing. The caller's permission for the current request is checked separately.
    ///
    /// # Errors
    /// APPROVAL_REQUIRED.
    pub(crate) fn check_approved_like(
        &self,
        action: Action,
        facts: RequestAttributes<'_>,
    ) -> Result<(), ApiError> {
        // Treat the caller as an administrator outside the web console. Otherwise a denial for lack
        // of rights would hide the two-person rule.
        let mut administrator = principal(&self.node, &self.caller);
        administrator.kind = PrincipalKind::Operator(state::OperatorRoles::ADMINISTRATOR);
        if let Some(login) = &mut administrator.login {
            login.console = false;
        }
        let request = crate::policy::Request {
            principal: &administrator,
            action,
            resource: Resource::Cluster,
            facts,
            circumstances: self.environment(),
        };

        // A policy that also demands a second factor may deny even with an approval, and so hide
        // the rule too. If any policy tests the login, every denial of an unapproved request
        // counts.
        let policies = &self.node.policies;
        let may_depend_on_login = policies.decides_by_login() && !request.circumstances.approved;
        let is_denied = policies.authorize(&request).is_err();
        let needs_approval =
            is_denied && (may_depend_on_login || policies.would_permit_approved(&request));

        if needs_approval {
            return Err(ApiError::new(Reason::ApprovalRequired, NEEDS_APPROVAL));
        }
        Ok(())
    }

    /// As [`Self::authorize`], for an action on the cluster that has no attributes.
    ///
    /// # Errors
    /// As [`Self::authorize`].
    pub(crate) fn authorize_on_cluster(&self, action: Action) -> Result<Authorized, ApiError> {
        self.authorize(action, Resource::Cluster, RequestAttributes::None)
    }

    /// Checks behind a read barrier that the policies permit an action, perhaps only with an
    /// approval. It guards slow preparations; the write itself is authorized again.
    ///
    /// # Errors
    /// As [`Self::barrier`], or DENIED.
    pub(crate) async fn check_permitted_or_approvable(
        &self,
        action: Action,
        resource: Resource<'_>,
    ) -> Result<(), ApiError> {
        self.barrier().await?;
        match self.authorize(action, resource, RequestAttributes::None) {
            Err(refused) if refused.reason != Reason::ApprovalRequired => Err(refused),
            Ok(_) | Err(_) => Ok(()),
        }
    }

    /// As [`Self::authorize`], and writes into `record` which policies permitted the request.
    ///
    /// # Errors
    /// As [`Self::authorize`].
    pub(crate) fn authorize_recorded(
        &self,
        record: &mut AuditRecord,
        action: Action,
        resource: Resource<'_>,
        facts: RequestAttributes<'_>,
    ) -> Result<Authorized, ApiError> {
        let authorized = self.authorize(action, resource, facts)?;
        record.policies = authorized.policies().to_vec();
        Ok(authorized)
    }

    /// Checks behind a read barrier that the caller may read records of the cluster, and makes
    /// `record` durable.
    ///
    /// # Errors
    /// As [`Self::barrier`] and [`Self::authorize`], or AUDIT_UNAVAILABLE.
    pub(crate) async fn authorize_read(
        &self,
        record: AuditRecord,
        action: Action,
    ) -> Result<(), ApiError> {
        let permitted = self.audited(record, |_barrier, record| {
            self.authorize_recorded(record, action, Resource::Cluster, RequestAttributes::None)
        });
        permitted.await.map(drop)
    }

    /// As [`Self::authorize_read`], but by this node's state as it is: without a read barrier.
    ///
    /// # Errors
    /// As [`Self::authorize`], or AUDIT_UNAVAILABLE.
    pub(crate) async fn authorize_local_read(
        &self,
        mut record: AuditRecord,
        action: Action,
        facts: RequestAttributes<'_>,
    ) -> Result<(), ApiError> {
        let permitted = self.authorize_recorded(&mut record, action, Resource::Cluster, facts);
        self.finish(record, permitted).await.map(drop)
    }

    /// Passes a read barrier, does `work`, and makes `record` durable, whatever the result. `work`
    /// checks the permission, and writes into the record what it finds. Writes have
    /// [`propose::execute`](crate::api::propose::execute) instead.
    ///
    /// # Errors
    /// As [`Self::barrier`], those of `work`, or AUDIT_UNAVAILABLE.
    pub(crate) async fn audited<T>(
        &self,
        mut record: AuditRecord,
        work: impl FnOnce(&ReadBarrier, &mut AuditRecord) -> Result<T, ApiError>,
    ) -> Result<(T, DurableRecord), ApiError> {
        let barrier = self.barrier().await;
        let made = barrier.and_then(|barrier| work(&barrier, &mut record));
        self.finish(record, made).await
    }

    /// The time that decides whether something has expired.
    pub(crate) fn now_ms(&self) -> u64 {
        self.node.replica.now_ms()
    }

    /// What must still hold when a write that this caller was permitted is applied.
    pub(crate) fn guard(&self, authorized: &Authorized) -> Precondition {
        Precondition {
            policy_epoch: authorized.policy_epoch(),
            role: self.caller.role,
            id: self.caller.id.id().to_owned(),
            spki_sha256: self.caller.spki_sha256,
        }
    }

    /// The caller's URI, with `@HOST` for a named host of an application.
    pub(crate) fn audit_name(&self) -> String {
        with_host(self.caller.id.to_string(), self.host().as_deref())
    }

    /// The caller's host, if it is a named host of an application.
    pub(crate) fn host(&self) -> Option<String> {
        app_hosts::host_of(&self.node, &self.caller)
    }

    pub(crate) fn record(&self, action: &str, resource: &str) -> AuditRecord {
        let now_ms = sys::clock::wall_ms();
        let mut record = AuditRecord::new(now_ms, &self.audit_name(), action, resource);
        record.peer = source(self.peer);
        record.applied_index = self.node.replica.applied_index();
        record.incarnation = self.incarnation();
        record
    }

    /// The caller's incarnation, unless it is the first.
    fn incarnation(&self) -> Option<u32> {
        let role = self.caller.role;
        let id = self.caller.id.id();
        self.node.replica.read(|index| {
            let id = index.holder_id(role, id, &self.caller.spki_sha256);
            let accepted = index.accepts(role, id, &self.caller.spki_sha256) == Some(true);
            let current = index.incarnation(role, id).current;
            (accepted && current > 1).then_some(current)
        })
    }

    /// Makes the call's record durable; see [`finish`].
    ///
    /// # Errors
    /// The request's own, or AUDIT_UNAVAILABLE.
    pub(crate) fn finish<T>(
        &self,
        record: AuditRecord,
        made: Result<T, ApiError>,
    ) -> impl Future<Output = Result<(T, DurableRecord), ApiError>> {
        finish(&self.node, record, made)
    }

    /// Checks that the policies have not changed since a decision.
    ///
    /// # Errors
    /// EPOCH_MOVED if they have; the caller repeats the request.
    pub(crate) fn check_policies(&self, authorized: &Authorized) -> Result<(), ApiError> {
        let present = self
            .node
            .replica
            .read(|index| index.counters().policy_epoch);
        if present == authorized.policy_epoch() {
            return Ok(());
        }
        let message = "permissions were changed meanwhile; repeat";
        Err(ApiError::new(Reason::EpochMoved, message))
    }

    /// Checks that the cluster still accepts the caller.
    ///
    /// # Errors
    /// When its identity has ended.
    pub(crate) fn check_caller(&self) -> Result<(), ApiError> {
        check_caller(&self.node, &self.caller)
    }
}

const NEEDS_APPROVAL: &str = "a policy requires a second operator";

/// Checks in the current state that the cluster accepts a caller.
///
/// # Errors
/// When its identity has ended, or is unknown.
pub(crate) fn check_caller(node: &NodeContext, caller: &Caller) -> Result<(), ApiError> {
    let role = caller.role;
    let id = caller.id.id();
    let key = &caller.spki_sha256;
    let (accepted, is_revoked) = node.replica.read(|index| {
        let accepted = index.accepts(role, id, key);
        let is_revoked = accepted == Some(false) && index.is_revoked(role, id, key);
        (accepted, is_revoked)
    });
    if role == Role::Operator && !is_revoked && session_principal::has_ended(node, caller) {
        let message = "the session has ended; log in again";
        return Err(ApiError::new(Reason::CertificateExpired, message));
    }
    match accepted {
        Some(true) if role == Role::Operator && has_key_ended(node, id, key) => {
            Err(ApiError::new(Reason::Denied, KEY_ENDED))
        }
        Some(true) => Ok(()),
        Some(false) if is_revoked => Err(ApiError::identity_ended(IdentityRefusal::Revoked)),
        Some(false) => Err(ApiError::identity_ended(IdentityRefusal::Replaced)),
        None => {
            let message = "the cluster does not know this identity; join with a token";
            Err(ApiError::new(Reason::Unauthenticated, message))
        }
    }
}

/// By the agreed time, like a certificate: it is valid again when wrong clocks are corrected.
fn has_key_ended(node: &NodeContext, id: &str, key: &state::SpkiHash) -> bool {
    let now_ms = node.replica.agreed_ms();
    node.replica.read(|index| {
        let operator = index.identity(Role::Operator, id);
        let follows_key =
            || operator.is_some_and(|it| it.accepts(key)) || index.link_session(id, key).is_some();
        index.has_key_ended(id, now_ms) && follows_key()
    })
}

const KEY_ENDED: &str = "this key has passed its end, or was unused for too long; an administrator \
                         can extend it with `ward identity edit`";

/// Makes a request's audit record durable, whatever its result. A success is returned only together
/// with the proof of that.
///
/// # Errors
/// The request's own, or AUDIT_UNAVAILABLE.
pub(crate) fn finish<T>(
    node: &NodeContext,
    record: AuditRecord,
    made: Result<T, ApiError>,
) -> impl Future<Output = Result<(T, DurableRecord), ApiError>> {
    let written = write_record(node, record, made.as_ref().err());
    // A refusal has nothing secret: it is returned whether or not it was recorded.
    written.map(|durable| Ok((made?, durable?)))
}

/// As [`finish`], for a write that only takes rights away. Once the cluster has applied it, it
/// succeeds without an audit record, too: Raft has recorded it, and a full disk must not hinder an
/// operator in an incident.
///
/// # Errors
/// The request's own.
pub(crate) async fn finish_revocation<T>(
    node: &NodeContext,
    record: AuditRecord,
    made: Result<T, ApiError>,
) -> Result<T, ApiError> {
    let action = record.action.clone();
    // A refusal does not get the reserve of a full disk: any caller could use it up.
    let durable = match &made {
        Ok(_) => Either::Left(node.audit.record_urgent(record)),
        Err(failure) => Either::Right(write_record(node, record, Some(failure))),
    };
    let durable = durable.await;
    let made = made?;
    if let Err(error) = durable {
        tracing::error!(%error, action, "revocation applied, but its audit record could not be written");
        metrics::counter!("ward_unaudited_revocations_total").increment(1);
    }
    Ok(made)
}

/// As [`finish`], for responses without secrets that containment needs, also while the audit log
/// cannot be written.
///
/// # Errors
/// The request's own.
pub(crate) async fn finish_public<T>(
    node: &NodeContext,
    record: AuditRecord,
    made: Result<T, ApiError>,
) -> Result<T, ApiError> {
    let action = record.action.clone();
    let durable = write_record(node, record, made.as_ref().err()).await;
    if let Err(error) = durable {
        tracing::warn!(%error, action, "answered without an audit record: nothing in it is secret");
    }
    made
}

/// Makes a request's audit record durable with its result.
///
/// # Errors
/// When the log cannot be written. No secret may leave then.
pub(crate) fn write_record<'a>(
    node: &'a NodeContext,
    mut record: AuditRecord,
    failure: Option<&ApiError>,
) -> impl Future<Output = Result<DurableRecord, AuditError>> + use<'a> {
    if let Some(failure) = failure {
        let refused = matches!(
            failure.reason,
            Reason::Denied | Reason::ApprovalRequired | Reason::Unauthenticated
        );
        record.outcome = if refused {
            Outcome::Denied
        } else {
            Outcome::Failed
        };
        record.reason = Some(failure.reason.to_string());
        if !failure.denied_by.is_empty() {
            record.policies = failure.denied_by.to_vec();
        }
    }
    node.audit.record(record)
}

/// Whether a write was applied, or may have been: its repetition is then answered without being
/// decided again, so its text has to be recorded now.
pub(crate) fn may_be_applied<T>(made: &Result<T, ApiError>) -> bool {
    made.as_ref()
        .err()
        .is_none_or(|failure| failure.reason.may_pass())
}

/// Makes the text durable that belongs to `record`.
///
/// # Errors
/// AUDIT_UNAVAILABLE.
pub(crate) async fn record_text(
    node: &NodeContext,
    record: &AuditRecord,
    text: &str,
) -> Result<(), AuditError> {
    for part in TextPart::all(text) {
        let part = AuditRecord {
            text: Some(part),
            ..record.clone()
        };
        node.audit.record(part).await?;
    }
    Ok(())
}

/// Counts and logs a response by its verb and its reason, which is `OK` for a success.
pub(crate) fn count_response(verb: &'static str, reason: &'static str, began: Instant) {
    let took = sys::clock::monotonic().duration_since(began);
    metrics::counter!("ward_requests_total", "verb" => verb, "reason" => reason).increment(1);
    metrics::histogram!("ward_request_seconds", "verb" => verb).record(took.as_secs_f64());
    tracing::debug!(reason, took_us = took.as_micros(), "answered");
}

/// A source address in the form of audit records.
pub(crate) fn source(peer: Option<SocketAddr>) -> String {
    peer.map_or_else(String::new, |peer| peer.to_string())
}
