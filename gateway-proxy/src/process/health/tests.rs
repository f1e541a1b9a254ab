//! Tests of when a gateway is ready.

use common::reason::Reason;
use kms_client::model::ContainLevel;

use super::*;
use crate::admission::ContainmentState;

fn device(id: &str) -> DeviceId {
    id.parse().unwrap()
}

fn health(containments: &[(&str, ContainLevel, u64)]) -> (Health, DeviceTable) {
    let device_table = DeviceTable::default();
    for (id, level, allowance_s) in containments {
        let containment = ContainmentState {
            level: *level,
            allowance: Duration::from_secs(*allowance_s),
            ..ContainmentState::default()
        };
        device_table.apply(&device(id), containment);
    }
    let devices = containments.iter().map(|(id, ..)| device(id));
    let health = Health::new(device_table.clone(), devices.collect());
    health.progress().ready();
    (health, device_table)
}

fn check(health: &Health, state: &str, faults: &[(&str, usize)]) {
    let now = health.check();
    let reported = now.faults.iter().map(|it| (it.reason.as_str(), it.devices));
    assert_eq!(
        (now.state.to_string(), reported.collect::<Vec<_>>()),
        (state.to_owned(), faults.to_vec())
    );
    assert_eq!(now.readiness.is_good(), state == "ready");
}

/// Mutation: `/ready` that checks the process alone.
#[test]
fn a_gateway_is_ready_while_it_serves_one_device_and_names_the_others() {
    let (health, device_table) = health(&[
        ("mon-1", ContainLevel::None, 0),
        ("mon-2", ContainLevel::None, 3_600),
        ("pump-7", ContainLevel::Isolate, 0),
    ]);
    device_table.lease().extend(sys::clock::boottime());
    check(&health, "ready", &[("NO_LEASE", 1)]);
    assert_eq!(health.check().faults[0].names, ["mon-1"]);
    let containment = ContainmentState {
        revision: 1,
        ..ContainmentState::default()
    };
    device_table.apply(&device("mon-2"), containment);
    let silent = common::error::Error::new(Reason::Unavailable, "no node answers");
    health.record_lease_request(Some(&silent));
    // The contained one is as it was ordered.
    check(&health, "not_ready", &[("NO_LEASE", 2)]);
    assert!(health.check().faults[0].sentence.contains("no node"));
    device_table.lease().extend(Duration::MAX);
    check(&health, "ready", &[]);
    let denied = |why| {
        let denied = common::error::Error::new(Reason::Denied, "the identity has ended");
        health.record_lease_request(Some(&denied.with_identity_refusal(why)));
    };
    // Its peers continue with one that is replaced, or that a policy refuses, for as long as it
    // may serve. Mutation: a gateway that is denied a lease serves nobody.
    for why in [None, Some(IdentityRefusal::Replaced)] {
        denied(why);
        check(&health, "ready", &[]);
    }
    // They refuse one that is revoked at once, whatever is left of its lease.
    denied(Some(IdentityRefusal::Revoked));
    check(&health, "not_ready", &[("DENIED", 2)]);
    health.record_lease_request(None);
    health.progress().stopping();
    check(&health, "stopping", &[]);
}

#[test]
fn a_failed_name_server_is_a_risk_and_does_not_affect_readiness() {
    let (health, device_table) = health(&[("mon-1", ContainLevel::None, 3_600)]);
    device_table.lease().extend(Duration::MAX);
    let now = health.check_with(&HashSet::from([&device("mon-1")]));
    let faults = Vec::from_iter(now.faults.iter().map(|it| (&*it.reason, &*it.effect)));
    assert_eq!(faults, [("NAME_SERVER_FAILED", "at_risk")]);
    assert!(now.readiness.is_good());
}

#[test]
fn a_device_unknown_to_the_kms_is_named_and_does_not_affect_readiness() {
    let (health, device_table) = health(&[]);
    device_table.lease().extend(Duration::MAX);
    health.serve([device("mom-1")].into());
    check(&health, "ready", &[("DEVICE_NOT_FOUND", 1)]);
}

#[test]
fn a_device_whose_routes_are_not_applied_is_not_served() {
    let (health, device_table) = health(&[
        ("mon-1", ContainLevel::None, 0),
        ("mon-2", ContainLevel::None, 0),
        ("pump-7", ContainLevel::Isolate, 0),
    ]);
    device_table.lease().extend(Duration::MAX);
    health.serve(HashSet::new());
    health.set_unrouted(["mon-1", "mon-2", "pump-7"].map(device).into());
    check(&health, "not_ready", &[("ROUTE_NOT_APPLIED", 2)]);
    assert_eq!(health.check().devices, 3);
    // Another of its routes is in force.
    health.serve([device("mon-1")].into());
    check(&health, "ready", &[("ROUTE_NOT_APPLIED", 1); 2]);
    assert_eq!(health.check().faults[1].effect, "partly_served");
    // A dead core beside a working one must not cost the floating address either.
    assert_eq!(Cause::SomeCores.effect(), "partly_served");
    health.set_unrouted(HashSet::new());
    check(&health, "ready", &[]);
}

#[test]
fn the_time_left_is_shown_while_the_kms_is_away() {
    let (health, device_table) = health(&[
        ("mon-1", ContainLevel::None, 36_000),
        ("mon-2", ContainLevel::None, 3_600),
        ("mon-3", ContainLevel::None, 0),
        ("pump-7", ContainLevel::Isolate, 600),
    ]);
    device_table.lease().extend(sys::clock::boottime());
    let left = health.check().time_left.unwrap();
    assert_eq!((left.devices, &*left.first_device), (2, "mon-2"));
    assert!(left.first_s <= 3_600);
    assert_eq!(left.last_s - left.first_s, 32_400);
    device_table.lease().extend(Duration::MAX);
    assert!(health.check().time_left.is_none());
}

#[test]
fn with_a_floating_address_it_is_ready_only_with_a_lease_and_a_route_table() {
    let settings = r#"
id = "edge"
role = "edge"
identity_dir = "/i"
state_dir = "/s"
floating = ["192.0.2.4"]
[ops]
listen = "127.0.0.1:0"
[[route]]
device = "mon-1"
protocol = "hl7"
listen = "192.0.2.4:2575"
core = "192.0.2.5:7200"
core_id = "core"
service = "lab"
from = ["192.0.2.64"]
"#;
    let dir = tempfile::tempdir().unwrap();
    let path = dir.path().join("gateway.toml");
    std::fs::write(&path, settings).unwrap();
    let config = Config::load(&path).unwrap();
    for is_lease_first in [true, false] {
        let (health, device_table) = health(&[]);
        check(&health, "ready", &[]);
        health.set_host_names(&config);
        for is_lease in [is_lease_first, !is_lease_first] {
            check(&health, "starting", &[]);
            if is_lease {
                device_table.lease().extend(Duration::MAX);
            } else {
                health.set_has_route_table();
            }
        }
        check(&health, "ready", &[]);
        health.serve([device("mon-1")].into());
        check(&health, "not_ready", &[("DEVICE_NOT_FOUND", 1)]);
    }
}

#[test]
fn no_allowance_is_left_once_the_clock_is_past_the_certificates() {
    let (health, device_table) = health(&[("mon-1", ContainLevel::None, 10_800)]);
    device_table.lease().extend(sys::clock::boottime());
    assert!(health.time_left().unwrap().first_s > 0);

    health.set_certificate_end(sys::clock::wall_ms());
    assert_eq!(health.time_left().unwrap().first_s, 0);
}
