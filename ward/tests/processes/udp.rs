//! UDP with real programs: syslog from a device to rsyslogd, and SNMP polls of a device's snmpd.

use std::net::{SocketAddr, UdpSocket};
use std::path::Path;
use std::process::{Child, Command, Stdio};

use crate::archive::{got, listed};
use crate::harness::{Stack, free_address, wait_for};
use crate::routes::run;
use crate::typing::{assert_prints, assert_refused};

const SNMPD: &str = "/usr/sbin/snmpd";
const SNMPGET: &str = "/usr/bin/snmpget";
const RSYSLOGD: &str = "/usr/sbin/rsyslogd";

/// Killed when dropped.
struct Daemon(Child);

impl Drop for Daemon {
    fn drop(&mut self) {
        self.0.kill().unwrap_or_default();
        self.0.wait().unwrap();
    }
}

/// A program that has all its files in `dir`. The arguments have no blanks.
fn program(path: &str, arguments: &str, dir: &Path) -> Command {
    let mut command = Command::new(path);
    command.args(arguments.split(' ')).current_dir(dir);
    command.env("SNMP_PERSISTENT_DIR", dir.join("snmp"));
    command.env("MIBS", "").stderr(Stdio::null());
    command
}

#[test]
#[ignore = "ci: real processes"]
fn syslog_and_snmp_pass_the_gateways() {
    let programs = [SNMPD, SNMPGET, RSYSLOGD].map(Path::new);
    if !programs.iter().all(|path| path.exists()) {
        return testkit::skip("UDP with snmpd, snmpget and rsyslogd");
    }
    let stack = Stack::up(&["--nodes", "1"]);
    let dir = tempfile::tempdir().unwrap();
    send_syslog(&stack, dir.path());
    poll_snmp(&stack, dir.path());
}

fn send_syslog(stack: &Stack, dir: &Path) {
    let listen = free_address();
    let server = free_address();
    let messages = dir.join("messages");
    let settings = format!(
        "module(load=\"imudp\")\ninput(type=\"imudp\" address=\"127.0.0.1\" port=\"{}\")\n\
         *.* action(type=\"omfile\" file=\"{}\")\n",
        server.port(),
        messages.display()
    );
    std::fs::write(dir.join("rsyslog.conf"), settings).unwrap();
    let arguments = format!("-n -f {0}/rsyslog.conf -i {0}/pid", dir.display());
    let _rsyslogd = Daemon(program(RSYSLOGD, &arguments, dir).spawn().unwrap());
    let add = format!("service add logs --protocol udp --upstream {server} --wait=60");
    assert_prints(run(stack, &add), &["in force"]);
    let add = format!("route add mon-1 --service logs --listen {listen} --wait=60 --from");
    let refused = run(stack, &format!("{add} any"));
    assert_refused(&refused, "INVALID_ARGUMENT", "can be forged");
    assert_prints(run(stack, &format!("{add} 127.0.0.1")), &["in force"]);

    let message = b"<13>Jan  1 00:00:00 mon-1 pump: occlusion";
    let device = UdpSocket::bind("127.0.0.1:0").unwrap();
    wait_for("rsyslogd to write the message", || {
        device.send_to(message, listen).unwrap();
        device.send_to(message, listen).unwrap();
        let written = std::fs::read_to_string(&messages).ok()?;
        written.contains("mon-1 pump: occlusion\n").then_some(())
    });
    let objects = wait_for("two objects", || {
        Some(listed(stack)).filter(|it| it.len() > 1)
    });
    for object in &objects[..2] {
        let id = object["object_id"].as_str().unwrap();
        assert_eq!(object["protocol"], "udp");
        assert_eq!(got(stack, id), message);
        assert_prints(stack.ward(&["archive", "show", id]), &["<13>Jan"]);
    }
    let edit = format!("service edit logs --upstream {} --wait=60", free_address());
    let printed = String::from_utf8(run(stack, &edit).stdout).unwrap();
    assert!(printed.contains("in force"), "{printed}");
    assert!(!printed.contains("--end-connections"), "{printed}");
}

fn poll_snmp(stack: &Stack, dir: &Path) {
    let listen = free_address();
    let agent = free_address();
    let settings =
        format!("agentaddress udp:{agent}\nrocommunity public 127.0.0.1\nsysLocation bed-17\n");
    std::fs::write(dir.join("snmpd.conf"), settings).unwrap();
    let arguments = "-f -C -I -smux -c snmpd.conf -Lf snmpd.log";
    let _snmpd = Daemon(program(SNMPD, arguments, dir).spawn().unwrap());
    let add = format!(
        "route add mon-1 --reverse --service snmp --protocol udp --target {agent} \
         --listen core={listen} --from 127.0.0.1 --wait=60"
    );
    assert_prints(run(stack, &add), &["in force"]);
    let location = wait_for("the agent's answer", || location(listen, dir));
    assert_eq!(location, "\"bed-17\"\n");
}

fn location(agent: SocketAddr, dir: &Path) -> Option<String> {
    let arguments = format!("-v2c -c public -t 1 -r 0 -Oqv {agent} 1.3.6.1.2.1.1.6.0");
    let output = program(SNMPGET, &arguments, dir).output().unwrap();
    let printed = String::from_utf8(output.stdout).unwrap();
    output.status.success().then_some(printed)
}
