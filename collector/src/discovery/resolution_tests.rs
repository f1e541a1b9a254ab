//! What an imported file has found stays open when its evidence goes away, and is resolved by a
//! later file.

use collector_api::v1::ImportSightingsRequest;
use common::time::DAY_MS;
use findings::Outcome;
use findings::evaluation::retests;
use findings::evaluation::testing::{
    Site, assert_resolved, assert_unresolved, device, devices, direct,
};
use findings::host::{StoredHost, StoredHosts};
use inventory::{Field, State};
use serde_json::json;

use super::import::{Import, Known};
use super::list::list;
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
            &retests(&self.site.register),
            &mut changes,
        );
        self.observations.apply(changes);
        self.wait(days)
    }

    fn wait(&mut self, days: u64) -> String {
        let site = &mut self.site;
        site.elapsed_ms += days * DAY_MS;
        let mut row = device("ct-1", |_| {});
        row.declared.set(Field::Criticality, "diagnostic");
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
        site.history_of(row)
    }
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
    let lookup = connection(53);
    let flow = event("flow", 0);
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
    let ports: String = (200..280).map(connection).collect();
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
