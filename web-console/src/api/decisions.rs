//! Decides about findings, assigns them, or records a patch, under the session's identity.

use collector_api::finding::{ADVISORY, FindingState, parse_number};
use collector_api::v1::{Finding, Occurrence};
use common::error::Error;
use common::reason::Reason;
use findings::patch::{self, Answer, PatchEntry, PatchState, Plan, WorkList};
use findings::{Choice, Findings, ModelVersion, Outcome, Scope, assignment, decide, standing};
use kms_client::Client;
use serde::{Deserialize, Serialize};

use super::{declare, seen};
use crate::exchange::{self, Request, Response};
use crate::limits::SELECTED_MAX;
use crate::session::Session;
use crate::state::State;

#[derive(Deserialize)]
struct DecisionRequest {
    /// Such as `F-31`.
    id: String,
    change: Change,
}

#[derive(Deserialize)]
struct Change {
    scope: SeenScope,
    action: Action,
}

/// A [`Scope`] with the digests of what the person saw.
#[derive(Deserialize)]
#[serde(rename_all = "snake_case")]
enum SeenScope {
    Finding(String),
    Class(String),
    Models(String, Vec<ModelVersion>),
    /// Id and digest.
    Devices(Vec<(String, String)>),
}

#[derive(Clone, Deserialize)]
#[serde(rename_all = "snake_case")]
enum Action {
    Decide {
        outcome: Outcome,
        until_ms: u64,
        owner: String,
        reason: String,
    },
    /// A standing answer.
    NotOurs {
        reason: String,
    },
    /// The system or the name for which the finding asks.
    Declare {
        value: String,
    },
    ConfirmEnds {},
    Patch(Patch),
    Install {
        /// The one that the devices have now.
        version: String,
        work_order: String,
    },
}

#[derive(Clone, Deserialize)]
struct Patch {
    state: PatchState,
    due: String,
    work_order: String,
    note: String,
}

#[derive(Deserialize)]
struct SeveralRequest {
    change: Several,
}

#[derive(Deserialize)]
#[serde(rename_all = "snake_case")]
enum Several {
    Decide {
        /// The number of each, and the digest of what the person saw of it.
        findings: Vec<(u64, String)>,
        action: Action,
    },
    Assign {
        /// The number of each, and the revision of the assignment that the person saw.
        findings: Vec<(u64, u64)>,
        work: assignment::Change,
    },
}

/// A finding of several about which nothing, or not everything, was recorded.
#[derive(Serialize)]
struct Refused {
    number: u64,
    reason: &'static str,
    message: String,
}

/// After an installation or a declaration, answers with the devices that still have the finding.
pub(super) async fn apply(
    state: &State,
    session: &Session,
    request: &Request,
) -> Result<Response, Error> {
    let DecisionRequest { id, change } = request.json()?;
    let actor = state.actor(session)?;
    let number = parse_number(&id).ok_or_else(|| invalid("no finding has this number"))?;
    let collector = state.cache.get()?.required_collector()?.clone();
    let findings = Findings { collector };
    let finding = Box::pin(findings.get(number)).await.map_err(unchanged)?;
    let scope = change.scope.check(&finding)?;
    let may_stay_open = matches!(
        change.action,
        Action::Install { .. } | Action::Declare { .. }
    );
    let changes_inventory = change.action.changes_inventory();
    let ids = chosen(&finding, &scope)
        .into_iter()
        .map(|it| it.device_id.clone());
    let devices = Scope::Devices(ids.collect());

    let applied = Box::pin(change.action.apply(state, &actor.client, &finding, scope)).await;
    if changes_inventory {
        state.cache.read_after_change(applied.is_ok()).await;
    }
    applied?;
    state.cache.refresh_findings().await;

    // The change is made, so a failure to read its effect is no error.
    if may_stay_open && let Ok(after) = Box::pin(findings.get(number)).await {
        return exchange::json(&chosen(&after, &devices));
    }
    exchange::json(&())
}

/// Each finding gets a decision or an assignment of its own. Answers with those that did not.
pub(super) async fn apply_to_several(
    state: &State,
    session: &Session,
    request: &Request,
) -> Result<Response, Error> {
    let SeveralRequest { change } = request.json()?;
    let client = state.actor(session)?.client;
    let numbers = change.numbers();
    if !(1..=SELECTED_MAX).contains(&numbers.len()) {
        let message = format!("select from 1 to {SELECTED_MAX} findings");
        return Err(Error::invalid(message));
    }

    let collector = state.cache.get()?.required_collector()?.clone();
    let mut refused = Vec::new();
    let read = Box::pin(Findings { collector }.several(&numbers)).await;
    for finding in read.map_err(unchanged)? {
        if let Err(error) = Box::pin(change.apply(state, &client, &finding)).await {
            refused.push(Refused {
                number: finding.number,
                reason: error.reason().as_str(),
                message: error.to_string(),
            });
        }
    }
    state.cache.refresh_findings().await;
    exchange::json(&refused)
}

impl Several {
    fn numbers(&self) -> Vec<u64> {
        match self {
            Self::Decide { findings, .. } => findings.iter().map(|it| it.0).collect(),
            Self::Assign { findings, .. } => findings.iter().map(|it| it.0).collect(),
        }
    }

    async fn apply(&self, state: &State, client: &Client, finding: &Finding) -> Result<(), Error> {
        match self {
            Self::Decide { findings, action } => {
                let seen = findings.iter().find(|it| it.0 == finding.number);
                let digest = seen.map(|it| it.1.clone()).unwrap_or_default();
                let scope = SeenScope::Finding(digest).check(finding)?;
                action.clone().apply(state, client, finding, scope).await
            }
            Self::Assign { findings, work } => {
                let stored = finding.assignment.clone().unwrap_or_default();
                if !findings.contains(&(finding.number, stored.revision)) {
                    let author = stored.author;
                    let message = format!("{author} has assigned it meanwhile; look at it again");
                    return Err(Error::new(Reason::Conflict, message));
                }
                assignment::assign(client, finding, work).await.map(drop)
            }
        }
    }
}

impl SeenScope {
    /// Refuses it if the finding is no longer what the person saw.
    fn check(self, finding: &Finding) -> Result<Scope, Error> {
        let (is_unchanged, scope) = match self {
            Self::Finding(digest) => (digest == seen::of_finding(finding), Scope::Finding),
            Self::Class(digest) => (digest == seen::of_finding(finding), Scope::Class),
            Self::Models(digest, models) => {
                (digest == seen::of_finding(finding), Scope::Models(models))
            }
            Self::Devices(devices) => {
                let is_unchanged = devices.iter().all(|(id, digest)| {
                    let found = finding.occurrences.iter().find(|it| it.device_id == *id);
                    found.is_some_and(|it| seen::of_device(finding, it) == *digest)
                });
                let ids = devices.into_iter().map(|(id, _)| id).collect();
                (is_unchanged, Scope::Devices(ids))
            }
        };
        is_unchanged.then_some(scope).ok_or_else(|| {
            let message = "devices, versions or decisions of this finding have changed meanwhile, \
                           so nothing was recorded; cancel, review the page, and decide again";
            Error::new(Reason::Conflict, message)
        })
    }
}

impl Action {
    fn changes_inventory(&self) -> bool {
        matches!(
            self,
            Self::Install { .. } | Self::Declare { .. } | Self::ConfirmEnds {}
        )
    }

    async fn apply(
        self,
        state: &State,
        client: &Client,
        finding: &Finding,
        scope: Scope,
    ) -> Result<(), Error> {
        let current = state.cache.get()?;
        match self {
            Self::NotOurs { reason } => {
                let given = standing::add(client, &current.snapshot, finding, scope, &reason);
                given.await.map(drop)
            }
            Self::Declare { value } => {
                let devices = chosen(finding, &scope);
                declare::answer(client, &current.observed, (finding, &devices), &value).await
            }
            Self::ConfirmEnds {} => declare::confirm_ends(client, &chosen(finding, &scope)).await,
            Self::Decide {
                outcome,
                until_ms,
                owner,
                reason,
            } => {
                let choice = Choice {
                    outcome,
                    until_ms,
                    owner,
                    reason,
                    scope,
                };
                decide(client, finding, &choice).await.map(drop)
            }
            Self::Patch(patch) => {
                let entries = patch.entries(finding, &scope)?;
                patch::record(client, &entries).await.map(drop)
            }
            Self::Install {
                version,
                work_order,
            } => Box::pin(install(client, finding, &scope, version, work_order)).await,
        }
    }
}

async fn install(
    client: &Client,
    finding: &Finding,
    scope: &Scope,
    version: String,
    work_order: String,
) -> Result<(), Error> {
    let affected = affected(finding, scope)?;
    let devices: Vec<_> = affected.iter().map(|it| &*it.device_id).collect();
    let answer = Answer {
        advisory: finding.id(),
        state: Some("installed".to_owned()),
        new_version: Some(version),
        work_order: Some(work_order),
        ..Answer::default()
    };

    let list = Box::pin(WorkList::load(client)).await?;
    let plan = Plan::for_devices(&list, &devices, &answer)?;
    Box::pin(plan.store(client)).await
}

impl Patch {
    fn entries(&self, finding: &Finding, scope: &Scope) -> Result<Vec<PatchEntry>, Error> {
        let day = self.due.parse::<jiff::civil::Date>();
        if day.map(|it| it.to_string()).unwrap_or_default() != self.due {
            return Err(invalid("write the day as YYYY-MM-DD"));
        }
        let entry = |occurrence: &Occurrence| PatchEntry {
            advisory: finding.decision_subject().to_owned(),
            device: occurrence.device_id.clone(),
            version: occurrence.version.clone(),
            state: self.state,
            due: self.due.clone(),
            work_order: self.work_order.trim().to_owned(),
            note: self.note.trim().to_owned(),
        };
        Ok(affected(finding, scope)?.into_iter().map(entry).collect())
    }
}

/// The devices of the scope on which the finding is open or accepted.
fn chosen<'a>(finding: &'a Finding, scope: &Scope) -> Vec<&'a Occurrence> {
    let is_chosen = |occurrence: &&Occurrence| {
        let is_in_scope = match scope {
            Scope::Devices(ids) => ids.contains(&occurrence.device_id),
            Scope::Models(models) => models.contains(&ModelVersion::of(occurrence)),
            Scope::Finding | Scope::Class => true,
        };
        is_in_scope && (occurrence.is(FindingState::Open) || occurrence.is(FindingState::Accepted))
    };
    finding.occurrences.iter().filter(is_chosen).collect()
}

/// The devices of the scope that can have a patch; at least one.
fn affected<'a>(finding: &'a Finding, scope: &Scope) -> Result<Vec<&'a Occurrence>, Error> {
    let chosen = chosen(finding, scope);
    if finding.rule == ADVISORY && !chosen.is_empty() {
        Ok(chosen)
    } else {
        Err(invalid(
            "only a device that an advisory affects has a patch",
        ))
    }
}

/// A page takes these two reasons for a change whose outcome is not known.
fn unchanged(read: Error) -> Error {
    if [Reason::Unavailable, Reason::Deadline].contains(&read.reason()) {
        let message = format!("nothing was changed; try again in a moment ({read})");
        return Error::new(Reason::Overloaded, message);
    }
    read
}

fn invalid(message: &'static str) -> Error {
    Error::new(Reason::InvalidArgument, message)
}
