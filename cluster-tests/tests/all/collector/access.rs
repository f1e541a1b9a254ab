//! Who may report about which devices, and who may read.

use cluster_harness::process::service::signal;
use cluster_harness::scenario::hospital::gateway::{connect, enroll};
use collector_api::refusal::RefusalReason;
use collector_api::{fact, v1};
use common::reason::Reason;
use common::time::HOUR_MS;
use kms_client::model::RouteChanges;
use net::identity::Role;
use routes::Service;
use rustix::process::Signal;

use crate::collector::site::{Site, conversation, facts, folder, log_traffic, seen, until};

#[tokio::test]
#[ignore = "ci: real processes"]
async fn an_edge_reports_only_about_what_it_serves_or_served() {
    let dir = folder();
    let site = Site::start(&dir).await;
    let mut edge = site.gateway("edge-1").await;
    let mut other = site.gateway("edge-2").await;
    site.enroll("edge-1", &["mon-1"]).await;
    let then_ms = site.now_ms - HOUR_MS;
    let name = |name| facts(&[(fact::HL7_APPLICATION, name)]);
    log_traffic(&mut edge, &["mon-1", "not-enrolled"], then_ms, 1);
    edge.send_all().await;
    log_traffic(&mut other, &["mon-1"], then_ms, 100);
    other.log(then_ms, "mon-1", name("FORGED"));
    let activity = v1::Activity {
        kinds: Vec::new(),
        answers: None,
        conversation: conversation("mon-1", "lab"),
        age_ms: 0,
    };
    other.report(0, vec![activity]).await.unwrap();
    let device = site.device("mon-1").await;
    assert_eq!(
        (&*device.gateway, device.last_seen_ms, &*device.fingerprint),
        ("edge-1", then_ms, "")
    );
    assert_eq!(site.describe("not-enrolled").await.device, None);
    assert_eq!(site.reporter("edge-2").await.ignored, 2);

    site.operator
        .move_device("mon-1", Some("edge-2"))
        .await
        .unwrap();
    log_traffic(&mut other, &["mon-1"], site.now_ms, 2);
    other.log(site.now_ms, "mon-1", name("AFTER"));
    other.send_all().await;
    site.crash().await;
    log_traffic(&mut edge, &["mon-1"], then_ms + 1, 4);
    edge.log(then_ms + 1, "mon-1", name("BEFORE"));
    edge.send_all().await;
    let device = site.device("mon-1").await;
    assert_eq!(
        (&*device.gateway, &*device.fingerprint_facts[0].value),
        ("edge-2", "AFTER")
    );
    assert_eq!(site.bytes_sent("mon-1").await, 7);
}

#[tokio::test]
#[ignore = "ci: real processes"]
async fn a_core_reports_only_its_side_of_its_services() {
    let dir = folder();
    let site = Site::start(&dir).await;
    site.gateway("edge-1").await;
    site.enroll("edge-1", &["mon-1"]).await;
    let then_ms = site.now_ms - HOUR_MS;
    let name = |name| facts(&[(fact::HL7_APPLICATION, name)]);
    let mut core = site.gateway("core-1").await;
    let mut foreign = site.gateway("core-2").await;
    let lab = Service {
        name: "lab".to_owned(),
        protocol: "hl7".to_owned(),
        upstream: "10.8.0.1:2575".to_owned(),
        cores: vec!["core-1".to_owned()],
        profile: None,
        tcp_user_timeout_seconds: None,
    };
    let changes = RouteChanges {
        services: vec![lab],
        ..RouteChanges::default()
    };
    site.operator.change_routes(&changes).await.unwrap();
    // A start reads the routes at once.
    site.crash().await;
    core.log(then_ms, "mon-1", seen("mon-1", "lab", "10.8.0.1:2575"));
    core.log(site.now_ms, "mon-1", name("FORGED"));
    log_traffic(&mut core, &["mon-1"], then_ms, 100);
    foreign.log(then_ms, "mon-1", seen("mon-1", "lab", "10.6.6.6:2575"));
    core.send_all().await;
    foreign.send_all().await;
    assert_eq!(
        site.device("mon-1").await.conversations[0].server,
        "10.8.0.1:2575"
    );
    assert_eq!(
        (
            site.reporter("core-1").await.ignored,
            site.bytes_sent("mon-1").await
        ),
        (2, 0)
    );
}

#[tokio::test]
#[ignore = "ci: real processes"]
async fn the_cluster_decides_on_callers_and_only_gateways_go_on_without_it() {
    let dir = folder();
    let site = Site::start(&dir).await;
    let mut edge = site.gateway("edge-1").await;
    let mut revoked = site.gateway("edge-2").await;
    site.enroll("edge-1", &["mon-1"]).await;
    let app = enroll(&site.operator, &site.path("app"), Role::App, "edge-1").await;
    let app = connect(&site.operator, &app).await;
    for caller in [&app, &edge.collector] {
        let refused = caller.list_observed_devices().await;
        assert_eq!(refused.unwrap_err().reason(), Reason::Denied);
    }
    for caller in [&app, &site.collector] {
        let refused = caller.report(v1::ReportRequest::default()).await;
        assert_eq!(refused.unwrap_err().reason(), Reason::Denied);
    }
    site.operator.revoke_gateway("edge-2").await.unwrap();
    assert_eq!(
        revoked.report(0, Vec::new()).await.unwrap_err().reason(),
        Reason::Denied
    );
    log_traffic(&mut edge, &["mon-1"], site.now_ms, 1);
    edge.send_all().await;
    let granted = sys::clock::monotonic();

    let node = site.stack.pid("node-1");
    signal(node, Signal::STOP);
    let status = async || {
        site.collector
            .get_collector_status(v1::GetCollectorStatusRequest {})
            .await
    };
    let refusal = until("a reader's refusal", async || status().await.err()).await;
    let has_expired = async || (granted.elapsed().as_secs() > 10).then_some(());
    until("the gateway's permission to expire", has_expired).await;
    log_traffic(&mut edge, &["mon-1"], site.now_ms, 2);
    let (reported, refused) =
        tokio::join!(edge.report(0, Vec::new()), revoked.report(0, Vec::new()));
    signal(node, Signal::CONT);
    assert_eq!(refusal.reason(), Reason::Unavailable);
    assert!(
        reported.is_ok() && refused.is_err(),
        "{reported:?}, {refused:?}"
    );
    site.status().await;
    assert_eq!(site.bytes_sent("mon-1").await, 3);
}

#[tokio::test]
#[ignore = "ci: real processes"]
async fn nothing_is_dropped_while_the_list_of_devices_cannot_be_read() {
    let dir = folder();
    let site = Site::start(&dir).await;
    let mut edge = site.gateway("edge-1").await;
    edge.send_all().await;
    let forbid = r#"@id("no-list") forbid (principal is Ward::App,
        action == Ward::Action::"ListDevices", resource);"#;
    site.operator.put_policy("no-list", forbid).await.unwrap();
    let has_noticed = async || {
        site.status()
            .await
            .warnings
            .iter()
            .find(|it| it.contains("register"))
            .cloned()
    };
    until("the warning", has_noticed).await;
    site.enroll("edge-1", &["mon-1"]).await;
    log_traffic(&mut edge, &["mon-1"], site.now_ms, 1);
    assert_eq!(
        edge.report(0, Vec::new()).await.unwrap_err().reason(),
        Reason::Unavailable
    );
    site.crash().await;
    assert_eq!(
        edge.report(0, Vec::new()).await.unwrap_err().reason(),
        Reason::Unavailable
    );
    site.operator.delete_policy("no-list").await.unwrap();
    edge.send_all().await;
    assert_eq!(site.bytes_sent("mon-1").await, 1);
}

#[tokio::test]
#[ignore = "ci: real processes"]
async fn a_gateway_changes_no_host_of_a_device_that_it_does_not_serve() {
    let dir = folder();
    let site = Site::start(&dir).await;
    let mut edge = site.gateway("edge-1").await;
    let mac = "02:00:00:00:00:09";
    site.enroll("edge-1", &["ct-1", "ct-2"]).await;
    site.stack.json(&["device", "update", "ct-2", "--mac", mac]);
    edge.log(site.now_ms, "ct-1", facts(&[(fact::ADDRESS, "10.7.0.1")]));
    edge.send_all().await;
    for own in [scan(1, "", "open", 1), scan(2, mac, "open", 1)] {
        assert_eq!(edge.collector.import_sightings(own).await.unwrap().hosts, 1);
    }
    let hosts = async || {
        site.collector
            .list_hosts(v1::ListHostsRequest::default())
            .await
            .unwrap()
    };
    let before = hosts().await;
    for id in ["edge-2", "core-1"] {
        let mut other = site.gateway(id).await;
        for file in [
            scan(1, "", "closed", 2),
            scan(2, "", "closed", 2),
            scan(3, mac, "open", 2),
        ] {
            let answer = other.collector.import_sightings(file).await.unwrap();
            assert_eq!(answer.hosts, 0);
            assert!(answer.warnings[0].contains("10.7.0."), "{answer:?}");
        }
        let refused = v1::Refused {
            reason: RefusalReason::SourceNotPermitted.to_string(),
            source: "10.7.0.2".to_owned(),
            source_mac: "02:00:00:00:00:01".to_owned(),
            ..Default::default()
        };
        other.log(site.now_ms, "", v1::record::Event::Refused(refused));
        other.send_all().await;
        assert_eq!(hosts().await, before);
    }
    for (caller, host) in [(&edge.collector, 4), (&site.collector, 1)] {
        let answer = caller.import_sightings(scan(host, "", "closed", 2)).await;
        assert_eq!(answer.unwrap().hosts, 1);
    }
}

/// nmap's XML about the Telnet port of a host.
fn scan(host: u8, mac: &str, state: &str, time_s: u64) -> v1::ImportSightingsRequest {
    let mac = Some(mac).filter(|it| !it.is_empty());
    let mac = mac.map(|it| format!(r#"<address addr="{it}" addrtype="mac"/>"#));
    let xml = format!(
        r#"<nmaprun start="{time_s}"><scaninfo type="syn" protocol="tcp" services="23"/><host>
        <status state="up"/><address addr="10.7.0.{host}" addrtype="ipv4"/>{}<ports>
        <port protocol="tcp" portid="23"><state state="{state}"/></port></ports></host></nmaprun>"#,
        mac.unwrap_or_default()
    );
    v1::ImportSightingsRequest {
        content: xml.into(),
        ..Default::default()
    }
}
