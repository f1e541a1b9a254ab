//! Routes of the cluster in a hospital of network namespaces: many are imported at once while real
//! clients speak; identities try to leave the bounds; an edge is away, and then the KMS.

mod bounds;
mod hospital;
mod traffic;

use std::fmt::Write;
use std::net::Ipv4Addr;
use std::path::Path;
use std::time::Duration;

pub use bounds::Attempt;
use common::reason::Reason;
use routes::Route;

use self::hospital::{EDGES, Hospital, at, route};
use self::traffic::{HL7, Servers, Speaker, answered};
use crate::network::namespaces::Network;
use crate::peers::dicom;
use crate::process::programs::python_with;
use crate::process::tool::path_text;

pub const TOOLS: &str = "routes in network namespaces (run as root, with iproute2, dcmtk, and \
    pip's hl7 and pydicom)";

#[derive(Debug)]
pub struct Report {
    /// The import, and the changes after it.
    pub changes: Changes,
    /// What an operator's identity tried.
    pub attempts: Vec<Attempt>,
    /// Why a gateway's identity could not change a route.
    pub gateway_refused: Option<Reason>,
    /// The gateways at which a route was pending while its edge, `edge-2`, was away.
    pub pending_while_away: Vec<String>,
    /// Whether its device was answered at the new port once that edge had reported.
    pub answered_when_back: bool,
    /// Imported devices that were answered after the KMS had ended and all gateways were restarted.
    pub answered_without_kms: usize,
}

#[derive(Debug)]
pub struct Changes {
    /// From the start of `ward route import` until the cluster lists all routes as in force.
    pub import_took: Duration,
    /// Imported devices that were then answered at their first try.
    pub answered: usize,
    /// Until each single change was in force: a new device, its move to another edge, and back.
    /// `None` where the device was not answered then.
    pub single: [Option<Duration>; 3],
    pub clients: usize,
    /// Answers that they got from the beginning of the import on.
    pub answers: usize,
    /// Clients whose flow was cut or refused.
    pub cut: usize,
}

/// Runs it with so many imported routes, two at least; `None` without [`TOOLS`].
///
/// # Panics
/// When a process does not start, or a route does not come into force.
pub fn run(ward: &Path, dir: &Path, routes: usize) -> Option<Report> {
    let python = python_with("hl7").filter(|_| Network::is_possible())?;
    let mut images = dicom::test_files()?.into_iter();
    let image = images.find(|file| file.path.ends_with("CT_small.dcm"))?;
    let ward = std::path::absolute(ward).expect("a path");
    let network = hospital::network();
    Some(network.within("kms", || {
        let mut hospital = Hospital::start(&network, &ward, dir);
        let _servers = Servers::start(&hospital, &python);
        let mut routes: Vec<_> = (0..routes).map(imported).collect();
        let speakers = Speaker::start_all(&hospital, &python, &image.path);
        let changes = change_while_speaking(&hospital, speakers, &routes);
        let attempts = bounds::attempts(&hospital);
        let gateway_refused = bounds::change_as_gateway(&hospital);
        let pending_while_away = change_while_away(&mut hospital, &mut routes[1]);
        let answered_when_back = answered(&hospital, &routes[1..2]) == 1;
        restart_without_kms(&mut hospital);
        Report {
            changes,
            attempts,
            gateway_refused,
            pending_while_away,
            answered_when_back,
            answered_without_kms: answered(&hospital, &routes),
        }
    }))
}

/// Every other one shares its listener with the monitor that speaks at its edge.
fn imported(number: usize) -> Route {
    let edge = EDGES[number % EDGES.len()];
    let number = u16::try_from(number).expect("no more than a change takes");
    let port = if number % 2 == 0 { HL7 } else { 3000 + number };
    let from = Ipv4Addr::from_bits(Ipv4Addr::new(10, 21, 0, 1).to_bits() + u32::from(number));
    route(&format!("pump-{number}"), edge, port, from)
}

fn change_while_speaking(
    hospital: &Hospital<'_>,
    mut speakers: Vec<Speaker>,
    routes: &[Route],
) -> Changes {
    assert!(
        speakers.iter_mut().all(Speaker::continues),
        "all clients speak"
    );
    let before: usize = speakers.iter().map(Speaker::answers).sum();
    let import_took = import(hospital, routes);
    let answered_at_once = answered(hospital, routes);
    let single = ["edge-1", "edge-2", "edge-1"].map(|edge| {
        let route = route("traveller", edge, HL7, Ipv4Addr::new(10, 21, 255, 1));
        let begun = sys::clock::monotonic();
        let revision = hospital.put(&route);
        // Also the edge that it leaves.
        hospital.wait_for_device("all gateways apply it", Some(&route.device), |list| {
            list.gateways.iter().all(|it| it.revision >= Some(revision))
        });
        let took = begun.elapsed();
        (answered(hospital, &[route]) == 1).then_some(took)
    });
    let continuing = speakers.iter_mut().map(Speaker::continues);
    Changes {
        cut: continuing.filter(|continues| !continues).count(),
        import_took,
        answered: answered_at_once,
        single,
        clients: speakers.len(),
        answers: speakers.iter().map(Speaker::answers).sum::<usize>() - before,
    }
}

fn import(hospital: &Hospital<'_>, routes: &[Route]) -> Duration {
    let mut csv = "device,protocol,edge,listen,from,service\n".to_owned();
    for it in routes {
        let device = &it.device;
        let edge = &it.edge;
        let listen = it.listen;
        let from = &it.from[0];
        writeln!(csv, "{device},hl7,{edge},{listen},{from},lab").expect("a string");
    }
    let file = hospital.root.join("devices.csv");
    std::fs::write(&file, csv).expect("a file");
    let begun = sys::clock::monotonic();
    hospital
        .tool
        .run_as_operator(&["route", "import", &path_text(&file), "--wait=600"], None);
    hospital.wait_in_force(None);
    begun.elapsed()
}

/// Changes a route of `edge-2` while that is away. Returns where it was pending meanwhile.
fn change_while_away(hospital: &mut Hospital<'_>, route: &mut Route) -> Vec<String> {
    hospital.kill("edge-2");
    route.listen = at("edge-2", 2999);
    hospital.put(route);
    let mut list = hospital.wait_for_device("the cores report", Some(&route.device), |list| {
        let mut pending = list.routes.iter().flat_map(|(_, status)| &status.pending);
        pending.all(|gateway| gateway.starts_with("edge"))
    });
    hospital.restart("edge-2");
    hospital.wait_in_force(None);
    list.routes.remove(0).1.pending
}

fn restart_without_kms(hospital: &mut Hospital<'_>) {
    hospital.kill("kms");
    for gateway in ["core-1", "core-2"].into_iter().chain(EDGES) {
        hospital.kill(gateway);
        hospital.restart(gateway);
    }
}
