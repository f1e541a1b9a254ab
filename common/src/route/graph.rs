//! Finds routes and services that lead back to themselves, through any number of others. Nodes
//! check written addresses with it, and core gateways those of host names.

use std::collections::{BTreeMap, BTreeSet};
use std::net::{IpAddr, SocketAddr};

use super::Route;

/// Listeners lead to services, and services to the addresses of their servers.
#[derive(Debug, Default)]
pub struct RouteGraph {
    listeners: BTreeMap<Address, BTreeSet<String>>,
    servers: BTreeMap<String, Vec<SocketAddr>>,
}

type Address = (IpAddr, u16);

impl RouteGraph {
    /// Adds a route. One with a profile is left out: only its edge knows whether it is transparent,
    /// and so rightly has the address of its server.
    pub fn add_route(&mut self, route: &Route) {
        if route.profile.is_none() {
            let services = self.listeners.entry(canonical(route.listen)).or_default();
            services.insert(route.service.clone());
        }
    }

    /// Adds a service with the addresses of its server.
    pub fn add_service(&mut self, name: &str, server: Vec<SocketAddr>) {
        self.servers.insert(name.to_owned(), server);
    }

    /// Checks a route against what was added.
    ///
    /// # Errors
    /// Its service leads back to its listener.
    pub fn check_route(&self, route: &Route) -> Result<(), String> {
        let server = self
            .servers
            .get(&route.service)
            .cloned()
            .unwrap_or_default();
        if route.profile.is_some() || !self.reached_from(server).contains(&canonical(route.listen))
        {
            return Ok(());
        }
        Err(format!(
            "service {} leads back to the listener {}, so flows would loop; choose another port",
            route.service, route.listen
        ))
    }

    /// Checks a service with this server against what was added.
    ///
    /// # Errors
    /// It leads to the listener of one of its own routes.
    pub fn check_service(&self, name: &str, server: &[SocketAddr]) -> Result<(), String> {
        let is_own = |at: &Address| self.listeners.get(at).is_some_and(|it| it.contains(name));
        match self.reached_from(server.to_vec()).into_iter().find(is_own) {
            None => Ok(()),
            Some(listener) => Err(format!(
                "its `upstream` leads to {}, the listener of one of its routes, so flows would \
                 loop; give the address of the server itself",
                SocketAddr::from(listener)
            )),
        }
    }

    fn reached_from(&self, mut next: Vec<SocketAddr>) -> BTreeSet<Address> {
        let mut reached = BTreeSet::new();
        while let Some(address) = next.pop().map(canonical) {
            if reached.insert(address) {
                let services = self.listeners.get(&address).into_iter().flatten();
                next.extend(services.filter_map(|it| self.servers.get(it)).flatten());
            }
        }
        reached
    }
}

fn canonical(address: SocketAddr) -> Address {
    (address.ip().to_canonical(), address.port())
}
