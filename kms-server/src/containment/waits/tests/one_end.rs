//! Devices without an allowance: no order completes by time, and one end of the tunnels is enough.

use super::*;
use crate::state::commands::testing::begin;
use crate::state::commands::{Command, RevokeGateway};
use crate::state::{
    GatewayRecord, GatewayRole, GatewayRun, GatewayRuns, IncarnationRecord, Proposal, apply,
};

const YEAR: Duration = Duration::from_secs(365 * 86_400);

/// Two cores and two edges. `mon-1` is at `edge-1`, and has an order of epoch 2.
fn site() -> Index {
    let gateways = ["core-1", "core-2", "edge-1", "edge-2"];
    let mut index = index(&gateways, order(2, NO_LIMIT_S));
    run(&mut index, begin());

    for id in gateways {
        let role = if id.starts_with("core") {
            GatewayRole::Core
        } else {
            GatewayRole::Edge
        };
        let announced = Record::Gateway(GatewayRecord {
            gateway_id: id.to_owned(),
            role,
            address: String::new(),
            pid: 1,
            announced_ms: 1,
        });
        index.put(RecordId::Gateway(id.to_owned()), Some(announced));
    }

    let device = Record::Device(Box::new(DeviceRecord {
        device_id: "mon-1".to_owned(),
        state: DeviceState::Active,
        key_id: KeyId::from_bytes([1; 16]),
        gateway: "edge-1".to_owned(),
        enrolled_ms: 1,
        revision: 1,
        sealed: Sealed {
            revision: 1,
            record: vec![1],
        },
    }));
    index.put(RecordId::Device("mon-1".to_owned()), Some(device));
    index
}

fn run(index: &mut Index, command: Command) {
    let effect = apply(index, 1, &Proposal::internal(1, command));
    effect.answer.unwrap();
    index.put_all(effect.writes.into_vec());
}

fn revoke(index: &mut Index, id: &str) {
    let gateway_id = id.to_owned();
    run(index, Command::RevokeGateway(RevokeGateway { gateway_id }));
}

fn in_second_incarnation(index: &mut Index, role: Role, id: &str) {
    let second = Record::Incarnation(IncarnationRecord {
        current: 2,
        ..IncarnationRecord::default()
    });
    index.put(RecordId::Incarnation(role, id.to_owned()), Some(second));
}

/// Who is waited for a year after the order, if these gateways have confirmed it.
fn awaited(mut index: Index, confirming: &[&str]) -> Vec<String> {
    let waits = PendingContainments::new(LEASE);
    let began = sys::clock::monotonic();
    waits.progress(&index, 1, "mon-1", began);

    for id in confirming {
        acknowledge(&mut index, id, 2);
    }
    let pending = waits.pending(&index, 1, "mon-1", began + YEAR);
    assert!(pending.iter().all(|it| it.remaining == UNLIMITED_WAIT));
    pending.into_iter().map(|it| it.gateway_id).collect()
}

#[test]
fn an_order_is_complete_exactly_when_no_path_is_left() {
    let gateways = ["core-1", "core-2", "edge-1", "edge-2"];
    for subset in 0..16 {
        let is_in = |at: &usize| subset & (1 << at) != 0;
        let confirming: Vec<_> = (0..4).filter(is_in).map(|at| gateways[at]).collect();
        let has = |id| confirming.contains(&id);

        let has_path = !has("edge-1") && (!has("core-1") || !has("core-2"));
        let is_pending = !awaited(site(), &confirming).is_empty();
        assert_eq!(is_pending, has_path, "{confirming:?}");
    }
}

#[test]
fn gateways_that_work_get_time_to_confirm() {
    let waits = PendingContainments::new(LEASE);
    let began = sys::clock::monotonic();
    let mut index = site();
    for id in ["core-1", "core-2", "edge-2"] {
        acknowledge(&mut index, id, 2);
    }
    assert_eq!(ids(&waits.pending(&index, 1, "mon-1", began)), ["edge-1"]);

    let later = waits.progress(&index, 1, "mon-1", began + ALL_GATEWAYS_WAIT);
    assert!(later.pending.is_empty() && later.is_by_one_end);
}

#[test]
fn the_edge_that_a_device_has_left_still_counts() {
    let mut index = site();
    in_second_incarnation(&mut index, Role::Device, "mon-1");

    assert_eq!(awaited(index, &["edge-1", "core-1"]), ["core-2", "edge-2"]);
}

#[test]
fn an_edge_is_waited_for_until_it_has_confirmed_the_end_of_plain_text() {
    let with_known_epoch = |epoch| {
        let mut index = site();
        let end = RecordId::PlainTextEnd("mon-1".to_owned());
        index.put(end, Some(Record::PlainTextEnd(1)));
        acknowledge(&mut index, "edge-1", epoch);
        awaited(index, &["core-1", "core-2"])
    };

    assert_eq!(with_known_epoch(0), ["edge-1"]);
    assert!(with_known_epoch(1).is_empty());
}

#[test]
fn the_end_of_plain_text_is_pending_only_at_the_edge_of_the_device() {
    let waits = PendingContainments::new(LEASE);
    let now = sys::clock::monotonic();
    let edges = |index: &Index| waits.progress(index, 1, "mon-1", now).plain_text_edges;

    let mut index = site();
    let released = Record::Containment(Box::new(ContainmentRecord {
        epoch: 2,
        ..ContainmentRecord::initial("mon-1", NO_LIMIT_S)
    }));
    index.put(RecordId::Containment("mon-1".to_owned()), Some(released));
    assert_eq!(edges(&index), []);

    let end = RecordId::PlainTextEnd("mon-1".to_owned());
    index.put(end, Some(Record::PlainTextEnd(2)));
    assert_eq!(ids(&edges(&index)), ["edge-1"]);

    acknowledge(&mut index, "edge-1", 2);
    assert_eq!(edges(&index), []);
}

#[test]
fn former_hosts_at_both_ends_keep_an_order_pending_and_are_not_forgotten() {
    let without = |revoked: &[&str]| {
        let mut index = site();
        for id in revoked {
            revoke(&mut index, id);
        }
        index
    };
    assert!(awaited(without(&["edge-1"]), &["core-1", "core-2"]).is_empty());
    assert!(awaited(without(&["core-2"]), &["edge-1"]).is_empty());

    let both = || without(&["core-2", "edge-1"]);
    assert_eq!(awaited(both(), &["core-1", "edge-2"]), ["core-2", "edge-1"]);

    let waits = PendingContainments::new(LEASE);
    let lost = sys::clock::monotonic();
    for now in [lost, lost + YEAR] {
        assert_eq!(waits.expired_gateways(&both(), 1, now), []);
    }
}

#[test]
fn a_statement_is_named_only_if_the_order_would_wait_without_it() {
    let progress = |lost: &str, confirming: &[&str], plain_text_end| {
        let mut index = site();
        revoke(&mut index, lost);
        let statement = Record::Statement(Statement {
            epoch: index.awaited_host(lost).unwrap().epoch,
            by: vec!["alice".to_owned()],
        });
        index.put(RecordId::HostOff(lost.to_owned()), Some(statement));

        let end = RecordId::PlainTextEnd("mon-1".to_owned());
        index.put(end, Some(Record::PlainTextEnd(plain_text_end)));
        for id in confirming {
            acknowledge(&mut index, id, 2);
        }

        let waits = PendingContainments::new(LEASE);
        let began = sys::clock::monotonic();
        waits.progress(&index, 1, "mon-1", began);
        waits.progress(&index, 1, "mon-1", began + YEAR)
    };

    for (lost, confirming, plain_text_end, is_named) in [
        ("core-2", &["core-1", "edge-1", "edge-2"][..], 0, false),
        ("core-2", &["edge-1"], 0, false),
        ("core-2", &["core-1", "edge-2"], 0, true),
        ("edge-1", &["core-1", "core-2", "edge-2"], 0, false),
        ("edge-1", &["core-1", "core-2", "edge-2"], 1, true),
        ("edge-1", &["core-1", "edge-2"], 0, true),
    ] {
        let found = progress(lost, confirming, plain_text_end);
        assert_eq!(found.pending, [], "{lost}, {confirming:?}");
        assert_eq!(
            found.stated_by == ["alice"],
            is_named,
            "{lost}, {confirming:?}"
        );

        // Otherwise it would count as confirmed by the lost host too.
        assert!(is_named || found.is_by_one_end);
    }

    let unconfirmed = progress("core-2", &["edge-2"], 0);
    assert_eq!(ids(&unconfirmed.pending), ["core-1", "edge-1"]);
}

#[test]
fn a_replaced_host_is_refused_after_an_hour_but_not_before_its_successor_has_run() {
    let waits = PendingContainments::new(LEASE);
    let replaced = sys::clock::monotonic();
    let id = || "edge-1".to_owned();
    let mut index = site();
    in_second_incarnation(&mut index, Role::Gateway, "edge-1");

    // An earlier release has forgotten this host, and its certificates would be valid again.
    assert_eq!(waits.replaced_hosts(&index, 1, replaced), [(id(), 1)]);

    let former = Record::FormerGateway(RevokedGateway {
        gateway_id: id(),
        epoch: 1,
    });
    index.put(RecordId::FormerGateway(id()), Some(former));
    for now in [replaced, replaced + YEAR] {
        assert_eq!(waits.replaced_hosts(&index, 1, now), []);
    }

    let runs = Record::GatewayRuns(Box::new(GatewayRuns {
        revision: 1,
        runs: vec![GatewayRun {
            id: 1,
            address: None,
        }],
        hosts: 1,
        stated_by: None,
    }));
    index.put(RecordId::GatewayRuns(id()), Some(runs));
    let due = replaced + REPLACED_HOST_TIME;
    assert_eq!(waits.replaced_hosts(&index, 1, due - LEASE), []);
    assert_eq!(waits.replaced_hosts(&index, 1, due), [(id(), 1)]);
}
