//! The configuration as an operator or `ward up` writes it: `gateway.toml`, and nothing more.
//! [`super::Config`] is what it means.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::ops::Not;
use std::path::PathBuf;

use archive::reader::StoreSettings;
use serde::{Deserialize, Serialize};

#[derive(Debug, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
pub struct ConfigFile {
    /// The gateway's own id, as in its SPIFFE id.
    pub id: String,
    /// Which half of a pair this gateway is.
    pub role: Role,
    /// Folder of the gateway's identity: key, certificate, CA, endpoints of the KMS.
    pub identity_dir: PathBuf,
    /// Folder for what the gateway keeps: its devices' certificates.
    pub state_dir: PathBuf,
    pub ops: Ops,
    /// Where routes and services of the cluster may make it listen or connect; it takes none of
    /// them when this is not given.
    pub bounds: Option<BoundsSection>,
    /// Edge: options for routes of the cluster, by the names that these give them.
    #[serde(
        default,
        rename = "route_profile",
        skip_serializing_if = "BTreeMap::is_empty"
    )]
    pub route_profiles: BTreeMap<String, RouteProfile>,
    /// Core: the same for services of the cluster.
    #[serde(
        default,
        rename = "service_profile",
        skip_serializing_if = "BTreeMap::is_empty"
    )]
    pub service_profiles: BTreeMap<String, ServiceProfile>,
    /// Edge: how the TLS of devices ends here, by the names that routes give it.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub tls: BTreeMap<String, TlsProfileSection>,
    /// Edge: the cores that may forward the flows of its routes.
    #[serde(default, rename = "core", skip_serializing_if = "Vec::is_empty")]
    pub cores: Vec<Core>,
    #[serde(default, rename = "route")]
    pub routes: Vec<Route>,
    /// Edge: the ways from servers to devices.
    #[serde(default, rename = "reverse_route")]
    pub reverse_routes: Vec<ReverseRoute>,
    pub tunnel: Option<Tunnel>,
    /// Core: the services behind it.
    #[serde(default, rename = "service")]
    pub services: Vec<Service>,
    /// Core: the listeners for connections of servers.
    #[serde(default, rename = "reverse_listener")]
    pub reverse_listeners: Vec<ReverseListener>,
    /// Core: whether and where copies are stored.
    pub archive: Option<Archive>,
    /// Where the gateway reports what it observes; it observes nothing when this is not given.
    pub collector: Option<Collector>,
    /// Data threads; one per core when it is not given.
    pub threads: Option<usize>,
    /// How many seconds flows may continue when the gateway is stopped.
    pub drain_seconds: Option<u64>,
    /// Most MiB of memory for what waits in flows; a quarter of the machine's, or of the service's
    /// own limit, when it is not given.
    pub memory_max_mib: Option<usize>,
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
    /// Address of metrics and health.
    pub listen: SocketAddr,
    /// Whether `listen` may be every address of this host.
    #[serde(default, skip_serializing_if = "Not::not")]
    pub any_address: bool,
}

#[derive(Debug, Default, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
pub struct Collector {
    /// Its listener, `host:port`.
    pub address: String,
    /// Its application id, verified against its certificate; `collector` when it is not given.
    pub id: Option<String>,
    /// Most MiB of the event log; 256 when it is not given.
    pub log_max_mib: Option<u64>,
    /// How often traffic is logged while the collector answers; 60 when it is not given.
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
    /// The ports there: `"104"` or `"2575-2999"`.
    #[serde(default)]
    pub ports: Vec<String>,
}

#[derive(Clone, Debug, Default, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
pub struct RouteProfile {
    pub tls: Option<String>,
    pub plain: Option<String>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub accept_proxy: Vec<String>,
    #[serde(default, skip_serializing_if = "Not::not")]
    pub transparent: bool,
}

#[derive(Clone, Debug, Default, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
pub struct ServiceProfile {
    pub send_proxy: Option<ProxyVersion>,
    #[serde(default, rename = "keep_source", skip_serializing_if = "Not::not")]
    pub preserve_source: bool,
    pub tls: Option<ServerTls>,
}

#[derive(Debug, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
pub struct Core {
    /// The core gateway's id, verified against its certificate.
    pub id: String,
    /// Its tunnel listener, `host:port`.
    pub address: String,
    /// Flows go to the cores with the lowest, as long as one of them is there; 1 when it is not
    /// given.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub priority: Option<u8>,
}

#[derive(Debug, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
pub struct Route {
    /// The device that connects here.
    pub device: String,
    pub protocol: String,
    /// Address the device connects to.
    pub listen: SocketAddr,
    /// Whether `listen` may be every address of this host.
    #[serde(default, skip_serializing_if = "Not::not")]
    pub any_address: bool,
    /// Addresses and networks that the device may have; any when none is given.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub from: Vec<String>,
    /// Addresses and networks of proxies: each connection of theirs begins with a header of the
    /// PROXY protocol, and `from` is compared with the address in it.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub accept_proxy: Vec<String>,
    /// Whether `listen` is the server's own address, whose connections are taken on their way.
    #[serde(default, skip_serializing_if = "Not::not")]
    pub transparent: bool,
    /// The `[tls.NAME]` of a device that speaks TLS by itself; none by default.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub tls: Option<String>,
    /// Tunnel listener of its one core gateway, `host:port`; not given where a `[[core]]` is meant.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub core: Option<String>,
    /// That core gateway's id, verified against its certificate.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub core_id: Option<String>,
    /// The ids of those `[[core]]`s that have the service; all when none is given.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub cores: Vec<String>,
    /// What the core calls the service.
    pub service: String,
    /// The server itself, `host:port`: where the device's connections go in plain text while no
    /// core can forward them and an order of two operators is in force; never when it is not given.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub plain: Option<String>,
    /// How many KiB either side of a flow keeps of what it sends, until that is delivered; 0 for
    /// none. 1024 for `hl7` and `dicom` when it is not given, otherwise none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub replay_kib: Option<u16>,
    /// What the device may say; anything when it is not given.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub allow: Option<Allow>,
    /// How many seconds the device may be silent, not even answering a probe, before the
    /// connection counts as dead (as RFC 5482 calls it); 7200 when it is not given.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub tcp_user_timeout_seconds: Option<u64>,
}

/// `[route.allow]`: of each rule that is given, the device keeps to what it lists.
#[derive(Clone, Debug, Default, Deserialize, Serialize, PartialEq, Eq)]
#[serde(deny_unknown_fields)]
pub struct Allow {
    /// HL7: kinds of messages, `ORU^R01` or `ADT^*`.
    pub hl7: Option<Vec<String>>,
    /// DICOM: titles that the device may use for itself.
    pub calling_ae: Option<Vec<String>>,
    /// DICOM: titles that it may call.
    pub called_ae: Option<Vec<String>>,
    /// DICOM: SOP classes of its requests, by keyword or UID.
    pub sop_classes: Option<Vec<String>>,
    /// MQTT: topic filters that it may publish below.
    pub mqtt_publish: Option<Vec<String>>,
    /// MQTT: topic filters that it may subscribe to.
    pub mqtt_subscribe: Option<Vec<String>>,
    /// HTTP: requests, `GET /fhir/metadata` or `GET /fhir/*`.
    pub http: Option<Vec<String>>,
}

#[derive(Debug, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
pub struct ReverseRoute {
    /// The device that is connected to.
    pub device: String,
    pub protocol: String,
    /// Where the device listens, `host:port`.
    pub target: String,
    /// Tunnel listener of its one core gateway, `host:port`; not given where a `[[core]]` is meant.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub core: Option<String>,
    /// That core gateway's id, verified against its certificate.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub core_id: Option<String>,
    /// The ids of those `[[core]]`s that its server may connect through; all when none is given.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub cores: Vec<String>,
    /// What the core calls the device's server.
    pub service: String,
    /// How many seconds the device may be silent, not even answering a probe, before the
    /// connection counts as dead (as RFC 5482 calls it); 7200 when it is not given.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub tcp_user_timeout_seconds: Option<u64>,
}

#[derive(Debug, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
pub struct ReverseListener {
    /// The device that is connected to.
    pub device: String,
    pub protocol: String,
    /// Address the server connects to.
    pub listen: SocketAddr,
    /// Whether `listen` may be every address of this host.
    #[serde(default, skip_serializing_if = "Not::not")]
    pub any_address: bool,
    /// Addresses and networks that connections may come from; everywhere when none is given.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub from: Vec<String>,
    /// What the edge calls the device's server.
    pub service: String,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub replay_kib: Option<u16>,
    /// How many seconds the server may be silent, not even answering a probe, before the
    /// connection counts as dead (as RFC 5482 calls it); 7200 when it is not given.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub tcp_user_timeout_seconds: Option<u64>,
}

#[derive(Debug, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
pub struct Tunnel {
    pub listen: SocketAddr,
    /// Whether `listen` may be every address of this host.
    #[serde(default, skip_serializing_if = "Not::not")]
    pub any_address: bool,
}

#[derive(Debug, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
pub struct Service {
    pub name: String,
    pub protocol: String,
    /// The server's address, `host:port`.
    pub upstream: String,
    /// Devices that may reach it.
    pub devices: Vec<String>,
    /// Addresses and networks that the devices have; any when none is given.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub from: Vec<String>,
    /// Which header of the PROXY protocol passes the device's address to the server; none by
    /// default.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub send_proxy: Option<ProxyVersion>,
    /// Whether the server is connected to from the device's own address.
    #[serde(default, rename = "keep_source", skip_serializing_if = "Not::not")]
    pub preserve_source: bool,
    /// How the server is verified where it speaks TLS; it is spoken to in clear otherwise.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub tls: Option<ServerTls>,
    /// How many seconds the server may be silent, not even answering a probe, before the
    /// connection counts as dead (as RFC 5482 calls it); 7200 when it is not given.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub tcp_user_timeout_seconds: Option<u64>,
}

/// `[tls.NAME]`: how the TLS of a segment's devices ends at the edge.
#[derive(Debug, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
pub struct TlsProfileSection {
    /// The certificates for devices: the one with the name that a device requests is used,
    /// otherwise the first.
    pub certificates: Vec<CertificateFiles>,
    /// Authorities of the devices' own certificates; no certificate is requested when it is not
    /// given.
    pub client_ca: Option<PathBuf>,
    /// Whether a device may speak in clear, too.
    #[serde(default, skip_serializing_if = "Not::not")]
    pub also_plain: bool,
    /// What becomes of TLS that is too old to end here; it is forwarded by default.
    #[serde(default)]
    pub weak: LegacyTls,
}

/// A certificate with its key.
#[derive(Clone, Debug, Deserialize, Serialize, PartialEq, Eq)]
#[serde(deny_unknown_fields)]
pub struct CertificateFiles {
    /// PEM: the certificate, then its issuers.
    pub chain: PathBuf,
    /// PEM: its private key.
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
    /// Authorities that the server's certificate may be from: a PEM file.
    pub ca: Option<PathBuf>,
    /// The server's own certificate, where no authority vouches for it: a PEM file.
    pub pinned: Option<PathBuf>,
    /// The name in the server's certificate, where it is not the host of `upstream`.
    pub server_name: Option<String>,
    /// The gateway's certificate for a server that requests one.
    pub certificate: Option<CertificateFiles>,
    /// The oldest TLS that is spoken, `1.2` or `1.3`; `1.2` by default.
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
    pub mode: ArchiveMode,
    pub dir: PathBuf,
    /// A segment that has so many MiB is followed by another.
    pub segment_mib: Option<u64>,
    /// So is one that is so many minutes old.
    pub segment_minutes: Option<u64>,
    /// Most GiB of the whole archive.
    pub capacity_gib: Option<u64>,
    /// How many days an object is stored at least; for ever when it is not given.
    #[serde(rename = "keep_days")]
    pub retention_days: Option<u64>,
    /// What happens to flows while the archive cannot store what they forward.
    pub fail_mode: Option<FailMode>,
    /// Whether a service's reply waits until the request is on the disk.
    pub durable: Option<bool>,
    /// The key of the KMS that signs closed segments; they are not signed when it is not given.
    pub sign_with: Option<String>,
    /// The store that closed segments are uploaded to.
    pub store: Option<ArchiveStore>,
    /// Devices with rules of their own.
    #[serde(default, rename = "device", skip_serializing_if = "Vec::is_empty")]
    pub devices: Vec<DeviceArchive>,
}

/// `[archive.store]`: a place in a store that speaks S3. The credentials are elsewhere.
#[derive(Clone, Debug, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
pub struct ArchiveStore {
    /// `s3://BUCKET/PREFIX`; each archive has one of its own.
    pub url: String,
    /// Where a store other than Amazon's answers.
    pub endpoint: Option<String>,
    pub region: Option<String>,
    /// The certificates that the store's one is issued by, PEM.
    pub ca: Option<PathBuf>,
    /// The file of credentials, where the environment has none.
    pub credentials: Option<PathBuf>,
    /// After how many days a segment is stored in the object store alone; never when it is not
    /// given.
    #[serde(rename = "keep_local_days")]
    pub local_retention_days: Option<u64>,
}

/// `[[archive.device]]`: what is not given is as for all others.
#[derive(Debug, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
pub struct DeviceArchive {
    pub id: String,
    /// Most GiB of this device.
    pub capacity_gib: Option<u64>,
    /// How many days an object of the device is stored at least.
    #[serde(rename = "keep_days")]
    pub retention_days: Option<u64>,
    /// What happens to its flows while the archive cannot store what they forward.
    pub fail_mode: Option<FailMode>,
    /// Whether a service's reply to it waits until its request is on the disk.
    pub durable: Option<bool>,
    /// The name that the device uses in DICOM or HL7; another name is reported as an event.
    pub names: Option<Vec<String>>,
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
            capacity_gib: None,
            retention_days: None,
            fail_mode: None,
            durable: None,
            sign_with: None,
            store: None,
            devices: Vec::new(),
        }
    }
}

impl ArchiveStore {
    /// How the store is reached.
    #[must_use]
    pub fn settings(&self) -> StoreSettings {
        let Self {
            url,
            endpoint,
            region,
            ca,
            credentials,
            local_retention_days: _,
        } = self.clone();
        StoreSettings {
            url,
            endpoint,
            region,
            ca,
            credentials,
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
