//! Reverse routes in the cluster, through real clients.

use std::net::SocketAddr;

use common::reason::Reason;
use kms_client::Client;
use kms_client::model::{
    ContainLevel, EntryStatus, OperatorRole, ReverseRoute, RouteChanges, RouteReport, Service,
};

use crate::containment::contain;
use crate::groups::member;
use crate::recovery::{NewHost, file_secret, reason, save};
use crate::roles::person;
use crate::routes::{self as forward, Site};

/// `images` at `edge-1`, for which `core-1` listens on this port.
pub(crate) fn route(device: &str, port: u16) -> ReverseRoute {
    ReverseRoute {
        device: device.into(),
        service: "images".into(),
        protocol: "dicom".into(),
        edge: "edge-1".into(),
        target: at(70, 104),
        listeners: [("core-1".into(), at(9, port))].into(),
        from: vec!["192.0.2.99".into()],
        replay_kib: None,
        tcp_user_timeout_seconds: None,
    }
}

fn at(host: u8, port: u16) -> SocketAddr {
    ([192, 0, 2, host], port).into()
}

async fn with_route() -> Site {
    let site = Site::new().await;
    let route = route("ct-1", 11113);
    let stored = site.admin.put_reverse_route(&route, Some(0)).await;
    assert_eq!(stored.unwrap().enrolled, 1);
    site
}

async fn devices_at(gateway: &Client) -> Vec<String> {
    let (_, routes) = gateway.route_update_with_reverse(None, None).await.unwrap();
    routes.into_iter().map(|route| route.device).collect()
}

async fn status(client: &Client) -> EntryStatus {
    let (_, mut routes) = client.list_routes_with_reverse(Some("ct-1")).await.unwrap();
    assert_eq!(routes.len(), 1);
    routes.remove(0).status
}

async fn report_of(gateway: &Client) -> RouteReport {
    gateway.renew_lease().await.unwrap();
    RouteReport {
        revision: gateway.route_table(None).await.unwrap().unwrap().revision,
        bounds: vec!["192.0.2.0/24".into()],
        errors: Vec::new(),
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_reverse_route_is_in_force_only_at_gateways_that_know_it() {
    let site = with_route().await;
    let [edge, other] = &site.edges;
    let core = &site.core;
    assert_eq!(status(&site.admin).await.pending, ["edge-1", "core-1"]);
    assert_eq!(devices_at(edge).await, ["ct-1"]);
    assert_eq!(devices_at(core).await, ["ct-1"]);
    assert!(devices_at(other).await.is_empty());
    assert_eq!(forward::devices_at(edge).await, ["mon-1"]);

    let of_core = report_of(core).await;
    let of_edge = report_of(edge).await;
    core.report_routes_with_reverse(&of_core, None)
        .await
        .unwrap();
    edge.report_routes(&of_edge).await.unwrap();
    let errors = status(&site.admin).await.errors;
    assert!(errors.len() == 1 && errors[0].0 == "edge-1", "{errors:?}");
    assert!(errors[0].1.ends_with("upgrade it"), "{errors:?}");
    edge.report_routes_with_reverse(&of_edge, None)
        .await
        .unwrap();
    assert!(status(&site.admin).await.is_in_force());

    site.admin
        .move_device("ct-1", Some("edge-2"))
        .await
        .unwrap();
    assert!(devices_at(edge).await.is_empty());
    assert_eq!(devices_at(other).await, ["ct-1"]);
    assert_eq!(status(&site.admin).await.pending, ["edge-2", "core-1"]);
    site.admin.retire_device("ct-1").await.unwrap();
    assert!(devices_at(core).await.is_empty());
    site.cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn conflicts_and_loops_are_refused_from_both_directions() {
    let site = with_route().await;
    let admin = &site.admin;
    let with = |change: fn(&mut ReverseRoute)| {
        let mut route = route("mon-1", 11114);
        change(&mut route);
        route
    };
    let looping = with(|route| {
        // The listener of mon-1 leads to lab, whose server has this address.
        route.target = at(4, 2575);
        route.listeners = [("core-1".into(), at(5, 2575))].into();
    });
    for (route, expected) in [
        (route("ct-2", 11113), "reverse route ct-1 → images too"),
        (with(|it| it.service = "lab".into()), "one direction"),
        (with(|it| it.edge = "edge-2".into()), "ward device move"),
        (with(|it| it.edge = "core-1".into()), "no edge gateway"),
        (with(|it| it.from.clear()), "who may connect"),
        (with(|it| it.listeners.clear()), "`listen`"),
        (with(|it| it.target.set_port(0)), "`target`"),
        (looping, "would loop"),
    ] {
        let refused = admin.put_reverse_route(&route, None).await.unwrap_err();
        assert_eq!(refused.reason(), Reason::InvalidArgument, "{refused}");
        assert!(refused.to_string().contains(expected), "{refused}");
    }
    let again = admin
        .put_reverse_route(&route("ct-1", 11115), Some(0))
        .await;
    assert_eq!(reason(again), Some(Reason::Conflict));
    let mut datagrams = route("ct-2", 11113);
    datagrams.protocol = "udp".into();
    admin.put_reverse_route(&datagrams, None).await.unwrap();

    let mut same_name = forward::route("ct-1", 2576);
    same_name.service = "images".into();
    let mut at_target = forward::route("mon-2", 104);
    (at_target.service, at_target.listen) = ("images".into(), at(70, 104));
    for (route, expected) in [(same_name, "one direction"), (at_target, "would loop")] {
        let changes = RouteChanges {
            services: vec![Service::new("images", "hl7", "192.0.2.9:11113")],
            ..forward::put([route])
        };
        let refused = admin.change_routes(&changes).await.unwrap_err();
        assert!(refused.to_string().contains(expected), "{refused}");
    }
    site.cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_reverse_route_names_the_group_that_its_device_is_assigned_to() {
    let site = with_route().await;
    let admin = &site.admin;
    let member = member(&site.cluster, "box-1", "bed-1").await;
    admin.move_device("ct-1", None).await.unwrap();
    let at_edge = |device: &str, edge: &str| ReverseRoute {
        edge: edge.into(),
        ..route(device, 11114)
    };
    for (route, expected) in [
        (at_edge("ct-2", "box-1"), "name the group"),
        (at_edge("ct-1", "bed-1"), "move ct-1 --gateway bed-1"),
    ] {
        let refused = admin.put_reverse_route(&route, None).await.unwrap_err();
        assert!(refused.to_string().contains(expected), "{refused}");
    }
    let in_group = at_edge("ct-2", "bed-1");
    admin.put_reverse_route(&in_group, None).await.unwrap();
    assert_eq!(devices_at(&member).await, ["ct-2"]);
    site.cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn listeners_of_tcp_lead_no_datagrams_back() {
    let site = Site::new().await;
    let datagrams = ReverseRoute {
        protocol: "udp".into(),
        target: at(4, 2575),
        listeners: [("core-1".into(), at(5, 2575))].into(),
        ..route("mon-1", 11114)
    };
    let stored = site.admin.put_reverse_route(&datagrams, None).await;
    assert_eq!(stored.unwrap().enrolled, 0);
    site.cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn opening_a_contained_device_needs_the_permission_to_release_it() {
    let site = Site::new().await;
    let engineer = person(&site.cluster, "engineer", OperatorRole::ClinicalEngineer).await;
    contain(&site.admin, ContainLevel::Observe).await;
    let own = route("mon-1", 11113);
    let refused = engineer.put_reverse_route(&own, None).await.unwrap_err();
    for text in ["mon-1 is under observation", "ask somebody who may release"] {
        assert!(refused.to_string().contains(text), "{refused}");
    }
    contain(&site.admin, ContainLevel::Isolate).await;
    let mut other_id = route("ct-1", 11113);
    other_id.target = at(64, 104);
    for route in [route("mon-1", 11113), other_id] {
        let refused = engineer.put_reverse_route(&route, None).await.unwrap_err();
        assert_eq!(refused.reason(), Reason::Denied, "{refused}");
        assert!(refused.to_string().contains("mon-1 is contained"));
    }
    let unrelated = route("ct-1", 11113);
    engineer.put_reverse_route(&unrelated, None).await.unwrap();
    site.cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_restored_cluster_has_the_reverse_routes() {
    let site = with_route().await;
    let backup = save(&site.cluster, "nas").await;
    let host = NewHost::restore(&backup, file_secret(&site.cluster), false).await;
    let mut host = host.unwrap();
    assert_eq!(status(&host.operator()).await.pending, ["edge-1", "core-1"]);
    host.node.stop().await;
    site.cluster.stop().await;
}
