//! Makes the row of a device or of an unknown host.

use std::cmp::Reverse;

use collector_api::refusal::RefusalReason;
use collector_api::{fact, v1};
use common::confirmed_time::TOLERANCE_MS;
use common::status::Status;
use kms_client::model::{ContainLevel, Device, DeviceState, EntryStatus, Route};

use crate::current_refusal::current_refusal;
use crate::declared::Declared;
use crate::diagnose::{Cause, Diagnoser};
use crate::field::Field;
use crate::gateway_row::GatewayRow;
use crate::limits::{NEW_MS, PEER_CURRENT_MS};
use crate::past_ward::{Direct, host_peer};
use crate::phrases;
use crate::row::{
    LastMetre, Peer, Protection, Revisions, Row, RowReverseRoute, RowRoute, Source, State,
};

/// What all rows are made from.
pub(crate) struct Join<'a> {
    pub(crate) declared: &'a Declared,
    pub(crate) diagnoser: Diagnoser<'a>,
    /// Whether the collector has answered.
    pub(crate) is_observed: bool,
    pub(crate) now_ms: u64,
}

/// What is known of one device besides its record.
#[derive(Default)]
pub(crate) struct Parts<'a> {
    /// Its position among the observed devices.
    pub(crate) observed: Option<usize>,
    pub(crate) hosts: Vec<&'a v1::Host>,
    pub(crate) direct: Direct<'a>,
    pub(crate) routes: Vec<&'a (Route, EntryStatus)>,
    pub(crate) reverse_routes: Vec<RowReverseRoute>,
}

impl Join<'_> {
    pub(crate) fn device(
        &self,
        device: &Device,
        observed: Option<v1::ObservedDevice>,
        parts: &Parts<'_>,
    ) -> Row {
        let since_ms = history_start_ms(device, self.now_ms);
        let mut observed = observed.and_then(|it| observed_since(it, since_ms));
        let conversations = observed
            .as_mut()
            .map(|it| std::mem::take(&mut it.conversations));
        let routes: Vec<_> = parts.routes.iter().map(|it| self.route(it)).collect();
        let peers = peers(conversations.unwrap_or_default(), &routes);
        let document = self.declared.documents.get(&device.id);
        let absences = self.declared.absences(device).iter();
        let absences = absences.filter(|it| it.period_ms.end > self.now_ms);
        let verdicts = self.declared.route_verdicts.get(&device.id);
        let mut row = Row {
            id: device.id.clone(),
            declared: self.declared.fields(device),
            hosts: parts.hosts.iter().copied().cloned().collect(),
            absences: absences.cloned().collect(),
            containment: Some(device.containment.clone()),
            enrolled_ms: device.enrolled_ms,
            history_start_ms: since_ms,
            revisions: Revisions {
                device: device.revision,
                document: document.map_or(0, |it| it.revision),
                ..Revisions::default()
            },
            observed,
            peers,
            routes,
            reverse_routes: parts.reverse_routes.clone(),
            route_verdicts: verdicts.cloned().unwrap_or_default(),
            ..Row::default()
        };
        crate::class::assign(&mut row, &self.declared.classes);
        crate::model::assign(&mut row, &self.declared.profiles);
        row.absences.sort_by_key(|it| it.period_ms.start);
        let refusal = current_refusal(&row, device, self.diagnoser.refusals, self.now_ms);
        row.refusal = refusal.cloned().map(Box::new);
        row.gateway = gateway(&row, device);
        row.is_port_filtered = self.is_port_filtered(device);
        parts.direct.add_to(&mut row, &self.diagnoser);
        self.summarize(&mut row);
        if row.is_life_support_by_class() {
            crate::route_verdict::set_life_support(&mut row.route_verdicts);
        }
        row.state = self.state(&row, device);
        row.is_order_unconfirmed = row.state == State::Contained
            && (!device.containment.settled || self.diagnoser.may_be_bypassed(&row.gateway));
        finish(row)
    }

    pub(crate) fn unknown_host(&self, host: &v1::Host) -> Row {
        let peers = host.peers.iter();
        let peers = peers.map(|it| host_peer(it, Protection::NotEnrolled));
        let mut row = Row {
            id: format!("?{}", host.address),
            state: State::Unknown,
            peers: peers.collect(),
            hosts: vec![host.clone()],
            ..Row::default()
        };
        self.summarize(&mut row);
        row.protection = Protection::NotEnrolled;
        finish(row)
    }

    /// By the edge that it is assigned to, which may be a group, not by the one that saw it last.
    fn is_port_filtered(&self, device: &Device) -> bool {
        let edge = device.gateway.as_deref().unwrap_or_default();
        let ids = self.declared.groups.edges_named(edge).into_iter();
        let mut boxes = ids.filter_map(|id| self.diagnoser.gateway(id));
        boxes.any(GatewayRow::filters_port)
    }

    fn route(&self, (route, status): &(Route, EntryStatus)) -> RowRoute {
        let services = &self.declared.services;
        let service = services.iter().find(|(it, _)| it.name == route.service);
        let both = || [status].into_iter().chain(service.map(|(_, it)| it));
        let mut pending: Vec<_> = both().flat_map(|it| it.pending.clone()).collect();
        pending.sort();
        pending.dedup();
        let edges = self.declared.groups.edges_named(&route.edge);
        RowRoute {
            service: route.service.clone(),
            protocol: route.protocol.clone(),
            edge: route.edge.clone(),
            group_edges: edges.into_iter().map(str::to_owned).collect(),
            listen: route.listen.to_string(),
            from: route.from.clone(),
            server: service.map_or(String::new(), |(it, _)| it.upstream.clone()),
            changed_ms: status.changed_ms,
            service_changed_ms: service.map_or(0, |(_, status)| status.changed_ms),
            pending,
            errors: both().flat_map(|it| it.errors.clone()).collect(),
        }
    }

    /// Fills the columns that follow from the row's parts.
    fn summarize(&self, row: &mut Row) {
        row.peers.sort_by_key(|peer| Reverse(peer.last_seen_ms));
        let through = row.observed.iter();
        let through = through.map(|it| (it.first_seen_ms, it.last_seen_ms, &it.address));
        let past = row.hosts.iter();
        let seen = through.chain(past.map(|it| (it.first_seen_ms, it.last_seen_ms, &it.address)));
        let first = seen.clone().map(|it| it.0).filter(|first| *first > 0).min();
        row.first_seen_ms = first.map_or(0, |first| first.max(row.history_start_ms));
        row.last_seen_ms = seen.clone().map(|it| it.1).max().unwrap_or(0);
        let address = seen.map(|it| it.2).find(|address| !address.is_empty());
        row.address = address.cloned().unwrap_or_default();
        row.is_new = first.is_some() && self.now_ms.saturating_sub(row.first_seen_ms) < NEW_MS;
        let oldest_ms = row.last_seen_ms.saturating_sub(PEER_CURRENT_MS);
        let current = row.peers.partition_point(|it| it.last_seen_ms >= oldest_ms);
        let current = &row.peers[..current];
        let protection = current.iter().map(|peer| peer.protection).min();
        // Traffic of the past shows an exposure, but no protection of today.
        let is_current = row.last_seen_ms + PEER_CURRENT_MS >= self.now_ms
            && !row.coverage.is_incomplete()
            && !row.routes.iter().any(RowRoute::fails_at_edge);
        let protection =
            protection.filter(|weakest| is_current || *weakest <= Protection::PastWard);
        row.protection = protection.unwrap_or_default();
        row.last_metre = crate::last_metre::of(row, current, &self.diagnoser);
        row.talks_to = phrases::talks_to(current);
        row.seen_by = seen_by(row);
        (row.what, row.what_source) = what(row);
        (row.criticality, row.criticality_source) = criticality(row);
        (row.kind, row.kind_source) = kind(row);
        row.place = row.declared.get(Field::Location).to_owned();
        row.contact = row.declared.get(Field::Contact).to_owned();
        row.observed_version = row.observed_value(Field::SoftwareVersion).to_owned();
        row.differences = row.find_differences();
    }

    fn state(&self, row: &Row, device: &Device) -> State {
        let observed = row.observed.as_ref();
        let is_absent = |it: &kms_client::model::Absence| it.period_ms.contains(&self.now_ms);
        let has_connected = observed.is_some_and(|it| it.last_seen_ms > 0);
        let is_silent = observed.is_some_and(|it| it.silent_since_ms > 0);
        let is_contained = device.containment.level >= ContainLevel::Restrict;
        let has_fault = row.undelivered_routes().next().is_some();
        let states = [
            (device.is_retired(), State::Retired),
            (device.state == DeviceState::Revoked, State::Revoked),
            (is_contained, State::Contained),
            (row.refusal.is_some(), State::Refused),
            (row.absences.iter().any(is_absent), State::Absent),
            (!self.is_observed && !has_fault, State::Enrolled),
            (!has_connected && !has_fault, State::NeverSeen),
            (is_silent, State::Silent),
        ];
        let first = states.into_iter().find(|(applies, _)| *applies);
        first.map_or_else(|| self.state_by_evidence(row), |(_, state)| state)
    }

    /// Lists say what the diagnosis says.
    fn state_by_evidence(&self, row: &Row) -> State {
        let diagnosis = self.diagnoser.diagnose(row);
        let lacks_traffic = matches!(
            diagnosis.cause,
            Cause::Idle | Cause::NeverSeen | Cause::Refused
        );
        match diagnosis.status {
            Status::Good(_) if row.is_new => State::New,
            Status::Good(_) => State::Active,
            Status::Bad { .. }
                if diagnosis.reason.parse() == Ok(RefusalReason::SourceNotPermitted) =>
            {
                State::Refused
            }
            Status::Bad { .. } => State::Failing,
            Status::Unknown { .. } if lacks_traffic => State::Idle,
            Status::Unknown { .. } => State::Unconfirmed,
        }
    }
}

/// An id is used again only after a revocation, which is a containment order.
///
/// After a clock was ahead, enrolments are dated in the future. Such a date is after the present or
/// after the device's last order, and does not say which observations are a former device's.
#[must_use]
pub fn history_start_ms(device: &Device, now_ms: u64) -> u64 {
    let order = &device.containment;
    let earliest_ms = device.enrolled_ms.saturating_sub(TOLERANCE_MS);
    let is_misdated = now_ms < earliest_ms || (1..earliest_ms).contains(&order.ordered_ms);
    if order.epoch == 0 || is_misdated {
        return 0;
    }
    device.enrolled_ms
}

/// What was observed of this device, without what was observed of a former one with its id.
fn observed_since(mut observed: v1::ObservedDevice, since_ms: u64) -> Option<v1::ObservedDevice> {
    let last_refusal = observed.last_refusal.take();
    let last_refusal = last_refusal.filter(|it| it.time_ms >= since_ms);
    if (1..since_ms).contains(&observed.last_seen_ms) {
        return last_refusal.map(|refusal| v1::ObservedDevice {
            device_id: observed.device_id.clone(),
            gateway: refusal.gateway.clone(),
            last_refusal: Some(refusal),
            ..v1::ObservedDevice::default()
        });
    }
    observed.last_refusal = last_refusal;
    observed.alarms.retain(|it| it.time_ms >= since_ms);
    let conversations = &mut observed.conversations;
    conversations.retain(|it| it.last_seen_ms.max(it.first_seen_ms) >= since_ms);
    Some(observed)
}

fn peers(conversations: Vec<v1::Conversation>, routes: &[RowRoute]) -> Vec<Peer> {
    let protections: Vec<_> = conversations
        .iter()
        .map(|one| crate::protection::of(one, &conversations, routes))
        .collect();
    conversations
        .into_iter()
        .zip(protections)
        .map(peer)
        .collect()
}

fn peer((conversation, protection): (v1::Conversation, Protection)) -> Peer {
    let id = conversation.id.clone().unwrap_or_default();
    Peer {
        name: id.service,
        protocol: id.protocol,
        first_seen_ms: conversation.first_seen_ms,
        last_seen_ms: conversation.last_seen_ms.max(conversation.first_seen_ms),
        protection,
        conversation: Some(conversation),
        ..Peer::default()
    }
}

fn gateway(row: &Row, device: &Device) -> String {
    let reported = row.observed.iter().map(|it| &it.gateway);
    let routed = row.routes.iter().map(|route| &route.edge);
    let mut known = reported.chain(&device.gateway).chain(routed);
    known.find(|it| !it.is_empty()).cloned().unwrap_or_default()
}

fn seen_by(row: &Row) -> String {
    let through = row.peers.iter().filter(|it| it.conversation.is_some());
    let mut protocols: Vec<_> = through.map(|peer| &*peer.protocol).collect();
    protocols.sort_unstable();
    protocols.dedup();
    if !protocols.is_empty() {
        return format!("{} {}", protocols.join(","), row.gateway);
    }
    let sources = row.hosts.first().map(|host| host.sources.join(","));
    sources.unwrap_or_default()
}

fn what(row: &Row) -> (String, Source) {
    let [vendor, model] = [Field::Vendor, Field::Model].map(|field| row.declared.get(field));
    let class = row.class.as_ref().filter(|class| !class.name.is_empty());
    match class {
        Some(class) if model.is_empty() => {
            (phrases::make(&class.vendor, &class.name), Source::Class)
        }
        _ if !vendor.is_empty() || !model.is_empty() => {
            (phrases::make(vendor, model), Source::Declared)
        }
        _ => match observed_name(row) {
            name if name.is_empty() => (name, Source::None),
            name => (name, Source::Observed),
        },
    }
}

fn observed_name(row: &Row) -> String {
    let [vendor, model] = [Field::Vendor, Field::Model].map(|field| row.observed_value(field));
    if !model.is_empty() {
        return phrases::make(vendor, model);
    }
    if !vendor.is_empty() {
        return format!("{vendor} (by MAC)");
    }
    let hostname = row.hosts.first().map_or("", |host| &host.hostname);
    let uid = row.fact(fact::DICOM_IMPLEMENTATION_UID);
    let names = [
        ("", hostname),
        ("DICOM implementation ", uid),
        ("MQTT client ", row.fact(fact::MQTT_VERSION)),
    ];
    let name = names.into_iter().find(|(_, value)| !value.is_empty());
    name.map_or(String::new(), |(kind, value)| format!("{kind}{value}"))
}

fn criticality(row: &Row) -> (String, Source) {
    own_or_of_class(
        row.declared.get(Field::Criticality),
        row.class_criticality(),
    )
}

fn kind(row: &Row) -> (String, Source) {
    let of_class = row.class.as_ref().map_or("", |class| &class.kind);
    own_or_of_class(row.declared.get(Field::Kind), of_class)
}

fn own_or_of_class(declared: &str, of_class: &str) -> (String, Source) {
    match (declared, of_class) {
        ("", "") => (String::new(), Source::None),
        ("", of_class) => (of_class.to_owned(), Source::Class),
        (declared, _) => (declared.to_owned(), Source::Declared),
    }
}

/// Adds the words that depend on all other columns.
fn finish(mut row: Row) -> Row {
    row.criticality = crate::field::standard_criticality(&row.criticality).to_owned();
    row.protected = match row.last_metre {
        Some(LastMetre::Cable) => "all but the last metre (cable)",
        Some(LastMetre::Network) | None => row.protection.label(),
    };
    if row.is_in_service() && !row.peers.is_empty() {
        row.protection_note = row.coverage.note();
    }
    row
}
