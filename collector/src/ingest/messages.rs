//! Kinds of message, and the alarm `unexpected-message`.

use std::collections::{BTreeMap, HashMap, HashSet};

use collector_api::alarm::AlarmRule;
use collector_api::v1::{Alarm, ConversationId};
use common::time::DAY_MS;
use findings::Severity;
use inventory::Field;
use inventory::same_model;
use protocols::filter::ReportedViolation;

use super::{Ingest, validate};
use crate::fingerprint;
use crate::limits::{LEARNING_MS, MESSAGE_KINDS_MAX};
use crate::model::Device;

/// A kind that is new to a conversation, after the first days of its device.
pub(super) struct NewKind {
    id: ConversationId,
    kind: String,
    time_ms: u64,
    /// Whether the conversation is new too, as after a move to another server.
    is_conversation_new: bool,
}

/// What devices are compared by; each is empty if it is unknown.
#[derive(PartialEq, Eq, Hash)]
struct Model {
    declared: String,
    fingerprint: String,
}

/// How the devices of a model use a kind.
#[derive(Default)]
struct Usage {
    devices: usize,
    users: HashSet<String>,
    usual_after_ms: Option<u64>,
}

impl Ingest<'_> {
    /// Raises the alarm of a message that a route's rules do not allow. `detail` is that of its
    /// refusal, such as `sop_classes: C-FIND-RQ 1.2.840.10008.5.1.4.31`.
    pub(super) fn not_allowed(
        &mut self,
        (device_id, service): (&str, &str),
        device: &mut Device,
        detail: &str,
        remark: &str,
    ) {
        let violation = ReportedViolation::parse(detail);
        if violation.is_gateway_fault() {
            return;
        }

        let kind = violation.message_kind().unwrap_or(violation.code);
        let action = query(kind, service)
            .unwrap_or_else(|| format!("sent {service} an unexpected message ({detail})"));
        let sentence = format!("{device_id} {action}; {remark}");
        self.raise(
            device_id,
            device,
            alarm(kind, service, self.time.ms, sentence),
        );
    }

    /// Adds kinds to the conversation at `index`.
    pub(super) fn add_kinds(
        &mut self,
        id: &ConversationId,
        (device, index): (&mut Device, usize),
        kinds: &[String],
    ) {
        let stored = &mut device.conversations[index];
        let time_ms = self.time.ms;
        for kind in kinds.iter().map(|kind| validate::label(kind)) {
            let known = &mut stored.message_kinds;
            let times = &mut stored.kinds_first_seen_ms;
            if kind.is_empty() || known.contains(&kind) {
                continue;
            }
            times.resize(known.len(), 0);
            if known.len() >= MESSAGE_KINDS_MAX {
                // Filling the list with other kinds must not hide a query.
                let displaced = known.iter().rposition(|it| !is_query(it));
                let Some(displaced) = displaced.filter(|_| is_query(&kind)) else {
                    continue;
                };
                known.remove(displaced);
                times.remove(displaced);
            }
            known.push(kind.clone());
            times.push(time_ms);
            if time_ms >= device.first_seen_ms + LEARNING_MS && !RESPONSES.contains(&code(&kind)) {
                self.new_kinds.push(NewKind {
                    id: id.clone(),
                    kind,
                    time_ms,
                    is_conversation_new: time_ms < stored.first_seen_ms + LEARNING_MS,
                });
            }
        }
    }

    /// Compares the new kinds of the report with those of other devices.
    pub(super) fn check_new_kinds(&mut self) {
        if self.new_kinds.is_empty() {
            return;
        }
        let models = self.models();
        let new_kinds = std::mem::take(&mut self.new_kinds);
        // After an update, all devices of a model have the same new kind.
        let mut usages = HashMap::new();
        for new in &new_kinds {
            let kind = &new.kind;
            let device_id = &new.id.device_id;
            let service = &new.id.service;
            let Some(own) = models.get(device_id) else {
                continue;
            };
            let alone = (!own.is_same(own)).then_some(device_id);
            let usage = usages.entry((own, alone, kind, service, new.is_conversation_new));
            let usage = usage.or_insert_with(|| self.usage(new, own, &models));
            let remark = usage.why_unexpected(new);
            let Some(remark) = remark.filter(|_| !self.is_replacement(device_id, new.time_ms))
            else {
                continue;
            };
            // Gateways report the kinds of both directions together.
            let action = query(kind, service).filter(|_| !new.id.reverse);
            let action = action.unwrap_or_else(|| format!("exchanged {kind} with {service}"));
            let sentence = format!("{device_id} {action}; {remark}");
            let (id, mut device) = self.changes.take_device(self.observations, device_id);
            self.raise(
                &id,
                &mut device,
                alarm(kind, service, new.time_ms, sentence),
            );
            self.changes.put_device(id, device);
        }
    }

    fn usage(&self, new: &NewKind, own: &Model, models: &BTreeMap<String, Model>) -> Usage {
        let mut usage = Usage::default();
        for (id, model) in models {
            if *id != new.id.device_id && !own.is_same(model) {
                continue;
            }
            let changed = self.changes.devices.get(id);
            let Some(device) = changed.or_else(|| self.observations.devices.get(id)) else {
                continue;
            };
            usage.devices += 1;
            let all = device.conversations.iter();
            let comparable =
                all.filter(|it| new.is_conversation_new || it.service == new.id.service);
            for since_ms in comparable.filter_map(|it| it.kind_first_seen_ms(&new.kind)) {
                // A query is not usual because another device was infected first.
                let is_late = is_query(&new.kind) && since_ms >= device.first_seen_ms + LEARNING_MS;
                let after_ms = since_ms + if is_late { LEARNING_MS } else { 0 };
                usage.usual_after_ms = Some(after_ms.min(usage.usual_after_ms.unwrap_or(u64::MAX)));
                usage.users.insert(id.clone());
            }
        }
        usage
    }

    /// Of the observed devices in service.
    fn models(&self) -> BTreeMap<String, Model> {
        let mut names = HashMap::new();
        if let Some(declared) = self.declarations.map(|it| &it.declared) {
            for device in &declared.devices {
                let name = declared.fields(device).get(Field::Model).to_owned();
                names.insert(device.id.as_str(), name);
            }
        }
        let all = self
            .observations
            .devices
            .iter()
            .chain(&self.changes.devices);
        let in_service = all.filter(|(id, _)| self.scope.view.is_in_service(id));
        let models = in_service.map(|(id, device)| {
            let model = Model {
                declared: names.get(id.as_str()).cloned().unwrap_or_default(),
                fingerprint: established_fingerprint(device, self.now_ms),
            };
            (id.clone(), model)
        });
        models.collect()
    }
}

impl Usage {
    fn why_unexpected(&self, new: &NewKind) -> Option<&'static str> {
        if self.usual_after_ms.is_some_and(|it| it < new.time_ms) {
            None
        } else if self.users.iter().any(|id| *id != new.id.device_id) {
            Some("others of its model have only just begun to")
        } else if self.devices > 1 {
            Some("no other of its model does")
        } else {
            Some("that is new, and Ward knows no other of its model")
        }
    }
}

impl Model {
    fn is_same(&self, other: &Self) -> bool {
        if self.declared.is_empty() || other.declared.is_empty() {
            return !self.fingerprint.is_empty() && self.fingerprint == other.fingerprint;
        }
        same_model(&self.declared, &other.declared)
    }
}

/// Without the names of the last days, except those of its first day: an intruder's program states
/// its own, and must not choose with whom the device is compared.
fn established_fingerprint(device: &Device, now_ms: u64) -> String {
    let until_ms = now_ms.saturating_sub(LEARNING_MS);
    let until_ms = until_ms.max(device.first_seen_ms + DAY_MS);
    let facts = device
        .facts
        .iter()
        .filter(|it| it.first_seen_ms <= until_ms);
    let established = Device {
        facts: facts.cloned().collect(),
        ..Device::default()
    };
    fingerprint::of(&established).value
}

fn alarm(kind: &str, service: &str, time_ms: u64, sentence: String) -> Alarm {
    let severity = if is_query(kind) {
        Severity::High
    } else {
        Severity::Medium
    };
    Alarm {
        rule: AlarmRule::UnexpectedMessage.to_string(),
        severity: severity.as_str().to_owned(),
        time_ms,
        service: service.to_owned(),
        sentence,
        subject: kind.to_owned(),
        repeated_ms: 0,
    }
}

/// What a device does with a query, such as `asked pacs for patients (C-FIND)`.
fn query(kind: &str, service: &str) -> Option<String> {
    let (_, object) = QUERIES.iter().find(|(known, _)| *known == code(kind))?;
    Some(format!("asked {service} for {object} ({kind})"))
}

pub(super) fn is_query(kind: &str) -> bool {
    QUERIES.iter().any(|(known, _)| *known == code(kind))
}

/// Without HL7's trigger event.
fn code(kind: &str) -> &str {
    kind.split_once('^').map_or(kind, |(code, _)| code)
}

const QUERIES: [(&str, &str); 5] = [
    ("C-FIND", "patients"),
    ("C-GET", "images"),
    ("C-MOVE", "images"),
    ("QBP", "records"),
    ("QRY", "records"),
];
/// A server's answers to HL7 queries, which have their own alarm.
const RESPONSES: [&str; 5] = ["ADR", "QCK", "RDY", "RSP", "RTB"];
