//! The check *care* for the device behind the box.
//!
//! | Traffic | Ward must |
//! |---|---|
//! | without a route, and permitted | pass it, whatever has failed |
//! | with a route | serve it while all processes run and no other firewall drops it |
//! | with a route, otherwise | serve it, or not report a good status |
//!
//! Later fragments have no port. A box without its tables must take those to a route's server for
//! routed (ADR 0088), so this check does too.

use std::time::Duration;

use strum::IntoEnumIterator;

use super::{Care, losses};
use crate::process::wait;
use crate::scenario::sequences::inline::Stream;
use crate::scenario::sequences::layout::{Edge, Traffic};
use crate::scenario::sequences::model::InlineState;
use crate::scenario::sequences::report::{Inconclusive, Symptom, Violation};
use crate::scenario::sequences::world::World;

impl Care {
    pub(crate) fn check_inline(
        &mut self,
        world: &World,
        state: &InlineState,
    ) -> Result<Vec<Violation>, Inconclusive> {
        let mut unrouted = Vec::new();
        let mut routed = Vec::new();
        for stream in Stream::iter().filter(|stream| !self.lost_streams.contains(stream)) {
            let is_permitted = state.permits_unrouted(stream);

            if state.has_open_route(stream) || (is_permitted && state.resembles_route(stream)) {
                routed.push(stream);
            } else if is_permitted {
                unrouted.push(stream);
            }
        }

        self.required_count += unrouted.len();
        let mut found = vec![(
            Symptom::UnroutedLost,
            lost(world, &unrouted, UNROUTED_PERIOD)?,
        )];

        if state.is_intact() {
            self.required_count += routed.len();
            found.push((Symptom::BoxRouteLost, lost(world, &routed, ROUTED_PERIOD)?));
        } else {
            found.push((
                Symptom::StatusGoodAtBox,
                lost_with_good_status(world, &routed),
            ));
        }

        self.lost_streams = unanswered(world, &self.lost_streams);
        let mut violations = Vec::new();
        for (symptom, streams) in found {
            violations.extend(Violation::at_box(symptom, &streams));
            self.lost_streams.extend(streams);
        }
        Ok(violations)
    }
}

#[derive(Clone, Copy, PartialEq)]
enum Probe {
    Stream(Stream),
    /// A route through the same core, which shows that the machine is not just slow.
    Control,
}

fn lost(world: &World, streams: &[Stream], period: Duration) -> Result<Vec<Stream>, Inconclusive> {
    if are_answered_within(world, streams, FIRST_TIMEOUT) {
        return Ok(Vec::new());
    }

    let control = [Edge::Single.control(Traffic::Lab)];
    let probe = |probes: &[Probe], timeout| {
        if probes != [Probe::Control] {
            are_answered_within(world, streams, timeout);
        }

        let is_answered = |probe: &Probe| match probe {
            Probe::Stream(stream) => world.streams().is_answered(*stream),
            Probe::Control => world.probe(&control, timeout) == control,
        };
        probes.iter().copied().filter(is_answered).collect()
    };

    let suspects = streams.iter().copied().map(Probe::Stream).collect();
    losses::confirm(probe, suspects, &[Probe::Control], period)?;
    Ok(unanswered(world, streams))
}

fn lost_with_good_status(world: &World, streams: &[Stream]) -> Vec<Stream> {
    let is_truthful =
        || are_answered_within(world, streams, FIRST_TIMEOUT) || !world.is_status_good();

    match wait::within(STATUS_PERIOD, || is_truthful().then_some(())) {
        Some(()) => Vec::new(),
        None => unanswered(world, streams),
    }
}

fn are_answered_within(world: &World, streams: &[Stream], timeout: Duration) -> bool {
    wait::within(timeout, || {
        unanswered(world, streams).is_empty().then_some(())
    })
    .is_some()
}

fn unanswered(world: &World, streams: &[Stream]) -> Vec<Stream> {
    let is_unanswered = |stream: &Stream| !world.streams().is_answered(*stream);

    streams.iter().copied().filter(is_unanswered).collect()
}

const FIRST_TIMEOUT: Duration = Duration::from_secs(1);

/// After a pulled cable, the box switches the port on, and the hosts find each other again.
const UNROUTED_PERIOD: Duration = Duration::from_secs(12);

/// A gateway takes a silent tunnel for broken after 10 s, and then connects again.
const ROUTED_PERIOD: Duration = Duration::from_secs(40);

const STATUS_PERIOD: Duration = Duration::from_secs(60);
