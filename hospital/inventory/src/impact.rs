//! What stops when a device is contained, and whom to call.

use std::collections::{BTreeMap, BTreeSet};

use collector_api::{CollectorClient, v1};
use common::document::DocumentKind;
use common::error::Error;
use common::networks::single_address;
use common::text::first_of;
use kms_client::Client;
use kms_client::documents::Port;
use kms_client::model::{ContainLevel, ContainOrder};
use serde::Serialize;

use crate::addresses::current_addresses;
use crate::containment::{covers, drops};
use crate::field::{Field, MOST_CRITICAL, needs_naming};
use crate::limits::{IMPACT_COLLECTOR_WAIT, IMPACT_DESCRIBED_MAX};
use crate::notice::Notice;
use crate::observed::{Observed, within};
use crate::radius::quarantine_vlan;
use crate::row::{Protection, Row, RowRoute};
use crate::snapshot::{Snapshot, read_both};

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize)]
pub struct Impact {
    /// The services that it can no longer reach, as far as they are known.
    pub stops: Vec<String>,
    /// The services that it can still reach.
    pub continues: Vec<String>,
    /// Its peers past Ward, which only a firewall or a switch can stop.
    pub past_ward: Vec<String>,
    /// The firewalls that follow an address of its routes, and so carry the order out too.
    pub firewalls: Vec<String>,
    /// The VLAN to which its switch is to move it; 0 for none, and `None` if that is not known.
    pub quarantine_vlan: Option<u32>,
    /// Its criticality, or empty.
    pub criticality: String,
    /// Whom to call, or empty.
    pub contact: String,
    /// Whether a person must confirm the order: it cuts off a life-support device, or one with a
    /// clinical contact.
    pub needs_confirmation: bool,
    /// All of this for people, a sentence each.
    pub sentences: Vec<String>,
}

impl Impact {
    /// `quarantine_vlan` is as [`quarantine_vlan`] returns it.
    #[must_use]
    pub fn of(
        row: &Row,
        order: &ContainOrder,
        firewalls: &[v1::Firewall],
        quarantine_vlan: Option<u32>,
    ) -> Self {
        let through = row.peers.iter().filter(|it| it.conversation.is_some());
        let routed = row.routes.iter().map(|route| &route.service);
        let routed = routed.chain(row.reverse_routes.iter().map(|it| &it.route.service));
        let services = through.map(|peer| &peer.name).chain(routed).cloned();
        let mut services: Vec<_> = services.collect();
        services.sort();
        services.dedup();
        let cuts = order.level >= ContainLevel::Restrict;
        let is_open = |it: &String| !cuts || order.services.contains(it);
        let (continues, stops): (Vec<_>, _) = services.into_iter().partition(is_open);
        let past_ward = row.peers.iter();
        let past_ward = past_ward.filter(|it| it.protection == Protection::PastWard);
        let from = row.routes.iter().flat_map(|route| &route.from);
        let addresses: Vec<_> = from.filter_map(|it| single_address(it)).collect();
        let follows =
            |it: &&v1::Firewall| it.reporting && addresses.iter().any(|ip| covers(it, *ip));
        let firewalls = firewalls.iter().filter(|_| cuts).filter(follows);
        let matters = row.criticality == MOST_CRITICAL || !row.contact.is_empty();

        let macs = [Field::Mac, Field::OtherMacs].map(|field| row.declared.get(field));
        let may_move = order.level >= ContainLevel::Isolate && macs != ["", ""];

        let mut impact = Self {
            stops,
            continues,
            past_ward: past_ward.map(crate::row::Peer::label).collect(),
            firewalls: firewalls.map(|it| it.id.clone()).collect(),
            quarantine_vlan: if may_move { quarantine_vlan } else { Some(0) },
            criticality: row.criticality.clone(),
            contact: row.contact.clone(),
            needs_confirmation: cuts && matters,
            sentences: Vec::new(),
        };
        impact.sentences = impact.describe(row, order.level);
        impact
    }

    /// The effect of `order` on those of these devices that are in service, and notices of what
    /// could not be read. It waits only briefly for the collector.
    pub async fn load(
        client: &Client,
        ids: &[String],
        order: &ContainOrder,
    ) -> Result<(BTreeMap<String, Self>, Vec<Notice>), Error> {
        let ports = tokio::time::timeout(IMPACT_COLLECTOR_WAIT, Box::pin(filtered_ports(client)));
        let vlan = Box::pin(quarantine_vlan(client));
        let (snapshot, ports, vlan) =
            futures::join!(Box::pin(Snapshot::load_for_order(client, ids)), ports, vlan);

        let mut snapshot = snapshot?;
        let ports = ports.unwrap_or_default();
        for row in &mut snapshot.rows {
            let is_filtered = |it: &RowRoute| ports.get(&it.edge) == Some(&row.id);
            row.is_port_filtered |= row.routes.iter().any(is_filtered);
        }
        let ids: BTreeSet<_> = ids.iter().collect();
        let rows = snapshot.rows.iter();
        let rows = rows.filter(|row| row.is_in_service() && ids.contains(&row.id));
        let impacts = rows.map(|row| {
            (
                row.id.clone(),
                Self::of(row, order, &snapshot.firewalls, vlan),
            )
        });
        Ok((impacts.collect(), snapshot.notices))
    }

    /// Says that contact and class could not be read; a person must then confirm what stops.
    pub fn set_contact_unknown(&mut self) {
        if let Some(whom_to_call) = self.sentences.get_mut(1..).and_then(<[_]>::last_mut) {
            "Its clinical contact and its class could not be read.".clone_into(whom_to_call);
            self.needs_confirmation = true;
        }
    }

    fn describe(&self, row: &Row, level: ContainLevel) -> Vec<String> {
        let known = [&*row.what, &row.place, &row.criticality];
        let known: Vec<_> = known.into_iter().filter(|it| !it.is_empty()).collect();
        let device = if known.is_empty() {
            row.id.clone()
        } else {
            format!("{} ({})", row.id, known.join(", "))
        };
        if level < ContainLevel::Restrict {
            return vec![format!("{device}: nothing stops.")];
        }
        let stops = self.stops.iter().map(|service| with_kinds(row, service));
        let stops = match (stops.collect::<Vec<_>>().join(", "), self.continues.len()) {
            (none, 0) if none.is_empty() => "all its connections through Ward stop".to_owned(),
            (none, _) if none.is_empty() => "none of its known connections stops".to_owned(),
            (stops, _) => format!("its connections to {stops} stop"),
        };
        let mut sentences = vec![format!("{device}: {stops}.")];
        if !self.continues.is_empty() {
            sentences.push(format!("It still reaches {}.", self.continues.join(", ")));
        }
        sentences.extend(self.other_traffic(row, level));
        sentences.push(match (&*row.contact, row.declared.get(Field::Owner)) {
            ("", "") => "It has no clinical contact.".to_owned(),
            ("", owner) => format!("It has no clinical contact; its owner is {owner}."),
            (contact, _) => format!("Call {contact}."),
        });
        sentences
    }

    /// What becomes of the traffic that passes no gateway.
    fn other_traffic(&self, row: &Row, level: ContainLevel) -> Vec<String> {
        if row.is_port_filtered {
            let sentence = if level >= ContainLevel::Isolate {
                "Its box drops all its other traffic too, also alarms to a central station."
            } else {
                "Its box drops what its segment does not permit."
            };
            return vec![sentence.to_owned()];
        }

        let mut sentences = Vec::new();
        if !self.firewalls.is_empty() {
            let ids = self.firewalls.join(", ");
            let drops = drops(level);
            sentences.push(format!(
                "The firewall {ids} {drops}, unless another device has its address."
            ));
        }

        match self.quarantine_vlan {
            Some(0) if self.firewalls.is_empty() => {}
            Some(0) => sentences.extend(unnamed_addresses(row)),
            Some(vlan) => sentences.push(format!(
                "It gets the quarantine VLAN {vlan} unless it is left out, and there loses all its \
                 other traffic, also alarms to a central station."
            )),
            None => sentences.push(
                "Whether it gets a quarantine VLAN, and so loses all its other traffic, could not \
                 be read."
                    .to_owned(),
            ),
        }

        let peers = first_of(&self.past_ward, 3);
        let may_stop = !sentences.is_empty();
        sentences.extend((!peers.is_empty()).then(|| {
            if may_stop {
                format!("Past Ward it talks to {peers}.")
            } else {
                format!("Its traffic past Ward, to {peers}, does not stop.")
            }
        }));
        sentences
    }
}

/// A sentence for each address that a firewall does not know to be the device's.
fn unnamed_addresses(row: &Row) -> Vec<String> {
    let named = row.routes.iter().flat_map(|route| &route.from);
    let named = Vec::from_iter(named.filter_map(|it| single_address(it)));

    let used = current_addresses(row, row.last_seen_ms).into_iter();
    let sentences = used.filter(|it| !named.contains(it)).map(|address| {
        format!("Traffic from its address {address}, which no route names, does not stop.")
    });
    sentences.collect()
}

impl Snapshot {
    /// Has at least the rows of these devices. It waits only briefly for the collector.
    pub async fn load_for_order(client: &Client, ids: &[String]) -> Result<Self, Error> {
        let only = ids.first().filter(|_| ids.len() == 1).map(String::as_str);
        let observe = |collector| async move {
            let observed = async { Ok(observe(&collector, ids).await) };
            let observed = within(&collector, IMPACT_COLLECTOR_WAIT, observed).await;
            observed.unwrap_or_else(|error| Observed::failed(&error))
        };
        let (declared, observed) = Box::pin(read_both(client, only, observe)).await?;
        let observed = observed.unwrap_or_else(|error| Observed::failed(&error));
        Ok(Self::join(&declared, &observed))
    }
}

impl Row {
    /// Whether a command for many devices leaves it out unless it is named: it is life support, or
    /// nobody has said that it is not.
    #[must_use]
    pub fn needs_naming(&self) -> bool {
        needs_naming(&self.criticality)
    }
}

/// The device of each edge that is to filter its port. Isolation stops its alarms also while the
/// collector has no report of the box.
async fn filtered_ports(client: &Client) -> BTreeMap<String, String> {
    let documents = client.list_documents(DocumentKind::Port).await;
    let documents = documents.unwrap_or_default().into_iter();
    let ports = documents.filter_map(|it| Some((it.name.clone(), it.json::<Port>().ok()?.device)));
    ports.collect()
}

/// Reads a few devices one by one, which is faster than the list of all.
async fn observe(collector: &CollectorClient, ids: &[String]) -> Observed {
    if ids.len() > IMPACT_DESCRIBED_MAX {
        return Observed::load(collector).await;
    }
    let describe = |id: &String| {
        let device_id = id.clone();
        collector.describe_observed_device(v1::DescribeObservedDeviceRequest { device_id })
    };
    let devices = async {
        let described = futures::future::try_join_all(ids.iter().map(describe)).await?;
        Ok(described.into_iter().filter_map(|it| it.device).collect())
    };
    Observed::read(collector, devices).await
}

/// A service with the kinds of message that the device sends to it.
fn with_kinds(row: &Row, service: &str) -> String {
    let peers = row.peers.iter().filter(|peer| peer.name == service);
    let conversations = peers.filter_map(|peer| peer.conversation.as_ref());
    let kinds: Vec<_> = conversations.flat_map(|it| &it.message_kinds).collect();
    if kinds.is_empty() {
        service.to_owned()
    } else {
        format!("{service} ({})", first_of(&kinds, 3))
    }
}
