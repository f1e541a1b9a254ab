//! The JSON of what was observed of a device or an unknown host. Times are RFC 3339, or null.

use collector_api::v1;
use common::time::rfc3339_or_unknown;
use inventory::{Compared, Detail, Peer, Protection, Row, Source, State};
use serde::Serialize;

/// What was observed, and what follows from it.
#[derive(Serialize)]
pub(super) struct ObservedView {
    state: State,
    /// Whether there is evidence for it.
    gets_through: bool,
    what: String,
    what_source: Source,
    fingerprint: String,
    class: String,
    /// The declared one, or else that of its class.
    criticality: String,
    /// The declared one, or else that of its class.
    kind: String,
    /// What its images agree on.
    equipment: Option<v1::Equipment>,
    identity_notes: Vec<String>,
    gateway: String,
    seen_by: String,
    address: String,
    first_seen: Option<String>,
    last_seen: Option<String>,
    silent_since: Option<String>,
    protection: Protection,
    last_metre: Option<inventory::LastMetre>,
    coverage: inventory::Coverage,
    comparison: Vec<Compared>,
    same_hardware_as: Vec<String>,
    conversations: Vec<ConversationView>,
    /// Only of one device.
    #[serde(flatten)]
    detail: Option<DetailView>,
}

#[derive(Serialize)]
struct ConversationView {
    peer: String,
    /// Only if the peer connects to the device past Ward.
    #[serde(skip_serializing_if = "Option::is_none")]
    device_port: Option<u16>,
    protocol: String,
    first_seen: Option<String>,
    last_seen: Option<String>,
    protection: Protection,
    /// Absent for traffic past Ward.
    #[serde(flatten)]
    through: Option<ThroughView>,
}

#[derive(Serialize)]
struct ThroughView {
    reverse: bool,
    message_kinds: Vec<String>,
    edge: String,
    core: String,
    server: String,
    device_tls: String,
    server_tls: String,
    flows_24h: u64,
    bytes_24h: u64,
    answers: Option<AnswersView>,
}

#[derive(Serialize)]
struct AnswersView {
    last_accepted: Option<String>,
    last_rejected: Option<String>,
    rejection: String,
    rejections: u64,
    rejecting: bool,
}

#[derive(Serialize)]
struct DetailView {
    facts: Vec<FactView>,
    certificates: Vec<CertificateView>,
    events: Vec<EventView>,
    alarms: Vec<AlarmView>,
}

#[derive(Serialize)]
struct AlarmView {
    time: Option<String>,
    rule: String,
    severity: String,
    service: String,
    sentence: String,
}

#[derive(Serialize)]
struct FactView {
    name: String,
    value: String,
    source: String,
    first_seen: Option<String>,
    last_seen: Option<String>,
}

#[derive(Serialize)]
struct CertificateView {
    usage: String,
    subject: String,
    sha256: String,
    ends: Option<String>,
    source: String,
}

#[derive(Serialize)]
struct EventView {
    time: Option<String>,
    kind: String,
    gateway: String,
    message: String,
}

impl ObservedView {
    /// None if nothing was observed.
    pub(super) fn of(row: &Row) -> Option<Self> {
        let is_known = row.first_seen_ms > 0 || row.refusal.is_some() || !row.hosts.is_empty();
        let twins = row.observed.iter().flat_map(|it| &it.same_hardware_as);
        is_known.then(|| Self {
            state: row.exported_state(),
            gets_through: matches!(row.state, State::Active | State::New),
            what: row.what.clone(),
            what_source: row.what_source,
            fingerprint: row.fingerprint().to_owned(),
            class: row.class.clone().unwrap_or_default().name,
            criticality: row.criticality.clone(),
            kind: row.kind.clone(),
            equipment: row.equipment().cloned(),
            identity_notes: row.identity_notes.clone(),
            gateway: row.gateway.clone(),
            seen_by: row.seen_by.clone(),
            address: row.address.clone(),
            first_seen: known(row.first_seen_ms),
            last_seen: known(row.last_seen_ms),
            silent_since: known(row.silent_since_ms()),
            protection: row.protection,
            last_metre: row.last_metre,
            coverage: row.coverage,
            comparison: row.comparison(),
            same_hardware_as: twins.cloned().collect(),
            conversations: row.peers.iter().map(conversation).collect(),
            detail: None,
        })
    }

    /// With facts, certificates, events and alarms.
    pub(super) fn detailed(detail: &Detail) -> Option<Self> {
        let fact = |fact: &v1::ObservedFact| FactView {
            name: fact.name.clone(),
            value: fact.value.clone(),
            source: fact.source.clone(),
            first_seen: known(fact.first_seen_ms),
            last_seen: known(fact.last_seen_ms),
        };
        let event = |event: &v1::Event| EventView {
            time: known(event.time_ms),
            kind: event.kind.clone(),
            gateway: event.gateway.clone(),
            message: event.message.clone(),
        };
        let alarms = detail.row.observed.iter().flat_map(|it| &it.alarms);
        let view = DetailView {
            alarms: alarms.map(alarm).collect(),
            facts: detail.facts.iter().map(fact).collect(),
            certificates: detail.certificates.iter().map(certificate).collect(),
            events: detail.events.iter().map(event).collect(),
        };
        Some(Self {
            detail: Some(view),
            ..Self::of(&detail.row)?
        })
    }
}

fn conversation(peer: &Peer) -> ConversationView {
    ConversationView {
        peer: peer.name.clone(),
        device_port: peer.device_port,
        protocol: peer.protocol.clone(),
        first_seen: known(peer.first_seen_ms),
        last_seen: known(peer.last_seen_ms),
        protection: peer.protection,
        through: peer.conversation.clone().map(|through| ThroughView {
            reverse: through.id.is_some_and(|id| id.reverse),
            message_kinds: through.message_kinds,
            edge: through.edge,
            core: through.core,
            server: through.server,
            device_tls: through.device_tls,
            server_tls: through.server_tls,
            flows_24h: through.flows_24h,
            bytes_24h: through.bytes_24h,
            answers: through.answers.map(|answers| AnswersView {
                last_accepted: known(answers.accepted_ms),
                last_rejected: known(answers.rejected_ms),
                rejection: answers.rejection,
                rejections: answers.rejections,
                rejecting: answers.rejecting,
            }),
        }),
    }
}

fn alarm(alarm: &v1::Alarm) -> AlarmView {
    AlarmView {
        time: known(alarm.time_ms),
        rule: alarm.rule.clone(),
        severity: alarm.severity.clone(),
        service: alarm.service.clone(),
        sentence: alarm.sentence.clone(),
    }
}

fn certificate(observed: &v1::ObservedCertificate) -> CertificateView {
    let certificate = observed.certificate.clone().unwrap_or_default();
    CertificateView {
        usage: certificate.usage,
        subject: certificate.subject,
        sha256: certificate.sha256,
        ends: known(certificate.not_after_ms),
        source: observed.source.clone(),
    }
}

fn known(time_ms: u64) -> Option<String> {
    (time_ms > 0).then(|| rfc3339_or_unknown(time_ms))
}
