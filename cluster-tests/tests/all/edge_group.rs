//! Two edges with one floating address, on hosts of their own: with keepalived and the file that is
//! shipped for it, and while no host has the address.

use std::fs;
use std::io::Write;
use std::net::TcpStream;
use std::time::Duration;

use cluster_harness::peers::hl7;
use cluster_harness::process::service::signal;
use cluster_harness::process::wait;
use cluster_harness::scenario::edge_failover::{self, EDGES, EdgeGroup, FLOATING, TOOLS};
use rustix::process::{Pid, Signal};
use testkit::{builds, skip};

const WARD: &str = env!("CARGO_BIN_EXE_ward-cluster");
const TIMEOUT: Duration = Duration::from_secs(10);

#[test]
#[ignore = "ci: real processes"]
fn keepalived_moves_the_address_and_no_acknowledged_message_is_lost() {
    const CUTS: usize = 2;
    let dir = tempfile::tempdir().expect("a temporary folder");
    let Some(mut group) = EdgeGroup::start(WARD.as_ref(), dir.path()) else {
        return skip(TOOLS);
    };
    let report = edge_failover::run(&mut group, CUTS);
    assert_eq!(report.reverse.len(), CUTS, "{report:?}");
    for messages in &report.messages {
        assert_eq!(
            (messages.missing, messages.repeated_by_ward),
            (0, 0),
            "{report:?}"
        );
        assert!(
            messages.sent_again >= CUTS,
            "each cut hits the device: {report:?}"
        );
    }
    the_mac_address_moves_too(&group);
    hardened_hosts_serve(&group);
    a_frozen_gateway_loses_the_address(&group);
    two_holders_are_reported_and_reset_no_connection(&group);
    an_order_is_effective_while_both_are_active(&group);
    group.operator("cluster revoke-gateway edge-1 --yes");
    wait::until("the revoked edge serves nothing", || {
        (!group.is_answered(EDGES[0], FLOATING, TIMEOUT)).then_some(())
    });
    group.wait_for_answer(EDGES[1]);
}

/// Otherwise a device that ignores gratuitous ARP goes on sending to the former host.
fn the_mac_address_moves_too(group: &EdgeGroup) {
    let ignore = "echo 1 > /proc/sys/net/ipv4/conf/eth0/drop_gratuitous_arp";
    group.network.shell("devices", ignore);
    for host in [group.wait_for_active(), "devices"] {
        group.network.shell(host, "ip neighbour flush all");
    }
    group.wait_for_answer("devices");

    let entry = group
        .network
        .shell("devices", "ip neighbour show 10.20.0.4");
    let entry = String::from_utf8(entry).expect("text");
    assert!(entry.contains("00:00:5e:00:01:57"), "{entry}");
}

/// A single edge works with all of these. They stay for the rest of the test.
fn hardened_hosts_serve(group: &EdgeGroup) {
    let harden = "for interface in /proc/sys/net/ipv4/conf/*; do
            cd $interface
            echo 1 > rp_filter; echo 1 > arp_filter; echo 2 > arp_ignore; echo 0 > arp_announce
        done
        nft 'flush ruleset; add table inet host
            add chain inet host input { type filter hook input priority 0; policy drop; }
            add rule inet host input iif { lo, eth0 } accept'";

    for edge in EDGES {
        group.network.shell(edge, harden);
        wait::until("keepalived loads its rules again", || {
            let tables = String::from_utf8(group.network.shell(edge, "nft list tables"));
            tables.expect("text").contains("floating_mac").then_some(())
        });
    }
    the_mac_address_moves_too(group);
}

fn two_holders_are_reported_and_reset_no_connection(group: &EdgeGroup) {
    let set_vrrp = |verdict: &str| {
        let line = format!("nft insert rule inet host input ip protocol 112 {verdict}");
        for edge in EDGES {
            group.network.shell(edge, &line);
        }
    };

    set_vrrp("drop");
    wait_for_fault(group, "ADDRESS_CONFLICT", true);

    // The exchange spans several announcements of both hosts, and ARP requests that both receive.
    let connect = || TcpStream::connect(FLOATING).expect("a connection");
    let mut tcp = group.network.within("devices", connect);
    tcp.set_read_timeout(Some(TIMEOUT)).expect("a socket");
    for _ in 0..15 {
        group
            .network
            .shell("devices", "ip neighbour flush all; sleep 0.2");
        tcp.write_all(&hl7::message("probe", "Doe^Jo"))
            .expect("no reset");
        assert!(hl7::read_frame(&mut tcp).expect("no reset").is_some());
    }

    set_vrrp("accept");
    wait_for_fault(group, "ADDRESS_CONFLICT", false);
    wait_for_fault(group, "NO_FAILOVER", false);
    group.wait_for_answer("devices");
}

fn wait_for_fault(group: &EdgeGroup, fault: &str, is_reported: bool) {
    wait::until(&format!("{fault} is reported: {is_reported}"), || {
        (group.operator("cluster status").contains(fault) == is_reported).then_some(())
    });
}

fn a_frozen_gateway_loses_the_address(group: &EdgeGroup) {
    let active = group.wait_for_active();
    let connect = || TcpStream::connect(FLOATING).expect("a connection");
    let idle = group.network.within("devices", connect);
    let source = idle.local_addr().expect("its address");
    let is_open = || {
        let line = format!("ss -Htn state established dst {source}");
        !group.network.shell(active, &line).is_empty()
    };
    wait::until("the gateway has the connection", || is_open().then_some(()));

    let pid = group.processes[active].pid();
    signal(pid, Signal::STOP);
    group.wait_for_answer("devices");
    signal(pid, Signal::CONT);
    assert_ne!(group.wait_for_active(), active);

    // It would block a server that accepts one connection at a time.
    wait::until("the former holder ends the connection", || {
        (!is_open()).then_some(())
    });
}

/// A connection from an edge's own host reaches that edge, as long as the host has the address.
fn an_order_is_effective_while_both_are_active(group: &EdgeGroup) {
    // What each sends to the other gets lost.
    for (edge, other) in EDGES.into_iter().zip(["10.20.0.12", "10.20.0.11"]) {
        let line = format!("ip neighbour replace {other} lladdr 02:00:00:00:00:01 dev eth0");
        group.network.shell(edge, &line);
    }
    wait::until("both are master", || {
        (group.vrrp_states() == ["MASTER"; 2]).then_some(())
    });
    for edge in EDGES {
        group.wait_for_answer(edge);
        assert!(gateway(group, edge, "status").contains("10.20.0.4: on this host"));
    }
    group.operator("device contain mon-1 --level isolate --yes --wait=60");
    for edge in EDGES {
        assert!(!group.is_answered(edge, FLOATING, TIMEOUT), "{edge}");
    }
    group.operator("device release mon-1");
    for edge in EDGES {
        group.wait_for_answer(edge);
    }
}

#[test]
#[ignore = "ci: real processes"]
fn a_member_without_the_address_is_ready_also_after_an_upgrade_and_without_the_kms() {
    let dir = tempfile::tempdir().expect("a temporary folder");
    let Some(mut group) = EdgeGroup::start(WARD.as_ref(), dir.path()) else {
        return skip(TOOLS);
    };
    let member = EDGES[1];
    assert_ready_without_address(&group, member);
    assert!(!group.is_answered("devices", FLOATING, Duration::from_secs(1)));
    a_route_of_the_file_passes_the_check(&group, member);
    an_address_that_no_host_has_is_not_healthy(&group, member);
    wait_for_fault(&group, "NO_FAILOVER", true);

    let _successor = an_upgrade_is_no_clone(&group, EDGES[0]);
    group.add_route("mon-2", "lab", 2576);

    group.processes.remove("node");
    group.start_gateway(member, member);
    assert_ready_without_address(&group, member);
    group
        .network
        .shell(member, "ip address add 10.20.0.4/24 dev eth0");
    group.wait_for_answer(member);
    group
        .network
        .shell(EDGES[0], "ip address add 10.20.0.4/24 dev eth0");
    group.wait_for_answer(EDGES[0]);
}

/// An open flow keeps the former process running, so both renew leases with one identity.
fn an_upgrade_is_no_clone(group: &EdgeGroup, edge: &str) -> Successor {
    let network = &group.network;
    network.shell(edge, "ip address add 10.20.0.4/24 dev eth0");
    group.wait_for_answer(edge);

    let mut device = network.within(edge, || TcpStream::connect(FLOATING).expect("a connection"));
    device.set_read_timeout(Some(TIMEOUT)).expect("a socket");
    let message = hl7::message("probe", "Doe^Jo");
    device.write_all(&message).expect("an open flow");
    assert!(hl7::read_frame(&mut device).expect("an answer").is_some());

    gateway(group, edge, "upgrade");
    let successor = Successor::of(group, edge);

    // A clone is noticed with the original's next lease.
    wait::until("the new process has renewed its lease twice", || {
        (lease_requests(group, edge) >= 3).then_some(())
    });
    let status = group.operator("cluster status");
    assert!(!status.contains("IDENTITY_SHARED"), "{status}");
    assert!(!status.contains("identity-shared"), "{status}");

    drop(device);
    network.shell(edge, "ip address delete 10.20.0.4/24 dev eth0");
    successor
}

fn lease_requests(group: &EdgeGroup, edge: &str) -> u64 {
    let request = "curl -q --silent --noproxy 127.0.0.1 http://127.0.0.1:7203/metrics";
    let page = String::from_utf8(group.network.shell(edge, request)).expect("text");

    page.lines()
        .filter(|line| line.starts_with("ward_leases_total"))
        .filter_map(|line| line.rsplit_once(' ')?.1.parse::<u64>().ok())
        .sum()
}

fn an_address_that_no_host_has_is_not_healthy(group: &EdgeGroup, member: &str) {
    let faults = [
        ("cluster status", "ADDRESS_UNASSIGNED"),
        ("route list", "has the floating address 10.20.0.4"),
        ("device diagnose mon-1", "systemctl status keepalived"),
    ];

    for (verb, is_fault) in [("add", false), ("delete", true)] {
        group
            .network
            .shell(member, &format!("ip address {verb} 10.20.0.4/24 dev eth0"));
        for (command, fault) in faults {
            wait::until(&format!("`{command}` follows the address"), || {
                (group.operator(command).contains(fault) == is_fault).then_some(())
            });
        }
    }
}

fn assert_ready_without_address(group: &EdgeGroup, member: &str) {
    let status = wait::until("the member is ready", || {
        Some(gateway(group, member, "status")).filter(|status| status.contains(" is ready"))
    });
    assert!(status.contains("\ngroup: edge-1\n"), "{status}");
    assert!(status.contains("10.20.0.4: not on this host"), "{status}");
    assert!(
        !status.contains("ADDRESS_LOST") && !status.contains("NOT APPLIED"),
        "{status}"
    );
}

fn a_route_of_the_file_passes_the_check(group: &EdgeGroup, member: &str) {
    let route = "[[route]]\ndevice = \"mon-1\"\nprotocol = \"hl7\"\nservice = \"other\"\n\
                 listen = \"10.20.0.4:2999\"\n";
    let settings = group.settings(member);
    let copy = format!("{settings}.new");
    fs::write(&copy, fs::read_to_string(settings).expect("a file") + route).expect("a file");
    let mut check = group.network.on(member, WARD);
    let output = check
        .args(["gateway", "--check", "--config", &copy])
        .output();
    let printed = String::from_utf8(output.expect("it can be started").stdout).expect("text");
    assert!(printed.contains("10.20.0.4:2999 can be bound"), "{printed}");
}

/// The worst case: it finds the lease of its newer program, its host has the address, and its
/// settings are those that it understands.
#[test]
#[ignore = "release-check: other versions"]
fn a_member_with_the_program_of_the_second_release_serves_nothing() {
    let Some(released) = builds::find(builds::SECOND) else {
        return;
    };
    let dir = tempfile::tempdir().expect("a temporary folder");
    let Some(mut group) = EdgeGroup::start(WARD.as_ref(), dir.path()) else {
        return skip(TOOLS);
    };
    let member = EDGES[1];
    let settings = group.settings(EDGES[1]);
    for edge in EDGES {
        group
            .network
            .shell(edge, "ip address add 10.20.0.4/24 dev eth0");
    }
    group.wait_for_answer(member);
    let written = fs::read_to_string(&settings).expect("a file");
    fs::write(
        &settings,
        written.replace("\nfloating = ", "\n# floating = "),
    )
    .expect("a file");
    group.spawn(
        member,
        member,
        &released,
        &["gateway", "--config", &settings],
    );
    wait::until("its lease is refused", || {
        group.log(member).contains("VERSION_NEWER").then_some(())
    });
    assert!(!group.is_answered(member, FLOATING, TIMEOUT));
    let page = "curl -q --silent --noproxy 127.0.0.1 -i http://127.0.0.1:7203/ready";
    let ready = String::from_utf8(group.network.shell(member, page)).expect("text");
    assert!(
        ready.starts_with("HTTP/1.1 503"),
        "keepalived would choose it: {ready}"
    );
    group.wait_for_answer(EDGES[0]);
}

/// Runs a verb of `ward gateway` on an edge's host.
fn gateway(group: &EdgeGroup, edge: &str, verb: &str) -> String {
    let line = format!(
        "'{WARD}' gateway {verb} --config '{}'",
        group.settings(edge)
    );
    String::from_utf8(group.network.shell(edge, &line)).expect("text")
}

/// The process that an upgrade has started. Dropping it kills it.
struct Successor(Pid);

impl Successor {
    fn of(group: &EdgeGroup, edge: &str) -> Self {
        let status = gateway(group, edge, "status --output json");
        let status: serde_json::Value = serde_json::from_str(&status).expect("JSON");
        let id = status["process"]
            .as_i64()
            .and_then(|id| i32::try_from(id).ok());
        Self(id.and_then(Pid::from_raw).expect("a process id"))
    }
}

impl Drop for Successor {
    fn drop(&mut self) {
        signal(self.0, Signal::KILL);
    }
}
