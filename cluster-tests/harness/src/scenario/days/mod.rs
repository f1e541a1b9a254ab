//! Days on a ward, in minutes: connections that are idle most of the time and must last, while
//! certificates expire, links fail, and the core is replaced.
//!
//! ```text
//!  device ──▶ edge ══ link ══▶ core ──▶ echo server
//! ```
//!
//! Only idle time is left out. Every process has a wall clock that jumps by an hour; in each hour
//! some devices send, and the link fails once. So as many hours, certificates and failures pass as
//! in days. What gateways measure in seconds, such as how long they hold a lost flow, takes its
//! full time.

mod connection;

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::time::Duration;
use std::{fmt, fs};

use fastrand::Rng;
use futures::future::join_all;

use self::connection::Association;
use crate::network::faulty_link::Link;
use crate::peers::echo::Echo;
use crate::process::ports::free_address;
use crate::process::wait;
use crate::site::{Site, settings};

#[derive(Clone, Copy, Debug)]
pub struct Size {
    pub hours: usize,
    /// Connections of each protocol.
    pub connections: usize,
    /// Decides which connection is used when.
    pub seed: u64,
}

/// What is done to connections, the worst last.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Fault {
    Nothing,
    Reset,
    /// The link was away for some seconds.
    Outage,
    /// Tunnels stayed open and forwarded nothing.
    Blackhole,
    /// The core was stopped and started again.
    Replacement,
}

#[derive(Debug)]
pub struct Report {
    pub size: Size,
    /// How often each fault was injected, and the sum of the tunnels at these times.
    pub faults: BTreeMap<Fault, (usize, usize)>,
    /// How often each certificate was renewed, by its folder's name.
    pub renewals: BTreeMap<String, usize>,
    /// Bytes that came back unchanged.
    pub bytes: u64,
    /// Lost connections, by protocol and worst fault.
    pub lost: BTreeMap<(&'static str, Fault), usize>,
}

/// Runs it; `None` where processes cannot have clocks of their own.
///
/// # Panics
/// When something else comes back than was sent, or a device is not served again.
pub fn run(ward: &Path, dir: &Path, size: Size) -> Option<Report> {
    let runtime = tokio::runtime::Runtime::new().expect("a runtime");
    let mut site = Site::with_clocks(runtime.handle(), ward, dir)?;
    let server = Echo::start(runtime.handle());
    let tunnel = free_address();
    let link = Link::start(runtime.handle(), tunnel);
    let mut random = Rng::with_seed(size.seed);
    let ports = gateways(&mut site, tunnel, link.address, server.address);
    let devices = ports.into_iter().flat_map(|(protocol, port)| {
        let seeds = std::iter::repeat_with(|| random.u64(..)).take(size.connections);
        let devices = seeds.map(|seed| Association::new(protocol, port, seed));
        devices.collect::<Vec<_>>()
    });
    let mut devices: Vec<_> = devices.collect();
    let mut report = Report {
        size,
        faults: BTreeMap::new(),
        renewals: BTreeMap::new(),
        bytes: 0,
        lost: BTreeMap::new(),
    };
    let mut certificates = Certificates::of(&site);
    runtime.block_on(exchange_all(devices.iter_mut().collect(), &mut report));
    for hour in 0..size.hours {
        site.advance_clocks(HOUR);
        let fault = fault_at(hour);
        for device in &mut devices {
            device.faults.insert(fault);
        }
        let (times, tunnels) = report.faults.entry(fault).or_default();
        *times += 1;
        *tunnels += link.open();
        if fault == Fault::Replacement {
            site.replace(CORE);
        }
        let moment = Duration::from_millis(random.u64(..50));
        let speakers = devices.iter_mut();
        let speakers = speakers.filter(|_| random.usize(..IDLE_HOURS) == 0);
        runtime.block_on(async {
            tokio::join!(
                exchange_all(speakers.collect(), &mut report),
                inject(&link, fault, moment),
                // Each process checks its certificates once a second.
                tokio::time::sleep(ROUND_MIN),
            )
        });
        certificates.count_renewals(&mut report.renewals);
    }
    // On a busy machine a renewal may take longer than the rest of its hour.
    wait::within(wait::DEADLINE, || {
        certificates.count_renewals(&mut report.renewals);
        (report.renewals_min() >= size.renewals()).then_some(())
    });
    runtime.block_on(exchange_all(devices.iter_mut().collect(), &mut report));
    site.stop();
    Some(report)
}

/// Starts core and edge, which reach each other through `link`; answers where the devices of each
/// protocol connect.
fn gateways(
    site: &mut Site,
    tunnel: SocketAddr,
    link: SocketAddr,
    server: SocketAddr,
) -> Vec<(&'static str, SocketAddr)> {
    let mut core = settings::tunnel(tunnel);
    let mut edge = String::new();
    let mut ports = Vec::new();
    for (protocol, device) in PROTOCOLS {
        let port = free_address();
        let service = settings::Service {
            name: protocol,
            protocol,
        };
        core += &service.service(server, &[device]);
        edge += &service.route(device, port, (link, CORE));
        ports.push((protocol, port));
    }
    site.start_gateway(CORE, "core", &core);
    for (_, device) in PROTOCOLS {
        site.enroll(device, EDGE, None);
    }
    site.start_gateway(EDGE, "edge", &edge);
    ports
}

/// The fault of each hour.
fn fault_at(hour: usize) -> Fault {
    match (hour % 24, hour % 6) {
        (10, _) => Fault::Replacement,
        (_, 2) => Fault::Blackhole,
        (_, 5) => Fault::Outage,
        _ => Fault::Reset,
    }
}

async fn inject(link: &Link, fault: Fault, moment: Duration) {
    // While some speak.
    tokio::time::sleep(moment).await;
    match fault {
        Fault::Nothing | Fault::Replacement => {}
        Fault::Reset => link.reset(),
        Fault::Blackhole => link.blackhole(),
        Fault::Outage => link.take_down(OUTAGE).await,
    }
}

async fn exchange_all(speakers: Vec<&mut Association>, report: &mut Report) {
    let spoken = speakers.into_iter().map(|device| async {
        let result = device.exchange().await;
        (device.protocol, result)
    });
    for (protocol, result) in join_all(spoken).await {
        report.bytes += result.bytes;
        if let Some(fault) = result.lost {
            *report.lost.entry((protocol, fault)).or_default() += 1;
        }
    }
}

/// Files of certificates, and what was in them.
struct Certificates(BTreeMap<PathBuf, Vec<u8>>);

impl Certificates {
    /// Those of the gateways and devices.
    fn of(site: &Site) -> Self {
        let devices = site.home(EDGE).join("state/devices");
        let devices = PROTOCOLS.map(|(_, device)| devices.join(device));
        let gateways = [CORE, EDGE].map(|name| site.home(name));
        let folders = devices.into_iter().chain(gateways);
        let files = folders.map(|folder| (folder.join("cert.pem"), Vec::new()));
        let mut certificates = Self(files.collect());
        certificates.count_renewals(&mut BTreeMap::new());
        certificates
    }

    /// Counts those that have changed.
    fn count_renewals(&mut self, renewals: &mut BTreeMap<String, usize>) {
        for (file, known) in &mut self.0 {
            let now = fs::read(file).unwrap_or_default();
            let folder = file.parent().and_then(Path::file_name);
            let name = folder.expect("a folder").to_string_lossy().into_owned();
            let renewed = usize::from(*known != now);
            *renewals.entry(name).or_default() += renewed;
            *known = now;
        }
    }
}

impl Size {
    /// The least that each certificate must have been renewed.
    fn renewals(&self) -> usize {
        // It is due after 9.6 hours, and noticed in the one that follows.
        self.hours / 11
    }
}

impl Report {
    /// Compares it with what is promised.
    ///
    /// # Panics
    /// When connections were lost needlessly, certificates were not renewed, or no tunnel was open
    /// during a fault.
    pub fn check(&self) {
        assert_eq!(self.lost_needlessly(), 0, "lost needlessly: {self}");
        let renewed = self.renewals_min();
        let due = self.size.renewals();
        assert!(renewed >= due, "not renewed: {self}");
        let mut tunnels = self.faults.values().map(|(_, tunnels)| *tunnels);
        assert!(
            tunnels.all(|tunnels| tunnels > 0),
            "no tunnel was open during a fault: {self}"
        );
    }

    /// Lost connections that should have been resumed over another tunnel: both gateways have a
    /// replay buffer for them, and ran all the time.
    fn lost_needlessly(&self) -> usize {
        let in_vain = self.lost.iter();
        let in_vain = in_vain
            .filter(|((protocol, fault), _)| *protocol != "tcp" && *fault != Fault::Replacement);
        in_vain.map(|(_, count)| count).sum()
    }

    /// The least that any certificate was renewed.
    fn renewals_min(&self) -> usize {
        self.renewals.values().copied().min().unwrap_or_default()
    }
}

impl fmt::Display for Report {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        let size = self.size;
        let links = self.size.connections;
        writeln!(
            out,
            "seed {}: {} hours by the clocks of all processes; {links} connections each of hl7, \
             dicom and tcp",
            size.seed, size.hours
        )?;
        writeln!(
            out,
            "certificates hold for a day and are due after 9.6 hours; renewed: {:?}",
            self.renewals
        )?;
        for (fault, (times, tunnels)) in &self.faults {
            writeln!(out, "{fault:?}: {times} times, {tunnels} tunnels")?;
        }
        writeln!(out, "{} bytes came back unchanged", self.bytes)?;
        for ((protocol, fault), count) in &self.lost {
            writeln!(out, "lost: {count:>4} of {protocol:<5} by {fault:?}")?;
        }
        write!(
            out,
            "lost though both gateways ran: {}",
            self.lost_needlessly()
        )
    }
}

const CORE: &str = "core-1";
const EDGE: &str = "edge-1";
const PROTOCOLS: [(&str, &str); 3] = [("hl7", "mon-1"), ("dicom", "ct-1"), ("tcp", "pump-1")];
const HOUR: Duration = Duration::from_secs(3600);
const ROUND_MIN: Duration = Duration::from_millis(1_500);
const OUTAGE: Duration = Duration::from_secs(3);
/// A connection is used in one hour of so many.
const IDLE_HOURS: usize = 3;
