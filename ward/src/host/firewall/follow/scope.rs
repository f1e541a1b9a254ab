//! The tables and interfaces of one gateway, among those of containers and other gateways.

use gateway_proxy::config::Inline;
use segments::port_nft;

use crate::host::firewall::kernel::Owner;
use crate::host::firewall::netlink::notifications::Part;
use crate::host::firewall::netlink::routing::Interface;
use crate::host::firewall::{reverse_table, router, script};

#[derive(Default)]
pub(super) struct Scope {
    /// Those with the rules of routes and of the port.
    tables: Vec<String>,
    guard_table: String,
    inline: Option<Inline>,
    bridge: Option<u32>,
    /// As they were last known.
    interfaces: Vec<Interface>,
}

impl Scope {
    pub(super) fn read(owner: &Owner) -> Self {
        let table = script::table(&owner.id);
        let mut scope = Self {
            tables: vec![format!("inet {table}")],
            guard_table: router::table(&owner.id),
            inline: owner.inline.clone(),
            ..Self::default()
        };

        // Without them, the next notification of an interface counts as a change.
        let mut interfaces = Interface::all().unwrap_or_default();
        if let Some(inline) = &owner.inline {
            let bridge = interfaces.iter().find(|it| it.name == inline.bridge);
            scope.bridge = bridge.map(|bridge| bridge.index);
            scope.tables.push(format!("bridge {table}"));
            scope.tables.push(reverse_table::TABLE.to_owned());
            scope.tables.push(port_nft::TABLE.to_owned());
        }
        interfaces.retain(|interface| scope.includes(interface));

        Self {
            interfaces,
            ..scope
        }
    }

    /// Whether the gateway's rules may be incomplete without it.
    pub(super) fn needs(&self, part: &Part) -> bool {
        match part {
            Part::Table(name) => self.tables.contains(name),
            Part::RoutingRule { .. } | Part::Route { .. } | Part::Policies(_) => true,
            Part::Filter { interface, .. } => self.has_interface(*interface),
        }
    }

    /// Also true for the tables with which a box only observes.
    pub(super) fn loads(&self, part: &Part) -> bool {
        let is_table_of_box = matches!(part, Part::Table(name) if name.contains(" ward-"));
        // A prune deletes it, while the first table and the policies remain.
        let is_guard = matches!(part, Part::Table(name) if *name == self.guard_table);
        self.needs(part) || is_guard || (is_table_of_box && self.inline.is_some())
    }

    pub(super) fn has_interface(&self, index: u32) -> bool {
        self.interfaces.iter().any(|it| it.index == index)
    }

    /// Whether it is one of the gateway's, or was one, and differs from what was known.
    pub(super) fn is_changed(&self, interface: &Interface) -> bool {
        let is_own = self.has_interface(interface.index) || self.includes(interface);
        is_own && !self.interfaces.contains(interface)
    }

    fn includes(&self, interface: &Interface) -> bool {
        let name = interface.name.as_str();
        let is_named = |inline: &Inline| name == inline.bridge || name == inline.device_port;
        let is_bridged = self.bridge.is_some() && interface.master == self.bridge;

        // The route for intercepted packets is on `lo`.
        name == "lo" || is_bridged || self.inline.as_ref().is_some_and(is_named)
    }
}
