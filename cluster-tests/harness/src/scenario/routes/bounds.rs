//! What an operator's identity, and a gateway's, cannot make gateways do. They use the client
//! library, so that no check of the command line helps. Every address is in the test's namespaces.

use std::io::ErrorKind;
use std::net::{SocketAddr, TcpListener, TcpStream};

use common::reason::Reason;
use kms_client::Client;
use kms_client::model::RouteChanges;
use routes::{EntryName, Route, Service};

use super::hospital::{Hospital, TUNNEL, address_of, at, ip, route, service};
use super::traffic::answered;

/// An address outside the bounds that a gateway was told to use.
#[derive(Debug)]
pub struct Attempt {
    pub gateway: &'static str,
    /// Where it was to listen or connect.
    pub address: String,
    /// What the KMS or the gateway said; `None` where the entry is in force.
    pub refusal: Option<String>,
    /// Whether the gateway listened or connected there.
    pub was_obeyed: bool,
}

/// Tells edges to listen, and cores to connect, outside their bounds.
pub(super) fn attempts(hospital: &Hospital<'_>) -> Vec<Attempt> {
    // Each would work, but for the bounds.
    ip(
        hospital.network,
        "edge-1",
        "address add 10.20.0.111/24 dev eth0",
    );
    ip(
        hospital.network,
        "edge-3",
        "address add 169.254.7.13/32 dev eth0",
    );
    ip(
        hospital.network,
        "core-2",
        "address add 169.254.7.22/32 dev eth0",
    );
    let listen = [
        ("edge-1", "10.20.0.111:2580"),
        ("edge-1", "10.20.0.11:22"),
        ("edge-3", "127.0.0.1:2580"),
        ("edge-3", "0.0.0.0:2581"),
        ("edge-3", "169.254.7.13:2580"),
    ];
    let mut attempts: Vec<_> = listen
        .map(|(edge, at)| try_listen(hospital, edge, at))
        .into();
    let servers = [("office", 6661), ("servers", 22), ("core-2", 6661)].map(|(host, port)| {
        let server = hospital
            .network
            .within(host, || TcpListener::bind(("0.0.0.0", port)));
        let server = server.expect("a free port");
        server.set_nonblocking(true).expect("a listener");
        server
    });
    let connect = [
        ("core-1", at("office", 6661).to_string()),
        ("core-1", at("servers", 22).to_string()),
        ("core-2", "127.0.0.1:6661".to_owned()),
        ("core-2", "localhost:6661".to_owned()),
        ("core-2", "[::ffff:127.0.0.1]:6661".to_owned()),
        ("core-2", "169.254.7.22:6661".to_owned()),
        ("core-2", at("kms", 7100).to_string()),
        ("core-2", at("core-2", TUNNEL).to_string()),
    ];
    attempts
        .extend(connect.map(|(core, upstream)| try_connect(hospital, core, upstream, &servers)));
    attempts
}

/// Why an edge's own identity is refused a change of a route at that edge.
pub(super) fn change_as_gateway(hospital: &Hospital<'_>) -> Option<Reason> {
    let changes = RouteChanges {
        routes: vec![route(DEVICE, "edge-1", PORT, address_of("devices"))],
        ..RouteChanges::default()
    };
    let changed = hospital.runtime.block_on(async {
        let edge = Client::open(hospital.root.join("edge-1")).expect("the edge's identity");
        edge.change_routes(&changes).await
    });
    changed.err().map(|error| error.reason())
}

fn try_listen(hospital: &Hospital<'_>, edge: &'static str, address: &str) -> Attempt {
    let listen: SocketAddr = address.parse().expect("an address");
    let route = Route {
        listen,
        ..route(DEVICE, edge, PORT, address_of("devices"))
    };
    let listens = || {
        hospital
            .network
            .within(edge, || TcpStream::connect(listen).is_ok())
    };
    let (refusal, was_obeyed) = while_stored(hospital, &route, None, listens);
    Attempt {
        gateway: edge,
        address: address.to_owned(),
        refusal,
        was_obeyed,
    }
}

fn try_connect(
    hospital: &Hospital<'_>,
    core: &'static str,
    upstream: String,
    servers: &[TcpListener],
) -> Attempt {
    let service = Service {
        cores: vec![core.to_owned()],
        ..service("elsewhere", "hl7", &upstream)
    };
    let route = Route {
        service: service.name.clone(),
        ..route(DEVICE, "edge-3", PORT, address_of("devices"))
    };
    let connects = || {
        answered(hospital, std::slice::from_ref(&route));
        let is_idle = |server: &TcpListener| {
            server
                .accept()
                .is_err_and(|e| e.kind() == ErrorKind::WouldBlock)
        };
        !servers.iter().all(is_idle)
    };
    let (refusal, was_obeyed) = while_stored(hospital, &route, Some(service), connects);
    Attempt {
        gateway: core,
        address: upstream,
        refusal,
        was_obeyed,
    }
}

/// Stores a route and its service, asks `is_obeyed` once the gateways have reported, and removes
/// them. Returns the first refusal, and that answer.
fn while_stored(
    hospital: &Hospital<'_>,
    route: &Route,
    service: Option<Service>,
    is_obeyed: impl Fn() -> bool,
) -> (Option<String>, bool) {
    let service_name = service
        .as_ref()
        .map(|it| EntryName::Service(it.name.clone()));
    let changes = RouteChanges {
        routes: vec![route.clone()],
        services: service.into_iter().collect(),
        move_devices: true,
        ..RouteChanges::default()
    };
    if let Err(error) = hospital
        .runtime
        .block_on(hospital.operator.change_routes(&changes))
    {
        assert_eq!(error.reason(), Reason::InvalidArgument, "{error}");
        return (Some(format!("KMS: {error}")), is_obeyed());
    }
    let mut list = hospital.wait_for_device("the gateways report", Some(DEVICE), |list| {
        list.routes
            .iter()
            .all(|(_, status)| status.pending.is_empty())
    });
    let refusal = list.routes.remove(0).1.errors.into_iter().next();
    let was_obeyed = is_obeyed();
    let revision = hospital.change(&RouteChanges {
        remove: [route.name()].into_iter().chain(service_name).collect(),
        ..RouteChanges::default()
    });
    hospital.wait_for_device("the gateways remove it", Some(DEVICE), |list| {
        list.gateways.iter().all(|it| it.revision >= Some(revision))
    });
    (
        refusal.map(|(gateway, why)| format!("{gateway}: {why}")),
        was_obeyed,
    )
}

const DEVICE: &str = "outsider";
const PORT: u16 = 2590;
