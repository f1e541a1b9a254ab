//! What gateways report of real programs, as the collector of `ward up` answers it.

use std::collections::BTreeSet;
use std::fs;
use std::io::Read;
use std::net::{SocketAddr, TcpStream};
use std::path::Path;

use cluster_harness::network::capture::contains;
use cluster_harness::network::namespaces::Network;
use cluster_harness::peers::hl7::{self, AckServer, Hl7Client};
use cluster_harness::process::ports::free_address;
use cluster_harness::process::wait;
use cluster_harness::scenario::reporting::observed::Observed;
use cluster_harness::scenario::reporting::{captures, outage, programs};
use cluster_harness::stack::Plan;
use collector_api::event::EventKind;
use collector_api::refusal::RefusalReason;
use testkit::skip;

const WARD: &str = env!("CARGO_BIN_EXE_ward-cluster");

#[test]
#[ignore = "ci: real processes"]
fn programs_have_fingerprints_and_the_facts_that_tshark_finds_and_no_patient_is_reported() {
    let dirs = [(); 3].map(|()| tempfile::tempdir().unwrap());
    let Some(report) = programs::run(Path::new(WARD), dirs[0].path()) else {
        return skip(programs::TOOLS);
    };
    let named = [
        "dcmtk-1",
        "pynetdicom",
        "dicom-rs",
        "python-hl7",
        "monitor",
        "analyser",
    ];
    let different = BTreeSet::from(named.map(|device| &*report.fingerprints[device]));
    assert!(
        different.len() == named.len() && !different.contains(""),
        "{:?}",
        report.fingerprints
    );
    assert_eq!(
        report.fingerprints["dcmtk-1"],
        report.fingerprints["dcmtk-2"]
    );
    for (device, (_, transcript)) in &report.transcripts {
        let was_sent = contains(&transcript.from_client, programs::CANARY.as_bytes());
        assert!(was_sent || *device == "dcmtk-2", "{device}");
    }
    for searched in &report.searched {
        assert!(searched.has_control && !searched.has_canary, "{searched:?}");
    }
    let replayed = ["dcmtk-2", "pynetdicom", "monitor", "mosquitto"];
    let capture = captures::capture_of(&replayed.map(|it| report.transcripts[it].clone()));
    fs::write(dirs[1].path().join("programs.pcap"), capture).unwrap();
    let Some(all) = captures::run(Path::new(WARD), dirs[2].path(), dirs[1].path()) else {
        return skip(captures::TOOLS);
    };
    for compared in &all {
        assert_eq!(compared.reported, compared.expected, "{}", compared.name);
    }
    assert_eq!(
        all.iter().map(|it| it.expected.len()).collect::<Vec<_>>(),
        [8, 8, 11, 2]
    );
}

#[test]
#[ignore = "ci: real processes"]
fn after_an_outage_crashes_and_a_restore_each_number_is_counted_once_or_named() {
    const DAYS: usize = 2;
    let dir = tempfile::tempdir().unwrap();
    let report = outage::run(Path::new(WARD), dir.path(), DAYS);
    assert_eq!(report.counted, report.sent);
    let edge = &report.edge;
    assert_eq!(
        (edge.records + 1, edge.lost),
        (edge.last_sequence, 1),
        "{report:?}"
    );
    let gaps = report
        .gaps
        .iter()
        .map(|gap| [gap.before.clone(), gap.after.clone()]);
    let damaged = [report.damaged; 2].map(|number| number.to_string());
    assert_eq!(
        gaps.collect::<Vec<_>>(),
        [damaged.clone(), damaged],
        "{report:?}"
    );
    assert_eq!(report.restores.len(), 1, "{report:?}");
    assert!(report.crashes > DAYS, "{report:?}");
}

#[test]
#[ignore = "ci: real processes"]
fn connections_of_servers_and_cut_flows_are_reported() {
    let dir = tempfile::tempdir().unwrap();
    let pump = AckServer::start();
    let mut plan = Plan::new(WARD, dir.path().join("data")).nodes(1);
    plan.route("pump-1", "hl7", free_address());
    let to_pump = plan.reverse_route("pump-1", "hl7", pump.address);
    let to_nobody = plan.reverse_route("pump-2", "hl7", free_address());
    let stack = plan.start();
    let observed = Observed::of(&stack);
    let mut server = Hl7Client::open(to_pump).unwrap();
    server
        .exchange(&hl7::message("1", "DOE"), wait::DEADLINE)
        .unwrap();
    let conversation = wait::until("both gateways have reported", || {
        let conversation = observed.device("pump-1").device?.conversations.pop()?;
        let is_whole = !conversation.core.is_empty() && !conversation.message_kinds.is_empty();
        (is_whole && observed.facts("pump-1").contains("hl7.application=EHR"))
            .then_some(conversation)
    });
    assert!(conversation.id.unwrap().reverse);
    assert_eq!(conversation.server_facts[0].value, "MON");
    hl7::exchange(to_nobody, &hl7::message("1", "DOE")).unwrap_err();
    wait::until("both gateways have reported the refusal", || {
        let refusals = observed.events(EventKind::Refused).into_iter();
        let reasons = refusals.map(|it| (it.device_id, it.refused.unwrap().reason));
        let expected = (
            "pump-2".to_owned(),
            RefusalReason::DeviceUnreachable.to_string(),
        );
        (reasons.filter(|it| *it == expected).count() == 2).then_some(())
    });
    let order = ["--level=observe", "--wait", "--yes"];
    stack.json(&[&["device", "contain", "pump-1"][..], &order].concat());
    hl7::exchange(to_pump, &hl7::message("2", "DOE")).unwrap();
    let flows = wait::until("the observed flow is reported", || {
        observed.events(EventKind::FlowsObserved).pop()
    });
    assert!(flows.message.contains("1 flow between pump-1"), "{flows:?}");
    stack.json(&["device", "contain", "pump-1", "--level", "isolate", "--yes"]);
    let cut = wait::until("the cut flow is reported", || {
        observed.events(EventKind::FlowsCut).pop()
    });
    assert_eq!(
        [cut.device_id, cut.subject],
        ["pump-1", RefusalReason::DeviceContained.as_str()]
    );
}

#[test]
#[ignore = "ci: real processes"]
fn a_device_and_an_unknown_host_on_the_edge_s_network_are_reported_with_their_mac_addresses() {
    if !Network::is_possible() {
        return skip("network namespaces (needs root)");
    }
    let network = Network::new(&[
        ("edge", "10.7.0.1"),
        ("device", "10.7.0.5"),
        ("other", "10.7.0.9"),
    ]);
    let macs = [
        ("device", "00:a0:37:00:00:05"),
        ("other", "00:a0:37:00:00:09"),
    ];
    for (host, mac) in macs {
        let mut set = network.on(host, "ip");
        assert!(
            set.args(["link", "set", "eth0", "address", mac])
                .status()
                .unwrap()
                .success()
        );
    }
    let dir = tempfile::tempdir().unwrap();
    let route = SocketAddr::from(([10, 7, 0, 1], 2575));
    network.within("edge", || {
        let mut plan = Plan::new(WARD, dir.path().join("data")).nodes(1);
        plan.routes
            .push(format!("mon-1:hl7@{route}={}", AckServer::start().address));
        let stack = plan.start();
        let path = stack.dir().join("edge/gateway.toml");
        let text = fs::read_to_string(&path).unwrap();
        fs::write(
            &path,
            text.replace("[[route]]", "[[route]]\nfrom = [\"10.7.0.5\"]"),
        )
        .unwrap();
        stack.json(&["gateway", "reload", "--config", path.to_str().unwrap()]);
        network.within("device", || {
            hl7::exchange(route, &hl7::message("1", "DOE")).unwrap()
        });
        network
            .within("other", || TcpStream::connect(route)?.read(&mut [0]))
            .unwrap_err();
        let observed = Observed::of(&stack);
        let refused = wait::until("the refusal", || {
            observed.events(EventKind::Refused).pop()?.refused
        });
        assert_eq!(
            [refused.source, refused.source_mac],
            ["10.7.0.9", macs[1].1]
        );
        let device = observed.device("mon-1").device.unwrap();
        assert_eq!([device.address, device.mac], ["10.7.0.5", macs[0].1]);
    });
}
