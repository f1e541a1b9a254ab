//! Offline allowances, and what must still end for a device without one.

use common::offline_allowance::NO_LIMIT_S;

use super::policies::ending;
use super::*;
use crate::commands::{
    AdoptOrders, DeletePolicy, EndedGateway, OrderContainment, SetDefaultAllowance,
    SetOfflineAllowance,
};
use crate::{ALLOWANCE_OF_CLUSTER, ContainLevel, FORMAT_NO_LIMIT};

fn add(state: &mut State, id: &str, key: u64, offline_allowance_s: u32) {
    let Command::EnrollDevice(device) = enroll(id, &format!("device/{id}"), key) else {
        panic!("another command");
    };
    let device = EnrollDevice {
        offline_allowance_s,
        ..device
    };
    state.run(Command::EnrollDevice(device)).unwrap();
}

fn set_default(state: &mut State, allowance_s: u32) {
    let command = Command::SetDefaultAllowance(SetDefaultAllowance { allowance_s });
    state.run(command).unwrap();
}

fn choose(id: &str, allowance_s: u32) -> Command {
    Command::SetOfflineAllowance(SetOfflineAllowance {
        device_id: id.to_owned(),
        allowance_s,
    })
}

fn isolate(id: &str) -> Command {
    Command::OrderContainment(OrderContainment {
        device_id: id.to_owned(),
        level: ContainLevel::Isolate,
        services: Vec::new(),
        case_id: String::new(),
        by: "alice".to_owned(),
    })
}

fn allowances<const N: usize>(state: &State, ids: [&str; N]) -> [u32; N] {
    ids.map(|id| state.index.containment(id).allowance_s)
}

#[test]
fn a_new_cluster_has_no_limit_and_its_default_overrides_no_choice() {
    let mut state = State::begun();
    add(&mut state, "follows", 1, ALLOWANCE_OF_CLUSTER);
    add(&mut state, "chosen", 2, NO_LIMIT_S);
    assert_eq!(allowances(&state, ["follows", "chosen"]), [NO_LIMIT_S; 2]);

    set_default(&mut state, 60);
    assert_eq!(allowances(&state, ["follows", "chosen"]), [60, NO_LIMIT_S]);
    let held_s = state.index.containment("follows").allowance_held_s;
    assert_eq!(held_s, NO_LIMIT_S, "no gateway has confirmed the limit");

    state.run(choose("chosen", ALLOWANCE_OF_CLUSTER)).unwrap();
    set_default(&mut state, 90);
    assert_eq!(allowances(&state, ["follows", "chosen"]), [90; 2]);
}

#[test]
fn an_upgraded_cluster_keeps_its_hour_until_it_is_lifted_also_under_a_pending_order() {
    let mut state = State::begun_in(FORMAT_NO_LIMIT - 1);
    add(&mut state, "usual", 1, 3_600);
    add(&mut state, "strict", 2, 60);
    state.refuse(choose("usual", NO_LIMIT_S), Refusal::TooLarge);

    let raise = Command::RaiseFormat(RaiseFormat {
        version: FORMAT_NO_LIMIT,
        next_node_id: state.index.counters().next_node_id,
    });
    state.run(raise).unwrap();
    add(&mut state, "new", 3, ALLOWANCE_OF_CLUSTER);
    let all = ["usual", "strict", "new"];
    assert_eq!(allowances(&state, all), [3_600, 60, 3_600]);

    state.run(isolate("usual")).unwrap();
    state.refuse(choose("usual", 5), Refusal::ContainmentPending);
    set_default(&mut state, NO_LIMIT_S);
    assert_eq!(allowances(&state, all), [NO_LIMIT_S, 60, NO_LIMIT_S]);
    assert_eq!(state.index.containment("usual").epoch, 1);

    set_default(&mut state, 60);
    set_default(&mut state, NO_LIMIT_S);
    assert_eq!(allowances(&state, ["strict"]), [60]);
}

#[test]
fn the_end_of_plain_text_is_an_epoch_that_edges_can_confirm() {
    let mut state = State::begun();
    add(&mut state, "mon-1", 1, ALLOWANCE_OF_CLUSTER);
    assert_eq!(state.index.plain_text_end("mon-1"), 0);

    state.run(ending("plain-mon-1", 0, START + 10)).unwrap();
    assert_eq!(state.index.plain_text_end("mon-1"), u64::MAX);

    let policy_id = "plain-mon-1".to_owned();
    state
        .run(Command::DeletePolicy(DeletePolicy { policy_id }))
        .unwrap();
    assert_eq!(state.index.plain_text_end("mon-1"), 1);
    assert_eq!(state.index.containment("mon-1").epoch, 1);

    // The next order for plain text expires with the entry that isolates the device.
    state.run(ending("plain-mon-1", 1, START + 10)).unwrap();
    state.now_ms += 10;
    state.run(isolate("mon-1")).unwrap();
    let order = state.index.containment("mon-1");
    assert_eq!((order.level, order.epoch), (ContainLevel::Isolate, 2));
    assert_eq!(state.index.plain_text_end("mon-1"), 3);
}

#[test]
fn a_restored_cluster_keeps_refusing_gateways_that_its_backup_lacks() {
    let mut state = State::begun();
    for (secret, id) in [(1, "core"), (2, "rejoined")] {
        state
            .run(token(secret, Role::Gateway, id, START + 10))
            .unwrap();
        state.run(consume(secret, secret, Role::Gateway)).unwrap();
    }
    state.run(announce("core")).unwrap();
    let awaited = RecordId::AwaitedOrders("core".to_owned());
    state.index.put(awaited, Some(Record::AwaitedOrders));

    let ended = [("rejoined", 2), ("stolen", 1)].map(|(id, through)| EndedGateway {
        gateway_id: id.to_owned(),
        through,
    });
    let report = AdoptOrders {
        gateway_id: "core".to_owned(),
        orders: Vec::new(),
        ended: ended.into(),
        last: true,
    };
    state.run(Command::AdoptOrders(report)).unwrap();

    let refused: Vec<_> = state.index.ended_incarnations().collect();
    assert_eq!(
        refused,
        [(Role::Gateway, "rejoined", 2), (Role::Gateway, "stolen", 1)]
    );
    assert_eq!(state.index.incarnation(Role::Gateway, "stolen").current, 2);
}
