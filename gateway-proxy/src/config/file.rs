//! The configuration as an operator or `ward up` writes it: `gateway.toml`, and nothing more.
//! [`super::Config`] is what it means.

use std::collections::BTreeMap;
use std::net::{IpAddr, SocketAddr};
use std::ops::Not;
use std::path::PathBuf;

use archive::reader::StoreSettings;
use archive::writer::{FolderSettings, StoreLocation};
use serde::{Deserialize, Serialize};

#[derive(Debug, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
pub struct ConfigFile {
    /// The id under which the gateway enrolled.
    pub id: String,
    /// An edge is beside the devices, a core beside the servers.
    pub role: Role,
    /// The folder with its key, its certificate and the addresses of the nodes.
    pub identity_dir: PathBuf,
    /// The folder for its devices' certificates, saved routes and orders, and the event log.
    pub state_dir: PathBuf,
    /// Edge: addresses that move between the hosts of a group, as with keepalived. The gateway
    /// listens on them, and is ready, also while another host has them.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub floating: Vec<IpAddr>,
    /// Health and metrics, in plain HTTP.
    pub ops: Ops,
    /// Where routes and services of the cluster may make this gateway listen or connect. Without
    /// this table it takes none of them.
    pub bounds: Option<BoundsSection>,
    /// Where reverse routes of the cluster may make this gateway listen or connect. It needs
    /// `[bounds]`. Without this table it takes none of them.
    pub reverse_bounds: Option<ReverseBoundsSection>,
    /// Edge: it is a box between one device and its wall socket, and every route is `transparent`.
    pub inline: Option<InlineSection>,
    /// Edge: options that a route of the cluster selects with `--profile NAME`.
    #[serde(
        default,
        rename = "route_profile",
        skip_serializing_if = "BTreeMap::is_empty"
    )]
    pub route_profiles: BTreeMap<String, RouteProfile>,
    /// Core: options that a service of the cluster selects with `--profile NAME`.
    #[serde(
        default,
        rename = "service_profile",
        skip_serializing_if = "BTreeMap::is_empty"
    )]
    pub service_profiles: BTreeMap<String, ServiceProfile>,
    /// Edge: how it ends the TLS of devices whose route has `tls = "NAME"`.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub tls: BTreeMap<String, TlsProfileSection>,
    /// Edge: a core gateway that it may use.
    #[serde(default, rename = "core", skip_serializing_if = "Vec::is_empty")]
    pub cores: Vec<Core>,
    /// Edge: connects one device to one service. Prefer `ward route add`, which needs no file.
    #[serde(default, rename = "route")]
    pub routes: Vec<Route>,
    /// Edge: lets a server connect to a device.
    #[serde(default, rename = "reverse_route")]
    pub reverse_routes: Vec<ReverseRoute>,
    /// Core: the listener for edge gateways.
    pub tunnel: Option<Tunnel>,
    /// Core: a server that devices connect to. Prefer `ward service add`, which needs no file.
    #[serde(default, rename = "service")]
    pub services: Vec<Service>,
    /// Core: where a server connects in order to reach a device.
    #[serde(default, rename = "reverse_listener")]
    pub reverse_listeners: Vec<ReverseListener>,
    /// Core: the encrypted copy of the traffic.
    pub archive: Option<Archive>,
    /// Where the gateway reports what it observes. Without this table it observes nothing.
    pub collector: Option<Collector>,
    /// Threads for messages, and as many for large transfers; by default one for each CPU core.
    pub threads: Option<usize>,
    /// How long connections may go on when the gateway stops, 0 to 86400; default 5.
    pub drain_seconds: Option<u64>,
    /// Memory for data that waits in connections, at least 64; by default a quarter of what the
    /// machine or the service has.
    pub memory_max_mib: Option<usize>,
    /// Refuses connections to and from processes of Ward without the post-quantum key exchange
    /// X25519MLKEM768, such as earlier releases.
    #[serde(default, skip_serializing_if = "Not::not")]
    pub require_hybrid_key_exchange: bool,
}

/// Which half of a pair a gateway is.
#[derive(Clone, Copy, Debug, Deserialize, Serialize, PartialEq, Eq)]
#[serde(rename_all = "lowercase")]
pub enum Role {
    Edge,
    Core,
}

#[derive(Debug, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
pub struct Ops {
    /// The address of the pages.
    pub listen: SocketAddr,
    /// Permits `0.0.0.0` or `[::]` in `listen`.
    #[serde(default, skip_serializing_if = "Not::not")]
    pub any_address: bool,
}

#[derive(Debug, Default, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
pub struct Collector {
    /// The collector's `HOST:PORT`.
    pub address: String,
    /// The id in its certificate; default `collector`.
    pub id: Option<String>,
    /// Size limit of the event log, 1 to 16384; default 256.
    pub log_max_mib: Option<u64>,
    /// How often traffic counters are reported, 1 to 3600; default 60.
    pub counters_seconds: Option<u64>,
}

#[derive(Debug, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
pub struct BoundsSection {
    /// Edge: the addresses and networks that it may listen on.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub listen: Vec<String>,
    /// Core: the addresses and networks that it may connect to.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub connect: Vec<String>,
    /// The permitted ports, such as `"104"` or `"2575-2999"`.
    #[serde(default)]
    pub ports: Vec<String>,
}

#[derive(Debug, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
pub struct InlineSection {
    /// The bridge, which has the uplink as a port, and the box's own address.
    pub bridge: String,
    /// The port of the device's cable. It is added to the bridge once the rules are loaded.
    pub device_port: String,
}

#[derive(Debug, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
pub struct ReverseBoundsSection {
    /// Core: the addresses and networks that it may listen on for servers.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub listen: Vec<String>,
    /// Edge: the addresses and networks of the devices that it may connect to.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub connect: Vec<String>,
    /// The permitted ports, such as `"104"` or `"11113-11199"`.
    #[serde(default)]
    pub ports: Vec<String>,
}

#[derive(Clone, Debug, Default, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
pub struct RouteProfile {
    /// As in `[[route]]`.
    pub tls: Option<String>,
    /// As in `[[route]]`.
    pub plain: Option<String>,
    /// As in `[[route]]`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub accept_proxy: Vec<String>,
    /// As in `[[route]]`.
    #[serde(default, skip_serializing_if = "Not::not")]
    pub transparent: bool,
    /// As in `[[route]]`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub max_delay_ms: Option<u32>,
    /// As in `[[route]]`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub answer_ports: Vec<u16>,
}

#[derive(Clone, Debug, Default, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
pub struct ServiceProfile {
    /// As in `[[service]]`.
    pub send_proxy: Option<ProxyVersion>,
    /// As in `[[service]]`.
    #[serde(default, rename = "keep_source", skip_serializing_if = "Not::not")]
    pub preserve_source: bool,
    /// TLS to the server.
    pub tls: Option<ServerTls>,
    /// As in `[[service]]`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub max_delay_ms: Option<u32>,
}

#[derive(Debug, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
pub struct Core {
    /// The id in its certificate.
    pub id: String,
    /// Its tunnel listener, `HOST:PORT`.
    pub address: String,
    /// A core is used only while none with a lower number answers; default 1.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub priority: Option<u8>,
}

#[derive(Debug, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
pub struct Route {
    /// The device's id.
    pub device: String,
    /// `hl7`, `dicom`, `mqtt`, `astm`, `http`, `tls`, `tcp` or `udp`.
    pub protocol: String,
    /// The address that the device connects to.
    pub listen: SocketAddr,
    /// Permits `0.0.0.0` or `[::]` in `listen`.
    #[serde(default, skip_serializing_if = "Not::not")]
    pub any_address: bool,
    /// The device's addresses or networks; by default any. Routes can share a listener if each
    /// lists its own.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub from: Vec<String>,
    /// Addresses or networks of load balancers that send the PROXY protocol. `from` is compared
    /// with the address in their header.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub accept_proxy: Vec<String>,
    /// `listen` is the server's own address, and the gateway intercepts connections to it.
    #[serde(default, skip_serializing_if = "Not::not")]
    pub transparent: bool,
    /// The name of a `[tls.NAME]`, for a device that speaks TLS.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub tls: Option<String>,
    /// `HOST:PORT` of this route's only core gateway, instead of the `[[core]]` tables.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub core: Option<String>,
    /// The id in that core's certificate.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub core_id: Option<String>,
    /// The ids of the `[[core]]` tables that have the service; by default all.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub cores: Vec<String>,
    /// The service's name at the core.
    pub service: String,
    /// The server's own `HOST:PORT`. Connections go there unencrypted while no core answers and two
    /// operators have allowed it; never without this key.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub plain: Option<String>,
    /// At a box: the host name by which the device finds the server, by default that in `plain`.
    /// The box intercepts all its addresses within the bounds, at the port of `listen`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub server_name: Option<String>,
    /// Undelivered data that is kept to resume a connection after a lost tunnel, for each
    /// direction: 0, or 64 to 16384. The default is 1024 for `hl7` and `dicom`, otherwise 0.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub replay_kib: Option<u16>,
    /// What the device may send. A missing key allows everything, an empty list nothing.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub allow: Option<Allow>,
    /// `enforce`, the default, or `audit`: what `allow` does not list is forwarded and reported.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub allow_mode: Option<String>,
    /// How long the device may leave TCP unanswered before its connection counts as dead, 10 to
    /// 604800; default 7200, and 60 for a device that is declared life support.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub tcp_user_timeout_seconds: Option<u64>,
    /// `udp`: older datagrams are not sent to the device. 0 for no limit, or 100 or more;
    /// default 2000.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub max_delay_ms: Option<u32>,
    /// `udp`, to a service with `keep_source`: up to 16 ports of the device to which the server
    /// may send, besides the one from which the device has sent last.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub answer_ports: Vec<u16>,
}

/// `[route.allow]`: of each rule that is given, the device keeps to what it lists.
#[derive(Clone, Debug, Default, Deserialize, Serialize, PartialEq, Eq)]
#[serde(deny_unknown_fields)]
pub struct Allow {
    /// Message types, such as `ORU^R01` or `ADT^*`.
    pub hl7: Option<Vec<String>>,
    /// DICOM titles that the device may use for itself.
    pub calling_ae: Option<Vec<String>>,
    /// DICOM titles that it may call.
    pub called_ae: Option<Vec<String>>,
    /// DICOM SOP classes, by keyword or UID.
    pub sop_classes: Option<Vec<String>>,
    /// Topic filters, with `+` and `#`, that it may publish to.
    pub mqtt_publish: Option<Vec<String>>,
    /// Topic filters that it may subscribe to.
    pub mqtt_subscribe: Option<Vec<String>>,
    /// Requests, such as `GET /fhir/*`.
    pub http: Option<Vec<String>>,
}

#[derive(Debug, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
pub struct ReverseRoute {
    /// The device's id.
    pub device: String,
    /// As in `[[route]]`.
    pub protocol: String,
    /// The `HOST:PORT` where the device listens.
    pub target: String,
    /// As in `[[route]]`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub core: Option<String>,
    /// As in `[[route]]`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub core_id: Option<String>,
    /// As in `[[route]]`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub cores: Vec<String>,
    /// The `service` of the core's `[[reverse_listener]]`.
    pub service: String,
    /// As in `[[route]]`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub tcp_user_timeout_seconds: Option<u64>,
    /// As in `[[route]]`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub max_delay_ms: Option<u32>,
}

#[derive(Debug, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
pub struct ReverseListener {
    /// The device's id.
    pub device: String,
    /// As in `[[route]]`.
    pub protocol: String,
    /// The address that the server connects to.
    pub listen: SocketAddr,
    /// Permits `0.0.0.0` or `[::]` in `listen`.
    #[serde(default, skip_serializing_if = "Not::not")]
    pub any_address: bool,
    /// The server's addresses or networks; by default any.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub from: Vec<String>,
    /// The `service` of the edge's `[[reverse_route]]`.
    pub service: String,
    /// As in `[[route]]`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub replay_kib: Option<u16>,
    /// As in `[[route]]`, for the server.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub tcp_user_timeout_seconds: Option<u64>,
    /// As in `[[service]]`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub max_delay_ms: Option<u32>,
}

#[derive(Debug, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
pub struct Tunnel {
    /// The address that edge gateways connect to.
    pub listen: SocketAddr,
    /// Permits `0.0.0.0` or `[::]` in `listen`.
    #[serde(default, skip_serializing_if = "Not::not")]
    pub any_address: bool,
}

#[derive(Debug, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
pub struct Service {
    /// The name that routes use.
    pub name: String,
    /// As in `[[route]]`.
    pub protocol: String,
    /// The server's `HOST:PORT`.
    pub upstream: String,
    /// The ids of the devices that may reach it.
    pub devices: Vec<String>,
    /// The devices' addresses or networks; by default any. Required with `send_proxy` and
    /// `keep_source`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub from: Vec<String>,
    /// Passes the device's address to the server in a PROXY header.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub send_proxy: Option<ProxyVersion>,
    /// Connects to the server from the device's own address.
    #[serde(default, rename = "keep_source", skip_serializing_if = "Not::not")]
    pub preserve_source: bool,
    /// TLS to the server; without this table the connection is unencrypted.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub tls: Option<ServerTls>,
    /// As in `[[route]]`, for the server.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub tcp_user_timeout_seconds: Option<u64>,
    /// `udp`: older datagrams are not sent to the server. 0 for no limit, or 100 or more;
    /// default 2000.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub max_delay_ms: Option<u32>,
}

/// `[tls.NAME]`: how the TLS of a segment's devices ends at the edge.
#[derive(Debug, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
pub struct TlsProfileSection {
    /// A certificate for devices. They get the one with the name that they request, otherwise the
    /// first.
    pub certificates: Vec<CertificateFiles>,
    /// PEM file of the authorities of the devices' certificates; without it, none is requested.
    pub client_ca: Option<PathBuf>,
    /// Also accepts connections without TLS.
    #[serde(default, skip_serializing_if = "Not::not")]
    pub also_plain: bool,
    /// Whether TLS that is too old to end here is carried to the server unchanged (the default) or
    /// refused.
    #[serde(default)]
    pub weak: LegacyTls,
}

/// A certificate with its key.
#[derive(Clone, Debug, Deserialize, Serialize, PartialEq, Eq)]
#[serde(deny_unknown_fields)]
pub struct CertificateFiles {
    /// PEM file with the certificate, then its issuers.
    pub chain: PathBuf,
    /// PEM file with the private key.
    pub key: PathBuf,
}

/// What becomes of TLS that is too old to end at the edge.
#[derive(Clone, Copy, Debug, Default, Deserialize, Serialize, PartialEq, Eq)]
#[serde(rename_all = "lowercase")]
pub enum LegacyTls {
    /// It goes to the server as it is, inside the tunnel.
    #[default]
    #[serde(rename = "carry")]
    Forward,
    Refuse,
}

#[derive(Clone, Debug, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
pub struct ServerTls {
    /// PEM file of the server's authorities.
    pub ca: Option<PathBuf>,
    /// PEM file of the server's own certificate, instead of `ca`. Only its key is compared; RSA
    /// needs 2048 bits or more.
    pub pinned: Option<PathBuf>,
    /// The name in the server's certificate; by default the host of `upstream`.
    pub server_name: Option<String>,
    /// The gateway's certificate, for a server that requests one.
    pub certificate: Option<CertificateFiles>,
    /// The oldest TLS version; default 1.2.
    pub minimum: Option<TlsVersion>,
}

/// A version of TLS that the gateway speaks.
#[derive(Clone, Copy, Debug, Deserialize, Serialize, PartialEq, Eq)]
pub enum TlsVersion {
    /// TLS 1.2, with the cipher suites of BCP 195.
    #[serde(rename = "1.2")]
    Tls12,
    #[serde(rename = "1.3")]
    Tls13,
}

/// Which header of the PROXY protocol.
#[derive(Clone, Copy, Debug, Deserialize, Serialize, PartialEq, Eq)]
#[serde(rename_all = "lowercase")]
pub enum ProxyVersion {
    /// A line of text.
    V1,
    /// Binary.
    V2,
}

#[derive(Debug, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
pub struct Archive {
    /// Whether payloads are stored.
    pub mode: ArchiveMode,
    /// The archive's folder.
    pub dir: PathBuf,
    /// The size at which a segment is closed, 1 to 1024; default 128.
    pub segment_mib: Option<u64>,
    /// The age at which it is closed, 1 to 10080; default 60.
    pub segment_minutes: Option<u64>,
    /// Writes large transfers past the page cache and from huge pages, where the system can;
    /// default true.
    pub direct_io: Option<bool>,
    /// Size limit of the whole archive. Set it below the size of the disk.
    pub capacity_gib: Option<u64>,
    /// Days that an object is kept at least. Without it nothing is deleted.
    #[serde(rename = "keep_days")]
    pub retention_days: Option<u64>,
    /// While the archive cannot store: `gap` (the default) forwards and records what is missing,
    /// `stop` makes devices wait.
    pub fail_mode: Option<FailMode>,
    /// Holds the server's answer until the request is on the disk: for at least one sync.
    pub durable: Option<bool>,
    /// The KMS key that signs closed segments; by default they are not signed.
    pub sign_with: Option<String>,
    /// The hash that proves segments of format 2; by default the faster on this processor. FIPS
    /// approves only SHA-256.
    pub root_hash: Option<RootHash>,
    /// An S3-compatible store, or a folder on a share, that gets a copy of closed segments.
    pub store: Option<ArchiveStore>,
    /// Rules for one device. Except for `capacity_gib`, the defaults are the values of `[archive]`.
    #[serde(default, rename = "device", skip_serializing_if = "Vec::is_empty")]
    pub devices: Vec<DeviceArchive>,
    /// Former archives that this gateway rewraps, and expires by the periods of `[archive]`.
    #[serde(default, rename = "adopt", skip_serializing_if = "Vec::is_empty")]
    pub adopted: Vec<AdoptedArchive>,
}

/// `[[archive.adopt]]`: the archive of a core gateway that was lost or replaced.
#[derive(Debug, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
pub struct AdoptedArchive {
    /// A folder with all its files, such as a download of its prefix in S3.
    pub dir: PathBuf,
    /// The store that has its copy, as in `[archive.store]`.
    pub store: Option<ArchiveStore>,
    /// Adopts it although the folder lacks its last segments, or its store is left out. What is
    /// missing then no longer protects any key version.
    pub accept_loss: Option<bool>,
}

/// `[archive.store]`: a prefix in a store that speaks S3, or a folder. Credentials are elsewhere.
#[derive(Clone, Debug, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
pub struct ArchiveStore {
    /// `s3://BUCKET/PREFIX`, with a prefix that nothing else uses.
    pub url: Option<String>,
    /// Instead of `url`: a folder on a share, which exists and which nothing else uses.
    pub folder: Option<PathBuf>,
    /// With `folder`: the space that the copy leaves free; by default a tenth, at most 100 GiB.
    pub reserve_gib: Option<u64>,
    /// As in `[backup.store]` of `node.toml`.
    pub endpoint: Option<String>,
    /// As in `[backup.store]`.
    pub region: Option<String>,
    /// As in `[backup.store]`.
    pub ca: Option<PathBuf>,
    /// As in `[backup.store]`.
    pub credentials: Option<PathBuf>,
    /// With `url`: days until an uploaded segment is removed from the disk; by default it stays.
    #[serde(rename = "keep_local_days")]
    pub local_retention_days: Option<u64>,
}

/// `[[archive.device]]`: what is not given is as for all others.
#[derive(Debug, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
pub struct DeviceArchive {
    /// The device's id.
    pub id: String,
    /// Size limit for this device.
    pub capacity_gib: Option<u64>,
    /// As in `[archive]`.
    #[serde(rename = "keep_days")]
    pub retention_days: Option<u64>,
    /// As in `[archive]`.
    pub fail_mode: Option<FailMode>,
    /// As in `[archive]`.
    pub durable: Option<bool>,
    /// The device's DICOM titles or HL7 sending applications. Another name is reported as an event.
    pub names: Option<Vec<String>>,
    /// Default true. With false, the archive has only when and how much the device sent and
    /// received, and the device never waits for it.
    pub payloads: Option<bool>,
}

/// The hash of a segment's root.
#[derive(Clone, Copy, Debug, Deserialize, Serialize, PartialEq, Eq)]
#[serde(rename_all = "lowercase")]
pub enum RootHash {
    Blake3,
    Sha256,
}

/// What happens to flows while the archive cannot store what they forward.
#[derive(Clone, Copy, Debug, Deserialize, Serialize, PartialEq, Eq)]
#[serde(rename_all = "lowercase")]
pub enum FailMode {
    /// They continue, and what is missing is recorded.
    Gap,
    /// They are blocked until it can again.
    Stop,
}

impl Archive {
    /// An archive that keeps everything for ever.
    #[must_use]
    pub fn new(mode: ArchiveMode, dir: PathBuf) -> Self {
        Self {
            mode,
            dir,
            segment_mib: None,
            segment_minutes: None,
            direct_io: None,
            capacity_gib: None,
            retention_days: None,
            fail_mode: None,
            durable: None,
            sign_with: None,
            root_hash: None,
            store: None,
            devices: Vec::new(),
            adopted: Vec::new(),
        }
    }
}

impl ArchiveStore {
    /// Where the store is. `None` unless it has either a URL or a folder.
    #[must_use]
    pub fn location(&self) -> Option<StoreLocation> {
        match (&self.url, &self.folder) {
            (Some(url), None) => Some(StoreLocation::S3(StoreSettings {
                url: url.clone(),
                endpoint: self.endpoint.clone(),
                region: self.region.clone(),
                ca: self.ca.clone(),
                credentials: self.credentials.clone(),
            })),
            (None, Some(folder)) => Some(StoreLocation::Folder(FolderSettings {
                // Without a final slash, which would make it another store.
                dir: folder.components().collect(),
                reserve_bytes: self.reserve_gib.map(|gib| gib.saturating_mul(1 << 30)),
            })),
            (Some(_), Some(_)) | (None, None) => None,
        }
    }
}

#[derive(Clone, Copy, Debug, Deserialize, Serialize, PartialEq, Eq)]
#[serde(rename_all = "lowercase")]
pub enum ArchiveMode {
    /// Every payload is encrypted and stored.
    On,
    Off,
}
