//! Every TLS port of a site: what scanners find, and whether clients without authorization are
//! refused.

mod attempts;
mod credentials;
mod pki;
mod scans;

use std::collections::BTreeMap;
use std::fmt;
use std::net::SocketAddr;
use std::path::Path;
use std::time::Duration;

use self::attempts::{TestedPort, TestedRequest};
use self::credentials::TestCredentials;
use self::pki::TestPki;
pub use self::scans::{FullScan, Scan, TOOLS, accepted, is_installed};
use crate::peers::hl7::AckServer;
use crate::process::ports::free_address;
use crate::process::wait;
use crate::site::Site;
use crate::site::settings::{self, RESULTS};

#[derive(Debug)]
pub struct Report {
    /// One a scanner and port; scanners that are not installed have none.
    pub scans: Vec<Scan>,
    /// Correct refusals, by port and reason.
    pub refused: BTreeMap<(&'static str, String), usize>,
    /// Clients that should have been refused: which, where and how.
    pub wrongly_served: Vec<String>,
    /// Who should be served and was not, before or after.
    pub wrongly_refused: Vec<String>,
}

/// Runs it; `None` where the site cannot have its own clocks.
///
/// # Panics
/// When the site does not start.
pub fn run(ward: &Path, dir: &Path, full: FullScan) -> Option<Report> {
    let runtime = tokio::runtime::Runtime::new().expect("a runtime");
    let server = AckServer::start();
    let mut site = Site::with_clocks(runtime.handle(), ward, &dir.join("site"))?;
    let pki = TestPki::new(&dir.join("pki"));
    let expired = expired(&mut site, &server);
    let [segment, tunnel] = gateways(&mut site, &server, &pki);
    let doors = tested_ports(&site, segment, tunnel);
    let scans = scans::run(&site, segment, tunnel, full);
    let mut report = Report {
        scans,
        refused: BTreeMap::new(),
        wrongly_served: Vec::new(),
        wrongly_refused: Vec::new(),
    };
    let credentials = credentials::all(&site, &pki, &expired);
    runtime.block_on(async {
        attempts::authorized(&doors, &credentials, &mut report).await;
        attempts::unauthorized(&doors, &credentials, &mut report).await;
        // The refused clients have not blocked the others.
        attempts::authorized(&doors, &credentials, &mut report).await;
    });
    site.stop();
    Some(report)
}

/// Enrols an operator and a device, and lets their certificates expire: the site is a day and a
/// half older when this returns.
fn expired(site: &mut Site, server: &AckServer) -> Vec<TestCredentials> {
    let folder = site.home("late");
    let out = crate::process::tool::path_text(&folder);
    let tool = &site.cluster.tool;
    tool.enroll(
        &["--role", "operator", "--id", "late"],
        &["--role", "operator", "--out", &out],
    );
    // Tunnels of a device without an offline allowance ignore the end of its certificate.
    site.enroll("late-1", "edge-0", Some(3_600));
    // Nobody is there, which its certificate does not need.
    let route = RESULTS.route("late-1", free_address(), (server.address, "core-1"));
    site.start_gateway("edge-0", "edge", &route);
    let device = site.device_identity("edge-0", "late-1");
    let expired = [("expired operator", folder), ("expired device", device)];
    let expired = expired.map(|(name, folder)| TestCredentials::read(name, &folder));
    site.stop_gateways();
    let operator = site.operator().join("cert.pem");
    let certificate = || std::fs::read(&operator).expect("the operator's certificate");
    let former = certificate();
    site.advance_clocks(A_DAY_AND_A_HALF);
    // A call renews an expired certificate, as soon as the clock of the node has followed.
    wait::until("the operator's certificate is renewed", || {
        site.cluster.tool.json(&["device", "list"]);
        (certificate() != former).then_some(())
    });
    expired.into()
}

/// Starts the gateways; answers where the segment's devices connect, and where edges do.
fn gateways(site: &mut Site, server: &AckServer, pki: &TestPki) -> [SocketAddr; 2] {
    let [segment, tunnel] = crate::process::ports::free_addresses();
    let service = RESULTS.service(server.address, &["mon-1", "late-1"]);
    site.start_gateway("core-1", "core", &(settings::tunnel(tunnel) + &service));
    for device in ["mon-1", "mon-2"] {
        site.enroll(device, "edge-1", None);
    }
    let edge = [
        pki.segment(),
        RESULTS.route("mon-1", segment, (tunnel, "core-1")),
        "tls = \"ward-3\"\n".into(),
        RESULTS.route("mon-2", free_address(), (tunnel, "core-1")),
    ];
    site.start_gateway("edge-1", "edge", &edge.concat());
    [segment, tunnel]
}

/// Every port that authenticates clients by certificate.
fn tested_ports(site: &Site, segment: SocketAddr, tunnel: SocketAddr) -> Vec<TestedPort> {
    let mut doors = vec![
        TestedPort {
            name: "segment",
            address: segment,
            request: TestedRequest::Message,
        },
        TestedPort {
            name: "tunnel",
            address: tunnel,
            request: TestedRequest::Open,
        },
    ];
    for node in site.cluster.numbers() {
        let listen = site.cluster.listen(node);
        doors.push(TestedPort {
            name: "api",
            address: listen.api,
            request: TestedRequest::Call("/ward.v1.KeyService/ListKeys"),
        });
        doors.push(TestedPort {
            name: "peer",
            address: listen.peer,
            request: TestedRequest::Call("/ward.peer.v1.PeerService/GetNodeStatus"),
        });
    }
    doors
}

impl Report {
    /// Compares it with what is promised.
    ///
    /// # Panics
    /// When a scanner found something or did not reach a port, or when a client was served or
    /// refused wrongly.
    pub fn check(&self) {
        for scan in &self.scans {
            assert_eq!(scan.findings, [""; 0], "{} at {}", scan.tool, scan.port);
            assert!(!scan.cut_short, "the scan is incomplete: {scan}");
            assert!(
                scan.checks >= CHECKS_MIN,
                "the scan reached nothing: {scan}"
            );
        }
        assert_eq!(
            self.wrongly_served, [""; 0],
            "clients were served without authorization"
        );
        assert_eq!(
            self.wrongly_refused, [""; 0],
            "authorized clients are served"
        );
        assert!(self.refusals() >= REFUSALS_MIN, "{self}");
    }

    /// The number of correct refusals.
    fn refusals(&self) -> usize {
        self.refused.values().sum()
    }
}

impl fmt::Display for Report {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        for scan in &self.scans {
            writeln!(out, "{scan}")?;
        }
        for ((port, reason), count) in &self.refused {
            writeln!(out, "{port:<8} {count:>5} refused: {reason}")?;
        }
        for served in &self.wrongly_served {
            writeln!(out, "WRONGLY SERVED {served}")?;
        }
        for refused_client in &self.wrongly_refused {
            writeln!(out, "WRONGLY REFUSED {refused_client}")?;
        }
        let refused = self.refusals();
        let served = self.wrongly_served.len();
        write!(
            out,
            "{} tries: {refused} refused, {served} served",
            refused + served
        )
    }
}

/// A scanner reports more checks than this for any port that it has reached.
const CHECKS_MIN: usize = 8;
/// Fewer than there are combinations of credentials, ports and variants.
const REFUSALS_MIN: usize = 200;

/// All but nodes have certificates for a day.
const A_DAY_AND_A_HALF: Duration = Duration::from_secs(36 * 3600);
