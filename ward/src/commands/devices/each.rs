//! One order for one or several devices: each has its own result.

use std::cell::Cell;
use std::collections::BTreeSet;

use inventory::containment::at_once;
use kms_client::Client;
use segments::FirewallEffect;
use segments::vlan::SwitchEffect;
use serde::Serialize;

use super::view::{AnswerView, ReportView};
use crate::arguments::GlobalOptions;
use crate::error::{Failure, Reason};
use crate::known_device;
use crate::output::{Output, print};
use crate::progress;
use crate::route::DeviceName;
use crate::text::Table;

/// The outcome of an order for one device: it may be in force, yet not be enforced in time.
pub(super) struct Outcome {
    report: Option<ReportView>,
    failure: Option<Failure>,
}

impl Outcome {
    /// The order is in force; a failure describes what was not completed.
    pub(super) fn ordered(report: ReportView, failure: Option<Failure>) -> Self {
        Self {
            report: Some(report),
            failure,
        }
    }

    /// With what the order has done in the network. A quarantine that may not have ended fails.
    pub(super) fn with_effects(
        mut self,
        (firewall, switch): (Option<FirewallEffect>, Option<SwitchEffect>),
    ) -> Self {
        if switch.as_ref().is_some_and(|effect| effect.may_be_stuck) {
            let sentence = "this is recorded, but the device may still be in the quarantine VLAN; \
                            end its session at the switch";
            self.failure
                .get_or_insert(Failure::new(Reason::DEADLINE, sentence));
        }

        if let Some(report) = &mut self.report {
            report.firewall = firewall;
            report.switch = switch;
        }
        self
    }
}

/// Gives `order` for each device, then lets `follow` see how far it is carried out, and shows what
/// became of it. Fails when any did.
pub(super) async fn run<T>(
    global: &GlobalOptions,
    client: &Client,
    ids: &[String],
    order: impl AsyncFn(&str) -> Result<T, Failure>,
    follow: impl AsyncFn(T) -> Outcome,
) -> Result<(), Failure> {
    let mut seen = BTreeSet::new();
    let ids: Vec<_> = ids.iter().filter(|id| seen.insert(*id)).collect();
    let order = async |id: &String| match id.parse::<DeviceName>() {
        Ok(name) => order(name.as_str()).await,
        Err(problem) => Err(problem.into()),
    };
    let done = Cell::new(0);
    let follow = async |id: &String, given| {
        let outcome = match given {
            Ok(given) => follow(given).await,
            Err(failure) => Outcome {
                report: None,
                failure: Some(known_device::with_nearest(client, id, failure).await),
            },
        };
        done.set(done.get() + 1);
        progress::report(format!("{} of {} devices done", done.get(), ids.len()));
        (id.clone(), outcome)
    };
    let mut outcomes = order_all_then_follow(&ids, order, follow).await;
    if outcomes.len() > 1 {
        return several(global, outcomes);
    }
    match outcomes.pop() {
        Some((_, Outcome { report, failure })) => {
            if let Some(report) = report {
                print(global.format(), &AnswerView(report))?;
            }
            failure.map_or(Ok(()), Err)
        }
        None => Ok(()),
    }
}

/// Issues every order before waiting for any, so that a slow one leaves no other device connected.
async fn order_all_then_follow<T, U>(
    ids: &[&String],
    order: impl AsyncFn(&String) -> T,
    follow: impl AsyncFn(&String, T) -> U,
) -> Vec<U> {
    let given = ids.iter().map(async |id| (*id, order(id).await));
    let given = at_once(given.collect()).await;
    let followed = given.into_iter().map(async |(id, it)| follow(id, it).await);
    at_once(followed.collect()).await
}

fn several(global: &GlobalOptions, outcomes: Vec<(String, Outcome)>) -> Result<(), Failure> {
    let count = outcomes.len();
    let failures = outcomes.iter().filter_map(|(id, outcome)| {
        let failure = outcome.failure.as_ref()?;
        Some(failure.clone().of(id))
    });
    let failures: Vec<_> = failures.collect();
    let views = outcomes.into_iter().map(OutcomeView::from);
    print(global.format(), &OutcomeList(views.collect()))?;
    match failures.first() {
        None => Ok(()),
        Some(first) => {
            let failed = failures.len();
            Err(first
                .clone()
                .of(format!("{failed} of {count} devices failed, the first")))
        }
    }
}

/// Outcomes, as shown: one JSON array.
#[derive(Serialize)]
#[serde(transparent)]
struct OutcomeList(Vec<OutcomeView>);

#[derive(Serialize)]
struct OutcomeView {
    #[serde(flatten)]
    of: Of,
    /// Null when the order is in force, and enforced as far as was waited for.
    error: Option<ErrorView>,
}

#[derive(Serialize)]
#[serde(untagged)]
enum Of {
    Report(Box<ReportView>),
    Nothing { device_id: String },
}

#[derive(Serialize)]
struct ErrorView {
    reason: String,
    message: String,
}

impl From<(String, Outcome)> for OutcomeView {
    fn from((device_id, Outcome { report, failure }): (String, Outcome)) -> Self {
        Self {
            of: match report {
                Some(report) => Of::Report(Box::new(report)),
                None => Of::Nothing { device_id },
            },
            error: failure.map(|failure| ErrorView {
                reason: failure.reason().to_string(),
                message: failure.sentence().to_owned(),
            }),
        }
    }
}

impl Output for OutcomeList {
    fn text(&self) -> String {
        let effects = |of: &Of| match of {
            Of::Report(report) => [
                report.firewall.as_ref().map(|it| it.message.clone()),
                report.switch.as_ref().map(|it| it.message.clone()),
            ],
            Of::Nothing { .. } => [None, None],
        };
        let has_effect = |at: &usize| self.0.iter().any(|it| effects(&it.of)[*at].is_some());
        let shown = Vec::from_iter((0..EFFECT_COLUMNS.len()).filter(has_effect));

        let mut heading = vec!["DEVICE", "CONTAINED", "ORDER"];
        heading.extend(shown.iter().map(|at| EFFECT_COLUMNS[*at]));
        let mut table = Table::new(&heading);
        for OutcomeView { of, error } in &self.0 {
            let failed = error
                .as_ref()
                .map(|error| format!("failed: {}", error.reason));
            let (device, level, order) = match of {
                Of::Report(report) => {
                    // A release has no progress, and is recorded also if a switch does not follow.
                    let (device, level, order) = report.cells();
                    let unconfirmed = report.switch.as_ref().and(error.as_ref());
                    (
                        device,
                        level,
                        order.or(unconfirmed.map(|_| "not confirmed".to_owned())),
                    )
                }
                Of::Nothing { device_id } => (device_id.clone(), "unchanged".to_owned(), None),
            };
            let order = order.or(failed).unwrap_or_default();
            let effects = effects(of);
            let effects = shown
                .iter()
                .map(|at| effects[*at].clone().unwrap_or_default());
            table.row([device, level, order].into_iter().chain(effects));
        }
        table.text()
    }
}

const EFFECT_COLUMNS: [&str; 2] = ["FIREWALL", "SWITCH"];

#[cfg(test)]
mod tests {
    use inventory::limits::AT_ONCE_MAX;

    use super::*;

    // Mutation: each order is followed before the next ones are given.
    #[tokio::test]
    async fn every_order_is_given_before_any_is_followed() {
        let ids: Vec<_> = (0..3 * AT_ONCE_MAX).map(|n| format!("mon-{n}")).collect();
        let ids: Vec<_> = ids.iter().collect();
        let ordered = Cell::new(0);
        let order = async |_: &String| ordered.set(ordered.get() + 1);
        let follow = async |id: &String, ()| (id.clone(), ordered.get());
        let followed = order_all_then_follow(&ids, order, follow).await;
        let expected = ids.iter().map(|id| ((*id).clone(), ids.len()));
        assert_eq!(followed, expected.collect::<Vec<_>>());
    }
}
