//! Which runs count as several hosts, and whose acknowledgements an order needs.

use super::*;
use crate::commands::{
    AcknowledgeByRun, AcknowledgeContainment, ConfirmSingleHost, OrderContainment, RecordRun,
    RevokeGateway,
};
use crate::records::runs::RUNS_MAX;
use crate::{ContainLevel, GatewayRun};

/// The gateway `edge` with the run 1, and a pending order for `mon-1`.
fn ordered() -> State {
    let mut state = State::begun();
    let invitation = token(1, Role::Gateway, "edge", u64::MAX);
    state.run(invitation).unwrap();
    state.run(consume(1, 1, Role::Gateway)).unwrap();
    start(&mut state, 1);

    let order = OrderContainment {
        device_id: "mon-1".to_owned(),
        level: ContainLevel::Isolate,
        services: Vec::new(),
        case_id: String::new(),
        by: "alice".to_owned(),
    };
    state.run(enroll("mon-1", "device/mon-1", 1)).unwrap();
    state.run(Command::OrderContainment(order)).unwrap();
    state
}

/// As [`ordered`], with the runs 1 and 2 alive together.
fn cloned() -> State {
    let mut state = ordered();
    start(&mut state, 2);
    rejoin(&mut state, 1);
    state
}

fn report(state: &State, id: u64, was_recorded: bool) -> Command {
    Command::RecordRun(RecordRun {
        gateway_id: "edge".to_owned(),
        run: GatewayRun { id, address: None },
        revision: state.index.gateway_runs("edge").revision,
        was_recorded,
    })
}

fn start(state: &mut State, id: u64) {
    let command = report(state, id, false);
    state.run(command).unwrap();
}

fn rejoin(state: &mut State, id: u64) {
    let command = report(state, id, true);
    state.run(command).unwrap();
}

fn acknowledge(state: &mut State, run_id: Option<u64>) {
    let order = AcknowledgeContainment {
        gateway_id: "edge".to_owned(),
        device_id: "mon-1".to_owned(),
        epoch: state.index.containment("mon-1").epoch,
    };
    let command = match run_id {
        Some(run_id) => Command::AcknowledgeByRun(AcknowledgeByRun { order, run_id }),
        None => Command::AcknowledgeContainment(order),
    };
    state.run(command).unwrap();
}

fn confirm(state: &mut State) {
    let statement = ConfirmSingleHost {
        gateway_id: "edge".to_owned(),
        by: "alice".to_owned(),
    };
    state.run(Command::ConfirmSingleHost(statement)).unwrap();
}

fn hosts(state: &State) -> usize {
    state.index.gateway_runs("edge").hosts
}

fn is_enforced(state: &State) -> bool {
    let order = state.index.containment("mon-1");
    state.index.is_enforced_by(&order, "edge")
}

#[test]
fn restarts_and_late_reports_of_dead_runs_are_one_host() {
    let mut state = ordered();
    let late = [report(&state, 1, true), report(&state, 2, false)];
    start(&mut state, 3);
    for command in late {
        state.refuse(command, Refusal::Conflict);
    }
    assert_eq!(hosts(&state), 1);

    acknowledge(&mut state, Some(3));
    start(&mut state, 4);
    assert!(is_enforced(&state), "a restarted host has saved the order");
}

#[test]
fn an_order_needs_both_hosts_also_if_one_acknowledged_before_the_clone_was_noticed() {
    let mut state = ordered();
    start(&mut state, 2);
    acknowledge(&mut state, Some(2));
    rejoin(&mut state, 1);
    assert_eq!(hosts(&state), 2);
    assert!(!is_enforced(&state));

    acknowledge(&mut state, Some(1));
    assert!(is_enforced(&state));
}

#[test]
fn a_clone_that_restarts_does_not_acknowledge_for_the_other_host() {
    let mut state = cloned();
    for id in 3..100 {
        start(&mut state, id);
        acknowledge(&mut state, Some(id));
        assert_eq!(hosts(&state), 2);
        assert!(!is_enforced(&state));
    }
    let stored = state.index.run_acknowledgements("mon-1", "edge").unwrap();
    assert_eq!(stored.run_ids.len(), 2 * RUNS_MAX);

    rejoin(&mut state, 1);
    acknowledge(&mut state, Some(1));
    assert!(is_enforced(&state));
}

#[test]
fn an_acknowledgement_without_a_run_counts_only_for_a_single_host() {
    for (mut state, counts) in [(ordered(), true), (cloned(), false)] {
        acknowledge(&mut state, None);
        assert_eq!(is_enforced(&state), counts);
    }
}

#[test]
fn after_a_statement_only_the_host_that_is_left_counts() {
    for (left, counts) in [(1, true), (2, false)] {
        let mut state = ordered();
        acknowledge(&mut state, Some(1));
        start(&mut state, 2);
        rejoin(&mut state, 1);

        confirm(&mut state);
        assert!(!is_enforced(&state));
        rejoin(&mut state, left);
        assert_eq!(hosts(&state), 1);
        assert_eq!(is_enforced(&state), counts);
    }
}

#[test]
fn an_early_acknowledgement_of_a_clone_does_not_count_after_a_statement_and_a_restart() {
    let mut state = ordered();
    start(&mut state, 2);
    acknowledge(&mut state, Some(2));
    rejoin(&mut state, 1);

    confirm(&mut state);
    start(&mut state, 3);
    assert!(!is_enforced(&state));

    acknowledge(&mut state, Some(3));
    assert!(is_enforced(&state));
}

#[test]
fn a_false_statement_lasts_until_both_hosts_report() {
    let mut state = cloned();
    confirm(&mut state);
    rejoin(&mut state, 1);
    rejoin(&mut state, 2);
    assert_eq!(hosts(&state), 2);
}

#[test]
fn more_hosts_than_are_listed_complete_no_order() {
    let mut state = ordered();
    for id in 1..100 {
        rejoin(&mut state, id);
        acknowledge(&mut state, Some(id));
    }
    assert_eq!(hosts(&state), RUNS_MAX);
    assert!(!is_enforced(&state));
}

#[test]
fn a_revocation_ends_all_runs() {
    let mut state = cloned();
    acknowledge(&mut state, Some(2));
    let gateway_id = "edge".to_owned();
    let revocation = Command::RevokeGateway(RevokeGateway { gateway_id });
    state.run(revocation).unwrap();

    assert_eq!(hosts(&state), 0);
    assert_eq!(state.index.acknowledged("mon-1", "edge"), 0);
    let late = report(&state, 1, true);
    state.refuse(late, Refusal::GatewayNotFound);
}
