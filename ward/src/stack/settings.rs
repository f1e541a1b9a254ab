//! The settings files of the processes, as they follow from the cluster's file and the routes.

use std::collections::BTreeMap;
use std::io;
use std::path::Path;

use gateway_proxy::config::file as gateway;
use kms_server::config::{
    BackupSection, ConfigFile, FileSealSection, ListenSection, PeerSection, SealSection,
};
use net::identity::{Endpoint, IdentityDir, NodeId};
use protocols::protocol::Protocol;
use serde::Serialize;
use serde::de::DeserializeOwned;

use super::collector_ports::CollectorPorts;
use super::options::UpOptions;
use super::route_listeners::{RouteDirection, RouteListener};
use crate::cluster_file::{ClusterFile, NodePorts};
use crate::error::{Failure, Reason};
use crate::layout::{Layout, ProcessName, make_private};
use crate::ports::local;
use crate::stack::ArchiveMode;

pub(crate) struct Settings<'a> {
    pub(crate) layout: &'a Layout,
    pub(crate) cluster: &'a ClusterFile,
    pub(crate) options: &'a UpOptions,
    pub(crate) listeners: &'a [RouteListener],
    pub(crate) collector: Option<CollectorPorts>,
}

impl Settings<'_> {
    pub(crate) fn write(&self, name: ProcessName) -> Result<(), Failure> {
        let text = match name {
            ProcessName::Node(number) => format!("{SECTIONS_STAY}{}", self.node(number)?),
            ProcessName::Edge => to_toml(&self.edge())?,
            ProcessName::Core => format!("{RULES_STAY}{}", to_toml(&self.core()?)?),
            ProcessName::Collector => format!("{LIMITS_STAY}{}", to_toml(&self.collector()?)?),
            ProcessName::Kmip => return Ok(()),
        };
        make_private(&self.layout.home(name))?;
        let text = format!("# Written by `ward up` at every start.\n{text}");
        write(&self.layout.config(name), &text)
    }

    fn node(&self, number: u64) -> Result<String, Failure> {
        let Some(own) = self.cluster.node(number) else {
            return Err(Failure::new(
                Reason::INTERNAL,
                format!("node-{number} has no ports"),
            ));
        };
        let peer = |node: &NodePorts| PeerSection {
            node_id: node.id,
            address: local(node.peer).to_string(),
        };
        let others = self.cluster.nodes.iter().filter(|node| node.id != own.id);
        let path = self.layout.config(ProcessName::Node(number));
        let file = ConfigFile {
            one_machine: true,
            require_hybrid_key_exchange: false,
            data_dir: self.layout.home(ProcessName::Node(number)),
            listen: ListenSection {
                api: local(own.api).to_string(),
                peer: local(own.peer).to_string(),
                join: local(own.join).to_string(),
                ops: local(own.ops).to_string(),
            },
            advertise: None,
            seal: SealSection {
                file: Some(FileSealSection {
                    path: self.layout.seal(),
                }),
                pkcs11: written_section(&path, "seal.pkcs11")?,
            },
            backup: self.backup(written_section(&path, "backup")?)?,
            membership: None,
            log: None,
            peers: others.map(peer).collect(),
        };
        file.to_toml().map_err(|error| not_written(&error))
    }

    /// No KMIP object is stored without a backup. A written section stays, and so does this one.
    fn backup(&self, written: Option<BackupSection>) -> Result<Option<BackupSection>, Failure> {
        if written.is_some() || self.options.kmip.is_none() {
            return Ok(written);
        }

        let folder = self.layout.backups();
        make_private(&folder)?;
        Ok(Some(BackupSection {
            folder: Some(folder),
            ..BackupSection::default()
        }))
    }

    fn edge(&self) -> gateway::ConfigFile {
        let own_port = local(self.cluster.core.tunnel);
        let core = self.options.core_address.unwrap_or(own_port);
        let route = |listener: &RouteListener| gateway::Route {
            device: listener.route.device.to_string(),
            protocol: listener.route.protocol.to_string(),
            listen: listener.listen,
            any_address: listener.listens_everywhere(),
            from: listener.sources(),
            accept_proxy: Vec::new(),
            transparent: false,
            answer_ports: Vec::new(),
            tls: None,
            core: Some(core.to_string()),
            core_id: Some(ProcessName::Core.to_string()),
            cores: Vec::new(),
            service: listener.route.service(),
            plain: None,
            server_name: None,
            replay_kib: None,
            allow: None,
            allow_mode: None,
            tcp_user_timeout_seconds: None,
            max_delay_ms: None,
        };
        let reverse = |listener: &RouteListener| gateway::ReverseRoute {
            device: listener.route.device.to_string(),
            protocol: listener.route.protocol.to_string(),
            target: listener.route.upstream.to_string(),
            core: Some(core.to_string()),
            core_id: Some(ProcessName::Core.to_string()),
            cores: Vec::new(),
            service: listener.route.service(),
            tcp_user_timeout_seconds: None,
            max_delay_ms: None,
        };
        gateway::ConfigFile {
            // For the routes of the cluster.
            tls: self.options.tls.sections(),
            route_profiles: self.options.tls.route_profiles(),
            cores: vec![gateway::Core {
                id: ProcessName::Core.to_string(),
                address: core.to_string(),
                priority: None,
            }],
            routes: self
                .listeners_of(RouteDirection::ToService)
                .map(route)
                .collect(),
            reverse_routes: self
                .listeners_of(RouteDirection::ToDevice)
                .map(reverse)
                .collect(),
            ..self.gateway(
                ProcessName::Edge,
                gateway::Role::Edge,
                self.cluster.edge.ops,
            )
        }
    }

    fn core(&self) -> Result<gateway::ConfigFile, Failure> {
        let listener = |listener: &RouteListener| gateway::ReverseListener {
            device: listener.route.device.to_string(),
            protocol: listener.route.protocol.to_string(),
            listen: listener.listen,
            any_address: listener.listens_everywhere(),
            from: listener.sources(),
            service: listener.route.service(),
            replay_kib: None,
            tcp_user_timeout_seconds: None,
            max_delay_ms: None,
        };
        Ok(gateway::ConfigFile {
            tunnel: Some(gateway::Tunnel {
                listen: local(self.cluster.core.tunnel),
                any_address: false,
            }),
            services: services(self.listeners_of(RouteDirection::ToService)),
            reverse_listeners: self
                .listeners_of(RouteDirection::ToDevice)
                .map(listener)
                .collect(),
            service_profiles: self.options.tls.service_profiles(),
            archive: Some(self.archive()?),
            ..self.gateway(
                ProcessName::Core,
                gateway::Role::Core,
                self.cluster.core.ops,
            )
        })
    }

    /// The archive, with the rules that users have added to the core's settings.
    fn archive(&self) -> Result<gateway::Archive, Failure> {
        let mode = match self.options.archive {
            ArchiveMode::On => gateway::ArchiveMode::On,
            ArchiveMode::Off => gateway::ArchiveMode::Off,
        };
        let dir = self.layout.archive();
        Ok(
            match written_section::<gateway::Archive>(
                &self.layout.config(ProcessName::Core),
                "archive",
            )? {
                Some(rules) => gateway::Archive { mode, dir, ..rules },
                None => gateway::Archive::new(mode, dir),
            },
        )
    }

    /// The collector's settings, with those that users have added.
    fn collector(&self) -> Result<collector::ConfigFile, Failure> {
        let name = ProcessName::Collector;
        let ports = self.collector.unwrap_or_default();
        let path = self.layout.config(name);
        let written = path
            .exists()
            .then(|| collector::ConfigFile::load(&path))
            .transpose()?;
        Ok(collector::ConfigFile {
            bounds: written.as_ref().and_then(|it| it.bounds.clone()),
            listen: local(ports.api),
            any_address: false,
            identity_dir: Some(self.layout.identity(name)),
            data_dir: Some(self.layout.home(name)),
            siem: written.iter().flat_map(|it| it.siem.clone()).collect(),
            store_max_mib: written.as_ref().and_then(|it| it.store_max_mib),
            oui_file: written.and_then(|it| it.oui_file),
            require_hybrid_key_exchange: false,
            ops: Some(collector::OpsSection {
                listen: local(ports.ops),
                any_address: false,
            }),
        })
    }

    fn listeners_of(&self, direction: RouteDirection) -> impl Iterator<Item = &RouteListener> {
        self.listeners
            .iter()
            .filter(move |listener| listener.direction == direction)
    }

    fn gateway(&self, name: ProcessName, role: gateway::Role, ops: u16) -> gateway::ConfigFile {
        gateway::ConfigFile {
            id: name.to_string(),
            role,
            identity_dir: self.layout.identity(name),
            state_dir: self.layout.home(name),
            floating: Vec::new(),
            ops: gateway::Ops {
                listen: local(ops),
                any_address: false,
            },
            bounds: None,
            inline: None,
            reverse_bounds: None,
            route_profiles: BTreeMap::new(),
            service_profiles: BTreeMap::new(),
            tls: BTreeMap::new(),
            cores: Vec::new(),
            routes: Vec::new(),
            reverse_routes: Vec::new(),
            tunnel: None,
            services: Vec::new(),
            reverse_listeners: Vec::new(),
            archive: None,
            collector: self.collector.map(|ports| gateway::Collector {
                address: local(ports.api).to_string(),
                id: Some(ProcessName::Collector.to_string()),
                ..gateway::Collector::default()
            }),
            threads: None,
            drain_seconds: None,
            memory_max_mib: None,
            require_hybrid_key_exchange: false,
        }
    }
}

/// Writes where the nodes are into every identity that exists.
pub(crate) fn write_endpoints(layout: &Layout, cluster: &ClusterFile) -> Result<(), Failure> {
    let endpoints = endpoints(cluster);

    // It may be read-only, or a person's by now. No process depends on it.
    let operator = layout.operator();
    if operator.exists()
        && let Err(error) = IdentityDir::new(operator).store_endpoints(&endpoints)
    {
        tracing::warn!(%error, "cannot store the nodes' addresses for the operator");
    }

    for folder in [
        layout.identity(ProcessName::Edge),
        layout.identity(ProcessName::Core),
        layout.identity(ProcessName::Collector),
        layout.identity(ProcessName::Kmip),
    ] {
        // A process can start from a read-only folder that has the addresses already.
        let identity = IdentityDir::new(folder);
        let is_current = identity.load_endpoints().is_ok_and(|it| it == endpoints);

        if identity.path().exists() && !is_current {
            identity.store_endpoints(&endpoints)?;
        }
    }
    Ok(())
}

pub(super) fn endpoints(cluster: &ClusterFile) -> Vec<Endpoint> {
    cluster.nodes.iter().map(endpoint).collect()
}

fn endpoint(node: &NodePorts) -> Endpoint {
    Endpoint {
        node_id: NodeId(node.id),
        api: local(node.api).to_string(),
        join: Some(local(node.join).to_string()),
    }
}

/// One service for each protocol and upstream, open to every device with a route to it.
fn services<'a>(listeners: impl Iterator<Item = &'a RouteListener>) -> Vec<gateway::Service> {
    let mut services = BTreeMap::<String, (Protocol, String, Vec<String>)>::new();
    for RouteListener { route, .. } in listeners {
        let upstream = route.upstream.to_string();
        let entry = services.entry(route.service());
        let (_, _, devices) = entry.or_insert((route.protocol, upstream, Vec::new()));
        let device = route.device.to_string();
        if !devices.contains(&device) {
            devices.push(device);
        }
    }
    services
        .into_iter()
        .map(|(name, (protocol, upstream, devices))| gateway::Service {
            name,
            protocol: protocol.to_string(),
            upstream,
            devices,
            from: Vec::new(),
            send_proxy: None,
            preserve_source: false,
            tls: None,
            tcp_user_timeout_seconds: None,
            max_delay_ms: None,
        })
        .collect()
}

/// One section of the settings at `path`, such as `seal.pkcs11`, which a person may have written.
fn written_section<T: DeserializeOwned>(path: &Path, name: &str) -> Result<Option<T>, Failure> {
    let text = match sys::text::read(path) {
        Ok(text) => text,
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
        Err(error) => {
            let what = format!("cannot read {}", path.display());
            return Err(Failure::io(what, &error));
        }
    };
    let section = toml::from_str::<toml::Value>(&text).and_then(|file| {
        let section = name.split('.').try_fold(&file, |table, key| table.get(key));
        section.cloned().map(toml::Value::try_into).transpose()
    });
    section.map_err(|error| {
        let sentence = format!(
            "{} cannot be understood ({}): correct its [{name}], or remove the file",
            path.display(),
            error.message()
        );
        Failure::new(Reason::INVALID_ARGUMENT, sentence)
    })
}

const SECTIONS_STAY: &str = "# Only [backup] and [seal.pkcs11] are yours to add here: they stay.\n";

const RULES_STAY: &str =
    "# Only the rules in [archive] are yours to edit: all but mode and dir stay.\n";

const LIMITS_STAY: &str =
    "# Only store_max_mib, oui_file, [bounds] and [[siem]] are yours to add here: they stay.\n";

fn to_toml(value: &impl Serialize) -> Result<String, Failure> {
    toml::to_string(value).map_err(|error| not_written(&error))
}

fn not_written(error: &toml::ser::Error) -> Failure {
    let sentence = format!("the settings cannot be written ({error}): use a path that is UTF-8");
    Failure::new(Reason::INVALID_ARGUMENT, sentence)
}

fn write(path: &Path, text: &str) -> Result<(), Failure> {
    sys::file::write_atomic(path, text.as_bytes(), 0o600)
        .map_err(|error| Failure::io("the settings", &error))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::stack::options::CollectorMode;

    fn listeners(routes: &[&str]) -> Vec<RouteListener> {
        let listener = |text: &&str| {
            RouteListener::find(text.parse().unwrap(), RouteDirection::ToService).unwrap()
        };
        routes.iter().map(listener).collect()
    }

    #[test]
    fn routes_to_one_upstream_share_a_service() {
        let listeners = listeners(&[
            "a:hl7@127.0.0.1:1=10.0.0.1:9",
            "b:hl7@127.0.0.1:2=10.0.0.1:9",
            "a:hl7@127.0.0.1:3=10.0.0.1:9",
            "a:tcp@127.0.0.1:4=10.0.0.1:9",
        ]);
        let services = services(listeners.iter());
        assert_eq!(services.len(), 2);
        assert_eq!(services[0].name, "hl7@10.0.0.1:9");
        assert_eq!(services[0].devices, ["a", "b"]);
        assert_eq!(services[1].devices, ["a"]);
    }

    #[test]
    fn every_process_reads_its_settings_back() {
        let dir = tempfile::tempdir().unwrap();
        let layout = Layout::create(dir.path()).unwrap();
        let cluster = ClusterFile::plan(3).unwrap();
        let mut listeners = listeners(&["a:hl7@127.0.0.1:1=[::1]:9", "b:tcp@[::]:2=lis:9"]);
        let back = "c:dicom@127.0.0.1:3=127.0.0.1:4".parse().unwrap();
        listeners.push(RouteListener::find(back, RouteDirection::ToDevice).unwrap());
        for (route, direction) in [
            ("a:udp@127.0.0.1:1=[::1]:9", RouteDirection::ToService),
            ("c:udp@[::1]:3=127.0.0.1:4", RouteDirection::ToDevice),
        ] {
            listeners.push(RouteListener::find(route.parse().unwrap(), direction).unwrap());
        }
        let options = UpOptions {
            listeners,
            routes_are_saved: false,
            tls: Default::default(),
            archive: ArchiveMode::On,
            collector: CollectorMode::On,
            kmip: None,
            core_address: None,
            operator: None,
        };
        let settings = Settings {
            layout: &layout,
            cluster: &cluster,
            options: &options,
            listeners: &options.listeners,
            collector: Some(CollectorPorts { api: 5, ops: 6 }),
        };
        for name in [ProcessName::Node(1), ProcessName::Edge, ProcessName::Core] {
            settings.write(name).unwrap();
        }
        let path = layout.config(ProcessName::Node(1));
        let added = "[backup]\nfolder = '/b'\n[seal.pkcs11]\nmodule='m'\ntoken='t'\npin_file='p'";
        std::fs::write(&path, added).unwrap();
        settings.write(ProcessName::Node(1)).unwrap();
        let node = kms_server::Config::load(&path).unwrap();
        assert!(node.backup.is_some() && node.seals.pkcs11.is_some());
        assert_eq!(node.peers.len(), 2);
        for gateway in [ProcessName::Edge, ProcessName::Core] {
            gateway_proxy::config::Config::load(&layout.config(gateway)).unwrap();
        }
        // Mutation: what somebody said of the archive is gone at the next start.
        let core = layout.config(ProcessName::Core);
        let written = std::fs::read_to_string(&core).unwrap();
        let rules = "keep_days = 30\n[[archive.device]]\nid = \"a\"\ndurable = true\n";
        let (before, behind) = written.split_once("[archive]\n").unwrap();
        let (own, behind) = behind.split_once("\n\n").unwrap_or((behind, ""));
        let edited = format!("{before}[archive]\n{own}\n{rules}\n{behind}");
        std::fs::write(&core, edited).unwrap();
        settings.write(ProcessName::Core).unwrap();
        let archive = written_section::<gateway::Archive>(&core, "archive")
            .unwrap()
            .unwrap();
        assert_eq!(
            (archive.retention_days, archive.devices.len()),
            (Some(30), 1)
        );
        gateway_proxy::config::Config::load(&core).unwrap();
        std::fs::write(&core, "[archive]\nkeep_day = 30\n").unwrap();
        let refused = settings.write(ProcessName::Core).unwrap_err();
        assert_eq!(refused.reason(), &Reason::INVALID_ARGUMENT);
        std::fs::remove_file(&core).unwrap();
        settings.write(ProcessName::Core).unwrap();
        for (gateway, reverse) in [
            (ProcessName::Edge, "reverse_route"),
            (ProcessName::Core, "reverse_listener"),
        ] {
            let written = std::fs::read_to_string(layout.config(gateway)).unwrap();
            assert_eq!(written.matches(reverse).count(), 2, "{written}");
        }
    }
}
