//! An rsyslog or syslog-ng of our own on loopback, which demands a client certificate.

use std::env::consts::ARCH;
use std::fs;
use std::io::Write;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::process::Command;

use crate::peers::authority::{Authority, CertificateExpiry};
use crate::process::ports::free_address;
use crate::process::programs::KillOnDrop;

/// What receives.
#[derive(Clone, Copy, Debug, PartialEq, Eq, clap::ValueEnum)]
pub enum Program {
    /// rsyslog with GnuTLS.
    Rsyslog,
    /// rsyslog with OpenSSL.
    RsyslogOpenssl,
    /// The source `network()` of syslog-ng, which splits at line feeds.
    SyslogNg,
}

/// Writes each message as a line: priority, MSGID and MSG, separated by a space.
pub struct Receiver {
    pub address: SocketAddr,
    dir: PathBuf,
    program: Program,
    process: Option<KillOnDrop>,
}

impl Receiver {
    /// Writes its settings and all certificates to `dir`. None if the program is not installed.
    ///
    /// # Panics
    /// When `dir` cannot be written.
    pub fn prepare(dir: &Path, program: Program) -> Option<Self> {
        let authority = Authority::new("SOC");
        let address = free_address();
        let settings = match program {
            Program::Rsyslog => rsyslog_settings(dir, "gtls", address)?,
            Program::RsyslogOpenssl => rsyslog_settings(dir, "ossl", address)?,
            Program::SyslogNg => syslog_ng().map(|_| syslog_ng_settings(dir, address))?,
        };
        let [server, client] = ["siem.test", "collector.test"]
            .map(|name| authority.issue(name, CertificateExpiry::Later));
        fs::create_dir_all(dir).expect("a folder of ours");
        for (name, text) in [
            ("ca.pem", authority.pem),
            ("server.pem", server.chain),
            ("server.key", server.key),
            ("client.pem", client.chain),
            ("client.key", client.key),
            (SETTINGS, settings),
            (OUTPUT, String::new()),
        ] {
            fs::write(dir.join(name), text).expect("a folder of ours");
        }
        Some(Self {
            address,
            dir: dir.to_owned(),
            program,
            process: None,
        })
    }

    /// The beginning of a table of `collector.toml` that sends to it.
    pub fn table(&self, name: &str) -> String {
        let address = self.address;
        let dir = self.dir.display();
        let framing = match self.program {
            Program::Rsyslog | Program::RsyslogOpenssl => "",
            Program::SyslogNg => "framing = \"lines\"\n",
        };
        format!(
            "[[siem]]\nname = \"{name}\"\nsyslog = \"{address}\"\nserver_name = \"siem.test\"\n\
             ca_file = \"{dir}/ca.pem\"\ncertificate_file = \"{dir}/client.pem\"\n\
             key_file = \"{dir}/client.key\"\n{framing}"
        )
    }

    /// Starts it, and does not wait.
    pub fn start(&mut self) {
        let mut command;
        if let Some(program) = syslog_ng().filter(|_| self.program == Program::SyslogNg) {
            command = program;
            command.args(["--foreground", "--no-caps"]);
            for (option, name) in [("-R", "persist"), ("-c", "control"), ("-p", PID_FILE)] {
                command.arg(option).arg(self.dir.join(name));
            }
        } else {
            command = Command::new("/usr/sbin/rsyslogd");
            command.args(["-n", "-i"]).arg(self.dir.join(PID_FILE));
        }
        command.arg("-f").arg(self.dir.join(SETTINGS));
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

/// Debian's package conflicts with rsyslog, so `.ci/run` unpacks it into `target`.
fn syslog_ng() -> Option<Command> {
    let root = concat!(env!("CARGO_MANIFEST_DIR"), "/../../target/syslog-ng");
    let own = format!("{root}/usr/lib/syslog-ng");
    let triple = format!("{ARCH}-linux-gnu");
    let mut entries = fs::read_dir(&own).ok()?.flatten().map(|it| it.path());
    let modules = entries.find(|it| it.join("libafsocket.so").exists())?;
    let libraries = format!("{own}:{root}/usr/lib/{triple}:{root}/lib/{triple}");
    let mut command = Command::new(format!("{root}/usr/sbin/syslog-ng"));
    command.env("LD_LIBRARY_PATH", libraries);
    command.arg("--module-path").arg(modules);
    Some(command)
}

fn syslog_ng_settings(dir: &Path, address: SocketAddr) -> String {
    let dir = dir.display();
    let ip = address.ip();
    let port = address.port();
    format!(
        r#"@version: 3.38
options {{ use-dns(no); dns-cache(no); }};
log {{
  source {{ network(ip("{ip}") port({port}) transport("tls") flags(syslog-protocol)
    tls(ca-file("{dir}/ca.pem") cert-file("{dir}/server.pem") key-file("{dir}/server.key"))); }};
  destination {{ file("{dir}/{OUTPUT}" template("$PRI $MSGID $MSG\n")); }};
  flags(flow-control);
}};
"#
    )
}

/// None if rsyslog or its driver for TLS is not installed.
fn rsyslog_settings(dir: &Path, driver: &str, address: SocketAddr) -> Option<String> {
    fs::metadata(format!(
        "/usr/lib/{ARCH}-linux-gnu/rsyslog/lmnsd_{driver}.so"
    ))
    .ok()?;
    let dir = dir.display();
    let ip = address.ip();
    let port = address.port();
    Some(format!(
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
    ))
}

const SETTINGS: &str = "receiver.conf";
const OUTPUT: &str = "received.log";
const PID_FILE: &str = "receiver.pid";
