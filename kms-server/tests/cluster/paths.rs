//! The guard for the paths of life support, through real clients.

use std::time::Duration;

use common::error::Error;
use common::reason::Reason;
use common::time::{DAY_MS, rfc3339};
use kms_client::Client;
use kms_client::health::{Area, Subject};
use kms_client::model::{
    ContainLevel, ContainOrder, EntryError, EntryName, FileRoute, GatewayRole, GatewaySettings,
    Inventory, MissingPath, NewDevice, RouteChanges, RouteReport, Service,
};
use net::identity::Role;

use crate::approvals::{approve_only, only};
use crate::groups::member;
use crate::recovery::reason;
use crate::reverse_routes;
use crate::routes::{Site, put, route, service};

/// `vent-1` is life support. Like `mon-1`, it has a route from `edge-1` to `lab`.
async fn site() -> Site {
    let site = Site::new().await;
    enroll(&site.admin, "vent-1", "edge-1").await;

    let changes = put([route("vent-1", 2576)]);
    site.admin.change_routes(&changes).await.unwrap();
    site
}

/// Enrols a device of life support.
async fn enroll(admin: &Client, id: &str, edge: &str) {
    let device = NewDevice {
        id: id.into(),
        gateway: Some(edge.into()),
        inventory: Inventory {
            criticality: "life-support".into(),
            ..Inventory::default()
        },
        ..NewDevice::default()
    };
    admin.enroll_device(&device).await.unwrap();
}

async fn second_core(site: &Site) -> Client {
    let core = site.cluster.enlist(Role::Gateway, "core-2").await;
    let announced = core.announce_gateway(GatewayRole::Core, None);
    announced.await.unwrap();
    core
}

fn forbid(condition: &str) -> String {
    format!(
        r#"@id("no") forbid (principal, action == Ward::Action::"Connect", resource) {condition};"#
    )
}

fn name(device: &str, service: &str) -> EntryName {
    EntryName::Route {
        device: device.into(),
        service: service.into(),
    }
}

/// The settings of an edge that knows `core-1`, with a route to `ecg` for each of these devices.
fn edge_settings(devices: &[&str]) -> GatewaySettings {
    let mut settings = GatewaySettings::default();
    settings.cores = vec!["core-1".into()];

    for device in devices {
        settings.routes.push(FileRoute {
            device_id: (*device).into(),
            service: "ecg".into(),
            protocol: "tcp".into(),
            cores: vec!["core-1".into()],
            ..FileRoute::default()
        });
    }
    settings
}

#[track_caller]
fn assert_refused<T>(answer: Result<T, Error>, text: &str) {
    let Err(error) = answer else {
        panic!("accepted, instead of: {text}");
    };
    assert_eq!(error.reason(), Reason::InvalidArgument, "{error}");
    assert!(error.message().contains(text), "{error}");
    assert!(!error.message().contains("mon-1"), "{error}");
}

/// `DEVICE:CAUSE` of each, with blanks between.
fn causes(answer: Result<Option<Vec<MissingPath>>, Error>) -> String {
    let paths = answer.unwrap().unwrap().into_iter();
    let causes = paths.map(|it| format!("{}:{}", it.device_id, it.cause));
    causes.collect::<Vec<_>>().join(" ")
}

/// What the status says of the paths; it must also fail the check of routes.
async fn fault(admin: &Client) -> Option<String> {
    let (report, _) = admin.cluster_report_with_security().await.unwrap();
    let fault = report.health.problem(&Subject::Paths)?.to_string();

    let routes = report.health.area(Area::Routes, |id| id.to_string());
    assert!(routes.details.iter().any(|it| it.contains(&fault)));
    assert!(!routes.state.passes());
    Some(fault)
}

#[tokio::test(flavor = "multi_thread")]
async fn a_policy_that_forbids_life_support_now_or_later_is_refused() {
    let site = site().await;
    let admin = &site.admin;
    let next_week = rfc3339(sys::clock::wall_ms() + 7 * DAY_MS).unwrap();
    let later = format!(r#"when {{ context.now > datetime("{next_week}") }}"#);

    for condition in [
        r#"unless { resource == Ward::Service::"pacs" }"#,
        r#"when { principal == Ward::Device::"vent-1" }"#,
        r#"when { context.protocol == "hl7" }"#,
        r#"when { principal has gateway && principal.gateway == Ward::Gateway::"edge-1" }"#,
        r#"when { context.now.toTime() < duration("1h") }"#,
        r#"when { context.now.toTime() >= duration("1h") }"#,
        &later,
    ] {
        let refused = admin.put_policy("flows", &forbid(condition)).await;
        assert_refused(refused, "vent-1 with lab (a policy forbids it");
    }

    let hour = Duration::from_secs(3_600);
    let refused = admin.put_ending_policy("flows", &forbid(""), hour).await;
    assert_refused(refused, "add --include vent-1");

    let no_certificate = r#"@id("no") forbid (principal,
        action == Ward::Action::"IssueDeviceCertificate", resource == Ward::Device::"vent-1");"#;
    let refused = admin.put_policy("flows", no_certificate).await;
    assert_refused(refused, "denies its edge");
    assert!(admin.list_policies().await.unwrap().is_empty());

    // This one ends before it would apply, and the next is about another device.
    let ending = admin
        .put_ending_policy("flows", &forbid(&later), hour)
        .await;
    ending.unwrap();
    let of_monitor = forbid(r#"when { principal == Ward::Device::"mon-1" }"#);
    admin.put_policy("flows", &of_monitor).await.unwrap();
    assert_eq!(fault(admin).await, None);
    site.cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_change_passes_once_each_device_is_included() {
    let site = site().await;
    let admin = &site.admin;
    enroll(admin, "vent-2", "edge-1").await;
    let reverse = reverse_routes::route("vent-2", 11113);
    admin.put_reverse_route(&reverse, None).await.unwrap();

    let all = forbid("");
    let first = ["vent-1".to_owned()];
    let put = async |client: Client| client.put_policy("flows", &all).await;
    assert_refused(
        put(admin.including(&first, None)).await,
        "vent-2 with images",
    );
    assert_refused(
        put(admin.including(&[], Some(3))).await,
        "--include-count 2",
    );
    put(admin.including(&[], Some(2))).await.unwrap();
    assert!(fault(admin).await.unwrap().contains("vent-1 with lab"));

    // What has no path loses none, until the policy that was accepted ends.
    let hour = Duration::from_secs(3_600);
    admin.put_ending_policy("flows", &all, hour).await.unwrap();
    assert_refused(put(admin.clone()).await, "a policy forbids it at 2");

    admin.delete_policy("flows").await.unwrap();
    assert_eq!(fault(admin).await, None);
    site.cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_change_is_judged_before_its_approval_and_again_afterwards() {
    let site = site().await;
    let admin = &site.admin;
    let bob = site.cluster.enlist(Role::Operator, "bob").await;
    let takes_two = r#"@id("two") forbid (principal, action == Ward::Action::"PutPolicy", resource)
        unless { context.approved };"#;
    bob.put_policy("two", takes_two).await.unwrap();
    let waits = Some(Reason::ApprovalRequired);

    assert_refused(bob.put_policy("flows", &forbid("")).await, "vent-1");
    assert!(admin.list_approvals().await.unwrap().is_empty());

    // It is harmless when it is approved, and not after the next route.
    let only_lab = forbid(r#"unless { resource == Ward::Service::"lab" }"#);
    assert_eq!(reason(bob.put_policy("flows", &only_lab).await), waits);
    let approval = approve_only(admin).await;
    let reverse = reverse_routes::route("vent-1", 11113);
    admin.put_reverse_route(&reverse, None).await.unwrap();
    assert_refused(bob.put_policy("flows", &only_lab).await, "with images");

    // That approval does not cover the option.
    let insisting = bob.including(&["vent-1".to_owned()], None);
    assert_eq!(
        reason(insisting.put_policy("flows", &only_lab).await),
        waits
    );
    admin.reject_request(&approval.id).await.unwrap();
    let values = only(admin).await.values().unwrap();
    assert!(values.iter().any(|it| it.0.starts_with("write.include_")));

    approve_only(admin).await;
    insisting.put_policy("flows", &only_lab).await.unwrap();
    site.cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn services_routes_and_moves_are_guarded_and_removals_are_not() {
    let site = site().await;
    let admin = &site.admin;
    second_core(&site).await;
    let settings = edge_settings(&[]);
    site.edges[0].report_settings(&settings).await.unwrap();
    let policy = forbid(
        r#"when { resource == Ward::Service::"other" ||
            (principal has gateway && principal.gateway == Ward::Gateway::"edge-2") }"#,
    );
    admin.put_policy("flows", &policy).await.unwrap();

    let cores = vec!["core-2".to_owned()];
    let to_unknown_core = RouteChanges {
        services: vec![Service {
            cores,
            ..service("lab")
        }],
        ..RouteChanges::default()
    };
    assert_refused(admin.change_routes(&to_unknown_core).await, "no core");

    let mut redirected = put([route("vent-1", 2576)]);
    redirected.services = vec![service("other")];
    redirected.routes[0].service = "other".into();
    redirected.remove = vec![name("vent-1", "lab")];
    assert_refused(admin.change_routes(&redirected).await, "vent-1 with other");

    let mut moved = put([route("vent-1", 2576)]);
    moved.routes[0].edge = "edge-2".into();
    moved.move_devices = true;
    assert_refused(admin.change_routes(&moved).await, "a policy forbids it");

    let mut reverse = reverse_routes::route("vent-1", 11113);
    admin.put_reverse_route(&reverse, None).await.unwrap();
    let listen = reverse.listeners.remove("core-1").unwrap();
    reverse.listeners.insert("core-2".into(), listen);
    assert_refused(admin.put_reverse_route(&reverse, None).await, "no core");

    let removal = RouteChanges {
        remove: vec![name("vent-1", "lab")],
        ..RouteChanges::default()
    };
    admin.change_routes(&removal).await.unwrap();
    assert_refused(admin.move_device("vent-1", Some("edge-2")).await, "images");

    let isolation = ContainOrder::of(ContainLevel::Isolate);
    admin.contain_device("vent-1", &isolation).await.unwrap();
    admin.retire_device("vent-1").await.unwrap();
    assert_eq!(fault(admin).await, None);
    site.cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn routes_in_settings_files_count() {
    let site = Site::new().await;
    let admin = &site.admin;
    enroll(admin, "vent-1", "edge-1").await;
    let settings = edge_settings(&["mon-1", "vent-1"]);
    site.edges[0].report_settings(&settings).await.unwrap();

    let refused = admin.put_policy("flows", &forbid("")).await;
    assert_refused(refused, "vent-1 with ecg");
    assert_refused(admin.move_device("vent-1", Some("edge-2")).await, "no edge");

    site.edges[1].report_settings(&settings).await.unwrap();
    admin.move_device("vent-1", Some("edge-2")).await.unwrap();
    assert_eq!(causes(admin.revoke_gateway_with_paths("edge-1").await), "");

    // The core's file must have the other half.
    let mut of_core = GatewaySettings::default();
    site.core.report_settings(&of_core).await.unwrap();
    assert!(fault(admin).await.unwrap().contains("no core"));
    of_core.served = vec![name("vent-1", "ecg")];
    site.core.report_settings(&of_core).await.unwrap();
    assert_eq!(fault(admin).await, None);

    let revoked = admin.revoke_gateway_with_paths("edge-2").await;
    assert_eq!(causes(revoked), "vent-1:no_edge");
    assert!(fault(admin).await.unwrap().contains("vent-1 with ecg"));
    site.cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_spare_core_counts_only_if_it_could_serve() {
    let site = site().await;
    let admin = &site.admin;
    let spare = second_core(&site).await;
    let preview = async || causes(admin.preview_cut_off(Some("core-1")).await);
    assert_eq!(preview().await, "");

    let mut report = RouteReport::default();
    spare.report_routes(&report).await.unwrap();
    assert_eq!(preview().await, "vent-1:not_applied");

    report.bounds = vec!["198.51.100.0/24".into()];
    spare.report_routes(&report).await.unwrap();
    assert_eq!(preview().await, "");

    report.errors = vec![EntryError {
        entry: EntryName::Service("lab".into()),
        message: "its server is out of bounds".into(),
    }];
    spare.report_routes(&report).await.unwrap();
    assert_eq!(preview().await, "vent-1:not_applied");

    let settings = edge_settings(&[]);
    site.edges[0].report_settings(&settings).await.unwrap();
    assert_eq!(fault(admin).await, None);

    // A repetition names it too.
    for _ in 0..2 {
        let revoked = admin.revoke_gateway_with_paths("core-1").await;
        assert_eq!(causes(revoked), "vent-1:no_core");
    }
    assert!(fault(admin).await.unwrap().contains("vent-1 with lab"));
    assert_eq!(causes(admin.revoke_gateway_with_paths("core-2").await), "");

    // Until the core is replaced, the route is still guarded.
    assert_refused(admin.put_policy("flows", &forbid("")).await, "forbids");
    site.cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_group_serves_while_it_has_a_member_and_the_device() {
    let site = Site::new().await;
    let admin = &site.admin;
    member(&site.cluster, "left", "icu").await;
    member(&site.cluster, "right", "icu").await;
    enroll(admin, "vent-1", "icu").await;

    let mut changes = put([route("vent-1", 2576)]);
    changes.routes[0].edge = "icu".into();
    admin.change_routes(&changes).await.unwrap();
    assert_refused(admin.move_device("vent-1", None).await, "no edge");

    assert_eq!(causes(admin.revoke_gateway_with_paths("left").await), "");
    let revoked = admin.revoke_gateway_with_paths("right").await;
    assert_eq!(causes(revoked), "vent-1:no_edge");
    site.cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_seal_names_the_life_support_that_depends_on_keys() {
    let site = site().await;
    let admin = &site.admin;
    enroll(admin, "vent-2", "edge-1").await;
    let preview = async || causes(admin.preview_cut_off(None).await);
    assert_eq!(preview().await, "");

    let mut settings = GatewaySettings::default();
    settings.archive_blocks = true;
    settings.archive_exceptions = vec!["vent-1".into()];
    site.core.report_settings(&settings).await.unwrap();
    assert_eq!(preview().await, "");
    settings.archive_blocks = false;
    site.core.report_settings(&settings).await.unwrap();

    for id in ["mon-1", "vent-2"] {
        let limited = admin.set_offline_allowance(id, Duration::from_secs(60));
        limited.await.unwrap();
    }
    let sealed = admin.seal_cluster_with_paths().await;
    assert_eq!(causes(sealed), "vent-1:archive vent-2:offline_allowance");

    // Policies and revocations are served meanwhile.
    assert_refused(admin.put_policy("flows", &forbid("")).await, "vent-1");
    let revoked = admin.revoke_gateway_with_paths("core-1").await;
    assert_eq!(causes(revoked), "vent-1:no_core");
    site.cluster.stop().await;
}
