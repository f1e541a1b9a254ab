//! The hospital's vulnerability scanner: its reports, and the list of what it must not touch.

#![expect(clippy::unwrap_used, reason = "a test that fails says where")]

use std::fs;
use std::path::Path;
use std::process::{Command, Output};

use cluster_harness::network::namespaces::Network;
use cluster_harness::process::ports::free_address;
use cluster_harness::process::wait;
use cluster_harness::stack::{Plan, Stack};
use scanners::testing::{SECRET, host, item, nessus};
use serde_json::Value;
use testkit::skip;

const WARD: &str = env!("CARGO_BIN_EXE_ward-cluster");

/// The devices, with their criticality and what their routes name.
const DEVICES: [(&str, &str, &str); 4] = [
    ("ct-1", "diagnostic", "10.7.0.5"),
    ("vent-1", "life-support", "10.7.0.6"),
    ("vent-2", "life-support", "fd00::6"),
    ("pump-1", "life-support", "10.7.0.8/29"),
];

fn hospital(dir: &Path) -> Stack {
    let stack = start(&Plan::new(WARD, dir.join("data")).nodes(1));
    run(
        &stack,
        "service add lab --protocol tcp --upstream 127.0.0.1:9",
    );

    for (id, criticality, from) in DEVICES {
        let port = free_address().port();
        let listen = if from.contains(':') {
            "[::1]"
        } else {
            "127.0.0.1"
        };
        run(
            &stack,
            &format!("device enroll {id} --criticality {criticality}"),
        );
        let route = format!("--service lab --listen {listen}:{port} --from {from}");
        run(&stack, &format!("route add {id} {route}"));
    }
    stack
}

/// The collector starts after the stack is ready.
fn start(plan: &Plan) -> Stack {
    let stack = plan.start();
    wait::until("the collector answers", || {
        let listed = stack.ward(&["finding", "list"]);
        listed.status.success().then_some(())
    });
    stack
}

fn run(stack: &Stack, line: &str) -> Value {
    stack.json(&Vec::from_iter(line.split(' ')))
}

/// Such as `old-scan ct-1`, for the rules about scans.
fn findings(stack: &Stack) -> Vec<String> {
    let mut lines = Vec::new();
    for (id, ..) in DEVICES {
        let listed = run(stack, &format!("finding list --device {id}"));
        let rules = listed.as_array().unwrap().iter();
        let rules = rules.map(|finding| finding["rule"].as_str().unwrap());
        let of_scans = rules.filter(|rule| rule.contains("scan"));
        lines.extend(of_scans.map(|rule| format!("{rule} {id}")));
    }
    lines
}

/// The exit status, and all that was printed.
fn outcome(output: &Output) -> (i32, String) {
    let printed = [&output.stdout[..], &output.stderr].concat();
    (
        output.status.code().unwrap(),
        String::from_utf8(printed).unwrap(),
    )
}

fn import(stack: &Stack, report: &str) -> (i32, String) {
    outcome(&stack.ward_with_input(&["discovery", "import", "-"], report.as_bytes()))
}

fn export(stack: &Stack, path: &Path) -> (i32, String) {
    let path = path.to_str().unwrap();
    outcome(&stack.ward(&["discovery", "exclusions", "--format", "nmap", "--out", path]))
}

#[test]
#[ignore = "ci: real processes"]
fn a_report_gives_findings_that_outlast_a_restart_and_end_with_a_later_one() {
    let dir = tempfile::tempdir().unwrap();
    let stack = hospital(dir.path());
    stack.ward(&["segment", "add", "ward-3", "--network", "10.7.0.0/24"]);
    wait::until("only the device that may be scanned is overdue", || {
        (findings(&stack) == ["old-scan ct-1"]).then_some(())
    });

    let scanned_ms = sys::clock::wall_ms() - 60_000;
    let smb = [item(97833, 4, 445, &["CVE-2017-0143"])];
    let hosts = ["10.7.0.5", "10.7.0.6", "10.7.0.99"].map(|it| host(it, scanned_ms, &[], &smb));
    let (status, printed) = import(&stack, &nessus("", &hosts));
    assert_eq!(status, 0, "{printed}");
    for line in [
        "nessus: 3 hosts, 3 new; 2 findings on 2 devices; entries that match no device: 1 of 3\n",
        "Results: 2 on devices, 1 on unknown hosts, 3 informational or fixed.\n",
        "Scanned, although it must not be: vent-1.\n",
        "Unknown 10.7.0.99: no device has its IP or MAC address\n",
    ] {
        assert!(printed.contains(line), "{printed}");
    }
    let unknown = run(&stack, "discovery list --unknown");
    assert_eq!(unknown[0]["scan_results"][0]["cves"][0], "CVE-2017-0143");

    let stack = start(&stack.stop());
    let expected = [
        "scan-vulnerability ct-1",
        "scan-vulnerability vent-1",
        "forbidden-scan vent-1",
    ];
    assert_eq!(findings(&stack), expected);
    let found = Command::new("grep")
        .args(["-rl", SECRET])
        .arg(dir.path())
        .output();
    assert_eq!(found.unwrap().stdout, b"");

    // What was read of a report that is cut off counts, and the rest is refused by name.
    let later = ["10.7.0.5", "10.7.0.6"].map(|it| host(it, scanned_ms + 1_000, &[], &[]));
    let later = nessus("", &later);
    let (status, printed) = import(&stack, &later[..later.rfind("</ReportHost>").unwrap()]);
    assert!(
        status == 1 && printed.contains("Refused 10.7.0.6 (line 6)"),
        "{printed}"
    );
    assert_eq!(findings(&stack), expected[1..]);
    assert_eq!(import(&stack, &nessus("", &[])).0, 1);
}

#[test]
#[ignore = "ci: real processes"]
fn nmap_sends_no_packet_to_an_excluded_device_and_a_failed_export_removes_none() {
    let has = |tool, option| Command::new(tool).arg(option).output().is_ok();
    if !(Network::is_possible() && has("nft", "-v") && has("nmap", "-V")) {
        return skip("network namespaces, nftables and nmap");
    }
    let dir = tempfile::tempdir().unwrap();
    let stack = hospital(dir.path());
    let path = dir.path().join("excluded.txt");
    assert_eq!(export(&stack, &path).0, 0);

    let hosts = [
        ("ct-1", "10.7.0.5"),
        ("vent-1", "10.7.0.6"),
        ("pump-1", "10.7.0.15"),
    ];
    let network = Network::new(&[&hosts[..], &[("scanner", "10.7.0.2")]].concat());
    for (name, address) in hosts {
        let count = format!(
            "nft 'table netdev seen {{ chain arriving {{
                 type filter hook ingress device eth0 priority 0
                 ip daddr {address} counter; arp daddr ip {address} counter; }}; }}'"
        );
        network.shell(name, &count);
    }
    let has_packets = || {
        hosts.map(|(name, _)| {
            let rules = String::from_utf8(network.shell(name, "nft list ruleset")).unwrap();
            rules.matches("packets 0 ").count() < 2
        })
    };

    let scan = "nmap -n -p 22,445 -oX - 10.7.0.4-15";
    network.shell(
        "scanner",
        &format!("{scan} --excludefile {}", path.display()),
    );
    assert_eq!(has_packets(), [true, false, false]);
    let careless = network.shell("scanner", scan);
    assert_eq!(has_packets(), [true; 3]);
    assert_eq!(import(&stack, str::from_utf8(&careless).unwrap()).0, 0);
    assert_eq!(
        findings(&stack),
        ["forbidden-scan vent-1", "forbidden-scan pump-1"]
    );

    run(&stack, "device enroll vent-3 --criticality life-support");
    run(&stack, "device edit ct-1 --scanning never");
    run(&stack, "device edit pump-1 --scanning allowed");
    let (status, printed) = export(&stack, &path);
    assert!(
        status == 1 && printed.contains("no address is known of vent-3"),
        "{printed}"
    );
    let list = fs::read_to_string(&path).unwrap();
    assert!(
        list.ends_with("\n10.7.0.5\n10.7.0.6\n10.7.0.8/29\nfd00::6\n"),
        "{list}"
    );

    run(&stack, "device edit vent-3 --scanning allowed");
    let (status, printed) = export(&stack, &path);
    assert!(
        status == 0 && printed.contains("no longer excluded: 10.7.0.8/29"),
        "{printed}"
    );
}
