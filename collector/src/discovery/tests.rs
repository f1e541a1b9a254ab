//! What later files do to the ports and alerts of a host.

use collector_api::v1::{self, ImportSightingsRequest};
use common::time::DAY_MS;
use findings::host::Host;
use findings::limits::HOST_ALERTS_MAX;

use super::import::{Import, Known};
use crate::cluster::view::ClusterView;
use crate::model::{Changes, Observations};
use crate::vendors::Vendors;

/// The hosts of a collector, and its clock.
struct Site {
    observations: Observations,
    today: u64,
}

impl Site {
    fn new() -> Self {
        Self {
            observations: Observations::default(),
            today: 100,
        }
    }

    fn import(&mut self, content: &str) -> v1::Host {
        let (host, warnings) = self.import_with_warnings(content);
        assert_eq!(warnings, [""; 0]);
        host
    }

    fn import_with_warnings(&mut self, content: &str) -> (v1::Host, Vec<String>) {
        let request = ImportSightingsRequest {
            content: content.into(),
            ..Default::default()
        };
        let now_ms = self.today * DAY_MS;
        let import = Import::read(&request, &Known::default(), now_ms).unwrap();
        let mut changes = Changes::to(&self.observations);
        let (response, _) = import.apply(&self.observations, &Default::default(), &mut changes);
        self.observations.apply(changes);
        let view = ClusterView::default();
        let vendors = Vendors::default();
        let host = super::list::list(&self.observations, &view, &vendors, now_ms).remove(0);
        (host, response.warnings)
    }

    /// Imports a file, and returns the open ports and the alerts.
    fn results(&mut self, content: &str) -> Vec<String> {
        let host = self.import(content);
        let alerts = host.alerts.into_iter().map(|it| it.id);
        host.open_ports.into_iter().chain(alerts).collect()
    }
}

fn scan(day: u64, options: &str, tested: &str, open: &[u16], script: Option<&str>) -> String {
    let port = |it| format!(r#"<port protocol="tcp" portid="{it}"><state state="open"/></port>"#);
    let ports: String = open.iter().map(port).collect();
    let script = script.map(|it| format!(r#"<script id="smb-vuln-x" output="{it}"/>"#));
    format!(
        r#"<nmaprun start="{}" args="nmap {options} 10.7.0.9">
        <scaninfo type="syn" protocol="tcp" services="{tested}"/><host><status state="up"/>
        <address addr="10.7.0.9"/><ports><extraports state="closed"/>{ports}</ports>
        <hostscript>{}</hostscript></host></nmaprun>"#,
        day * DAY_MS / 1000,
        script.unwrap_or_default()
    )
}

#[test]
fn a_port_is_closed_only_by_a_later_scan_of_it_and_an_older_one_does_not_open_it() {
    let mut site = Site::new();
    let first = scan(1, "", "1-1000", &[23, 104], None);
    assert_eq!(site.import(&first), site.import(&first));
    let both = ["tcp/23", "tcp/104"];
    assert_eq!(site.results(&scan(2, "", "80,104", &[104], None)), both);
    let timed_out = scan(2, "", "1-1000", &[], None).replace(r#"<extraports state="closed"/>"#, "");
    assert_eq!(site.results(&timed_out), both);
    assert_eq!(site.results(&scan(3, "", "21-23", &[], None)), ["tcp/104"]);
    assert_eq!(site.results(&first), ["tcp/104"]);
    assert_eq!(site.results(&scan(4, "", "23", &[23], None)), both);
}

#[test]
fn a_scan_ends_nothing_unless_a_port_of_the_host_has_answered() {
    let filtered =
        |open: &[u16]| scan(2, "--script vuln", "1-1000", open, None).replace("closed", "filtered");
    let mut site = Site::new();
    site.import(&scan(
        1,
        "--script vuln",
        "445",
        &[445],
        Some("State: VULNERABLE"),
    ));

    let (host, warnings) = site.import_with_warnings(&filtered(&[]));
    assert_eq!(host.open_ports, ["tcp/445"]);
    assert_eq!((host.alerts.len(), host.scanned_ms), (1, DAY_MS));
    assert!(warnings.concat().contains("resolves nothing"));

    assert_eq!(site.results(&filtered(&[104])), ["tcp/104"]);
}

#[test]
fn resets_close_a_port_only_if_they_are_of_the_host() {
    for (reason, reset_ttl, open, is_closed) in [
        ("reset", 63, vec![], false),
        ("conn-refused", 0, vec![], false),
        ("user-set", 64, vec![], false),
        ("echo-reply", 64, vec![], false),
        ("echo-reply", 63, vec![], true),
        ("arp-response", 64, vec![], true),
        ("reset", 63, vec![104], true),
    ] {
        let status = format!(r#"<status reason="{reason}" reason_ttl="63""#);
        let state = format!(r#"<state state="closed" reason_ttl="{reset_ttl}"/>"#);
        let ports = format!(r#"<ports><port protocol="tcp" portid="23">{state}</port>"#);
        let later = scan(2, "", "1-1000", &open, None);
        let later = later.replace("<status", &status).replace("<ports>", &ports);

        let mut site = Site::new();
        site.import(&scan(1, "", "23", &[23], None));
        let (host, warnings) = site.import_with_warnings(&later);
        let is_open = host.open_ports.iter().any(|port| port == "tcp/23");
        assert_eq!([!is_open, warnings.is_empty()], [is_closed; 2], "{later}");
    }
}

#[test]
fn a_vulnerability_ends_when_its_script_runs_again_or_its_port_is_closed() {
    let vulnerable = scan(1, "--script vuln", "445", &[445], Some("State: VULNERABLE"));
    for (options, tested, open, output, remains) in [
        ("", "445", &[445][..], None, true),
        (
            "--script vuln --script-timeout 5s",
            "445",
            &[445],
            None,
            true,
        ),
        ("--script banner", "445", &[445], None, true),
        ("--script vuln", "80", &[], None, true),
        ("--script vuln", "445", &[445], Some("ERROR: failed"), true),
        ("--script vuln", "445", &[445], Some("NT_STATUS_IO"), true),
        ("--script vuln", "445", &[445], Some("false"), false),
        ("--script vuln", "445", &[445], None, false),
        ("--script=a,smb-vuln-x", "445", &[445], None, false),
        (
            "--script all",
            "445",
            &[445],
            Some("State: NOT VULNERABLE"),
            false,
        ),
        ("", "445", &[], None, false),
    ] {
        let mut site = Site::new();
        assert_eq!(site.results(&vulnerable), ["tcp/445", "smb-vuln-x"]);
        site.import(&scan(2, options, tested, open, output));
        let alerts = site.import(&vulnerable).alerts;
        assert_eq!(!alerts.is_empty(), remains, "{options} {tested} {output:?}");
    }
}

fn alert(day: u64, id: usize, severity: u8) -> String {
    let event = serde_json::json!({"timestamp": format!("1970-01-{day:02}T00:00:00+0000"),
        "event_type": "alert", "src_ip": "10.7.0.9", "dest_ip": "192.0.2.7",
        "alert": {"signature_id": id, "severity": severity}});
    format!("{event}\n")
}

#[test]
fn an_alert_lasts_thirty_days_from_its_import_and_only_a_new_entry_brings_it_back() {
    let mut site = Site::new();
    assert_eq!(site.results(&alert(2, 7, 1)), ["1:7"]);
    site.today += 29;
    assert_eq!(site.results(&alert(2, 7, 1)), ["1:7"]);
    site.today += 1;
    assert_eq!(site.results(&alert(2, 7, 1)), [""; 0]);
    assert_eq!(site.results(&alert(3, 7, 1)), ["1:7"]);
}

#[test]
fn a_flood_of_alerts_displaces_no_worse_one() {
    let mut site = Site::new();
    site.import(&alert(2, 7, 1));
    let flood: String = (100..1_000).map(|id| alert(3, id, 3)).collect();
    let alerts = site.results(&flood);
    assert_eq!((alerts.len(), &*alerts[0]), (HOST_ALERTS_MAX, "1:7"));
    assert_eq!(site.results(&flood), alerts);
}

#[test]
fn a_port_is_used_by_connections_with_data_and_a_long_pause_restarts_the_log() {
    let connection = |day: u64, bytes: u64| {
        let line = serde_json::json!({"ts": day * DAY_MS / 1000, "id.orig_h": "192.0.2.7",
            "id.resp_h": "10.7.0.9", "id.resp_p": 104, "proto": "tcp", "conn_state": "SF",
            "orig_bytes": bytes, "resp_bytes": 0});
        line.to_string()
    };
    let mut site = Site::new();
    site.import(&scan(1, "", "104", &[104], None));
    let mut days = |day, bytes| {
        let host = site.import(&connection(day, bytes));
        let used_ms = host.scanned_ports[0].used_ms;
        [used_ms, host.logged_since_ms, host.logged_until_ms].map(|it| it / DAY_MS)
    };
    assert_eq!(days(2, 9), [2, 2, 2]);
    assert_eq!(days(8, 0), [2, 2, 8]);
    assert_eq!(days(20, 0), [2, 20, 20]);
}

#[test]
fn a_host_that_was_stored_with_ports_as_pairs_is_read() {
    let stored = r#"{"first_seen_ms":1,"last_seen_ms":1,"stored_ms":1,"sources":["nmap"],
        "mac":null,"hostname":null,"peers":[],"open_ports":[["tcp",104]]}"#;
    let host: Host = serde_json::from_str(stored).unwrap();
    assert!(host.open_ports[0].is_open() && host.open_ports[0].number == 104);
}

#[test]
fn every_run_in_a_file_counts_in_the_order_of_their_times() {
    let runs = [
        scan(2, "", "23", &[], None),
        scan(1, "", "1-200", &[23, 104], None),
        scan(3, "", "80", &[80], None),
    ];
    assert_eq!(Site::new().results(&runs.concat()), ["tcp/80", "tcp/104"]);
}

#[test]
fn a_port_of_udp_that_gives_no_answer_is_not_closed() {
    let udp = |day, state| {
        scan(day, "", "69", &[69], None)
            .replace("tcp", "udp")
            .replace("open", state)
    };
    let mut site = Site::new();
    site.import(&udp(1, "open"));
    assert_eq!(site.results(&udp(2, "open|filtered")), ["udp/69"]);
    assert_eq!(site.results(&udp(3, "closed")), [""; 0]);
}

#[test]
fn many_similar_destinations_displace_no_other_one() {
    let line = |day: u64, to: &str, port: u16| {
        serde_json::json!({"ts": day * DAY_MS / 1000, "id.orig_h": "10.7.0.9", "id.resp_h": to,
            "id.resp_p": port, "proto": "tcp"})
        .to_string()
    };
    for (network, port) in [
        ("198.51.100", 123),
        ("198.51.100", 80),
        ("10.8.0", 443),
        ("10.8.0", 104),
    ] {
        let mut site = Site::new();
        site.import(&line(98, "203.0.113.9", 443));
        let others = (1..=40).map(|host| line(99, &format!("{network}.{host}"), port));
        let peers = site.import(&others.collect::<String>()).peers;
        assert!(
            peers.iter().any(|peer| peer.address == "203.0.113.9:443"),
            "{port}"
        );
    }
}

/// Whether a client has exchanged data with 10.7.0.9, which a scan has found before.
fn has_client_data(content: &str) -> bool {
    let mut site = Site::new();
    let found = scan(1, "", "4001", &[4001], None);
    site.import(&format!("{found}\n{content}"));

    let host = site.observations.hosts.get(&[10, 7, 0, 9].into());
    host.unwrap().client_data_ms() != 0
}

#[test]
fn a_client_in_a_log_has_data_unless_it_only_scans_or_is_refused() {
    for (transport, state, bytes, expected) in [
        ("tcp", "SF", Some(90), true),
        ("tcp", "OTH", Some(90), true),
        ("udp", "S0", None, true),
        ("tcp", "RSTO", Some(0), false),
        ("tcp", "REJ", Some(90), false),
        ("tcp", "S0", None, false),
    ] {
        let entry = serde_json::json!({"ts": 8_000_000, "id.orig_h": "10.8.0.1",
            "id.resp_h": "10.7.0.9", "id.resp_p": 4001, "proto": transport, "conn_state": state,
            "resp_bytes": bytes});
        assert_eq!(has_client_data(&entry.to_string()), expected, "{entry}");
    }
}

#[test]
fn an_answered_client_has_data_if_the_kernel_has_noted_some_or_cannot() {
    let element = r#"{"elem": {"val": {"concat": ["10.8.0.1", "10.7.0.9", 6, 4001]}}}"#;
    let set = |name, element| format!(r#"{{"set": {{"name": "{name}", "elem": [{element}]}}}}"#);

    for (data, expected) in [(Some(element), true), (Some(""), false), (None, true)] {
        let mut sets = vec![set("routed4_in", element), set("routed4_answered", element)];
        sets.extend(data.map(|element| set("routed4_data", element)));

        let listing = format!(r#"{{"nftables": [{}]}}"#, sets.join(","));
        assert_eq!(has_client_data(&listing), expected, "{listing}");
    }
}
