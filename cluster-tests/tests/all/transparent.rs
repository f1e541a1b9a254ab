//! Transparent gateways: the edge intercepts connections to the server's own address, and the core
//! connects from the devices' addresses. Real gateways and the rules that the tool prints, in
//! network namespaces; no KMS.
//!
//! ```text
//!  mon-1 ┐ devices          backbone           servers
//!        ├───────── edge ══════════════ core ───────── server
//!  mon-2 ┘
//! ```
//!
//! Both gateways' hosts forward packets, and only the core's has a route to the server: what
//! arrives came through the tunnel.

mod answers;
mod narrow_path;
mod two_cores;

use std::io::Write;
use std::path::{Path, PathBuf};
use std::process::{Child, Output, Stdio};
use std::time::Duration;

use cluster_harness::network::namespaces::Network;
use cluster_harness::process::programs::script;
use cluster_harness::process::readiness::Ready;
use cluster_harness::process::wait;
use gateway_proxy::admission::{ContainmentState, SavedState, SavedStateFile};
use net::identity::{Endpoint, IdentityDir, NodeId, Role, SpiffeId};
use net::testing::Authority;
use testkit::skip;

const WARD: &str = env!("CARGO_BIN_EXE_ward-cluster");

/// Which addresses the hosts have.
#[derive(Clone, Copy)]
enum Family {
    V4,
    V6,
}

impl Family {
    /// The address of a host in one of the three networks.
    fn ip(self, network: u8, host: u8) -> String {
        match self {
            Self::V4 => format!("10.{network}.0.{host}"),
            Self::V6 => format!("fd00:{network}::{host}"),
        }
    }

    fn with_port(self, network: u8, host: u8, port: u16) -> String {
        match self {
            Self::V4 => format!("{}:{port}", self.ip(network, host)),
            Self::V6 => format!("[{}]:{port}", self.ip(network, host)),
        }
    }
}

struct Lab {
    family: Family,
    authority: Authority,
    dir: tempfile::TempDir,
    /// Killed before the network goes.
    running: Vec<Child>,
    network: Network,
}

impl Drop for Lab {
    fn drop(&mut self) {
        for process in &mut self.running {
            process.kill().expect("our own child");
            process.wait().expect("our own child");
        }
    }
}

impl Lab {
    /// `None` where it is not possible; the skip is reported.
    fn new(family: Family) -> Option<Self> {
        let has = |tool: &str| {
            let version = std::process::Command::new(tool).arg("--version").output();
            version.is_ok_and(|output| output.status.success())
        };
        if !Network::is_possible() || !has("nft") || !has("python3") {
            skip("transparent gateways (needs root, iproute2, nftables and python3)");
            return None;
        }
        let mut network = Network::new(&[
            ("mon-1", "10.1.0.2"),
            ("mon-2", "10.1.0.3"),
            ("edge", "10.1.0.1"),
        ]);
        network.cable("backbone", &[("edge", "10.2.0.1"), ("core", "10.2.0.2")]);
        network.cable("servers", &[("core", "10.3.0.1"), ("server", "10.3.0.7")]);
        let lab = Self {
            family,
            authority: Authority::new("ward.test"),
            dir: tempfile::tempdir().expect("a temporary folder"),
            running: Vec::new(),
            network,
        };
        if let Family::V6 = family {
            for (host, interface, network, number) in [
                ("mon-1", "eth0", 1, 2),
                ("mon-2", "eth0", 1, 3),
                ("edge", "eth0", 1, 1),
                ("edge", "backbone", 2, 1),
                ("core", "backbone", 2, 2),
                ("core", "servers", 3, 1),
                ("server", "servers", 3, 7),
            ] {
                let ip = family.ip(network, number);
                lab.sh(
                    host,
                    &format!("ip address add {ip}/64 dev {interface} nodad"),
                );
            }
        }
        for (host, network) in [("mon-1", 1), ("mon-2", 1), ("server", 3)] {
            let router = family.ip(network, 1);
            lab.sh(host, &format!("ip route add default via {router}"));
        }
        for host in ["edge", "core"] {
            let forwarding = ["ipv4/ip_forward", "ipv6/conf/all/forwarding"];
            for setting in forwarding {
                lab.sh(host, &format!("echo 1 > /proc/sys/net/{setting}"));
            }
        }
        Some(lab)
    }

    /// Runs commands on a host; what they print.
    fn sh(&self, host: &str, script: &str) -> String {
        let mut shell = self.network.on(host, "sh");
        shell.args(["-eu", "-s"]).stdin(Stdio::piped());
        shell.stdout(Stdio::piped()).stderr(Stdio::piped());
        let mut shell = shell.spawn().expect("a shell can be started");
        let mut input = shell.stdin.take().expect("it is piped");
        input.write_all(script.as_bytes()).expect("it listens");
        drop(input);
        let output = shell.wait_with_output().expect("our own child");
        let errors = String::from_utf8_lossy(&output.stderr);
        assert!(output.status.success(), "on {host}:\n{script}\n{errors}");
        String::from_utf8_lossy(&output.stdout).into_owned()
    }

    /// Everything that both gateways find on disk.
    fn configure(&self) {
        let family = self.family;
        let authority = &self.authority;
        let server = family.with_port(3, 7, 2575);
        let tunnel = family.with_port(2, 2, 7200);
        let ops = "[ops]\nlisten = \"127.0.0.1:7203\"\n";
        let mut edge = ops.to_owned();
        for (device, number) in [("mon-1", 2), ("mon-2", 3)] {
            // mon-2 has a route to another server, which is not there.
            let listen = match device {
                "mon-1" => server.clone(),
                _ => family.with_port(3, 8, 2575),
            };
            edge += &format!(
                "[[route]]\ndevice = \"{device}\"\nprotocol = \"tcp\"\nlisten = \"{listen}\"\n\
                 transparent = true\nfrom = [\"{}\"]\ncore = \"{tunnel}\"\ncore_id = \"core\"\n\
                 service = \"lab\"\n",
                family.ip(1, number)
            );
            let dir = self.home("edge").join("state/devices").join(device);
            enrol(authority, &dir, Role::Device, device);
        }
        let network = match family {
            Family::V4 => "10.1.0.0/24",
            Family::V6 => "fd00:1::/64",
        };
        let core = format!(
            "{ops}[tunnel]\nlisten = \"{tunnel}\"\n[[service]]\nname = \"lab\"\n\
             protocol = \"tcp\"\nupstream = \"{server}\"\ndevices = [\"mon-1\"]\n\
             keep_source = true\nfrom = [\"{network}\"]\n"
        );
        for (id, settings) in [("edge", edge), ("core", core)] {
            let home = self.home(id);
            enrol(authority, &home, Role::Gateway, id);
            let state = home.join("state");
            let home = home.display();
            let text = format!(
                "id = \"{id}\"\nrole = \"{id}\"\nidentity_dir = \"{home}\"\nstate_dir = \"{}\"\n\
                 threads = 2\n{settings}",
                state.display()
            );
            std::fs::write(self.config(id), text).expect("a file");
            write_lease(&state);
        }
    }

    fn home(&self, id: &str) -> PathBuf {
        self.dir.path().join(id)
    }

    fn config(&self, id: &str) -> PathBuf {
        self.home(id).join("gateway.toml")
    }

    /// Starts a gateway and waits until it is ready.
    fn start(&mut self, id: &str) {
        let notify = self.home(id).join("notify");
        let ready = Ready::listen(&notify);
        let log_file = self.home(id).join("log");
        let log = std::fs::File::create(&log_file).expect("a log file");
        let mut gateway = self.network.on(id, WARD);
        gateway.arg("gateway").arg("--config").arg(self.config(id));
        gateway.env("NOTIFY_SOCKET", &notify).stdin(Stdio::null());
        gateway.stdout(Stdio::null()).stderr(log);
        self.running
            .push(gateway.spawn().expect("it can be started"));
        let gateway = self.running.last_mut().expect("the one just started");
        ready.wait(id, gateway, &log_file);
    }

    /// Starts the server, which answers with the client's address.
    fn serve(&mut self) {
        let mut server = self.network.on("server", "python3");
        server.arg(script("who.py"));
        server.args([self.family.ip(3, 7).as_str(), "2575"]);
        server.stdin(Stdio::null()).stdout(Stdio::null());
        self.running
            .push(server.spawn().expect("it can be started"));
        wait::until("the server listens", || {
            let listening = self.sh("server", "ss -ltn");
            listening.contains(":2575 ").then_some(())
        });
    }

    /// What the tool prints for a gateway.
    fn rules(&self, id: &str, more: &[&str]) -> String {
        let mut tool = std::process::Command::new(WARD);
        tool.args(["gateway", "rules", "--config"])
            .arg(self.config(id));
        let output = tool.args(more).output().expect("it can be started");
        assert!(output.status.success(), "{output:?}");
        String::from_utf8(output.stdout).expect("text")
    }

    /// Runs a verb of `ward gateway` on the gateway's host.
    fn manage(&self, id: &str, verb: &str) -> String {
        let config = self.config(id);
        self.sh(
            id,
            &format!("'{WARD}' gateway {verb} --config '{}'", config.display()),
        )
    }

    fn lacks_rules(&self, id: &str) -> bool {
        self.manage(id, "status").contains("NO_FIREWALL_RULES")
    }

    /// Starts the process that loads a gateway's rules, and waits for its first check.
    fn follow(&mut self, id: &str) {
        let mut follower = self.network.on(id, WARD);
        follower.args(["gateway", "firewall-rules", "--follow", "--config"]);
        let script = self.home(id).join("boot.sh");
        follower.arg(self.config(id)).arg("--save").arg(&script);
        self.running
            .push(follower.spawn().expect("it can be started"));
        wait::until("the script is saved", || script.exists().then_some(()));
    }

    /// Sends a text from a device to the server's own address.
    fn send(&self, device: &str, text: &str, timeout: Duration) -> Output {
        let mut client = self.network.on(device, "python3");
        client.arg(script("ask.py"));
        let timeout = timeout.as_secs().to_string();
        client.args([self.family.ip(3, 7).as_str(), "2575", &timeout, text]);
        client.output().expect("it can be started")
    }

    #[track_caller]
    fn assert_answered(&self, device: &str, number: u8) {
        self.assert_answered_with(device, number, device);
    }

    #[track_caller]
    fn assert_answered_with(&self, device: &str, number: u8, text: &str) {
        let output = self.send(device, text, ANSWER_TIMEOUT);
        let printed = String::from_utf8_lossy(&output.stdout);
        let server = self.family.ip(3, 7);
        let source = self.family.ip(1, number);
        let expected = format!("{server}: {source} said {text}\n");
        assert_eq!(
            printed,
            expected,
            "{}",
            String::from_utf8_lossy(&output.stderr)
        );
    }

    /// The error of a device that must not reach the server.
    #[track_caller]
    fn refusal(&self, device: &str) -> String {
        let output = self.send(device, device, Duration::from_secs(3));
        assert!(
            !output.status.success(),
            "{device} has got through: {output:?}"
        );
        String::from_utf8_lossy(&output.stderr).into_owned()
    }
}

/// Mutation: no mark for ICMP, which is then forwarded to the server's own host.
///
/// The edge's answers to mon-1 pass a router whose next network has a smaller MTU. The router
/// reports that to their source, the server's address.
fn long_answers_pass_a_narrow_network(lab: &Lab) {
    let [device, router] = [2, 3].map(|number| lab.family.ip(1, number));
    lab.sh(
        "mon-2",
        &format!(
            "echo 1 > /proc/sys/net/ipv4/ip_forward\n\
             echo 1 > /proc/sys/net/ipv6/conf/all/forwarding\n\
             echo 0 > /proc/sys/net/ipv4/conf/all/send_redirects\n\
             echo 0 > /proc/sys/net/ipv4/conf/eth0/send_redirects\n\
             ip route replace {device} dev eth0 mtu lock 1280\n"
        ),
    );
    lab.sh("edge", &format!("ip route add {device} via {router}"));
    lab.assert_answered_with("mon-1", 2, &"long".repeat(5000));
    lab.sh("edge", &format!("ip route del {device} via {router}"));
}

/// Mutation: no chain `kept`.
///
/// There is a route past the gateway, and the routing rule is missing.
fn nothing_is_served_in_clear(lab: &Lab, rules: &str) {
    let family = lab.family;
    let [server, core, edge] = [(3, 7), (2, 2), (2, 1)].map(|(net, host)| family.ip(net, host));
    let routes = [
        ("edge", format!("{server} via {core}")),
        ("core", format!("{} via {edge}", family.ip(1, 2))),
        ("core", format!("{} via {edge}", family.ip(1, 3))),
    ];
    for (host, route) in &routes {
        lab.sh(host, &format!("ip route add {route}"));
    }
    // It has no route through the gateway, so it is forwarded as before.
    lab.assert_answered("mon-2", 3);
    let version = match family {
        Family::V4 => "-4",
        Family::V6 => "-6",
    };
    lab.sh("edge", &format!("ip {version} rule del fwmark 0x57"));
    lab.refusal("mon-1");
    lab.sh("edge", rules);
    lab.assert_answered("mon-1", 2);
    for (host, route) in &routes {
        lab.sh(host, &format!("ip route del {route}"));
    }
}

fn rules_that_nothing_checks_are_a_risk(lab: &Lab, script: &str) {
    for (change, fault) in [
        // As if the script had run at the boot.
        (
            r#"sed -i 's/"loaded_s": [0-9]*/"loaded_s": 0/'"#,
            "ago, and not since",
        ),
        // The scripts of former releases write no file.
        ("rm", "NO_FIREWALL_RULES"),
    ] {
        lab.sh("edge", &format!("{script}\n{change} \"$file\""));
        let status = lab.manage("edge", "status --output json");
        assert!(
            status.contains(fault) && status.contains("at_risk"),
            "{status}"
        );
        assert!(
            status.contains(r#""ready""#) && !status.contains("not_served"),
            "{status}"
        );
    }
    lab.sh("edge", script);
}

/// Begins with rules that were loaded by hand with `--closed`.
fn missing_rules_are_loaded_and_none_is_removed(lab: &mut Lab) {
    lab.follow("edge");
    lab.follow("core");
    let [former, new] = [8, 9].map(|number| lab.family.ip(3, number));
    let kernel = |host| {
        let all = "nft list ruleset; ip -4 rule; ip -6 rule; ip route show table all";
        lab.sh(host, all)
    };
    let repaired = |host, damage: &str, part: &str| {
        lab.sh(host, damage);
        let began = sys::clock::monotonic();
        wait::until(damage, || kernel(host).contains(part).then_some(()));
        sys::terminal::print(format_args!("loaded {:?} after: {damage}", began.elapsed()));
    };
    let ip = match lab.family {
        Family::V4 => "ip -4",
        Family::V6 => "ip -6",
    };
    let config = lab.config("edge").display().to_string();
    repaired(
        "edge",
        &format!("sed -i 's/{former}/{new}/' '{config}'"),
        &new,
    );
    repaired("edge", "nft flush ruleset", &former);
    repaired("edge", &format!("{ip} rule del fwmark 0x57"), "fwmark 0x57");
    repaired("core", &format!("{ip} route flush table 157"), "table 157");
    for table in ["inet ward_core", "inet ward_core.guard"] {
        lab.sh("core", &format!("nft flush table {table}"));
        let listed = || lab.sh("core", &format!("nft list table {table}"));
        wait::until(table, || listed().contains("mark set").then_some(()));
    }
    lab.assert_answered("mon-1", 2);
    let refused = lab.refusal("mon-2");
    assert!(refused.contains("ConnectionResetError"), "{refused}");
    wait::until("the rules count", || {
        (!lab.lacks_rules("edge")).then_some(())
    });

    assert!(
        lab.manage("edge", "firewall-rules --prune")
            .contains(&former)
    );
    let saved = wait::until("the saved script is pruned", || {
        let saved = std::fs::read_to_string(lab.home("edge").join("boot.sh")).ok();
        saved.filter(|saved| !saved.contains(&former))
    });
    assert!(!kernel("edge").contains(&former));
    // It has not reloaded, and so still has the route to the former server.
    assert!(lab.lacks_rules("edge"));
    for mut follower in lab.running.split_off(lab.running.len() - 2) {
        follower.kill().expect("our own child");
        follower.wait().expect("our own child");
    }
    lab.sh("edge", &format!("nft flush ruleset\n{saved}"));
    lab.assert_answered("mon-1", 2);
}

/// Nobody waits so long where all is well.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(20);

fn enrol(authority: &Authority, dir: &Path, role: Role, id: &str) {
    std::fs::create_dir_all(dir).expect("a folder");
    let dir = IdentityDir::new(dir);
    let request = dir.create_csr().expect("a key");
    let id = SpiffeId::new(authority.trust_domain(), role, id).expect("a name");
    let certificate = authority.issue_for_csr(&request, &id);
    let ca = [authority.certificate()];
    dir.store_certificate(&certificate, &ca).expect("a disk");
    let nobody = Endpoint {
        node_id: NodeId(1),
        api: "127.0.0.1:1".into(),
        join: None,
    };
    dir.store_endpoints(&[nobody]).expect("a disk");
}

/// Writes the saved state of a gateway whose devices have an offline allowance of an hour.
fn write_lease(state: &Path) {
    std::fs::create_dir_all(state).expect("a folder");
    let standing = ContainmentState {
        allowance: Duration::from_secs(3600),
        ..ContainmentState::default()
    };
    let devices = ["mon-1", "mon-2"].map(|device| device.parse().expect("a name"));
    let saved = SavedState {
        until: Some(sys::clock::boottime()),
        containments: devices.map(|device| (device, standing.clone())).into(),
        ..SavedState::default()
    };
    SavedStateFile::new(state).save(&saved).expect("a disk");
}

/// The commands in a script's comments that undo it.
fn undo(script: &str) -> String {
    let lines = script.lines().filter_map(|line| line.strip_prefix("#   "));
    lines.map(|line| format!("{line}\n")).collect()
}

/// Devices still connect to the server's own address, and the server sees theirs.
fn nobody_notices(family: Family) {
    let Some(mut lab) = Lab::new(family) else {
        return;
    };
    lab.configure();
    lab.serve();
    lab.start("core");
    lab.start("edge");
    // Without the rules there is no route.
    lab.refusal("mon-1");
    assert!(lab.lacks_rules("edge") && lab.lacks_rules("core"));
    assert!(lab.manage("edge", "status").contains("not served"));
    let edge = lab.rules("edge", &[]);
    let core = lab.rules("core", &[]);
    for _ in 0..2 {
        // Again, as at the next start of the host.
        lab.sh("edge", &edge);
        lab.sh("core", &core);
    }
    for _ in 0..3 {
        lab.assert_answered("mon-1", 2);
    }
    assert!(!lab.lacks_rules("edge") && !lab.lacks_rules("core"));
    rules_that_nothing_checks_are_a_risk(&lab, &edge);
    long_answers_pass_a_narrow_network(&lab);
    nothing_is_served_in_clear(&lab, &edge);
    // mon-2 is not mistaken for mon-1, and has no route to that server.
    lab.refusal("mon-2");
    lab.sh("edge", &lab.rules("edge", &["--closed"]));
    let refused = lab.refusal("mon-2");
    assert!(refused.contains("ConnectionResetError"), "{refused}");
    let line = wait::until("the edge tells of it", || {
        let log = std::fs::read_to_string(lab.home("edge").join("log")).expect("a log");
        let line = log.lines().find(|line| line.contains("SOURCE_DENIED"))?;
        Some(line.to_owned())
    });
    assert!(line.contains(&family.ip(1, 3)), "{line}");
    lab.assert_answered("mon-1", 2);
    missing_rules_are_loaded_and_none_is_removed(&mut lab);
    // After the undo commands nothing is left.
    lab.sh("edge", &undo(&edge));
    lab.sh("core", &undo(&core));
    for host in ["edge", "core"] {
        let left = "nft list tables; ip -4 rule; ip -6 rule; ip -4 route show table all; \
                    ip -6 route show table all; ip xfrm policy";
        let left = lab.sh(host, left);
        for ours in ["ward", "0x57", "table 157", "dir "] {
            assert!(!left.contains(ours), "{left}");
        }
    }
    lab.refusal("mon-1");
    assert!(lab.lacks_rules("edge"));
}

#[test]
#[ignore = "ci: real processes"]
fn neither_device_nor_server_notices() {
    nobody_notices(Family::V4);
}

#[test]
#[ignore = "ci: real processes"]
fn neither_notices_with_addresses_of_ipv6() {
    nobody_notices(Family::V6);
}
