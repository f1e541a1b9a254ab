//! Random segments and connections: the exports decide as `ward segment check` does.

use std::collections::BTreeSet;
use std::ffi::OsStr;
use std::net::{IpAddr, SocketAddr};
use std::process::Command;

use cluster_harness::network::namespaces::Network;
use cluster_harness::process::programs::{python_with, script};
use fastrand::Rng;
use inventory::Field;
use inventory::testing::{Site, stored};
use kms_client::model::ContainLevel;
use segments::aerleon::AuditTraffic;
use segments::{
    Connection, Direction, Plan, Segment, SegmentEntry, Segments, Transport, aerleon, nft,
};
use serde_json::{Value, json};
use socket2::{Domain, Socket, Type};

#[test]
#[ignore = "ci: needs another program"]
fn nftables_decides_ten_thousand_connections_as_the_check_does() {
    if !super::is_possible() {
        return;
    }
    let mut rng = testkit::random::generator();
    let now_ms = sys::clock::wall_ms();
    let plan = random_plan(&mut rng, now_ms);
    let network = router();
    network.shell(
        "router",
        &format!("nft -f - <<'END'\n{}END", nft::script(&plan, now_ms)),
    );
    // Administrators save their rules as nft lists them.
    let reload = "rules=$(nft list ruleset); nft flush ruleset; echo \"$rules\" | nft -f -";
    network.shell("router", reload);
    let connections: Vec<_> = (0..10_000).map(|_| random_connection(&mut rng)).collect();
    network.within("client", || {
        for (connection, port) in connections.iter().zip(FIRST_PORT..) {
            begin(connection, port);
        }
    });
    let passed = testkit::wait::until("the router has had the last one", || {
        let last = "192.0.2.1".parse().unwrap();
        network.within("client", || {
            begin(&connection(last, last, Transport::Udp, 9), 9)
        });
        let listed = network.shell("router", "nft -j list set inet seen passed");
        let listed: Value = serde_json::from_slice(&listed).unwrap();
        let ports = listed["nftables"][1]["set"]["elem"].as_array()?.iter();
        let ports: BTreeSet<_> = ports.map(|port| port.as_u64().unwrap()).collect();
        ports.contains(&9).then_some(ports)
    });
    for (connection, port) in connections.iter().zip(FIRST_PORT..) {
        let expected = [*connection, reversed(connection)]
            .iter()
            .all(|it| passes(&plan, it, now_ms));
        assert_eq!(
            passed.contains(&port.into()),
            expected,
            "{connection:?}\n{plan:#?}"
        );
    }
    assert!((1_000..9_000).contains(&passed.len()), "{}", passed.len());
}

#[test]
#[ignore = "ci: needs another program"]
fn aerleon_writes_rules_for_each_vendor_that_decide_as_the_check_does() {
    let Some(python) = python_with("aerleon") else {
        return testkit::skip("Aerleon (pip install aerleon)");
    };
    let mut rng = testkit::random::generator();
    let mut plan = random_plan(&mut rng, 0);
    check_with_aerleon(&python, &plan, AuditTraffic::Unchanged, &mut rng);

    // Two segments in audit mode, one without IPv6, and names that are reserved or long.
    plan.segments[1].document.value.enforced_ms = 0;
    plan.segments[0].networks.truncate(1);
    plan.segments[0].name = "all".to_owned();
    for rules in &mut plan.segments[1..] {
        rules.name.insert_str(0, "neonatal-critical-");
    }
    for audit in [AuditTraffic::Unchanged, AuditTraffic::Permitted] {
        check_with_aerleon(&python, &plan, audit, &mut rng);
    }
}

fn check_with_aerleon(python: impl AsRef<OsStr>, plan: &Plan, audit: AuditTraffic, rng: &mut Rng) {
    let dir = tempfile::tempdir().unwrap();
    for (name, content) in aerleon::files(plan, audit) {
        let path = dir.path().join(name);
        std::fs::create_dir_all(path.parent().unwrap()).unwrap();
        std::fs::write(path, content.to_string()).unwrap();
    }

    let cases = (0..1_500).map(|_| aerleon_case(plan, audit, random_connection(rng)));
    let cases = Value::from_iter(cases);
    std::fs::write(dir.path().join("cases.json"), cases.to_string()).unwrap();

    let mut check = Command::new(python);
    check.arg(script("aerleon_check.py")).current_dir(&dir);
    let output = check.output().unwrap();
    let errors = String::from_utf8_lossy(&output.stderr);
    assert!(output.status.success(), "{errors}");
}

/// A connection, with what the segment of each end and a firewall with zones must decide.
fn aerleon_case(plan: &Plan, audit: AuditTraffic, connection: Connection) -> Value {
    let ends = [connection, reversed(&connection)];
    let segments = ends.map(|end| plan.segment_of(end.member));
    let names = segments.map(|rules| rules.map(|it| &it.name));
    // After the last temporary entry, since the export has none.
    let passing =
        ends.map(|it| plan.segment_of(it.member).is_none() || passes(plan, &it, u64::MAX));

    let is_decided = ends.iter().zip(segments).any(|(end, rules)| {
        rules.is_some_and(|rules| {
            let is_restricted = rules.filters(end.member) && !rules.contains(end.peer);
            rules.is_enforced() || is_restricted || audit == AuditTraffic::Permitted
        })
    });
    let verdict = if passing.contains(&false) {
        Some(false)
    } else {
        is_decided.then_some(true)
    };
    json!({
        "client": connection.member, "server": connection.peer, "transport": connection.transport,
        "port": connection.port, "segments": names, "passes": passing, "verdict": verdict,
    })
}

/// What the segment of the member decides.
fn passes(plan: &Plan, connection: &Connection, time_ms: u64) -> bool {
    let member = connection.member;
    let rules = plan.segment_of(connection.member);
    !plan.isolated.contains(&member)
        && rules.is_none_or(|it| !it.filters(member) || it.permits(connection, time_ms))
}

fn reversed(connection: &Connection) -> Connection {
    Connection {
        direction: Direction::In,
        member: connection.peer,
        peer: connection.member,
        ..*connection
    }
}

/// Three of five subnets are segments, the last in audit mode. Hosts 1 to 6 of each are devices.
fn random_plan(rng: &mut Rng, now_ms: u64) -> Plan {
    let mut site = Site::new();
    for (subnet, host) in (1..=5).flat_map(|subnet| (1..=6).map(move |host| (subnet, host))) {
        let id = format!("d-{subnet}-{host}");
        let criticality =
            rng.choice(["life-support", "", "diagnostic", "diagnostic", "diagnostic"]);
        let device = site.enroll(&id, &[(Field::Criticality, criticality.unwrap())]);
        device.containment.level = match (subnet, host) {
            (1 | 4, 1) => ContainLevel::Isolate,
            (2 | 3, 1 | 2) => ContainLevel::Restrict,
            _ => ContainLevel::None,
        };
        device.containment.services = Vec::from_iter((host == 1).then(|| "lab".to_owned()));
        for is_ipv6 in [false, true] {
            site.route(&id);
            let (route, _) = site.declared.routes.last_mut().unwrap();
            route.from = vec![address(is_ipv6, subnet, host).to_string()];
            route.listen = SocketAddr::new(address(is_ipv6, rng.u8(1..=5), 7), port(rng));
            route.protocol = rng.choice(["hl7", "udp"]).unwrap().to_owned();
        }
    }
    let segments = (1..=3).map(|subnet| {
        let segment = Segment {
            networks: vec![subnet_of(false, subnet), subnet_of(true, subnet)],
            gateways: vec![
                address(rng.bool(), subnet, 8).to_string(),
                address(rng.bool(), 5, 8).to_string(),
            ],
            enforced_ms: u64::from(subnet < 3),
            entries: (1..=20)
                .map(|number| random_entry(rng, subnet, number, now_ms))
                .collect(),
            included: vec![format!("d-{subnet}-3")],
            ..Segment::default()
        };
        (format!("ward-{subnet}"), stored(segment))
    });
    let segments: Segments = segments.collect();
    let mut plan = Plan::new(&segments, &[].into(), &site.declared).unwrap();

    let pool = "10.20.2.0/28".parse().unwrap();
    let pools = &mut plan.segments[1].left_out_pools;
    pools.insert(pool, "vent-1".to_owned());
    plan
}

fn random_entry(rng: &mut Rng, own: u8, number: u32, now_ms: u64) -> SegmentEntry {
    let is_ipv6 = rng.bool();
    let subnet = rng.u8(1..=5);
    let peers = [
        subnet_of(is_ipv6, subnet),
        address(is_ipv6, subnet, rng.u8(1..=8)).to_string(),
    ];
    let transport = rng.choice(["tcp", "tcp", "udp", "udp", "icmp"]).unwrap();
    // The last has the clients' own ports, which must open nothing in the other direction.
    let ports = [
        vec![],
        vec!["80"],
        vec!["81-82", "84"],
        vec!["80-83", "82-85"],
        vec!["20000-30000"],
    ];
    let ports = rng
        .choice(ports)
        .filter(|_| transport != "icmp")
        .unwrap_or_default();
    SegmentEntry {
        number,
        direction: rng.choice(["out", "in"]).unwrap().to_owned(),
        transport: transport.to_owned(),
        peer: rng.choice(peers).unwrap(),
        ports: ports.into_iter().map(str::to_owned).collect(),
        // The host 7 is no device, so its entry is for nobody.
        devices: (0..rng.u8(..3))
            .map(|_| format!("d-{own}-{}", rng.u8(1..=7)))
            .collect(),
        until_ms: rng.choice([0, 0, 0, 1_000, now_ms + 3_600_000]).unwrap(),
        reason: "\"; flush ruleset; $(reboot)\nEND".to_owned(),
        added_ms: 0,
    }
}

fn random_connection(rng: &mut Rng) -> Connection {
    let is_ipv6 = rng.bool();
    let [client, server] = [(); 2].map(|()| address(is_ipv6, rng.u8(1..=5), rng.u8(1..=9)));
    let transport = rng.choice([Transport::Tcp, Transport::Udp]).unwrap();
    connection(client, server, transport, port(rng))
}

fn connection(member: IpAddr, peer: IpAddr, transport: Transport, port: u16) -> Connection {
    Connection {
        direction: Direction::Out,
        transport,
        member,
        peer,
        port,
    }
}

fn address(is_ipv6: bool, subnet: u8, host: u8) -> IpAddr {
    if is_ipv6 {
        return [0xfd00, subnet.into(), 0, 0, 0, 0, 0, u16::from(host)].into();
    }
    [10, 20, subnet, host].into()
}

fn subnet_of(is_ipv6: bool, subnet: u8) -> String {
    format!(
        "{}/{}",
        address(is_ipv6, subnet, 0),
        if is_ipv6 { 64 } else { 24 }
    )
}

fn port(rng: &mut Rng) -> u16 {
    rng.u16(80..=86)
}

/// The client sends from any address. The router notes the source ports of what it lets pass.
fn router() -> Network {
    let mut network = Network::new(&[("client", "10.7.0.2"), ("router", "10.7.0.1")]);
    network.cable("eth1", &[("router", "10.8.0.1")]);
    network.shell(
        "router",
        "cd /proc/sys/net
         echo 1 | tee ipv4/ip_forward ipv6/conf/all/forwarding
         echo 0 | tee ipv4/conf/*/rp_filter
         ip link set eth0 address 02:00:00:00:00:01
         ip link set eth1 arp off
         ip route add default dev eth1; ip -6 route add default dev eth1
         nft 'table inet seen { set passed { type inet_service; size 65535; flags dynamic; }
             chain out { type filter hook postrouting priority 0;
                 iifname eth0 meta l4proto { tcp, udp } add @passed { th sport }; }; }'",
    );
    network.shell(
        "client",
        "for router in 10.7.0.1 fe80::1; do
             ip neigh add $router dev eth0 lladdr 02:00:00:00:00:01
         done
         ip route add default via 10.7.0.1; ip -6 route add default via fe80::1 dev eth0",
    );
    network
}

/// Sends the first packet.
fn begin(connection: &Connection, source_port: u16) {
    let server = SocketAddr::new(connection.peer, connection.port);
    let is_tcp = connection.transport == Transport::Tcp;
    let kind = if is_tcp { Type::STREAM } else { Type::DGRAM };
    let socket = Socket::new(Domain::for_address(server), kind, None).unwrap();
    socket.set_nonblocking(true).unwrap();
    socket.set_ip_transparent_v4(true).unwrap();
    socket
        .bind(&SocketAddr::new(connection.member, source_port).into())
        .unwrap();
    if is_tcp {
        drop(socket.connect(&server.into()));
    } else {
        socket.send_to(b"x", &server.into()).unwrap();
    }
}

const FIRST_PORT: u16 = 20_000;
