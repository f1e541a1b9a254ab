//! A service with `keep_source` at two cores. The edge prefers `spare`, and the server's router is
//! the host of `core`, which could forward answers in plain text.

use std::net::UdpSocket;

use cluster_harness::network::namespaces::Network;
use cluster_harness::process::wait;
use net::identity::Role;

use super::answers::{COUNT, address, pass, send, socket};
use super::{Family, Lab, enrol, write_lease};

struct Site {
    lab: Lab,
    device: UdpSocket,
    server: UdpSocket,
}

impl Site {
    /// The edge lists only `core` so far, which is the last process.
    fn start(mut lab: Lab) -> Self {
        lab.network = network();
        for (host, commands) in HOSTS {
            lab.sh(host, commands);
        }
        lab.sh("edge", COUNT);
        configure(&lab);

        lab.serve();
        lab.sh("edge", &lab.rules("edge", &[]));
        lab.start("edge");
        for core in ["spare", "core"] {
            lab.follow(core);
            lab.start(core);
        }

        Self {
            device: socket(&lab, "mon-1", (1, 2), 4_100),
            server: socket(&lab, "server", (3, 7), 2_575),
            lab,
        }
    }

    fn add_spare(&mut self) {
        let config = self.lab.config("edge");
        let text = std::fs::read_to_string(&config).expect("a file");
        let spare = "[[core]]\nid = 'spare'\naddress = '10.2.0.3:7200'\npriority = 0\n";
        std::fs::write(config, text + spare).expect("a file");
        self.lab.manage("edge", "reload");
    }

    fn stop_router_core(&mut self) {
        let mut core = self.lab.running.pop().expect("a process");
        core.kill().expect("our own child");
        core.wait().expect("our own child");
    }

    fn assert_served(&self) {
        assert_eq!(pass(&self.device, &self.server), address(&self.device));
        pass(&self.server, &self.device);
        self.assert_no_plain_text();
    }

    /// Also that the server has got nothing which it could answer.
    fn assert_spare_refuses(&self, why: &str) {
        while self.server.recv(&mut [0]).is_ok() {}

        wait::until("the spare refuses", || {
            send(&self.device, &self.server);
            assert!(self.server.recv(&mut [0]).is_err());

            let log = std::fs::read_to_string(self.lab.home("spare").join("log"));
            log.expect("a log").contains(why).then_some(())
        });
    }

    fn assert_no_plain_text(&self) {
        let counter = self.lab.sh("edge", "nft list counter inet test plain");
        assert!(counter.contains("packets 0 "), "{counter}");
    }
}

fn network() -> Network {
    let mut network = Network::new(&[("mon-1", "10.1.0.2"), ("edge", "10.1.0.1")]);
    let [core, spare] = [("core", "10.2.0.2"), ("spare", "10.2.0.3")];
    network.cable("backbone", &[("edge", "10.2.0.1"), core, spare]);

    let [core, spare] = [("core", "10.3.0.1"), ("spare", "10.3.0.2")];
    network.cable("servers", &[("server", "10.3.0.7"), core, spare]);
    network
}

fn configure(lab: &Lab) {
    lab.configure();
    let with_udp = |id: &str, table: &str| {
        let text = std::fs::read_to_string(lab.config(id)).expect("a file");
        let first = text.split(table).nth(1).expect("an entry");
        let udp = first.replace("tcp", "udp").replace("lab", "vitals");
        format!("{text}{table}{udp}")
    };

    let edge = with_udp("edge", "[[route]]");
    let edge = edge.replace("core = \"10.2.0.2:7200\"\ncore_id = \"core\"\n", "")
        + "[[core]]\nid = 'core'\naddress = '10.2.0.2:7200'\n";

    let core = with_udp("core", "[[service]]");
    let spare = core.replace("id = \"core\"", "id = \"spare\"");
    let spare = spare
        .replace("/core", "/spare")
        .replace("10.2.0.2", "10.2.0.3");
    enrol(&lab.authority, &lab.home("spare"), Role::Gateway, "spare");
    write_lease(&lab.home("spare").join("state"));

    for (id, text) in [("edge", edge), ("core", core), ("spare", spare)] {
        std::fs::write(lab.config(id), text).expect("a file");
    }
}

#[test]
#[ignore = "ci: real processes"]
fn only_the_core_that_is_the_servers_router_serves() {
    let Some(mut site) = Lab::new(Family::V4).map(Site::start) else {
        return;
    };
    site.add_spare();

    site.assert_served();
    site.lab.assert_answered("mon-1", 2);
    let status = site.lab.manage("core", "status");
    assert!(status.contains("NO_SPARE"), "{status}");

    site.stop_router_core();
    site.assert_spare_refuses("do not arrive at this core");
    site.lab.refusal("mon-1");
    site.assert_no_plain_text();

    site.lab.start("core");
    site.assert_served();
}

#[test]
#[ignore = "ci: real processes"]
fn a_server_that_answers_no_probe_stays_with_its_former_core() {
    let Some(mut site) = Lab::new(Family::V4).map(Site::start) else {
        return;
    };
    site.lab.sh("server", FIREWALL);
    site.assert_served();
    wait::until("the core has saved the route", || {
        let saved = site.lab.home("core").join("state/used-sources.json");
        saved.exists().then_some(())
    });

    site.stop_router_core();
    site.add_spare();
    site.assert_spare_refuses("nothing shows that");

    site.lab.start("core");
    site.assert_served();
}

const HOSTS: [(&str, &str); 4] = [
    ("mon-1", "ip route add default via 10.1.0.1"),
    ("server", "ip route add default via 10.3.0.1"),
    ("core", ROUTER),
    ("spare", ROUTER),
];

/// Of the server's packets it forwards only datagrams, so that resets and handshakes do not count.
const ROUTER: &str = "ip route add default via 10.2.0.1; echo 1 > /proc/sys/net/ipv4/ip_forward
    nft 'table inet test { chain one { type filter hook forward priority 0
        meta l4proto tcp drop; }; }'";

const FIREWALL: &str = "nft 'table inet test { chain one { type filter hook input priority 0
    tcp dport != 2575 drop; }; }'";
