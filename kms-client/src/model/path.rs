//! What the nodes need to know the paths of life support, and what they say of a missing one.

use routes::EntryName;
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
}

/// A route or reverse route in an edge's settings file.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FileRoute {
    /// The device's id.
    pub device_id: String,
    /// The service's name.
    pub service: String,
    /// Such as `hl7`.
    pub protocol: String,
    /// The cores through which the edge serves it.
    pub cores: Vec<String>,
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
    let routes = settings.routes.iter().cloned().map(|route| v1::FileRoute {
        device_id: route.device_id,
        service: route.service,
        protocol: route.protocol,
        cores: route.cores,
    });

    v1::GatewaySettings {
        routes: routes.collect(),
        cores: settings.cores.clone(),
        served: settings.served.iter().map(Into::into).collect(),
        archive_blocks: settings.archive_blocks,
        archive_exceptions: settings.archive_exceptions.clone(),
    }
}
