//! Lists and diagnoses follow the gateways' verdicts on routes, with and without a collector.

use std::time::Duration;

use collector_api::refusal::RefusalReason;
use inventory::testing::{NOW_MS, Site, refusal};
use inventory::{AttentionKind, Cause, Gateway, Observed, RouteVerdict, State};
use kms_client::model::GatewayRole;
use routes::delivery::{DeliveryState, RouteDelivery};

use crate::diagnoses::{site, state_and_diagnosis};

fn verdict(state: DeliveryState, reason: &str) -> RouteDelivery {
    RouteDelivery {
        service: "lab".into(),
        gateway: "edge-1".into(),
        state,
        reason: reason.into(),
        is_used: true,
        usual_pause: Some(Duration::from_secs(2)),
        ..RouteDelivery::default()
    }
}

fn judged(mut site: Site, route: &RouteDelivery) -> Site {
    let of_device = site.declared.route_verdicts.entry("ct-2".into());
    of_device
        .or_default()
        .push(RouteVerdict::new(route, NOW_MS));
    site
}

/// Changes of [`site`] after which nothing but a verdict shows a fault.
const WITHOUT_FAULT: [fn(&mut Site); 6] = [
    |_| {},
    |site| site.observed = Observed::default(),
    |site| site.observed.devices.clear(),
    |site| site.observed.status.reporters.clear(),
    |site| site.observed.devices[0].conversations[0].answers = None,
    |site| {
        site.declared.routes.clear();
        site.observed.devices.clear();
    },
];

#[test]
fn a_route_that_fails_or_is_quiet_overrides_good_and_unknown_news() {
    let failing = verdict(DeliveryState::Failing, "UPSTREAM_REFUSED");
    let quiet = verdict(DeliveryState::Quiet, "");

    for change in WITHOUT_FAULT {
        for (route, cause, text) in [
            (&failing, Cause::NotDelivered, "lab refuses connections"),
            (&quiet, Cause::Quiet, "pauses for at most 2 s"),
        ] {
            let mut site = judged(site(), route);
            change(&mut site);

            let (state, found) = state_and_diagnosis(&site, &[]);
            assert_eq!((state, found.cause), (State::Failing, cause), "{found:?}");
            assert!(found.why.contains(text), "{found:?}");

            let attention = site.snapshot().attention();
            assert!(attention.iter().any(|it| it.kind == AttentionKind::Failing));
        }
    }
}

#[test]
fn a_route_that_was_never_used_is_no_fault() {
    let unused = RouteDelivery {
        is_used: false,
        ..verdict(DeliveryState::Failing, "CORE_UNREACHABLE")
    };
    let (state, _) = state_and_diagnosis(&judged(site(), &unused), &[]);
    assert_eq!(state, State::Active);
}

#[test]
fn delivery_alone_is_no_positive_answer() {
    let mut site = judged(site(), &verdict(DeliveryState::Delivering, ""));
    site.observed = Observed::default();

    let (state, found) = state_and_diagnosis(&site, &[]);
    assert_eq!(state, State::Enrolled);
    assert!(found.why.contains("for lab is delivered"), "{found:?}");
}

#[test]
fn a_pause_that_may_be_of_life_support_is_named_without_the_collector() {
    let paused = RouteDelivery {
        may_be_life_support: true,
        quiet_for: Some(std::time::Duration::from_secs(60)),
        usual_pause: Some(std::time::Duration::from_secs(1)),
        ..verdict(DeliveryState::Delivering, "")
    };
    let mut site = judged(site(), &paused);
    site.observed = Observed::default();

    let (_, found) = state_and_diagnosis(&site, &[]);
    assert!(found.why.contains("an unusual pause"), "{found:?}");
}

#[test]
fn a_refusal_stays_in_front_and_is_not_repeated() {
    let event = refusal(1, "ct-2", RefusalReason::UpstreamRefused);

    for (reason, is_added) in [("UPSTREAM_REFUSED", false), ("CORE_UNREACHABLE", true)] {
        let mut site = judged(site(), &verdict(DeliveryState::Failing, reason));
        site.observed.devices[0].last_refusal = Some(event.clone().into());

        let (state, found) = state_and_diagnosis(&site, std::slice::from_ref(&event));
        assert_eq!((state, found.cause), (State::Refused, Cause::Refused));
        assert_eq!(found.why.contains("Also, its route"), is_added, "{found:?}");
    }
}

#[test]
fn the_destination_of_a_reverse_route_is_the_device() {
    let route = RouteDelivery {
        gateway: "core-1".into(),
        ..verdict(DeliveryState::Failing, "UPSTREAM_REFUSED")
    };
    let mut site = judged(site(), &route);
    site.declared.gateways.push(Gateway {
        id: "core-1".into(),
        role: GatewayRole::Core,
        ..Gateway::default()
    });

    let why = state_and_diagnosis(&site, &[]).1.why;
    assert!(why.starts_with("its reverse route lab has failed"), "{why}");
    assert!(why.contains("it does not accept the connection"), "{why}");
}
