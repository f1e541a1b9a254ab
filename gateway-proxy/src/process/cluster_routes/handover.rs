//! Orders the steps by which a device is led to another service or core, so that no connection is
//! refused meanwhile (ADR 0068).
//!
//! ```text
//!   a core adds the new route ──▶ the edge changes over ──▶ the cores remove the former one
//! ```

#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use ipnet::IpNet;
use routes::{ChangingRoute, EntryName, FROM_ANY, ReverseRoute, Route, RouteTable};

use crate::config::{Config, CoresState, Entries, Handover, RoleConfig, RouteEntry, SavedRoutes};
use crate::limits::ROUTE_HANDOVER_GRACE;

/// What the KMS has said last, from which the requested entries follow.
#[derive(Default)]
pub(super) struct Handovers {
    table: Entries,
    revision: u64,
    changing: BTreeMap<EntryName, ChangingRoute>,
    /// Of a core: the routes that have left its table, and that their edge may still use.
    replaced: BTreeMap<EntryName, Replaced>,
}

struct Replaced {
    /// The device's routes that have changed since this revision may be its successor.
    last_revision: u64,
    /// When it ends, on `CLOCK_BOOTTIME`; `None` while its edge has not left it.
    until: Option<Duration>,
}

impl Handovers {
    /// Takes the reverse routes of the table that is received next. They have no handovers.
    pub(super) fn set_reverse_routes(&mut self, routes: Vec<ReverseRoute>) {
        self.table.reverse_routes = routes;
    }

    /// Takes an answer of the KMS.
    pub(super) fn receive(
        &mut self,
        table: Option<RouteTable>,
        changing: Vec<ChangingRoute>,
        file: &Config,
        in_force: &Entries,
    ) {
        self.changing = changing
            .into_iter()
            .map(|it| (it.entry.clone(), it))
            .collect();
        let Some(table) = table else {
            return;
        };
        let last_revision = std::mem::replace(&mut self.revision, table.revision);
        self.table = Entries {
            reverse_routes: std::mem::take(&mut self.table.reverse_routes),
            ..Entries::of(table, file)
        };
        let listed: BTreeSet<_> = self.table.names().collect();
        self.replaced.retain(|name, _| !listed.contains(name));
        let is_core = matches!(file.role, RoleConfig::Core(_));
        for name in in_force
            .names()
            .filter(|it| is_core && !listed.contains(it))
        {
            if has_changing_successor(&self.changing, &name, last_revision) {
                self.replaced.entry(name).or_insert(Replaced {
                    last_revision,
                    until: None,
                });
            }
        }
    }

    /// The entries of the cluster, without former ones.
    pub(super) fn table(&self) -> &Entries {
        &self.table
    }

    /// Whether time alone may change the requested entries.
    pub(super) fn has_deadline(&self) -> bool {
        self.replaced.values().any(|it| it.until.is_some())
    }

    /// The entries that are to be in force `now`.
    pub(super) fn requested(
        &mut self,
        file: &Config,
        current: &SavedRoutes,
        now: Duration,
    ) -> Entries {
        match file.role {
            RoleConfig::Edge(_) => self.of_edge(file, current),
            RoleConfig::Core(_) => self.of_core(&current.in_force, now),
        }
    }

    fn of_core(&mut self, in_force: &Entries, now: Duration) -> Entries {
        self.replaced.retain(|name, replaced| {
            let is_used = replaced.until.is_none()
                && has_changing_successor(&self.changing, name, replaced.last_revision);
            is_used || now < *replaced.until.get_or_insert(now + ROUTE_HANDOVER_GRACE)
        });
        let mut requested = self.table.clone();
        self.add_former_sources(&mut requested, in_force);
        let is_replaced = |it: &&RouteEntry| self.replaced.contains_key(&it.route.name());
        for entry in in_force.routes.iter().filter(is_replaced) {
            let name = &entry.route.service;
            if requested.services.iter().all(|it| it.name != *name) {
                let service = in_force.services.iter().find(|it| it.name == *name);
                requested.services.extend(service.cloned());
            }
            requested.routes.push(entry.clone());
        }
        requested
    }

    /// An edge that has not applied a new `from` admits only the former addresses. If its core
    /// admitted only the new ones, the device would get through from neither.
    fn add_former_sources(&self, requested: &mut Entries, in_force: &Entries) {
        let formers = in_force.routes.iter().map(|entry| &entry.route);
        let formers: BTreeMap<_, _> = formers.map(|route| (route.name(), route)).collect();
        for RouteEntry { route, .. } in &mut requested.routes {
            let name = route.name();
            if let (Some(former), Some(changing)) = (formers.get(&name), self.changing.get(&name))
                && changing.in_force_at.is_empty()
                && former.edge == route.edge
                && former.from != route.from
            {
                route.from = sources_of_both(route, former);
            }
        }
    }

    fn of_edge(&self, file: &Config, current: &SavedRoutes) -> Entries {
        let mut requested = self.table.clone();
        let mut formers = self.formers(current);
        for entry in &mut requested.routes {
            let route = entry.route.name();
            let Some(former) = formers.remove(&route) else {
                continue;
            };
            let is_known = |id: &String| file.cluster.cores().any(|core| core.id.as_str() == id);
            let cores = match self.changing.get(&route) {
                None => CoresState::InForce,
                // A core that is offline delays nothing, and is used once it has the route.
                Some(changing) if changing.in_force_at.iter().any(is_known) => {
                    entry.cores.clone_from(&changing.in_force_at);
                    CoresState::InForce
                }
                Some(changing) if changing.is_pending => CoresState::Pending,
                Some(_) => CoresState::Failed,
            };
            requested.handovers.push(Handover {
                route,
                former,
                cores,
            });
        }
        requested
    }

    /// For each route that has another service or other cores than one in force: that one.
    fn formers(&self, current: &SavedRoutes) -> BTreeMap<EntryName, EntryName> {
        let in_force = current.in_force.routes.iter();
        let mut unlisted: BTreeMap<_, _> = in_force.map(|it| (it.route.name(), it)).collect();
        let mut formers = BTreeMap::new();
        let mut new = Vec::new();
        for RouteEntry { route, cores, .. } in &self.table.routes {
            match unlisted.remove(&route.name()) {
                Some(former) if former.cores == *cores => {}
                Some(_) => drop(formers.insert(route.name(), route.name())),
                None => new.push(route),
            }
        }
        let earlier: BTreeSet<_> = current.requested.names().collect();
        let begun = current.requested.handovers.iter();
        let begun: BTreeSet<_> = begun.map(|it| (&it.route, &it.former)).collect();
        for route in new {
            let name = route.name();
            // A route that had failed before another one was removed does not replace that one.
            let candidates = of_device(&unlisted, &route.device).filter(|(former, _)| {
                !earlier.contains(&name) || begun.contains(&(&name, *former))
            });
            let former = candidates.max_by_key(|(_, it)| it.route.listen == route.listen);
            if let Some(former) = former.map(|(former, _)| former.clone()) {
                unlisted.remove(&former);
                formers.insert(name, former);
            }
        }
        formers
    }
}

/// As `from` must be written: no network is a part of another.
fn sources_of_both(one: &Route, other: &Route) -> Vec<String> {
    if one.is_from_any() || other.is_from_any() {
        return vec![FROM_ANY.to_owned()];
    }
    let one = one.sources();
    let other = other.sources();
    let both = IpNet::aggregate(&one.iter().chain(other.iter()).copied().collect());
    both.iter().map(ToString::to_string).collect()
}

fn has_changing_successor(
    changing: &BTreeMap<EntryName, ChangingRoute>,
    former: &EntryName,
    last_revision: u64,
) -> bool {
    let EntryName::Route { device, .. } = former else {
        return false;
    };
    of_device(changing, device).any(|(_, it)| it.revision > last_revision)
}

fn of_device<'a, T>(
    routes: &'a BTreeMap<EntryName, T>,
    id: &'a str,
) -> impl Iterator<Item = (&'a EntryName, &'a T)> {
    let first = EntryName::Route {
        device: id.to_owned(),
        service: String::new(),
    };
    let routes = routes.range(first..);
    routes.take_while(move |(it, _)| matches!(it, EntryName::Route { device, .. } if device == id))
}
