//! The findings of two third-party scanners, sslscan and testssl.sh, at each port.

use std::net::SocketAddr;
use std::process::{Command, Stdio};
use std::{fmt, thread};

use crate::site::Site;

pub const TOOLS: [&str; 2] = ["sslscan", "testssl"];

/// Where testssl.sh also tries suites and vulnerabilities, which takes most of its time. It checks
/// protocols and certificates at every port, and sslscan protocols, suites and groups.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FullScan {
    EveryPort,
    /// At the devices' port, which alone speaks TLS 1.2, and at the join port. The other ports get
    /// their versions, suites and groups from the same function as the join port.
    EachConfiguration,
}

/// One scanner at one port.
#[derive(Debug)]
pub struct Scan {
    pub tool: &'static str,
    pub port: &'static str,
    /// What must be fixed; for testssl.sh, everything that it rates low or worse.
    pub findings: Vec<String>,
    /// What it found and is accepted: see [`accepted`].
    pub accepted: Vec<String>,
    /// The number of checks that passed.
    pub checks: usize,
    /// Whether the port closed the connection before the scan was complete.
    pub cut_short: bool,
}

/// What testssl.sh reports of every certificate that is not for the web, and why it is right here.
const ACCEPTED: [(&str, &str); 10] = [
    (
        "engine_problem",
        "it means the scanner's own openssl, which has no GOST",
    ),
    (
        "cert_trust",
        "peers are known by SPIFFE ids, not by host names",
    ),
    (
        "cert_chain_of_trust",
        "the authority is the cluster's or the hospital's own",
    ),
    (
        "cert_expirationStatus",
        "certificates hold for a day and renew themselves",
    ),
    (
        "cert_notAfter",
        "certificates hold for a day and renew themselves",
    ),
    (
        "secure_client_renego",
        "it has no certificate to try with, and rustls never renegotiates",
    ),
    (
        "BREACH",
        "it has no certificate to try with, and nothing compresses there",
    ),
    (
        "cert_validityPeriod",
        "how long a hospital's own certificates hold is for its authority to say",
    ),
    (
        "cert_revocation",
        "the cluster looks at each peer's status, without lists",
    ),
    (
        "cert_notBefore",
        "the site's clocks are ahead of this machine's",
    ),
];

/// A warning of testssl.sh, and why it is accepted. In TLS 1.3 a client's handshake ends before the
/// server refuses it, so the warning comes when openssl reads the refusal before it exits.
const OPENSSL_REFUSED: (&str, &str) = (
    "Your OpenSSL cannot connect to",
    "it has no certificate, so the port refuses it; the checks run all the same",
);

/// A port that speaks TLS.
#[derive(Clone, Copy)]
struct Port {
    name: &'static str,
    address: SocketAddr,
    /// Whether TLS 1.2 is spoken there, too.
    tls12: bool,
    /// See [`FullScan`].
    is_scanned_fully: bool,
}

/// Runs each scanner at each port, all at the same time.
pub(super) fn run(
    site: &Site,
    segment: SocketAddr,
    tunnel: SocketAddr,
    full: FullScan,
) -> Vec<Scan> {
    let listen = site.cluster.listen(1);
    let ports = [
        ("segment", segment),
        ("tunnel", tunnel),
        ("api", listen.api),
        ("peer", listen.peer),
        ("join", listen.join),
    ];
    let ports = ports.map(|(name, address)| Port {
        name,
        address,
        tls12: name == "segment",
        is_scanned_fully: full == FullScan::EveryPort || matches!(name, "segment" | "join"),
    });
    let scanners = [(TOOLS[0], sslscan as fn(Port) -> Scan), (TOOLS[1], testssl)];
    let installed = scanners.into_iter().filter(|(tool, _)| is_installed(tool));
    let scans = installed.flat_map(|(_, scan)| {
        ports.map(|port| thread::spawn(move || scan_again_if_cut(scan, port)))
    });
    let scans: Vec<_> = scans.collect();
    let scans = scans.into_iter();
    scans
        .map(|scan| scan.join().expect("a scan does not panic"))
        .collect()
}

/// Whether a scanner can be started.
pub fn is_installed(tool: &str) -> bool {
    let version = Command::new(tool).arg("--version").output();
    version.is_ok()
}

/// A node limits handshakes by address, and ten scans run at once; and sslscan gives up when it is
/// refused early. So an incomplete scan is repeated.
fn scan_again_if_cut(scan: fn(Port) -> Scan, port: Port) -> Scan {
    let mut found = scan(port);
    for _ in 0..3 {
        if found.cut_short {
            found = scan(port);
        }
    }
    found
}

fn sslscan(port: Port) -> Scan {
    let mut command = Command::new("sslscan");
    command.arg("--no-colour").arg(port.address.to_string());
    let output = command.stdin(Stdio::null()).output().expect("it was there");
    let [report, errors] =
        [output.stdout, output.stderr].map(|text| String::from_utf8_lossy(&text).into_owned());
    let mut scan = Scan::new("sslscan", port);
    scan.cut_short = report.contains("ERROR") || errors.contains("ERROR");
    for line in report.lines() {
        let columns: Vec<&str> = line.split_whitespace().collect();
        let right = match columns[..] {
            ["TLSv1.2", state @ ("enabled" | "disabled")] => (state == "enabled") == port.tls12,
            ["TLSv1.3", "enabled"] => true,
            [_, "enabled"] | ["TLSv1.3", "disabled"] => false,
            [_, "disabled"] => true,
            ["Preferred" | "Accepted", _, _, _, suite, ..] => is_strong(suite),
            [_, "not", "vulnerable", ..] => true,
            [_, "vulnerable", ..] => false,
            ["Insecure", ..] => false,
            _ => continue,
        };
        scan.checks += 1;
        if !right {
            scan.findings.push(line.to_owned());
        }
    }
    scan
}

/// Forward secrecy and authenticated encryption, as BCP 195 has it.
fn is_strong(suite: &str) -> bool {
    let fresh = suite.starts_with("TLS_") || suite.starts_with("ECDHE-");
    fresh && (suite.contains("GCM") || suite.contains("CHACHA20"))
}

fn testssl(port: Port) -> Scan {
    let folder = tempfile::tempdir().expect("a temporary folder");
    let json = folder.path().join("found.json");
    let mut command = Command::new("testssl");

    // Each openssl that it starts would parse all public authorities, none of which signs for Ward.
    // Its check of the chain has stores of its own.
    command.env("SSL_CERT_FILE", "/dev/null");
    // bash handles bytes faster than UTF-8.
    command.env("LC_ALL", "C");
    // A loopback address has no records.
    command.args(["--nodns", "none"]);

    // With `--warnings batch` it would end at a warning, see `OPENSSL_REFUSED`.
    command.args(["--quiet", "--warnings", "off"]);
    // Protocols and the certificate.
    command.args(["-p", "-S"]);
    if port.is_scanned_fully {
        // Suites, forward secrecy, preferences and every vulnerability. That leaves the headers of
        // web sites and the tables of what browsers would agree on.
        command.args(["-s", "-f", "-P", "-U"]);
    }
    command.arg("--jsonfile").arg(&json);
    command.arg(port.address.to_string());
    command.stdin(Stdio::null()).stdout(Stdio::null());
    command.stderr(Stdio::null());
    command.status().expect("it was there");
    let found = std::fs::read(&json).expect("it has written what it found");
    let found: Vec<serde_json::Value> = serde_json::from_slice(&found).expect("JSON");
    let mut scan = Scan::new("testssl", port);
    for one in &found {
        let field = |name: &str| one[name].as_str().unwrap_or_default();
        let id = field("id");
        let severity = field("severity");
        let text = format!("{id}: {severity}, {}", field("finding"));
        // What follows a space names one of several certificates.
        let id = id.split_whitespace().next().unwrap_or_default();
        match severity {
            "DEBUG" => {}
            "OK" | "INFO" => scan.checks += 1,
            "WARN" if text.contains(OPENSSL_REFUSED.0) => scan.accepted.push(text),
            _ if ACCEPTED.iter().any(|(accepted, _)| *accepted == id) => scan.accepted.push(text),
            _ => scan.findings.push(text),
        }
    }
    let mut findings = scan.findings.iter();
    scan.cut_short = findings.any(|it| it.starts_with("scanTime"));
    scan
}

impl Scan {
    fn new(tool: &'static str, port: Port) -> Self {
        Self {
            tool,
            port: port.name,
            findings: Vec::new(),
            accepted: Vec::new(),
            checks: 0,
            cut_short: false,
        }
    }
}

impl fmt::Display for Scan {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        let findings = self.findings.len();
        let accepted = self.accepted.len();
        write!(
            out,
            "{:<8} {:<8} {:>3} in order, {accepted} accepted, {findings} findings",
            self.tool, self.port, self.checks
        )?;
        for finding in &self.findings {
            write!(out, "\n  FOUND {finding}")?;
        }
        Ok(())
    }
}

/// What is accepted, with the reasons.
pub fn accepted() -> impl Iterator<Item = String> {
    let all = ACCEPTED.iter().chain([&OPENSSL_REFUSED]);
    all.map(|(id, reason)| format!("accepted {id:<22} {reason}"))
}
