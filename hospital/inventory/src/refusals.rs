//! The latest refusals of a snapshot, indexed so that a diagnosis reads only those of its device.

use std::collections::HashMap;
use std::net::IpAddr;

use collector_api::event::EventKind;
use collector_api::refusal::RefusalReason;
use collector_api::v1;
use common::time::is_future;

use crate::declared::Declared;
use crate::row::Row;

/// The refusals from which all lists, pages and diagnoses of one snapshot are made.
#[derive(Debug, Clone, Default)]
pub struct Refusals {
    /// The oldest first.
    by_device: HashMap<String, Vec<v1::Event>>,
    /// Those of unknown addresses, by gateway and listener.
    by_listener: HashMap<String, HashMap<String, ByOwner>>,
    /// The latest one that a server has caused, by service.
    by_server: HashMap<String, v1::Event>,
    /// The latest rejection of a message, by service.
    rejections: HashMap<String, v1::Event>,
}

/// By the device whose route names the address by now; the key is empty for all other addresses.
type ByOwner = HashMap<String, UnknownSources>;

/// The addresses that one listener has refused because no route permits them.
#[derive(Debug, Clone, Default)]
pub(crate) struct UnknownSources {
    pub(crate) latest: v1::Event,
    /// The key is empty for sources whose MAC address is not known.
    pub(crate) latest_by_mac: HashMap<String, v1::Event>,
    pub(crate) by_address: HashMap<String, Vec<v1::Event>>,
}

impl Refusals {
    /// `events` may have any order, duplicates, and events of other kinds.
    pub(crate) fn new(events: &[v1::Event], declared: &Declared, now_ms: u64) -> Self {
        let mut events = Vec::from_iter(events);
        // After a clock was set back, former refusals would seem to be the latest.
        events.retain(|event| !is_future(event.time_ms, now_ms));
        events.sort_by_key(|event| (event.time_ms, event.id));
        events.dedup_by_key(|event| event.id);
        let mut all = Self::default();
        let mut owners = None;
        for event in events {
            if event.is(EventKind::Rejected) {
                all.rejections.insert(event.subject.clone(), event.clone());
            }
            let Some(refused) = &event.refused else {
                continue;
            };
            if !event.device_id.is_empty() {
                if is_of_server(refused) {
                    all.by_server.insert(refused.service.clone(), event.clone());
                }
                let of_device = all.by_device.entry(event.device_id.clone());
                of_device.or_default().push(event.clone());
            }
            // At a listener of one device, a MAC address may show that it was another host.
            let may_be_unknown = event.device_id.is_empty() || !refused.source_mac.is_empty();
            if may_be_unknown
                && refused.is(RefusalReason::SourceNotPermitted)
                && !refused.source.is_empty()
            {
                let listeners = all.by_listener.entry(event.gateway.clone()).or_default();
                let by_owner = listeners.entry(refused.listen.clone()).or_default();
                let owners = owners.get_or_insert_with(|| owners_of_addresses(declared));
                let owner = refused.source.parse().ok().and_then(|address: IpAddr| {
                    owners.get(&(&*event.gateway, refused.listen.clone(), address))
                });
                let owner = owner.copied().unwrap_or_default().to_owned();
                by_owner.entry(owner).or_default().add(event, refused);
            }
        }
        all
    }

    /// The latest refusal of any device that this service or its server has caused.
    pub(crate) fn by_server_of(&self, service: &str) -> Option<&v1::Event> {
        self.by_server.get(service)
    }

    /// The latest rejection of any device's message.
    pub(crate) fn rejection_by(&self, service: &str) -> Option<&v1::Event> {
        self.rejections.get(service)
    }

    /// Without those of a former device with its id.
    pub(crate) fn of_device(&self, row: &Row) -> &[v1::Event] {
        let events = self.by_device.get(&row.id).map_or(&[][..], Vec::as_slice);
        &events[events.partition_point(|event| event.time_ms < row.history_start_ms)..]
    }

    /// Without the addresses that belong to another device by now.
    pub(crate) fn at_listener(
        &self,
        row: &Row,
        edge: &str,
        listen: &str,
    ) -> [Option<&UnknownSources>; 2] {
        let by_owner = self.by_listener.get(edge).and_then(|it| it.get(listen));
        ["", &row.id].map(|owner| by_owner?.get(owner))
    }
}

impl UnknownSources {
    fn add(&mut self, event: &v1::Event, refused: &v1::Refused) {
        self.latest.clone_from(event);
        let mac = refused.source_mac.clone();
        self.latest_by_mac.insert(mac, event.clone());
        let of_address = self.by_address.entry(refused.source.clone());
        of_address.or_default().push(event.clone());
    }
}

/// The devices by edge, listener and own address.
fn owners_of_addresses(declared: &Declared) -> HashMap<(&str, String, IpAddr), &str> {
    let mut owners = HashMap::new();
    for (route, _) in &declared.routes {
        for address in route.single_sources() {
            for edge in declared.groups.edges_named(&route.edge) {
                owners.insert((edge, route.listen.to_string(), address), &*route.device);
            }
        }
    }
    owners
}

/// Whether a service or its server has caused a refusal.
pub(crate) fn is_of_server(refused: &v1::Refused) -> bool {
    matches!(
        refused.reason(),
        Some(
            RefusalReason::UpstreamRefused
                | RefusalReason::UpstreamUnreachable
                | RefusalReason::UpstreamTls
                | RefusalReason::RouteLoop
                | RefusalReason::ServiceUnknown
        )
    )
}
