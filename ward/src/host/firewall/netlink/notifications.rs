//! Reads the kernel's announcements of changes, and leaves out those that cannot concern Ward.

use std::collections::BTreeMap;
use std::net::{IpAddr, Ipv4Addr};

use gateway_proxy::firewall::ROUTING_TABLE;

use super::message::{Message, field};
use super::nftables;
use super::routing::{self, AF_BRIDGE, Interface, interface_of, ip};

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Notification {
    Rules(Part, Change),
    /// Its new state. One that was deleted has only its index.
    Interface(Interface),
    /// An interface has lost an IPv4 address. With the last one its routes end, unannounced.
    AddressRemoved(u32),
    /// An interface has another IPv4 address or route, or another state in its bridge.
    Connectivity(u32),
    /// Notifications were lost.
    Overflow,
}

/// Something that Ward's scripts load.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Part {
    Table(String),
    RoutingRule {
        family: u8,
        table: u8,
        source: Option<IpAddr>,
    },
    Route {
        family: u8,
        table: u8,
        kind: u8,
    },
    /// Of tc. Without a handle, all of that priority.
    Filter {
        interface: u32,
        priority: u32,
        handle: Option<u32>,
    },
    /// A router's XFRM policies, of one version or of all.
    Policies(Option<[u8; 4]>),
}

impl Part {
    /// All its versions, if each change of the rules makes another.
    pub(crate) fn all_versions(&self) -> Option<Self> {
        match *self {
            Self::Filter {
                interface,
                priority,
                handle,
            } => handle.and(Some(Self::Filter {
                interface,
                priority,
                handle: None,
            })),
            Self::Policies(version) => version.and(Some(Self::Policies(None))),
            Self::Table(_) | Self::RoutingRule { .. } | Self::Route { .. } => None,
        }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Change {
    Added,
    Removed,
    Other,
}

/// What a transaction of nftables has done so far to each table. Only its result counts: no packet
/// passes between the deletion of a table and its replacement.
#[derive(Default)]
pub(super) struct Transaction(BTreeMap<String, Change>);

impl Transaction {
    /// Returns nothing until the transaction ends.
    pub(super) fn add(&mut self, message: Message<'_>) -> Vec<Notification> {
        if message.kind == NFT_MSG_NEWGEN {
            let changed = |(table, change)| Notification::Rules(Part::Table(table), change);
            let tables = std::mem::take(&mut self.0);
            return tables.into_iter().map(changed).collect();
        }

        if let Some(table) = nftables::table_of(message) {
            let change = self.0.entry(table).or_insert(Change::Other);
            if message.kind == NFT_MSG_NEWRULE {
                *change = Change::Added;
            } else if NFT_MSG_DELETIONS.contains(&message.kind) || is_dormant_table(message) {
                *change = Change::Removed;
            }
        }
        Vec::new()
    }
}

fn is_dormant_table(message: Message<'_>) -> bool {
    let attributes = message.attributes(nftables::HEADER_BYTES);
    let flags = attributes.array(NFTA_TABLE_FLAGS).unwrap_or_default();
    message.kind == NFT_MSG_NEWTABLE && u32::from_be_bytes(flags) & NFT_TABLE_F_DORMANT != 0
}

pub(super) fn of_routing(message: Message<'_>) -> Option<Notification> {
    let is_of_bridge_port = message.body.first() == Some(&AF_BRIDGE);
    match message.kind {
        RTM_NEWLINK | RTM_DELLINK if is_of_bridge_port => {
            interface_of(message).map(Notification::Connectivity)
        }
        RTM_NEWLINK => Interface::parse(message).map(Notification::Interface),
        RTM_DELLINK => Some(Notification::Interface(Interface {
            index: interface_of(message)?,
            ..Interface::default()
        })),
        RTM_NEWADDR => interface_of(message).map(Notification::Connectivity),
        RTM_DELADDR => interface_of(message).map(Notification::AddressRemoved),
        RTM_NEWROUTE => route(message, Change::Added),
        RTM_DELROUTE => route(message, Change::Removed),
        RTM_NEWRULE => routing_rule(message, Change::Added),
        RTM_DELRULE => routing_rule(message, Change::Removed),
        RTM_NEWTFILTER => filter(message, Change::Added),
        RTM_DELTFILTER => filter(message, Change::Removed),
        RTM_DELQDISC => removed_qdisc(message),
        _ => None,
    }
}

fn route(message: Message<'_>, change: Change) -> Option<Notification> {
    let [family, _, _, _, table, _, _, kind] = field(message.body, 0)?;
    if OWN_TABLES.contains(&table.into()) {
        let part = Part::Route {
            family,
            table,
            kind,
        };
        return Some(Notification::Rules(part, change));
    }

    // Each router advertisement may renew routes of IPv6, on which nothing here depends.
    let interface = message.attributes(routing::HEADER_BYTES).array(RTA_OIF)?;
    (family == AF_INET).then_some(Notification::Connectivity(u32::from_ne_bytes(interface)))
}

fn routing_rule(message: Message<'_>, change: Change) -> Option<Notification> {
    let [family, _, _, _, table] = field(message.body, 0)?;
    let attributes = message.attributes(routing::HEADER_BYTES);
    let source = attributes.get(FRA_SRC).and_then(ip);

    let part = Part::RoutingRule {
        family,
        table,
        source,
    };
    let is_own = OWN_TABLES.contains(&table.into());
    is_own.then_some(Notification::Rules(part, change))
}

/// A deletion has 0 for all handles, and for all priorities.
fn filter(message: Message<'_>, change: Change) -> Option<Notification> {
    let handle = u32::from_ne_bytes(field(message.body, 8)?);
    let priority = u32::from_ne_bytes(field(message.body, 16)?) >> 16;
    let may_be_own = handle >> 24 == OWN_HANDLES || (handle == 0 && change == Change::Removed);

    let part = Part::Filter {
        interface: interface_of(message)?,
        priority: priority.max(FIRST_PRIORITY),
        handle: (handle != 0).then_some(handle),
    };
    may_be_own.then_some(Notification::Rules(part, change))
}

/// Its filters end with it, unannounced.
fn removed_qdisc(message: Message<'_>) -> Option<Notification> {
    let kind = message.attributes(TC_HEADER_BYTES).text(TCA_KIND)?;
    let part = Part::Filter {
        interface: interface_of(message)?,
        priority: FIRST_PRIORITY,
        handle: None,
    };
    (kind == "clsact").then_some(Notification::Rules(part, Change::Removed))
}

/// The policy from the broadcast address is loaded last, and has the version as its destination.
pub(super) fn of_xfrm(message: Message<'_>) -> Option<Notification> {
    let has_version = field(message.body, 16) == Some(Ipv4Addr::BROADCAST.octets());
    let (version, change) = match message.kind {
        XFRM_MSG_UPDPOLICY if has_version => (field(message.body, 0), Change::Added),
        XFRM_MSG_DELPOLICY if has_version => (field(message.body, 0), Change::Removed),
        XFRM_MSG_FLUSHPOLICY => (None, Change::Removed),
        _ => return None,
    };
    Some(Notification::Rules(Part::Policies(version), change))
}

/// For intercepted packets, and for a box's answers.
const OWN_TABLES: [u32; 2] = [ROUTING_TABLE, ROUTING_TABLE + 1];
/// The first byte of the backstop's handles, and the priority that it has on every interface.
const OWN_HANDLES: u32 = 0x57;
const FIRST_PRIORITY: u32 = 1;

pub(super) const NFTABLES_GROUPS: [u32; 1] = [7];
/// Links, tc, IPv4's addresses, routes and rules, and IPv6's routes and rules.
pub(super) const ROUTING_GROUPS: [u32; 7] = [1, 4, 5, 7, 8, 11, 19];
/// Policies.
pub(super) const XFRM_GROUPS: [u32; 1] = [4];

const XFRM_MSG_DELPOLICY: u16 = 0x14;
const XFRM_MSG_UPDPOLICY: u16 = 0x19;
const XFRM_MSG_FLUSHPOLICY: u16 = 0x1d;

const NFT_MSG_NEWTABLE: u16 = 0xa00;
const NFT_MSG_NEWRULE: u16 = 0xa06;
const NFT_MSG_NEWGEN: u16 = 0xa0f;
/// `delete`, then `destroy`, of a table, a chain and a rule.
const NFT_MSG_DELETIONS: [u16; 6] = [0xa02, 0xa05, 0xa08, 0xa1a, 0xa1b, 0xa1c];
const NFTA_TABLE_FLAGS: u16 = 2;
const NFT_TABLE_F_DORMANT: u32 = 1;

const RTM_NEWLINK: u16 = 16;
const RTM_DELLINK: u16 = 17;
const RTM_NEWADDR: u16 = 20;
const RTM_DELADDR: u16 = 21;
const RTM_NEWROUTE: u16 = 24;
const RTM_DELROUTE: u16 = 25;
const RTM_NEWRULE: u16 = 32;
const RTM_DELRULE: u16 = 33;
const RTM_DELQDISC: u16 = 37;
const RTM_NEWTFILTER: u16 = 44;
const RTM_DELTFILTER: u16 = 45;
const AF_INET: u8 = 2;
const RTA_OIF: u16 = 4;
const FRA_SRC: u16 = 2;
const TCA_KIND: u16 = 1;
const TC_HEADER_BYTES: usize = 20;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_result_of_a_transaction_on_a_table_of_ward_counts() {
        let [deleted, ..] = NFT_MSG_DELETIONS;
        for (table, kinds, change) in [
            (
                "inet ward_a",
                [deleted, NFT_MSG_NEWRULE],
                Some(Change::Added),
            ),
            (
                "inet ward_a",
                [deleted, NFT_MSG_NEWTABLE],
                Some(Change::Removed),
            ),
            ("inet filter", [deleted, deleted], None),
        ] {
            let body = &nftables::request(table).unwrap();
            let mut transaction = Transaction::default();
            let flags = 0;
            let mut add = |kind| transaction.add(Message { kind, flags, body });
            assert_eq!(kinds.map(&mut add).concat(), []);

            let expected = change.map(|it| Notification::Rules(Part::Table(table.into()), it));
            assert_eq!(add(NFT_MSG_NEWGEN), Vec::from_iter(expected));
            assert_eq!(add(NFT_MSG_NEWGEN), []);
        }
    }
}
