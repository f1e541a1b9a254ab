//! What a server sends to a device goes through the tunnel or nowhere, although both gateways'
//! hosts could forward it. Each of them counts what arrives from the other in plain text.

use std::io::{ErrorKind, Read, Write};
use std::net::{SocketAddr, TcpListener, TcpStream, UdpSocket};
use std::time::Duration;

use cluster_harness::process::wait;

use super::{ANSWER_TIMEOUT, Family, Lab};

/// mon-1 has a TCP and a UDP route to port 2575. mon-2 has none, and is in the core's `from`.
struct Site {
    lab: Lab,
    device: UdpSocket,
    server: UdpSocket,
    /// Of the server too.
    other_port: UdpSocket,
}

impl Site {
    fn start(mut lab: Lab) -> Self {
        lab.configure();
        for (id, table, more) in [
            ("edge", "[[route]]", "answer_ports = [4001]\n"),
            ("core", "[[service]]", ""),
        ] {
            let text = std::fs::read_to_string(lab.config(id)).expect("a file");
            let first = text.split(table).nth(1).expect("an entry");
            let udp = first.replace("tcp", "udp").replace("lab", "vitals");
            let text = format!("{text}{table}{udp}{more}max_delay_ms = 0\n");
            std::fs::write(lab.config(id), text).expect("a file");
        }

        for (host, other) in [("edge", 2), ("core", 1)] {
            let other = lab.family.ip(2, other);
            let strict = "echo 1 > /proc/sys/net/ipv4/conf/all/rp_filter";
            lab.sh(
                host,
                &format!("ip route add default via {other}; {strict}; {COUNT}"),
            );
        }
        lab.sh("edge", &lab.rules("edge", &[]));
        lab.start("edge");
        lab.follow("core");
        lab.start("core");

        Self {
            device: socket(&lab, "mon-1", (1, 2), 4_100),
            server: socket(&lab, "server", (3, 7), 2_575),
            other_port: socket(&lab, "server", (3, 7), 5_000),
            lab,
        }
    }

    /// Kills the process that was started last.
    fn kill_last(&mut self) {
        let mut process = self.lab.running.pop().expect("a process");
        process.kill().expect("our own child");
        process.wait().expect("our own child");
    }

    /// Whether plain text has reached this host from the other since the last call.
    fn has_plain_text(&self, host: &str) -> bool {
        let counter = self.lab.sh(host, "nft reset counter inet test plain");
        !counter.contains("packets 0 ")
    }

    fn answers_arrive(&self) {
        let listening = socket(&self.lab, "mon-1", (1, 2), 4_001);
        for sender in [&self.server, &self.other_port] {
            for receiver in [&self.device, &listening] {
                assert_eq!(pass(sender, receiver), address(&self.server));
            }
        }
        assert!(!self.has_plain_text("edge"));
    }

    #[track_caller]
    fn answers_are_dropped(&self) {
        let unknown = socket(&self.lab, "mon-1", (1, 2), 4_002);
        send(&self.server, &unknown);
        send(&self.server, &self.device);
        send(&self.other_port, &self.device);
        assert!(!self.has_plain_text("edge"));

        // Time service and the server's other TCP ports are no part of a route.
        let clock = socket(&self.lab, "server", (3, 7), 123);
        clock.send_to(b"time", address(&unknown)).expect("a route");
        wait::until("the time arrives", || unknown.recv(&mut [0; 4]).ok());
        self.connect(0);
        assert!(self.has_plain_text("edge"));
        self.wait_for_closed_connections();
    }

    fn wait_for_closed_connections(&self) {
        wait::until("nothing more passes", || {
            (!self.has_plain_text("edge")).then_some(())
        });
    }

    fn unrouted_datagrams_pass(&self) {
        let neighbour = socket(&self.lab, "mon-2", (1, 3), 4_100);
        let agent = socket(&self.lab, "mon-1", (1, 2), 161);
        pass(&neighbour, &self.server);
        pass(&self.server, &neighbour);
        pass(&self.other_port, &agent);
        assert!(self.has_plain_text("edge") && self.has_plain_text("core"));
    }

    /// The device's and the server's end of a connection.
    fn connect(&self, port: u16) -> (TcpStream, TcpStream) {
        let network = &self.lab.network;
        let server = self.lab.family.with_port(3, 7, port);
        let listener = network
            .within("server", || TcpListener::bind(&server))
            .expect("a port");
        let server = listener.local_addr().expect("it is bound");
        listener.set_nonblocking(true).expect("a socket");

        let device = network.within("mon-1", || {
            TcpStream::connect_timeout(&server, ANSWER_TIMEOUT)
        });
        let device = device.expect("a connection");
        let (accepted, _) = wait::until("the server is reached", || listener.accept().ok());
        accepted
            .set_read_timeout(Some(ANSWER_TIMEOUT))
            .expect("a socket");
        (device, accepted)
    }

    /// Kills the core so that the server does not notice.
    fn segments_of_a_lost_connection_are_reset(&mut self) {
        let (_device, mut server) = self.connect(2_575);
        let deaf = "table inet deaf { chain one { type filter hook input priority 0; drop; }; }";
        self.lab.sh("server", &format!("nft '{deaf}'"));
        self.kill_last();
        self.lab.sh("server", "nft flush ruleset");

        server.write_all(b"result").expect("it is open");
        let error = server.read(&mut [0]).expect_err("it is reset");
        assert_eq!(error.kind(), ErrorKind::ConnectionReset);
        assert!(!self.has_plain_text("edge"));
    }

    /// A datagram as of a session that has just ended, for which the server makes an ICMP error.
    fn errors_are_dropped(&self) {
        let refuse = "table inet closed { chain one { type filter hook input priority 0; \
                      udp dport 2575 counter reject; }; }";
        let device = self.lab.family.ip(1, 2);
        let ip = if device.contains(':') { "ip6" } else { "ip" };
        let as_device = format!(
            "table inet late {{ chain one {{ type filter hook postrouting priority 0; \
             udp dport 2575 {ip} saddr set {device}; }}; }}"
        );
        self.lab.sh("server", &format!("nft '{refuse}'"));
        self.lab.sh("core", &format!("nft '{as_device}'"));

        send(&socket(&self.lab, "core", (3, 1), 4_100), &self.server);
        let refused = self.lab.sh("server", "nft list ruleset; nft flush ruleset");
        assert!(!refused.contains("packets 0 "), "{refused}");
        assert!(!self.has_plain_text("edge"));
        self.lab.sh("core", "nft delete table inet late");
    }

    fn wait_for_text(&self, file: &str, text: &str) {
        wait::until(text, || {
            let file = std::fs::read_to_string(self.lab.home("core").join(file)).ok()?;
            file.contains(text).then_some(())
        });
    }
}

pub(super) fn socket(lab: &Lab, host: &str, (network, number): (u8, u8), port: u16) -> UdpSocket {
    let address = lab.family.with_port(network, number, port);
    let socket = lab
        .network
        .within(host, || UdpSocket::bind(&address))
        .expect("a port");
    socket
        .set_read_timeout(Some(Duration::from_millis(100)))
        .expect("a socket");
    socket
}

pub(super) fn address(socket: &UdpSocket) -> SocketAddr {
    socket.local_addr().expect("it is bound")
}

/// Sends a short datagram, and one in fragments.
pub(super) fn send(sender: &UdpSocket, receiver: &UdpSocket) {
    for length in LENGTHS {
        sender
            .send_to(&vec![7; length], address(receiver))
            .expect("a route");
    }
}

/// Sends each of the two until it arrives. Returns the source that the receiver sees.
pub(super) fn pass(sender: &UdpSocket, receiver: &UdpSocket) -> SocketAddr {
    let what = format!("{} reaches {}", address(sender), address(receiver));
    let unique = format!("{:?}", sys::clock::boottime());

    let [_, source] = LENGTHS.map(|length| {
        let sent = format!("{unique:length$}").into_bytes();
        let mut buffer = vec![0; 65_536];
        wait::until(&what, || {
            sender.send_to(&sent, address(receiver)).expect("a route");
            loop {
                let (count, source) = receiver.recv_from(&mut buffer).ok()?;
                if buffer[..count] == sent {
                    return Some(source);
                }
            }
        })
    });
    source
}

fn through_the_tunnel_or_nowhere(family: Family) {
    let Some(mut site) = Lab::new(family).map(Site::start) else {
        return;
    };
    let saved = site.lab.home("core").join("nftables.conf");
    let saved = saved.display();
    let save = format!("(echo flush ruleset; nft list ruleset) > '{saved}'");
    let load_saved = format!("nft -f '{saved}'");
    site.lab.sh("core", &save);

    assert_eq!(pass(&site.device, &site.server), address(&site.device));
    site.wait_for_text("boot.sh", " . 4001");
    site.wait_for_text("boot.sh", " . 4100");
    site.answers_arrive();
    site.unrouted_datagrams_pass();
    answers_arrive_despite_the_marks_of_another_program(&site);

    site.lab.sh("core", &load_saved);
    site.wait_for_text("state/firewall-gaps.json", "nftables");
    answers_arrive_after_a_restart_of_the_edge(&mut site);

    site.segments_of_a_lost_connection_are_reset();
    site.answers_are_dropped();
    site.errors_are_dropped();

    // The device sends nothing in between.
    site.lab.start("core");
    site.answers_arrive();
    site.wait_for_text("log", &family.with_port(1, 2, 4_002));

    site.kill_last();
    site.kill_last();
    let boot = format!("sh '{}'", site.lab.home("core").join("boot.sh").display());
    for change in [
        "nft delete table inet ward_core",
        "nft flush ruleset",
        &load_saved,
        &boot,
    ] {
        site.lab.sh("core", change);
        site.answers_are_dropped();
        site.errors_are_dropped();
    }

    site.lab.sh("core", "nft reset counter inet test plain");
    site.lab.sh("edge", &format!("nft flush ruleset; {COUNT}"));
    send(&site.device, &site.server);
    site.lab.send("mon-1", "result", Duration::from_secs(1));
    assert!(!site.has_plain_text("core"));

    a_direct_flow_of_a_used_address_is_answered(&site);
    only_a_prune_lets_a_removed_service_pass(&mut site);
    the_marks_of_another_program_are_reported(&site);
}

fn answers_arrive_despite_the_marks_of_another_program(site: &Site) {
    site.lab.sh(
        "core",
        "echo 0 > /proc/sys/net/ipv4/ip_early_demux
         nft 'table inet other { chain marks { type filter hook prerouting priority 0
              meta mark set 0; }; }'",
    );
    site.answers_arrive();
    site.lab.sh(
        "core",
        "nft delete table inet other; echo 1 > /proc/sys/net/ipv4/ip_early_demux",
    );
}

/// The device sends nothing in between.
fn answers_arrive_after_a_restart_of_the_edge(site: &mut Site) {
    site.wait_for_text("../edge/state/udp-sessions.json", ":4100");

    let position = site.lab.running.len() - 3;
    site.lab.running[position..].rotate_left(1);
    site.kill_last();
    site.lab.start("edge");
    site.lab.running[position..].rotate_right(1);

    site.answers_arrive();
}

fn the_marks_of_another_program_are_reported(site: &Site) {
    site.wait_for_text("state/firewall.json", r#""policies":[""#);
    site.lab.sh(
        "core",
        "nft 'table inet other { chain marks { type filter hook prerouting priority 0
              meta mark set 7; }; }'",
    );
    pass(&site.server, &site.device);

    // Otherwise the next check is some minutes away.
    site.lab.sh("core", "nft delete table inet ward_core");
    site.wait_for_text("state/firewall.json", r#""policies":[]"#);
}

/// As for a host without a route that has got the address of mon-1.
fn a_direct_flow_of_a_used_address_is_answered(site: &Site) {
    let policies = site.lab.sh("edge", "ip xfrm policy; ip xfrm policy flush");
    assert!(
        policies.contains("tcp dport 0"),
        "for fragments: {policies}"
    );

    let successor = socket(&site.lab, "mon-1", (1, 2), 4_200);
    pass(&successor, &site.server);
    pass(&site.server, &successor);
    assert!(site.has_plain_text("edge"));
}

fn only_a_prune_lets_a_removed_service_pass(site: &mut Site) {
    let config = site.lab.config("core");
    let text = std::fs::read_to_string(&config).expect("a file");
    let (without_udp, _) = text.rsplit_once("[[service]]").expect("a service");
    std::fs::write(config, without_udp).expect("a file");

    std::fs::remove_file(site.lab.home("core").join("boot.sh")).expect("a file");
    site.lab
        .sh("core", "nft flush ruleset; ip xfrm policy flush");
    site.lab.follow("core");
    site.answers_are_dropped();

    site.lab.manage("core", "firewall-rules --prune");
    assert_eq!(
        pass(&site.other_port, &site.device),
        address(&site.other_port)
    );
    pass(&site.server, &site.device);
    assert!(
        !site
            .lab
            .sh("core", "ip xfrm policy")
            .contains("proto udp \n")
    );
}

#[test]
#[ignore = "ci: real processes"]
fn answers_go_through_the_tunnel_or_nowhere() {
    through_the_tunnel_or_nowhere(Family::V4);
}

#[test]
#[ignore = "ci: real processes"]
fn answers_of_ipv6_go_through_the_tunnel_or_nowhere() {
    through_the_tunnel_or_nowhere(Family::V6);
}

const LENGTHS: [usize; 2] = [32, 4_000];

/// Counts what comes over the backbone and is for another host.
pub(super) const COUNT: &str = "nft 'table inet test { counter plain { }; chain one { \
    type filter hook prerouting priority raw; \
    iifname backbone fib daddr type unicast counter name plain; }; }'";
