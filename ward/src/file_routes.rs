//! The routes that the cluster does not store: those of `ward up --route`, and those in a gateway's
//! own gateway.toml. Gateways report them, for `ward route` and `ward device show`.

use std::collections::BTreeMap;
use std::fmt;

use clap::Args;
use common::text::first_of;
use kms_client::Client;
use kms_client::model::GatewayFile;
use routes::FROM_ANY;
use serde::{Serialize, Serializer};

use crate::error::Failure;
use crate::notices::print_plain;
use crate::screen;

/// Whether a list has these routes too.
#[derive(Args, Clone, Copy, Debug)]
pub(crate) struct AllRoutesOption {
    /// Also in a pipe and in JSON, list the routes of `ward up --route` and of gateway.toml, and
    /// give each route's origin. Fails if they cannot be read.
    #[arg(long)]
    all_routes: bool,
}

/// Where a route is defined, and so where it is changed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Origin {
    Cluster,
    WardUp,
    GatewayToml,
}

/// A route or reverse route in the settings of an edge. Its fields are named as those of the
/// cluster's routes.
#[derive(Debug, Serialize)]
pub(crate) struct FileRoute {
    pub(crate) device: String,
    pub(crate) service: String,
    pub(crate) protocol: String,
    pub(crate) edge: String,
    #[serde(flatten)]
    pub(crate) addresses: Addresses,
    /// Empty if no core has reported the listener of a reverse route.
    pub(crate) from: Vec<String>,
    pub(crate) state: FileState,
    pub(crate) origin: Origin,
}

#[derive(Debug, Serialize)]
#[serde(untagged)]
pub(crate) enum Addresses {
    Forward {
        listen: String,
    },
    Reverse {
        direction: &'static str,
        target: String,
        /// By core.
        listeners: BTreeMap<String, String>,
    },
}

/// Gateways do not confirm these routes to each other, so none is called "in force".
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum FileState {
    /// Its edge runs with it.
    Configured,
    /// Its edge had it when it last reported, and is not known to run.
    Unknown,
}

impl AllRoutesOption {
    /// A pipe keeps the released list unless the option is given.
    pub(crate) fn applies(self) -> bool {
        self.all_routes || screen::get().is_some()
    }

    /// Reads the routes of one device or of all, and says on standard error what is not known.
    pub(crate) async fn load(
        self,
        client: &Client,
        device: Option<&str>,
    ) -> Result<Vec<FileRoute>, Failure> {
        let files = match client.list_file_routes(device).await {
            Ok(files) => files,
            Err(error) if self.all_routes => return Err(Failure::from(error).of(NOT_KNOWN)),
            Err(error) => {
                print_plain(format!("{NOT_KNOWN}: {error}"));
                return Ok(Vec::new());
            }
        };

        notes(&files).into_iter().for_each(print_plain);
        Ok(join(&files))
    }
}

impl FileRoute {
    pub(crate) fn target(&self) -> Option<&str> {
        match &self.addresses {
            Addresses::Forward { .. } => None,
            Addresses::Reverse { target, .. } => Some(target),
        }
    }

    /// Where it listens; for a reverse route, `CORE=IP:PORT` for each core.
    pub(crate) fn listen_text(&self) -> String {
        match &self.addresses {
            Addresses::Forward { listen } => listen.clone(),
            Addresses::Reverse { listeners, .. } if listeners.is_empty() => "unknown".to_owned(),
            Addresses::Reverse { listeners, .. } => {
                let each = listeners.iter().map(|(core, at)| format!("{core}={at}"));
                each.collect::<Vec<_>>().join(" ")
            }
        }
    }

    pub(crate) fn state_text(&self) -> String {
        match self.state {
            FileState::Configured => "configured".to_owned(),
            FileState::Unknown => "unknown".to_owned(),
        }
    }

    /// Says that the cluster does not store it, and where it is changed.
    pub(crate) fn where_to_change(&self) -> String {
        let Self {
            device,
            service,
            edge,
            ..
        } = self;
        let (kind, option, table) = match self.addresses {
            Addresses::Forward { .. } => ("route", "--route", "[[route]]"),
            Addresses::Reverse { .. } => ("reverse route", "--reverse-route", "[[reverse_route]]"),
        };
        let name = format!("the {kind} {device} → {service} at {}", self.listen_text());

        if self.origin == Origin::WardUp {
            return format!(
                "{name} is not stored in the cluster, but was given to `ward up`: start that again \
                 with {option} for each route that you want, or with --forget-routes"
            );
        }
        format!(
            "{name} is not stored in the cluster, but is a {table} in the gateway.toml of {edge}: \
             change it there, then run `ward gateway reload` on that host"
        )
    }
}

impl fmt::Display for Origin {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.write_str(match self {
            Self::Cluster => "cluster",
            Self::WardUp => "ward up",
            Self::GatewayToml => "gateway.toml",
        })
    }
}

impl Serialize for Origin {
    fn serialize<S: Serializer>(&self, out: S) -> Result<S::Ok, S::Error> {
        out.collect_str(self)
    }
}

/// The routes of all edges, by device and service. Each reverse route gets its cores' listeners.
pub(crate) fn join(files: &[GatewayFile]) -> Vec<FileRoute> {
    let mut at_cores = BTreeMap::new();
    for file in files.iter().filter(|file| file.is_core) {
        for it in &file.routes {
            at_cores.insert((&file.gateway_id, &it.device_id, &it.service), it);
        }
    }

    let mut routes = BTreeMap::new();
    for file in files.iter().filter(|file| !file.is_core) {
        // A reverse route is reported once for each of its cores.
        for reported in &file.routes {
            let device = &reported.device_id;
            let service = &reported.service;
            let key = (device, service, &file.gateway_id, &reported.listen);
            let route = routes.entry(key).or_insert_with(|| at_edge(file, reported));

            for core in &reported.cores {
                if let Addresses::Reverse { listeners, .. } = &mut route.addresses
                    && let Some(listener) = at_cores.get(&(core, device, service))
                {
                    listeners.extend(listener.listen.clone().map(|at| (core.clone(), at)));
                    route.from.extend(sources(&listener.from));
                    route.from.sort();
                    route.from.dedup();
                }
            }
        }
    }
    routes.into_values().collect()
}

fn at_edge(file: &GatewayFile, route: &kms_client::model::FileRoute) -> FileRoute {
    let (addresses, from) = match route.target.clone() {
        Some(target) => {
            let addresses = Addresses::Reverse {
                direction: "reverse",
                target,
                listeners: BTreeMap::new(),
            };
            (addresses, Vec::new())
        }
        None => {
            let listen = route.listen.clone().unwrap_or_default();
            (Addresses::Forward { listen }, sources(&route.from))
        }
    };

    FileRoute {
        device: route.device_id.clone(),
        service: route.service.clone(),
        protocol: route.protocol.clone(),
        edge: file.gateway_id.clone(),
        addresses,
        from,
        state: if file.is_absent {
            FileState::Unknown
        } else {
            FileState::Configured
        },
        origin: if file.is_one_machine {
            Origin::WardUp
        } else {
            Origin::GatewayToml
        },
    }
}

/// In a settings file, no `from` means every address.
fn sources(reported: &[String]) -> Vec<String> {
    if reported.is_empty() {
        return vec![FROM_ANY.to_owned()];
    }
    reported.to_vec()
}

/// Names the edges whose routes may be missing or outdated.
fn notes(files: &[GatewayFile]) -> Vec<String> {
    let edges = |is_meant: fn(&GatewayFile) -> bool| {
        let meant = files.iter().filter(|file| !file.is_core && is_meant(file));
        let ids: Vec<_> = meant.map(|file| file.gateway_id.as_str()).collect();
        (!ids.is_empty()).then(|| first_of(&ids, EDGES_SHOWN))
    };

    let unreported = edges(|file| !file.is_reported).map(|ids| {
        format!(
            "the routes in the settings of {ids} are not known: a gateway reports them once it \
             and all nodes run 0.5.0 or later"
        )
    });
    let absent = edges(|file| file.is_reported && file.is_absent).map(|ids| {
        format!(
            "the routes in the settings of {ids} may have changed since the last report: see \
             `ward cluster status` for why there is no newer one"
        )
    });
    unreported.into_iter().chain(absent).collect()
}

const NOT_KNOWN: &str = "the routes of `ward up --route` and of gateway.toml are not known";
const EDGES_SHOWN: usize = 5;

#[cfg(test)]
mod tests {
    use kms_client::model::FileRoute as Reported;
    use serde_json::json;

    use super::*;

    fn file(id: &str, routes: Vec<Reported>) -> GatewayFile {
        let mut file = GatewayFile::default();
        file.gateway_id = id.to_owned();
        file.is_core = id.starts_with("core");
        file.is_reported = true;
        file.routes = routes;
        file
    }

    fn images(listen: Option<&str>, core: Option<&str>) -> Reported {
        Reported {
            device_id: "ct-1".into(),
            service: "images".into(),
            protocol: "dicom".into(),
            cores: core.into_iter().map(str::to_owned).collect(),
            listen: listen.map(str::to_owned),
            from: Vec::new(),
            target: core.map(|_| "ct-1.example:104".to_owned()),
        }
    }

    #[test]
    fn a_reverse_route_is_listed_once_with_the_listeners_of_its_own_cores() {
        let at_edge = ["core-1", "core-2"].map(|core| images(None, Some(core)));
        let routes = join(&[
            file("core-1", vec![images(Some("192.0.2.1:104"), None)]),
            file("core-3", vec![images(Some("192.0.2.3:104"), None)]),
            file("edge-1", at_edge.into()),
        ]);

        let expected = json!([{
            "device": "ct-1", "service": "images", "protocol": "dicom", "edge": "edge-1",
            "direction": "reverse", "target": "ct-1.example:104",
            "listeners": {"core-1": "192.0.2.1:104"}, "from": ["any"],
            "state": "configured", "origin": "gateway.toml",
        }]);
        assert_eq!(json!(routes), expected);
        let advice = routes[0].where_to_change();
        assert!(advice.contains("[[reverse_route]] in the gateway.toml of edge-1"));
    }

    #[test]
    fn edges_that_are_old_or_off_are_named() {
        let route = images(Some("192.0.2.1:104"), None);
        let mut files = ["edge-1", "edge-2", "edge-3"].map(|id| file(id, Vec::new()));
        assert!(notes(&files).is_empty());

        files[0].is_reported = false;
        files[1].is_absent = true;
        files[1].routes.push(route);
        let [old, off] = notes(&files).try_into().unwrap();
        assert!(old.contains("of edge-1 are not known"), "{old}");
        assert!(off.contains("of edge-2 may have changed"), "{off}");
        assert_eq!(join(&files)[0].state, FileState::Unknown);
    }
}
