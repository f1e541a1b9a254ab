//! A running collector with rsyslog, with files, and with receivers that fail.

use std::fs;
use std::net::{SocketAddr, TcpListener};
use std::path::Path;
use std::sync::Arc;

use cluster_harness::peers::authority::Issued;
use cluster_harness::scenario::siem::receiver::{Program, Receiver};
use cluster_harness::scenario::siem::{self, Size, report_refusals};
use collector_api::v1;
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use serde_json::{Value, json};
use sys::task::AbortOnDrop;
use testkit::skip;

use super::check::check;
use crate::collector::site::{Site, folder, until};

#[tokio::test(flavor = "multi_thread")]
#[ignore = "ci: real processes"]
async fn kills_of_rsyslog_and_of_the_collector_lose_no_number() {
    assert_no_loss(Program::Rsyslog, 3).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "ci: real processes"]
async fn the_network_source_of_syslog_ng_gets_each_record_as_a_line() {
    assert_no_loss(Program::SyslogNg, 1).await;
}

async fn assert_no_loss(program: Program, kills: usize) {
    let size = Size {
        kills,
        backlog: 1_000,
        events_per_second: 200,
        confirm_seconds: 1,
        seed: testkit::random::seed(),
    };
    let dir = folder();
    let ward = Path::new(env!("CARGO_BIN_EXE_ward-cluster"));
    let Some(report) = Box::pin(siem::run(ward, dir.path(), program, size)).await else {
        return skip(&format!("the receiver {program:?}"));
    };
    assert!(report.received > size.backlog, "{size:?} {report:?}");
    let faults = (report.missing, report.out_of_order);
    assert_eq!(faults, (0, 0), "{size:?} {report:?}");
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "ci: real processes"]
async fn failing_destinations_are_reported_and_delay_no_other() {
    let dir = folder();
    let Some(mut rsyslog) = Receiver::prepare(&dir.path().join("rsyslog"), Program::RsyslogOpenssl)
    else {
        return skip("rsyslog with OpenSSL");
    };
    rsyslog.start();
    let (unread, _receiver) = never_reading(&dir.path().join("unread.pem"));
    let unread = format!("syslog = '{unread}'\nca_file = '../../unread.pem'");
    let client = Issued::self_signed("collector.test");
    fs::write(dir.path().join("rsyslog/foreign.pem"), client.chain).unwrap();
    fs::write(dir.path().join("rsyslog/foreign.key"), client.key).unwrap();
    let foreign = rsyslog
        .table("wrong-client")
        .replace("/client.", "/foreign.");
    let tables = [
        rsyslog.table("atna") + "format = 'atna'\nconfirm_seconds = 1",
        rsyslog
            .table("wrong-name")
            .replace("siem.test", "other.test"),
        foreign + "confirm_seconds = 1",
        format!("[[siem]]\nname = 'unread'\n{unread}\ntimeout_seconds = 2\nconfirm_seconds = 1"),
        format!("[[siem]]\nname = 'waiting'\n{unread}\ntimeout_seconds = 300"),
    ];
    write_settings(&dir.path().join("data"), &tables.join("\n"));
    let site = Site::start(&dir).await;
    report_refusals(&mut site.gateway("edge-1").await, 20).await;

    let delivered = drained(&site, "atna").await;
    let received = lines(&rsyslog.output()).into_iter().map(|line| {
        let (priority, message) = line.split_once(" IHE+RFC-3881 ").unwrap();
        assert!(["84", "85"].contains(&priority), "{line}");
        message.to_owned()
    });
    if let Some(messages) = check("atna", &received.collect::<Vec<_>>()) {
        let last = format!("events/{}", delivered.streams[0].delivered);
        assert!(
            messages
                .as_array()
                .unwrap()
                .iter()
                .any(|it| it["position"] == last)
        );
    }
    for (name, problem) in [
        ("wrong-name", "`server_name`"),
        ("wrong-client", "`certificate_file`"),
        ("unread", "does not read the records"),
    ] {
        let failing = destination(&site, name, |it| it.error.contains(problem)).await;
        assert!(failing.backlog >= 20 && failing.last_delivery_ms == 0);
        let metric = format!("ward_collector_siem_failing{{destination=\"{name}\"}} 1");
        assert!(site.metrics().contains(&metric));
    }
    let status = String::from_utf8(site.stack.ward(&["collector", "status"]).stdout).unwrap();
    assert!(
        status.contains("warning: SIEM unread: 127.0.0.1:"),
        "{status}"
    );
    let store = site.path("collector/collector.db-wal");
    site.stack.stop();
    assert!(!store.exists(), "the collector was not killed");
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "ci: real processes"]
async fn a_file_gets_each_number_or_a_notice_about_it() {
    let dir = folder();
    let table = "[[siem]]\nname = 'file'\nfile = 'siem.jsonl'\nfile_max_mib = 1\n";
    write_settings(&dir.path().join("data"), table);
    let site = Site::start(&dir).await;
    let file = site.path("collector/siem.jsonl");
    let mut edge = site.gateway("edge-1").await;
    report_refusals(&mut edge, 2_000).await;
    let last = drained(&site, "file").await.streams[0].delivered;
    let rotated = [lines(&file.with_extension("jsonl.1")), lines(&file)].concat();
    let events = of("events", &rotated);
    let audit = of("audit/node-1", &rotated);
    for stream in [&events, &audit] {
        assert!(
            stream
                .iter()
                .zip(1..)
                .all(|(it, n)| it["metadata"]["sequence"] == n)
        );
    }
    assert!(events.len() as u64 >= last);
    let exported = export(&site, &["--after", "5"]);
    assert_eq!(of("events", &exported)[..1_995], events[5..2_000]);
    let exported = export(&site, &["--stream", "audit"]);
    assert_eq!(of("audit/node-1", &exported)[..audit.len()], audit);

    // As logrotate does it; then records are deleted that only a new destination has not had.
    // While the collector runs, a checkpoint of the former audit log could begin the new file.
    let site = site
        .restart(|plan| {
            fs::rename(&file, dir.path().join("moved")).unwrap();
            damage(&plan.dir, table);
        })
        .await;
    destination(&site, "late", |it| it.missing == 1_988).await;
    let late = lines(&site.path("collector/late.jsonl"));
    let gap = json!({ "first_missing": 11, "missing": 1_988 });
    assert_eq!(of("events", &late)[10]["unmapped"], gap);
    drained(&site, "now").await;
    report_refusals(&mut edge, 1).await;
    let now = with_text(&site.path("collector/now.jsonl"), "NO_PROXY_HEADER").await;
    assert!(of("events", &now)[0]["metadata"]["sequence"].as_u64() > Some(last));

    cause_alerts(&site, &edge.client).await;
    for text in RECORDED {
        with_text(&file, text).await;
    }
    let resumed = with_text(&file, "ContainDevice").await;
    let is_old = |it: &Value| it["metadata"]["sequence"].as_u64() <= Some(last);
    assert!(!of("events", &resumed).iter().any(is_old));
    let notice = &of("audit/node-1", &resumed)[0];
    assert_eq!(notice["metadata"]["event_code"], "stream_rewound");
    let all = [resumed, late].concat();
    check("ocsf", &all);
    if let Some(matching) = check("sigma", &all) {
        let expected = [
            "containment",
            "denied_burst",
            "known_exploited",
            "records_lost",
            "secret_read",
        ];
        assert_eq!(matching, json!(expected.map(|it| format!("ward_{it}"))));
    }

    let register = ["collector", "register", site.collector.address(), "--audit"];
    site.stack.json(&register[..3]);
    destination(&site, "file", |it| it.error.contains("--audit")).await;
    site.stack.json(&register);
    destination(&site, "file", |it| it.error.is_empty()).await;
}

/// Parts of the records that `cause_alerts` leaves.
const RECORDED: [&str; 8] = [
    "finding_opened",
    "02:00:00:00:00:07",
    "bed-4",
    "advisory_changed",
    "add feed=copy",
    "  edited.json",
    "remove feed=copy",
    "changed=software_version,owner",
];

/// Does what Sigma rules match; the last call is a `ContainDevice`.
async fn cause_alerts(site: &Site, gateway: &kms_client::Client) {
    let run = |line: &str| {
        let output = site.stack.ward(&line.split(' ').collect::<Vec<_>>());
        assert!(output.status.success(), "{line}: {output:?}");
    };
    let version = json!({ "category": "product_version", "name": "2.1",
                          "product": { "product_id": "P", "name": "Dosimax 2.1" } });
    let model = json!({ "category": "product_name", "name": "Dosimax", "branches": [version] });
    let tracking = json!({ "id": "NV-1", "current_release_date": "2024-01-01T00:00:00Z",
                           "status": "final", "version": "1" });
    let advisory = json!({
        "document": { "csaf_version": "2.0", "category": "csaf_security_advisory",
                      "title": "Dosimax", "publisher": { "name": "Norvane" }, "tracking": tracking },
        "product_tree": { "branches": [
            { "category": "vendor", "name": "Norvane", "branches": [model] }] },
        "vulnerabilities": [
            { "cve": "CVE-2024-1001", "product_status": { "known_affected": ["P"] } }],
    });
    let kev = json!({ "catalogVersion": "1", "dateReleased": "2024-01-01T00:00:00Z",
                      "vulnerabilities": [{ "cveID": "CVE-2024-1001" }] });
    run("device enroll pump-1 --vendor Norvane --model Dosimax --software-version 2.1");
    run("device update pump-1 --mac 02:00:00:00:00:07 --location bed-4");
    run("finding list");
    for (name, document) in [("kev.json", kev), ("nv-1.json", advisory)] {
        fs::write(site.path(name), document.to_string()).unwrap();
        run(&format!("advisory add {}", site.path(name).display()));
    }
    run("finding list");
    let edited = fs::read_to_string(site.path("nv-1.json")).unwrap() + "\n";
    fs::write(site.path("edited.json"), edited).unwrap();
    run(&format!(
        "advisory add --name copy {}",
        site.path("edited.json").display()
    ));
    run("advisory remove copy");
    run("device update pump-1 --software-version 2.2 --owner ICU");
    run("secret put device/pump-1/admin --generate");
    let operator = site.operator.id();
    run(&format!(
        "secret grant operator:{} device/* --permanent",
        operator.id()
    ));
    run("secret get device/pump-1/admin --reason drill");
    for _ in 0..20 {
        assert!(gateway.audit_files().await.is_err());
    }
    run("device contain pump-1 --level isolate --case drill");
}

/// The lines of a file, once it has the text.
async fn with_text(path: &Path, text: &str) -> Vec<String> {
    let has_text = |lines: &Vec<String>| lines.iter().any(|it| it.contains(text));
    until(text, async || Some(lines(path)).filter(has_text)).await
}

/// Deletes events and a node's audit log, and adds two destinations.
fn damage(data: &Path, table: &str) {
    let mut sqlite = std::process::Command::new("python3");
    let delete = "import sqlite3, sys\nwith sqlite3.connect(sys.argv[1]) as store:\n \
                  store.execute('DELETE FROM events WHERE id BETWEEN 11 AND 1998')";
    sqlite
        .args(["-c", delete])
        .arg(data.join("collector/collector.db"));
    assert!(sqlite.status().unwrap().success());
    fs::remove_dir_all(data.join("node-1/audit")).unwrap();
    let late = "[[siem]]\nname = 'late'\nfile = 'late.jsonl'\nstreams = ['events']\n";
    let now = "[[siem]]\nname = 'now'\nfile = 'now.jsonl'\nstart = 'now'\n";
    write_settings(data, &[table, late, now].concat());
}

fn write_settings(data: &Path, tables: &str) {
    fs::create_dir_all(data.join("collector")).unwrap();
    let settings = format!("listen = '127.0.0.1:1'\n{tables}\n");
    fs::write(data.join("collector/collector.toml"), settings).unwrap();
}

async fn destination(
    site: &Site,
    name: &str,
    condition: impl Fn(&v1::SiemDestination) -> bool,
) -> v1::SiemDestination {
    until(name, async || {
        let mut all = site.status().await.siem.into_iter();
        all.find(|it| it.name == name && condition(it))
    })
    .await
}

/// Once it has all events, and something of the audit log.
async fn drained(site: &Site, name: &str) -> v1::SiemDestination {
    let is_drained = |destination: &v1::SiemDestination| match destination.streams.as_slice() {
        [events, _, audit] => events.backlog == 0 && audit.delivered > 0,
        _ => false,
    };
    destination(site, name, is_drained).await
}

fn export(site: &Site, arguments: &[&str]) -> Vec<String> {
    let output = site
        .stack
        .ward(&[&["collector", "export"], arguments].concat());
    let text = String::from_utf8(output.stdout).unwrap();
    text.lines().map(str::to_owned).collect()
}

/// The whole lines of a file that may not exist yet.
fn lines(path: &Path) -> Vec<String> {
    let bytes = fs::read(path).unwrap_or_default();
    let text = String::from_utf8_lossy(&bytes);
    let whole = text.rsplit_once('\n').unwrap_or_default().0;
    whole.lines().map(str::to_owned).collect()
}

/// The OCSF records of a stream.
fn of(stream: &str, lines: &[String]) -> Vec<Value> {
    let records = lines
        .iter()
        .map(|it| serde_json::from_str::<Value>(it).unwrap());
    records
        .filter(|it| it["metadata"]["log_name"] == stream)
        .collect()
}

/// A receiver with TLS 1.2 that completes each handshake and reads nothing. Its self-signed
/// certificate is written to `certificate`.
fn never_reading(certificate: &Path) -> (SocketAddr, AbortOnDrop<()>) {
    let issued = Issued::self_signed("127.0.0.1");
    fs::write(certificate, &issued.chain).unwrap();
    let chain = vec![CertificateDer::from_pem_slice(issued.chain.as_bytes()).unwrap()];
    let key = PrivateKeyDer::from_pem_slice(issued.key.as_bytes()).unwrap();
    let tls = rustls::ServerConfig::builder_with_provider(net::crypto_provider::provider());
    let tls = tls
        .with_protocol_versions(&[&rustls::version::TLS12])
        .unwrap();
    let tls = tls
        .with_no_client_auth()
        .with_single_cert(chain, key)
        .unwrap();
    let acceptor = tokio_rustls::TlsAcceptor::from(Arc::new(tls));
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    listener.set_nonblocking(true).unwrap();
    let address = listener.local_addr().unwrap();
    let accept = async move {
        let listener = tokio::net::TcpListener::from_std(listener).unwrap();
        let mut open = vec![];
        while let Ok((tcp, _)) = listener.accept().await {
            open.push(acceptor.accept(tcp).await);
        }
    };
    (address, AbortOnDrop(sys::task::spawn("receiver", accept)))
}
