//! Decides about a finding, or records the state of its patch, under the session's identity.

use collector_api::finding::{ADVISORY, FindingState, parse_number};
use collector_api::v1::{Finding, Occurrence};
use common::error::Error;
use common::reason::Reason;
use findings::patch::{self, PatchEntry, PatchState};
use findings::{Choice, Findings, Outcome, Scope, decide};
use inventory::limits::COLLECTOR_WAIT;
use kms_client::Client;
use serde::Deserialize;

use super::seen;
use crate::exchange::{self, Request, Response};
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
    /// Id and digest.
    Devices(Vec<(String, String)>),
}

#[derive(Deserialize)]
#[serde(rename_all = "snake_case")]
enum Action {
    Decide {
        outcome: Outcome,
        until_ms: u64,
        owner: String,
        reason: String,
    },
    Patch(Patch),
}

#[derive(Deserialize)]
struct Patch {
    state: PatchState,
    due: String,
    work_order: String,
    note: String,
}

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
    let finding = Box::pin(findings.get(number)).await?;
    let scope = change.scope.check(&finding)?;
    Box::pin(change.action.apply(&actor.client, &finding, scope)).await?;
    // The next page shows the change.
    let cache = &state.cache.findings;
    cache.read(&findings.collector, true, COLLECTOR_WAIT).await;
    exchange::json(&())
}

impl SeenScope {
    /// Refuses it if the finding is no longer what the person saw.
    fn check(self, finding: &Finding) -> Result<Scope, Error> {
        let (is_unchanged, scope) = match self {
            Self::Finding(digest) => (digest == seen::of_finding(finding), Scope::Finding),
            Self::Class(digest) => (digest == seen::of_finding(finding), Scope::Class),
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
    async fn apply(self, client: &Client, finding: &Finding, scope: Scope) -> Result<(), Error> {
        match self {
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
        }
    }
}

impl Patch {
    fn entries(&self, finding: &Finding, scope: &Scope) -> Result<Vec<PatchEntry>, Error> {
        let day = self.due.parse::<jiff::civil::Date>();
        if day.map(|it| it.to_string()).unwrap_or_default() != self.due {
            return Err(invalid("write the day as YYYY-MM-DD"));
        }
        let is_chosen = |occurrence: &&Occurrence| {
            let is_in_scope = match scope {
                Scope::Devices(ids) => ids.contains(&occurrence.device_id),
                Scope::Finding | Scope::Class => true,
            };
            is_in_scope
                && (occurrence.is(FindingState::Open) || occurrence.is(FindingState::Accepted))
        };
        let entry = |occurrence: &Occurrence| PatchEntry {
            advisory: finding.decision_subject().to_owned(),
            device: occurrence.device_id.clone(),
            version: occurrence.version.clone(),
            state: self.state,
            due: self.due.clone(),
            work_order: self.work_order.trim().to_owned(),
            note: self.note.trim().to_owned(),
        };
        let chosen = finding.occurrences.iter().filter(is_chosen);
        let entries: Vec<_> = chosen.map(entry).collect();
        if finding.rule == ADVISORY && !entries.is_empty() {
            Ok(entries)
        } else {
            Err(invalid(
                "only a device that an advisory affects has a patch",
            ))
        }
    }
}

fn invalid(message: &'static str) -> Error {
    Error::new(Reason::InvalidArgument, message)
}
