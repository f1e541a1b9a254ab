//! What is known of one conversation: its local connection, names, kinds of message, mechanisms
//! of passwords, and traffic.

use std::collections::HashMap;
use std::net::IpAddr;
use std::time::Instant;

use collector_api::fact;
use collector_api::v1::{self, record::Event};
use net::address::HostPort;
use protocols::names::{Name, NameKind, PasswordMechanism};
use routes::RulesDigest;

use super::answers::Answers;
use super::events::{Events, bounded_text, fact};
use super::kinds::Kinds;
use super::latest::Latest;
use super::limits::UNUSED_TIME;
use super::observation::{ConversationKey, LocalPeer};
use super::passwords::Passwords;

pub(super) struct Conversation {
    pub(super) key: ConversationKey,
    link: Latest<Link>,
    /// When the flow of that link was opened.
    link_since: Instant,
    device_names: Latest<Names>,
    /// Of the data sets that the device stores.
    equipment: Latest<Names>,
    server_names: Latest<Names>,
    kinds: Kinds,
    passwords: Passwords,
    /// Kinds, passwords or names of the server wait for a record.
    has_news: bool,
    /// What no record has counted yet.
    pub(super) traffic: Traffic,
    /// When a flow was last opened or carried bytes.
    pub(super) active_at: Instant,
    pub(super) answers: Answers,
}

/// What the next report has of each conversation that was active.
pub(super) type Active = HashMap<ConversationKey, ActiveState>;

pub(super) struct ActiveState {
    pub(super) at: Instant,
    pub(super) answers: Answers,
    pub(super) kinds: Kinds,
}

/// The connection between this gateway and the device or the server.
#[derive(Hash, PartialEq)]
struct Link {
    ip: Option<IpAddr>,
    server: Option<HostPort>,
    listen: Option<std::net::SocketAddr>,
    tls: &'static str,
    is_plaintext: bool,
    audit: Option<RulesDigest>,
}

type Names = Vec<(NameKind, String)>;

/// Flows, and bytes from and to the device.
#[derive(Clone, Copy, Default, PartialEq)]
pub(super) struct Traffic {
    pub(super) flows: u64,
    pub(super) bytes: [u64; 2],
}

impl Conversation {
    pub(super) fn new(key: ConversationKey, now: Instant) -> Self {
        Self {
            key,
            link: Latest::default(),
            link_since: now,
            device_names: Latest::default(),
            equipment: Latest::default(),
            server_names: Latest::default(),
            kinds: Kinds::default(),
            passwords: Passwords::default(),
            has_news: false,
            traffic: Traffic::default(),
            active_at: now,
            answers: Answers::default(),
        }
    }

    /// A flow that was opened at `since` has reached its server, over this local connection.
    pub(super) fn set_link(
        &mut self,
        peer: &LocalPeer,
        tls: &'static str,
        (is_plaintext, since): (bool, Instant),
        events: &mut Events,
    ) {
        // Flows are linked in any order, and a short one again when it is swept.
        if self.link.get().is_some() && since < self.link_since {
            return;
        }
        self.link_since = since;
        let (server, listen, audit) = match peer {
            LocalPeer::Server(service) => (Some(service.upstream.clone()), None, None),
            LocalPeer::Device { listen, audit, .. } => (None, Some(*listen), *audit),
            LocalPeer::ListeningDevice(_) | LocalPeer::ConnectingServer(_) => (None, None, None),
        };
        let link = Link {
            ip: peer.ip(),
            server,
            listen,
            tls,
            is_plaintext,
            audit,
        };
        self.active_at = self.active_at.max(since);
        if self.link.set(link, events.now).is_some() {
            self.log(events);
        }
    }

    /// The device has given itself these names.
    pub(super) fn set_device_names(&mut self, names: &[Name<'_>], events: &mut Events) {
        let latest = if is_equipment(names) {
            &mut self.equipment
        } else {
            &mut self.device_names
        };
        if let Some(names) = set_names(latest, names, events.now) {
            let facts = facts(names);
            let event = Event::Facts(v1::FactsSeen { facts });
            events.push(Some(&self.key.device), events.now, event);
        }
    }

    /// The server has given itself these names. Returns whether that is news.
    pub(super) fn set_server_names(&mut self, names: &[Name<'_>], now: Instant) -> bool {
        // The images that a server sends were made by others.
        let is_new =
            !is_equipment(names) && set_names(&mut self.server_names, names, now).is_some();
        self.has_news |= is_new;
        is_new
    }

    /// A message of this kind has passed. Returns whether that is news.
    pub(super) fn add_kind(&mut self, kind: &str, at: Instant) -> bool {
        let is_new = self.kinds.mark_used(kind, at);
        self.has_news |= is_new;
        is_new
    }

    /// A flow that has sent a password was active. Returns whether that is news.
    pub(super) fn add_password(&mut self, mechanism: PasswordMechanism, at: Instant) -> bool {
        let is_new = self.passwords.mark_used(mechanism, at);
        self.has_news |= is_new;
        is_new
    }

    /// Logs the news, if a flow has reached the server: they wait for the first one that does.
    pub(super) fn log_news(&mut self, events: &mut Events) {
        if self.has_news {
            self.log(events);
        }
    }

    /// A flow was active; `has_names` if the device has named itself in that flow.
    pub(super) fn add_traffic(&mut self, more: Traffic, at: Instant, has_names: bool) {
        self.traffic.flows += more.flows;
        self.traffic.bytes[0] += more.bytes[0];
        self.traffic.bytes[1] += more.bytes[1];
        self.active_at = self.active_at.max(at);
        self.link.touch(at);
        if has_names {
            self.device_names.touch(at);
        }
    }

    /// Puts its present state into the next report.
    pub(super) fn mark_active(&self, active: &mut Active) {
        let state = ActiveState {
            at: self.active_at,
            answers: self.answers,
            kinds: self.kinds.clone(),
        };
        if let Some(known) = active.get_mut(&self.key) {
            *known = state;
        } else {
            active.insert(self.key.clone(), state);
        }
    }

    /// Logs what is due, or everything (`is_forced`). Returns whether it is still in use.
    pub(super) fn scan(&mut self, is_forced: bool, events: &mut Events) -> bool {
        let now = events.now;
        let due =
            [&mut self.device_names, &mut self.equipment].map(|names| names.due(now, is_forced));
        for (names, at) in due.into_iter().flatten() {
            let facts = facts(names);
            let event = Event::Facts(v1::FactsSeen { facts });
            events.push(Some(&self.key.device), at, event);
        }
        self.passwords.forget_unused(now);
        let is_link_due = self.link.due(now, is_forced).is_some();
        if self.server_names.due(now, is_forced).is_some() || is_link_due {
            self.log(events);
        }
        now < self.active_at + UNUSED_TIME || !self.device_names.is_unused(now)
    }

    /// The record has the time of the last traffic: news may come from a flow that was refused.
    fn log(&mut self, events: &mut Events) {
        let Some(link) = self.link.get() else {
            return;
        };
        let server = link.server.as_ref().map(ToString::to_string);
        let address = server.or(link.ip.map(|ip| ip.to_string()));
        let seen = v1::ConversationSeen {
            conversation: Some(self.key.to_wire()),
            address: bounded_text(&address.unwrap_or_default()),
            listen: link.listen.map(|it| it.to_string()).unwrap_or_default(),
            tls: link.tls.to_owned(),
            plaintext_fallback: link.is_plaintext,
            message_kinds: self.kinds.names(),
            server_facts: self.server_names.get().map(facts).unwrap_or_default(),
            passwords: self.passwords.to_wire(events),
            audited_rules: link.audit.map(|it| it.to_string()).unwrap_or_default(),
        };
        events.push(
            Some(&self.key.device),
            self.active_at,
            Event::Conversation(seen),
        );
        self.has_news = false;
    }
}

fn is_equipment(names: &[Name<'_>]) -> bool {
    names.first().is_some_and(|(kind, _)| kind.is_equipment())
}

/// Allocates nothing for names that are as before, which nearly all are.
fn set_names<'a>(
    latest: &'a mut Latest<Names>,
    names: &[Name<'_>],
    now: Instant,
) -> Option<&'a Names> {
    let is_same = |known: &Names| {
        let mut pairs = known.iter().zip(names);
        known.len() == names.len() && pairs.all(|(known, new)| known.0 == new.0 && known.1 == new.1)
    };
    if latest.get().is_some_and(is_same) {
        latest.touch(now);
        return None;
    }
    let names = names.iter().map(|(kind, name)| (*kind, name.to_string()));
    latest.set(names.collect(), now)
}

fn facts(names: &Names) -> Vec<v1::Fact> {
    let name_of = |kind| match kind {
        NameKind::Hl7Application => fact::HL7_APPLICATION,
        NameKind::Hl7ApplicationDetail => fact::HL7_APPLICATION_DETAIL,
        NameKind::Hl7Eui64 => fact::HL7_EUI64,
        NameKind::Hl7Facility => fact::HL7_FACILITY,
        NameKind::Hl7Version => fact::HL7_VERSION,
        NameKind::Hl7SoftwareVendor => fact::HL7_SOFTWARE_VENDOR,
        NameKind::Hl7SoftwareVersion => fact::HL7_SOFTWARE_VERSION,
        NameKind::Hl7SoftwareProduct => fact::HL7_SOFTWARE_PRODUCT,
        NameKind::DicomAeTitle => fact::DICOM_AE_TITLE,
        NameKind::DicomCalledAeTitle => fact::DICOM_CALLED_AE_TITLE,
        NameKind::DicomImplementationUid => fact::DICOM_IMPLEMENTATION_UID,
        NameKind::DicomImplementationVersion => fact::DICOM_IMPLEMENTATION_VERSION,
        NameKind::DicomManufacturer => fact::DICOM_MANUFACTURER,
        NameKind::DicomModel => fact::DICOM_MODEL,
        NameKind::DicomSerial => fact::DICOM_SERIAL,
        NameKind::DicomSoftwareVersions => fact::DICOM_SOFTWARE_VERSIONS,
        NameKind::AstmSender => fact::ASTM_SENDER,
        NameKind::AstmSenderDetail => fact::ASTM_SENDER_DETAIL,
        NameKind::MqttVersion => fact::MQTT_VERSION,
    };
    let facts = names.iter().map(|(kind, name)| fact(name_of(*kind), name));
    facts.collect()
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;
    use std::time::Duration;

    use protocols::protocol::Protocol;

    use super::*;

    #[test]
    fn an_older_flow_does_not_take_back_the_rules_of_a_newer_one() {
        let mut events = Events::new();
        let key = ConversationKey {
            device: "mon-1".parse().unwrap(),
            service: "lab".parse().unwrap(),
            protocol: Protocol::Hl7,
            is_reverse: false,
        };
        let older = events.now;
        let newer = events.now + Duration::from_millis(1);
        let mut conversation = Conversation::new(key, older);
        let rules = RulesDigest::of(&BTreeMap::new());
        for (audit, since) in [(None, older), (Some(rules), newer), (None, older)] {
            let peer = LocalPeer::Device {
                ip: [10, 0, 0, 1].into(),
                listen: "10.0.0.2:2575".parse().unwrap(),
                is_cluster_route: true,
                audit,
            };
            conversation.set_link(&peer, "none", (false, since), &mut events);
        }
        let Some(Event::Conversation(seen)) = &events.records.last().unwrap().event else {
            panic!("no conversation");
        };
        assert_eq!(seen.audited_rules, rules.to_string());
    }
}
