//! Policies without a flow: which flows they admit, which they cut, and what stays in force when
//! new ones cannot be read.

use std::sync::Arc;
use std::time::Duration;

use futures::FutureExt;
use protocols::protocol::Protocol;

use crate::admission::{ContainmentState, DenyReason, DeviceTable, FlowGuard};

const PERMIT: &str = r#"@id("all") permit (principal, action, resource);"#;

/// What forbids flows under this condition.
fn forbid(condition: &str) -> Arc<[String]> {
    let forbid = format!(
        "@id(\"no\") forbid (principal, action == Ward::Action::\"Connect\", resource) \
         when {{ {condition} }};"
    );
    Arc::new([PERMIT.to_owned(), forbid])
}

/// Two devices under a lease of an hour, of which the first is the west wing's.
fn device_table() -> DeviceTable {
    let device_table = DeviceTable::default();
    let until = sys::clock::boottime() + Duration::from_secs(3600);
    device_table.lease().extend(until);
    for (device, gateway) in [("pump-7", Some("edge-west".to_owned())), ("pump-8", None)] {
        let containment = ContainmentState {
            gateway,
            ..ContainmentState::default()
        };
        device_table.apply(&device.parse().unwrap(), containment);
    }
    device_table
}

fn enter(
    device_table: &DeviceTable,
    device: &str,
    protocol: Protocol,
) -> Result<FlowGuard, DenyReason> {
    let device = device.parse().unwrap();
    let service = "pacs".parse().unwrap();
    device_table.admit(&device, &service, protocol)
}

// Mutation: new policies are not applied to live flows.
#[test]
fn a_policy_cuts_live_flows_and_refuses_new_ones() {
    for condition in [
        r#"principal == Ward::Device::"pump-7" && context.protocol == "dicom""#,
        r#"principal has gateway && principal.gateway == Ward::Gateway::"edge-west" &&
           context.protocol != "hl7""#,
    ] {
        let device_table = device_table();
        let cut = enter(&device_table, "pump-7", Protocol::Dicom).unwrap();
        let spared = [("pump-7", Protocol::Hl7), ("pump-8", Protocol::Dicom)];
        let live = spared.map(|(device, protocol)| enter(&device_table, device, protocol).unwrap());
        let mut stopped = Box::pin(cut.stopped());
        assert_eq!((&mut stopped).now_or_never(), None);

        assert!(device_table.set_policies(forbid(condition)).unwrap());

        assert_eq!((&mut stopped).now_or_never(), Some(DenyReason::Denied));
        assert_eq!(cut.check(), Err(DenyReason::Denied));
        let refused = enter(&device_table, "pump-7", Protocol::Dicom).unwrap_err();
        assert_eq!(refused, DenyReason::Denied, "{condition}");
        for (guard, (device, protocol)) in live.iter().zip(spared) {
            assert_eq!(guard.check(), Ok(()), "{condition}: {device} {protocol}");
            assert!(
                enter(&device_table, device, protocol).is_ok(),
                "{condition}"
            );
        }
        // What is permitted again is let in again; what was cut stays so.
        device_table.set_policies(forbid("false")).unwrap();
        assert!(enter(&device_table, "pump-7", Protocol::Dicom).is_ok());
        assert_eq!(cut.check(), Err(DenyReason::Denied));
    }
}

#[test]
fn a_device_that_moves_to_another_gateway_is_decided_again() {
    let device_table = device_table();
    let condition = r#"principal has gateway && principal.gateway == Ward::Gateway::"edge-east""#;
    device_table.set_policies(forbid(condition)).unwrap();
    let live = enter(&device_table, "pump-7", Protocol::Tcp).unwrap();
    let moved = ContainmentState {
        revision: 1,
        gateway: Some("edge-east".to_owned()),
        ..ContainmentState::default()
    };
    device_table.apply(&"pump-7".parse().unwrap(), moved);
    assert_eq!(live.check(), Err(DenyReason::Denied));
}

// Mutation: with the unreadable ones as an empty set, a newer policy stops every device.
#[test]
fn unreadable_policies_leave_the_former_ones_in_force() {
    let unreadable: Arc<[String]> = Arc::new(["permit (principal) until night;".to_owned()]);
    let device_table = device_table();
    assert!(device_table.set_policies(Arc::clone(&unreadable)).is_err());
    assert!(
        enter(&device_table, "pump-7", Protocol::Dicom).is_ok(),
        "as set here"
    );
    let former = forbid(r#"principal == Ward::Device::"pump-7""#);
    assert!(device_table.set_policies(Arc::clone(&former)).unwrap());
    assert!(device_table.set_policies(unreadable).is_err());
    assert_eq!(device_table.policies().as_ref(), Some(&former));
    let refused = enter(&device_table, "pump-7", Protocol::Dicom).unwrap_err();
    assert_eq!(refused, DenyReason::Denied);
    assert!(enter(&device_table, "pump-8", Protocol::Dicom).is_ok());
    assert!(
        !device_table.set_policies(former).unwrap(),
        "the same again"
    );
}

/// A moment that comes soon, as policies write it.
fn soon() -> String {
    let soon = sys::clock::wall_ms() + 1_500;
    let soon = common::time::timestamp(soon).unwrap();
    format!("datetime(\"{soon:.3}\")")
}

/// Sweeps until the flow is cut, which is not to be at once.
fn sweep_until_cut(device_table: &DeviceTable, live: &FlowGuard) {
    let begun = sys::clock::monotonic();
    while live.check().is_ok() {
        assert!(begun.elapsed() < Duration::from_secs(30), "it goes on");
        std::thread::sleep(Duration::from_millis(10));
        device_table.sweep();
    }
    assert_eq!(live.check(), Err(DenyReason::Denied));
    assert!(begun.elapsed() > Duration::from_millis(500), "too early");
}

// Mutation: a sweep that checks leases alone.
#[test]
fn a_flow_is_cut_when_its_hours_are_over() {
    let device_table = device_table();
    let condition = format!("context.now > {}", soon());
    device_table.set_policies(forbid(&condition)).unwrap();
    let live = enter(&device_table, "pump-7", Protocol::Tcp).unwrap();
    sweep_until_cut(&device_table, &live);
}

// Mutation: a sweep that checks only policies about the tunnel for a dependence on time.
#[test]
fn plain_text_ends_with_its_order_and_tunnels_continue() {
    let device_table = device_table();
    let about = r#"(principal == Ward::Device::"pump-7",
        action == Ward::Action::"ConnectPlain", resource)"#;
    let order = format!("@id(\"order\") permit {about};");
    let end = format!(
        "@id(\"end\") forbid {about} when {{ context.now >= {} }};",
        soon()
    );
    let policies = [PERMIT.to_owned(), order, end];
    device_table.set_policies(Arc::new(policies)).unwrap();
    let tunnel = enter(&device_table, "pump-7", Protocol::Tcp).unwrap();
    let plain = tunnel.for_plaintext().unwrap();
    sweep_until_cut(&device_table, &plain);
    assert_eq!(tunnel.check(), Ok(()));
    assert_eq!(tunnel.for_plaintext().unwrap_err(), DenyReason::Denied);
}
