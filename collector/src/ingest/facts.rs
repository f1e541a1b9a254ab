//! Records of a device's facts and certificates.

use collector_api::event::EventKind;
use collector_api::fact;
use collector_api::tls::CertificateUsage;
use collector_api::v1::{CertificateSeen, Fact, FactsSeen, ObservedCertificate, ObservedFact};
use findings::limits::FACT_IN_USE_MS;
use kms_client::model::GatewayRole;

use super::{Ignored, Ingest, validate};
use crate::limits::{CERTIFICATES_PER_USAGE_MAX, COUNT_MAX, FACT_NAMES_MAX, FACT_VALUES_MAX};
use crate::model::Device;
use crate::{equipment, fingerprint};

impl Ingest<'_> {
    /// Applies what a device has stated at its edge.
    pub(super) fn facts(&mut self, device_id: &str, seen: FactsSeen) -> Result<(), Ignored> {
        if self.scope.role != GatewayRole::Edge || seen.facts.len() > FACT_NAMES_MAX {
            return Err(Ignored::Malformed);
        }
        let stated = seen.facts.len();
        let facts: Vec<_> = seen.facts.into_iter().filter_map(validate::fact).collect();
        let is_whole = facts.len() == stated;
        self.with_device((device_id, ""), self.time.ms, |ingest, device, _| {
            ingest.add_facts(device_id, device, facts);
        })?;
        is_whole.then_some(()).ok_or(Ignored::Malformed)
    }

    /// Applies a certificate of the reporter's side.
    pub(super) fn certificate(
        &mut self,
        device_id: &str,
        seen: CertificateSeen,
    ) -> Result<(), Ignored> {
        let is_own = match seen.usage().ok_or(Ignored::Malformed)? {
            CertificateUsage::Tunnel => true,
            CertificateUsage::Device | CertificateUsage::Listener => {
                self.scope.role == GatewayRole::Edge
            }
            CertificateUsage::Server => self.scope.role == GatewayRole::Core,
        };
        if !is_own || !validate::is_hex(&seen.sha256, 64) {
            return Err(Ignored::Malformed);
        }
        let observed = ObservedCertificate {
            certificate: Some(CertificateSeen {
                subject: validate::text(&seen.subject),
                sha256: seen.sha256.to_ascii_lowercase(),
                not_after_ms: seen.not_after_ms.min(COUNT_MAX),
                usage: seen.usage,
            }),
            source: self.scope.gateway.to_string(),
            last_seen_ms: self.time.ms,
        };
        self.with_device((device_id, ""), self.time.ms, |ingest, device, _| {
            add_certificate(&mut device.certificates, observed);
            ingest.changes.details.insert(device_id.to_owned());
        })
    }

    pub(super) fn add_facts(
        &mut self,
        device_id: &str,
        device: &mut Device,
        facts: impl IntoIterator<Item = Fact>,
    ) {
        let facts: Vec<_> = facts.into_iter().collect();
        let is_renamed = |new: &Fact| {
            fingerprint::includes(&new.name) && device.fact(&new.name) != Some(new.value.as_str())
        };
        let former = facts
            .iter()
            .any(is_renamed)
            .then(|| fingerprint::of(device).value);
        let first_event = self.changes.events.len();
        for fact in facts {
            if device.fact(&fact.name).is_some() || device.current_facts().count() < FACT_NAMES_MAX
            {
                self.check_former_identity(device_id, device, &fact);
                self.add_fact(device_id, &mut device.facts, fact);
                self.changes.details.insert(device_id.to_owned());
            }
        }
        let has_new_fingerprint = former.is_some_and(|it| it != fingerprint::of(device).value);
        self.check_identity(device_id, device, first_event, has_new_fingerprint);
    }

    fn add_fact(&mut self, device_id: &str, facts: &mut Vec<ObservedFact>, fact: Fact) {
        let start = facts.partition_point(|it| it.name < fact.name);
        let end = facts.partition_point(|it| it.name <= fact.name);
        let mut values: Vec<_> = facts.drain(start..end).collect();
        let current = values.first().cloned();
        let position = values.iter().position(|it| it.value == fact.value);
        let known = position.map(|at| values.remove(at));
        let time_ms = self.time.ms;
        let stated = ObservedFact {
            name: fact.name,
            value: fact.value,
            source: self.scope.gateway.to_string(),
            first_seen_ms: (known.as_ref()).map_or(time_ms, |it| it.first_seen_ms.min(time_ms)),
            last_seen_ms: (known.as_ref()).map_or(time_ms, |it| it.last_seen_ms.max(time_ms)),
        };
        if fact::EQUIPMENT.contains(&stated.name.as_str()) {
            equipment::insert(&mut values, position, stated);
            facts.splice(start..start, values);
            return;
        }
        let is_latest = match &current {
            Some(current) if current.value == stated.value => true,
            // The order of one gateway's log counts for more than its clock.
            Some(current) if current.source != stated.source && current.last_seen_ms > time_ms => {
                false
            }
            // A device with two names stays in one class.
            Some(current) if is_alternating(current, known.as_ref(), time_ms) => {
                !fingerprint::includes(&stated.name)
            }
            Some(current) => {
                self.claim(device_id, &stated);
                self.report_change(device_id, current, &stated);
                true
            }
            None => {
                self.claim(device_id, &stated);
                true
            }
        };
        values.insert(usize::from(!is_latest), stated);
        values.truncate(FACT_VALUES_MAX);
        facts.splice(start..start, values);
    }

    fn report_change(&mut self, device_id: &str, before: &ObservedFact, after: &ObservedFact) {
        let name = after.name.as_str();
        let before = &before.value;
        let after = &after.value;
        let (kind, what) = match name {
            // It names a peer, and differs between a device's conversations.
            fact::DICOM_CALLED_AE_TITLE => return,
            fact::HL7_SOFTWARE_VERSION | fact::DICOM_IMPLEMENTATION_VERSION => {
                (EventKind::VersionChanged, "software version")
            }
            _ => (EventKind::FactChanged, name),
        };
        let message = format!("The {what} of {device_id} is now {after}, before {before}.");
        self.push(self.event(kind, device_id, message), [name, before, after]);
    }
}

/// Whether a device uses two values side by side, which is no change: it has stated both recently,
/// and the other one again after the current one had appeared.
fn is_alternating(current: &ObservedFact, other: Option<&ObservedFact>, time_ms: u64) -> bool {
    let is_recent = |fact: &ObservedFact| time_ms < fact.last_seen_ms + FACT_IN_USE_MS;
    is_recent(current)
        && other.is_some_and(|it| is_recent(it) && it.last_seen_ms > current.first_seen_ms)
}

fn add_certificate(stored: &mut Vec<ObservedCertificate>, new: ObservedCertificate) {
    stored.retain(|it| it.certificate != new.certificate);
    let usage = |it: &ObservedCertificate| it.certificate.as_ref().map(|it| it.usage.clone());
    let new_usage = usage(&new);
    let at = stored.partition_point(|it| it.last_seen_ms > new.last_seen_ms);
    stored.insert(at, new);
    let mut count = 0;
    stored.retain(|observed| {
        let is_same = usage(observed) == new_usage;
        count += usize::from(is_same);
        !is_same || count <= CERTIFICATES_PER_USAGE_MAX
    });
}
