//! Finds everything that is wrong with a written configuration, where [`Config::check`] stops at
//! the first: an engineer can fix all mistakes in one pass.

use common::ids::GatewayId;
use routes::loopback::ExposedServer;

use super::cores::Cores;
use super::file::{ConfigFile, Role};
use super::{
    ClusterSettings, CollectorSettings, Config, ConfigError, RoleConfig, Service, drain, edge,
    floating, memory_max, one_line, parse, reverse, service, threads,
};
use crate::limits::CONFIG_BYTES_MAX;

impl ConfigFile {
    /// Reads the file at `path`; its values are not checked yet.
    pub fn load(path: &std::path::Path) -> Result<Self, ConfigError> {
        let unreadable = |source| ConfigError::Unreadable {
            path: path.to_owned(),
            source,
        };
        if std::fs::metadata(path).map_err(unreadable)?.len() > CONFIG_BYTES_MAX {
            return Err(ConfigError::TooLarge {
                path: path.to_owned(),
            });
        }
        let text = sys::text::read(path).map_err(unreadable)?;
        toml::from_str(&text).map_err(|error| ConfigError::Malformed {
            path: path.to_owned(),
            message: one_line(&error.to_string()),
        })
    }
}

impl Config {
    /// Lists the source addresses that never match, each with its entry and what to write. They
    /// prevent no start, which would stop the other devices too.
    #[must_use]
    pub fn unmatchable_sources(&self) -> Vec<(String, String)> {
        let mut found = Vec::new();
        let mut note = |entry: String, problems: Vec<String>| {
            found.extend(problems.into_iter().map(|it| (entry.clone(), it)));
        };
        match &self.role {
            RoleConfig::Edge(edge) => {
                for route in &edge.routes {
                    let name = format!("route {} → {}", route.device, route.service);
                    note(format!("`from` of {name}"), route.unmatchable_sources());
                    let proxies = route.accept_proxy.unmatchable(Some(route.listen.ip()));
                    note(format!("`accept_proxy` of {name}"), proxies);
                }
            }
            RoleConfig::Core(core) => {
                for service in &core.services {
                    note(
                        format!("`from` of service {}", service.name),
                        service.from.unmatchable(None),
                    );
                }
                for reverse in &core.reverse {
                    let problems = reverse.from.unmatchable(Some(reverse.listen.ip()));
                    note(
                        format!("`from` of reverse listener {}", reverse.listen),
                        problems,
                    );
                }
            }
        }
        found
    }

    /// Lists the servers on loopback that other hosts reach, each with its entry. A core does not
    /// know where its edges listen, so it judges by the listener of its tunnel.
    #[must_use]
    pub fn exposed_servers(&self) -> Vec<(String, ExposedServer)> {
        match &self.role {
            RoleConfig::Edge(edge) => {
                let found = edge.routes.iter().filter_map(|route| {
                    let exposed = ExposedServer::find(route.listen, route.plain.as_ref()?)?;
                    let entry = format!("`plain` of route {} → {}", route.device, route.service);
                    Some((entry, exposed))
                });
                found.collect()
            }
            RoleConfig::Core(core) => {
                let hides_devices = |it: &&Service| !it.preserve_source && it.send_proxy.is_none();
                let found = core
                    .services
                    .iter()
                    .filter(hides_devices)
                    .filter_map(|service| {
                        let exposed = ExposedServer::find(core.tunnel_listen, &service.upstream)?;
                        Some((format!("service {}", service.name), exposed))
                    });
                found.collect()
            }
        }
    }

    /// Logs both lists, at a start and a reload.
    pub(crate) fn log_warnings(&self) {
        for (entry, problem) in self.unmatchable_sources() {
            tracing::warn!("{entry}: {problem}");
        }
        for (entry, exposed) in self.exposed_servers() {
            tracing::warn!("{entry}: {exposed}");
        }
    }

    /// Lists what keeps `written` from being used; empty when nothing does.
    #[must_use]
    pub fn errors(written: ConfigFile) -> Vec<ConfigError> {
        let mut problems = Vec::new();
        problems.extend(parse::<GatewayId>("id", &written.id).err());
        problems.extend(floating::checked(&written).err());
        problems.extend(threads(written.threads).err());
        problems.extend(drain(written.drain_seconds).err());
        problems.extend(memory_max(written.memory_max_mib).err());
        let collector = written.collector.iter();
        problems.extend(collector.filter_map(|it| CollectorSettings::check(it).err()));
        match written.role {
            Role::Edge => match Cores::check(&written.cores) {
                Ok(cores) => {
                    let forward = written.routes.iter().enumerate();
                    let wrong = forward.filter_map(|entry| edge::route(entry, &cores).err());
                    problems.extend(wrong);
                    let reversed = written.reverse_routes.iter().enumerate();
                    let wrong =
                        reversed.filter_map(|entry| reverse::route(entry, &cores, None).err());
                    problems.extend(wrong);
                    problems.extend(ClusterSettings::check(&written).err());
                }
                // Without them it is not known whether a route is right.
                Err(problem) => problems.push(problem),
            },
            Role::Core => {
                let services = written.services.iter().enumerate();
                problems.extend(services.filter_map(|entry| service(entry).err()));
                let listeners = written.reverse_listeners.iter().enumerate();
                problems.extend(listeners.filter_map(|entry| reverse::listener(entry).err()));
                problems.extend(ClusterSettings::check(&written).err());
            }
        }
        if problems.is_empty() {
            // What concerns several entries can only be judged where each is good.
            problems.extend(Self::check(written).err());
        }
        problems
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn all_errors_are_reported_at_once() {
        let text = r#"
id = "Edge 1"
role = "edge"
identity_dir = "/var/lib/ward/edge"
state_dir = "/var/lib/ward/edge/state"
threads = 0
[ops]
listen = "127.0.0.1:7203"
[[route]]
device = "mon 1"
protocol = "hl7"
listen = "10.20.0.4:2575"
core = "10.20.0.5:7200"
core_id = "core-1"
service = "lab"
[[route]]
device = "mon-2"
protocol = "hl7"
listen = "10.20.0.4:2576"
core = "10.20.0.5"
core_id = "core-1"
service = "lab"
[[reverse_route]]
device = "ct-1"
protocol = "dicom"
target = "192.0.2.7"
core = "10.20.0.5:7200"
core_id = "core-1"
service = "images"
"#;
        let found = Config::errors(toml::from_str(text).unwrap());
        let found: Vec<_> = found.iter().map(ToString::to_string).collect();
        let fields = [
            "id",
            "threads",
            "route[0].device",
            "route[1].core",
            "reverse_route[0].target",
        ];
        assert_eq!(found.len(), fields.len(), "{found:?}");
        for (found, field) in found.iter().zip(fields) {
            assert!(found.starts_with(field), "{field}: {found}");
        }
    }

    #[test]
    fn errors_between_two_entries_are_reported_too() {
        let text = r#"
id = "edge-1"
role = "edge"
identity_dir = "i"
state_dir = "s"
[ops]
listen = "127.0.0.1:7203"
[tunnel]
listen = "0.0.0.0:7200"
"#;
        let found = Config::errors(toml::from_str(text).unwrap());
        assert_eq!(found.len(), 1, "{found:?}");
        assert!(found[0].to_string().starts_with("tunnel"), "{found:?}");
    }
}
