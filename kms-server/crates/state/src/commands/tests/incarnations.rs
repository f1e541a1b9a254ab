//! Ids that come back after a revocation, and devices that move: what the former one had stays
//! refused.

use super::super::{MoveDevice, OrderContainment, ReenrollDevice, RevokeGateway};
use super::*;
use crate::{ContainLevel, DeviceState};

/// The gateway `id` joins with this key, by a token of the same number.
fn join(state: &mut State, id: &str, key: u8) -> Result<Outcome, Refusal> {
    state.run(token(key, Role::Gateway, id, u64::MAX))?;
    state.run(consume(key, key, Role::Gateway))
}

fn revoke(gateway_id: &str) -> Command {
    let gateway_id = gateway_id.to_owned();
    Command::RevokeGateway(RevokeGateway { gateway_id })
}

/// The gateway with this key gets a certificate for a device's.
fn certify(
    state: &mut State,
    gateway: (&str, u8),
    device: &str,
    key: u8,
) -> Result<Outcome, Refusal> {
    let role = Role::Gateway;
    let (id, own) = gateway;
    run_as(
        state,
        (role, id, own),
        certificate(Role::Device, device, key, u64::MAX),
    )
}

fn run_as(
    state: &mut State,
    caller: (Role, &str, u8),
    command: Command,
) -> Result<Outcome, Refusal> {
    let (role, id, key) = caller;
    let guard = Precondition {
        policy_epoch: state.index.counters().policy_epoch,
        role,
        id: id.to_owned(),
        spki_sha256: [key; 32],
    };
    let proposal = Proposal {
        guard: Some(guard),
        ..Proposal::internal(state.now_ms, command)
    };
    state.propose(proposal).0
}

fn accepts(state: &State, role: Role, id: &str, key: u8) -> bool {
    state.index.accepts(role, id, &[key; 32]) == Some(true)
}

fn move_to(device: &str, gateway: &str) -> Command {
    Command::MoveDevice(MoveDevice {
        device_id: device.to_owned(),
        gateway: gateway.to_owned(),
    })
}

// Mutation: any token enrols a revoked id, or the number does not grow.
#[test]
fn only_a_token_made_after_the_revocation_brings_a_gateway_back() {
    let mut state = State::begun();
    join(&mut state, "edge", 1).unwrap();
    let earlier = token(2, Role::Gateway, "edge", u64::MAX);
    state.run(earlier).unwrap();
    assert_eq!(state.index.ended_incarnation(Role::Gateway, "edge"), 0);
    state.run(revoke("edge")).unwrap();
    assert_eq!(state.index.ended_incarnation(Role::Gateway, "edge"), 1);
    state.refuse(consume(2, 2, Role::Gateway), Refusal::IdentityRevoked);

    join(&mut state, "edge", 3).unwrap();
    assert!(accepts(&state, Role::Gateway, "edge", 3));
    assert!(!accepts(&state, Role::Gateway, "edge", 1));
    assert!(state.index.is_revoked(Role::Gateway, "edge", &[1; 32]));
    let now = state.index.incarnation(Role::Gateway, "edge");
    assert_eq!((now.current, now.ended, now.readmission), (2, 1, None));
    // Mutation: a token of before the revocation takes the id from whoever has it now.
    state.refuse(consume(2, 2, Role::Gateway), Refusal::TokenInvalid);
    // Joining again without a revocation does not end the incarnations that others check
    // certificates against.
    join(&mut state, "edge", 4).unwrap();
    let now = state.index.incarnation(Role::Gateway, "edge");
    assert_eq!((now.current, now.ended), (3, 1));
    assert!(!accepts(&state, Role::Gateway, "edge", 3));
    assert!(!state.index.is_revoked(Role::Gateway, "edge", &[3; 32]));
    let ended: Vec<_> = state.index.ended_incarnations().collect();
    assert_eq!(ended, [(Role::Gateway, "edge", 1)]);
}

// Mutation: a second revocation changes nothing, and the token that leaked enrols the gateway.
#[test]
fn revoking_a_gateway_again_withdraws_its_new_join_token() {
    let mut state = State::begun();
    join(&mut state, "edge", 1).unwrap();
    state.run(revoke("edge")).unwrap();
    state
        .run(token(2, Role::Gateway, "edge", u64::MAX))
        .unwrap();
    state.run(revoke("edge")).unwrap();
    state.refuse(consume(2, 2, Role::Gateway), Refusal::IdentityRevoked);
    let same = state.records();
    state.run(revoke("edge")).unwrap();
    assert_eq!(state.records(), same);
    join(&mut state, "edge", 3).unwrap();
    assert!(accepts(&state, Role::Gateway, "edge", 3));
}

// Mutation: a device's certificate renews itself after its gateway was revoked.
#[test]
fn the_keys_of_devices_go_with_the_gateway_that_has_them() {
    let mut state = State::begun();
    join(&mut state, "edge", 1).unwrap();
    join(&mut state, "east", 2).unwrap();
    state.run(enroll("mon-1", "device/mon-1", 1)).unwrap();
    certify(&mut state, ("edge", 1), "mon-1", 11).unwrap();
    certify(&mut state, ("east", 2), "mon-1", 12).unwrap();
    let renewal = certificate(Role::Device, "mon-1", 13, u64::MAX);
    run_as(&mut state, (Role::Device, "mon-1", 11), renewal.clone()).unwrap();
    state.run(revoke("edge")).unwrap();
    for (key, expected) in [(11, false), (12, true), (13, false)] {
        assert_eq!(
            accepts(&state, Role::Device, "mon-1", key),
            expected,
            "{key}"
        );
    }
    let refused = run_as(&mut state, (Role::Device, "mon-1", 13), renewal);
    assert_eq!(refused, Err(Refusal::StaleGuard));

    join(&mut state, "edge", 3).unwrap();
    let again = certify(&mut state, ("edge", 3), "mon-1", 11);
    assert_eq!(again, Err(Refusal::KeyHeldByFormer));
    certify(&mut state, ("edge", 3), "mon-1", 14).unwrap();
    assert!(accepts(&state, Role::Device, "mon-1", 14));
}

// Mutation: a device's key without a known gateway renews its own certificate.
#[test]
fn a_device_s_certificate_of_an_older_format_does_not_renew_itself() {
    let mut state = State::begun_in(5);
    join(&mut state, "edge", 1).unwrap();
    state.run(enroll("mon-1", "device/mon-1", 1)).unwrap();
    certify(&mut state, ("edge", 1), "mon-1", 11).unwrap();
    let renewal = certificate(Role::Device, "mon-1", 11, u64::MAX);
    run_as(&mut state, (Role::Device, "mon-1", 11), renewal.clone()).unwrap();
    let raise = RaiseFormat {
        version: 6,
        next_node_id: state.index.counters().next_node_id,
    };
    state.run(Command::RaiseFormat(raise)).unwrap();
    state.run(revoke("edge")).unwrap();
    let refused = run_as(&mut state, (Role::Device, "mon-1", 11), renewal.clone());
    assert_eq!(refused, Err(Refusal::KeyHeldByFormer));

    // A gateway that is accepted continues with the same key, and is known to have it from then on.
    join(&mut state, "east", 2).unwrap();
    certify(&mut state, ("east", 2), "mon-1", 11).unwrap();
    run_as(&mut state, (Role::Device, "mon-1", 11), renewal).unwrap();
}

#[test]
fn a_device_that_moves_leaves_its_former_gateway_nothing() {
    let mut state = State::begun();
    join(&mut state, "edge", 1).unwrap();
    join(&mut state, "east", 2).unwrap();
    state.run(enroll("mon-1", "device/mon-1", 1)).unwrap();
    certify(&mut state, ("edge", 1), "mon-1", 11).unwrap();
    state.refuse(move_to("mon-2", "east"), Refusal::DeviceNotFound);
    state.refuse(move_to("mon-1", "nobody"), Refusal::GatewayNotFound);
    let before = state.index.device("mon-1").unwrap().clone();
    state.run(move_to("mon-1", "east")).unwrap();
    let device = state.index.device("mon-1").unwrap();
    assert_eq!(
        (device.gateway.as_str(), device.revision),
        ("east", before.revision + 1)
    );
    assert_eq!(
        (device.key_id, &device.sealed),
        (before.key_id, &before.sealed)
    );
    assert!(!accepts(&state, Role::Device, "mon-1", 11));
    assert_eq!(state.index.ended_incarnation(Role::Device, "mon-1"), 1);
    // What was decided before the move is not carried out behind it.
    let late = certify(&mut state, ("edge", 1), "mon-1", 11);
    assert_eq!(late, Err(Refusal::Conflict));
    certify(&mut state, ("east", 2), "mon-1", 12).unwrap();

    let same = state.records();
    state.run(move_to("mon-1", "east")).unwrap();
    assert_eq!(state.records(), same, "it is there already");
    assert!(accepts(&state, Role::Device, "mon-1", 12));
}

#[test]
fn a_revoked_device_comes_back_with_the_next_version_of_its_key() {
    let mut state = State::begun();
    join(&mut state, "edge", 1).unwrap();
    state.run(enroll("mon-1", "device/mon-1", 1)).unwrap();
    certify(&mut state, ("edge", 1), "mon-1", 11).unwrap();
    let reenroll = |state: &State, inventory: u64| {
        let key = state.index.key(&key_id(1)).unwrap();
        Command::ReenrollDevice(Box::new(ReenrollDevice {
            device_id: "mon-1".to_owned(),
            gateway: String::new(),
            sealed_inventory: record(&RecordPath::device("mon-1", key_id(1)), inventory),
            rotation: RotateKey {
                key_id: key_id(1),
                expected_revision: key.revision,
                version: 2,
                sealed: record(&version_of("device/mon-1", 1, 2), 1),
            },
            offline_allowance_s: 60,
            by: "spiffe://ward.test/operator/me".to_owned(),
        }))
    };
    state.refuse(reenroll(&state, 2), Refusal::DeviceExists);
    let order = OrderContainment {
        device_id: "mon-1".to_owned(),
        level: ContainLevel::Revoke,
        services: Vec::new(),
        case_id: String::new(),
        by: String::new(),
    };
    state.run(Command::OrderContainment(order)).unwrap();
    state.refuse(move_to("mon-1", ""), Refusal::DeviceRevoked);
    state.refuse(enroll("mon-1", "device/mon-1", 2), Refusal::DeviceExists);
    state.refuse(reenroll(&state, 1), Refusal::Conflict);
    let revoked = state.index.containment("mon-1");
    state.run(reenroll(&state, 2)).unwrap();

    let device = state.index.device("mon-1").unwrap();
    assert_eq!(device.state, DeviceState::Active);
    let order = state.index.containment("mon-1");
    assert_eq!(
        (order.level, order.epoch),
        (ContainLevel::None, revoked.epoch + 1)
    );
    assert_eq!((order.allowance_s, order.allowance_held_s), (60, 3_600));
    assert_eq!(state.index.key(&key_id(1)).unwrap().primary, 2);
    let first = state.index.key_version(&key_id(1), KeyVersion(1));
    assert!(first.is_some(), "what the former one sent stays readable");
    assert!(!accepts(&state, Role::Device, "mon-1", 11));
    certify(&mut state, ("edge", 1), "mon-1", 12).unwrap();
    assert!(accepts(&state, Role::Device, "mon-1", 12));
    let now = state.index.incarnation(Role::Device, "mon-1");
    assert_eq!((now.current, now.ended), (2, 1));
}

#[test]
fn members_of_an_older_format_keep_a_revoked_id_out() {
    let mut state = State::begun_in(5);
    join(&mut state, "edge", 1).unwrap();
    join(&mut state, "edge", 2).unwrap();
    state.run(revoke("edge")).unwrap();
    let again = token(3, Role::Gateway, "edge", u64::MAX);
    state.refuse(again, Refusal::IdentityRevoked);
    state.refuse(move_to("mon-1", ""), Refusal::FormatNewer);
    let unknown = state
        .records()
        .into_iter()
        .filter(|(id, _)| matches!(id, RecordId::Incarnation(..) | RecordId::HeldKeys(_)));
    assert_eq!(unknown.count(), 0);
}

#[test]
fn the_latest_orders_are_stored_once_every_node_knows_their_format() {
    for (format, first_case) in [(11, 39), (12, 8)] {
        let mut state = State::begun_in(format);
        state.run(enroll("mon-1", "device/mon-1", 1)).unwrap();
        assert_eq!(state.index.containment_history("mon-1"), []);
        // Each is given twice, which is one order.
        for case in (0..80).map(|number| number / 2) {
            let order = OrderContainment {
                device_id: "mon-1".to_owned(),
                level: ContainLevel::Isolate,
                services: Vec::new(),
                case_id: case.to_string(),
                by: String::new(),
            };
            state.run(Command::OrderContainment(order)).unwrap();
        }
        let history = state.index.containment_history("mon-1").into_iter();
        let cases: Vec<u32> = history
            .map(|order| order.case_id.parse().unwrap())
            .collect();
        assert_eq!(cases, Vec::from_iter(first_case..40));
    }
}
