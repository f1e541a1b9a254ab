//! A box between a device and its wall socket, from `ward enroll --inline` until it is stolen: a
//! real node, gateways, nftables, bridges, DHCP and LLDP, with tshark on both cables.
//!
//! ```text
//!  device ──── eth1  box  eth0 ──┬── router ──── server (with the node and the core gateway)
//!                                └── near (a server in the device's subnet)
//! ```
//!
//! Servers answer with the address that they see, which is the core's if the tunnel was used.

mod backstop;
mod host;
mod lab;
mod moves;
mod named_server;
mod reverse;

use std::fs;
use std::os::unix::fs::MetadataExt;

use cluster_harness::process::wait;

use self::lab::{
    BOX, FOLLOW, GATEWAY, Lab, NODE, OPERATOR, PLANTED, SERVER, SERVER_V6, STATUS, send,
};

fn one_command_makes_a_box(lab: &Lab) {
    let enroll = lab.invite("box-1 --role edge --group bed-17")
        + " --role edge --out \"$BOX\" --system-root \"$ROOT\" --core core-1=10.3.0.7:7200";
    for (more, is_success, expected) in [
        ("--inline eth0 --yes", false, "swap the two cables"),
        ("--inline eth7 --yes", false, "one of: eth0, eth1"),
        ("--inline eth1", false, "add --yes"),
        ("--inline eth1 --dry-run", true, "Address=10.1.0.9/24"),
    ] {
        let (succeeded, printed) = lab.run("box", &format!("{enroll} {more}"));
        assert!(
            succeeded == is_success && printed.contains(expected),
            "{more}: {printed}"
        );
        lab.sh("box", "test ! -e root/etc; test ! -e \"$BOX\"");
    }
    for expected in ["Reboot this host", "enrolled already"] {
        let printed = lab.sh("box", &format!("{enroll} --inline eth1 --yes"));
        assert!(printed.contains(expected), "{printed}");
    }
    let key = fs::metadata(lab.dir.path().join(BOX).join("key.pem"));
    assert_eq!(key.expect("its key").uid(), 64_201);
    let netdev = lab.file("root/etc/systemd/network/05-ward-bridge.netdev");
    let mac = lab.sh("box", "cat /sys/class/net/eth0/address");
    assert!(netdev.contains(&format!("MACAddress={mac}")), "{netdev}");
    let enabled = lab.sh("box", "ls root/etc/systemd/system/*.wants");
    for unit in ["networkd", "gateway", "rules", "follow"] {
        assert!(enabled.contains(&format!("{unit}.service")), "{enabled}");
    }
}

fn nothing_is_bridged_before_the_rules(lab: &mut Lab) {
    lab.sh("box", REVERSE_BOUNDS);
    lab.sh("box", "sh root/etc/ward-gateway-rules.sh");
    lab.make_bridge();
    lab.start("follow", "box", FOLLOW);
    lab.until("box", "cat follow.log", "port stays off");
    assert!(!lab.is_bridged());
    lab.kill("follow");
    lab.start("gateway", "box", GATEWAY);
    lab.until("box", "ls \"$BOX/state\"", "routes.json");
    lab.until("box", "ls \"$BOX/state\"", "port-rules.json");
    let (is_success, printed) = lab.run("box", &format!("PATH=$PWD/broken:$PATH {FOLLOW}"));
    assert!(!is_success && printed.contains("cannot load"), "{printed}");
    assert!(!lab.is_bridged());
    lab.kill("gateway");
    lab.sh("box", "mv \"$BOX/state/port-rules.json\" .; rm follow.log");
    lab.start("follow", "box", FOLLOW);
    lab.until("box", "cat follow.log", "port stays off");
    assert!(!lab.is_bridged());
    lab.start("gateway", "box", GATEWAY);
    wait::until("the port is bridged", || lab.is_bridged().then_some(()));
    lab.until("box", "nft list ruleset", "meta mark set 0x00000058");
    lab.lease("10.1.0.64");
}

fn routes_need_no_change_of_the_device(lab: &Lab) {
    let subnets = "--from 10.1.0.0/24 --from 10.4.0.0/24";
    for (service, protocol, server, options) in [
        ("lab", "tcp", SERVER, subnets),
        ("vitals", "udp", SERVER, subnets),
        (
            "near",
            "tcp",
            "10.1.0.7",
            "--from 10.1.0.0/24 --listen 10.1.0.7:2575",
        ),
        ("lab6", "tcp", "[fd00:3::7]", "--from fd00:1::/64"),
        ("vitals6", "udp", "[fd00:3::7]", "--from fd00:1::/64"),
    ] {
        lab.ward(&format!(
            "service add {service} --protocol {protocol} --upstream '{server}:2575'"
        ));
        let added = lab.ward(&format!(
            "route add mon-1 --edge bed-17 --service {service} {options}"
        ));
        assert!(added.contains("in force at"), "{added}");
    }
    lab.assert_all_served();
    lab.assert_served("tcp", "10.1.0.7", 1);
    let bridged = lab.sh("box", "nft list chain bridge ward_box_1 bridged");
    for errors in ["icmp type", "icmpv6 type"] {
        assert!(bridged.contains(errors), "{bridged}");
    }
}

fn fragments_to_a_port_without_a_route_pass(lab: &Lab) {
    for server in [SERVER, SERVER_V6] {
        let command = format!("python3 \"$CABLE\" udp {server} 2576 call 1000");
        lab.until("device", &command, &"call".repeat(1000));
    }
}

fn a_host_on_the_uplink_is_not_the_device(lab: &Lab) {
    lab.sh("near", "ip route add 10.3.0.7 via 10.1.0.9");
    let printed = lab
        .run("near", "python3 \"$CABLE\" tcp 10.3.0.7 2575 near 1")
        .1;
    assert!(!printed.contains("10.3.0.7 said"), "{printed}");
    lab.sh("near", "ip route del 10.3.0.7");
}

/// Ends with the device in another subnet than the box.
fn the_device_changes_its_address(lab: &mut Lab) {
    lab.lease("10.5.0.64");
    lab.assert_other_traffic_passes("10.5.0.64", "outside");
    lab.assert_unanswered();
    lab.lease(MOVED);
    lab.assert_all_served();
}

fn the_device_waits_while_a_part_is_missing(lab: &mut Lab) {
    lab.kill("gateway");
    lab.assert_unanswered();
    lab.assert_other_traffic_passes(MOVED, "killed");
    lab.start("gateway", "box", GATEWAY);
    lab.assert_all_served();
    lab.until("box", STATUS, "is ready");
    lab.sh(
        "box",
        "\"$WARD\" gateway upgrade --config \"$BOX/gateway.toml\"",
    );
    lab.assert_all_served();
    for damage in [
        "ip rule del fwmark 0x57",
        "ip route flush table 158",
        "nft flush ruleset",
    ] {
        lab.kill("follow");
        lab.sh("box", damage);
        lab.assert_unanswered();
        lab.assert_other_traffic_passes(MOVED, "unrouted");
        lab.start("follow", "box", FOLLOW);
        lab.assert_served("tcp", SERVER, 1);
    }
    lab.kill("follow");
    lab.sh(
        "box",
        "ip link set eth1 down nomaster; ip link set eth1 name eth2",
    );
    lab.start("follow", "box", FOLLOW);
    lab.until(
        "server",
        &format!("{OPERATOR} route list"),
        "device port is missing",
    );
    lab.sh("box", "ip link set eth2 name eth1");
    lab.assert_served("tcp", SERVER, 1);
}

fn containment_cuts_the_routes_only(lab: &Lab) {
    let ordered = lab.ward("device contain mon-1 --level isolate --case INC-1");
    assert!(ordered.contains("block it in the network too"), "{ordered}");
    lab.assert_unanswered();
    lab.assert_other_traffic_passes(MOVED, "contained");
    lab.ward("device release mon-1");
    lab.assert_served("tcp", SERVER, 1);
}

fn the_power_fails_and_returns_before_the_kms(lab: &mut Lab) {
    for process in ["gateway", "follow", "node"] {
        lab.kill(process);
    }
    lab.sh("box", POWER_CUT);
    lab.sh("box", "sh root/etc/ward-gateway-rules.sh");
    lab.make_bridge();
    assert!(!lab.is_bridged());
    lab.start("follow", "box", FOLLOW);
    lab.start("gateway", "box", GATEWAY);
    lab.assert_other_traffic_passes(MOVED, "booted");
    lab.assert_all_served();
    lab.start("node", "server", NODE);
    lab.assert_all_served();
}

fn only_the_devices_cable_has_the_planted_name(lab: &mut Lab) {
    lab.flush_capture(MOVED, "capture-ends");
    lab.kill("tshark");
    let [uplink, device] = lab.captured(&format!("frame contains \"{PLANTED}\""));
    assert_eq!(uplink, "");
    for kind in [
        "ip:tcp",
        "ip:udp",
        "ip:data",
        "ipv6:tcp",
        "fraghdr:data",
        "vlan",
    ] {
        assert!(device.contains(kind), "no {kind} in {device}");
    }
    let [uplink, device] = lab.captured("frame contains \"frame-\"");
    for kind in ["lldp", "eapol", "llc", "vlan"] {
        assert!(uplink.contains(kind), "no {kind} in {uplink}");
    }
    assert!(
        device.contains("slow") && !uplink.contains("slow"),
        "LACP: {uplink}"
    );
}

fn swapped_cables_are_reported_and_leak_nothing(lab: &Lab) {
    let plug = |[uplink, device]: [&str; 2]| {
        let commands = format!(
            "ip link set eth0-0 down master {uplink}; ip link set eth1-0 down master {device}
             ip link set eth0-0 up; ip link set eth1-0 up"
        );
        lab.sh("switches", &commands);
    };
    plug(["lan-eth1", "lan-eth0"]);
    lab.until("box", STATUS, "CABLES_SWAPPED");
    lab.until(
        "server",
        &format!("{OPERATOR} route list"),
        "wrong way round",
    );
    lab.assert_other_traffic_passes(MOVED, "swapped");
    let tunnel = "import socket; socket.create_connection(('10.3.0.7', 7200), 1)";
    let (is_connected, _) = lab.run("box", &format!("python3 -c \"{tunnel}\""));
    assert!(!is_connected, "it would decrypt into the network");
    lab.assert_unanswered();
    plug(["lan-eth0", "lan-eth1"]);
    lab.until("box", STATUS, "is ready");
    lab.assert_served("tcp", SERVER, 1);
}

fn a_stolen_box_is_revoked(lab: &Lab) {
    let files = lab.sh(
        "box",
        "cd \"$BOX\"; find . -name 'key.pem' -o -name 'archive*' | sort",
    );
    assert_eq!(files, "./key.pem\n./state/devices/mon-1/key.pem\n");
    lab.ward("identity revoke gateway:box-1");
    wait::until("the core refuses the box", || {
        let printed = lab.run("device", &send("tcp", SERVER, 1)).1;
        (!printed.contains(" said ")).then_some(())
    });
    lab.assert_unanswered();
    let (_, status) = lab.run("server", &format!("{OPERATOR} cluster status"));
    assert!(status.contains("bed-17 have no gateway"), "{status}");
    let (_, why) = lab.run("server", &format!("{OPERATOR} device diagnose mon-1"));
    assert!(why.contains("--role edge --group bed-17"), "{why}");
}

fn a_new_box_takes_the_settings_of_the_stolen_one(lab: &mut Lab) {
    lab.kill("gateway");
    lab.kill("follow");
    lab.sh("box", "rm -r \"$BOX\"");
    let enroll = lab.invite("box-2 --role edge --group bed-17")
        + " --role edge --out \"$BOX\" --system-root \"$ROOT\" --inline eth1 --yes";
    let (is_success, offered) = lab.run("box", &enroll);
    assert!(
        !is_success && !offered.contains("Reboot this host"),
        "{offered}"
    );
    assert!(offered.contains("Do not start or reboot yet"), "{offered}");
    let (_, rest) = offered.split_once("--accept-settings ").expect(&offered);
    assert!(
        !lab.file(&format!("{BOX}/gateway.toml"))
            .contains("10.3.0.7:7200")
    );
    lab.sh(
        "box",
        &format!("{enroll} --accept-settings {}", &rest[..64]),
    );
    assert!(
        lab.file(&format!("{BOX}/gateway.toml"))
            .contains("10.3.0.7:7200")
    );
}

#[test]
#[ignore = "ci: real processes"]
fn a_box_protects_its_device_and_leaks_nothing() {
    let Some(mut lab) = Lab::hospital() else {
        return;
    };
    one_command_makes_a_box(&lab);
    lab.start(
        "tshark",
        "switches",
        "tshark -q -i eth0-0 -i eth1-1 -w cables.pcapng",
    );
    nothing_is_bridged_before_the_rules(&mut lab);
    lab.flush_capture("10.1.0.64", "capture-begins");
    lab.start(
        "lldpd",
        "device",
        "lldpd -d -u \"$PWD/lldp.sock\" -I eth1 -S frame-lldp",
    );
    routes_need_no_change_of_the_device(&lab);
    lab.sh(
        "device",
        &format!("python3 \"$CABLE\" frames eth1 {PLANTED}"),
    );
    fragments_to_a_port_without_a_route_pass(&lab);
    a_host_on_the_uplink_is_not_the_device(&lab);
    host::a_new_route_resets_an_idle_connection_on_both_sides(&mut lab);
    host::each_period_without_rules_is_counted(&mut lab);
    host::the_rules_outlast_a_stop_of_nftables(&mut lab);
    reverse::only_the_device_gets_what_a_reverse_route_decrypts(&mut lab);
    host::what_another_firewall_drops_is_reported(&mut lab);
    the_device_changes_its_address(&mut lab);
    let stream = format!("python3 \"$CABLE\" stream 2575 {PLANTED} {SERVER} {SERVER_V6}");
    lab.start("stream", "device", &stream);
    the_device_waits_while_a_part_is_missing(&mut lab);
    containment_cuts_the_routes_only(&lab);
    the_power_fails_and_returns_before_the_kms(&mut lab);
    only_the_devices_cable_has_the_planted_name(&mut lab);
    swapped_cables_are_reported_and_leak_nothing(&lab);
    a_stolen_box_is_revoked(&lab);
    a_new_box_takes_the_settings_of_the_stolen_one(&mut lab);
    for line in lab
        .file("seen")
        .lines()
        .filter(|line| line.contains(PLANTED))
    {
        assert!(
            line.starts_with(SERVER) || line.starts_with(SERVER_V6),
            "{line}"
        );
    }
}

/// A transparent socket is in the gateway's place: the box's test has the real one.
#[test]
#[ignore = "ci: real processes"]
fn a_router_intercepts_datagrams_with_their_fragments() {
    let Some(mut lab) = Lab::new(&[("device", "10.1.0.64"), ("edge", "10.1.0.1")], "") else {
        return;
    };
    let mut settings = "id = 'edge'\nrole = 'edge'\nidentity_dir = 'i'\nstate_dir = 's'\n\
                        ops = { listen = '127.0.0.1:7203' }\n"
        .to_owned();
    for (service, server, from) in [
        ("a", SERVER, "10.1.0.0/24"),
        ("b", "[fd00:3::7]", "fd00:1::/64"),
    ] {
        settings += &format!(
            "[[route]]\ndevice = 'mon-1'\nprotocol = 'udp'\nlisten = '{server}:2575'\n\
             from = ['{from}']\ntransparent = true\nservice = '{service}'\n\
             core = '10.2.0.2:7200'\ncore_id = 'core'\n"
        );
    }
    fs::write(lab.dir.path().join("edge.toml"), settings).expect("a file");
    lab.sh(
        "device",
        "ip address add fd00:1::64/64 dev eth0 nodad
         ip route add default via 10.1.0.1; ip route add default via fd00:1::1",
    );
    lab.sh(
        "edge",
        "ip address add fd00:1::1/64 dev eth0 nodad; mkdir s
         \"$WARD\" gateway firewall-rules --config edge.toml --prune",
    );
    lab.start(
        "edge",
        "edge",
        "python3 \"$CABLE\" serve 2575 seen 10.3.0.7 fd00:3::7",
    );
    for server in [SERVER, SERVER_V6] {
        lab.until("device", &send("udp", server, 500), &PLANTED.repeat(500));
    }
    let printed = lab.run("device", &send("tcp", SERVER, 1)).1;
    assert!(!printed.contains(" said "), "{printed}");
    let evidence: serde_json::Value =
        serde_json::from_str(&lab.file("s/firewall.json")).expect("JSON");
    assert_eq!(
        evidence["intercepted"],
        serde_json::json!([]),
        "former releases read this"
    );
}

/// The device's address in another subnet than that of the box.
const MOVED: &str = "10.4.0.64";
const REVERSE_BOUNDS: &str = r#"cat >> "$BOX/gateway.toml" <<END
[reverse_bounds]
connect = ["10.1.0.0/24"]
ports = ["2600"]
END"#;
const POWER_CUT: &str = r#"ip link set eth1 down
ip link del ward0
for port in eth0 eth1; do tc qdisc del dev $port clsact; done
nft flush ruleset
sed -i "s/$(cat /proc/sys/kernel/random/boot_id)/former/" "$BOX"/state/containment.toml"#;
