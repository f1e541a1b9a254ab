//! The arguments of `ward up`.

use std::net::SocketAddr;
use std::path::PathBuf;

use clap::{Args, ValueEnum};
use protocols::protocol::Protocol;

use crate::route::Route;
use crate::stack::route_listeners::RouteListener;
use crate::stack::tls::{TlsArguments, TlsProfiles};

/// Whether there is an archive.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(crate) enum ArchiveMode {
    /// Payloads are archived, encrypted.
    On,
    /// Nothing is archived.
    Off,
}

/// Whether there is a collector.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(crate) enum CollectorMode {
    /// The gateways report what they observe of devices.
    On,
    /// They observe nothing.
    Off,
}

pub(crate) struct UpOptions {
    /// The device routes, each with the number behind its LISTEN.
    pub(crate) listeners: Vec<RouteListener>,
    /// Whether they are those of an earlier start.
    pub(crate) routes_are_saved: bool,
    pub(crate) tls: TlsProfiles,
    pub(crate) archive: ArchiveMode,
    pub(crate) collector: CollectorMode,
    pub(crate) kmip: Option<SocketAddr>,
    /// Where the edge reaches the core, when not at its own port.
    pub(crate) core_address: Option<SocketAddr>,
    /// The folder of another operator than the first.
    pub(crate) operator: Option<PathBuf>,
}

/// What to run.
#[derive(Args, Debug)]
pub(crate) struct UpArguments {
    /// The number of KMS nodes; fixed when the data directory is created [default: 3, or the
    /// existing number].
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u64).range(1..=NODES_MAX))]
    pub(crate) nodes: Option<u64>,
    // The gateway has the one list of protocols.
    #[arg(long, value_name = "ROUTE", help = route_help())]
    pub(crate) route: Vec<Route>,
    /// Let a server connect to a device, as DICOM does for C-MOVE and storage commitment:
    /// DEVICE:PROTOCOL@LISTEN=DEVICE_ADDRESS, such as
    /// ct-1:dicom@127.0.0.1:11113=127.0.0.1:11112. The core listens on LISTEN, beside the server;
    /// the edge connects to DEVICE_ADDRESS. May be repeated.
    #[arg(long, value_name = "ROUTE")]
    pub(crate) reverse_route: Vec<Route>,
    /// Forget the routes that --route and --reverse-route gave at an earlier start. Otherwise a
    /// start that gives no route uses those again. Routes of `ward route add` stay.
    #[arg(long, conflicts_with_all = ["route", "reverse_route"])]
    pub(crate) forget_routes: bool,
    /// Allow LISTEN to be every address of this machine (0.0.0.0, [::]); refused otherwise, since
    /// networks that are attached later would reach it too.
    #[arg(long)]
    pub(crate) any_address: bool,
    #[command(flatten)]
    pub(crate) tls: TlsArguments,
    /// Whether the core archives an encrypted copy of what it forwards. A later start does not
    /// remember this. A run with `off` becomes a gap in an existing archive.
    #[arg(long, value_name = "on|off", value_enum, default_value = "on")]
    pub(crate) archive: ArchiveMode,
    /// Whether a collector runs, which stores what the gateways observe of devices.
    #[arg(long, value_name = "on|off", value_enum, default_value = "on")]
    pub(crate) collector: CollectorMode,
    /// Also serve KMIP at this address, such as 127.0.0.1:5696. Unless the nodes have a target for
    /// backups, they then write them into the data directory.
    #[arg(long, value_name = "ADDRESS")]
    pub(crate) kmip: Option<SocketAddr>,
    /// Written when every edge listener is bound and its policy loaded.
    #[arg(long, value_name = "FILE")]
    pub(crate) ready_file: Option<PathBuf>,
    /// The address at which the edge reaches the core, when a relay or the like is between them
    /// [default: the core's own port].
    #[arg(long, value_name = "ADDRESS")]
    pub(crate) core_address: Option<SocketAddr>,
    /// The identity that enrols what is new or was lost [default: the first operator's].
    #[arg(long, value_name = "DIR")]
    pub(crate) operator: Option<PathBuf>,
    /// Stop at the end of standard input; ignore SIGINT and SIGTERM.
    #[arg(long)]
    pub(crate) supervised: bool,
}

impl UpArguments {
    /// Two routes cannot listen on one address.
    pub(crate) fn conflict(&self) -> Option<String> {
        let routes: Vec<&Route> = self.route.iter().chain(&self.reverse_route).collect();
        let twice = |(at, route): &(usize, &&Route)| {
            routes[..*at].iter().any(|earlier| {
                earlier.listen == route.listen
                    && earlier.protocol.is_udp() == route.protocol.is_udp()
            })
        };
        if let Some((_, route)) = routes.iter().enumerate().find(twice) {
            let listen = &route.listen;
            return Some(format!(
                "two routes listen on {listen}: give each one an address of its own"
            ));
        }
        let same =
            |one: &Route, two: &Route| one.device == two.device && one.service() == two.service();
        let again = |(at, route): &(usize, &Route)| {
            self.reverse_route[..*at]
                .iter()
                .any(|earlier| same(earlier, route))
        };
        let (_, route) = self.reverse_route.iter().enumerate().find(again)?;
        Some(format!(
            "two reverse routes lead to {} at {}: leave one out",
            route.device, route.upstream
        ))
    }
}

/// Raft gets slower, not safer, beyond this.
pub(crate) const NODES_MAX: u64 = 9;

pub(crate) fn route_help() -> String {
    let protocols = Protocol::names();
    format!(
        "Protect a device's port: DEVICE:PROTOCOL@LISTEN=UPSTREAM, such as \
         mon-1:hl7@127.0.0.1:2575=127.0.0.1:6661. PROTOCOL: {protocols}. May be repeated"
    )
}
