//! Sequences of changes and orders from fixed seeds. The checks ask only the plan, and use no
//! comparison of the guard.

use fastrand::Rng;
use inventory::needs_naming;
use inventory::testing::NOW_MS;
use kms_client::model::{ContainLevel, Route};

use super::hospital::{
    EDGE, Hospital, Outcome, POOL, address, alarms, images, results, reverse_route, route,
    route_at_station,
};
use crate::care::change::Change;
use crate::plan::{Plan, declared_criticality};
use crate::rules::Connection;

const IDS: [&str; 4] = ["a", "b", "c", "d"];

#[derive(Clone, Copy, Debug)]
enum Step {
    Route(u8),
    PoolRoute,
    ReverseRoute(u8),
    RemoveRoute,
    Declare(&'static str),
    Retire,
    Enforce {
        includes: bool,
    },
    Audit,
    Allow {
        is_for_all: bool,
    },
    Disallow,
    Order(ContainLevel),
    Address(u8),
    TransparentRoute,
    /// Of a further device, without a profile and yet at a server's address.
    MistakenRoute,
    Service(&'static str),
    Gateway(u8),
    Network(&'static str),
}

#[test]
fn no_sequence_cuts_off_an_unnamed_device_or_weakens_an_order() {
    let required: usize = (0..2_000)
        .map(|seed| run_sequence(&mut Rng::with_seed(seed)))
        .sum();

    assert!(required > 20_000, "only {required} alarms had to pass");
}

#[test]
fn no_sequence_opens_a_server_to_a_restricted_address_or_closes_a_route_of_life_support() {
    let mut closed = 0;
    let mut required = 0;

    for seed in 0..400 {
        let random = &mut Rng::with_seed(seed);
        let mut hospital = with_devices();
        let mut steps = Vec::new();

        for _ in 0..20 {
            let before = hospital.plan();
            let routed = routed_connections(&hospital);
            let id = random.choice(IDS).unwrap();
            let step = draw_for_routes(random);
            if hospital.device(id).is_retired() || run(&mut hospital, id, step).is_err() {
                continue;
            }
            steps.push((id, step));

            let after = hospital.plan();
            for route in routed_connections(&hospital) {
                // A release is never refused. The finding reports an order that remains there.
                let is_left_under_order = matches!(step, Step::Order(ContainLevel::None))
                    && after.ordered_for(route.1.member).is_some()
                    && hospital.cut_off().iter().any(|id| id == route.0);

                if routed.contains(&route)
                    && before.passes(&route.1, NOW_MS)
                    && !is_left_under_order
                {
                    assert!(
                        after.passes(&route.1, NOW_MS),
                        "{route:?} is cut: {steps:?}"
                    );
                    required += usize::from(after.filtering(route.1.member).is_some());
                }
            }

            if matches!(step, Step::Order(_) | Step::Retire) {
                continue;
            }
            assert!(
                retains_orders(&before, &after),
                "an order is weaker: {steps:?}"
            );
            for connection in closed_by_restrictions(&before) {
                assert!(
                    !after.passes(&connection, NOW_MS),
                    "{connection:?} passes: {steps:?}"
                );
                closed += 1;
            }
        }
    }
    assert!(closed > 1_000 && required > 1_000, "{closed} {required}");
}

/// Those of the critical devices that are at an address which their route names.
fn routed_connections(hospital: &Hospital) -> Vec<(&'static str, Connection)> {
    let declared = &hospital.declarations.declared;
    let mut connections = Vec::new();

    for id in IDS.into_iter().filter(|id| is_protected(hospital, id)) {
        let member = *hospital.sightings.addresses[id].first().unwrap();
        let is_own = |route: &Route| {
            let accepts = route.from == [POOL] || route.from == [member.to_string()];
            route.device == id && route.service == "lab" && accepts
        };
        if declared.routes.iter().any(|(route, _)| is_own(route)) {
            connections.push((
                id,
                Connection {
                    member,
                    ..results(0)
                },
            ));
        }

        let mut reverse = declared.reverse_routes.iter().map(|stored| &stored.route);
        if reverse.any(|route| route.device == id && route.target.ip() == member) {
            connections.push((
                id,
                Connection {
                    member,
                    ..images(0, EDGE)
                },
            ));
        }
    }
    connections
}

fn closed_by_restrictions(plan: &Plan) -> impl Iterator<Item = Connection> {
    let members = plan.segments[0].restricted.keys();
    let connections = members.map(|&member| Connection {
        member,
        ..alarms(0)
    });
    connections.filter(|connection| !plan.passes(connection, NOW_MS))
}

fn with_devices() -> Hospital {
    let mut hospital = Hospital::new();
    for (id, host) in IDS.into_iter().zip(1..) {
        hospital
            .put_route(route(id, &address(host).to_string()))
            .unwrap();
        hospital.see(id, host);
    }
    hospital
}

/// Returns how often alarms had to pass.
fn run_sequence(random: &mut Rng) -> usize {
    let mut hospital = with_devices();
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
            let connection = Connection {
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

/// Without entries, which are meant to apply to restricted devices too.
fn draw_for_routes(random: &mut Rng) -> Step {
    match random.u8(..20) {
        0 => Step::TransparentRoute,
        1 => Step::MistakenRoute,
        2 => Step::Service(
            random
                .choice(["10.4.0.4:2575", "lab.example:2575"])
                .unwrap(),
        ),
        3 => Step::Gateway(random.u8(1..=5)),
        4 => Step::Network(random.choice(["10.3.0.0/24", "10.3.0.0/30"]).unwrap()),
        5..7 => Step::Order(ContainLevel::Restrict),
        7..10 => Step::ReverseRoute(random.u8(1..=4)),
        _ => Some(draw(random))
            .filter(|step| !matches!(step, Step::Allow { .. }))
            .unwrap_or(Step::RemoveRoute),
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
        Step::TransparentRoute => {
            hospital.put_route(route_at_station(id, POOL, Some("transparent")))?
        }
        Step::MistakenRoute => hospital.put_route(Route {
            edge: "edge-2".into(),
            ..route_at_station("e", POOL, None)
        })?,
        Step::Service(upstream) => hospital.put_service(upstream)?,
        Step::Gateway(host) => hospital
            .edit_segment(|it| it.gateways = vec![address(host).to_string(), EDGE.into()])?,
        Step::Network(network) => hospital.edit_segment(|it| it.networks = vec![network.into()])?,
    }
    Ok(())
}

fn must_continue(hospital: &Hospital, id: &str, (named, step): (&str, Step)) -> bool {
    let is_ordered_now = id == named && matches!(step, Step::Order(ContainLevel::Restrict));

    is_protected(hospital, id) && !is_ordered_now
}

fn is_protected(hospital: &Hospital, id: &str) -> bool {
    let device = hospital.device(id);

    needs_naming(declared_criticality(device)) && device.containment.level < ContainLevel::Isolate
}

fn is_filtered_by_name(hospital: &Hospital, id: &str) -> bool {
    let segment = &hospital.declarations.documents.segments["icu"].value;

    hospital.device(id).containment.level == ContainLevel::Restrict
        || segment.included.iter().any(|included| included == id)
}

fn retains_orders(before: &Plan, after: &Plan) -> bool {
    let mut restricted = before.segments[0].restricted.keys();

    before.isolated.is_subset(&after.isolated)
        && restricted.all(|address| {
            after.segments[0].is_restricted(*address)
                || after.segment_of(*address).is_none() && after.isolated.contains(address)
        })
}
