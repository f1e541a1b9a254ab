//! An rsyslog of our own on loopback, which demands a client certificate.

use std::fs;
use std::io::Write;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::process::Command;

use crate::peers::authority::{Authority, CertificateExpiry};
use crate::process::ports::free_address;
use crate::process::programs::KillOnDrop;

/// Writes each message as a line: priority, MSGID and MSG, separated by a space.
pub struct Rsyslog {
    /// Where it listens.
    pub address: SocketAddr,
    dir: PathBuf,
    process: Option<KillOnDrop>,
}

impl Rsyslog {
    /// Writes its settings and all certificates to `dir`. `driver` is `gtls` or `ossl`. None if
    /// rsyslog or that driver is not installed.
    ///
    /// # Panics
    /// When `dir` cannot be written.
    pub fn prepare(dir: &Path, driver: &str) -> Option<Self> {
        let modules = format!("/usr/lib/{}-linux-gnu/rsyslog", std::env::consts::ARCH);
        if !Path::new(&format!("{modules}/lmnsd_{driver}.so")).exists() {
            return None;
        }
        let (authority, address) = (Authority::new("SOC"), free_address());
        let [server, client] = ["siem.test", "collector.test"]
            .map(|name| authority.issue(name, CertificateExpiry::Later));
        fs::create_dir_all(dir).expect("a folder of ours");
        for (name, text) in [
            ("ca.pem", authority.pem),
            ("server.pem", server.chain),
            ("server.key", server.key),
            ("client.pem", client.chain),
            ("client.key", client.key),
            ("rsyslog.conf", settings(dir, driver, address)),
            (OUTPUT, String::new()),
        ] {
            fs::write(dir.join(name), text).expect("a folder of ours");
        }
        Some(Self {
            address,
            dir: dir.to_owned(),
            process: None,
        })
    }

    /// The beginning of a table of `collector.toml` that sends to it.
    pub fn table(&self, name: &str) -> String {
        let (address, dir) = (self.address, self.dir.display());
        format!(
            "[[siem]]\nname = \"{name}\"\nsyslog = \"{address}\"\nserver_name = \"siem.test\"\n\
             ca_file = \"{dir}/ca.pem\"\ncertificate_file = \"{dir}/client.pem\"\n\
             key_file = \"{dir}/client.key\"\n"
        )
    }

    /// Starts it, and does not wait.
    pub fn start(&mut self) {
        let mut command = Command::new("/usr/sbin/rsyslogd");
        command
            .args(["-n", "-f"])
            .arg(self.dir.join("rsyslog.conf"));
        command.arg("-i").arg(self.dir.join(PID_FILE));
        self.process = Some(KillOnDrop::start(&mut command));
    }

    /// Sends SIGKILL, and waits for its end.
    ///
    /// # Panics
    /// When its output cannot be written.
    pub fn kill(&mut self) {
        self.process = None;
        crate::process::files::remove(&self.dir.join(PID_FILE));
        // It may have written a part of a line.
        let output = fs::OpenOptions::new().append(true).open(self.output());
        output
            .and_then(|mut it| it.write_all(b"\n"))
            .expect("a file of ours");
    }

    /// The file with the messages.
    pub fn output(&self) -> PathBuf {
        self.dir.join(OUTPUT)
    }
}

fn settings(dir: &Path, driver: &str, address: SocketAddr) -> String {
    let (dir, ip, port) = (dir.display(), address.ip(), address.port());
    format!(
        r#"global(workDirectory="{dir}" processInternalMessages="on"
  DefaultNetstreamDriverCAFile="{dir}/ca.pem"
  DefaultNetstreamDriverCertFile="{dir}/server.pem"
  DefaultNetstreamDriverKeyFile="{dir}/server.key")
module(load="imtcp" StreamDriver.Name="{driver}" StreamDriver.Mode="1"
  StreamDriver.AuthMode="x509/name" PermittedPeer=["collector.test"])
template(name="line" type="string" string="%pri% %msgid% %msg%\n")
ruleset(name="ward") {{ action(type="omfile" file="{dir}/{OUTPUT}" template="line") }}
input(type="imtcp" address="{ip}" port="{port}" ruleset="ward")
action(type="omfile" file="{dir}/rsyslog.log")
"#
    )
}

const OUTPUT: &str = "received.log";
const PID_FILE: &str = "rsyslog.pid";
