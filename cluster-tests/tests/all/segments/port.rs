//! A monitor behind a box, from the audit of its port to its isolation. All of Ward runs on the
//! box, and the central station is in the monitor's subnet.
//!
//! ```text
//!  mon-1 ── eth1 [ box ] eth0 ── station
//! ```

use std::net::{TcpStream, UdpSocket};
use std::path::PathBuf;
use std::process::{Command, Output};

use cluster_harness::network::namespaces::Network;
use cluster_harness::process::programs::KillOnDrop;
use cluster_harness::process::tool::{Tool, path_text};
use cluster_harness::stack::{Plan, Stack};
use serde_json::Value;
use testkit::wait::until;

use super::router::{ANSWER_WAIT, NO_ANSWER_WAIT, assert_refused, connect, echo, exchanges};

const WARD: &str = env!("CARGO_BIN_EXE_ward-cluster");

#[test]
#[ignore = "ci: real processes"]
fn a_box_audits_its_port_enforces_the_segment_within_the_subnet_and_isolates() {
    if !super::is_possible() {
        return;
    }
    let mut network = Network::new(&[("box", "10.20.0.2"), ("station", "10.20.0.9")]);
    network.cable("eth1", &[("box", "192.0.2.1"), ("mon-1", "10.20.0.11")]);
    network.shell(
        "box",
        "ip address flush dev eth0; ip address flush dev eth1
         ip link add br0 address 02:00:00:00:00:02 type bridge; ip link set eth0 master br0
         ip address add 10.20.0.2/24 dev br0; ip link set br0 up",
    );
    for (host, address) in [("station", ALARMS), ("station", SHARE), ("box", LAB)] {
        network.within(host, || echo(address));
    }
    network.within("box", || echo(OWN));
    let dir = tempfile::tempdir().unwrap();
    network.within("box", || {
        let ward = Ward {
            network: &network,
            stack: Plan::new(WARD, dir.path().join("data")).nodes(1).start(),
            home: dir.path().join("box"),
        };
        ward.enroll_gateway();
        ward.add_route_before_first_start();
        let gateway = ward.start_gateway();
        let follower = ward.follow();
        ward.declare();
        let [mut alarms, mut share] = ward.audit();
        ward.fetch_directly();
        ward.enforce();
        ward.wait_for_direct_peers(&[ALARMS]);
        assert!(!exchanges(&mut share, NO_ANSWER_WAIT), "an open one stops");
        assert!(exchanges(&mut alarms, ANSWER_WAIT) && ward.reaches(ROUTE));

        drop(follower);
        let order = ward.json("device contain mon-1 --level isolate --yes");
        assert_eq!(order["complete"], false, "nothing has loaded it");
        assert!(exchanges(&mut alarms, ANSWER_WAIT));
        assert!(ward.reaches(OWN));
        assert!(
            ward.printed("device list")
                .contains("isolated, unconfirmed")
        );
        let follower = ward.follow();
        ward.json("device contain mon-1 --level isolate --yes --wait=60");
        until("the box has confirmed the isolation", || {
            let shown = ward.printed("device show mon-1");
            let is_confirmed = shown.contains("drops all its traffic");
            assert!(!(is_confirmed && shown.contains("block it in")), "{shown}");
            is_confirmed.then_some(())
        });
        assert!(!exchanges(&mut alarms, NO_ANSWER_WAIT));
        assert!(connect(&network, "mon-1", OWN, NO_ANSWER_WAIT).is_none());
        assert!(ward.passes_udp(68, 67) && !ward.passes_udp(69, 69));

        // As at a boot without the cluster.
        drop((gateway, follower));
        let saved = path_text(&ward.home.join("rules.port.nft"));
        network.shell("box", "nft delete table bridge ward-port");
        assert!(connect(&network, "mon-1", ALARMS, NO_ANSWER_WAIT).is_none());
        network.shell(
            "box",
            "for port in eth0 eth1; do tc qdisc del dev $port clsact; done",
        );
        assert!(ward.reaches(ALARMS));
        network.shell("box", &format!("nft -f {saved}"));
        assert!(connect(&network, "mon-1", ALARMS, NO_ANSWER_WAIT).is_none());

        let backstop = path_text(&ward.home.join("rules.port.sh"));
        network.shell("box", &format!("sh {backstop}; nft flush ruleset"));
        assert!(connect(&network, "mon-1", ALARMS, NO_ANSWER_WAIT).is_none());
    });
}

struct Ward<'a> {
    network: &'a Network,
    stack: Stack,
    home: PathBuf,
}

impl Ward<'_> {
    fn enroll_gateway(&self) {
        let tool = Tool {
            program: WARD.into(),
            operator: self.stack.dir().to_owned(),
        };
        tool.enroll(
            &["box-1", "--role", "edge", "--group", "bed-1"],
            &["--role", "edge", "--out", &path_text(&self.home)],
        );
        let [own, other] = [self.config(), self.stack.dir().join("edge/gateway.toml")]
            .map(|path| std::fs::read_to_string(path).unwrap());
        let core_and_collector = &other[other.find("[[core]]").unwrap()..];
        let text = format!(
            "{own}\n{core_and_collector}\n[bounds]\nlisten = ['10.20.0.9']\nports = ['2575']\n\
             [inline]\nbridge = 'br0'\ndevice_port = 'eth1'\n"
        );
        std::fs::write(self.config(), text).unwrap();
    }

    /// Nothing shows yet that the edge is a box, so the route gets no profile.
    fn add_route_before_first_start(&self) {
        self.json(&format!(
            "service add lab --protocol tcp --upstream {LAB} --wait=60"
        ));
        let added = self.printed(&format!("{ADD_ROUTE} {ROUTE} --wait=1"));
        assert!(added.contains("is added"), "{added}");
        assert!(!added.contains("inline"), "{added}");
    }

    fn start_gateway(&self) -> KillOnDrop {
        let mut gateway = Command::new(WARD);
        KillOnDrop::start(gateway.args(["gateway", "--config"]).arg(self.config()))
    }

    fn follow(&self) -> KillOnDrop {
        let mut follow = Command::new(WARD);
        follow.args(["gateway", "firewall-rules", "--follow", "--config"]);
        follow.arg(self.config()).arg("--out");
        KillOnDrop::start(follow.arg(self.home.join("rules.sh")))
    }

    fn declare(&self) {
        let add = format!("{ADD_ROUTE} {ROUTE} --wait=60");
        until("the route is in force, with the profile of boxes", || {
            let shown = self.printed(&add);
            assert!(!shown.contains("differs"), "{shown}");
            (shown.contains("profile inline") && shown.contains("in force at box-1")).then_some(())
        });
        assert_eq!(self.json(&add)["result"], "unchanged");
        assert_refused(&self.run(&format!("{add} --profile tls")), "differs");
        self.json("device edit mon-1 --criticality life-support");
        self.json("segment add icu --network 10.20.0.0/24");
        self.wait_for_mode("audit");
        assert_refused(&self.run(ENFORCE), "has seen no traffic of mon-1");
    }

    fn audit(&self) -> [TcpStream; 2] {
        let open = |address| connect(self.network, "mon-1", address, ANSWER_WAIT).unwrap();
        assert!(self.reaches(ROUTE));
        // The station's multicast listener report reaches the port, and is no flow of the monitor.
        let _listener = self.network.within("station", || {
            let socket = UdpSocket::bind("[::]:0").unwrap();
            let group = "ff02::fb".parse().unwrap();
            socket.join_multicast_v6(&group, 0).unwrap();
            socket
        });
        until("the last metre is a cable", || {
            let device = self.json("device show mon-1");
            (device["observed"]["last_metre"] == "cable").then_some(())
        });
        let streams = [ALARMS, SHARE].map(open);
        let ports = until("both connections are listed", || {
            Some(self.blocked_ports()).filter(|it| it.contains(&445) && it.contains(&24105))
        });
        assert_eq!(ports, [445, 24105], "{}", self.check());
        self.json(&format!(
            "segment allow icu out tcp {ALARMS} --device mon-1 --reason alarms"
        ));
        assert_eq!(self.blocked_ports(), [445]);
        let checked = self.printed("segment check icu");
        assert!(checked.contains("--box with one of: bed-1"), "{checked}");
        let device = self.json("device show mon-1");
        assert_eq!(device["observed"]["protection"], "past_ward");
        let order = self.json("device contain mon-1 --level isolate --yes --wait=60");
        let firewall = order["firewall"].to_string();
        assert!(firewall.contains("other traffic passes box-1"), "{order}");
        assert!(self.reaches(SHARE));
        self.json("device release mon-1");
        streams
    }

    /// The station scans the monitor, broadcasts and is flooded to it. Then it reads from it.
    fn fetch_directly(&self) {
        for address in [SCANNED, SERIAL] {
            self.network.within("mon-1", || echo(address));
        }
        let open = |address| connect(self.network, "station", address, ANSWER_WAIT);
        assert!(open(SCANNED).is_some() && open("10.20.0.11:23").is_none());

        let absent = "ip neighbour add 10.20.0.12 lladdr 02:00:00:00:00:12 dev eth0";
        self.network.shell("station", absent);
        self.network.within("station", || {
            let socket = UdpSocket::bind("0.0.0.0:0").unwrap();
            socket.set_broadcast(true).unwrap();
            for address in ["10.20.0.255:5000", "10.20.0.12:5001", "10.20.0.11:5002"] {
                socket.send_to(b"x", address).unwrap();
            }
        });

        assert!(exchanges(&mut open(SERIAL).unwrap(), ANSWER_WAIT));
        self.wait_for_direct_peers(&[ALARMS, SHARE, "port 4001", "port 5002"]);
    }

    fn wait_for_direct_peers(&self, expected: &[&str]) {
        let name = |peer: &Value| match peer["device_port"].as_u64() {
            Some(port) => format!("port {port}"),
            None => peer["peer"].as_str().unwrap().to_owned(),
        };

        until("exactly these peers are past Ward", || {
            let device = self.json("device show mon-1");
            let peers = device["observed"]["conversations"].as_array()?.iter();
            let direct = peers.filter(|peer| peer["protection"] == "past_ward");
            let mut names: Vec<_> = direct.map(name).collect();
            names.sort();
            (names == expected).then_some(())
        });
    }

    fn enforce(&self) {
        assert_refused(&self.run("segment enforce icu --box bed-1"), "0 days of 14");
        assert_refused(&self.run(ENFORCE), "(mon-1)");
        assert_refused(&self.run("segment enforce icu --box box-1"), "--box bed-1");
        self.json(&format!("{ENFORCE} --include mon-1"));
        self.wait_for_mode("enforce");
        assert_eq!(self.json("segment show icu")["boxes"][0], "bed-1");
        assert_refused(&self.run("segment disallow icu 1"), "life support");
        assert_refused(&self.run("segment remove icu"), "enforced at bed-1");
    }

    /// Null while no box reports.
    fn check(&self) -> Value {
        let output = self.run("--output json segment check icu --box bed-1");
        serde_json::from_slice(&output.stdout).unwrap_or_default()
    }

    fn wait_for_mode(&self, mode: &str) {
        until(mode, || {
            (self.check()["modes"]["box-1"] == mode).then_some(())
        });
    }

    fn blocked_ports(&self) -> Vec<u64> {
        let check = self.check();
        let flows = check["blocked"].as_array().into_iter().flatten();
        let mut ports: Vec<_> = flows.filter_map(|flow| flow["port"].as_u64()).collect();
        ports.sort_unstable();
        ports
    }

    fn reaches(&self, address: &str) -> bool {
        let stream = connect(self.network, "mon-1", address, ANSWER_WAIT);
        stream.is_some_and(|mut it| exchanges(&mut it, ANSWER_WAIT))
    }

    /// From this port of the monitor to that one of the station, which needs ARP too.
    fn passes_udp(&self, from: u16, to: u16) -> bool {
        self.network.shell("mon-1", "ip neighbour flush all");
        let [sender, receiver] = [("mon-1", from), ("station", to)].map(|(host, port)| {
            let bind = || UdpSocket::bind(("0.0.0.0", port)).unwrap();
            self.network.within(host, bind)
        });
        sender.send_to(b"x", ("10.20.0.9", to)).unwrap();
        receiver.set_read_timeout(Some(NO_ANSWER_WAIT)).unwrap();
        receiver.recv(&mut [0]).is_ok()
    }

    fn config(&self) -> PathBuf {
        self.home.join("gateway.toml")
    }

    fn run(&self, line: &str) -> Output {
        self.stack.ward(&line.split(' ').collect::<Vec<_>>())
    }

    fn printed(&self, line: &str) -> String {
        let output = self.run(line);
        String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned()
    }

    fn json(&self, line: &str) -> Value {
        self.stack.json(&line.split(' ').collect::<Vec<_>>())
    }
}

const ADD_ROUTE: &str = "route add mon-1 --edge bed-1 --service lab --from 10.20.0.0/24 --listen";
const ENFORCE: &str = "segment enforce icu --box bed-1 --anyway";
const ALARMS: &str = "10.20.0.9:24105";
const SHARE: &str = "10.20.0.9:445";
const ROUTE: &str = "10.20.0.9:2575";
const SERIAL: &str = "10.20.0.11:4001";
const SCANNED: &str = "10.20.0.11:80";
const OWN: &str = "10.20.0.2:22";
const LAB: &str = "127.0.0.1:2575";
