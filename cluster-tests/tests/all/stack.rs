//! The whole stack as a user runs it: real processes on loopback, one scenario a test.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use cluster_harness::scenario::fail_modes::{self, Cause};
use cluster_harness::scenario::{self, contain, days, tls, unaccounted};
use testkit::skip;

const WARD: &str = env!("CARGO_BIN_EXE_ward-cluster");

fn folder() -> tempfile::TempDir {
    tempfile::tempdir().expect("a temporary folder")
}

#[test]
#[ignore = "ci: real processes"]
fn python_hl7_messages_are_answered_in_order_and_archived_exactly() {
    let dir = folder();
    // Each object is read by a process of its own. `just scenario hl7` sends more.
    match scenario::hl7::run(Path::new(WARD), dir.path(), 50) {
        Some(report) => {
            assert_eq!(report.messages, (50, 50));
            assert!(
                report.objects.values().eq(&[50, 50]),
                "one object a message and direction"
            );
        }
        None => skip("python-hl7 (install python3-hl7 or pip's hl7)"),
    }
}

// Mutation: a write that is repeated does not begin at the last commit.
#[test]
#[ignore = "ci: needs root"]
fn large_transfers_outlive_failed_syncs_a_full_disk_and_power_cuts() {
    for direct_io in [true, false] {
        if !scenario::bulk_faults::run(Path::new(WARD), folder().path(), direct_io) {
            return skip("failing disks (only root can mount one; needs e2fsprogs)");
        }
    }
}

#[test]
#[ignore = "ci: real processes"]
fn dicom_files_arrive_and_come_back_and_are_archived_as_messages() {
    let dir = folder();
    let Some(report) = scenario::dicom::run(Path::new(WARD), dir.path(), 5) else {
        skip(cluster_harness::peers::dicom::TOOLS);
        return;
    };
    assert!(report.stored >= 3 && report.retrieved >= 2, "{report:?}");
    let objects = |kind: &str| report.objects.get(kind).copied().unwrap_or_default();
    // Each file is stored twice by the device, and once by the server that brings it back.
    assert!(objects("C-STORE-RQ") >= 2 * report.stored, "{report:?}");
    assert!(objects("C-MOVE-RQ") >= report.retrieved, "{report:?}");
    assert_eq!(objects(""), 0, "nothing was opaque: {report:?}");
}

#[test]
#[ignore = "ci: real processes"]
fn clients_and_servers_of_all_kinds_notice_nothing() {
    let dir = folder();
    match scenario::clients::run(Path::new(WARD), dir.path()) {
        Some(seen) => assert!(seen.iter().all(|seen| seen.connections > 0), "{seen:?}"),
        None => skip(scenario::clients::TOOLS),
    }
}

#[test]
#[ignore = "ci: real processes"]
fn mosquitto_messages_arrive_and_are_archived_without_a_topic_in_clear() {
    let dir = folder();
    let Some(report) = scenario::mqtt::run(Path::new(WARD), dir.path(), 6) else {
        skip(scenario::mqtt::TOOLS);
        return;
    };
    assert_eq!(report.messages, (6, 6));
    let objects = |kind: &str| report.objects.get(kind).copied().unwrap_or_default();
    // Six clients that publish and one that subscribes.
    assert_eq!((objects("CONNECT"), objects("CONNACK")), (7, 7));
    assert_eq!(objects("PUBLISH"), 12, "{report:?}");
    assert_eq!(objects(""), 0, "nothing was opaque: {report:?}");
}

#[test]
#[ignore = "ci: real processes"]
fn curl_requests_are_answered_and_archived_without_a_path_in_clear() {
    let dir = folder();
    let Some(report) = scenario::http::run(Path::new(WARD), dir.path(), 100_000) else {
        skip(scenario::http::TOOLS);
        return;
    };
    let expected = [
        ("GET", 3),
        ("GET 200", 3),
        ("HEAD", 1),
        ("HEAD 200", 1),
        ("PUT", 2),
        ("PUT 100", 2),
        ("PUT 201", 2),
    ];
    let expected = expected.map(|(kind, count)| (kind.to_owned(), count));
    assert_eq!(report.objects, BTreeMap::from(expected));
    assert_eq!(report.connections, 1, "one has all of them");
}

#[test]
#[ignore = "ci: real processes"]
fn planted_names_are_encrypted_in_the_tunnel_and_on_disk() {
    let dir = folder();
    let report = match scenario::wire::run(Path::new(WARD), dir.path(), 20) {
        Ok(report) => report,
        Err(error) if error.kind() == std::io::ErrorKind::PermissionDenied => {
            skip("packet capture (needs CAP_NET_RAW)");
            return;
        }
        Err(error) => panic!("{error}"),
    };
    let (near, far) = report.plaintext;
    assert!(
        near >= 20 && far >= 20,
        "positive control: both legs are clear, each message was captured: {near}, {far}"
    );
    assert!(
        report.between_gateways > 0,
        "positive control: the tunnel was captured"
    );
    assert_eq!(
        report.elsewhere, 0,
        "a planted name crossed loopback elsewhere"
    );
    assert!(report.files.0 > 10, "positive control: there are files");
    assert_eq!(report.files.1, 0, "a planted name lies on disk");
    assert_eq!(
        report.opened, 20,
        "positive control: the objects give it back"
    );
}

#[test]
#[ignore = "ci, alone: loads the machine"]
fn canaries_come_out_of_nothing_that_is_logged_or_answered() {
    let dir = folder();
    let report = scenario::canaries::run(Path::new(WARD), dir.path());
    let controls = &report.controls;
    assert!(report.planted.0 > 100, "{report:?}");
    assert_eq!(controls.logs, 6);
    assert_eq!(
        controls.without_trace, [""; 0],
        "each log is traced from its beginning to its end"
    );
    assert_eq!(controls.dropped_lines, 0, "the logs are whole");
    assert_eq!(
        controls.audited,
        (true, true, true),
        "a key's name is found"
    );
    assert!(controls.listed, "a key's name is found");
    // Three nodes, each with 18 calls to its API and 5 to its join listener.
    assert_eq!(
        controls.malformed_calls,
        (69, 69),
        "every call was answered"
    );
    // Four of each node, two of the core, the pages of edge and collector; three texts each.
    assert_eq!(controls.listeners, 16);
    assert_eq!(controls.plain, 48);
    assert_eq!(controls.unanswered, [""; 0], "every listener answered");
    assert_eq!(controls.received, (5, 5), "the servers got the payloads");
    assert_eq!(controls.archived, 5, "the archive gives them back");
    assert_eq!(controls.decrypted, (true, true));
    assert!(controls.inventory, "the inventory is shown to who asks");
    // Nodes, gateways, devices, the collector, the operator and the reader have keys.
    let homes = [("audit-key.der", 3), ("key.pem", 13), ("root", 1)];
    let homes = homes.map(|(name, count)| (name, (count, count)));
    assert_eq!(controls.secret_files, homes.into(), "secrets are found");
    for kind in ["logs", "verbs", "answers", "audit", "metrics", "files"] {
        let searched = report
            .searched
            .iter()
            .any(|(searched_kind, _, bytes)| *searched_kind == kind && *bytes > 0);
        assert!(searched, "{kind}: {:?}", report.searched);
    }
    assert_eq!(report.leaks, [], "where none may be");
}

#[test]
#[ignore = "ci: real processes"]
fn every_key_is_there_after_stops_and_losses() {
    let dir = folder();
    let size = scenario::keys::Size {
        keys: 300,
        timeout: cluster_harness::process::wait::DEADLINE,
    };
    let report = scenario::keys::run(Path::new(WARD), dir.path(), size, &mut |_| {});
    assert_eq!(report.stages.len(), 5);
    for stage in &report.stages {
        assert_eq!(stage.counted, [300; 3], "{}", stage.what);
        assert_eq!(stage.opened, (300, 300), "{}", stage.what);
        assert!(stage.resident.iter().all(|bytes| *bytes > 0));
    }
    for (what, bytes) in &report.disk {
        assert!(*what == "snapshots" || *bytes > 0, "{what}");
    }
    assert_eq!(report.snapshot_bytes, None, "so few keys are in Raft's log");
}

/// Mutations: a tunnel listener that verifies no client, an API that evaluates no policy, a segment
/// without `client_ca`.
#[test]
#[ignore = "ci: real processes"]
fn invalid_credentials_are_refused_and_scanners_find_nothing() {
    let dir = folder();
    for tool in tls::TOOLS.iter().filter(|tool| !tls::is_installed(tool)) {
        skip(&format!("a look at every TLS port (install {tool})"));
    }
    let full = tls::FullScan::EachConfiguration;
    let Some(report) = tls::run(Path::new(WARD), dir.path(), full) else {
        return;
    };
    eprintln!("{report}");
    report.check();
}

#[test]
#[ignore = "ci: real processes"]
fn kills_lose_nothing_acknowledged() {
    let dir = folder();
    let report = scenario::kills::run(Path::new(WARD), dir.path(), 1);
    assert_eq!(report.cuts.len(), 3);
    assert!(report.acknowledged > 0);
    assert_eq!(report.missing, 0, "acknowledged keys are missing");
}

/// Mutation: an archive that starts after a kill records no gap for flows without an entry.
#[test]
#[ignore = "ci: real processes"]
fn every_message_around_kills_of_the_core_is_accounted_for() {
    let dir = folder();
    let size = unaccounted::Size {
        messages: 2_000,
        kills: 4,
        seed: testkit::random::seed(),
    };
    let report = unaccounted::run(Path::new(WARD), dir.path(), size);
    eprintln!("{report}");
    report.check();
}

/// Mutation: an edge that takes a reset tunnel for the end of its flow.
#[test]
#[ignore = "ci: real processes"]
fn idle_associations_last_while_certificates_and_links_do_not() {
    let dir = folder();
    let size = days::Size {
        hours: 12,
        connections: 3,
        seed: testkit::random::seed(),
    };
    let Some(report) = days::run(Path::new(WARD), dir.path(), size) else {
        return;
    };
    eprintln!("{report}");
    report.check();
}

#[test]
fn a_key_disabled_through_one_node_is_refused_by_each_other() {
    let dir = folder();
    let report = scenario::disabled::run(Path::new(WARD), dir.path(), 10);
    assert_eq!(report.opened_before, 30);
    assert_eq!((report.tried, report.refused), (20, 20));
}

#[test]
#[ignore = "ci: real processes"]
fn endings_are_the_same_as_on_one_wire() {
    let dir = folder();
    let rows = scenario::endings::run(Path::new(WARD), dir.path(), 1);
    for row in &rows {
        assert!(
            row.is_same(),
            "{}: direct: {}; pair: {}",
            row.name,
            row.direct,
            row.pair
        );
    }
}

#[test]
#[ignore = "ci: real processes"]
fn a_contained_device_is_silent_once_its_order_is_complete() {
    let dir = folder();
    let size = contain::Size {
        rounds: 3,
        flows: 16,
    };
    let report = contain::run(Path::new(WARD), dir.path(), size);
    assert_eq!(report.flows, (8, 16));
    assert_eq!(report.rounds.len(), 3);
    for round in &report.rounds {
        assert_eq!(round.late_bytes, 0, "bytes after the answer complete");
    }
    match &report.offline {
        Some(orders) => cut_off_from_the_kms(orders),
        None => skip("gateways cut off from the KMS (needs root)"),
    }
    let [first, second] = &report.paused[..] else {
        panic!("one order for a device of each pair");
    };
    for seen in [first, second] {
        assert_eq!(names(&seen.pending), ["core-2", "edge-1", "edge-2"]);
        assert!(
            seen.written > 0,
            "positive control: there was something to forward"
        );
        let most = seen.late_bytes.iter().max().expect("there are flows");
        assert!(
            *most <= WRITE_BYTES_MAX,
            "{:?} after the pause",
            seen.late_bytes
        );
        let most = seen.writes_max;
        assert!(most < seen.late_bytes.len(), "some end could show a fault");
        assert!(
            seen.late_ends() <= most,
            "bytes at {} ends after the pause, of {} with at most {most} writes under way",
            seen.late_ends(),
            seen.late_bytes.len()
        );
    }
    assert_eq!(report.others_cut, 0, "flows of other devices were cut");
}

#[test]
#[ignore = "ci: real processes"]
fn devices_follow_their_fail_modes_during_outages() {
    let dir = folder();
    // `show failmodes` has all causes.
    let causes = [
        Cause::KmsPaused,
        Cause::CoreKilled,
        Cause::DiskSlow,
        Cause::DiskFull,
    ];
    if let Some(rows) = fail_modes::run(Path::new(WARD), dir.path(), &causes) {
        assert_eq!(rows.len(), 18);
    }
}

fn cut_off_from_the_kms(orders: &[contain::Offline]) {
    let [first, second] = orders else {
        panic!("one order for a device of each pair");
    };
    assert_eq!(names(&first.pending), ["edge-1"]);
    assert_eq!(names(&second.pending), ["core-2", "edge-1", "edge-2"]);
    assert!(
        !first.received_after_order,
        "the core of the pair received the order"
    );
    assert!(
        second.received_after_order,
        "positive control: neither gateway received the order"
    );
    assert!(
        !second.complete_early,
        "complete while both gateways might forward"
    );
    for seen in orders {
        assert!(seen.deadline.is_some(), "positive control: it was pending");
        assert!(!seen.byte_after_deadline, "a byte after the deadline");
        assert_eq!(seen.late_bytes, 0, "bytes after the answer complete");
    }
}

fn names(gateways: &BTreeSet<String>) -> Vec<&str> {
    gateways.iter().map(String::as_str).collect()
}

/// What one write of a gateway moves at most for a flow that never fills a larger buffer.
const WRITE_BYTES_MAX: u64 = 64 * 1024;
