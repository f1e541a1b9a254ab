//! The same frames through a box with all its rules, with nftables alone, and with tc alone.

use std::collections::BTreeSet;
use std::fs;

use cluster_harness::process::programs::script;
use serde_json::{Value, json};

use super::lab::Lab;

/// The frames that have passed, as `frames.py` prints them.
struct Passed {
    both: BTreeSet<String>,
    nftables: BTreeSet<String>,
    backstop: BTreeSet<String>,
}

#[test]
#[ignore = "ci: real processes"]
fn without_its_tables_a_box_drops_routed_frames_and_still_filters_its_port() {
    let Some(mut lab) = Lab::new(&[("box", "10.1.0.9")], "tc udevadm") else {
        return;
    };
    lab.sh("box", CABLES);
    fs::write(lab.dir.path().join("box.toml"), settings()).expect("a file");

    let alarm = "out 10.3.0.7 udp 40000>2576 plain";
    let forbidden = "out 10.3.0.7 udp 40000>2581 plain";

    // Each mode replaces the filters of the one before.
    for (mode, expected) in [
        ("isolate", [false, false]),
        ("enforce", [true, false]),
        ("audit", [true, true]),
    ] {
        let passed = send_frames(&mut lab, mode);
        let found = [alarm, forbidden].map(|frame| passed.backstop.contains(frame));
        assert_eq!(found, expected, "{mode}");

        let all = passed.nftables.union(&passed.backstop);
        let leaked: Vec<_> = all.filter(|frame| may_be_routed(frame)).collect();
        assert!(leaked.is_empty(), "{mode}: {leaked:#?}");

        let lost = passed.nftables.difference(&passed.both);
        let lost: Vec<_> = lost.filter(|it| !is_upkeep_with_options(it)).collect();
        assert!(lost.is_empty(), "{mode}: only tc drops {lost:#?}");

        let changed = passed.both.symmetric_difference(&passed.backstop);
        let changed: Vec<_> = changed.filter(|frame| has_ports(frame)).collect();
        assert!(changed.is_empty(), "{mode}: a flush changes {changed:#?}");
    }

    a_new_uplink_has_the_backstop_before_it_is_bridged(&mut lab);
}

/// The box has neither tables nor the process that follows them.
fn a_new_uplink_has_the_backstop_before_it_is_bridged(lab: &mut Lab) {
    let before = passed_frames(lab);
    let rule = include_str!("../../../../deploy/udev/90-ward-uplink.rules");
    fs::write(lab.dir.path().join("90-ward-uplink.rules"), rule).expect("a file");

    lab.start("udev", "box", UDEV);
    lab.until("box", "cat udev.log", "90-ward-uplink.rules");
    lab.sh(
        "box",
        "ip link delete wall; ip link add wall up type veth peer name up0",
    );
    lab.until("box", "tc filter show dev up0 egress", "handle 0x57");
    lab.kill("udev");

    lab.sh("box", "ip link set up0 master ward0 up");
    lab.until("box", "bridge link | grep -c forwarding", "2");
    assert_eq!(passed_frames(lab), before);
}

#[test]
#[ignore = "ci: real processes"]
fn a_box_notes_direct_datagrams_only_for_hosts_at_its_port() {
    let Some(mut lab) = Lab::new(&[("box", "10.1.0.9")], "tc") else {
        return;
    };
    lab.sh("box", CABLES);
    fs::write(lab.dir.path().join("box.toml"), settings()).expect("a file");
    let rules = lab.dir.path().join("s/port-rules.json");
    fs::write(rules, port_rules("audit").to_string()).expect("a file");
    start_following(&mut lab);

    lab.sh("box", DIRECT_DATAGRAMS);
    let noted = lab.until("box", "cat s/firewall-direct.json", "10.1.0.64:4001");
    assert!(!noted.contains("10.1.0.65"), "{noted}");
}

// Mutation: the rules process does not read the local orders.
#[test]
#[ignore = "ci: real processes"]
fn a_local_order_isolates_the_port_of_a_box_only_if_that_is_filtered() {
    let Some(mut lab) = Lab::new(&[("box", "10.1.0.9")], "tc") else {
        return;
    };
    lab.sh("box", CABLES);
    fs::write(lab.dir.path().join("box.toml"), settings()).expect("a file");
    let rules = lab.dir.path().join("s/port-rules.json");
    fs::write(&rules, port_rules("enforce").to_string()).expect("a file");
    start_following(&mut lab);

    let alarm = "out 10.3.0.7 udp 40000>2576 plain";
    let isolate = "\"$WARD\" gateway isolate mon-1 --force --config box.toml";
    assert!(lab.sh("box", isolate).contains("port is isolated too"));
    assert!(!passed_frames(&lab).contains(alarm));

    lab.sh("box", "\"$WARD\" gateway release mon-1 --config box.toml");
    assert!(passed_frames(&lab).contains(alarm));

    fs::write(&rules, port_rules("audit").to_string()).expect("a file");
    assert!(lab.sh("box", isolate).contains("does NOT filter its port"));
}

fn passed_frames(lab: &Lab) -> BTreeSet<String> {
    let command = format!("python3 '{}'", script("frames.py").display());
    lab.sh("box", &command).lines().map(str::to_owned).collect()
}

fn send_frames(lab: &mut Lab, mode: &str) -> Passed {
    let rules = lab.dir.path().join("s/port-rules.json");
    fs::write(rules, port_rules(mode).to_string()).expect("a file");

    load_rules(lab);
    let both = passed_frames(lab);

    lab.sh(
        "box",
        "tc qdisc del dev up0 clsact; tc qdisc del dev eth1 clsact",
    );
    let nftables = passed_frames(lab);

    load_rules(lab);
    lab.sh("box", "nft flush ruleset");
    let backstop = passed_frames(lab);

    Passed {
        both,
        nftables,
        backstop,
    }
}

fn load_rules(lab: &mut Lab) {
    start_following(lab);
    lab.kill("follow");
}

fn start_following(lab: &mut Lab) {
    let follow = "\"$WARD\" gateway firewall-rules --config box.toml --follow \
                  --out ward-gateway-rules.sh";
    lab.sh("box", "rm -f s/firewall.json");
    lab.start("follow", "box", follow);
    lab.until("box", "ls s", "firewall.json\n");
    lab.until("box", "bridge link | grep -c forwarding", "2");
}

fn may_be_routed(frame: &str) -> bool {
    let fields: Vec<_> = frame.split(' ').collect();
    match fields[..] {
        [_, peer, ..] if !["10.3.0.7", "fd00:3::7"].contains(&peer) => false,
        ["out", _, "icmp", kind, form] => form != "fragment" && ICMP_ERRORS.contains(&kind),
        ["out", _, "udp" | "syn" | "ack", ports, form] => {
            ports.ends_with(">2575") || form == "fragment"
        }
        _ => false,
    }
}

/// Whether the ports of TCP or UDP follow its IP header.
fn has_ports(frame: &str) -> bool {
    frame.contains('>') && !frame.ends_with("fragment") && !has_ipv6_options(frame)
}

/// No host sends ICMPv6 or DHCPv6 with destination options, and a filtered port drops that.
fn is_upkeep_with_options(frame: &str) -> bool {
    has_ipv6_options(frame) && (frame.contains("icmp") || frame.contains("546"))
}

fn has_ipv6_options(frame: &str) -> bool {
    frame.contains("fd00") && frame.ends_with("options")
}

fn settings() -> String {
    let mut text = "id = 'box'\nrole = 'edge'\nidentity_dir = 'i'\nstate_dir = 's'\n\
                    ops = { listen = '127.0.0.1:7203' }\n\
                    inline = { bridge = 'ward0', device_port = 'eth1' }\n"
        .to_owned();

    for (version, server, from) in [
        (4, "10.3.0.7", "10.1.0.0/24"),
        (6, "[fd00:3::7]", "fd00:1::/64"),
    ] {
        for protocol in ["tcp", "udp"] {
            text += &format!(
                "[[route]]\ndevice = 'mon-1'\nprotocol = '{protocol}'\nlisten = '{server}:2575'\n\
                 from = ['{from}']\nservice = '{protocol}{version}'\n\
                 core = '10.2.0.2:7200'\ncore_id = 'core'\n"
            );
        }
    }
    text
}

fn port_rules(mode: &str) -> Value {
    let entry = |direction: &str, transport: &str, peer: &str, ports: &[&str]| json!({"direction": direction, "transport": transport, "peer": peer, "ports": ports});

    // More than one program of tc holds.
    let hosts = (1..100).map(|host| format!("fd00:9::{host}"));
    let mut entries: Vec<_> = hosts.map(|it| entry("in", "tcp", &it, &["80"])).collect();
    for peer in ["10.3.0.0/24", "fd00:3::/64"] {
        entries.extend([
            entry("out", "udp", peer, &["2575-2580"]),
            entry("in", "tcp", peer, &["2574", "2576"]),
            entry("in", "icmp", peer, &[]),
        ]);
    }

    json!({
        "devices": ["mon-1"],
        "is_enforced": mode != "audit",
        "is_isolated": mode == "isolate",
        "segment": {"gateways": ["10.1.0.4"], "entries": entries},
    })
}

/// Those that `frames.py` sends, of both versions.
const ICMP_ERRORS: [&str; 4] = ["1", "2", "3", "11"];
const CABLES: &str = "mkdir s
ip link add ward0 up address 02:00:00:00:00:09 type bridge mcast_snooping 0
ip link add wall up type veth peer name up0
ip link add device up type veth peer name eth1
ip link set up0 master ward0 up";

/// The real udev, with its own `/etc`, `/run` and `/dev`, and no rule but Ward's.
const UDEV: &str = "unshare --mount sh -ec '
mkdir -p etc/systemd/network etc/udev/rules.d
cp -a ward-gateway-rules* /etc/alternatives etc
cp 90-ward-uplink.rules etc/udev/rules.d
echo Name=up0 > etc/systemd/network/05-ward-uplink.network
mount --bind etc /etc
mount -t tmpfs none /run
mount -t tmpfs none /dev
mknod /dev/null c 1 3
mount -t tmpfs none /lib/udev/rules.d
SYSTEMD_LOG_TARGET=console SYSTEMD_LOG_LEVEL=debug exec /lib/systemd/systemd-udevd'";

/// The device has sent, and a switch floods a datagram for its neighbour.
const DIRECT_DATAGRAMS: &str = r#"python3 - <<END
import socket

def send(interface, frame):
    with socket.socket(socket.AF_PACKET, socket.SOCK_RAW) as raw:
        raw.sendto(bytes.fromhex(frame), (interface, 0))

send("device", "ffffffffffff 020000000040 88b5 0000")
for host, checksum in [("41", "6686"), ("40", "6687")]:
    header = f"4500001c 00000000 4011{checksum} 0a030007 0a0100{host}"
    send("wall", f"0200000000{host} 020000000001 0800 {header} 0a0f 0fa1 0008 0000")
END"#;
