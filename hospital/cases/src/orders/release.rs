//! The staged return: from containment to `observe`, and after the watch to no order.

use std::collections::{BTreeMap, BTreeSet, HashMap};

use common::error::Error;
use common::released_text::case_results;
use common::text::first_of;
use inventory::containment::{action, at_once};
use kms_client::Client;
use kms_client::documents::{CaseEntry, StepResult};
use kms_client::model::{ContainLevel, Containment};
use serde::Serialize;

use super::guard::lower;
use super::proposal::selected;
use crate::case::Case;
use crate::checks::Facts;
use crate::entry::Action;
use crate::input::long;
use crate::lapse::Lapse;
use crate::step::{Check, State, checked};
use crate::store::{self, Listed};

/// What one call has done. The maps have the reason for each device id.
#[derive(Debug, Clone, Default, Serialize)]
pub struct Released {
    /// Those that have returned, and are watched now.
    pub observed: Vec<String>,
    /// Those whose order has ended.
    pub ended: Vec<String>,
    /// Those that are not ready, or for which a read or the order has failed.
    pub held: BTreeMap<String, String>,
    /// Those without an order that this case may end.
    pub left_out: BTreeMap<String, String>,
    /// Why the case does not show all of it; `None` if it does.
    pub unrecorded: Option<String>,
    /// About other cases that have the devices; sentences for people.
    pub warnings: Vec<String>,
}

/// Moves each device in `named`, or else of the case, one stage further if its checks are settled.
/// With a reason in `anyway`, also if they are not.
///
/// # Errors
///
/// `INVALID_ARGUMENT` for a closed case, a device that it lacks, and an empty reason.
pub async fn release(
    client: &Client,
    case: &Case,
    named: &[String],
    anyway: Option<&str>,
) -> Result<Released, Error> {
    let ids = selected(case, named)?;
    let anyway = anyway.map(|it| long("the reason", it)).transpose()?;
    let facts = Facts::load(client, case).await;
    let (mut released, moves) = decide(case, &facts, ids, anyway.is_some());
    let mut calls = Vec::new();
    for next in &moves {
        calls.push(Box::pin(lower(client, &next.device, &next.from, next.to)));
    }
    let answers = at_once(calls).await;
    // Devices whose checks have the same states share an entry.
    let mut entries = BTreeMap::<(ContainLevel, Vec<State>), CaseEntry>::new();
    let mut lapses = facts.lapses(case);
    for (next, answer) in moves.into_iter().zip(answers) {
        let Move {
            device,
            to,
            overridden,
            ..
        } = next;
        if let Err(error) = answer {
            released
                .held
                .insert(device, format!("its return is not confirmed: {error}"));
            continue;
        }
        if let Some(reason) = anyway.filter(|_| !overridden.is_empty()) {
            let level = to.as_str();
            let despite = overridden.join(", ");
            let text = format!("it was released to the level {level} despite {despite}: {reason}");
            lapses.push(Lapse::new(sys::clock::wall_ms(), &device, "release", &text));
        }
        let (states, results) = results(case, &facts, &device, to);
        let entry = entries.entry((to, states)).or_insert_with(|| CaseEntry {
            results,
            ..Action::Released.body(to.as_str(), anyway.unwrap_or_default())
        });
        entry.devices.push(device.clone());
        if to == ContainLevel::None {
            released.ended.push(device);
        } else {
            released.observed.push(device);
        }
    }
    if let Err(error) = Box::pin(store::record_lapses(client, case, lapses)).await {
        released.unrecorded = Some(format!("devices, or what went wrong before it: {error}"));
    }
    for entry in entries.into_values() {
        if let Err(error) = Box::pin(store::record(client, &case.id, |_| Ok(entry.clone()))).await {
            released.unrecorded = Some(format!("{}: {error}", first_of(&entry.devices, 5)));
        }
    }
    released.warnings = Box::pin(other_cases(client, case, &released)).await;
    Ok(released)
}

/// A sentence for each other open incident with a device that was moved.
async fn other_cases(client: &Client, case: &Case, released: &Released) -> Vec<String> {
    let moved: BTreeSet<_> = released.observed.iter().chain(&released.ended).collect();
    if moved.is_empty() {
        return Vec::new();
    }
    let all = match store::list(client).await {
        Ok(all) => all,
        Err(error) => return vec![format!("Other cases cannot be read: {error}.")],
    };
    let mut warnings = Vec::new();
    for Listed { id, mut summary } in all {
        summary.devices.retain(|device| moved.contains(device));
        let is_open = summary.closed_ms == 0 && !summary.is_drill;
        if id != case.id && is_open && !summary.devices.is_empty() {
            let devices = first_of(&summary.devices, 10);
            warnings.push(format!(
                "Case {id} is open and also has {devices}; tell its lead."
            ));
        }
    }
    warnings
}

/// The next stage of one device.
struct Move {
    device: String,
    from: Containment,
    to: ContainLevel,
    /// What would have held it, such as `firmware failed`.
    overridden: Vec<String>,
}

fn decide(case: &Case, facts: &Facts, ids: Vec<String>, is_forced: bool) -> (Released, Vec<Move>) {
    let mut unsettled = HashMap::<_, Vec<_>>::new();
    for check in Check::ALL {
        for found in checked(case, check, |device| facts.check(case, check, device)).devices {
            if !found.verdict.state.is_settled() {
                let step = check.id();
                let state = found.verdict.state.as_str();
                let why = (format!("{step} {state}"), found.verdict.detail);
                unsettled
                    .entry(found.device)
                    .or_default()
                    .push((check, why));
            }
        }
    }
    let mut released = Released::default();
    let mut moves = Vec::new();
    for device in ids {
        let (from, has_returned, other_case) = match facts.stage(case, &device) {
            Ok(stage) => stage,
            Err(verdict) => {
                released.held.insert(device, verdict.detail);
                continue;
            }
        };
        if let Some(why) = obstacle(case, &from) {
            released.left_out.insert(device, why);
            continue;
        }
        let to = if has_returned {
            ContainLevel::None
        } else {
            ContainLevel::Observe
        };
        let own = unsettled.remove(&device).unwrap_or_default().into_iter();
        let own = own.filter(|(check, _)| precedes(*check, to));
        let mut reasons: Vec<_> = own.map(|(_, why)| why).collect();
        if let Some(other) = other_case.filter(|_| from.level > ContainLevel::Observe) {
            let detail = format!("its order has replaced one of case {other}");
            reasons.push(("another case".to_owned(), detail));
        }
        if reasons.is_empty() || is_forced {
            let overridden = reasons.into_iter().map(|(what, _)| what).collect();
            moves.push(Move {
                device,
                from,
                to,
                overridden,
            });
        } else {
            let reasons = reasons.iter().map(|(what, why)| format!("{what}: {why}"));
            let reasons: Vec<_> = reasons.collect();
            released.held.insert(device, reasons.join(". "));
        }
    }
    (released, moves)
}

fn obstacle(case: &Case, order: &Containment) -> Option<String> {
    if order.level == ContainLevel::None {
        return Some("no order".to_owned());
    }
    let level_max = if case.is_drill {
        ContainLevel::Observe
    } else {
        ContainLevel::Isolate
    };
    if order.level > level_max {
        return Some(action(order));
    }
    (order.case_id != case.id).then(|| format!("{}, not for this case", action(order)))
}

/// Whether a check must be settled before a device goes to this level.
fn precedes(check: Check, level: ContainLevel) -> bool {
    check != Check::Watch || level == ContainLevel::None
}

/// The results without skips, so that a failure stays known.
fn results(
    case: &Case,
    facts: &Facts,
    device: &str,
    to: ContainLevel,
) -> (Vec<State>, Vec<StepResult>) {
    let checks = Check::ALL.into_iter().filter(|check| precedes(*check, to));
    let results = checks.map(|check| {
        let verdict = facts.check(case, check, device);
        let detail = case_results::check_detail(device, &verdict.detail);
        (verdict.state, verdict.state.result(check.id(), &detail))
    });
    results.unzip()
}
