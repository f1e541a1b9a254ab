//! The configuration as meant: every value checked, before a port is bound. Made from
//! [`file::ConfigFile`]; taken by `process`.

mod archive_store;
mod bounds;
mod cluster;
mod cores;
mod edge;
mod floating;
mod inline;
mod listen;
pub(crate) mod merge;
mod refusal;
mod replay;
mod reports;
mod reverse;
mod saved_routes;
mod tls;
mod udp;
mod user_timeout;

use std::collections::{HashMap, HashSet};
use std::net::{IpAddr, SocketAddr};
use std::num::NonZeroUsize;
use std::path::{Path, PathBuf};
use std::str::FromStr;
use std::sync::Arc;
use std::time::Duration;

use archive::writer;
pub use bounds::{Bounds, OutOfBounds, OwnAddress};
pub use cluster::ClusterSettings;
use common::ids::{DeviceId, GatewayId, ServiceName};
pub use common::networks::{AllowedSources, parse_network};
pub use diff::{ChangeKind, ConfigChange, ConfigDiff};
use envelope::segment::RootHash;
pub use file::CertificateFiles;
pub use filter::rules;
pub use floating::check_floating;
pub use inline::Inline;
pub use load::{ConfigErrors, LoadedConfig};
pub use merge::{CoresState, Entries, Handover, NamedServer, RouteEntry};
use net::address::HostPort;
use net::identity::IdentityDir;
use protocols::protocol::Protocol;
use protocols::rules::Rules;
pub(crate) use refusal::Refusal;
pub use reports::CollectorSettings;
pub use saved_routes::SavedRoutes;
pub use tls::{ServerTls, TlsProfile, TrustAnchor};
pub use udp::AddressKind;

use self::file::{ConfigFile, ProxyVersion, Role};
use crate::limits::{
    CONFIG_BYTES_MAX, DRAIN_SECONDS_MAX, DRAIN_TIMEOUT, MEMORY_MIN_BYTES, ROUTES_MAX,
};

#[derive(Clone, Debug)]
pub struct Config {
    pub id: GatewayId,
    pub identity_dir: PathBuf,
    pub state_dir: PathBuf,
    /// Addresses of an edge's listeners that this host has only while it is the active one.
    pub floating: Vec<IpAddr>,
    pub ops_listen: SocketAddr,
    pub threads: NonZeroUsize,
    /// How long flows may continue when the gateway is stopped.
    pub drain: Duration,
    /// Most bytes of memory for what waits in flows; `None` leaves it to how much there is.
    pub memory_max: Option<usize>,
    /// Whether peers without the hybrid key exchange are refused.
    pub require_hybrid_key_exchange: bool,
    pub role: RoleConfig,
    /// What it provides for routes and services of the cluster.
    pub cluster: ClusterSettings,
    /// The interfaces of an edge that is a box.
    pub inline: Option<Inline>,
    /// Where it reports, if it does.
    pub collector: Option<CollectorSettings>,
}

#[derive(Clone, Debug)]
pub enum RoleConfig {
    Edge(EdgeConfig),
    Core(Box<CoreConfig>),
}

#[derive(Clone, Debug)]
pub struct EdgeConfig {
    /// Routes that share a listener are next to each other: see [`Route::shares_listener`].
    pub routes: Vec<Route>,
    /// Ways from servers to devices.
    pub reverse: Vec<ReverseRoute>,
}

/// The edge's part of a way from a server to a device.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ReverseRoute {
    pub device: DeviceId,
    pub protocol: Protocol,
    pub target: HostPort,
    /// That of a box, whose target must be at the device's port.
    pub bridge: Option<String>,
    /// The core gateway in front of the server. Where there are several, each has an entry.
    pub core: Core,
    /// What edge and core call the device's server.
    pub service: ServiceName,
    /// How long the device may be silent before the connection counts as dead.
    pub user_timeout: Option<Duration>,
    /// Older datagrams are not sent to the device; 0 for no limit.
    pub max_delay_ms: u32,
}

/// The core's part of a way from a server to a device.
#[derive(Clone, Debug)]
pub struct ReverseListener {
    pub device: DeviceId,
    pub protocol: Protocol,
    /// Address the server connects to.
    pub listen: SocketAddr,
    /// Where it may connect from.
    pub from: AllowedSources,
    /// What edge and core call the device's server.
    pub service: ServiceName,
    /// How much either side of a flow keeps of what it sends, until that is delivered.
    pub replay_kib: u16,
    /// How long the server may be silent before the connection counts as dead.
    pub user_timeout: Option<Duration>,
    /// Older datagrams are not sent to the server; 0 for no limit.
    pub max_delay_ms: u32,
}

#[derive(Clone, Debug)]
pub struct Route {
    /// The device that connects here.
    pub device: DeviceId,
    pub protocol: Protocol,
    /// Address the device connects to.
    pub listen: SocketAddr,
    /// The addresses that the device may have, as seen by the kernel or reported by a proxy.
    pub from: AllowedSources,
    /// Proxies in front of the gateway: each connection of theirs begins with a header of the PROXY
    /// protocol, which contains the device's address.
    pub accept_proxy: AllowedSources,
    /// Whether `listen` is the server's own address, and connections to it are taken on their way.
    pub transparent: bool,
    /// How the device's own TLS ends here, if it may speak any.
    pub tls: Option<Arc<TlsProfile>>,
    /// The core gateways that may forward its flows, at least one, in the order in which this
    /// device prefers them.
    pub cores: Vec<Core>,
    /// What they call the service.
    pub service: ServiceName,
    /// The service's server itself, for flows that an order lets pass in plain text while no core
    /// can forward them.
    pub plain: Option<HostPort>,
    /// At a box: a host name at whose addresses it listens too.
    pub server_name: Option<String>,
    /// How much either side of a flow keeps of what it sends, until that is delivered.
    pub replay_kib: u16,
    /// What the device may say; anything where there are none.
    pub rules: Option<Arc<Rules>>,
    /// Names the rules if they are in audit mode, in which they refuse nothing.
    pub audit: Option<routes::RulesDigest>,
    /// Of a route of the cluster: differs after each change.
    pub version: Option<u64>,
    /// How long the device may be silent before the connection counts as dead.
    pub user_timeout: Option<Duration>,
    /// Older datagrams are not sent to the device; 0 for no limit.
    pub max_delay_ms: u32,
    /// Ports of the device that have a UDP session although it sends nothing from them.
    pub answer_ports: Vec<u16>,
    /// Whether its gateway has `[inline]`.
    pub is_on_box: bool,
}

/// A core gateway, as an edge reaches it.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Core {
    /// Its id, which its certificate must have.
    pub id: GatewayId,
    pub address: HostPort,
}

#[derive(Clone, Debug)]
pub struct CoreConfig {
    pub tunnel_listen: SocketAddr,
    pub services: Vec<Service>,
    /// Listeners for connections of servers.
    pub reverse: Vec<Arc<ReverseListener>>,
    /// Where and how copies are stored, if they are.
    pub archive: Option<writer::WriterConfig>,
    /// The former archives that it rewraps and expires.
    pub adopted: Vec<writer::WriterConfig>,
    /// The folder in `[archive]`, also if its mode is `off`.
    pub archive_dir: Option<PathBuf>,
    /// For its segments, once the cluster has format 2.
    pub root_hash: RootHash,
}

#[derive(Clone, Debug)]
pub struct Service {
    pub name: ServiceName,
    pub protocol: Protocol,
    pub upstream: HostPort,
    /// Devices that may reach it.
    pub devices: HashSet<DeviceId>,
    /// The addresses they may have.
    pub from: AllowedSources,
    /// Of a service of the cluster: the addresses that each device may have, by its route.
    pub from_by_device: HashMap<DeviceId, AllowedSources>,
    /// Of a service of the cluster: what the server's addresses are held to at each connect.
    pub bounds: Option<Arc<Bounds>>,
    /// Of a service of the cluster: differs after each change.
    pub version: Option<u64>,
    /// How the device's address is passed to the server, if it is.
    pub send_proxy: Option<ProxyVersion>,
    /// Whether the server is connected to from the device's own address.
    pub preserve_source: bool,
    /// How the server is verified, where it speaks TLS.
    pub tls: Option<ServerTls>,
    /// How long the server may be silent before the connection counts as dead.
    pub user_timeout: Option<Duration>,
    /// Older datagrams are not sent to the server; 0 for no limit.
    pub max_delay_ms: u32,
}

#[derive(Debug, thiserror::Error)]
pub enum ConfigError {
    #[error("cannot read {path}: {source}; give the path of a gateway.toml")]
    Unreadable {
        path: PathBuf,
        source: std::io::Error,
    },
    #[error("{path} is larger than {CONFIG_BYTES_MAX} bytes; give the path of a gateway.toml")]
    TooLarge { path: PathBuf },
    #[error("{path} is not a gateway configuration: {message}")]
    Malformed {
        path: PathBuf,
        /// What the parser found, on one line.
        message: String,
    },
    #[error("{field}: {message}")]
    Meaningless {
        /// The field, as written in the file.
        field: String,
        /// What is wrong with it, and what to write instead.
        message: String,
    },
}

impl Config {
    /// Reads and checks a file. Nothing is opened or bound yet.
    ///
    /// # Errors
    /// The first thing that is wrong, and what to write instead.
    pub fn load(path: &Path) -> Result<Self, ConfigError> {
        let written = ConfigFile::load(path)?;
        Self::check(written)
    }

    /// Checks what was written.
    ///
    /// # Errors
    /// The first thing that is wrong, and what to write instead.
    pub fn check(mut written: ConfigFile) -> Result<Self, ConfigError> {
        let inline = Inline::check(&mut written)?;
        let role = match written.role {
            Role::Edge => RoleConfig::Edge(edge::check(&written)?),
            Role::Core => RoleConfig::Core(Box::new(core(&written)?)),
        };
        let collector = written.collector.as_ref().map(CollectorSettings::check);
        Ok(Self {
            id: parse("id", &written.id)?,
            inline,
            collector: collector.transpose()?,
            cluster: ClusterSettings::check(&written)?,
            floating: floating::checked(&written)?,
            identity_dir: written.identity_dir,
            state_dir: written.state_dir,
            ops_listen: listen::checked("ops.listen", written.ops.listen, written.ops.any_address)?,
            threads: threads(written.threads)?,
            drain: drain(written.drain_seconds)?,
            memory_max: memory_max(written.memory_max_mib)?,
            require_hybrid_key_exchange: written.require_hybrid_key_exchange,
            role,
        })
    }

    /// Where processes of Ward listen, as far as the settings and the identity's folder say.
    pub(crate) fn own_addresses(&self) -> Vec<OwnAddress> {
        let mut own = vec![OwnAddress::from(self.ops_listen)];
        match &self.role {
            RoleConfig::Edge(edge) => {
                let cores = edge.routes.iter().flat_map(|route| &route.cores);
                let cores = cores.chain(edge.reverse.iter().map(|route| &route.core));
                let cores = cores.chain(self.cluster.cores());
                own.extend(cores.map(|core| OwnAddress::from(&core.address)));
            }
            RoleConfig::Core(core) => {
                own.push(core.tunnel_listen.into());
                own.extend(core.reverse.iter().map(|it| OwnAddress::from(it.listen)));
            }
        }
        // With a host name, its port would be refused on every host, and routes with it would end.
        let collector = self.collector.iter();
        let collector = collector.filter(|it| it.address.host().parse::<IpAddr>().is_ok());
        own.extend(collector.map(|it| OwnAddress::from(&it.address)));
        // A gateway does not start without them.
        let nodes = IdentityDir::new(&self.identity_dir).load_endpoints();
        own.extend(nodes.iter().flatten().flat_map(OwnAddress::of_node));
        own.sort_unstable();
        own.dedup();
        own
    }

    /// Whether it is a core that writes an archive, which only one process may.
    #[must_use]
    pub fn archives(&self) -> bool {
        match &self.role {
            RoleConfig::Core(core) => core.archive.is_some(),
            RoleConfig::Edge(_) => false,
        }
    }
}

impl Service {
    /// Whether the server ends TLS, of the gateway or of the device.
    pub fn speaks_tls(&self) -> bool {
        self.tls.is_some() || self.protocol == Protocol::Tls
    }

    pub fn sources_of(&self, device: &DeviceId) -> &AllowedSources {
        self.from_by_device.get(device).unwrap_or(&self.from)
    }

    /// The setting by which the server learns the device's address, if it does.
    fn passes_source_by(&self) -> Option<&'static str> {
        if self.preserve_source {
            Some("keep_source")
        } else {
            self.send_proxy.is_some().then_some("send_proxy")
        }
    }
}

fn core(written: &ConfigFile) -> Result<CoreConfig, ConfigError> {
    refuse_other_role(!written.routes.is_empty(), "route", "edge")?;
    let of_edge = !written.reverse_routes.is_empty();
    refuse_other_role(of_edge, "reverse_route", "edge")?;
    refuse_other_role(!written.cores.is_empty(), "core", "edge")?;
    refuse_other_role(!written.tls.is_empty(), "tls", "edge")?;
    let reverse = reverse::listeners(&written.reverse_listeners)?;
    at_most(written.services.len(), "service")?;
    let Some(tunnel) = &written.tunnel else {
        return meaningless(
            "tunnel".into(),
            "a core needs `[tunnel]` with `listen`".into(),
        );
    };
    let services = written
        .services
        .iter()
        .enumerate()
        .map(service)
        .collect::<Result<Vec<_>, _>>()?;
    let mut taken = HashSet::new();
    for (index, service) in services.iter().enumerate() {
        if !taken.insert(&service.name) {
            return meaningless(
                format!("service[{index}].name"),
                format!("`{}` is the name of another service too", service.name),
            );
        }
    }
    Ok(CoreConfig {
        tunnel_listen: listen::checked("tunnel.listen", tunnel.listen, tunnel.any_address)?,
        services,
        reverse,
        archive: retention::archive(written.archive.as_ref())?,
        adopted: retention::adopted(written.archive.as_ref())?,
        archive_dir: written.archive.as_ref().map(|archive| archive.dir.clone()),
        root_hash: retention::root_hash(written.archive.as_ref()),
    })
}

fn service((index, written): (usize, &file::Service)) -> Result<Service, ConfigError> {
    let field = |name: &str| format!("service[{index}].{name}");
    let service = named_service(written, field)?;
    if let Some(setting) = service.passes_source_by()
        && written.from.is_empty()
    {
        let message = format!(
            "`{setting}` needs it, with the devices' addresses: the server trusts any address \
             the edge names"
        );
        return meaningless(field("from"), message);
    }
    Ok(service)
}

/// One service, whose fields are called so.
fn named_service(
    written: &file::Service,
    field: impl Fn(&str) -> String + Copy,
) -> Result<Service, ConfigError> {
    let devices = written
        .devices
        .iter()
        .map(|device| parse(&field("devices"), device));
    let protocol = parse(&field("protocol"), &written.protocol)?;
    let upstream = address(&field("upstream"), &written.upstream)?;
    let of_tcp = [
        ("tls", written.tls.is_some()),
        ("send_proxy", written.send_proxy.is_some()),
        (
            udp::USER_TIMEOUT,
            written.tcp_user_timeout_seconds.is_some(),
        ),
    ];
    udp::refuse_tcp_settings(protocol, &of_tcp, field)?;
    let tls = written.tls.as_ref();
    let tls = tls.map(|tls| tls::server(tls, protocol, &upstream, field));
    Ok(Service {
        name: parse(&field("name"), &written.name)?,
        protocol,
        upstream,
        devices: devices.collect::<Result<_, _>>()?,
        from: listen::networks(&field("from"), &written.from)?,
        from_by_device: HashMap::new(),
        bounds: None,
        version: None,
        send_proxy: written.send_proxy,
        preserve_source: written.preserve_source,
        tls: tls.transpose()?,
        max_delay_ms: udp::max_delay_ms(field("max_delay_ms"), written.max_delay_ms, protocol)?,
        user_timeout: user_timeout::checked(
            field("tcp_user_timeout_seconds"),
            written.tcp_user_timeout_seconds,
        )?,
    })
}

fn threads(written: Option<usize>) -> Result<NonZeroUsize, ConfigError> {
    match written {
        None => Ok(std::thread::available_parallelism().unwrap_or(NonZeroUsize::MIN)),
        Some(count) => NonZeroUsize::new(count).ok_or_else(|| ConfigError::Meaningless {
            field: "threads".into(),
            message: "cannot be 0; leave it out for one per core".into(),
        }),
    }
}

fn drain(written: Option<u64>) -> Result<Duration, ConfigError> {
    match written {
        None => Ok(DRAIN_TIMEOUT),
        Some(seconds) if seconds <= DRAIN_SECONDS_MAX => Ok(Duration::from_secs(seconds)),
        Some(seconds) => {
            let message = format!("cannot be {seconds}; write 0 to {DRAIN_SECONDS_MAX}");
            meaningless("drain_seconds".into(), message)
        }
    }
}

fn memory_max(written: Option<usize>) -> Result<Option<usize>, ConfigError> {
    const LEAST: usize = MEMORY_MIN_BYTES >> 20;
    let bytes = written.map(|mib| mib.saturating_mul(1 << 20));
    match bytes {
        Some(..MEMORY_MIN_BYTES) => meaningless(
            "memory_max_mib".into(),
            format!("is too little for flows; write {LEAST} or more, or leave it out"),
        ),
        bytes => Ok(bytes),
    }
}

fn parse<T>(field: &str, text: &str) -> Result<T, ConfigError>
where
    T: FromStr,
    T::Err: std::fmt::Display,
{
    text.parse()
        .map_err(|error: T::Err| ConfigError::Meaningless {
            field: field.to_owned(),
            message: error.to_string(),
        })
}

/// An address to connect to.
fn address(field: &str, text: &str) -> Result<HostPort, ConfigError> {
    let address: HostPort = parse(field, text)?;
    match address.port() {
        0 => meaningless(field.to_owned(), "the port cannot be 0".to_owned()),
        _ => Ok(address),
    }
}

fn refuse_other_role(present: bool, field: &str, role: &str) -> Result<(), ConfigError> {
    if present {
        return meaningless(
            field.into(),
            format!("belongs to role `{role}`; remove it here"),
        );
    }
    Ok(())
}

fn at_most(count: usize, field: &str) -> Result<(), ConfigError> {
    if count > ROUTES_MAX {
        return meaningless(
            field.into(),
            format!("{count} entries; {ROUTES_MAX} are the most"),
        );
    }
    Ok(())
}

fn meaningless<T>(field: String, message: String) -> Result<T, ConfigError> {
    Err(ConfigError::Meaningless { field, message })
}

fn one_line(message: &str) -> String {
    message.split_whitespace().collect::<Vec<_>>().join(" ")
}

mod diff;
pub mod file;
mod filter;
mod load;
mod retention;
#[cfg(test)]
mod tests;
mod validate;
