//! Both halves of a snapshot, for tests to fill.

#![expect(clippy::unwrap_used, reason = "a test that panics has failed")]
#![expect(clippy::new_without_default, reason = "a new site has a gateway")]

use std::time::Duration;

use collector_api::{fact, v1};
use common::time::DAY_MS;
use envelope::id::KeyId;
use kms_client::model::{Containment, Device, DeviceState, EntryStatus, Route};

use crate::{Declared, Field, Fields, Gateway, Observed, Row, Snapshot, Stored};

/// The collector's clock.
pub const NOW_MS: u64 = 1_800_000_000_000;
pub const ENROLLED_MS: u64 = NOW_MS - 400 * DAY_MS;

pub struct Site {
    pub declared: Declared,
    pub observed: Observed,
}

impl Site {
    /// With the gateway `edge-1`, which reports.
    pub fn new() -> Self {
        let mut site = Self {
            declared: Declared::default(),
            observed: Observed::default(),
        };
        site.observed.now_ms = Some(NOW_MS);
        site.declared.gateways.push(Gateway {
            id: "edge-1".into(),
            ..Gateway::default()
        });
        site.observed.status.reporters.push(v1::Reporter {
            gateway: "edge-1".into(),
            reporting: true,
            last_report_ms: NOW_MS,
            ..v1::Reporter::default()
        });
        site
    }

    pub fn enroll(&mut self, id: &str, values: &[(Field, &str)]) -> &mut Device {
        let mut fields = Fields::default();
        for (field, value) in values {
            fields.set(*field, *value);
        }
        let document = stored(fields.document(ENROLLED_MS));
        self.declared.documents.insert(id.into(), document);
        self.declared.devices.push(Device {
            id: id.into(),
            inventory: Some(fields.inventory()),
            state: DeviceState::Active,
            key_id: KeyId::from_bytes([1; 16]),
            gateway: None,
            enrolled_ms: ENROLLED_MS,
            revision: 1,
            containment: Containment::default(),
            offline_allowance: Duration::ZERO,
        });
        self.declared.devices.last_mut().unwrap()
    }

    /// A route to `lab` at 10.3.0.1:2575 from 10.3.0.80/29.
    pub fn route(&mut self, id: &str) -> &mut EntryStatus {
        let route = Route {
            device: id.into(),
            service: "lab".into(),
            protocol: "hl7".into(),
            edge: "edge-1".into(),
            listen: "10.3.0.1:2575".parse().unwrap(),
            from: vec!["10.3.0.80/29".into()],
            profile: None,
            allow: [].into(),
            replay_kib: None,
            tcp_user_timeout_seconds: None,
        };
        let status = EntryStatus {
            revision: 1,
            changed_ms: 0,
            changed_by: String::new(),
            pending: Vec::new(),
            errors: Vec::new(),
        };
        self.declared.routes.push((route, status));
        &mut self.declared.routes.last_mut().unwrap().1
    }

    /// It has sent to `lab` for 100 days until 4 s ago; its fingerprint is its application's name.
    pub fn see(&mut self, id: &str, application: &str) -> &mut v1::ObservedDevice {
        let first_seen_ms = NOW_MS - 100 * DAY_MS;
        self.observed.devices.push(v1::ObservedDevice {
            device_id: id.into(),
            first_seen_ms,
            last_seen_ms: NOW_MS - 4_000,
            gateway: "edge-1".into(),
            fingerprint: application.to_lowercase(),
            fingerprint_facts: vec![v1::Fact {
                name: fact::HL7_APPLICATION.into(),
                value: application.into(),
            }],
            conversations: vec![conversation("lab", first_seen_ms, NOW_MS - 4_000)],
            ..v1::ObservedDevice::default()
        });
        self.observed.devices.last_mut().unwrap()
    }

    /// A host that a mirror port has seen talking to 10.8.0.1:104, two minutes ago.
    pub fn host(&mut self, address: &str) -> &mut v1::Host {
        let first_seen_ms = NOW_MS - DAY_MS;
        let last_seen_ms = NOW_MS - 120_000;
        self.observed.hosts.push(v1::Host {
            address: address.into(),
            hardware_vendor: "ICU Medical".into(),
            sources: vec!["mirror".into()],
            first_seen_ms,
            last_seen_ms,
            peers: vec![v1::HostPeer {
                address: "10.8.0.1:104".into(),
                transport: "tcp".into(),
                first_seen_ms,
                last_seen_ms,
                refused: false,
            }],
            ..v1::Host::default()
        });
        self.observed.hosts.last_mut().unwrap()
    }

    pub fn snapshot(&self) -> Snapshot {
        Snapshot::join(&self.declared, &self.observed)
    }

    pub fn row(&self, id: &str) -> Row {
        self.snapshot().row(id).unwrap().clone()
    }
}

pub fn stored<T>(value: T) -> Stored<T> {
    Stored {
        value,
        revision: 1,
        written_ms: ENROLLED_MS,
        author: "operator".into(),
    }
}

pub fn conversation(service: &str, first_seen_ms: u64, last_seen_ms: u64) -> v1::Conversation {
    v1::Conversation {
        id: Some(v1::ConversationId {
            service: service.into(),
            protocol: "hl7".into(),
            ..v1::ConversationId::default()
        }),
        first_seen_ms,
        last_seen_ms,
        device_tls: "none".into(),
        server_tls: "none".into(),
        message_kinds: vec!["ORU^R01".into()],
        answers: Some(v1::Answers {
            sent_ms: last_seen_ms,
            accepted_ms: last_seen_ms,
            delivered_ms: last_seen_ms,
            opened_ms: last_seen_ms,
            usual_pause_ms: 1_000,
            ..v1::Answers::default()
        }),
        ..v1::Conversation::default()
    }
}

/// One refusal of 10.3.0.88 at the listener of [`Site::route`]; a greater `id` is later.
pub fn refusal(id: u64, device: &str, reason: impl ToString) -> v1::Event {
    v1::Event {
        id,
        time_ms: NOW_MS - 1_000 + id,
        device_id: device.into(),
        gateway: "edge-1".into(),
        refused: Some(v1::Refused {
            reason: reason.to_string(),
            count: 1,
            source: "10.3.0.88".into(),
            listen: "10.3.0.1:2575".into(),
            service: "lab".into(),
            ..v1::Refused::default()
        }),
        ..v1::Event::default()
    }
}
