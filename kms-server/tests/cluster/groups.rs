//! Edge groups: who may join, what a member sees, and whom orders and routes concern.

use std::time::Duration;

use common::reason::Reason;
use kms_client::Client;
use kms_client::model::{
    ContainLevel, ContainOrder, GatewayRole, NewDevice, Route, RouteChanges, RouteReport,
    WatchEventKind,
};
use net::identity::{IdentityDir, Role};
use routes::flow_policy::{Flow, FlowPolicies};

use crate::audit::records;
use crate::containment::pending;
use crate::harness::{Cluster, TIMEOUT, TTL, eventually, get};
use crate::recovery::{NewHost, file_secret, save};
use crate::routes::{devices_at, put, route, service};

pub(crate) async fn member(cluster: &Cluster, id: &str, group: &str) -> Client {
    let operator = cluster.operator();
    let created = operator.create_member_token(id, group, TTL).await.unwrap();
    let folder = format!("{id}-in-{group}");
    let client = cluster.join_with(&created.token, &folder).await.unwrap();
    client
        .announce_gateway(GatewayRole::Edge, None)
        .await
        .unwrap();
    client
}

fn route_at(device: &str, edge: &str, port: u16) -> Route {
    let mut route = route(device, port);
    edge.clone_into(&mut route.edge);
    route
}

/// `mon-1` at `bed-1` with two members, `mon-2` at `bed-2` with one, and `free` at none.
async fn beds(cluster: &Cluster) -> [Client; 3] {
    let members = [
        member(cluster, "box-1", "bed-1").await,
        member(cluster, "box-1b", "bed-1").await,
        member(cluster, "box-2", "bed-2").await,
    ];
    let changes = RouteChanges {
        services: vec![service("lab")],
        ..put([
            route_at("mon-1", "bed-1", 2575),
            route_at("mon-2", "bed-2", 2575),
        ])
    };
    let operator = cluster.operator();
    operator.change_routes(&changes).await.unwrap();
    let free = NewDevice {
        id: "free".into(),
        ..NewDevice::default()
    };
    operator.enroll_device(&free).await.unwrap();
    members
}

/// Gives an order, and returns whom it waits for.
async fn order(operator: &Client, device: &str, level: ContainLevel) -> Vec<String> {
    let order = ContainOrder::of(level);
    let report = operator.contain_device_waiting(device, &order, Duration::ZERO);
    let report = report.await.unwrap();
    pending(&report).into_iter().map(str::to_owned).collect()
}

async fn listed(gateway: &Client) -> Vec<String> {
    let devices = gateway.list_devices().await.unwrap();
    devices.into_iter().map(|device| device.id).collect()
}

async fn until_settled(operator: &Client, device: &str) {
    eventually("the order is settled", || async {
        let device = operator.describe_device(device).await;
        device.is_ok_and(|device| device.containment.settled)
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_group_has_four_edges_and_a_name_that_nothing_else_has() {
    let cluster = Cluster::of_one().await;
    let operator = cluster.operator();
    let core = cluster.enlist(Role::Gateway, "core").await;
    core.announce_gateway(GatewayRole::Core, None)
        .await
        .unwrap();
    let edge = cluster.enlist(Role::Gateway, "edge").await;
    let late = operator.create_member_token("late", "edge", TTL).await;
    let boxed = member(&cluster, "box", "bed").await;
    for id in ["edge-b", "edge-c", "edge-d"] {
        member(&cluster, id, "edge").await;
    }
    for (id, group, why) in [
        ("edge-e", "edge", "at most 4"),
        ("new", "core", "id of a core"),
        ("new", "box", "member of another group"),
        ("bed", "other", "name of a group"),
        ("box", "other", "has joined"),
        ("core", "bed", "has joined"),
        ("new", "Bed 1", "1 to 64"),
    ] {
        let refused = operator.create_member_token(id, group, TTL).await;
        let message = refused.err().unwrap().to_string();
        assert!(message.contains(why), "{id} in {group}: {message}");
    }
    assert!(
        cluster
            .join_with(&late.unwrap().token, "late")
            .await
            .is_err()
    );
    let confusable = operator.create_join_token(Role::Gateway, Some("bed"), TTL);
    assert!(confusable.await.is_err());
    assert!(
        edge.announce_gateway(GatewayRole::Core, None)
            .await
            .is_err()
    );

    assert_eq!(edge.renew_member_lease(None).await.unwrap().1, None);
    let older = boxed.renew_lease().await.unwrap_err();
    assert_eq!(older.reason(), Reason::VersionNewer);
    let replaced = cluster.enlist_again(Role::Gateway, "box").await;
    let (_, group) = replaced.renew_member_lease(None).await.unwrap();
    assert_eq!(group.as_deref(), Some("bed"));
    operator.revoke_gateway("box").await.unwrap();
    assert!(
        operator
            .create_member_token("box", "other", TTL)
            .await
            .is_err()
    );
    operator.confirm_gateway_off("box").await.unwrap();
    let moved = member(&cluster, "box", "other").await;
    let (_, group) = moved.renew_member_lease(None).await.unwrap();
    assert_eq!(group.as_deref(), Some("other"));
    cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_member_reads_and_gets_certificates_only_for_its_group() {
    let cluster = Cluster::of_one().await;
    let [own, ..] = beds(&cluster).await;
    assert_eq!(listed(&own).await, ["mon-1"]);
    assert_eq!(devices_at(&own).await, ["mon-1"]);
    let folder = IdentityDir::new(cluster.dir.path().join("device"));
    let csr = folder.create_csr().unwrap();
    for id in ["mon-1", "mon-2", "free", "absent"] {
        let key = format!("device/{id}");
        let refusals = [
            own.describe_device(id).await.err(),
            own.describe_key(key.as_str()).await.err(),
            own.issue_certificate(&csr, Some(id)).await.err(),
        ];
        let expected = (id != "mon-1").then_some(Reason::Denied);
        let reasons = refusals.map(|refusal| refusal.map(|it| it.reason()));
        assert_eq!(reasons, [expected; 3], "{id}");
    }
    let gateways = own.cluster_status().await.unwrap().gateways;
    let ids: Vec<_> = gateways.iter().map(|gateway| &*gateway.id).collect();
    assert_eq!(ids, ["box-1", "box-1b"]);
    cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_member_watches_only_its_devices_and_still_reaches_its_lease() {
    let cluster = Cluster::of_one().await;
    let operator = cluster.operator();
    let [own, ..] = beds(&cluster).await;
    let forbid = r#"@id("no-lab") forbid (principal == Ward::Device::"mon-2",
        action == Ward::Action::"Connect", resource == Ward::Service::"lab");"#;
    operator.put_policy("no-lab", forbid).await.unwrap();
    let mut watch = own.watch();
    let texts = watch.next().await.flow_policies.unwrap();
    assert!(!texts.concat().contains("mon-2"));
    let policies = FlowPolicies::read(texts).unwrap();
    for (device, is_allowed) in [("mon-1", true), ("mon-2", false)] {
        let flow = Flow {
            device,
            gateway: Some("bed-1"),
            service: "lab",
            protocol: "hl7",
            now_ms: 1,
        };
        let ruling = policies.decide(&flow).ruling;
        assert_eq!(
            ruling == kms_client::model::DecisionOutcome::Allowed,
            is_allowed
        );
    }
    order(&operator, "mon-1", ContainLevel::Observe).await;
    order(&operator, "mon-2", ContainLevel::Revoke).await;
    let (lease, _) = own.renew_member_lease(None).await.unwrap();
    let mut changed = Vec::new();
    loop {
        let event = tokio::time::timeout(TIMEOUT, watch.next()).await.unwrap();
        match event.kind {
            WatchEventKind::DeviceChanged(change) => changed.push(change.device_id),
            WatchEventKind::KeyChanged(change) => changed.push(change.key_id.to_string()),
            WatchEventKind::Heartbeat { through_index } if through_index >= lease.index => break,
            WatchEventKind::Heartbeat { .. } | WatchEventKind::Resync => {}
        }
    }
    assert_eq!(changed, ["mon-1"]);
    cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn an_order_waits_for_the_group_and_once_for_a_group_that_the_device_has_left() {
    let cluster = Cluster::of_one().await;
    let operator = cluster.operator();
    let members = beds(&cluster).await;
    assert!(
        order(&operator, "free", ContainLevel::Isolate)
            .await
            .is_empty()
    );
    assert_eq!(
        order(&operator, "mon-2", ContainLevel::Observe).await,
        ["box-2"]
    );
    let moved = RouteChanges {
        move_devices: true,
        ..put([route_at("mon-2", "bed-1", 2576)])
    };
    operator.change_routes(&moved).await.unwrap();
    // An order from before the move does not prove that the former group knows of the move.
    for (epoch, level) in [(1, ContainLevel::Observe), (2, ContainLevel::Isolate)] {
        assert_eq!(
            order(&operator, "mon-2", level).await,
            ["box-1", "box-1b", "box-2"]
        );
        assert_eq!(listed(&members[2]).await, ["mon-2"]);
        for member in &members {
            member
                .acknowledge_containment("mon-2", epoch)
                .await
                .unwrap();
        }
        until_settled(&operator, "mon-2").await;
    }
    assert!(listed(&members[2]).await.is_empty());
    cluster.enlist(Role::Gateway, "any").await;
    for id in ["box-1b", "box-2"] {
        operator.revoke_gateway(id).await.unwrap();
    }
    let awaited = order(&operator, "mon-2", ContainLevel::Revoke).await;
    assert_eq!(awaited, ["any", "box-1", "box-1b"]);
    let refused = operator.move_device("free", Some("box-1")).await;
    let refused = refused.unwrap_err().to_string();
    assert!(refused.contains("box-1 is in group bed-1"), "{refused}");
    let refused = operator.confirm_gateway_off("box-1").await;
    assert!(refused.unwrap_err().to_string().contains("revoke it first"));
    operator.revoke_gateway("box-1").await.unwrap();
    // No device is left at bed-2.
    let groups = operator.cluster_report().await.unwrap().groups;
    assert_eq!(groups.unserved(), ["bed-1"]);
    cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn status_and_metrics_show_the_devices_whose_gateways_are_revoked() {
    let cluster = Cluster::of_one().await;
    let operator = cluster.operator();
    beds(&cluster).await;
    let edge = cluster.enlist(Role::Gateway, "edge").await;
    edge.announce_gateway(GatewayRole::Edge, None)
        .await
        .unwrap();
    operator.move_device("free", Some("edge")).await.unwrap();

    let unserved = ["bed-1", "edge"];
    for (gateway, devices) in [("box-1", 0), ("box-1b", 1), ("edge", 2)] {
        operator.revoke_gateway(gateway).await.unwrap();

        let report = operator.cluster_report().await.unwrap();
        assert_eq!(report.groups.unserved(), &unserved[..devices]);

        // The nodes of this process share their gauges, so another test's value may come first.
        let line = format!("\nward_devices_without_gateway {devices}\n");
        eventually(&line, || async {
            let page = get(&cluster.nodes[0].file.listen.ops, "/metrics").await;
            page.is_some_and(|page| page.contains(&line))
        })
        .await;
    }

    operator.move_device("free", Some("bed-2")).await.unwrap();
    let report = operator.cluster_report().await.unwrap();
    assert_eq!(report.groups.unserved(), ["bed-1"]);
    cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn only_an_order_that_needs_a_statement_is_complete_by_it() {
    let cluster = Cluster::of_one().await;
    let operator = cluster.operator();
    let [own, _, other] = beds(&cluster).await;
    let stated_by = async |device: &str| {
        let detail = operator.containment_detail(device).await.unwrap();
        (detail.report.is_complete(), detail.stated_by)
    };
    operator.revoke_gateway("box-1b").await.unwrap();
    for device in ["mon-1", "mon-2"] {
        order(&operator, device, ContainLevel::Isolate).await;
    }
    operator.confirm_gateway_off("box-1b").await.unwrap();
    assert_eq!(stated_by("mon-1").await, (false, Vec::new()));
    own.acknowledge_containment("mon-1", 1).await.unwrap();
    other.acknowledge_containment("mon-2", 1).await.unwrap();
    let by_operator = (true, vec![operator.id().to_string()]);
    assert_eq!(stated_by("mon-1").await, by_operator);
    until_settled(&operator, "mon-1").await;
    assert_eq!(stated_by("mon-1").await, by_operator);
    assert_eq!(stated_by("mon-2").await, (true, Vec::new()));
    assert_eq!(records(&cluster, "ConfirmGatewayOff").len(), 1);
    testkit::wait::until_async("the completion is audited", async || {
        (records(&cluster, "SettleContainment").len() == 1).then_some(())
    })
    .await;
    cluster.stop().await;
}

/// Reports the member's table as applied, and returns its revision.
async fn apply(member: &Client) -> u64 {
    let report = RouteReport {
        revision: member.route_table(None).await.unwrap().unwrap().revision,
        bounds: vec!["192.0.2.0/24".into()],
        errors: Vec::new(),
    };
    member.report_routes(&report).await.unwrap();
    member.renew_member_lease(None).await.unwrap();
    report.revision
}

#[tokio::test(flavor = "multi_thread")]
async fn a_change_of_routes_reaches_only_the_groups_that_use_them() {
    let cluster = Cluster::of_one().await;
    let operator = cluster.operator();
    let [own, second, other] = beds(&cluster).await;
    let before = apply(&other).await;
    let edit = put([route_at("mon-1", "bed-1", 2576)]);
    let revision = operator.change_routes(&edit).await.unwrap().revision;
    assert_eq!((apply(&own).await, apply(&other).await), (revision, before));
    let awaited = async || {
        let mut list = operator.list_routes(Some("mon-1")).await.unwrap();
        list.routes.remove(0).1.pending
    };
    assert_eq!(awaited().await, ["box-1b"]);
    apply(&second).await;
    assert!(awaited().await.is_empty());

    let removal = RouteChanges {
        remove: vec![route("mon-2", 0).name()],
        ..RouteChanges::default()
    };
    let removed = operator.change_routes(&removal).await.unwrap().revision;
    assert_eq!(
        (apply(&own).await, apply(&other).await),
        (revision, removed)
    );
    let lab = routes::EntryName::Service("lab".into());
    let ended = operator.end_outdated_flows(&[lab]).await.unwrap();
    assert_eq!((apply(&own).await, apply(&other).await), (ended, removed));
    let again = put([route_at("mon-2", "bed-2", 2575)]);
    operator.change_routes(&again).await.unwrap();
    let names = ["lab", "unused"].map(|name| routes::EntryName::Service(name.into()));
    let unused = RouteChanges {
        services: vec![service("unused")],
        ..RouteChanges::default()
    };
    operator.change_routes(&unused).await.unwrap();
    operator.end_outdated_flows(&names).await.unwrap();
    let update = other.route_update(Some(ended), None).await.unwrap();
    assert_eq!(update.end_flows, names[..1]);
    for (device, edge) in [("free", "bed-2"), ("mon-3", "box-2")] {
        let refused = put([route_at(device, edge, 2577)]);
        assert!(operator.change_routes(&refused).await.is_err(), "{device}");
    }
    cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_reverse_route_and_its_move_reach_only_the_groups_of_its_device() {
    let cluster = Cluster::of_one().await;
    let operator = cluster.operator();
    let [own, _, other] = beds(&cluster).await;
    cluster.enlist(Role::Gateway, "core-1").await;
    let table_of = async |member: &Client| {
        let (_, routes) = member.route_update_with_reverse(None, None).await.unwrap();
        (apply(member).await, routes.len())
    };
    let before = apply(&other).await;
    let mut route = crate::reverse_routes::route("ct-1", 11113);
    "bed-1".clone_into(&mut route.edge);
    operator.put_reverse_route(&route, None).await.unwrap();
    assert_eq!(table_of(&own).await, (before + 1, 1));
    assert_eq!(table_of(&other).await, (before, 0));
    operator.move_device("ct-1", Some("bed-2")).await.unwrap();
    assert_eq!(table_of(&own).await, (before + 2, 0));
    assert_eq!(table_of(&other).await, (before + 2, 1));
    order(&operator, "ct-1", ContainLevel::Revoke).await;
    let again = NewDevice {
        id: "ct-1".into(),
        gateway: Some("bed-1".into()),
        ..NewDevice::default()
    };
    operator.reenroll_device(&again).await.unwrap();
    assert_eq!(table_of(&own).await, (before + 3, 1));
    assert_eq!(table_of(&other).await, (before + 3, 0));
    cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_restored_cluster_has_the_groups_under_a_revision_that_no_member_knows() {
    let cluster = Cluster::of_one().await;
    let [own, ..] = beds(&cluster).await;
    let known = apply(&own).await;
    let backup = save(&cluster, "nas").await;
    let host = NewHost::restore(&backup, file_secret(&cluster), false).await;
    let mut host = host.unwrap();
    let own = host.client(&cluster.dir.path().join("box-1-in-bed-1"));
    assert!(own.route_table(Some(known)).await.unwrap().is_some());
    assert_eq!(listed(&own).await, ["mon-1"]);
    let awaited = order(&host.operator(), "mon-2", ContainLevel::Isolate).await;
    assert_eq!(awaited, ["box-2"]);
    host.node.stop().await;
    cluster.stop().await;
}
