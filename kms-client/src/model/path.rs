//! What the nodes know of gateways' settings files, and what they say of a missing path of life
//! support.

use routes::EntryName;
use ward_proto::admin::v1 as admin;
use ward_proto::v1;

/// A route of declared life support that has no path, or loses it.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct MissingPath {
    /// The device's id.
    pub device_id: String,
    /// The route's service; none for all routes of the device.
    pub service: Option<String>,
    /// `no_edge`, `no_core`, `not_applied`, `gateway_denied`, `forbidden`, `offline_allowance` or
    /// `archive`. Later versions may add others.
    pub cause: String,
    /// Route and cause, for people.
    pub message: String,
}

/// What a gateway's own settings file says about routes.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct GatewaySettings {
    /// Of an edge: its routes and reverse routes.
    pub routes: Vec<FileRoute>,
    /// Of an edge: the cores through which it can serve routes of the cluster.
    pub cores: Vec<String>,
    /// Of a core: the routes that its services and reverse listeners are for.
    pub served: Vec<EntryName>,
    /// Of a core: whether devices wait while it cannot archive.
    pub archive_blocks: bool,
    /// The devices for which the opposite holds.
    pub archive_exceptions: Vec<String>,
    /// Of a core: where it listens for the servers of reverse routes.
    pub reverse_listeners: Vec<FileRoute>,
    /// Whether it runs with `--one-machine`, as under `ward up`, which writes the file.
    pub is_one_machine: bool,
}

/// The routes in the settings file of one gateway, as it has last reported them.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct GatewayFile {
    /// The gateway's id.
    pub gateway_id: String,
    /// Whether it is a core gateway.
    pub is_core: bool,
    /// Whether it has reported its file. Gateways before 0.5.0 do not.
    pub is_reported: bool,
    /// Whether no node knows that it runs. Its file may then have changed since the report.
    pub is_absent: bool,
    /// As in [`GatewaySettings`].
    pub is_one_machine: bool,
    /// Of an edge: its routes and reverse routes. Of a core: its reverse listeners.
    pub routes: Vec<FileRoute>,
}

/// A route or reverse route in an edge's settings file, or a reverse listener in a core's.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct FileRoute {
    /// The device's id.
    pub device_id: String,
    /// The service's name.
    pub service: String,
    /// Such as `hl7`.
    pub protocol: String,
    /// The cores through which the edge serves it.
    pub cores: Vec<String>,
    /// Where the gateway listens, `IP:PORT`; none for a reverse route at an edge.
    pub listen: Option<String>,
    /// The addresses and networks that may connect there; empty means all.
    pub from: Vec<String>,
    /// Of a reverse route at an edge: where the device listens, `HOST:PORT`.
    pub target: Option<String>,
}

/// None if the node did not say.
pub(crate) fn missing_paths_from_wire(wire: Option<v1::MissingPaths>) -> Option<Vec<MissingPath>> {
    let paths = wire?.paths.into_iter().map(|path| MissingPath {
        device_id: path.device_id,
        service: Some(path.service).filter(|service| !service.is_empty()),
        cause: path.cause,
        message: path.message,
    });
    Some(paths.collect())
}

pub(crate) fn gateway_settings_to_wire(settings: &GatewaySettings) -> v1::GatewaySettings {
    let to_wire = |routes: &[FileRoute]| routes.iter().cloned().map(file_route_to_wire).collect();

    v1::GatewaySettings {
        routes: to_wire(&settings.routes),
        cores: settings.cores.clone(),
        served: settings.served.iter().map(Into::into).collect(),
        archive_blocks: settings.archive_blocks,
        archive_exceptions: settings.archive_exceptions.clone(),
        reverse_listeners: to_wire(&settings.reverse_listeners),
        one_machine: settings.is_one_machine,
    }
}

pub(crate) fn gateway_file_from_wire(file: admin::GatewayFile) -> GatewayFile {
    GatewayFile {
        gateway_id: file.gateway_id,
        is_core: file.core,
        is_reported: file.reported,
        is_absent: file.absent,
        is_one_machine: file.one_machine,
        routes: file.routes.into_iter().map(file_route_from_wire).collect(),
    }
}

fn file_route_to_wire(route: FileRoute) -> v1::FileRoute {
    v1::FileRoute {
        device_id: route.device_id,
        service: route.service,
        protocol: route.protocol,
        cores: route.cores,
        listen: route.listen.unwrap_or_default(),
        from: route.from,
        target: route.target.unwrap_or_default(),
    }
}

fn file_route_from_wire(route: v1::FileRoute) -> FileRoute {
    FileRoute {
        device_id: route.device_id,
        service: route.service,
        protocol: route.protocol,
        cores: route.cores,
        listen: Some(route.listen).filter(|listen| !listen.is_empty()),
        from: route.from,
        target: Some(route.target).filter(|target| !target.is_empty()),
    }
}
