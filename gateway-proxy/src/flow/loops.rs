//! Detects a route that leads back to itself, also through other gateways (ADR 0068). Called before
//! each connect for a flow.
//!
//! Nothing may be added to a flow's bytes, so the source port carries the evidence. While the
//! connections of a route get no answer, each is made from the port that follows that of its cause
//! in a fixed pseudo-random sequence. A flow that comes back through `n` gateways then has a port
//! `n` steps further. When that happens [`ROUNDS_MAX`] times in a row, it is a loop.

use std::collections::{BTreeMap, VecDeque};
use std::hash::{BuildHasher, BuildHasherDefault, DefaultHasher};
use std::net::SocketAddr;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use common::ids::{DeviceId, ServiceName};

use crate::limits::{ROUTES_MAX, TRACE_PORT_MIN};

/// How to connect for a flow.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum LoopCheck {
    Clear,
    /// From this port, to see whether the flow comes back.
    Trace(u16),
    Loop,
}

/// Decides on a connect for a flow that has come from `source`.
pub(crate) fn check(
    device: &DeviceId,
    service: &ServiceName,
    source: Option<SocketAddr>,
) -> LoopCheck {
    let Some(source) = source else {
        return LoopCheck::Clear;
    };
    let key = key(device, service);
    let now = sys::clock::boottime();
    let mut routes = routes();
    if routes.len() >= 2 * ROUTES_MAX {
        routes.pop_first();
    }
    routes.entry(key).or_default().check(source.port(), now)
}

/// A flow of this route was answered or has finished, which none in a loop does.
pub(super) fn record_answer(device: &DeviceId, service: &ServiceName) {
    let key = key(device, service);
    if let Some(route) = routes().get_mut(&key) {
        route.untraced = (route.untraced + UNTRACED).min(UNTRACED_MAX);
    }
}

/// The recent connects of one route.
#[derive(Default)]
struct Connects {
    /// When they are forgotten, on `CLOCK_BOOTTIME`.
    until: Duration,
    /// How many more are made without a trace.
    untraced: u8,
    traces: VecDeque<Trace>,
}

#[derive(Clone, Copy)]
struct Trace {
    port: u16,
    /// Through how many other gateways its cause came back.
    hops: u8,
    /// How often in a row.
    rounds: u8,
}

impl Connects {
    fn check(&mut self, source_port: u16, now: Duration) -> LoopCheck {
        if std::mem::replace(&mut self.until, now + MEMORY) <= now {
            (self.untraced, self.traces) = (UNTRACED, VecDeque::new());
        }
        if self.untraced > 0 {
            self.untraced -= 1;
            return LoopCheck::Clear;
        }
        let returned = self
            .traces
            .iter()
            .filter_map(|it| it.returned_as(source_port));
        let (rounds, hops) = returned.max().unwrap_or((0, 0));
        if rounds >= ROUNDS_MAX {
            // After the route is corrected, a device may have this port by chance.
            self.traces
                .retain(|it| it.returned_as(source_port).is_none());
            return LoopCheck::Loop;
        }
        self.traces.truncate(TRACES_MAX - 1);
        let port = next_port(source_port);
        self.traces.push_front(Trace { port, hops, rounds });
        LoopCheck::Trace(port)
    }
}

impl Trace {
    /// The rounds and hops of a flow from this port, if it may be this connection.
    fn returned_as(self, source_port: u16) -> Option<(u8, u8)> {
        let ports = std::iter::successors(Some(self.port), |port| Some(next_port(*port)));
        let (hops, _) = (0..HOPS_MAX)
            .zip(ports)
            .find(|(_, port)| *port == source_port)?;
        let before = if hops == self.hops { self.rounds } else { 0 };
        Some((before + 1, hops))
    }
}

/// A quadratic congruential sequence through all of 61440 to 65535, above Linux's ephemeral ports.
/// Gateways of all versions must agree on it.
fn next_port(port: u16) -> u16 {
    let factor = port.wrapping_mul(1_766).wrapping_add(2_531);
    port.wrapping_mul(factor).wrapping_add(1_013) | TRACE_PORT_MIN
}

fn key(device: &DeviceId, service: &ServiceName) -> u64 {
    BuildHasherDefault::<DefaultHasher>::default().hash_one((device, service))
}

/// Locked when a flow opens and when it ends.
fn routes() -> MutexGuard<'static, BTreeMap<u64, Connects>> {
    static ROUTES: Mutex<BTreeMap<u64, Connects>> = Mutex::new(BTreeMap::new());
    ROUTES.lock().unwrap_or_else(PoisonError::into_inner)
}

/// Connects without a trace after a pause, and for each answer.
const UNTRACED: u8 = 2;
const UNTRACED_MAX: u8 = 64;
/// The length of such a pause.
const MEMORY: Duration = Duration::from_secs(5);
const TRACES_MAX: usize = 64;
/// Gateways that connect in one round of a loop.
const HOPS_MAX: u8 = 8;
const ROUNDS_MAX: u8 = 7;

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    #[test]
    fn a_loop_through_up_to_eight_gateways_ends_within_eleven_rounds() {
        for length in 1..=usize::from(HOPS_MAX) {
            let mut gateways: Vec<_> = (0..length).map(|_| Connects::default()).collect();
            let mut port = 40_000;
            let ends = (0..11 * length).any(|hop| {
                match gateways[hop % length].check(port, Duration::ZERO) {
                    LoopCheck::Clear => port += 2,
                    LoopCheck::Trace(next) => port = next,
                    LoopCheck::Loop => return true,
                }
                false
            });
            assert!(ends, "{length} gateways");
        }
    }

    #[test]
    fn unanswered_connections_of_a_device_are_no_loop() {
        for step in [0_u16, 1, 2, 3, 7, 4_095] {
            let mut route = Connects::default();
            for number in 0..4_200_u16 {
                let port = number.wrapping_mul(step) | 0xf000;
                assert_ne!(
                    route.check(port, Duration::ZERO),
                    LoopCheck::Loop,
                    "step {step}"
                );
            }
        }
    }

    #[test]
    fn a_route_that_is_answered_is_not_traced() {
        let device = "answered-1".parse().unwrap();
        let service = "lab".parse().unwrap();
        for port in 1..200 {
            let source = Some(([192, 0, 2, 1], port).into());
            assert_eq!(check(&device, &service, source), LoopCheck::Clear);
            record_answer(&device, &service);
        }
    }

    #[test]
    fn the_sequence_of_ports_is_fixed_and_has_one_cycle() {
        assert_eq!([0, 1].map(next_port), [62_453, 62_654]);
        let ports = std::iter::successors(Some(0xf000), |port| Some(next_port(*port)));
        assert_eq!(ports.take(5_000).collect::<BTreeSet<_>>().len(), 4_096);
    }
}
