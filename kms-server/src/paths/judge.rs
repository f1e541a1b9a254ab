//! Which routes have no path, and which lose theirs by a change or a seal.

use std::collections::{BTreeMap, BTreeSet};

use super::obstacle::{MissingPath, Obstacle};
use super::permissions::Permissions;
use super::route::{Route, routes};
use crate::policy::Engine;
use crate::state::{ContainmentRecord, Index, RouteKey};

/// The routes of some devices in one state, with the policies of that state.
pub(crate) struct Site<'a> {
    routes: BTreeMap<RouteKey, Route>,
    permissions: Permissions<'a>,
    now_ms: u64,
}

impl<'a> Site<'a> {
    /// For all devices in `index`, which is a copy by [`path_records`](super::path_records). None
    /// if a stored route, report or policy cannot be read.
    pub(crate) fn of(index: &Index, policies: &'a Engine, now_ms: u64) -> Option<Self> {
        Some(Self {
            routes: routes(index).ok()?,
            permissions: Permissions::of(policies).ok()?,
            now_ms,
        })
    }

    /// What is wrong with the gateways of a route, the most basic first. Without any path, the last
    /// two apply as well.
    fn gateway_obstacles(&self, key: &RouteKey, route: &Route) -> Vec<Obstacle> {
        let is_applied = route.paths.iter().any(|path| path.is_applied);
        let is_permitted = self.permissions.permits_edge(key, route, self.now_ms);

        let conditions = [
            (route.has_edge, Obstacle::NoEdge),
            (route.has_core, Obstacle::NoCore),
            (is_applied, Obstacle::NotApplied),
            (is_permitted, Obstacle::GatewayDenied),
        ];
        let unmet = conditions.into_iter().filter(|(is_met, _)| !is_met);
        unmet.map(|(_, obstacle)| obstacle).collect()
    }

    fn routes_of<'r>(&'r self, device_id: &'r str) -> impl Iterator<Item = NamedRoute<'r>> {
        let first = RouteKey {
            device_id: device_id.to_owned(),
            service: String::new(),
        };
        let following = self.routes.range(first..);
        following.take_while(move |(key, _)| key.device_id == device_id)
    }
}

type NamedRoute<'a> = (&'a RouteKey, &'a Route);

/// The routes that have no path now.
pub(crate) fn missing_now(site: &Site<'_>) -> Vec<MissingPath> {
    let missing = site.routes.iter().filter_map(|(key, route)| {
        let is_forbidden = !site.permissions.permits_flow(key, route, site.now_ms);
        let forbidden = is_forbidden.then_some(Obstacle::Forbidden { from_ms: None });

        let obstacle = site.gateway_obstacles(key, route).first().copied();
        Some(missing_path(key, obstacle.or(forbidden)?))
    });
    missing.collect()
}

/// The routes that get an obstacle which they did not have. So a route whose core is being replaced
/// is still guarded against a policy, and a change that repairs only a part is accepted.
pub(crate) fn lost_by_change(before: &Site<'_>, after: &Site<'_>) -> Vec<MissingPath> {
    let mut times = before.permissions.boundaries(before.now_ms);
    times.extend(after.permissions.boundaries(after.now_ms));
    times.insert(after.now_ms);
    let change = Change {
        before,
        after,
        times,
    };

    let losses = before.routes.iter().flat_map(|it| change.losses_of(it));
    let by_route: BTreeMap<_, _> = losses.map(|it| (it.route.clone(), it)).collect();
    by_route.into_values().collect()
}

/// The devices that gateways stop serving while no node uses a key. `orders` has one for each.
pub(crate) fn lost_by_seal(site: &Site<'_>, orders: &[ContainmentRecord]) -> Vec<MissingPath> {
    let lost = orders.iter().filter_map(|order| {
        let routes = site.routes_of(&order.device_id);
        let mut paths = routes.flat_map(|(_, route)| &route.paths);

        let obstacle = if order.has_limit() {
            let after_s = order.allowance_s;
            Obstacle::AllowanceEnds { after_s }
        } else if paths.any(|path| path.needs_archive) {
            Obstacle::ArchiveBlocks
        } else {
            return None;
        };

        let route = RouteKey {
            device_id: order.device_id.clone(),
            service: String::new(),
        };
        Some(MissingPath { route, obstacle })
    });
    lost.collect()
}

struct Change<'a> {
    before: &'a Site<'a>,
    after: &'a Site<'a>,
    /// Now, and whenever one of the two states may decide a flow otherwise.
    times: BTreeSet<u64>,
}

impl Change<'_> {
    /// What becomes of one route that existed before.
    fn losses_of(&self, former: NamedRoute<'_>) -> Vec<MissingPath> {
        let (key, route) = former;
        if let Some(next) = self.after.routes.get_key_value(key) {
            return Vec::from_iter(self.compare(former, next));
        }

        // Its device has moved to an edge whose file lacks it.
        if !route.is_stored && route.has_edge {
            return vec![missing_path(key, Obstacle::NoEdge)];
        }

        // Whoever removes a route names it. But if the device gets others instead, they must work.
        let all = self.after.routes_of(&key.device_id);
        let added = all.filter(|(key, _)| !self.before.routes.contains_key(*key));
        added.filter_map(|it| self.compare(former, it)).collect()
    }

    fn compare(&self, former: NamedRoute<'_>, next: NamedRoute<'_>) -> Option<MissingPath> {
        let known = self.before.gateway_obstacles(former.0, former.1);
        let mut obstacles = self.after.gateway_obstacles(next.0, next.1).into_iter();

        let added = obstacles.find(|obstacle| !known.contains(obstacle));
        let obstacle = added.or_else(|| self.newly_forbidden(former, next))?;
        Some(missing_path(next.0, obstacle))
    }

    fn newly_forbidden(&self, former: NamedRoute<'_>, next: NamedRoute<'_>) -> Option<Obstacle> {
        let before = &self.before.permissions;
        let after = &self.after.permissions;

        // Most changes concern no flow, and each time costs two decisions.
        let is_same_flow = former.0 == next.0
            && former.1.assigned == next.1.assigned
            && former.1.protocol == next.1.protocol;
        if is_same_flow && before.has_same_flows(after) {
            return None;
        }

        let is_lost = |ms: &u64| {
            !after.permits_flow(next.0, next.1, *ms) && before.permits_flow(former.0, former.1, *ms)
        };
        let first_ms = self.times.iter().copied().find(is_lost)?;
        let from_ms = (first_ms > self.after.now_ms).then_some(first_ms);
        Some(Obstacle::Forbidden { from_ms })
    }
}

fn missing_path(key: &RouteKey, obstacle: Obstacle) -> MissingPath {
    let route = key.clone();
    MissingPath { route, obstacle }
}
