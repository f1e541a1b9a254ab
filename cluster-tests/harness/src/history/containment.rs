//! Containment: an order is complete only when the edge has acknowledged it, or after a while all
//! cores. For a device with a limit it is enough that every lease from before the order has
//! expired. An order that existed before the gateways joined waits for none: the first lease is
//! granted with the order.

use super::record::{Answer, Call, Op, Subject};

/// What is known of orders besides the calls of clients and of the edge.
#[derive(Clone, Debug, Default)]
pub struct Observations {
    /// When the last gateway had joined.
    pub joined: u64,
    /// For each core, when it began to acknowledge an order.
    pub cores: [Vec<OrderEvent>; 2],
    /// When a watch showed an order as settled. Few clients ask about an order that late.
    pub settled: Vec<OrderEvent>,
}

#[derive(Clone, Copy, Debug)]
pub struct OrderEvent {
    pub device: usize,
    pub epoch: u64,
    pub at: u64,
}

/// Every other device has an offline allowance of 0, and the rest has none.
#[must_use]
pub fn has_limit(device: usize) -> bool {
    device.is_multiple_of(2)
}

/// An order that was called complete too early.
#[derive(Debug)]
pub struct PrematureCompletion(pub Call);

/// How many orders were complete, and which of them too early.
#[must_use]
pub fn check(calls: &[Call], observed: &Observations) -> (usize, Vec<PrematureCompletion>) {
    let settled: Vec<Call> = observed.settled.iter().map(as_answer).collect();
    let orders = calls
        .iter()
        .chain(&settled)
        .filter_map(|call| match (call.op, call.answer) {
            (op, Answer::Done(epoch)) if is_order(op) && epoch > 0 => Some((call, epoch)),
            _ => None,
        });

    let mut complete = 0;
    let mut early = Vec::new();
    for (order, epoch) in orders {
        complete += 1;
        let begun = earliest_begin(calls, order, epoch);
        let is_limited = matches!(order.subject, Subject::Device(device) if has_limit(device));
        let is_over = || is_lease_expired(calls, order) || !may_be_forwarded(calls, order, epoch);

        let excuse = begun < observed.joined
            || is_acknowledged(calls, order, epoch)
            || (order.ended >= begun + ALL_GATEWAYS_NS
                && have_cores_confirmed(observed, order, epoch))
            || (is_limited && is_over());
        if !excuse {
            early.push(PrematureCompletion(order.clone()));
        }
    }
    (complete, early)
}

/// A settled order says the same as the answer that it is complete.
fn as_answer(settled: &OrderEvent) -> Call {
    Call {
        id: 0,
        client: 0,
        node: 0,
        subject: Subject::Device(settled.device),
        op: Op::Isolate,
        begun: settled.at,
        ended: settled.at,
        answer: Answer::Done(settled.epoch),
        context: String::new(),
    }
}

fn have_cores_confirmed(observed: &Observations, order: &Call, epoch: u64) -> bool {
    let confirms = |event: &OrderEvent| {
        Subject::Device(event.device) == order.subject
            && event.epoch >= epoch
            && event.at < order.ended
    };
    observed.cores.iter().all(|core| core.iter().any(confirms))
}

/// The earliest time at which the order may have been in force: the first request for it may have
/// been answered without its epoch.
fn earliest_begin(calls: &[Call], order: &Call, epoch: u64) -> u64 {
    let may_be_it = |call: &&Call| {
        call.subject == order.subject
            && is_order(call.op)
            && match call.answer {
                Answer::Done(of) => of == epoch || of == 0,
                Answer::Unknown(_) => true,
                Answer::Refused(_) => false,
            }
    };
    let begun = calls.iter().filter(may_be_it).map(|call| call.begun);
    begun.min().unwrap_or(order.begun)
}

/// Whether the edge had begun to acknowledge it.
fn is_acknowledged(calls: &[Call], order: &Call, epoch: u64) -> bool {
    let acknowledges = |call: &Call| matches!(call.op, Op::Acknowledge(of) if of >= epoch);
    let mut same = calls.iter().filter(|call| call.subject == order.subject);
    same.any(|call| acknowledges(call) && call.begun < order.ended)
}

/// Whether leases from before the first order against the device have run out.
fn is_lease_expired(calls: &[Call], order: &Call) -> bool {
    let ordered = |call: &&Call| {
        call.subject == order.subject && matches!(call.op, Op::Isolate | Op::Release | Op::Revoke)
    };
    let first = calls.iter().filter(ordered).map(|call| call.begun).min();
    first.is_some_and(|first| order.ended - first >= LEASE_NS)
}

/// Whether there may be a lease whose gateway does not know of the order: one that was requested
/// before any answer to the order. Later ones were granted with it.
fn may_be_forwarded(calls: &[Call], order: &Call, epoch: u64) -> bool {
    let same = |call: &&Call| {
        call.subject == order.subject && is_order(call.op) && call.answer == Answer::Done(epoch)
    };
    let answered = calls.iter().filter(same).map(|call| call.ended).min();
    let known = answered.unwrap_or(order.ended);
    let from = order.ended.saturating_sub(LEASE_NS);
    let mut leases = calls.iter().filter(|call| call.subject == Subject::Lease);
    leases.any(|lease| lease.ended >= from && lease.begun < known)
}

fn is_order(op: Op) -> bool {
    matches!(op, Op::Isolate | Op::Revoke)
}

const LEASE_NS: u64 = 10_000_000_000;
/// For so long an order waits for the edge, whatever the cores say.
const ALL_GATEWAYS_NS: u64 = 2_000_000_000;

#[cfg(test)]
mod tests {
    use std::slice;

    use super::*;

    fn joined_at(joined: u64) -> Observations {
        Observations {
            joined,
            ..Observations::default()
        }
    }

    #[test]
    fn without_a_limit_it_takes_the_edge_or_both_cores_however_late() {
        let order = Call::example(Subject::Device(1), Op::Isolate, (1, 2), Answer::Done(0));
        let event = |at| OrderEvent {
            device: 1,
            epoch: 1,
            at,
        };
        let mut observed = joined_at(0);
        observed.settled.push(event(100 * LEASE_NS));

        for (core, early) in [(0, 1), (1, 0)] {
            observed.cores[core].push(event(5));
            assert_eq!(check(slice::from_ref(&order), &observed).1.len(), early);
        }
    }

    #[test]
    fn an_order_is_complete_once_it_is_acknowledged_or_leases_have_run_out() {
        let call = |begun, subject, op, number| {
            Call::example(subject, op, (begun, begun + 10), Answer::Done(number))
        };
        let device = Subject::Device(2);
        let check = |early: usize, others: &[Call], at: u64, epoch: u64| {
            let mut calls = others.to_vec();
            calls.push(call(at, device, Op::Isolate, epoch));
            assert_eq!(
                super::check(&calls, &joined_at(0)).1.len(),
                early,
                "{calls:?}"
            );
        };
        let lease = call(1, Subject::Lease, Op::Renew, 5);
        check(0, &[], 100, 1);
        check(1, slice::from_ref(&lease), 100, 1);
        check(0, slice::from_ref(&lease), 100, 0);
        check(
            0,
            &[lease.clone(), call(105, device, Op::Acknowledge(1), 0)],
            100,
            1,
        );
        check(
            1,
            &[lease.clone(), call(50, device, Op::Acknowledge(1), 0)],
            100,
            2,
        );
        check(
            1,
            &[lease.clone(), call(120, device, Op::Acknowledge(1), 0)],
            100,
            1,
        );
        // Mutation: an order that was answered after the first lease was requested is early, though
        // it existed before the gateway did.
        let calls = [lease.clone(), call(0, device, Op::Isolate, 1)];
        assert_eq!(super::check(&calls, &joined_at(1)).1.len(), 0);
        assert_eq!(super::check(&calls, &joined_at(0)).1.len(), 1);
        // Answered before there was any lease, and requested again.
        let first = call(1, device, Op::Isolate, 1);
        let later = call(50, Subject::Lease, Op::Renew, 5);
        check(0, &[first, later], 100, 1);
        // Ordered before, and pending since.
        let before = call(2, device, Op::Isolate, 0);
        let late = call(LEASE_NS, Subject::Lease, Op::Renew, 9);
        check(0, &[before, late], LEASE_NS + 100, 1);
    }
}
