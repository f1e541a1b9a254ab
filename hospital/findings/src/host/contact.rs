//! A host's connections with an address that an indicator lists. They are stored apart from its
//! destinations and clients, which displace each other.

use std::net::IpAddr;

use advisories::Indicators;
use serde::{Deserialize, Serialize};

use super::peer::Peer;
use crate::limits::{ALERT_CURRENT_MS, HOST_CONTACTS_MAX};

/// It is stored as JSON under these names.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Contact {
    /// The value of the indicator, which may be a network.
    pub indicator: String,
    /// The address that it lists.
    pub address: IpAddr,
    pub direction: Direction,
    /// All these connections together, with the port of the first.
    pub peer: Peer,
    /// When the collector found the connection of the latest time.
    pub stored_ms: u64,
}

/// Of too many contacts, the first of these are deleted first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Direction {
    /// The host itself is listed, and a gateway has refused it.
    Refused,
    Inbound,
    Outbound,
}

impl Contact {
    /// The contacts among the connections of the host at `own`.
    pub(super) fn among(
        (own, peers, clients): (IpAddr, &[Peer], &[Peer]),
        indicators: &Indicators,
        now_ms: u64,
    ) -> Vec<Self> {
        let outbound = peers
            .iter()
            .map(|it| (Direction::Outbound, it.address.ip(), it));
        let inbound = clients
            .iter()
            .map(|it| (Direction::Inbound, it.address.ip(), it));
        let refused = peers.iter().filter(|it| it.refused);
        let refused = refused.map(|it| (Direction::Refused, own, it));
        let mut found = Vec::new();
        for (direction, address, peer) in outbound.chain(inbound).chain(refused) {
            let contact_ms = peer.first_seen_ms..=peer.last_seen_ms;
            let listed = indicators.containing(address, contact_ms, now_ms);
            found.extend(listed.map(|value| Self {
                indicator: value.to_string(),
                address: address.to_canonical(),
                direction,
                peer: peer.clone(),
                stored_ms: now_ms,
            }));
        }
        found
    }

    /// Like an alert, it ages from its import, so that those of an old log are seen too.
    pub fn is_current(&self, now_ms: u64) -> bool {
        now_ms.saturating_sub(self.stored_ms) < ALERT_CURRENT_MS
    }

    pub fn is_same(&self, other: &Self) -> bool {
        self.key() == other.key()
    }

    fn key(&self) -> (Direction, IpAddr, &str) {
        (self.direction, self.address, &self.indicator)
    }
}

/// Adding the same ones again changes nothing, also if there are too many.
pub(super) fn merge(contacts: &mut Vec<Contact>, more: Vec<Contact>) {
    for contact in more {
        let Some(known) = contacts.iter_mut().find(|known| known.is_same(&contact)) else {
            contacts.push(contact);
            continue;
        };
        if contact.peer.last_seen_ms > known.peer.last_seen_ms {
            known.stored_ms = contact.stored_ms;
        }
        known.peer.merge(&contact.peer);
    }
    let rank = |contact: &Contact| (contact.direction, contact.peer.last_seen_ms);
    contacts.sort_by_key(|contact| std::cmp::Reverse(rank(contact)));
    contacts.truncate(HOST_CONTACTS_MAX);
}
