//! Records of conversations and of their traffic.

use collector_api::event::EventKind;
use collector_api::fact;
use collector_api::tls::TlsVersion;
use collector_api::v1::{
    ConversationCounter, ConversationId, ConversationSeen, Counters, Fact, Rejected,
};
use common::text::counted_ungrouped;
use kms_client::model::GatewayRole;

use super::scope::Relation;
use super::{Ignored, Ingest, validate};
use crate::limits::{CONVERSATIONS_MAX, COUNTERS_MAX, FACT_NAMES_MAX};
use crate::model::{Conversation, Device, Traffic, answers, audit};

impl Ingest<'_> {
    /// Applies what an edge or a core knows of a conversation.
    pub(super) fn conversation(
        &mut self,
        device_id: &str,
        mut seen: ConversationSeen,
    ) -> Result<(), Ignored> {
        let id = seen.conversation.take().filter(validate::is_conversation);
        let id = id.filter(|id| device_id.is_empty() || id.device_id == device_id);
        let id = id.ok_or(Ignored::Malformed)?;
        let time_ms = self.time.ms;
        self.with_device(
            (&id.device_id, &id.service),
            time_ms,
            |ingest, device, relation| {
                let index = ingest.find_or_add(device, &id, time_ms);
                match relation {
                    Relation::Core => {
                        ingest.core_side(&mut device.conversations[index], &id, &seen)
                    }
                    Relation::Edge | Relation::FormerEdge => {
                        if ingest.mark_active(device, index, relation, time_ms) {
                            ingest.edge_side(&mut device.conversations[index], &id, &seen);
                        }
                        let name = fact::ADDRESS.to_owned();
                        let address = validate::fact(Fact {
                            name,
                            value: seen.address,
                        });
                        ingest.add_facts(&id.device_id, device, address);
                    }
                }
                ingest.add_kinds(&id, (&mut *device, index), &seen.message_kinds);
                add_server_facts(&mut device.conversations[index], seen.server_facts);
            },
        )
    }

    /// Counts the negative answers of a server.
    pub(super) fn rejected(&mut self, rejected: Rejected) -> Result<(), Ignored> {
        let is_edge = self.scope.role == GatewayRole::Edge;
        let id = rejected
            .conversation
            .filter(|id| is_edge && validate::is_conversation(id));
        let id = id.ok_or(Ignored::Malformed)?;
        let time_ms = self.time.ms;
        let device_id = &id.device_id;
        let service = &id.service;
        let code = validate::text(&rejected.rejection);
        let count = rejected.count.max(1);
        self.with_device((device_id, service), time_ms, |ingest, device, _| {
            let index = ingest.find_or_add(device, &id, time_ms);
            let stored = device.conversations[index].answers.get_or_insert_default();
            answers::add_rejections(stored, &code, count, time_ms);
            let rejections = counted_ungrouped(count as usize, "rejection");
            let message = format!("{rejections} between {device_id} and {service}: {code}.");
            let event = ingest.event(EventKind::Rejected, device_id, message);
            ingest.push(event, [service, "", &code]);
        })
    }

    pub(super) fn counters(&mut self, counters: &Counters) -> Result<(), Ignored> {
        if self.scope.role != GatewayRole::Edge || counters.conversations.len() > COUNTERS_MAX {
            return Err(Ignored::Malformed);
        }
        let hour = self.time.hour(counters.hour_ms);
        for counter in &counters.conversations {
            let outcome = self.counter(hour, counter);
            self.count(outcome);
        }
        Ok(())
    }

    fn counter(&mut self, hour: u64, counter: &ConversationCounter) -> Result<(), Ignored> {
        let id = counter.conversation.as_ref();
        let id = id
            .filter(|id| validate::is_conversation(id))
            .ok_or(Ignored::Malformed)?;
        let traffic = Traffic::default().plus(Traffic {
            flows: counter.flows,
            bytes_sent: counter.bytes_sent,
            bytes_received: counter.bytes_received,
        });
        if traffic == Traffic::default() {
            return Ok(());
        }
        let time_ms = self.time.earlier(counter.last_ms);
        self.with_device(
            (&id.device_id, &id.service),
            time_ms,
            |ingest, device, relation| {
                let index = ingest.find_or_add(device, id, time_ms);
                ingest.mark_active(device, index, relation, time_ms);
                device.active_hours.mark(hour);
                let conversation = &mut device.conversations[index];
                conversation.add_recent(hour, traffic, ingest.now_ms);
                (ingest.changes.traffic).push(((hour, conversation.number), traffic));
                ingest.note_traffic((&id.device_id, conversation.number), hour, time_ms, traffic);
            },
        )
    }

    /// Answers whether this edge's view of the conversation is the current one.
    fn mark_active(
        &self,
        device: &mut Device,
        index: usize,
        relation: Relation,
        time_ms: u64,
    ) -> bool {
        device.mark_active(index, time_ms);
        let gateway = self.scope.gateway;
        let is_current = relation == Relation::Edge
            || device.gateway.is_empty()
            || device.gateway == gateway.as_str();
        if is_current {
            device.set_edge(index, gateway);
        }
        is_current
    }

    /// The index of a conversation. A new one replaces the longest unused, if there are too many.
    pub(super) fn find_or_add(
        &mut self,
        device: &mut Device,
        id: &ConversationId,
        time_ms: u64,
    ) -> usize {
        if let Some(index) = device.find(id) {
            return index;
        }
        let ConversationId {
            device_id,
            service,
            protocol,
            reverse,
        } = id;
        if device.first_seen_ms == 0 {
            (device.first_seen_ms, device.last_seen_ms) = (time_ms, time_ms);
            let message = format!("{device_id} is seen for the first time.");
            self.push(
                self.event(EventKind::DeviceNew, device_id, message),
                [""; 3],
            );
        }
        let message = if *reverse {
            format!("{service} connects to {device_id} ({protocol}) for the first time.")
        } else {
            format!("{device_id} talks to {service} ({protocol}) for the first time.")
        };
        let event = self.event(EventKind::ConversationNew, device_id, message);
        self.push(event, [service, "", ""]);
        let conversations = &mut device.conversations;
        if conversations.len() >= CONVERSATIONS_MAX {
            let oldest = (0..conversations.len()).min_by_key(|at| conversations[*at].last_seen_ms);
            conversations.remove(oldest.unwrap_or(0));
        }
        conversations.push(Conversation {
            number: self.changes.next_number(),
            service: service.clone(),
            protocol: protocol.clone(),
            reverse: *reverse,
            first_seen_ms: time_ms,
            last_seen_ms: time_ms,
            ..Conversation::default()
        });
        self.changes.details.insert(device_id.clone());
        conversations.len() - 1
    }

    fn edge_side(
        &mut self,
        stored: &mut Conversation,
        id: &ConversationId,
        seen: &ConversationSeen,
    ) {
        let device_id = &id.device_id;
        let service = &id.service;
        self.set_tls(&mut stored.device_tls, id, &seen.tls, "device");
        if seen.plaintext_fallback && !stored.plaintext_fallback {
            let message = format!("{device_id} reaches {service} in plain text, past the tunnel.");
            let event = self.event(EventKind::PlaintextFallback, device_id, message);
            self.push(event, [service, "", ""]);
        }
        stored.plaintext_fallback = seen.plaintext_fallback;
        let rules = validate::text(&seen.audited_rules);
        audit::set_rules(stored, &rules, self.time.ms);
        for used in &seen.passwords {
            if let Ok(mechanism) = used.mechanism.parse() {
                stored
                    .passwords
                    .mark_used(mechanism, self.time.earlier(used.last_ms));
            }
        }
        if let Ok(listen) = seen.listen.parse::<std::net::SocketAddr>() {
            stored.listen = listen.to_string();
        }
    }

    fn core_side(
        &mut self,
        stored: &mut Conversation,
        id: &ConversationId,
        seen: &ConversationSeen,
    ) {
        let device_id = &id.device_id;
        let service = &id.service;
        self.scope.gateway.as_str().clone_into(&mut stored.core);
        self.set_tls(&mut stored.server_tls, id, &seen.tls, "server");
        let server = validate::text(&seen.address);
        if let Some(before) = replace(&mut stored.server, &server) {
            let message = format!("{device_id} reaches {service} at {server}, before at {before}.");
            let event = self.event(EventKind::PeerChanged, device_id, message);
            self.push(event, [service, &before, &server]);
            stored.server_facts.clear();
        }
    }

    fn set_tls(&mut self, stored: &mut String, id: &ConversationId, tls: &str, side: &str) {
        let device_id = &id.device_id;
        let service = &id.service;
        let tls = tls.parse().map_or("", TlsVersion::as_str);
        if let Some(before) = replace(stored, tls) {
            let message = format!(
                "Between {device_id} and {service}, the encryption at the {side} is now {tls}, \
                 before {before}."
            );
            let event = self.event(EventKind::TlsChanged, device_id, message);
            self.push(event, [service, &before, tls]);
        }
    }
}

/// Stores a value unless it is empty. Returns the one before, if there was another.
fn replace(stored: &mut String, value: &str) -> Option<String> {
    if value.is_empty() || stored == value {
        return None;
    }
    Some(std::mem::replace(stored, value.to_owned())).filter(|before| !before.is_empty())
}

fn add_server_facts(stored: &mut Conversation, server_facts: Vec<Fact>) {
    let facts = &mut stored.server_facts;
    for Fact { name, value } in server_facts.into_iter().filter_map(validate::fact) {
        if facts.len() < FACT_NAMES_MAX || facts.contains_key(&name) {
            facts.insert(name, value);
        }
    }
}
