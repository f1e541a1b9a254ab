//! Passes changes through the guards for access (`lockout/`) and for paths (`path_guard.rs`), one
//! change at a time. Called for writes in `propose.rs`, and when an operator joins.

use std::time::Duration;

use common::error_detail::ErrorDetail;
use common::reason::Reason;

use crate::api::context::NodeContext;
use crate::api::error::ApiError;
use crate::api::path_guard::{self, Included};
use crate::api::policy_refresh::{policies_after, refresh};
use crate::lockout::{Access, Change, Lockout, Trial, judge};
use crate::policy::Action;
use crate::raft::{Applied, ProposeError};
use crate::state::commands::{Command, RejectRequest};
use crate::state::{ApprovalId, Proposal, Role};

/// A proposal with what its caller was permitted, and has declared.
pub(super) struct GuardedWrite {
    pub(super) proposal: Proposal,
    pub(super) action: Action,
    pub(super) allows_lockout: bool,
    pub(super) included: Included,
}

impl GuardedWrite {
    /// Proposes it. A guarded change is first judged in the state to which it will be applied.
    ///
    /// # Errors
    /// The outer one if a guard refuses the change, or cannot judge it now.
    pub(super) async fn propose(
        self,
        node: &NodeContext,
    ) -> Result<Result<Applied, ProposeError>, ApiError> {
        if !self.changes_access() && !self.changes_paths() {
            return Ok(node.replica.propose(self.proposal).await);
        }

        // Two changes that are each harmless may do harm together.
        let locked = tokio::time::timeout(WAIT_MAX, node.guarded_changes.lock()).await;
        let mut is_in_flight = locked.map_err(|_| {
            let message = "other changes of access or routes are waiting for a quorum; try again";
            ApiError::new(Reason::Overloaded, message)
        })?;
        if *is_in_flight {
            flush_log(node).await?;
            *is_in_flight = false;
        }
        node.replica.read_barrier().await?;

        if self.changes_access() {
            let tried = node.replica.read(|it| Trial::of(it, &self.proposal, false));
            match tried {
                Ok(trial) => self.check(node, &trial)?,
                Err(refusal) => return Ok(Err(refusal.into())),
            }
        }
        self.check_paths(node)?;

        *is_in_flight = true;
        let result = node.replica.propose(self.proposal).await;
        *is_in_flight = !matches!(result, Ok(_) | Err(ProposeError::Refused(_)));
        Ok(result)
    }

    /// Judges a change before anybody is asked to approve it. [`Self::propose`] does so again.
    ///
    /// # Errors
    /// If a guard refuses it.
    pub(super) fn check_request(&self, node: &NodeContext) -> Result<(), ApiError> {
        if self.changes_access()
            && let Ok(trial) = node.replica.read(|it| Trial::of(it, &self.proposal, true))
        {
            self.check(node, &trial)?;
        }
        self.check_paths(node)
    }

    fn changes_paths(&self) -> bool {
        path_guard::is_guarded(self.action, &self.proposal.command)
    }

    fn check_paths(&self, node: &NodeContext) -> Result<(), ApiError> {
        if !self.changes_paths() {
            return Ok(());
        }
        path_guard::check(node, &self.proposal, &self.included)
    }

    /// Revoking or replacing a named process is meant, and waits for nothing.
    fn changes_access(&self) -> bool {
        let command = self.proposal.command.effective();
        let is_about_process = matches!(
            command,
            Command::InviteMember(_) | Command::InviteGateway(_)
        ) || matches!(command, Command::CreateJoinToken(it) if it.role != Role::Operator)
            || matches!(command, Command::ConsumeJoinToken(it) if it.role != Role::Operator)
            || matches!(command, Command::RevokeIdentity(it) if it.role != Role::Operator);
        let is_about_request = matches!(
            command,
            Command::RequestApproval(_) | Command::RejectRequest(_)
        );

        GUARDED_ACTIONS.contains(&self.action) && !is_about_process && !is_about_request
    }

    fn check(&self, node: &NodeContext, trial: &Trial) -> Result<(), ApiError> {
        refresh(node)?;
        let policy_id = self.proposal.command.effective().policy_id();
        let changed = policy_id.map(|id| policies_after(node, &trial.after, id));
        let changed = changed.transpose()?;

        let caller = self.proposal.guard.as_ref();
        let key_holder =
            caller.filter(|it| trial.before.session(&it.id, &it.spki_sha256).is_none());
        let author = key_holder.map(|it| it.id.as_str());
        let change = match policy_id {
            Some(id) => Change::Policy { id, author },
            None if self.action == Action::ChangeAuthority => Change::Authority { author },
            None => Change::People,
        };

        let now_ms = node.replica.agreed_ms();
        let policies = changed.as_ref().unwrap_or(&node.policies);
        let before = Access::of(&trial.before, &node.policies, now_ms);
        let after = Access::of(&trial.after, policies, now_ms);
        judge(&before, &after, change).or_else(|lockout| self.refuse_unless_intended(&lockout))
    }

    fn refuse_unless_intended(&self, lockout: &Lockout) -> Result<(), ApiError> {
        // No incident needs an invitation or a rotation that locks everybody out.
        let error = if self.action == Action::ChangeAuthority {
            ApiError::new(Reason::Conflict, lockout.to_string())
        } else if self.action == Action::CreateJoinToken {
            ApiError::invalid(format!(
                "this invitation replaces the key, roles and inviters of its operator: {lockout}"
            ))
        } else if !lockout.can_be_intended() {
            ApiError::invalid(lockout.to_string())
        } else if self.allows_lockout {
            return Ok(());
        } else {
            ApiError::invalid(format!(
                "{lockout}. If you intend this, add --allow-lockout"
            ))
        };

        Err(error.with_detail(ErrorDetail::Lockout))
    }
}

/// Waits for every entry that is already in the log. A read barrier waits only for the committed
/// ones, and a proposal that has timed out may be committed later.
async fn flush_log(node: &NodeContext) -> Result<(), ApiError> {
    // No request has this id. Every version knows the command, and a full disk takes it.
    let approval_id = ApprovalId::default();
    let no_change = Command::RejectRequest(RejectRequest { approval_id });
    let proposal = Proposal::internal(node.replica.now_ms(), no_change);

    match node.replica.propose(proposal).await {
        Ok(_) | Err(ProposeError::Refused(_)) => Ok(()),
        Err(error) => Err(error.into()),
    }
}

/// Orders for plain text are policies with actions of their own, and concern only flows.
const GUARDED_ACTIONS: [Action; 9] = [
    Action::CreateJoinToken,
    Action::RevokeIdentity,
    Action::SetOperatorRoles,
    Action::SetOperatorEnd,
    Action::SetLoginProvider,
    Action::DeleteLoginProvider,
    Action::PutPolicy,
    Action::DeletePolicy,
    Action::ChangeAuthority,
];

/// Writes run to their end, so without a quorum a long queue would delay the node's stop.
const WAIT_MAX: Duration = Duration::from_secs(5);
