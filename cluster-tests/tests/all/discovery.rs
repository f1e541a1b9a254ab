//! Hosts that do not pass Ward: strangers in network namespaces, as the kernel, tshark and nmap see
//! them, and at a route.

#![expect(clippy::unwrap_used, reason = "a test that fails says where")]

use std::collections::BTreeSet;
use std::io::{BufRead, BufReader, Read, Write};
use std::net::{SocketAddr, TcpListener, TcpStream, UdpSocket};
use std::process::{Child, Command, Stdio};
use std::sync::mpsc::{self, Receiver};

use cluster_harness::network::namespaces::Network;
use cluster_harness::process::wait;
use cluster_harness::stack::{Plan, Stack};
use serde_json::{Value, json};
use socket2::{Domain, Socket, Type};
use testkit::skip;

const WARD: &str = env!("CARGO_BIN_EXE_ward-cluster");
const STRANGERS: usize = 200;

/// MAC address, source, and `protocol destination:port`.
type Connection = [String; 3];

#[test]
#[ignore = "ci: real processes"]
fn the_kernel_notes_the_connections_that_tshark_captures() {
    let has = |tool, option| Command::new(tool).arg(option).output().is_ok();
    if !(Network::is_possible() && has("nft", "-v") && has("tshark", "-v") && has("nmap", "-V")) {
        return skip("network namespaces, nftables, tshark and nmap");
    }
    let dir = tempfile::tempdir().unwrap();
    let stack = Plan::new(WARD, dir.path().join("data")).nodes(1).start();
    let network = strangers_behind_a_router();
    let rules = ["discovery", "rules", "--network", "10.7.0.0/24"];
    for (host, mirror) in [("router", &[][..]), ("tap", &["--mirror", "eth0"])] {
        let script = stack.ward(&[&rules[..], mirror].concat()).stdout;
        network.shell(host, &String::from_utf8(script).unwrap());
    }
    let _servers = network.within("server", || {
        [104, 2575].map(|port| TcpListener::bind(("10.8.0.2", port)).unwrap())
    });
    let capture = Capture::start(&network);
    for at in 0..STRANGERS {
        network.within(&format!("s{at}"), || talk(at));
    }
    let captured = capture.take(STRANGERS + STRANGERS / 4);

    // Each of the two sees all; nothing but the source differs.
    for (host, new, sources) in [
        ("tap", 201, json!(["mirror"])),
        ("router", 0, json!(["routed", "mirror"])),
    ] {
        let sets = network.shell(host, "nft -j list table inet ward_discovery");
        assert_eq!(import(&stack, &sets)["new_hosts"], new);
        let hosts = stack.json(&["discovery", "list"]);
        let hosts = hosts
            .as_array()
            .unwrap()
            .iter()
            .filter(|it| it["address"] != PROBE);
        assert!(hosts.clone().all(|it| it["sources"] == sources), "{host}");
        assert_eq!(
            hosts.flat_map(connections).collect::<BTreeSet<_>>(),
            captured
        );
    }

    let [mac, address, _] = captured.first().unwrap();
    stack.json(&["device", "enroll", "pump-1", "--mac", mac]);
    let _telnet = network.within("router", || TcpListener::bind("10.7.0.1:23").unwrap());
    let scan = network.shell("tap", "nmap -n -p 22,23 -oX - 10.7.0.1");
    assert_eq!(import(&stack, &scan)["format"], "nmap");
    assert_eq!(
        host(&stack, "10.7.0.1").unwrap()["open_ports"],
        json!(["tcp/23"])
    );
    assert_eq!(host(&stack, address).unwrap()["device_id"], "pump-1");
    let table = String::from_utf8(stack.ward(&["device", "list"]).stdout).unwrap();
    assert!(table.contains("?10.7.0.1 "), "{table}");
    assert!(!table.contains(&format!("?{address} ")), "{table}");
}

#[test]
#[ignore = "ci: real processes"]
fn a_mirror_port_notes_frames_with_and_without_a_vlan_tag() {
    let has = |tool, option| Command::new(tool).arg(option).output().is_ok();
    if !(Network::is_possible() && has("nft", "-v") && has("python3", "-V")) {
        return skip("network namespaces, nftables and python3");
    }
    let network = Network::new(&[("tap", "10.9.0.2")]);
    let rules = format!(
        "ip link add trunk type veth peer name mirror; ip link set trunk up
         '{WARD}' discovery rules --network 10.7.0.0/24 --mirror mirror | sh"
    );
    network.shell("tap", &rules);
    for (host, tag) in [(1, ""), (2, "81000007")] {
        // Ethernet, IPv4 from 10.7.0.HOST, and UDP to port 69.
        let send = format!(
            "python3 -c 'from socket import *; socket(AF_PACKET, SOCK_RAW).sendto(bytes.fromhex(\"\
             020000000009 02000000000{host} {tag} 0800 \
             4500001c 00010000 40110000 0a07000{host} 0a080001 9c400045 00080000\"), (\"trunk\", 0))'
             nft list set inet ward_discovery mirror4"
        );
        let element = format!("10.7.0.{host} . 10.8.0.1 . udp . 69 . 02:00:00:00:00:0{host}");
        wait::until("the frame is noted", || {
            let set = String::from_utf8(network.shell("tap", &send)).unwrap();
            set.contains(&element).then_some(())
        });
    }
}

#[test]
#[ignore = "ci: real processes"]
fn a_stranger_at_a_route_is_listed_and_traffic_through_ward_is_not() {
    let dir = tempfile::tempdir().unwrap();
    let stack = Plan::new(WARD, dir.path().join("data")).nodes(1).start();
    let server = TcpListener::bind("127.0.0.1:0").unwrap();
    let listen = cluster_harness::process::ports::free_address();
    for line in [
        format!(
            "service add lab --protocol tcp --upstream {} --wait=60",
            server.local_addr().unwrap()
        ),
        format!("route add mon-1 --service lab --listen {listen} --from 127.7.0.1 --wait=60"),
    ] {
        stack.json(&line.split(' ').collect::<Vec<_>>());
    }
    let _device = connect_from("127.7.0.1", listen);
    let _flow = server.accept().unwrap();
    drop(connect_from("127.7.0.9", listen).read(&mut [0]));
    let refused = wait::until("the stranger is listed", || host(&stack, "127.7.0.9"));
    assert_eq!(refused["sources"], json!(["route"]));
    assert_eq!(refused["peers"][0]["refused"], true);

    let line = |to: SocketAddr| {
        let seconds = sys::clock::wall_ms() / 1000;
        let line = json!({"ts": seconds, "id.orig_h": "127.7.0.1", "proto": "tcp",
            "id.resp_h": to.ip(), "id.resp_p": to.port()});
        format!("{line}\n")
    };
    let log = line(listen) + &line("192.0.2.7:443".parse().unwrap());
    let config = stack.dir().join("edge/gateway.toml");
    let as_gateway = [
        "discovery",
        "import",
        "-",
        "--network",
        "127.7.0.0/24",
        "--config",
    ];
    let arguments = [&as_gateway[..], &[config.to_str().unwrap()]].concat();
    let imported = stack.ward_with_input(&arguments, log.as_bytes());
    assert!(imported.status.success(), "{imported:?}");
    let is_matched = |it: &Value| it["confidence"] == "certain";
    let device = wait::until("it is matched", || {
        host(&stack, "127.7.0.1").filter(is_matched)
    });
    assert_eq!(device["device_id"], "mon-1");
    let peers: Vec<_> = connections(&device).map(|[_, _, to]| to).collect();
    assert_eq!(peers, ["tcp 192.0.2.7:443"]);

    let before = stack.json(&["discovery", "list"]);
    let stack = stack.stop().start();
    wait::until("the hosts are stored", || {
        let after = stack
            .ward(&["discovery", "list", "--output", "json"])
            .stdout;
        (serde_json::from_slice::<Value>(&after).ok()? == before).then_some(())
    });
}

/// Sends datagrams until tshark captures.
const PROBE: &str = "10.7.0.3";

/// The switch repeats every frame to every port, so `tap` is at a mirror port.
fn strangers_behind_a_router() -> Network {
    let strangers = (0..STRANGERS).map(|at| (format!("s{at}"), format!("10.7.0.{}", at + 10)));
    let strangers: Vec<_> = strangers.collect();
    let mut hosts = vec![
        ("router", "10.7.0.1"),
        ("tap", "10.7.0.2"),
        ("probe", PROBE),
    ];
    hosts.extend(
        strangers
            .iter()
            .map(|(name, address)| (&**name, &**address)),
    );
    let mut network = Network::new(&hosts);
    network.cable("eth1", &[("router", "10.8.0.1"), ("server", "10.8.0.2")]);
    network.shell("switches", "ip link set lan-eth0 type bridge ageing_time 0");
    network.shell("router", "echo 1 > /proc/sys/net/ipv4/ip_forward");
    network.shell("server", "ip route add default via 10.8.0.1");
    // Without ARP: the kernel's table of neighbours is shared with all other namespaces.
    let mac = network.shell("router", "cat /sys/class/net/eth0/address");
    let mac = String::from_utf8(mac).unwrap();
    for (name, _) in &hosts[2..] {
        let route = format!(
            "ip route add default via 10.7.0.1; ip neigh add 10.7.0.1 dev eth0 lladdr {mac}"
        );
        network.shell(name, &route);
    }
    network
}

/// Each stranger connects once; every fourth also asks for the time.
fn talk(at: usize) {
    let port = [104, 2575, 23][at % 3];
    // Nothing listens at 23, and the others accept none: the attempt is what counts.
    let socket = Socket::new(Domain::IPV4, Type::STREAM, None).unwrap();
    socket.set_linger(Some(std::time::Duration::ZERO)).unwrap();
    drop(socket.connect(&SocketAddr::from(([10, 8, 0, 2], port)).into()));
    if at.is_multiple_of(4) {
        let socket = UdpSocket::bind("0.0.0.0:123").unwrap();
        socket.send_to(b"time", "10.8.0.2:123").unwrap();
    }
}

/// tshark at the mirror port.
struct Capture {
    tshark: Child,
    lines: Receiver<Connection>,
}

impl Capture {
    fn start(network: &Network) -> Self {
        let fields = ["eth.src", "ip.src", "ip.dst", "tcp.dstport", "udp.dstport"];
        let filter = "src net 10.7.0.0/24 and (udp or tcp[tcpflags] == tcp-syn)";
        let mut tshark = network.on("tap", "tshark");
        tshark.args(["-l", "-n", "-i", "eth0", "-f", filter, "-T", "fields"]);
        tshark.args(fields.iter().flat_map(|field| ["-e", field]));
        let mut tshark = tshark
            .stdout(Stdio::piped())
            .stderr(Stdio::null())
            .spawn()
            .unwrap();
        let (sender, lines) = mpsc::channel();
        let output = BufReader::new(tshark.stdout.take().unwrap());
        std::thread::spawn(move || {
            for line in output.lines().map_while(Result::ok) {
                let [mac, from, to, tcp, udp] = line.split('\t').collect::<Vec<_>>()[..] else {
                    continue;
                };
                let protocol = if tcp.is_empty() { "udp" } else { "tcp" };
                let to = format!("{protocol} {to}:{tcp}{udp}");
                drop(sender.send([mac.to_owned(), from.to_owned(), to]));
            }
        });
        let capture = Self { tshark, lines };
        let probe = network.within("probe", || UdpSocket::bind("0.0.0.0:0").unwrap());
        wait::until("tshark captures", || {
            probe.send_to(b"probe", "10.8.0.2:9").unwrap();
            capture.lines.try_recv().ok()
        });
        capture
    }

    fn take(&self, count: usize) -> BTreeSet<Connection> {
        let mut captured = BTreeSet::new();
        wait::until("tshark has all connections", || {
            captured.extend(self.lines.try_iter().filter(|[_, from, _]| from != PROBE));
            (captured.len() >= count).then_some(())
        });
        captured
    }
}

impl Drop for Capture {
    fn drop(&mut self) {
        // Not SIGKILL, after which its dumpcap would go on.
        let pid = rustix::process::Pid::from_child(&self.tshark);
        cluster_harness::process::service::signal(pid, rustix::process::Signal::TERM);
        drop(self.tshark.wait());
    }
}

fn import(stack: &Stack, content: &[u8]) -> Value {
    let output = stack.ward_with_input(&["discovery", "import", "-", "--output", "json"], content);
    assert!(output.status.success(), "{output:?}");
    serde_json::from_slice(&output.stdout).unwrap()
}

fn host(stack: &Stack, address: &str) -> Option<Value> {
    let hosts = stack.json(&["discovery", "list"]);
    hosts
        .as_array()?
        .iter()
        .find(|it| it["address"] == address)
        .cloned()
}

fn connections(host: &Value) -> impl Iterator<Item = Connection> {
    let text = |value: &Value| value.as_str().unwrap().to_owned();
    host["peers"].as_array().unwrap().iter().map(move |peer| {
        let to = format!("{} {}", text(&peer["transport"]), text(&peer["address"]));
        [text(&host["mac"]), text(&host["address"]), to]
    })
}

fn connect_from(source: &str, to: SocketAddr) -> TcpStream {
    let socket = Socket::new(Domain::IPV4, Type::STREAM, None).unwrap();
    socket
        .bind(&SocketAddr::new(source.parse().unwrap(), 0).into())
        .unwrap();
    socket.connect(&to.into()).unwrap();
    let mut stream = TcpStream::from(socket);
    drop(stream.write_all(b"hello"));
    stream
}
