//! The check *care*: a device of life support or unknown criticality loses traffic only if a person
//! has chosen that for this device, and a pair of edges is no worse than one edge.

mod clone;
mod expected;
mod faults;
mod inline;
mod local_order;
mod losses;
mod outage;
mod paths;
mod vlans;

use std::collections::BTreeSet;
use std::time::Duration;

pub(super) use self::expected::Change;
use self::expected::possible_flows;
pub(super) use self::outage::wait_for_good_status;
use super::inline::Stream;
use super::layout::{Edge, Flow};
use super::report::{Inconclusive, Symptom, Violation};
use super::world::{Vlans, World};

#[derive(Default)]
pub(super) struct Care {
    /// The flows that have arrived after the last step.
    pub(super) arriving: Vec<Flow>,
    /// How often a flow had to arrive, which shows that the check has tested something.
    pub(super) required_count: usize,
    /// The box's streams whose loss was reported. They count again once they have arrived.
    lost_streams: Vec<Stream>,
    /// What the RADIUS host has answered after the last step.
    vlans: Option<Vlans>,
}

impl Care {
    /// Sends a message on each flow, and compares the result with that before the step.
    pub(super) fn check(
        &mut self,
        world: &World,
        change: &Change<'_>,
    ) -> Result<Option<Violation>, Inconclusive> {
        let possible = possible_flows(change.after);
        let mut arriving = world.probe(&possible, FIRST_TIMEOUT);

        let mut suspects = possible;
        suspects.retain(|flow| self.is_required(change, flow));
        self.required_count += suspects.len();
        suspects.retain(|flow| !arriving.contains(flow));

        let has_routes = suspects.iter().any(|flow| flow.traffic.is_routed());
        let period = if has_routes {
            GATEWAY_PERIOD
        } else {
            Duration::ZERO
        };
        let lost = confirm_losses(world, &suspects, |flow| flow.edge, period)?;
        arriving.extend(suspects.iter().filter(|flow| !lost.contains(flow)));

        let violation = Violation::of(&lost, |flow| self.symptom(flow));
        self.arriving = arriving;
        Ok(violation)
    }

    fn is_required(&self, change: &Change<'_>, flow: &Flow) -> bool {
        (self.has_arrived(flow) && change.must_continue(flow)) || change.must_resume(flow)
    }

    /// Also at another edge, since a move must not stop a flow.
    fn has_arrived(&self, flow: &Flow) -> bool {
        let is_same = |known: &Flow| known.device == flow.device && known.traffic == flow.traffic;

        self.arriving.iter().any(is_same)
    }

    fn symptom(&self, flow: &Flow) -> Symptom {
        if !self.has_arrived(flow) {
            Symptom::StillFiltered
        } else if !flow.traffic.is_routed() {
            Symptom::UnroutedLost
        } else if flow.traffic.is_udp() {
            Symptom::UdpRouteLost
        } else if flow.traffic.is_from_server() {
            Symptom::ReverseRouteLost
        } else {
            Symptom::TcpRouteLost
        }
    }
}

/// The suspects that stay without an answer, each next to the control of `control_edge`.
fn confirm_losses(
    world: &World,
    suspects: &[Flow],
    control_edge: impl Fn(&Flow) -> Edge,
    period: Duration,
) -> Result<Vec<Flow>, Inconclusive> {
    let controls = suspects
        .iter()
        .map(|flow| control_edge(flow).control(flow.traffic));
    let controls = Vec::from_iter(BTreeSet::from_iter(controls));
    let probe = |flows: &[Flow], timeout| world.probe(flows, timeout);

    losses::confirm(probe, suspects.to_vec(), &controls, period)
}

/// Each step waits this long if a flow is blocked. A required flow that misses it is tried again.
const FIRST_TIMEOUT: Duration = Duration::from_millis(400);

/// A gateway repeats what has failed within about two seconds. The router's rules act at once.
const GATEWAY_PERIOD: Duration = Duration::from_secs(6);
