//! What all changes of secrets share: their order, the permission, and the audit record.

use common::secret::{check_name, check_owner};
use ward_proto::v1::{self, Secret};

use super::list::secret_message;
use crate::api::convert;
use crate::api::error::ApiError;
use crate::api::propose::{OnConflict, WriteIntent, propose_recorded};
use crate::api::request::RequestContext;
use crate::audit::AuditRecord;
use crate::policy::{Action, Authorized, RequestAttributes, Resource};
use crate::state::commands::{ChangeSecret, Command, SecretChange};
use crate::state::{FORMAT_UNDELETE, Index, Outcome, Refusal};

/// A change of one secret.
pub(super) struct Change<'a> {
    call: &'a RequestContext,
    name: &'a str,
    record: AuditRecord,
}

pub(super) struct Changed {
    pub(super) outcome: Outcome,
    /// Before any later change.
    pub(super) secret: Option<Secret>,
    pub(super) applied: Option<v1::Applied>,
}

impl<'a> Change<'a> {
    /// `version` is the one that the request names.
    pub(super) fn new(
        call: &'a RequestContext,
        verb: &str,
        name: &'a str,
        version: Option<u32>,
    ) -> Self {
        let mut record = call.record(verb, &format!("secret/{name}"));
        record.order = version.map(|version| format!("version={version}"));
        Self { call, name, record }
    }

    /// Proposes the command of `decide`, which runs only for a caller who is permitted `action`.
    pub(super) async fn write(
        mut self,
        intent: &WriteIntent,
        action: Action,
        decide: impl Fn() -> Result<Command, ApiError> + Sync,
    ) -> Result<Changed, ApiError> {
        let made = self.propose(intent, action, &decide).await;

        let mut record = self.record;
        if let Ok(Outcome::SecretWritten { version }) = made.as_ref().map(|it| &it.outcome) {
            let approval = record.order.take().map(|note| format!(" {note}"));
            record.order = Some(format!("version={version}{}", approval.unwrap_or_default()));
        }
        let (made, _durable) = self.call.finish(record, made).await?;
        Ok(made)
    }

    async fn propose(
        &mut self,
        intent: &WriteIntent,
        action: Action,
        decide: &(dyn Fn() -> Result<Command, ApiError> + Sync),
    ) -> Result<Changed, ApiError> {
        let call = self.call;
        let name = self.name;
        let _alone = call.node.secret_changes.lock(name).await?;

        let record = &mut self.record;
        let made = propose_recorded(call, intent, OnConflict::Retry, record, |_, record| {
            let authorized = authorize(call, action, name)?;
            let command = decide()?;
            if let Command::ChangeSecret(command) = &command {
                record.order = change_note(&command.change);
            }
            Ok((authorized, command))
        });
        let made = made.await?;

        Ok(Changed {
            outcome: made.outcome,
            secret: call.node.replica.read(|index| secret_message(index, name)),
            applied: convert::applied(made.index),
        })
    }
}

pub(super) fn authorize(
    call: &RequestContext,
    action: Action,
    name: &str,
) -> Result<Authorized, ApiError> {
    let facts = RequestAttributes::Secret { name, reason: None };
    call.authorize(action, Resource::Cluster, facts)
}

/// The command for a change that was decided on this state, if it can be applied to it.
pub(super) fn change_command(
    index: &Index,
    name: &str,
    change: SecretChange,
) -> Result<Command, ApiError> {
    if index.format_version() < FORMAT_UNDELETE {
        return Err(Refusal::FormatNewer.into());
    }

    let command = ChangeSecret {
        name: name.to_owned(),
        expected_revision: index.secret_revision(name),
        change,
    };
    command.check(index)?;
    Ok(Command::ChangeSecret(Box::new(command)))
}

pub(super) fn check(name: &str, owner: &str) -> Result<(), ApiError> {
    check_name(name).and(check_owner(owner)).map_err(invalid)
}

pub(super) fn invalid(error: common::error::Error) -> ApiError {
    ApiError::invalid(error.message())
}

/// Names ascending versions in an audit record, whose field must leave space for an approval.
pub(crate) fn versions_note<'a>(versions: impl IntoIterator<Item = &'a u32>) -> String {
    let numbers = Vec::from_iter(versions.into_iter().map(u32::to_string));
    match numbers.as_slice() {
        [first, .., last] if numbers.len() > NAMED_VERSIONS_MAX => {
            format!("versions={first}..{last} count={}", numbers.len())
        }
        few => format!("versions={}", few.join(",")),
    }
}

/// Custom metadata is left out: it is an application's text.
fn change_note(change: &SecretChange) -> Option<String> {
    match change {
        SecretChange::Delete(versions)
        | SecretChange::UndeleteAsApplication(versions)
        | SecretChange::UndeleteAsOperator(versions)
        | SecretChange::Erase(versions) => Some(versions_note(versions)),
        SecretChange::Destroy(versions) => Some(versions_note(versions) + " destroy=true"),
        SecretChange::Configure(settings) => {
            settings.max_versions.map(|it| format!("max_versions={it}"))
        }
    }
}

const NAMED_VERSIONS_MAX: usize = 8;
