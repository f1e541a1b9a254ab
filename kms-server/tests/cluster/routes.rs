//! Routes and services in the cluster, through real clients.

use common::reason::Reason;
use futures::future::join_all;
use kms_client::Client;
use kms_client::model::{
    ContainLevel, EntryError, EntryName, EntryStatus, GatewayRole, NewDevice, OperatorRole, Route,
    RouteChanges, RouteReport, Service,
};
use net::identity::Role;
use routes::RouteProgress;

use crate::approvals::approve_only;
use crate::audit::records;
use crate::containment::contain;
use crate::harness::{Cluster, SLOW_TIMERS, TIMEOUT};
use crate::recovery::{NewHost, file_secret, reason, save};
use crate::roles::person;

pub(crate) fn service(name: &str) -> Service {
    Service::new(name, "hl7", "192.0.2.5:2575")
}

/// A route to `lab` at `edge-1`.
pub(crate) fn route(device: &str, port: u16) -> Route {
    let listen = ([192, 0, 2, 4], port).into();
    Route::new(
        device,
        &service("lab"),
        "edge-1",
        listen,
        vec!["192.0.2.64".into()],
    )
}

pub(crate) fn put(routes: impl IntoIterator<Item = Route>) -> RouteChanges {
    RouteChanges {
        routes: routes.into_iter().collect(),
        ..RouteChanges::default()
    }
}

fn put_service(service: Service) -> RouteChanges {
    RouteChanges {
        services: vec![service],
        ..RouteChanges::default()
    }
}

/// A cluster with two edges, a core, the service `lab` and a route of `mon-1`.
pub(crate) struct Site {
    pub(crate) cluster: Cluster,
    pub(crate) admin: Client,
    pub(crate) edges: [Client; 2],
    pub(crate) core: Client,
}

impl Site {
    pub(crate) async fn new() -> Self {
        Self::of(Cluster::of_one().await).await
    }

    async fn of(cluster: Cluster) -> Self {
        let gateway = async |id, role| {
            let client = cluster.enlist(Role::Gateway, id).await;
            client.announce_gateway(role, None).await.unwrap();
            client
        };
        let edges = [
            gateway("edge-1", GatewayRole::Edge).await,
            gateway("edge-2", GatewayRole::Edge).await,
        ];
        let core = gateway("core-1", GatewayRole::Core).await;
        let admin = cluster.operator();
        let first = RouteChanges {
            services: vec![service("lab")],
            ..put([route("mon-1", 2575)])
        };
        assert_eq!(admin.change_routes(&first).await.unwrap().enrolled, 1);
        Self {
            cluster,
            admin,
            edges,
            core,
        }
    }

    async fn status(&self) -> EntryStatus {
        let mut list = self.admin.list_routes(Some("mon-1")).await.unwrap();
        assert_eq!(list.routes.len(), 1);
        list.routes.remove(0).1
    }
}

pub(crate) async fn devices_at(gateway: &Client) -> Vec<String> {
    let table = gateway.route_table(None).await.unwrap().unwrap();
    table.routes.into_iter().map(|route| route.device).collect()
}

async fn report(gateway: &Client, errors: Vec<EntryError>) {
    let report = RouteReport {
        revision: gateway.route_table(None).await.unwrap().unwrap().revision,
        bounds: vec!["192.0.2.0/24".into()],
        errors,
    };
    gateway.report_routes(&report).await.unwrap();
    gateway.renew_lease().await.unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn a_replaced_edge_counts_only_once_it_has_started() {
    let site = Site::new().await;
    let operator = &site.admin;
    report(&site.core, Vec::new()).await;
    report(&site.edges[0], Vec::new()).await;
    let is_pending = async || site.status().await.pending.contains(&"edge-1".to_owned());
    let groups = async || operator.cluster_report().await.unwrap().groups;

    operator.revoke_gateway("edge-1").await.unwrap();
    let edge = site.cluster.enlist_again(Role::Gateway, "edge-1").await;
    assert!(is_pending().await);
    assert_eq!(groups().await.unserved(), ["edge-1"]);

    edge.announce_gateway(GatewayRole::Edge, None)
        .await
        .unwrap();
    report(&edge, Vec::new()).await;
    assert!(!is_pending().await);
    assert!(groups().await.unserved().is_empty());
    site.cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn no_device_is_assigned_to_a_core() {
    let site = Site::new().await;
    let operator = &site.admin;
    let device_at = |gateway: &str| NewDevice {
        id: "pump-1".into(),
        gateway: Some(gateway.into()),
        ..NewDevice::default()
    };

    let enrolled = operator.enroll_device(&device_at("core-1")).await;
    assert_eq!(enrolled.unwrap_err().reason(), Reason::InvalidArgument);

    operator.enroll_device(&device_at("edge-1")).await.unwrap();
    let moved = operator.move_device("pump-1", Some("core-1")).await;
    assert_eq!(moved.unwrap_err().reason(), Reason::InvalidArgument);
    site.cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_route_is_pending_until_its_edge_and_its_core_report_it() {
    let site = Site::of(Cluster::of_three().await).await;
    assert_eq!(site.status().await.pending, ["edge-1", "core-1"]);
    assert_eq!(devices_at(&site.edges[0]).await, ["mon-1"]);
    let other = site.edges[1].route_table(None).await.unwrap().unwrap();
    assert!(other.routes.is_empty() && other.services.is_empty());
    report(&site.core, Vec::new()).await;
    let error = EntryError {
        entry: route("mon-1", 2575).name(),
        message: "in use\x1b[2J".into(),
    };
    // The error of an edge that the route is not at does not count.
    report(&site.edges[1], vec![error.clone()]).await;
    let status = site.status().await;
    assert_eq!(
        (status.pending, status.errors),
        (vec!["edge-1".to_owned()], Vec::new())
    );
    report(&site.edges[0], vec![error]).await;
    assert_eq!(
        site.status().await.errors,
        [("edge-1".to_owned(), "in use [2J".to_owned())]
    );
    report(&site.edges[0], Vec::new()).await;
    assert!(site.status().await.is_in_force());

    assert_eq!(
        site.core.route_table(Some(other.revision)).await.unwrap(),
        None
    );
    site.admin
        .change_routes(&put([route("mon-1", 2576)]))
        .await
        .unwrap();
    assert_eq!(site.status().await.pending, ["edge-1", "core-1"]);
    let next = site
        .core
        .route_table(Some(other.revision))
        .await
        .unwrap()
        .unwrap();
    assert_eq!(next.routes, [route("mon-1", 2576)]);
    let ahead = RouteReport {
        revision: next.revision + 1,
        ..RouteReport::default()
    };
    assert_eq!(
        reason(site.core.report_routes(&ahead).await),
        Some(Reason::Conflict)
    );
    site.cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn every_error_of_a_change_is_listed_and_nothing_of_it_is_stored() {
    let site = Site::new().await;
    type Mistake = fn(&mut Route);
    let wrong: [(Mistake, &str); 16] = [
        (
            |it| it.from = vec!["::ffff:192.0.2.9".into()],
            "write it as 192.0.2.9",
        ),
        (|it| it.from = vec!["2001:db8::9".into()], "never matches"),
        (|it| it.listen = ([192, 0, 2, 5], 2575).into(), "would loop"),
        (|it| it.from.clear(), "whose connection"),
        (
            |it| it.from = vec!["lab.example".into()],
            "an address or a network",
        ),
        (|it| it.from.push("any".into()), "only `any`"),
        (|it| it.listen.set_port(2575), "an address in common"),
        (
            |it| (it.listen, it.from) = (route("", 2575).listen, vec!["any".into()]),
            "give `from` in both",
        ),
        (
            |it| it.listen.set_ip([0, 0, 0, 0].into()),
            "one address of the edge",
        ),
        (|it| it.edge = "edge-9".into(), "no gateway edge-9"),
        (|it| it.edge = "core-1".into(), "no edge gateway"),
        (|it| it.service = "pacs".into(), "ward service add"),
        (|it| it.protocol = "dicom".into(), "speaks hl7"),
        (|it| it.protocol = "HL 7".into(), "is one of"),
        (|it| it.device = "Mon 7".into(), "`device` has"),
        (
            |it| (it.device, it.edge) = ("mon-2".into(), "edge-2".into()),
            "named twice",
        ),
    ];
    for (change, expected) in wrong {
        let mut bad = route("mon-3", 3003);
        change(&mut bad);
        let changes = put([route("mon-2", 3002), bad.clone()]);
        let errors = site.admin.check_routes(&changes).await.unwrap().errors;
        assert!(
            errors.len() == 1 && errors[0].entry == bad.name(),
            "{errors:?}"
        );
        assert!(errors[0].message.contains(expected), "{errors:?}");
        let refused = site.admin.change_routes(&changes).await;
        assert_eq!(reason(refused), Some(Reason::InvalidArgument));
    }
    let in_use = RouteChanges {
        remove: vec![EntryName::Service("lab".into())],
        ..RouteChanges::default()
    };
    assert_eq!(
        reason(site.admin.change_routes(&in_use).await),
        Some(Reason::InvalidArgument)
    );
    assert_eq!(devices_at(&site.core).await, ["mon-1"]);
    assert_eq!(site.admin.list_devices().await.unwrap().len(), 1);
    let mut sharing = route("mon-2", 2575);
    sharing.from = vec!["192.0.2.65".into()];
    site.admin.change_routes(&put([sharing])).await.unwrap();
    site.cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_service_cannot_lead_back_to_its_routes_through_any_edge() {
    let site = Site::new().await;
    let at = |name, upstream: &str| Service {
        upstream: upstream.into(),
        ..service(name)
    };
    let second = Route {
        service: "adt".into(),
        edge: "edge-2".into(),
        ..route("mon-2", 2576)
    };
    let chain = RouteChanges {
        services: vec![at("adt", "192.0.2.4:2575")],
        ..put([second])
    };
    site.admin.change_routes(&chain).await.unwrap();
    for upstream in [
        "192.0.2.4:2575",
        "[::ffff:192.0.2.4]:2575",
        "192.0.2.4:2576",
    ] {
        let refused = site
            .admin
            .change_routes(&put_service(at("lab", upstream)))
            .await
            .unwrap_err();
        assert!(refused.message().contains("would loop"), "{refused}");
    }
    site.cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn covering_the_address_of_a_contained_device_needs_the_permission_to_release_it() {
    let site = Site::new().await;
    let engineer = person(&site.cluster, "eve", OperatorRole::ClinicalEngineer).await;
    let from = |device, port, from: &str| {
        put([Route {
            from: vec![from.into()],
            ..route(device, port)
        }])
    };
    engineer
        .change_routes(&from("old", 3000, "any"))
        .await
        .unwrap();
    contain(&site.admin, ContainLevel::Isolate).await;
    for (device, port, source, expected) in [
        ("new", 3001, "192.0.2.64", Some(Reason::Denied)),
        ("new", 3001, "any", Some(Reason::Denied)),
        ("new", 3001, "192.0.2.65", None),
        ("new", 3001, "192.0.2.0/24", Some(Reason::Denied)),
        ("old", 3002, "192.0.2.0/24", None),
    ] {
        let changed = engineer.change_routes(&from(device, port, source)).await;
        assert_eq!(reason(changed), expected, "{device} from {source}");
    }
    site.admin
        .change_routes(&from("new", 3001, "any"))
        .await
        .unwrap();
    site.cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn an_error_that_a_gateway_expects_to_end_counts_as_pending() {
    let site = Site::new().await;
    let entry = route("mon-1", 2575).name();
    let progress = RouteProgress {
        waiting: vec![entry.clone()],
        ..RouteProgress::default()
    };
    let report = RouteReport {
        revision: site.status().await.revision,
        bounds: vec!["192.0.2.4".into()],
        errors: vec![EntryError {
            entry,
            message: "no certificate yet".into(),
        }],
    };
    for (progress, errors) in [(progress, 0), (RouteProgress::default(), 1)] {
        site.edges[0]
            .report_route_progress(&report, Some(&progress))
            .await
            .unwrap();
        let status = site.status().await;
        assert_eq!(
            (status.errors.len(), status.pending.len()),
            (errors, 2 - errors)
        );
    }
    site.cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn of_concurrent_changes_of_one_route_one_is_stored_and_of_different_routes_all() {
    let site = Site::new().await;
    let expected = vec![(route("mon-1", 0).name(), site.status().await.revision)];
    let same = (3000..3012).map(|port| RouteChanges {
        expected: expected.clone(),
        ..put([route("mon-1", port)])
    });
    let different = (4000..4012).map(|port| put([route(&format!("pump-{port}"), port)]));
    let all: Vec<_> = same.chain(different).collect();
    let answers = join_all(all.iter().map(|changes| site.admin.change_routes(changes))).await;
    let reasons: Vec<_> = answers.into_iter().map(reason).collect();
    let conflicts = reasons[..12]
        .iter()
        .filter(|it| **it == Some(Reason::Conflict));
    assert_eq!(conflicts.count(), 11, "{reasons:?}");
    assert_eq!(devices_at(&site.edges[0]).await.len(), 13);
    site.cluster.stop().await;
}

// Mutation: without `plan.redirects` in `decide`, one operator points `lab` elsewhere.
#[tokio::test(flavor = "multi_thread")]
async fn another_server_or_profile_for_a_service_in_use_takes_two_and_is_audited() {
    let site = Site::new().await;
    let bob = site.cluster.enlist(Role::Operator, "bob").await;
    let elsewhere = |name| Service {
        upstream: "192.0.2.66:2575".into(),
        ..service(name)
    };
    for unused in [service("spare"), elsewhere("spare")] {
        bob.change_routes(&put_service(unused)).await.unwrap();
    }
    let redirect = put_service(elsewhere("lab"));
    assert_eq!(
        reason(bob.change_routes(&redirect).await),
        Some(Reason::ApprovalRequired)
    );
    approve_only(&site.admin).await;
    // Other changes meanwhile leave the approval valid.
    site.admin
        .change_routes(&put([route("mon-2", 2576)]))
        .await
        .unwrap();
    bob.change_routes(&redirect).await.unwrap();
    let lines = records(&site.cluster, "ChangeRoutes");
    let text = lines.iter().rev().find_map(|line| line["text"].as_str());
    let json =
        |upstream| format!(r#"service {{"name":"lab","protocol":"hl7","upstream":"{upstream}"}}"#);
    let expected = format!(
        "- {}\n+ {}\n",
        json("192.0.2.5:2575"),
        json("192.0.2.66:2575")
    );
    assert_eq!(text, Some(expected.as_str()));
    let profile = put_service(Service {
        profile: Some("tls".into()),
        ..elsewhere("lab")
    });
    assert_eq!(
        reason(bob.change_routes(&profile).await),
        Some(Reason::ApprovalRequired)
    );
    site.cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_device_moves_only_together_with_its_routes() {
    let site = Site::new().await;
    let alone = site.admin.move_device("mon-1", Some("edge-2")).await;
    assert_eq!(reason(alone), Some(Reason::InvalidArgument));
    let mut changes = put([route("mon-1", 2575)]);
    changes.routes[0].edge = "edge-2".into();
    assert_eq!(
        reason(site.admin.change_routes(&changes).await),
        Some(Reason::InvalidArgument)
    );
    changes.move_devices = true;
    site.admin.change_routes(&changes).await.unwrap();
    let device = site.admin.describe_device("mon-1").await.unwrap();
    assert_eq!(device.gateway.as_deref(), Some("edge-2"));
    assert!(devices_at(&site.edges[0]).await.is_empty());
    assert_eq!(devices_at(&site.edges[1]).await, ["mon-1"]);
    site.cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_list_of_several_pages_has_each_route_once() {
    let site = Site::new().await;
    // Other clients give up an attempt after three seconds, in which a busy machine does not end.
    let deadline = SLOW_TIMERS.scale(TIMEOUT);
    let admin = site.cluster.client_at("operator", 1, deadline);
    let core = site.cluster.client_at("gateway-core-1", 1, deadline);

    for first in (0..750).step_by(50) {
        let large = (first..first + 50).map(|number| {
            let mut route = route(&format!("pump-{number}"), 10_000 + number);
            route
                .allow
                .insert("hl7".into(), vec!["ORU^R01".into(); 390]);
            route
        });
        admin.change_routes(&put(large)).await.unwrap();
    }
    let list = admin.list_routes(None).await.unwrap();
    let listed: Vec<_> = list.routes.into_iter().map(|(it, _)| it.device).collect();
    assert_eq!((listed.len(), list.services.len()), (751, 1));
    assert_eq!(listed, devices_at(&core).await);
    site.cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_restored_cluster_has_the_routes_under_a_revision_that_no_gateway_knows() {
    let site = Site::new().await;
    report(&site.edges[0], Vec::new()).await;
    let backup = save(&site.cluster, "nas").await;
    let lost = site
        .admin
        .change_routes(&put([route("mon-2", 2576)]))
        .await
        .unwrap();
    let host = NewHost::restore(&backup, file_secret(&site.cluster), false).await;
    let mut host = host.unwrap();
    let list = host.operator().list_routes(None).await.unwrap();
    assert_eq!(list.routes.len(), 1);
    assert_eq!(list.routes[0].1.pending, ["edge-1", "core-1"]);
    let edge = host.client(&site.cluster.dir.path().join("gateway-edge-1"));
    let table = edge
        .route_table(Some(lost.revision))
        .await
        .unwrap()
        .unwrap();
    assert!(
        table.revision > lost.revision + 1_000_000,
        "{}",
        table.revision
    );
    host.node.stop().await;
    site.cluster.stop().await;
}
