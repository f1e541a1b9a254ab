//! Names, conversations, counters, certificates and gaps.

use std::io::{Read, Write};
use std::net::TcpStream;

use archive::reader::{ItemReader, segments_in};
use collector_api::fact;
use envelope::segment::{RootHash, SegmentFormat, segment_name};
use gateway_proxy::admin::{Request, Status};
use gateway_proxy::admission::SavedStateFile;

use super::{ACK, hl7, poll, stop};
use crate::pair::{TIMEOUT, order, pass};
use crate::site::{Site, get, start};

#[test]
#[ignore = "ci: real processes"]
fn both_gateways_report_their_side_of_a_conversation() {
    let site = Site::speaking("hl7");
    let edge = site.report("edge");
    let core = site.report("core");
    let (_edge, core_process) = site.start_both();
    let (mut device, mut server) = site.connect();
    let message = hl7("MINDRAY^00A037009B077696^EUI-64");
    // In two pieces, and twice.
    for piece in [&message[..20], &message[20..], &message] {
        pass(&mut device, &mut server, piece);
    }
    pass(&mut server, &mut device, ACK);
    let seen = edge.conversation(|it| !it.server_facts.is_empty());
    let id = seen.conversation.clone().unwrap();
    assert_eq!(
        [&id.device_id, &id.service, &id.protocol],
        ["mon-1", "lab", "hl7"]
    );
    assert_eq!([&seen.address, &seen.tls], ["127.0.0.1", "none"]);
    assert_eq!(
        (seen.message_kinds, &*seen.server_facts[0].value),
        (vec!["ORU^R01".into()], "LAB")
    );
    // The flow is still open.
    edge.until_counted([1, 2 * message.len(), ACK.len()]);
    let bulk = vec![0; 300_000];
    pass(&mut device, &mut server, &bulk);
    edge.until_counted([1, 2 * message.len() + bulk.len(), ACK.len()]);
    let is_closed =
        |activity: &[collector_api::v1::Activity]| Some(activity.last()?.answers.as_ref()?.closed);
    assert!(!edge.until("its answers", |it| is_closed(&it.activity)));
    drop((device, server));
    edge.until("its end", |it| is_closed(&it.activity)?.then_some(()));
    edge.until("activity", |reported| {
        assert_eq!(reported.facts(fact::HL7_APPLICATION), ["MINDRAY"]);
        assert_eq!(reported.facts(fact::HL7_EUI64), ["00A037009B077696"]);
        assert_eq!(reported.facts(fact::ADDRESS), ["127.0.0.1"]);
        let tunnel = reported.certificates().next().unwrap();
        assert_eq!(
            [&tunnel.usage, &tunnel.subject],
            ["tunnel", "spiffe://ward.test/device/mon-1"]
        );
        assert_eq!((reported.check_logs(), reported.starts()), (1, vec![false]));
        (reported.activity.first()?.conversation.as_ref() == Some(&id)).then_some(())
    });
    let upstream = site.server.local_addr().unwrap().to_string();
    assert_eq!(core.conversation(|_| true).address, upstream);
    stop(core_process);
    core.until("its end", |reported| {
        (reported.traffic() == [0; 3] && reported.facts(fact::ADDRESS).is_empty()).then_some(())
    });
    site.reporting(|it| it.backlog == 0 && it.answered_s.is_some() && it.error.is_none());
    let metrics = get(site.edge_ops, "/metrics").unwrap();
    assert!(
        metrics.contains("ward_reports_total{outcome=\"stored\"}"),
        "{metrics}"
    );
    assert!(metrics.contains("ward_report_backlog_events 0") && !metrics.contains("mon-1"));
}

#[test]
#[ignore = "ci: real processes"]
fn a_name_is_reported_when_it_is_new_or_has_changed_back() {
    let site = Site::speaking("hl7");
    let collector = site.report("edge");
    let _both = site.start_both();
    for name in ["A", "A", "<b>\x1b", "A", "A", &"X".repeat(4096), "LAST"] {
        site.exchange(&hl7(name));
    }
    collector.until("the last name", |reported| {
        let names = reported.facts(fact::HL7_APPLICATION);
        names
            .contains(&"LAST")
            .then(|| assert_eq!(names, ["A", r"<b>\x1B", "A", "LAST"]))
    });
}

/// Each connection has a name of its own for as long as one device may have new ones.
#[test]
#[ignore = "ci: real processes"]
fn a_storm_of_reconnects_loses_no_fact_and_no_byte() {
    const CONNECTIONS: usize = 5_000;
    let site = Site::speaking("hl7");
    let collector = site.report("edge");
    let _both = site.start_both();
    let message = |number: usize| hl7(&format!("APP-{:03}", number / 20));
    std::thread::scope(|scope| {
        for first in 0..4 {
            let site = &site;
            let message = &message;
            scope.spawn(move || {
                for number in (first..CONNECTIONS).step_by(4) {
                    let mut device = TcpStream::connect(site.route).unwrap();
                    device.set_read_timeout(Some(TIMEOUT)).unwrap();
                    device.write_all(&message(number)).unwrap();
                    device.shutdown(std::net::Shutdown::Write).unwrap();
                    let (mut server, _) = site.server.accept().unwrap();
                    server.set_read_timeout(Some(TIMEOUT)).unwrap();
                    server.read_to_end(&mut Vec::new()).unwrap();
                    server.write_all(ACK).unwrap();
                    drop(server);
                    assert_eq!(device.read_to_end(&mut Vec::new()).unwrap(), ACK.len());
                }
            });
        }
    });
    collector.until_counted([1, message(0).len(), ACK.len()].map(|it| it * CONNECTIONS));
    collector.until("every name", |reported| {
        let mut names = reported.facts(fact::HL7_APPLICATION);
        names.sort_unstable();
        names.dedup();
        assert_eq!(
            (names.len(), reported.losses().count()),
            (CONNECTIONS / 20, 0)
        );
        assert!(
            reported.records.len() < CONNECTIONS / 10,
            "{}",
            reported.records.len()
        );
        Some(())
    });
}

#[test]
#[ignore = "ci: real processes"]
fn a_reload_starts_moves_and_ends_reporting_while_a_flow_continues() {
    let site = Site::speaking("hl7");
    let _both = site.start_both();
    let (mut device, mut server) = site.connect();
    pass(&mut device, &mut server, &hl7("BEFORE"));
    pass(&mut server, &mut device, ACK);
    assert!(!site.dir.path().join("edge/events").exists());
    let first = site.report("edge");
    assert_eq!(site.reload("edge"), ["+ collector: not set → set"]);
    first.conversation(|it| it.address == "127.0.0.1");
    first.until("the certificate", |it| it.certificates().next().cloned());
    pass(&mut device, &mut server, b"12345");
    first.until_counted([0, 5, 0]);
    let second = super::Collector::start(&site.authority, "collector");
    let [before, after] = [&first, &second].map(|it| it.address.to_string());
    site.edit("edge", &before, &after);
    site.reload("edge");
    pass(&mut server, &mut device, b"123");
    second.until_counted([0, 0, 3]);
    let table = format!("[collector]\naddress = \"{after}\"\ncounters_seconds = 1");
    site.edit("edge", &table, "");
    site.reload("edge");
    pass(&mut device, &mut server, b"after");
    assert!(
        site.order::<Status>("edge", &Request::Status)
            .reporting
            .is_none()
    );
    site.edit(
        "edge",
        "[ops]",
        "[collector]\naddress = \"nowhere\"\nlog_max_mib = 0\n[ops]",
    );
    let (_, sentence) = site.refusal("edge", &site.reloading("edge"));
    assert!(sentence.contains("collector.address"), "{sentence}");
}

#[test]
#[ignore = "ci: real processes"]
fn a_flow_in_plain_text_is_reported_as_such() {
    let site = Site::speaking("hl7");
    let collector = site.report("edge");
    let server = site.server.local_addr().unwrap();
    site.edit(
        "edge",
        "service =",
        &format!("plain = \"{server}\"\nservice ="),
    );
    let file = SavedStateFile::new(&site.dir.path().join("edge"));
    let mut saved = file.load();
    saved.policies = Some(order());
    file.save(&saved).unwrap();
    let _edge = site.start_edge();
    site.exchange(&hl7("MON"));
    assert!(
        collector
            .conversation(|it| it.message_kinds == ["ORU^R01"])
            .plaintext_fallback
    );
    collector.until_counted([1, hl7("MON").len(), ACK.len()]);
    collector.until("no refusal", |reported| {
        reported.refusals().next().is_none().then_some(())
    });
}

#[test]
#[ignore = "ci: real processes"]
fn tls_that_passes_unchanged_has_the_version_of_its_server() {
    let site = Site::speaking("tls");
    let collectors = [site.report("edge"), site.report("core")];
    let _both = site.start_both();
    let (mut device, mut server) = site.connect();
    let hello = [&[22, 3, 1, 0, 42, 2, 0, 0, 38, 3, 1][..], &[0; 36]].concat();
    pass(&mut server, &mut device, &hello);
    for collector in collectors {
        assert_eq!(collector.conversation(|_| true).tls, "TLS 1.0");
    }
}

/// Without a KMS there is no data key, and the archive has the format that the core remembers.
#[test]
#[ignore = "ci: real processes"]
fn gaps_of_the_archive_are_reported() {
    let site = Site::speaking("hl7");
    let collector = site.report("core");
    let dir = site.dir.path().join("archive");
    let archive = format!(
        "[archive]\nmode = \"on\"\nroot_hash = \"sha256\"\ndir = \"{}\"\n[tunnel]",
        dir.display()
    );
    site.edit("core", "[tunnel]", &archive);
    let (_edge, core) = site.start_both();
    site.exchange(&hl7("MON"));
    stop(core);
    let core = start(&site.config("core"), &[]);
    collector.until("a gap", |it| it.gaps().find(|gap| gap.bytes > 0).cloned());
    poll("the archive runs", || {
        dir.join("running").exists().then_some(())
    });
    drop(core);
    let newest_format = || {
        let newest = segment_name(segments_in(&dir).unwrap().pop()?);
        Some(ItemReader::open(&dir.join(newest)).ok()?.format())
    };
    let first = ItemReader::open(&dir.join(segment_name(1))).unwrap();
    assert_eq!(first.format(), SegmentFormat::V1);

    std::fs::write(site.dir.path().join("core/identity/archive-format"), "2\n").unwrap();
    let _core = start(&site.config("core"), &[]);
    poll("a segment of format 2", || {
        newest_format().filter(|it| *it == SegmentFormat::V2(RootHash::Sha256))
    });
    collector.until("the crash", |reported| {
        reported
            .gaps()
            .find(|gap| gap.reason == "unclean-stop")
            .cloned()
    });
}
