//! Answers the queries about devices from memory.

use std::collections::HashSet;

use collector_api::refusal::RefusalReason;
use collector_api::tls::CertificateUsage;
use collector_api::{DeviceTable, fact, v1};
use findings::limits::UNUSED_MS;

use crate::cluster::view::ClusterView;
use crate::limits::{DUPLICATES_SHOWN_MAX, LOOP_ENDED_MS};
use crate::model::{Conversation, Device, Observations};
use crate::vendors::Vendors;
use crate::{equipment, fingerprint, silent};

/// Makes the summaries of one moment.
pub(crate) struct Summaries<'a> {
    observations: &'a Observations,
    view: &'a ClusterView,
    vendors: &'a Vendors,
    now_ms: u64,
}

impl<'a> Summaries<'a> {
    pub(crate) fn new(
        observations: &'a Observations,
        view: &'a ClusterView,
        vendors: &'a Vendors,
        now_ms: u64,
    ) -> Self {
        Self {
            observations,
            view,
            vendors,
            now_ms,
        }
    }

    /// All devices, by id.
    pub(crate) fn list(&self) -> impl Iterator<Item = v1::ObservedDevice> {
        let devices = self.observations.devices.iter();
        devices.map(|(id, device)| self.device(id, device))
    }

    /// The same as a response.
    pub(crate) fn table(&self) -> DeviceTable {
        DeviceTable::new(self.list(), self.now_ms)
    }

    /// One device with its details; empty if nothing was reported of it.
    pub(crate) fn describe(&self, id: &str) -> v1::DescribeObservedDeviceResponse {
        let Some(device) = self.observations.devices.get(id) else {
            return v1::DescribeObservedDeviceResponse::default();
        };
        let mut summary = self.device(id, device);
        summary.alarms.clone_from(&device.alarms);
        for (shown, stored) in summary.conversations.iter_mut().zip(&device.conversations) {
            shown.kinds_first_seen_ms = stored.kinds_first_seen_ms.clone();
            shown
                .kinds_first_seen_ms
                .resize(stored.message_kinds.len(), 0);
            let facts = stored.server_facts.clone().into_iter();
            shown.server_facts = facts
                .map(|(name, value)| v1::Fact { name, value })
                .collect();
        }
        let mut facts = device.facts.clone();
        for values in facts.chunk_by_mut(|one, next| one.name == next.name) {
            if !fact::EQUIPMENT.contains(&values[0].name.as_str()) {
                values[0].last_seen_ms = values[0].last_seen_ms.max(device.last_seen_ms);
            }
        }
        v1::DescribeObservedDeviceResponse {
            device: Some(summary),
            facts,
            certificates: device.certificates.clone(),
        }
    }

    fn device(&self, id: &str, device: &Device) -> v1::ObservedDevice {
        let text = |name| device.fact(name).unwrap_or_default().to_owned();
        let hardware = [fact::HL7_EUI64, fact::MAC].into_iter();
        let mut vendors = hardware.filter_map(|name| self.vendors.of(device.fact(name)?));
        let versions = [
            fact::HL7_SOFTWARE_VERSION,
            fact::DICOM_IMPLEMENTATION_VERSION,
        ];
        let version = versions.into_iter().find_map(|name| device.fact(name));
        let fingerprint = fingerprint::of(device);
        let is_other = |stated: &&v1::ObservedFact| {
            !NOT_NAMES.contains(&stated.name.as_str())
                && !fact::EQUIPMENT.contains(&stated.name.as_str())
                && !fingerprint
                    .facts
                    .iter()
                    .any(|known| known.value == stated.value)
        };
        let names = device.current_facts().filter(is_other);
        let conversations = device.conversations.iter();
        let certificates = current_certificates(device);
        v1::ObservedDevice {
            device_id: id.to_owned(),
            first_seen_ms: device.first_seen_ms,
            last_seen_ms: device.last_seen_ms,
            gateway: device.gateway.clone(),
            address: text(fact::ADDRESS),
            former_addresses: self.former_addresses(device),
            mac: text(fact::MAC),
            hardware_vendor: vendors.next().unwrap_or_default().to_owned(),
            names: names.map(|it| it.value.clone()).collect(),
            fingerprint: fingerprint.value,
            fingerprint_facts: fingerprint.facts,
            former_fingerprints: fingerprint.former,
            equipment: equipment::agreed(device).map(Box::new),
            first_equipment: equipment::first(device).map(Box::new),
            software_version: version.unwrap_or_default().to_owned(),
            conversations: conversations.map(|it| self.conversation(id, it)).collect(),
            last_refusal: open_refusal(device).cloned().map(Box::new),
            silent_since_ms: silent::since_ms(
                self.observations,
                self.view,
                (id, device),
                self.now_ms,
            ),
            same_hardware_as: self.same_hardware(id, device),
            last_archive_gap_ms: device.last_archive_gap_ms,
            certificate_ends_ms: certificates
                .iter()
                .map(|it| it.not_after_ms)
                .min()
                .unwrap_or(0),
            certificates,
            alarms: alarms::list::open(&device.alarms, self.now_ms),
            ae_title: text(fact::DICOM_AE_TITLE),
            called_ae_title: text(fact::DICOM_CALLED_AE_TITLE),
            reported_silent_since_ms: if device.silent_since_ms >= device.last_seen_ms {
                device.silent_since_ms
            } else {
                0
            },
        }
    }

    fn former_addresses(&self, device: &Device) -> Vec<String> {
        let former = device
            .facts
            .iter()
            .filter(|it| it.name == fact::ADDRESS)
            .skip(1);
        let recent = former.filter(|it| self.now_ms.saturating_sub(it.last_seen_ms) < UNUSED_MS);
        recent.map(|it| it.value.clone()).collect()
    }

    fn conversation(&self, device_id: &str, stored: &Conversation) -> v1::Conversation {
        let recent = stored.recent_traffic(self.now_ms);
        v1::Conversation {
            id: Some(stored.id(device_id)),
            first_seen_ms: stored.first_seen_ms,
            last_seen_ms: stored.last_seen_ms,
            edge: stored.edge.clone(),
            core: stored.core.clone(),
            server: stored.server.clone(),
            device_tls: stored.device_tls.clone(),
            server_tls: stored.server_tls.clone(),
            plaintext_fallback: stored.plaintext_fallback,
            message_kinds: stored.message_kinds.clone(),
            flows_24h: recent.flows,
            bytes_24h: recent.bytes_sent + recent.bytes_received,
            server_facts: Vec::new(),
            passwords: stored.passwords.to_wire(),
            listen: stored.listen.clone(),
            answers: stored.answers.clone(),
            audit: stored.audit.as_deref().cloned(),
            kinds_first_seen_ms: Vec::new(),
        }
    }

    fn same_hardware(&self, id: &str, device: &Device) -> Vec<String> {
        let Some(eui64) = device.fact(fact::HL7_EUI64) else {
            return Vec::new();
        };
        let holders = self
            .observations
            .unique_facts
            .holders(fact::HL7_EUI64, eui64);
        let others = holders.filter(|other| *other != id);
        others
            .take_while(|_| self.view.is_in_service(id))
            .filter(|other| self.view.is_in_service(other))
            .take(DUPLICATES_SHOWN_MAX)
            .map(str::to_owned)
            .collect()
    }
}

/// The latest refusal, unless the device has got through to that service since.
fn open_refusal(device: &Device) -> Option<&v1::Event> {
    let event = device.last_refusal.as_deref()?;
    let refused = event.refused.as_ref()?;
    let service = &refused.service;
    // The flow of a refused message is itself open, and is seen until it has ended.
    let since_ms = if refused.is(RefusalReason::MessageRefused) {
        event.time_ms + crate::limits::CLOCK_TOLERANCE_MS
    } else {
        event.time_ms
    };
    // In a loop each round is a flow that reaches its "server", and nothing comes back.
    let passed_ms = |conversation: &Conversation| match &conversation.answers {
        Some(answers) if refused.is(RefusalReason::RouteLoop) => answers
            .received_ms
            .max(conversation.last_seen_ms.saturating_sub(LOOP_ENDED_MS)),
        _ => conversation.last_seen_ms,
    };
    let mut conversations = device.conversations.iter();
    let has_passed = conversations
        .any(|it| (service.is_empty() || it.service == *service) && passed_ms(it) > since_ms);
    (!has_passed).then_some(event)
}

/// Current are the latest certificate of the device, of its listener, and of each server. One
/// that the device has outlived by a month is no longer in use.
fn current_certificates(device: &Device) -> Vec<v1::CertificateSeen> {
    let mut holders = HashSet::new();
    let certificates = device.certificates.iter().filter_map(|observed| {
        let certificate = observed.certificate.as_ref()?;
        let last_ms = observed.last_seen_ms.max(certificate.not_after_ms);
        (device.last_seen_ms.saturating_sub(last_ms) < UNUSED_MS).then_some(certificate)
    });
    let current = certificates.filter(|certificate| match certificate.usage() {
        Some(CertificateUsage::Tunnel) => false,
        Some(CertificateUsage::Server) => {
            holders.insert((&certificate.usage, &*certificate.subject))
        }
        Some(CertificateUsage::Device | CertificateUsage::Listener) | None => {
            holders.insert((&certificate.usage, ""))
        }
    });
    current.filter(|it| it.not_after_ms != 0).cloned().collect()
}

/// Facts that have a field of their own, or do not name the device.
const NOT_NAMES: [&str; 7] = [
    fact::ADDRESS,
    fact::MAC,
    fact::HL7_VERSION,
    fact::HL7_SOFTWARE_VERSION,
    fact::DICOM_CALLED_AE_TITLE,
    fact::DICOM_IMPLEMENTATION_VERSION,
    fact::MQTT_VERSION,
];
