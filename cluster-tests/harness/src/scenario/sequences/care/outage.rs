//! Compares the pair of edges with the single edge while parts of the hospital have failed.
//!
//! | During the outage | Ward must |
//! |---|---|
//! | a member and the core work | serve each flow of the pair again |
//! | a member works, the core does not | later deliver what the single edge delivers |
//! | no member works, or the core does not | not report a good status |
//!
//! All of that also holds without the node, and after the members have rebooted meanwhile.

use std::collections::BTreeSet;
use std::thread;
use std::time::Duration;

use super::{Care, confirm_losses, losses};
use crate::process::wait;
use crate::scenario::sequences::layout::{Edge, Flow, MEMBERS, Part, Traffic};
use crate::scenario::sequences::report::{Inconclusive, Symptom, Violation};
use crate::scenario::sequences::step::{REBOOT, Step};
use crate::scenario::sequences::world::World;

impl Care {
    /// Lets the parts fail, checks, and repairs them.
    pub(crate) fn check_outage(
        &self,
        world: &mut World,
        step: &Step,
    ) -> Result<Vec<Violation>, Inconclusive> {
        let mut flows = self.arriving.clone();
        flows.retain(|flow| flow.traffic.is_routed());
        flows.extend(Traffic::ROUTED.map(|traffic| Edge::Pair.control(traffic)));

        let mut violations = run(world, step, &flows)?;

        // On an overloaded machine keepalived's check can fail by itself, and the single edge has
        // none. So a violation counts only if a second outage shows it too.
        if !violations.is_empty() {
            let repeated = run(world, step, &flows)?;
            violations.retain(|first| {
                repeated
                    .iter()
                    .any(|second| second.symptom == first.symptom)
            });
        }
        Ok(violations)
    }
}

fn run(world: &mut World, step: &Step, flows: &[Flow]) -> Result<Vec<Violation>, Inconclusive> {
    let names = step.arguments.iter().filter(|name| *name != REBOOT);
    let parts: &BTreeSet<Part> = &names
        .map(|name| name.parse().expect("a part's name"))
        .collect();

    let is_intact = |member: &&str| parts.iter().all(|part| part.host() != *member);
    let has_member = MEMBERS.iter().any(is_intact);
    let has_core = !parts.contains(&Part::Core);

    wait_for_good_status(world)?;
    for part in parts {
        world.fail(*part);
    }
    if step.has_argument(REBOOT) {
        world.reboot_members();
    }

    let during_outage = if has_member && has_core {
        check_takeover(world, flows)?
    } else {
        send_until_noticed(world, flows);
        check_status(world)
    };
    let sent = (has_member && !has_core).then(|| SentMessages::send(world));

    for part in parts {
        world.start_part(*part);
    }
    world.wait_for_pair();
    wait_for_good_status(world)?;

    let mut violations = Vec::from_iter(during_outage);
    violations.extend(check_recovery(world, flows)?);
    if sent.is_some_and(|sent| sent.is_lost_only_by_pair(world)) {
        violations.extend(of_pair(Symptom::PairLosesMessage));
    }
    Ok(violations)
}

/// All flows must arrive without a failure for a while. One answer would prove little, because a
/// core sends a server's connections to either member.
fn check_takeover(world: &World, flows: &[Flow]) -> Result<Option<Violation>, Inconclusive> {
    let controls = Traffic::ROUTED.map(|traffic| Edge::Single.control(traffic));
    let all = [flows, &controls].concat();

    let begun = sys::clock::monotonic();
    let mut stable_since = begun;
    let mut failed_rounds = 0;

    while stable_since.elapsed() < NOTICE_TIME {
        thread::sleep(SEND_INTERVAL);
        let answered = world.probe(&all, PROBE_TIMEOUT);

        let mut failed = flows.to_vec();
        failed.retain(|flow| !answered.contains(flow));
        if failed.is_empty() {
            continue;
        }

        let has_controls = controls.iter().all(|flow| answered.contains(flow));
        failed_rounds = if has_controls { failed_rounds + 1 } else { 0 };
        stable_since = sys::clock::monotonic();

        if failed_rounds >= losses::ROUNDS && begun.elapsed() >= REACTION_TIME {
            return Ok(Violation::of(&failed, |_| Symptom::PairDoesNotServe));
        }
        if begun.elapsed() >= losses::CONTROL_DEADLINE {
            return Err(Inconclusive("the single edge fails too".to_owned()));
        }
    }
    Ok(None)
}

/// An edge without traffic may take half a minute to notice that its core is away.
fn send_until_noticed(world: &World, flows: &[Flow]) {
    let begun = sys::clock::monotonic();

    while begun.elapsed() < NOTICE_TIME {
        world.probe(flows, SEND_INTERVAL);
        thread::sleep(SEND_INTERVAL);
    }
}

fn check_recovery(world: &World, flows: &[Flow]) -> Result<Option<Violation>, Inconclusive> {
    let lost = confirm_losses(world, flows, |_| Edge::Single, wait::DEADLINE)?;

    Ok(Violation::of(&lost, |_| Symptom::NoRecovery))
}

fn check_status(world: &World) -> Option<Violation> {
    let control = [Edge::Pair.control(Traffic::Lab)];
    let is_served = || !world.probe(&control, PROBE_TIMEOUT).is_empty();
    let is_truthful = || !world.is_status_good() || is_served();

    match wait::within(REACTION_TIME, || is_truthful().then_some(())) {
        Some(()) => None,
        None => of_pair(Symptom::StatusGood),
    }
}

/// Also the positive control of [`check_status`], which a status that is never good would pass.
pub(crate) fn wait_for_good_status(world: &World) -> Result<(), Inconclusive> {
    let good = wait::within(wait::DEADLINE, || world.is_status_good().then_some(()));

    good.ok_or_else(|| Inconclusive("the status is not good although all parts work".to_owned()))
}

fn of_pair(symptom: Symptom) -> Option<Violation> {
    Violation::of(&[Edge::Pair.control(Traffic::Lab)], |_| symptom)
}

/// What both control devices have sent without reading an answer; `None` without a connection.
struct SentMessages {
    to_single: Option<Vec<u8>>,
    to_pair: Option<Vec<u8>>,
}

impl SentMessages {
    fn send(world: &World) -> Self {
        let send_to = |edge: Edge| {
            let flow = edge.control(Traffic::Lab);
            wait::within(CONNECT_PERIOD, || {
                world.send_and_close(&flow, PROBE_TIMEOUT)
            })
        };

        Self {
            to_single: send_to(Edge::Single),
            to_pair: send_to(Edge::Pair),
        }
    }

    fn is_lost_only_by_pair(&self, world: &World) -> bool {
        let arrives = |message: &[u8]| {
            wait::within(wait::DEADLINE, || world.has_received(message).then_some(())).is_some()
        };

        self.to_single.as_deref().is_some_and(arrives)
            && !self.to_pair.as_deref().is_some_and(arrives)
    }
}

/// An outage lasts at least until gateways and keepalived could notice it. If they are slower,
/// the check tests less, and still reports nothing false.
const NOTICE_TIME: Duration = Duration::from_secs(8);

/// The longest interruption that the manual states for a pair is 20 s.
const REACTION_TIME: Duration = Duration::from_secs(25);

const SEND_INTERVAL: Duration = Duration::from_millis(400);
const CONNECT_PERIOD: Duration = Duration::from_secs(8);
const PROBE_TIMEOUT: Duration = Duration::from_secs(2);
