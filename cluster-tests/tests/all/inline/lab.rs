//! The hosts around a box, their processes, and what the device sees.

use std::collections::HashMap;
use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::os::unix::process::CommandExt;
use std::process::{Child, Command, Stdio};

use cluster_harness::network::namespaces::Network;
use cluster_harness::process::programs::script;
use cluster_harness::process::wait;
use rustix::process::{Pid, Signal, kill_process_group};
use testkit::skip;

/// Hosts that share a folder, in which all commands run.
pub(super) struct Lab {
    /// Killed before the network goes.
    running: HashMap<&'static str, Group>,
    pub(super) network: Network,
    pub(super) dir: tempfile::TempDir,
}

/// A process with those that it has started. Dropping it kills them.
struct Group(Child);

impl Drop for Group {
    fn drop(&mut self) {
        // It has not been waited for, so the id is still its own.
        if kill_process_group(Pid::from_child(&self.0), Signal::KILL).is_ok() {
            self.0.wait().expect("our own child");
        }
    }
}

impl Lab {
    /// `None` where it is not possible; the skip is reported.
    pub(super) fn new(hosts: &[(&str, &str)], tools: &str) -> Option<Self> {
        let check = format!("for tool in nft python3 {tools}; do command -v $tool; done");
        let found = Command::new("sh").args(["-ec", &check]).output();
        if !Network::is_possible() || !found.is_ok_and(|found| found.status.success()) {
            skip(&format!(
                "a box (needs root, iproute2, nft, python3 {tools})"
            ));
            return None;
        }
        let dir = tempfile::tempdir().expect("a temporary folder");
        // The gateway and lldpd have users of their own.
        fs::set_permissions(dir.path(), fs::Permissions::from_mode(0o755)).expect("its mode");
        Some(Self {
            running: HashMap::new(),
            network: Network::new(hosts),
            dir,
        })
    }

    /// The hosts of a hospital, with a node and a core gateway. The box is a fresh host.
    pub(super) fn hospital() -> Option<Self> {
        let hosts = [
            ("box", "10.1.0.9"),
            ("router", "10.1.0.1"),
            ("near", "10.1.0.7"),
        ];
        let mut lab = Self::new(&hosts, "systemctl dnsmasq dhclient lldpd tshark")?;
        lab.network
            .cable("eth1", &[("box", "10.9.0.9"), ("device", "10.1.0.2")]);
        lab.network
            .cable("servers", &[("router", "10.3.0.1"), ("server", SERVER)]);
        for (host, commands) in HOSTS {
            lab.sh(host, commands);
        }
        for (name, host, arguments) in [
            ("lab", "server", "2575 seen 10.3.0.7 fd00:3::7"),
            ("other", "server", "2576 seen 10.3.0.7 fd00:3::7"),
            ("near", "near", "2575 seen 10.1.0.7"),
        ] {
            lab.start(name, host, &format!("python3 \"$CABLE\" serve {arguments}"));
        }
        lab.sh(
            "server",
            "\"$WARD\" init --host 10.3.0.7 --out node --seal seal",
        );
        lab.start("node", "server", NODE);
        let enroll = lab.invite("core-1 --role core");
        lab.sh(
            "server",
            &format!("{enroll} --role core --out core\n{CORE_BOUNDS}"),
        );
        lab.start(
            "core",
            "server",
            "\"$WARD\" gateway --config core/gateway.toml",
        );
        Some(lab)
    }

    fn command(&self, host: &str, commands: &str) -> Command {
        let mut shell = self.network.on(host, "sh");
        shell.args(["-ec", commands]).current_dir(self.dir.path());
        shell.env("WARD", env!("CARGO_BIN_EXE_ward-cluster"));
        shell.env("CABLE", script("cable.py")).stdin(Stdio::null());
        shell.env("ROOT", self.dir.path().join("root"));
        shell.env("BOX", self.dir.path().join(BOX));
        shell
    }

    /// Whether the commands succeed, and all that they print.
    pub(super) fn run(&self, host: &str, commands: &str) -> (bool, String) {
        let output = self.command(host, commands).output().expect("a shell");
        let printed = [output.stdout, output.stderr].concat();
        (
            output.status.success(),
            String::from_utf8_lossy(&printed).into_owned(),
        )
    }

    #[track_caller]
    pub(super) fn sh(&self, host: &str, commands: &str) -> String {
        let (is_success, printed) = self.run(host, commands);
        assert!(is_success, "on {host}: {commands}\n{printed}");
        printed
    }

    /// Repeats the commands until they print `expected`.
    #[track_caller]
    pub(super) fn until(&self, host: &str, commands: &str, expected: &str) -> String {
        let mut printed = String::new();
        let found = wait::within(wait::DEADLINE, || {
            printed = self.run(host, commands).1;
            printed.contains(expected).then_some(())
        });
        assert!(
            found.is_some(),
            "no {expected:?} from {commands}:\n{printed}"
        );
        printed
    }

    /// Starts a process in place of that of the same name.
    pub(super) fn start(&mut self, name: &'static str, host: &str, command: &str) {
        self.kill(name);
        let mut shell = self.command(host, &format!("exec {command} >> {name}.log 2>&1"));
        let child = shell.process_group(0).spawn().expect("a shell");
        self.running.insert(name, Group(child));
    }

    pub(super) fn kill(&mut self, name: &str) {
        self.running.remove(name);
    }

    pub(super) fn file(&self, path: &str) -> String {
        let bytes = fs::read(self.dir.path().join(path)).unwrap_or_default();
        String::from_utf8_lossy(&bytes).into_owned()
    }

    /// Runs the tool as an operator.
    #[track_caller]
    pub(super) fn ward(&self, arguments: &str) -> String {
        self.sh("server", &format!("{OPERATOR} {arguments}"))
    }

    /// The command that uses a new token.
    pub(super) fn invite(&self, whom: &str) -> String {
        let printed = self.until("server", &format!("{OPERATOR} token add {whom}"), "wardj1");
        let [hash, token] = ["ca sha256 ", "token "].map(|label| {
            let value = printed.lines().find_map(|line| line.strip_prefix(label));
            value.expect("a line of the token").trim()
        });
        format!("\"$WARD\" enroll --endpoint 10.3.0.7:7102 --ca-sha256 {hash} --token {token}")
    }

    /// Does what systemd-networkd does with the files of `ward enroll`.
    pub(super) fn make_bridge(&self) {
        self.sh("box", BRIDGE);
    }

    pub(super) fn is_bridged(&self) -> bool {
        self.sh("box", "ip link show eth1").contains("master")
    }

    /// Lets the device get this address from the router.
    pub(super) fn lease(&mut self, address: &str) {
        let dnsmasq = format!(
            "dnsmasq --no-daemon --conf-file=/dev/null --port=0 --no-ping --leasefile-ro \
             --interface=eth0 --dhcp-range={address},{address}"
        );
        self.start("dnsmasq", "router", &dnsmasq);
        self.until("router", "ss -lun", ":67 ");
        let dhclient = "dhclient -d -cf /dev/null -sf \"$PWD/lease\" -lf /dev/null --no-pid eth1";
        self.start("dhclient", "device", dhclient);
        self.until("device", "ip route get 10.3.0.7", address);
    }

    /// Waits until the device's message is answered through the tunnel.
    #[track_caller]
    pub(super) fn assert_served(&self, transport: &str, server: &str, count: usize) {
        let core = if server.contains(':') {
            SERVER_V6
        } else {
            SERVER
        };
        let expected = format!("{core} said {}", PLANTED.repeat(count));
        self.until("device", &send(transport, server, count), &expected);
    }

    /// Over each transport and family, and in fragments.
    #[track_caller]
    pub(super) fn assert_all_served(&self) {
        for server in [SERVER, SERVER_V6] {
            for (transport, count) in [("tcp", 1), ("udp", 1), ("udp", 500)] {
                self.assert_served(transport, server, count);
            }
        }
    }

    #[track_caller]
    pub(super) fn assert_unanswered(&self) {
        let both = format!(
            "{} & {} & wait",
            send("tcp", SERVER, 1),
            send("udp", SERVER, 500)
        );
        let printed = self.sh("device", &both);
        assert!(!printed.contains(" said "), "{printed}");
    }

    /// A port without a route is reached directly.
    #[track_caller]
    pub(super) fn assert_other_traffic_passes(&self, device: &str, text: &str) {
        let command = format!("python3 \"$CABLE\" tcp {SERVER} 2576 {text} 1");
        self.until("device", &command, &format!("{device} said {text}"));
    }

    /// Waits until the capture has everything that was sent so far.
    pub(super) fn flush_capture(&self, device: &str, text: &str) {
        wait::until("tshark has written it", || {
            self.assert_other_traffic_passes(device, text);
            self.file("cables.pcapng").contains(text).then_some(())
        });
    }

    /// The protocols of the captured frames that match, for the uplink and the device's port.
    pub(super) fn captured(&self, filter: &str) -> [String; 2] {
        let fields = "-T fields -e frame.interface_name -e frame.protocols";
        let command = format!("tshark -n -r cables.pcapng -Y '{filter}' {fields} | sort -u");
        let printed = self.sh("switches", &command);
        ["eth0-0", "eth1-1"].map(|port| {
            let lines = printed.lines().filter(|line| line.starts_with(port));
            lines.collect::<Vec<_>>().join("\n")
        })
    }
}

pub(super) fn send(transport: &str, server: &str, count: usize) -> String {
    format!("python3 \"$CABLE\" {transport} {server} 2575 {PLANTED} {count}")
}

pub(super) const PLANTED: &str = "Plantedname";
pub(super) const SERVER: &str = "10.3.0.7";
pub(super) const SERVER_V6: &str = "fd00:3::7";
pub(super) const BOX: &str = "root/var/lib/ward/gateway";

pub(super) const OPERATOR: &str = r#""$WARD" --data-dir node"#;
pub(super) const NODE: &str = r#""$WARD" node --config node/node.toml"#;
pub(super) const GATEWAY: &str = r#"setpriv --reuid 64201 --regid 64201 --clear-groups \
    --inh-caps +net_admin --ambient-caps +net_admin "$WARD" gateway --config "$BOX/gateway.toml""#;
pub(super) const FOLLOW: &str = r#""$WARD" gateway firewall-rules --config "$BOX/gateway.toml" \
    --follow --out root/etc/ward-gateway-rules.sh"#;
pub(super) const STATUS: &str = r#""$WARD" gateway status --config "$BOX/gateway.toml""#;
const CORE_BOUNDS: &str = r#"cat >> core/gateway.toml <<END
[bounds]
connect = ["10.0.0.0/8", "fd00::/16"]
ports = ["2575", "2577"]
[reverse_bounds]
listen = ["10.3.0.7"]
ports = ["2600"]
END"#;

const BRIDGE: &str = r#"files=root/etc/systemd/network/05-ward-bridge
value() { sed -n "s/^$1=//p" $files.netdev $files.network; }
ip link add ward0 address "$(value MACAddress)" type bridge mcast_snooping 0
ip address flush dev eth0
ip link set eth0 master ward0
ip address add "$(value Address)" dev ward0
ip link set ward0 up
ip route add default via "$(value Gateway)""#;

const HOSTS: [(&str, &str); 6] = [
    // A cable passes 802.1X and LLDP.
    (
        "switches",
        "ip link set lan-eth1 type bridge group_fwd_mask 0x4008",
    ),
    (
        "router",
        "echo 1 > /proc/sys/net/ipv4/ip_forward
         echo 1 > /proc/sys/net/ipv6/conf/all/forwarding
         for subnet in 4 5; do ip address add 10.$subnet.0.1/24 dev eth0; done
         ip address add fd00:1::1/64 dev eth0 nodad
         ip address add fd00:3::1/64 dev servers nodad",
    ),
    (
        "server",
        "ip address add fd00:3::7/64 dev servers nodad
         ip route add default via 10.3.0.1; ip route add default via fd00:3::1",
    ),
    ("near", "ip route add default via 10.1.0.1"),
    (
        "device",
        r#"ip address add fd00:1::64/64 dev eth1 nodad; ip route add default via fd00:1::1
cat > lease <<'END'
#!/bin/sh
[ "$reason" = BOUND ] || exit 0
ip -4 address flush dev eth1
ip address add "$new_ip_address/24" dev eth1
ip route add default via "$new_routers"
END
chmod +x lease"#,
    ),
    (
        "box",
        r#"ip address flush dev eth1; ip link set eth1 down; ip route add default via 10.1.0.1
echo 0 > /proc/sys/net/ipv6/conf/default/accept_dad
echo 1 | tee /proc/sys/net/ipv4/ip_nonlocal_bind /proc/sys/net/ipv6/ip_nonlocal_bind
umask 022; units=root/lib/systemd/system; mkdir -p $units root/var/lib/ward broken
chown 64201:64201 root/var/lib/ward
cp "$(dirname "$CABLE")"/../../deploy/systemd/ward-gateway*.service $units
printf '[Install]\nWantedBy=multi-user.target\n' > $units/systemd-networkd.service
printf '#!/bin/sh\nexit 1\n' > broken/nft; chmod +x broken/nft"#,
    ),
];
