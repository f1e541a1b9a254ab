//! The chapters in their order, and who appears in them.

mod archive;
mod audit;
mod containment;
mod leader;
mod picture;
mod rotation;
mod traffic;

use std::collections::BTreeSet;
use std::net::SocketAddr;

use kms_client::Client;
use kms_client::model::Device;
use net::identity::IdentityDir;
use sys::port::ReservedPort;

use super::broken;
use super::commands::{add_route, add_service};
use super::monitor::Server;
use super::narration::{Narration, time};
use super::scanner::Pacs;
use super::stack::{Home, Up, reserve_port};
use super::tap::Tap;
use crate::error::Failure;

const MONITOR: &str = "monitor-3w";
const SCANNER: &str = "scanner-2";
const MONITOR_KEY: &str = "device/monitor-3w";

pub(super) struct DemoStack<'a> {
    home: &'a Home,
    tap: Tap,
    server: Server,
    /// Where the monitor connects: the edge, though it does not know.
    monitor_port: SocketAddr,
    pacs: Pacs,
    scanner_port: SocketAddr,
    /// For the edge, which binds both.
    _reserved_ports: [ReservedPort; 2],
    /// A name that occurs nowhere else on this machine.
    unique_name: String,
    /// All that the monitor sent, over all connections.
    sent: Vec<u8>,
    up: Option<Up>,
}

impl<'a> DemoStack<'a> {
    /// Prepares everybody; the stack is started in the first chapter.
    pub(super) async fn meet(home: &'a Home) -> Result<Self, Failure> {
        let reserved = [reserve_port()?, reserve_port()?];
        let [monitor, scanner] = &reserved;
        Ok(Self {
            home,
            tap: Tap::start(home.dir()).await?,
            server: Server::start().await?,
            monitor_port: monitor.address(),
            pacs: Pacs::start().map_err(|error| Failure::io("the archive system", &error))?,
            scanner_port: scanner.address(),
            _reserved_ports: reserved,
            unique_name: format!("DOE^JANE^{}", envelope::id::ObjectId::random()),
            sent: Vec::new(),
            up: None,
        })
    }

    pub(super) async fn leave(self) -> Result<(), Failure> {
        match self.up {
            Some(up) => up.stop().await,
            None => Ok(()),
        }
    }

    /// Returns when nothing runs any more.
    pub(super) async fn ended(&mut self) {
        if let Some(up) = &mut self.up {
            up.ended().await;
        }
    }

    /// Its devices, and where they connect.
    pub(super) fn routes(&self) -> [(&'static str, SocketAddr); 2] {
        [(MONITOR, self.monitor_port), (SCANNER, self.scanner_port)]
    }

    pub(super) fn client(&self) -> Result<Client, Failure> {
        Ok(Client::open(self.home.dir().join("operator"))?)
    }
}

pub(super) async fn run(
    narration: &mut Narration,
    stack: &mut DemoStack<'_>,
) -> Result<(), Failure> {
    start(narration, stack).await?;
    traffic::run(narration, stack).await?;
    picture::run(narration, stack).await?;
    rotation::run(narration, stack).await?;
    leader::run(narration, stack).await?;
    containment::run(narration, stack).await?;
    archive::run(narration, stack).await?;
    audit::run(narration, stack).await
}

async fn start(narration: &mut Narration, stack: &mut DemoStack<'_>) -> Result<(), Failure> {
    narration.step("Ward starts on this machine");
    let begun = sys::clock::monotonic();
    // Stored before the wait, so that it is stopped in order also after an early Ctrl-C.
    let up = stack.up.insert(Up::start(stack.home, stack.tap.address)?);
    narration.during("starting", up.ready()).await?;
    let took = begun.elapsed();
    let status = stack.client()?.cluster_status().await?;
    let nodes = status.nodes.len();
    let gateways = status.gateways.len();
    let up = format!(
        "{nodes} KMS nodes, {gateways} gateways, ready after {}",
        time(took)
    );
    narration.report("running", up);

    let connecting = Box::pin(connect_devices(stack));
    narration.during("connecting devices", connecting).await?;

    let devices = stack.client()?.list_devices().await?;
    let names: Vec<_> = devices.iter().map(|device| device.id.as_str()).collect();
    if !have_own_keys(stack, &devices, stack.routes().len())? {
        return Err(broken("not every device has a key of its own"));
    }
    narration.report(
        "enrolled",
        format!("{}, each with a key of its own", names.join(" and ")),
    );
    Ok(())
}

/// The routes are the cluster's: `ward up --route` would name each server by its address.
async fn connect_devices(stack: &DemoStack<'_>) -> Result<(), Failure> {
    let dir = stack.home.dir();
    add_service(dir, "records", "hl7", stack.server.address).await?;
    add_service(dir, "pacs", "dicom", stack.pacs.address).await?;

    add_route(dir, MONITOR, stack.monitor_port, "--service records").await?;
    add_route(dir, SCANNER, stack.scanner_port, "--service pacs").await
}

/// Whether there are so many devices and no key occurs twice: neither one that the archive seals
/// by, nor one of a certificate.
fn have_own_keys(stack: &DemoStack<'_>, devices: &[Device], count: usize) -> Result<bool, Failure> {
    let mut sealing = BTreeSet::new();
    let mut identities = BTreeSet::new();
    let folder = stack.home.dir().join("edge/devices");
    for device in devices {
        let identity = IdentityDir::new(folder.join(&device.id)).load()?;
        sealing.insert(device.key_id.to_string());
        identities.insert(identity.facts().spki_sha256);
    }
    Ok([devices.len(), sealing.len(), identities.len()] == [count; 3])
}
