//! A ward behind a Linux router, from the first observation to an isolated device. Ward runs on the
//! router, so that it needs no addresses but those of loopback.

use std::io::{Read, Write};
use std::net::{SocketAddr, TcpListener, TcpStream, UdpSocket};
use std::process::{Command, Output};
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use cluster_harness::network::namespaces::Network;
use cluster_harness::process::programs::KillOnDrop;
use cluster_harness::process::tool::{Tool, path_text};
use cluster_harness::stack::{Plan, Stack};
use serde_json::{Value, json};
use testkit::wait::until;

const WARD: &str = env!("CARGO_BIN_EXE_ward-cluster");

#[test]
#[ignore = "ci: real processes"]
fn a_ward_is_observed_enforced_and_a_device_isolated_while_its_neighbour_goes_on() {
    if !super::is_possible() {
        return;
    }
    let lan = [
        ("router", "10.20.0.1"),
        ("pump-1", "10.20.0.11"),
        ("pump-2", "10.20.0.12"),
        ("vent-1", "10.20.0.13"),
    ];
    let mut network = Network::new(&lan);
    network.cable("eth1", &[("router", "10.8.0.254"), ("server", "10.8.0.1")]);
    network.shell("router", "echo 1 > /proc/sys/net/ipv4/ip_forward");
    network.shell("server", "ip route add default via 10.8.0.254");
    for (host, _) in &lan[1..] {
        network.shell(host, "ip route add default via 10.20.0.1");
    }
    for (host, address) in [
        ("server", LIBRARY),
        ("server", SHARE),
        ("pump-1", TELNET),
        ("router", "127.0.0.1:2575"),
    ] {
        network.within(host, || echo(address));
    }
    let dir = tempfile::tempdir().unwrap();
    network.within("router", || {
        let stack = Plan::new(WARD, dir.path().join("data")).nodes(1).start();
        let ward = Ward {
            network: &network,
            stack,
        };
        // It is older than the kernel's tracking, and its server speaks first afterwards.
        let listener = network.within("server", || TcpListener::bind("10.8.0.1:444").unwrap());
        let mut old = ward.connect("pump-2", "10.8.0.1:444").unwrap();
        let mut server = listener.accept().unwrap().0;
        ward.declare();
        ward.observe();
        let _follower = ward.follow(&path_text(&dir.path().join("router")));
        server.write_all(b"x").unwrap();
        old.read_exact(&mut [0]).unwrap();
        ward.enforce();
        old.write_all(b"y").unwrap();
        server.set_read_timeout(Some(ANSWER_WAIT)).unwrap();
        server.read_exact(&mut [0]).unwrap();
        ward.isolate();
        ward.restrict();
        ward.isolate_in_part();
        ward.change_addresses();
        ward.change_around_a_restriction();
        ward.stack.stop();
        network.shell("router", "nft flush ruleset");
        until("the rules are back without the cluster", || {
            let rules = network.shell("router", "nft list ruleset");
            String::from_utf8(rules)
                .unwrap()
                .contains("entry 1")
                .then_some(())
        });
    });
}

struct Ward<'a> {
    network: &'a Network,
    stack: Stack,
}

impl Ward<'_> {
    fn declare(&self) {
        self.json("service add lab --protocol tcp --upstream 127.0.0.1:2575 --wait=60");
        for (id, host, criticality) in [
            ("pump-1", 11, "diagnostic"),
            ("pump-2", 12, "diagnostic"),
            ("vent-1", 13, "life-support"),
        ] {
            self.json(&format!(
                "route add {id} --service lab --listen {GATEWAY} --from 10.20.0.{host} --wait=60"
            ));
            self.json(&format!(
                "device edit {id} --criticality {criticality} --contact 4711"
            ));
        }
        self.json("segment add icu --network 10.20.0.0/24");
        assert_refused(
            &self.run("segment enforce icu --anyway"),
            "A gateway listens at 10.20.0.1",
        );
        self.json("segment edit icu --gateway 10.20.0.1");
        assert_refused(&self.run("segment enforce icu"), "No sensor has seen");
        assert_refused(
            &self.run("segment add ct --network 10.20.0.128/25"),
            "overlap",
        );
        for (entry, why) in [
            ("out tcp 0.0.0.0/0", "every address"),
            ("out tcp 10.8.0.1:443 --for 1h", "life support (vent-1)"),
            ("out tcp fd00::1", "version of IP"),
            ("in tcp 10.8.0.1 --device pump-9", "no device in service"),
        ] {
            assert_refused(
                &self.run(&format!("segment allow icu {entry} --reason x")),
                why,
            );
        }
    }

    fn observe(&self) {
        let rules = self.run("discovery rules --network 10.20.0.0/24").stdout;
        self.network
            .shell("router", &String::from_utf8(rules).unwrap());
        for (host, address) in [
            ("pump-1", SHARE),
            ("pump-2", LIBRARY),
            ("vent-1", LIBRARY),
            ("server", TELNET),
        ] {
            assert!(self.reaches(host, address), "{host} {address}");
        }
        // No port of this exchange says who the client is.
        let [client, server] =
            [("pump-1", "0.0.0.0:3000"), ("server", "0.0.0.0:2000")].map(|(host, address)| {
                self.network
                    .within(host, || UdpSocket::bind(address).unwrap())
            });
        client.send_to(b"?", "10.8.0.1:2000").unwrap();
        server
            .send_to(b"!", server.recv_from(&mut [0]).unwrap().1)
            .unwrap();
        client.recv(&mut [0]).unwrap();
        let expected = [
            "out tcp 10.8.0.1 443 [pump-2,vent-1] [vent-1] true",
            "out tcp 10.8.0.1 445 [pump-1] [] true",
            "out udp 10.8.0.1 2000 [pump-1] [] null",
            "in tcp 10.8.0.1 23 [pump-1] [] true",
        ];
        assert_eq!(blocked(&self.check()), expected);
        assert_refused(
            &self.run("segment enforce icu"),
            "observed for 0 days of 14",
        );
        self.json("segment allow icu out tcp 10.8.0.1 --port 443-444 --reason library");
        assert_eq!(blocked(&self.check()), expected[1..]);
    }

    fn follow(&self, folder: &str) -> KillOnDrop {
        let operator = self.stack.dir().to_owned();
        let tool = Tool {
            program: WARD.into(),
            operator,
        };
        tool.enroll(&["router-1", "--role", "app"], &["--out", folder]);
        self.json("segment register router-1");
        let mut follow = Command::new(WARD);
        follow.args([
            "--data-dir",
            folder,
            "segment",
            "follow",
            "--network",
            "10.20.0.0/16",
        ]);
        let follower = KillOnDrop::start(&mut follow);
        self.wait_until_loaded();
        follower
    }

    fn enforce(&self) {
        let mut forbidden = self.connect("pump-1", SHARE).unwrap();
        assert!(
            exchanges(&mut forbidden, ANSWER_WAIT),
            "audit mode blocks nothing"
        );
        assert_refused(
            &self.run("segment enforce icu --anyway --include-count 3"),
            "1 device",
        );
        assert_eq!(
            self.json("segment enforce icu --anyway --yes")["left_out"],
            json!(["vent-1"])
        );
        // It stays left out at its address, and a repetition does not end the evidence.
        let enforced_ms = self.json("segment show icu")["enforced_ms"].clone();
        assert_eq!(
            self.json("segment enforce icu --anyway")["enforced_ms"],
            enforced_ms
        );
        self.json("route edit vent-1 --from 10.20.0.14");
        let rules = String::from_utf8(self.run("segment export --format csv").stdout).unwrap();
        assert!(
            rules.contains("10.20.0.13,any,,,vent-1 is left out"),
            "{rules}"
        );
        self.wait_until_loaded();
        assert!(
            !exchanges(&mut forbidden, NO_ANSWER_WAIT),
            "an open connection ends too"
        );
        assert!(self.is_blocked("server", TELNET));
        assert!(self.reaches("vent-1", SHARE) && self.reaches("pump-1", GATEWAY));
        until("the firewall is known to hold", || {
            assert!(self.is_blocked("pump-1", SHARE));
            let holds = self.check()["firewall"] == "holds";
            let findings = self.json("finding list --rule segment-violation --with-devices");
            let stopped = "icu forbids TCP to 10.8.0.1:445, which got no answer";
            (holds && findings.to_string().contains(stopped)).then_some(())
        });
    }

    fn isolate(&self) {
        let is_done = AtomicBool::new(false);
        let mut cut = self.connect("pump-1", LIBRARY).unwrap();
        std::thread::scope(|scope| {
            for address in [LIBRARY, GATEWAY] {
                let mut neighbour = self.connect("pump-2", address).unwrap();
                let is_done = &is_done;
                scope.spawn(move || {
                    while !is_done.load(Ordering::Relaxed) {
                        assert!(exchanges(&mut neighbour, ANSWER_WAIT), "a message is lost");
                        std::thread::sleep(Duration::from_millis(20));
                    }
                });
            }
            let _done = SetOnDrop(&is_done);
            let preview = self
                .run("device contain pump-1 --level isolate --dry-run")
                .stdout;
            assert!(
                String::from_utf8(preview)
                    .unwrap()
                    .contains("router-1 drops all its traffic")
            );
            let began = sys::clock::monotonic();
            self.order("device contain pump-1 --level isolate --yes");
            sys::terminal::print(format_args!("isolated after {:?}", began.elapsed()));
            assert!(!exchanges(&mut cut, NO_ANSWER_WAIT) && self.is_blocked("pump-1", LIBRARY));
            self.order("device release pump-1");
            assert!(self.reaches("pump-1", LIBRARY) && self.reaches("pump-1", GATEWAY));
        });
    }

    /// A later route of its neighbour listens at a server.
    fn restrict(&self) {
        self.order("device contain pump-1 --level restrict --service lab --yes");
        self.json("service add files --protocol tcp --upstream 127.0.0.1:2575");
        // The edge cannot bind that address, so the command fails after it has stored the route.
        self.run(&format!(
            "route add pump-2 --service files --listen {SHARE} --from 10.20.0.12"
        ));
        self.json("segment edit icu --gateway 10.20.0.1 --gateway 10.20.0.11");

        until("the neighbour reaches the server", || {
            (!self.is_blocked("pump-2", SHARE)).then_some(())
        });
        assert!(self.is_blocked("pump-1", SHARE) && self.reaches("pump-1", LIBRARY));
        self.json("route remove pump-2 --service files");
    }

    /// In a second segment, which has no hosts.
    fn change_around_a_restriction(&self) {
        self.json("segment add ct --network 10.21.0.0/24");
        self.json("route add ct-1 --service lab --listen 10.8.0.254:2579 --from 10.21.0.1");
        // The gateways have no bounds for it, so the command fails after it has stored the route.
        self.run(
            "route add ct-2 --reverse --service images --protocol dicom --target 10.21.0.2:104 \
             --listen core=127.0.0.1:11113 --from 127.0.0.1",
        );
        self.json("device contain ct-2 --level restrict --service images --yes");

        self.json("route remove ct-1 --service lab");
        let table = String::from_utf8(self.run("segment export --format csv").stdout).unwrap();
        assert!(
            table.contains("permit,in,tcp,10.21.0.2,10.8.0.254,104"),
            "{table}"
        );

        for (line, why) in [
            (
                "service edit lab --upstream 10.21.0.2:2575",
                "the new server",
            ),
            ("segment edit ct --network 10.21.0.128/25", "restrict ct-2"),
            ("segment remove ct", "restrict ct-2"),
        ] {
            assert_refused(&self.run(line), why);
        }
        self.json("segment remove ct --anyway");
    }

    /// No route names the device's second address.
    fn isolate_in_part(&self) {
        let mac = self
            .network
            .shell("pump-2", "cat /sys/class/net/eth0/address");
        let mac = String::from_utf8(mac).unwrap().trim().to_owned();
        self.json(&format!("device edit pump-2 --mac {mac}"));
        let entry = json!({"ts": sys::clock::wall_ms() / 1000, "id.orig_h": "fd00::12",
            "orig_l2_addr": mac, "id.resp_h": "fd00:8::1", "id.resp_p": 443, "proto": "tcp"});
        let log = format!("{entry}\n");
        self.stack
            .ward_with_input(&["discovery", "import", "-"], log.as_bytes());
        let firewall = until("the firewall answers", || {
            let firewall =
                self.json("device contain pump-2 --level isolate --yes")["firewall"].take();
            (firewall["state"] == "not_applied").then_some(firewall)
        });
        assert!(firewall.to_string().contains("fd00::12"), "{firewall}");
    }

    /// The ventilator has the address of a device that is then isolated, and later that of pump-2.
    fn change_addresses(&self) {
        self.json("route add ecg-1 --service lab --listen 10.20.0.1:2577 --from 10.20.0.13");
        self.json("route edit vent-1 --listen 10.20.0.1:2578 --from 10.20.0.0/28 --wait=60");
        assert!(self.reaches("vent-1", "10.20.0.1:2578"));
        until("the ventilator is observed", || {
            let devices = self.json("device list --search vent-1");
            (devices[0]["observed"]["address"] == "10.20.0.13").then_some(())
        });

        until("the firewall spares the address", || {
            let firewall = self.json("device contain ecg-1 --level isolate")["firewall"].take();
            firewall
                .to_string()
                .contains("also the address of vent-1")
                .then_some(())
        });
        assert!(self.reaches("vent-1", SHARE));

        self.json("route edit vent-1 --from 10.20.0.12");
        until("the later overlap is a finding", || {
            let findings = self.json("finding list --rule cut-off --with-devices");
            findings
                .to_string()
                .contains("vent-1 is at 10.20.0.12")
                .then_some(())
        });

        self.order("device contain ecg-1 --level isolate --include vent-1");
        until("the named ventilator is cut off", || {
            self.is_blocked("vent-1", SHARE).then_some(())
        });
        assert!(self.is_blocked("pump-2", LIBRARY));
    }

    /// Repeats it, if this machine is too slow for the time that the command waits.
    fn order(&self, line: &str) {
        until("the firewall confirms", || {
            (self.json(line)["firewall"]["state"] == "applied").then_some(())
        });
    }

    fn wait_until_loaded(&self) {
        until("the firewall has the segment", || {
            let evidence = self.json("segment show icu")["check"]["evidence"].to_string();
            evidence.contains("router-1 has loaded it").then_some(())
        });
    }

    fn check(&self) -> Value {
        let sets = self
            .network
            .shell("router", "nft -j list table inet ward_discovery");
        let imported = self
            .stack
            .ward_with_input(&["discovery", "import", "-"], &sets);
        assert!(imported.status.success(), "{imported:?}");
        self.json("segment check icu")
    }

    fn run(&self, line: &str) -> Output {
        self.stack.ward(&line.split(' ').collect::<Vec<_>>())
    }

    fn json(&self, line: &str) -> Value {
        self.stack.json(&line.split(' ').collect::<Vec<_>>())
    }

    fn connect(&self, host: &str, address: &str) -> Option<TcpStream> {
        connect(self.network, host, address, ANSWER_WAIT)
    }

    fn reaches(&self, host: &str, address: &str) -> bool {
        self.connect(host, address)
            .is_some_and(|mut it| exchanges(&mut it, ANSWER_WAIT))
    }

    fn is_blocked(&self, host: &str, address: &str) -> bool {
        connect(self.network, host, address, NO_ANSWER_WAIT).is_none()
    }
}

struct SetOnDrop<'a>(&'a AtomicBool);

impl Drop for SetOnDrop<'_> {
    fn drop(&mut self) {
        self.0.store(true, Ordering::Relaxed);
    }
}

pub(super) fn connect(
    network: &Network,
    host: &str,
    address: &str,
    wait: Duration,
) -> Option<TcpStream> {
    let address: SocketAddr = address.parse().unwrap();
    network.within(host, || TcpStream::connect_timeout(&address, wait).ok())
}

pub(super) fn exchanges(stream: &mut TcpStream, wait: Duration) -> bool {
    stream.set_read_timeout(Some(wait)).unwrap();
    stream
        .write_all(b"x")
        .and_then(|()| stream.read_exact(&mut [0]))
        .is_ok()
}

/// Serves until the tests end.
pub(super) fn echo(address: &str) {
    let listener = TcpListener::bind(address).unwrap();
    std::thread::spawn(move || {
        for stream in listener.incoming().flatten() {
            std::thread::spawn(move || std::io::copy(&mut &stream, &mut &stream));
        }
    });
}

fn blocked(check: &Value) -> Vec<String> {
    let fields = [
        "direction",
        "transport",
        "peer",
        "port",
        "devices",
        "life_support",
        "answered",
    ];
    let line = |group: &Value| {
        fields
            .map(|name| group[name].to_string())
            .join(" ")
            .replace('"', "")
    };
    check["blocked"]
        .as_array()
        .unwrap()
        .iter()
        .map(line)
        .collect()
}

#[track_caller]
pub(super) fn assert_refused(output: &Output, why: &str) {
    let errors = String::from_utf8_lossy(&output.stderr);
    let last = errors.lines().last().unwrap_or_default();
    assert!(!output.status.success() && last.contains(why), "{errors}");
}

const GATEWAY: &str = "10.20.0.1:2576";
const LIBRARY: &str = "10.8.0.1:443";
const SHARE: &str = "10.8.0.1:445";
const TELNET: &str = "10.20.0.11:23";
pub(super) const ANSWER_WAIT: Duration = Duration::from_secs(30);
/// An answer between namespaces takes a thousandth of this.
pub(super) const NO_ANSWER_WAIT: Duration = Duration::from_millis(300);
