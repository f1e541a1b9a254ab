//! Contain, release, edit and absences: each is a call to the cluster under the session's identity.

use common::decision::DecisionOutcome;
use common::error::Error;
use common::reason::Reason;
use inventory::edit::{self, Changes};
use inventory::{Class, Declared, Impact, Revisions, Row, Snapshot, model};
use kms_client::Client;
use kms_client::model::{Absence, ContainLevel, ContainOrder};
use segments::care::{self, OrderGuard, Warnings};
use serde::{Deserialize, Serialize};

use super::models;
use crate::exchange::{self, Request, Response};
use crate::session::Session;
use crate::state::State;

#[derive(Deserialize)]
struct ChangeRequest {
    id: String,
    change: Change,
}

#[derive(Deserialize)]
#[serde(rename_all = "snake_case")]
enum Change {
    Contain {
        level: String,
        services: Vec<String>,
        case: String,
        /// The id again, for a revocation.
        confirmation: String,
    },
    Release {},
    Edit {
        fields: Changes,
        revisions: Revisions,
    },
    /// Names all devices with a fingerprint.
    Name {
        fingerprint: String,
        class: Class,
        revision: u64,
    },
    /// Declares fields of the device's model.
    Describe {
        fields: Changes,
        revision: u64,
    },
    PlanAbsence(Absence),
    EndAbsences {},
}

/// What a person is shown before confirming.
#[derive(Serialize)]
struct Preview<'a> {
    row: &'a Row,
    impact: Option<Impact>,
    needs_approval: bool,
    is_denied: bool,
}

/// Changes nothing. Reads the device from the cluster, so that whom to call is not out of date.
pub(super) async fn prepare(
    state: &State,
    session: &Session,
    request: &Request,
) -> Result<Response, Error> {
    let ChangeRequest { id, change } = request.json()?;
    let actor = state.actor(session)?;
    let order = change.order()?;
    let current = state.cache.get()?;
    let decision = async { actor.privileges.decision(change.action()?, &id).await };
    let declared = Box::pin(Declared::load_device(&actor.client, &id));
    let vlan = Box::pin(inventory::radius::quarantine_vlan(&actor.client));
    let all = tokio::time::timeout(PREVIEW_MAX, async {
        tokio::join!(declared, decision, vlan)
    });
    let (declared, decision, vlan) = all.await.map_err(|_| {
        let message = "the cluster is slow to answer, so what this change does is not shown";
        Error::new(Reason::Deadline, message)
    })?;
    let declared = declared?;
    let snapshot = Snapshot::join(&declared, &current.observed);
    let row = snapshot.row(&id).ok_or_else(no_device)?;
    let mut impact = order.map(|order| Impact::of(row, &order, &snapshot.firewalls, vlan));
    if let Some(impact) = impact.as_mut().filter(|_| declared.lacks_documents) {
        impact.set_contact_unknown();
    }
    let denials = [DecisionOutcome::NotPermitted, DecisionOutcome::Forbidden];
    exchange::json(&Preview {
        row,
        impact,
        needs_approval: decision == Some(DecisionOutcome::ApprovalRequired),
        is_denied: decision.is_some_and(|it| denials.contains(&it)),
    })
}

pub(super) async fn apply(
    state: &State,
    session: &Session,
    request: &Request,
) -> Result<Response, Error> {
    let ChangeRequest { id, change } = request.json()?;
    let actor = state.actor(session)?;
    let applied = Box::pin(change.apply(state, &actor.client, &id)).await;
    state.cache.read_after_change(applied.is_ok()).await;
    if matches!(change, Change::Edit { .. } | Change::Describe { .. }) {
        state.cache.refresh_findings().await;
    }
    exchange::json(&applied?)
}

impl Change {
    async fn apply(&self, state: &State, client: &Client, id: &str) -> Result<Warnings, Error> {
        match self {
            Self::Contain { confirmation, .. } => match self.order()? {
                Some(order) if order.level != ContainLevel::Revoke || confirmation == id => {
                    let ids = [id.to_owned()];
                    let guard = OrderGuard::new(client, &ids, order.level, &[]);
                    guard
                        .order(Box::pin(client.contain_device(id, &order)), |report| {
                            &report.device
                        })
                        .await?;
                    Ok(guard.finish())
                }
                Some(_) | None => {
                    let message = "nothing was revoked: the ids do not match";
                    Err(Error::new(Reason::InvalidArgument, message))
                }
            },
            Self::Release {} => client.release_device(id).await.map(no_warnings),
            Self::Edit { fields, revisions } => {
                let updated = care::edit_device(client, id, fields, Some(*revisions));
                Ok(updated.await?.1)
            }
            Self::Name {
                fingerprint,
                class,
                revision,
            } => {
                let current = state.cache.get()?;
                let snapshot = Snapshot::join(&current.declared, &current.observed);
                let named = care::set_class(client, &snapshot, fingerprint, class, *revision);
                Ok(named.await?.1)
            }
            Self::Describe { fields, revision } => {
                let described = describe_model(state, client, id, fields, *revision);
                Box::pin(described).await.map(no_warnings)
            }
            Self::PlanAbsence(absence) => edit::add_absence(client, id, absence)
                .await
                .map(no_warnings),
            Self::EndAbsences {} => edit::end_absences(client, id).await.map(no_warnings),
        }
    }

    fn order(&self) -> Result<Option<ContainOrder>, Error> {
        let Self::Contain {
            level,
            services,
            case,
            ..
        } = self
        else {
            return Ok(None);
        };
        Ok(Some(ContainOrder {
            level: level.parse()?,
            services: services.clone(),
            case_id: Some(case.clone()),
        }))
    }

    /// The action of the policies, if its resource is the device.
    fn action(&self) -> Option<&'static str> {
        match self {
            Self::Contain { level, .. } if level == "revoke" => Some("RevokeDevice"),
            Self::Contain { .. } => Some("ContainDevice"),
            Self::Release {} => Some("ReleaseDevice"),
            Self::Edit { .. } => Some("UpdateDevice"),
            Self::Name { .. }
            | Self::Describe { .. }
            | Self::PlanAbsence(_)
            | Self::EndAbsences {} => None,
        }
    }
}

/// Changes the profile of a device's model, if it still has the revision that the person saw.
async fn describe_model(
    state: &State,
    client: &Client,
    id: &str,
    fields: &Changes,
    revision: u64,
) -> Result<(), Error> {
    let declared = Declared::load_device(client, id).await?;
    let snapshot = Snapshot::join(&declared, &state.cache.get()?.observed);
    let row = snapshot.row(id).ok_or_else(no_device)?;

    let before = model::of_device(&declared.profiles, row)?;
    models::change(client, &before, fields, revision).await
}

fn no_device() -> Error {
    Error::new(Reason::DeviceNotFound, "no device has this id")
}

fn no_warnings<T>(_: T) -> Warnings {
    Warnings::default()
}

/// As on the command line: a slow cluster must not hold up an order.
const PREVIEW_MAX: std::time::Duration = std::time::Duration::from_secs(3);
