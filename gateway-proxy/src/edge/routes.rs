//! The routes of an edge's settings: its devices with their certificates, and how each route
//! reaches its core. Made at the start and at every reload, which reuses what there is already.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::path::Path;
use std::sync::Arc;

use common::ids::{DeviceId, ServiceName};
use net::tls::ExpectedPeer;

use super::core_health::CoreHealth;
use super::device_certificates::DeviceCertificates;
use super::pool::CoreConnector;
use super::tls_profiles::TlsProfiles;
use super::{ReverseContext, RouteContext};
use crate::admission::DeviceTable;
use crate::config::{Core, EdgeConfig, Route};
use crate::socket::tls::files::FilesError;
use crate::timeouts::Timeouts;

#[derive(Clone, Default)]
pub struct EdgeRoutes {
    /// Every device that has a route, in either direction.
    pub devices: DeviceCertificates,
    pub routes: Vec<RouteContext>,
    pub reverse: Vec<ReverseContext>,
    connectors: Arc<CoreConnectors>,
    segments: Arc<TlsProfiles>,
}

/// By core and device: routes of one device to one core share their tunnels.
type CoreConnectors = BTreeMap<(Core, DeviceId), Arc<CoreConnector>>;

impl EdgeRoutes {
    /// Opens the devices of these routes, with what is on disk of those that `before` has not.
    ///
    /// An unusable certificate counts as none: its own device waits for the KMS, and no other.
    #[must_use]
    pub fn open(
        state_dir: &Path,
        cores: &ExpectedPeer,
        device_table: &DeviceTable,
        edge: &EdgeConfig,
        before: &Self,
    ) -> Self {
        let mut devices =
            DeviceCertificates::opening(state_dir, cores, device_table, &before.devices);
        let known = before.connectors.iter();
        let known =
            known.map(|((core, _), connector)| (core.clone(), Arc::clone(connector.health())));
        let mut healths: BTreeMap<Core, Arc<CoreHealth>> = known.collect();
        let is_start = healths.is_empty();
        let mut connectors = CoreConnectors::new();
        let mut connector_of = |device: &DeviceId, core: &Core| {
            let credentials = devices.credentials(device, &core.id);
            let key = (core.clone(), device.clone());
            if let Some(connector) = before.connectors.get(&key) {
                connectors.insert(key, Arc::clone(connector));
                return Arc::clone(connector);
            }
            let health = healths.entry(core.clone());
            let health = health.or_insert_with(|| {
                if is_start {
                    CoreHealth::new(core.clone())
                } else {
                    CoreHealth::joining(core.clone())
                }
            });
            let new =
                || CoreConnector::new(device, credentials, Arc::clone(health), Timeouts::default());
            Arc::clone(connectors.entry(key).or_insert_with(new))
        };
        let segments = TlsProfiles::open(&edge.routes, &before.segments);
        let routes = edge.routes.iter().map(|route| {
            let cores = route.cores.iter();
            let connectors = cores
                .map(|core| connector_of(&route.device, core))
                .collect();
            RouteContext::new(route.clone(), connectors, segments.of(route))
        });
        let routes = before.continued_by(routes);
        let former = before.reverse.iter();
        let former: BTreeMap<_, _> = former
            .map(|it| ((&it.route.device, &it.route.service, &it.route.core), it))
            .collect();
        let reverse = edge.reverse.iter().map(|route| {
            let connector = connector_of(&route.device, &route.core);
            match former.get(&(&route.device, &route.service, &route.core)) {
                // It stays on offer.
                Some(same) if *same.route == *route && Arc::ptr_eq(&same.connector, &connector) => {
                    (*same).clone()
                }
                Some(_) | None => ReverseContext::new(route.clone(), connector),
            }
        });
        let reverse = reverse.collect();
        Self {
            devices: devices.open(),
            routes,
            reverse,
            connectors: Arc::new(connectors),
            segments: Arc::new(segments),
        }
    }

    /// Gives each of `routes` what is known of its former version here.
    fn continued_by(&self, routes: impl Iterator<Item = RouteContext>) -> Vec<RouteContext> {
        let former = self.routes.iter();
        let former: BTreeMap<_, _> = former.map(|it| (name_of(&it.route), it)).collect();

        let continued = |next: RouteContext| match former.get(&name_of(&next.route)).copied() {
            Some(former) => next.following(former),
            None => next,
        };
        routes.map(continued).collect()
    }

    /// How devices reach each core: at least one connector for each.
    pub(super) fn connectors_by_core(&self) -> Vec<Vec<Arc<CoreConnector>>> {
        let mut by_core: BTreeMap<&Core, Vec<Arc<CoreConnector>>> = BTreeMap::new();
        for ((core, _), connector) in self.connectors.iter() {
            by_core.entry(core).or_default().push(Arc::clone(connector));
        }
        by_core.into_values().collect()
    }

    /// Makes sure that devices can be shown a certificate wherever they are to be.
    pub fn check_segments(&self) -> Result<(), FilesError> {
        self.segments.check()
    }

    /// These take the place of `former`.
    pub fn replace(&self, former: &Self) {
        self.segments.replace(&former.segments);
    }
}

/// A settings file may give a device several listeners for one service.
fn name_of(route: &Route) -> (DeviceId, ServiceName, SocketAddr) {
    (route.device.clone(), route.service.clone(), route.listen)
}

#[cfg(test)]
mod tests {
    use net::identity::Role;

    use super::*;
    use crate::config::{Config, RoleConfig};

    fn open(text: &str, before: &EdgeRoutes) -> EdgeRoutes {
        open_in(Path::new("/nonexistent"), text, before)
    }

    fn open_in(state_dir: &Path, text: &str, before: &EdgeRoutes) -> EdgeRoutes {
        let common = "id = \"edge\"\nrole = \"edge\"\nidentity_dir = \"i\"\nstate_dir = \"s\"\n\
                      [ops]\nlisten = \"127.0.0.1:1\"\n";
        let written = toml::from_str(&format!("{common}{text}")).unwrap();
        let RoleConfig::Edge(edge) = Config::check(written).unwrap().role else {
            panic!("it is an edge");
        };
        let cores = ExpectedPeer::of("ward.test", &[Role::Gateway]);
        EdgeRoutes::open(state_dir, &cores, &DeviceTable::default(), &edge, before)
    }

    const ROUTES: &str = r#"
[[route]]
device = "ct-1"
protocol = "dicom"
listen = "127.0.0.1:2"
core = "127.0.0.1:7200"
core_id = "core-1"
service = "images"
[[reverse_route]]
device = "ct-1"
protocol = "dicom"
target = "127.0.0.1:104"
core = "127.0.0.1:7200"
core_id = "core-1"
service = "back"
"#;

    fn connector_of(routes: &EdgeRoutes) -> &Arc<CoreConnector> {
        &routes.routes[0].connectors[0]
    }

    #[test]
    fn a_device_whose_certificate_the_core_refuses_as_expired_is_not_served() {
        use net::identity::{IdentityDir, SpiffeId};

        use crate::edge::UnservedReason;

        let state = tempfile::tempdir().unwrap();
        let authority = net::testing::Authority::new("ward.test");
        let dir = IdentityDir::new(state.path().join("devices/ct-1"));
        let id = SpiffeId::new("ward.test", Role::Device, "ct-1").unwrap();
        let certificate = authority.issue_for_csr(&dir.create_csr().unwrap(), &id);
        dir.store(
            &dir.identity_with(&certificate, &[authority.certificate()])
                .unwrap(),
        )
        .unwrap();
        let routes = open_in(state.path(), ROUTES, &EdgeRoutes::default());
        let reason = || {
            routes
                .unserved_devices(&Default::default())
                .into_values()
                .next()
        };
        assert_eq!(reason(), None);
        connector_of(&routes).set_expired(Default::default(), true);
        assert_eq!(reason(), Some(UnservedReason::CertificateExpired));

        let (_, back) = ROUTES.split_once("[[reverse_route]]").unwrap();
        let second = back.replace("core-1", "core-2").replace("7200", "7201");
        let second = second.replace("back", "other");
        let text = format!("{ROUTES}[[reverse_route]]{second}");
        let routes = open_in(state.path(), &text, &EdgeRoutes::default());
        let connector = &routes.reverse[1].connector;
        connector.set_expired(Default::default(), true);
        let unserved = routes.unserved_devices(&Default::default());
        let (device, reason) = unserved.iter().next().unwrap();
        assert_eq!(*reason, UnservedReason::SomeCores);
        assert_eq!(routes.missing_cores(&[device]), ["core-2"]);
    }

    /// Mutation: tunnels of the same way that are made again.
    #[test]
    fn unchanged_routes_keep_their_tunnels() {
        let first = open(ROUTES, &EdgeRoutes::default());
        let moved = open(&ROUTES.replace("127.0.0.1:2", "127.0.0.1:3"), &first);
        assert!(Arc::ptr_eq(connector_of(&first), connector_of(&moved)));
        assert!(first.reverse[0].is(&moved.reverse[0]));
        let elsewhere = open(&ROUTES.replace("1:104", "1:105"), &moved);
        assert!(!moved.reverse[0].is(&elsewhere.reverse[0]));
        assert!(Arc::ptr_eq(
            &moved.reverse[0].connector,
            &elsewhere.reverse[0].connector
        ));
        let other = open(&ROUTES.replace("core-1", "core-2"), &moved);
        assert!(!Arc::ptr_eq(connector_of(&moved), connector_of(&other)));
    }
}
