//! A case with the results of its steps, as the tool, the console and the report show it; and the
//! closing of a case, which depends on them.

use std::collections::BTreeMap;

use common::error::Error;
use common::reason::Reason;
use common::text::first_of;
use kms_client::Client;
use kms_client::documents::{CaseEntry, PlanRole, StepResult};
use serde::Serialize;

use crate::case::Case;
use crate::checks::Facts;
use crate::entry::{Action, take_fitting_results};
use crate::limits::DEVICES_NAMED_MAX;
use crate::step::{DeviceVerdict, State, Step, Verdict, steps};
use crate::{plan, store};

#[derive(Debug, Clone, Serialize)]
pub struct Overview {
    #[serde(flatten)]
    pub case: Case,
    /// By phase. The checks of a closed case are as they were when it was closed.
    pub steps: Vec<Step>,
    /// Whom to call, by today's plan; empty if none is stored.
    pub team: Vec<PlanRole>,
    /// The model and the criticality of each device, as the inventory has them now.
    #[serde(skip)]
    pub models: BTreeMap<String, [String; 2]>,
    pub now_ms: u64,
}

impl Overview {
    /// Reads a case and checks it. What cannot be read makes checks unknown, and is no error.
    pub async fn load(client: &Client, id: &str) -> Result<Self, Error> {
        Ok(Box::pin(Self::read(client, id)).await?.0)
    }

    /// With what to say of its alarms if it is closed now.
    async fn read(client: &Client, id: &str) -> Result<(Self, Option<String>), Error> {
        let mut case = store::load(client, id).await?;
        let mut alarms = None;
        let mut models = BTreeMap::new();
        let steps = if case.is_closed() {
            if !case.devices.is_empty() {
                let facts = Box::pin(Facts::load(client, &case)).await;
                facts.add_late_lapses(&mut case);
                models = facts.models(&case);
            }
            steps_at_closing(&case)
        } else {
            let facts = Box::pin(Facts::load(client, &case)).await;
            case.warnings.extend(facts.warnings(&case));
            let lapses = facts.lapses(&case);
            case.add_lapses(lapses);
            alarms = facts.open_alarms(&case);
            models = facts.models(&case);
            steps(&case, |check, device| facts.check(&case, check, device))
        };
        let team = match plan::load(client).await {
            Ok(stored) => stored.map(|it| it.value.roles).unwrap_or_default(),
            Err(error) => {
                let warning = format!("The plan cannot be read: {}.", error.message());
                case.warnings.push(warning);
                Vec::new()
            }
        };
        let overview = Self {
            case,
            steps,
            team,
            models,
            now_ms: sys::clock::wall_ms(),
        };
        Ok((overview, alarms))
    }

    /// The steps that keep the case from being closed.
    pub fn unsettled(&self) -> impl Iterator<Item = &Step> {
        let steps = self.steps.iter();
        steps.filter(|step| step.phase.precedes_closing() && !step.state.is_settled())
    }
}

/// Closes a case whose steps are all passed, done or skipped, and stores their results.
///
/// # Errors
///
/// `INVALID_ARGUMENT` if a step is not; `CONFLICT` if the case is closed, or changes meanwhile.
pub async fn close(client: &Client, id: &str) -> Result<Overview, Error> {
    let (overview, alarms) = Box::pin(Overview::read(client, id)).await?;
    let unsettled = overview.unsettled();
    let unsettled: Vec<_> = unsettled
        .map(|step| format!("{} ({})", step.id, step.state.as_str()))
        .collect();
    let results = results_at_closing(&overview.steps);
    if unsettled.is_empty() {
        Box::pin(store::record_lapses(client, &overview.case, Vec::new())).await?;
    }
    let closed = store::record(client, id, |case| {
        if let Some(entry) = case.entries_of(Action::Closed).next_back()
            && case.is_closed()
        {
            let message = format!("{} has closed case {id} already", entry.author);
            return Err(Error::new(Reason::Conflict, message));
        }
        if !unsettled.is_empty() {
            return Err(Error::invalid(format!(
                "case {id} has steps left: {}; do them, or say why one does not apply with `ward \
                 case skip {id} STEP --reason TEXT`",
                first_of(&unsettled, 20)
            )));
        }
        let mut changes = case.entries.iter().filter(|it| !it.is(Action::Lapsed));
        if changes.any(|entry| entry.number > overview.case.last_number) {
            let message = format!("case {id} has changed while it was checked; repeat the command");
            return Err(Error::new(Reason::Conflict, message));
        }
        Ok(CaseEntry {
            results: results.clone(),
            ..Action::Closed.body("", "")
        })
    });
    let mut case = Box::pin(closed).await?;
    case.warnings.extend(alarms);
    Ok(Overview { case, ..overview })
}

fn results_at_closing(steps: &[Step]) -> Vec<StepResult> {
    let checks = steps.iter().filter(|step| step.is_check);
    let mut results: Vec<_> = checks
        .map(|it| it.state.result(&it.id, &it.detail))
        .collect();
    for step in steps {
        let others = step
            .devices
            .iter()
            .filter(|it| it.verdict.state != State::Passed);
        for DeviceVerdict { device, verdict } in others.take(DEVICES_NAMED_MAX) {
            let name = format!("{}/{device}", step.id);
            results.push(verdict.state.result(&name, &verdict.detail));
        }
    }
    take_fitting_results(&mut results)
}

fn steps_at_closing(case: &Case) -> Vec<Step> {
    let closing = case.entries_of(Action::Closed).next_back();
    let results = closing.map_or(&[][..], |entry| &entry.body.results);
    let mut steps = steps(case, |_, _| Verdict::new(State::Unknown, ""));
    for step in steps.iter_mut().filter(|step| step.is_check) {
        let stored = results.iter().find(|result| result.step == step.id);
        let state = stored.and_then(|result| result.state.parse().ok());
        step.state = state.unwrap_or(State::Unknown);
        step.detail = stored.map(|it| it.detail.clone()).unwrap_or_default();
        let prefix = format!("{}/", step.id);
        let of_device = |result: &StepResult| {
            Some(DeviceVerdict {
                device: result.step.strip_prefix(&prefix)?.to_owned(),
                verdict: Verdict::new(result.state.parse().ok()?, result.detail.clone()),
            })
        };
        step.devices = results.iter().filter_map(of_device).collect();
    }
    steps
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testing::{OPENED_MS, case_of, write};

    #[test]
    fn a_closed_case_has_the_devices_that_did_not_pass() {
        let mut case = case_of(&["a", "b", "c"]);
        let decided = steps(&case, |_, device| match device {
            "a" => Verdict::new(State::Passed, ""),
            _ => Verdict::new(State::Skipped, device),
        });
        let body = CaseEntry {
            results: results_at_closing(&decided),
            ..Action::Closed.body("", "")
        };
        write(&mut case, OPENED_MS, body);
        let first = steps_at_closing(&case).remove(0);
        let details = first.devices.iter().map(|it| it.verdict.detail.as_str());
        assert_eq!(Vec::from_iter(details), ["b", "c"]);
    }
}
