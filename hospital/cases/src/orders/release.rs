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

/// Decides which of the contained (quarantined) devices `ids` of an incident case take their next
/// step back to normal service. No order is given here.
///
/// A device returns in two steps: first to `Observe`, where its traffic flows but is watched, and
/// later to no containment. A step needs the case's checks, such as that of the firmware, to be
/// settled (passed or skipped). `is_forced` overrides the checks, but never moves a device whose
/// state is unknown or whose order this case may not end.
///
/// Returns the devices that stay as they are, each with its reason, and the steps of the others.
fn decide(case: &Case, facts: &Facts, ids: Vec<String>, is_forced: bool) -> (Released, Vec<Move>) {
    let mut unsettled_by_device = HashMap::<_, Vec<_>>::new();
    for check in Check::ALL {
        for found in checked(case, check, |device| facts.check(case, check, device)).devices {
            if !found.verdict.state.is_settled() {
                let label = format!("{} {}", check.id(), found.verdict.state.as_str());
                let unsettled = unsettled_by_device.entry(found.device).or_default();
                unsettled.push((check, label, found.verdict.detail));
            }
        }
    }

    let mut staying = Released::default();
    let mut moves = Vec::new();
    for device in ids {
        let (from, has_taken_first_step, other_case) = match facts.stage(case, &device) {
            Ok(stage) => stage,
            Err(verdict) => {
                staying.held.insert(device, verdict.detail);
                continue;
            }
        };
        if let Some(reason) = obstacle(case, &from) {
            staying.left_out.insert(device, reason);
            continue;
        }

        let to = if has_taken_first_step {
            ContainLevel::None
        } else {
            ContainLevel::Observe
        };

        // The check of the watching period is required only for the second step.
        let mut objections = Vec::new();
        for (check, label, detail) in unsettled_by_device.remove(&device).unwrap_or_default() {
            if precedes(check, to) {
                objections.push((label, detail));
            }
        }

        // A device has one order at a time. If this case's order has replaced that of another case,
        // the other case may still rely on the block. `is_forced` overrides this too.
        let is_blocked = from.level > ContainLevel::Observe;
        if is_blocked && let Some(other) = other_case {
            let detail = format!("its order has replaced one of case {other}");
            objections.push(("another case".to_owned(), detail));
        }

        if objections.is_empty() || is_forced {
            let overridden = objections.into_iter().map(|(label, _)| label).collect();
            moves.push(Move {
                device,
                from,
                to,
                overridden,
            });
        } else {
            let sentences: Vec<_> = objections
                .iter()
                .map(|(label, detail)| format!("{label}: {detail}"))
                .collect();
            staying.held.insert(device, sentences.join(". "));
        }
    }
    (staying, moves)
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
