//! A finding stays open when its evidence goes away, and is resolved by other evidence.

use collector_api::v1::{self, ImportSightingsRequest};
use findings::Outcome;
use inventory::{GatewayRow, Row, RowRoute, State};
use serde_json::json;

use super::site::{Site, devices};
use crate::discovery::import::{Import, Known};
use crate::discovery::list::list;
use crate::discovery::stored::{StoredHost, StoredHosts};
use crate::findings::refused::Refused;
use crate::findings::resolution;
use crate::findings::rules::RULES;
use crate::findings::rules::testing::{device, direct, talking};
use crate::limits::DAY_MS;
use crate::model::{Changes, Observations};

/// A site whose only host is `ct-1`, or is unknown.
#[derive(Default)]
struct Network {
    site: Site,
    observations: Observations,
    is_unknown: bool,
}

impl Network {
    /// Imports a file some days later, with that time for `NOW`. Returns the new history.
    fn import(&mut self, days: u64, content: &str) -> String {
        let now_ms = self.site.now_ms() + days * DAY_MS;
        let request = ImportSightingsRequest {
            content: content.replace("NOW", &now_ms.to_string()).into(),
            ..Default::default()
        };
        let import = Import::read(&request, &Known::default(), now_ms).unwrap();
        let mut changes = Changes::to(&self.observations);
        import.apply(
            &self.observations,
            &resolution::retests(&self.site.register),
            &mut changes,
        );
        self.observations.apply(changes);
        self.wait(days)
    }

    fn wait(&mut self, days: u64) -> String {
        let site = &mut self.site;
        site.elapsed_ms += days * DAY_MS;
        let mut row = device("ct-1", |_| {});
        row.hosts = list(
            &self.observations,
            &Default::default(),
            &Default::default(),
            site.now_ms(),
        );
        for peer in row.hosts.iter().flat_map(|host| &host.peers) {
            row.peers.push(direct(
                &peer.transport,
                &peer.address,
                peer.last_seen_ms / DAY_MS,
            ));
            row.last_seen_ms = row.last_seen_ms.max(peer.last_seen_ms);
        }
        if self.is_unknown {
            (row.id, row.state) = ("?10.7.0.9".to_owned(), State::Unknown);
        }
        site.hosts = StoredHosts::default();
        for (address, host) in self.observations.hosts.clone() {
            let device_id = (!self.is_unknown).then(|| row.id.clone());
            site.hosts.insert(
                address,
                StoredHost {
                    host,
                    device_id,
                    forwarded: Vec::new(),
                    is_infrastructure: false,
                },
            );
        }
        history(site, row)
    }
}

fn history(site: &mut Site, row: Row) -> String {
    site.snapshot.rows = vec![row];
    changes(site)
}

fn changes(site: &mut Site) -> String {
    let changes = site.evaluate().into_iter().zip(&site.messages);
    changes
        .map(|(change, message)| format!("{change}: {message}\n"))
        .collect()
}

#[track_caller]
fn assert_unresolved(history: &str) {
    assert!(
        history.contains("updated: No recent evidence") && !history.contains("resolved"),
        "{history}"
    );
}

#[track_caller]
fn assert_resolved(history: &str, reason: &str) {
    assert!(
        history.contains("resolved: ") && history.contains(reason),
        "{reason}: {history}"
    );
}

fn connection(port: u16) -> String {
    json!({"ts": "NOW", "id.orig_h": "10.7.0.9", "id.resp_h": "203.0.113.9", "id.resp_p": port,
        "proto": "tcp", "conn_state": "SF"})
    .to_string()
}

fn event(kind: &str, id: u64) -> String {
    json!({"timestamp": "NOW", "event_type": kind, "src_ip": "10.7.0.9",
        "alert": {"signature_id": id}})
    .to_string()
}

fn scan(port: u16, state: &str, output: &str) -> String {
    format!(
        r#"<nmaprun start="NOW"><scaninfo protocol="tcp" services="{port}"/><host>
        <address addr="10.7.0.9"/><port protocol="tcp" portid="{port}"><state state="{state}"/>
        <script id="x-vuln" output="{output}"/></port></host></nmaprun>"#
    )
}

#[test]
fn what_a_log_has_found_ends_only_after_thirty_days_of_the_same_log_without_it() {
    let notice = json!({"ts": "NOW", "note": "Scan::Port_Scan", "src": "10.7.0.9"}).to_string();
    let (lookup, flow) = (connection(53), event("flow", 0));
    for (found, same_tool, other_tool, is_unknown) in [
        (connection(23), &lookup, &flow, false),
        (connection(104), &lookup, &flow, true),
        (notice, &lookup, &flow, false),
        (event("alert", 7), &flow, &lookup, false),
    ] {
        let mut network = Network {
            is_unknown,
            ..Network::default()
        };
        let opened = network.import(0, &found).lines().count();
        let mut month = |log| (0..6).map(|_| network.import(5, log)).collect::<String>();
        assert_unresolved(&month(other_tool));
        assert_eq!(month(same_tool), "");
        let history = network.import(5, same_tool);
        assert_eq!(
            history.matches("resolved: The imports of").count(),
            opened,
            "{history}"
        );
    }
}

#[test]
fn displaced_evidence_resolves_nothing() {
    let ports: String = (200..240).map(connection).collect();
    let alerts: String = (200..240).map(|id| event("alert", id)).collect();
    for (found, others) in [(connection(443), ports), (event("alert", 7), alerts)] {
        let mut network = Network::default();
        network.import(0, &found);
        assert_unresolved(
            &(0..9)
                .map(|_| network.import(5, &others))
                .collect::<String>(),
        );
    }
}

#[test]
fn what_a_scan_has_found_ends_by_a_scan_also_after_its_host_was_deleted() {
    for is_deleted in [false, true] {
        let mut network = Network::default();
        network.import(0, &scan(23, "open", "VULNERABLE"));
        if is_deleted {
            network.observations.hosts.clear();
            assert_unresolved(&network.wait(90));
        }
        assert_eq!(network.import(1, &scan(80, "closed", "")), "");
        assert_resolved(
            &network.import(1, &scan(23, "open", "NOT VULNERABLE")),
            "ran x-vuln without",
        );
        if is_deleted {
            network.observations.hosts.clear();
            assert_unresolved(&network.wait(90));
        }
        assert_resolved(
            &network.import(1, &scan(23, "closed", "")),
            "found tcp/23 closed",
        );
    }
}

#[test]
fn a_finding_without_recent_evidence_can_be_accepted_and_its_source_is_named() {
    let mut network = Network::default();
    network.import(0, &connection(443));
    assert!(network.site.register.totals.stale_sources.is_empty());
    assert_unresolved(&network.wait(31));
    let totals = &network.site.register.totals;
    assert!(
        totals.stale_sources[0].contains("`zeek` is of 2024-10-04"),
        "{totals:?}"
    );
    assert!(
        totals.missing_sources[0].ends_with(": open ports."),
        "{totals:?}"
    );
    network
        .site
        .decide(1, Outcome::Accepted, devices(&["ct-1"]), "");
    assert!(network.wait(0).starts_with("F-1 ct-1 accepted"));
    assert!(network.wait(31).starts_with("F-1 ct-1 expired"));
    assert!(
        network
            .import(0, &connection(443))
            .contains("Detected again")
    );
}

/// `ct-1` as it talks now, with TLS and a name and a certificate of its own.
fn in_order(site: &Site, change: fn(&mut v1::Conversation, &mut v1::ObservedDevice)) -> Row {
    let mut seen = v1::ObservedDevice {
        last_seen_ms: site.now_ms(),
        ae_title: "CT1".to_owned(),
        certificates: vec![v1::CertificateSeen {
            usage: "device".to_owned(),
            not_after_ms: site.now_ms() + 900 * DAY_MS,
            ..Default::default()
        }],
        ..Default::default()
    };
    let mut row = talking(|talk| {
        talk.last_seen_ms = site.now_ms();
        (talk.device_tls, talk.server_tls) = ("TLS 1.3".into(), "TLS 1.3".into());
        change(talk, &mut seen);
    });
    row.observed = Some(seen);
    row
}

#[test]
fn what_gateways_have_found_ends_only_by_later_traffic() {
    let check = |reason, fault| {
        let mut site = Site::default();
        let reporter = Some(v1::Reporter {
            reporting: true,
            ..Default::default()
        });
        site.snapshot.gateways.push(GatewayRow {
            reporter,
            ..Default::default()
        });
        let row = in_order(&site, fault);
        assert!(
            history(&mut site, row.clone()).contains("opened"),
            "{reason}"
        );
        site.elapsed_ms += 40 * DAY_MS;
        let aged = history(&mut site, row);
        assert_unresolved(&(aged + &history(&mut site, device("ct-1", |_| {}))));
        let row = in_order(&site, |_, _| {});
        assert_resolved(&history(&mut site, row), reason);
    };
    check("used the tunnel", |talk, _| talk.plaintext_fallback = true);
    check("used TLS 1.2", |talk, _| talk.device_tls = "TLS 1.0".into());
    check("TLS on both sides", |talk, _| {
        talk.device_tls = "none".into();
        talk.passwords.push(v1::ObservedPassword {
            mechanism: "dicom".into(),
            ..Default::default()
        });
    });
    check("now states CT1", |_, seen| {
        seen.ae_title = "STORESCU".into()
    });
    check("now uses a certificate", |_, seen| {
        seen.certificates[0].not_after_ms = seen.last_seen_ms
    });
    check("no further gap", |_, seen| {
        seen.last_archive_gap_ms = seen.last_seen_ms
    });
    check("sent again", |_, seen| {
        seen.reported_silent_since_ms = seen.last_seen_ms
    });
}

#[test]
fn a_rejection_ends_only_by_a_later_positive_answer() {
    let mut site = Site::default();
    let mut answered = |rejecting, accepted_ms| {
        let row = talking(|talk| {
            talk.last_seen_ms = site.now_ms();
            talk.answers = Some(v1::Answers {
                rejecting,
                accepted_ms,
                rejected_ms: 2,
                ..Default::default()
            });
        });
        history(&mut site, row)
    };
    assert!(answered(true, 1).contains("opened"));
    assert_unresolved(&answered(false, 1));
    assert_resolved(&answered(false, 3), "was answered positively");
}

#[test]
fn an_unused_route_ends_by_its_use_change_or_removal() {
    let check = |reason, change: fn(&mut Row, u64)| {
        let (mut site, mut row) = (Site::default(), talking(|_| {}));
        row.routes.push(RowRoute {
            service: "pacs".to_owned(),
            ..Default::default()
        });
        let mut edge = GatewayRow::default();
        edge.reporter.get_or_insert_default().last_report_ms = site.now_ms();
        site.snapshot.gateways.push(edge);
        assert!(history(&mut site, row.clone()).contains("opened"));
        site.snapshot.gateways.clear();
        assert_unresolved(&history(&mut site, row.clone()));
        change(&mut row, site.now_ms());
        assert_resolved(&history(&mut site, row), reason);
    };
    check("was used", |row, now_ms| row.peers[0].last_seen_ms = now_ms);
    check("was changed", |row, now_ms| {
        row.routes[0].changed_ms = now_ms
    });
    check("was removed", |row, _| row.routes.clear());
    check("not expected to send", |row, _| row.state = State::Absent);
}

#[test]
fn an_unused_port_ends_by_its_use_or_a_scan_and_not_by_a_pause_of_the_log() {
    let used = json!({"ts": "NOW", "id.orig_h": "10.7.0.8", "id.resp_h": "10.7.0.9",
        "id.resp_p": 4000, "proto": "tcp", "conn_state": "SF", "orig_bytes": 9, "resp_bytes": 9});
    for (evidence, reason) in [
        (used.to_string(), "carried data"),
        (scan(4000, "closed", ""), "tcp/4000 closed"),
    ] {
        let mut network = Network::default();
        network.import(0, &scan(4000, "open", ""));
        let month: String = (0..7).map(|_| network.import(5, &connection(53))).collect();
        assert!(month.contains("opened"), "{month}");
        assert_unresolved(&network.import(10, &connection(53)));
        assert_resolved(&network.import(1, &evidence), reason);
    }
}

#[test]
fn a_shared_name_ends_by_another_name_or_a_retirement_and_not_by_silence() {
    let check = |reason, change: fn(&mut Row)| {
        let mut site = Site::default();
        site.snapshot.rows = vec![in_order(&site, |_, _| {}); 2];
        site.snapshot.rows[1].id = "ct-2".to_owned();
        assert_eq!(changes(&mut site).matches("opened").count(), 2);
        site.elapsed_ms += 40 * DAY_MS;
        assert_unresolved(&changes(&mut site));
        change(site.row("ct-2"));
        assert_resolved(&changes(&mut site), reason);
    };
    check("It and ct-2 now state different names", |row| {
        row.observed.as_mut().unwrap().ae_title = "CT2".to_owned()
    });
    check("ct-2 is no longer in service", |row| {
        row.state = State::Retired
    });
}

#[test]
fn the_use_of_a_revoked_key_ends_only_while_the_nodes_answer() {
    let mut site = Site::default();
    site.refused.push(Refused {
        row: device("operator:eve", |_| {}),
        why: "its revoked key was used".to_owned(),
    });
    assert!(changes(&mut site).contains("opened"));
    (site.refused, site.are_nodes_silent) = (Vec::new(), true);
    assert_unresolved(&changes(&mut site));
    site.are_nodes_silent = false;
    assert_resolved(&changes(&mut site), "No node has reported a call");
}

#[test]
fn each_rule_says_what_resolves_its_findings() {
    let others = ["advisory", "not-enrolled", "refused-identity"];
    for rule in RULES.iter().filter(|rule| !others.contains(&rule.name)) {
        let mut site = Site::default();
        let entry = site.register.entries.entry(1).or_default();
        (entry.finding.number, entry.finding.rule) = (1, rule.name.to_owned());
        let former = entry.devices.entry("ct-1".to_owned()).or_default();
        (former.device_id, former.state) = ("ct-1".to_owned(), "open".to_owned());
        let history = history(&mut site, device("ct-1", |_| {}));
        assert!(
            !history.contains(resolution::UNKNOWN_RULE),
            "add {} to `of_device`",
            rule.name
        );
    }
}
