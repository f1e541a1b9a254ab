//! Sequences of changes and orders from fixed seeds. The checks ask only the plan, and use no
//! comparison of the guard.

use fastrand::Rng;
use inventory::needs_naming;
use inventory::testing::NOW_MS;
use kms_client::model::ContainLevel;

use super::hospital::{Hospital, Outcome, POOL, address, alarms, reverse_route, route};
use crate::care::change::Change;
use crate::plan::{Plan, declared_criticality};

const IDS: [&str; 4] = ["a", "b", "c", "d"];

#[derive(Clone, Copy, Debug)]
enum Step {
    Route(u8),
    PoolRoute,
    ReverseRoute(u8),
    RemoveRoute,
    Declare(&'static str),
    Retire,
    Enforce { includes: bool },
    Audit,
    Allow { is_for_all: bool },
    Disallow,
    Order(ContainLevel),
    Address(u8),
}

#[test]
fn no_sequence_cuts_off_an_unnamed_device_or_weakens_an_order() {
    let required: usize = (0..2_000)
        .map(|seed| run_sequence(&mut Rng::with_seed(seed)))
        .sum();

    assert!(required > 20_000, "only {required} alarms had to pass");
}

/// Returns how often alarms had to pass.
fn run_sequence(random: &mut Rng) -> usize {
    let mut hospital = Hospital::new();
    for (id, host) in IDS.into_iter().zip(1..) {
        hospital
            .put_route(route(id, &address(host).to_string()))
            .unwrap();
        hospital.see(id, host);
    }

    let mut steps = Vec::new();
    let mut required = 0;
    let mut before = hospital.plan();
    for _ in 0..16 {
        let id = random.choice(IDS).unwrap();
        let step = draw(random);
        if hospital.device(id).is_retired() || run(&mut hospital, id, step).is_err() {
            continue;
        }
        steps.push((id, step));

        let after = hospital.plan();
        for other in IDS
            .into_iter()
            .filter(|other| must_continue(&hospital, other, (id, step)))
        {
            let member = *hospital.sightings.addresses[other].first().unwrap();
            let connection = crate::Connection {
                member,
                ..alarms(0)
            };

            // Whoever has let it be filtered relies only on the entries.
            let is_relied_on = !is_filtered_by_name(&hospital, other)
                || before.segments[0].permits(&connection, NOW_MS)
                    && before.segments[0].filters(member);

            // At another's filtered address it is cut off already, and an order is never refused.
            let mut own = before
                .addresses(other)
                .chain(before.former_addresses(other));
            let borrows_entry = matches!(step, Step::Order(_))
                && before.segments[0].filters(member)
                && !after.isolated.contains(&member)
                && !own.any(|address| address == member);

            if before.passes(&connection, NOW_MS) && is_relied_on && !borrows_entry {
                assert!(
                    after.passes(&connection, NOW_MS),
                    "{other} is cut off: {steps:?}"
                );
                required += 1;
            }
        }

        let may_end_orders = matches!(step, Step::Order(_) | Step::Retire);
        assert!(
            may_end_orders || retains_orders(&before, &after),
            "an order is weaker: {steps:?}"
        );
        before = after;
    }
    required
}

fn draw(random: &mut Rng) -> Step {
    let host = random.u8(1..=5);
    let criticality = random
        .choice(["life-support", "life-support", "", "diagnostic"])
        .unwrap();
    let levels = [
        ContainLevel::None,
        ContainLevel::Restrict,
        ContainLevel::Isolate,
    ];

    match random.u8(..22) {
        0..2 => Step::Route(host),
        2..4 => Step::PoolRoute,
        4 => Step::ReverseRoute(host),
        5..7 => Step::RemoveRoute,
        7..10 => Step::Declare(criticality),
        10 => Step::Retire,
        11..13 => Step::Enforce {
            includes: random.bool(),
        },
        13 => Step::Audit,
        14..16 => Step::Allow {
            is_for_all: random.bool(),
        },
        16 => Step::Disallow,
        17..20 => Step::Order(random.choice(levels).unwrap()),
        _ => Step::Address(host),
    }
}

fn run(hospital: &mut Hospital, id: &str, step: Step) -> Outcome {
    match step {
        Step::Route(host) => hospital.put_route(route(id, &address(host).to_string()))?,
        Step::PoolRoute => hospital.put_route(route(id, POOL))?,
        Step::ReverseRoute(host) => {
            hospital.change(Change::PutReverseRoute(&reverse_route(id, host, "edge-1")))?;
        }
        Step::RemoveRoute => hospital.remove_route(id)?,
        Step::Declare(criticality) => hospital.declare(id, criticality)?,
        Step::Retire => hospital.change(Change::Retire(&[id.to_owned()]))?,
        Step::Enforce { includes } => hospital.enforce(includes.then_some(id).as_slice())?,
        Step::Audit => hospital.edit_segment(|segment| {
            segment.enforced_ms = 0;
            segment.included.clear();
            segment.left_out_addresses.clear();
        })?,
        Step::Allow { is_for_all } => hospital.allow((!is_for_all).then_some(id).as_slice())?,
        Step::Disallow => hospital.disallow()?,
        Step::Order(level) => hospital.order(id, level, &[]),
        Step::Address(host) => hospital.see(id, host),
    }
    Ok(())
}

fn must_continue(hospital: &Hospital, id: &str, (named, step): (&str, Step)) -> bool {
    let device = hospital.device(id);
    let is_ordered_now = id == named && matches!(step, Step::Order(ContainLevel::Restrict));

    needs_naming(declared_criticality(device))
        && device.containment.level < ContainLevel::Isolate
        && !is_ordered_now
}

fn is_filtered_by_name(hospital: &Hospital, id: &str) -> bool {
    let segment = &hospital.declarations.documents.segments["icu"].value;

    hospital.device(id).containment.level == ContainLevel::Restrict
        || segment.included.iter().any(|included| included == id)
}

fn retains_orders(before: &Plan, after: &Plan) -> bool {
    before.isolated.is_subset(&after.isolated)
        && before.segments[0]
            .restricted
            .is_subset(&after.segments[0].restricted)
}
