//! Follows the flows of the process: reads their samples, and adds their counters to their
//! conversations.

use std::cell::RefCell;
use std::collections::hash_map::Entry;
use std::collections::{BTreeSet, HashMap};
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::rc::Rc;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Instant;

use archive::tap::Direction;
use collector_api::tls::TlsVersion;
use collector_api::v1;
use collector_api::v1::record::Event;
use protocols::exchange::{Purpose, Rejection};
use protocols::names::{Disclosure, NameReader, PasswordMechanism};
use protocols::protocol::Protocol;

use super::answers::Progress;
use super::conversation::{Active, Conversation, Traffic};
use super::devices::Devices;
use super::events::Events;
use super::limits::{CONVERSATIONS_MAX, COUNTERS_PER_RECORD_MAX, HELD_BYTES_MAX};
use super::observation::{ConversationKey, FlowCounters, Incident, LocalPeer, ObservedFlow};
use super::results::News;
use super::tallies::Tallies;
use super::tls_start::TlsStart;

#[derive(Default)]
pub(super) struct Flows {
    conversations: HashMap<ConversationKey, Shared>,
    /// By number. Bounded by the limit of flows, and by those that ended since the last sweep.
    live: HashMap<u64, LiveFlow>,
    /// The flows whose link is not known yet.
    unlinked: Vec<u64>,
    /// The conversations with news since the last tick.
    changed: Vec<Shared>,
    /// The conversations with a provisional rejection.
    provisional: Vec<Shared>,
    /// The conversations of devices whose kinds of message were used since the last sweep.
    with_used_kinds: Vec<Shared>,
    /// Of all readers.
    held_bytes: usize,
}

type Shared = Rc<RefCell<Conversation>>;

struct LiveFlow {
    conversation: Shared,
    peer: LocalPeer,
    /// Unknown for TLS that passes unchanged, until the server's hello.
    tls: Option<&'static str>,
    tls_start: TlsStart,
    is_plaintext: bool,
    since: Instant,
    counters: Arc<FlowCounters>,
    /// What its conversation has of it.
    counted: Traffic,
    /// The same of its answers, and of the positive ones, by purpose.
    counted_answers: [[u32; 2]; 2],
    /// Since the last sweep: the last one, and how many.
    rejections: [Option<(Rejection, u64)>; 2],
    has_names: bool,
    /// They are in use for as long as it is active.
    passwords: BTreeSet<PasswordMechanism>,
    /// Towards the service and towards the device, from their first samples on.
    readers: [Reader; 2],
}

#[derive(Default)]
enum Reader {
    #[default]
    Unused,
    Reading(NameReader),
    Stopped,
}

impl Flows {
    pub(super) fn open(&mut self, flow: ObservedFlow, events: &mut Events) {
        let number = flow.counters.number;
        if flow.bytes_before.is_some() && self.live.contains_key(&number) {
            return;
        }
        let tls = match (flow.conversation.protocol, flow.tls) {
            (_, Some("1.3")) => Some(TlsVersion::Tls13),
            (_, Some(_)) => Some(TlsVersion::Tls12),
            (protocol, None) => (protocol != Protocol::Tls).then_some(TlsVersion::Plaintext),
        };
        let tls = tls.map(TlsVersion::as_str);
        let is_full = self.conversations.len() >= CONVERSATIONS_MAX;
        let conversation = match self.conversations.entry(flow.conversation) {
            Entry::Occupied(known) => Rc::clone(known.get()),
            Entry::Vacant(_) if is_full => {
                events.dropped += 1;
                return;
            }
            Entry::Vacant(new) => {
                let conversation = Conversation::new(new.key().clone(), flow.since);
                Rc::clone(new.insert(Rc::new(RefCell::new(conversation))))
            }
        };
        let counted = flow.bytes_before.map(|bytes| Traffic { flows: 1, bytes });
        if let LocalPeer::Device {
            is_cluster_route, ..
        } = flow.peer
        {
            conversation.borrow_mut().answers.is_cluster_route = is_cluster_route;
        }
        let live = LiveFlow {
            counted_answers: counted.map_or([[0; 2]; 2], |_| answers_of(&flow.counters)),
            rejections: [None; 2],
            conversation,
            peer: flow.peer,
            tls,
            tls_start: TlsStart::default(),
            is_plaintext: flow.is_plaintext,
            since: flow.since,
            counters: flow.counters,
            counted: counted.unwrap_or_default(),
            has_names: false,
            passwords: BTreeSet::new(),
            readers: Default::default(),
        };
        self.unlinked.extend(tls.map(|_| number));
        // A flow is opened again only while none of its bytes was forwarded.
        if let Some(former) = self.live.insert(number, live) {
            self.held_bytes -= former.held_bytes();
            let live = self.live.entry(number);
            live.and_modify(|live| live.counted = former.counted);
        }
    }

    pub(super) fn read(
        &mut self,
        number: u64,
        direction: Direction,
        bytes: &[u8],
        events: &mut Events,
    ) {
        let Some(flow) = self.live.get_mut(&number) else {
            return;
        };
        self.held_bytes -= flow.held_bytes();
        let former_tls = flow.tls;
        flow.detect_tls(direction, bytes);
        if flow.read(direction, bytes, events) {
            self.changed.push(Rc::clone(&flow.conversation));
        }
        if flow.tls != former_tls {
            self.unlinked.push(number);
        }
        if self.held_bytes + flow.held_bytes() > HELD_BYTES_MAX {
            flow.readers = [Reader::Stopped, Reader::Stopped];
            events.dropped += 1;
        }
        self.held_bytes += flow.held_bytes();
    }

    pub(super) fn add_kind(&mut self, number: u64, kind: &str, at: Instant) {
        let Some(flow) = self.live.get(&number) else {
            return;
        };

        if flow.conversation.borrow_mut().add_kind(kind, at) {
            self.changed.push(Rc::clone(&flow.conversation));
        }
        // The last sweep may have counted the message's bytes already.
        if flow.peer.is_device() && flow.counted.flows > 0 {
            self.with_used_kinds.push(Rc::clone(&flow.conversation));
        }
    }

    pub(super) fn add_rejection(&mut self, number: u64, purpose: Purpose, rejection: Rejection) {
        if let Some(flow) = self.live.get_mut(&number) {
            let (last, count) = flow.rejections[purpose as usize].get_or_insert((rejection, 0));
            *count += 1;
            if !rejection.is_provisional() {
                *last = rejection;
            }
        }
    }

    /// Logs what is new of the flows that have reached their servers.
    pub(super) fn log_news(&mut self, events: &mut Events) {
        let is_unlinked = |number: &u64| self.live.get(number).is_some_and(|it| !it.link(events));
        self.unlinked.retain(is_unlinked);
        for conversation in self.changed.drain(..) {
            conversation.borrow_mut().log_news(events);
        }
    }

    /// Adds what the flows have carried since `last_sweep` to their conversations and, at an edge,
    /// to `active`. Forgets those that have ended.
    pub(super) fn sweep(
        &mut self,
        last_sweep: Instant,
        active: &mut Active,
        tallies: &mut Tallies,
        events: &mut Events,
    ) {
        let now = events.now;
        self.live.retain(|_, flow| {
            // First: what is read below is final then.
            let has_ended = Arc::get_mut(&mut flow.counters).is_some();
            let is_first = flow.counted.flows == 0;
            // The earliest moment that it can have been: a later one could follow a refusal.
            let at = flow.since.max(last_sweep).min(now);
            let progress = flow.count(at);
            if let Some(progress) = &progress {
                flow.link_poll(progress.has_bytes[0], events);
            }
            if is_first && has_ended {
                flow.link(events);
            }
            let has_news = progress.is_some() || (has_ended && flow.counted.flows > 0);
            if has_news && flow.peer.is_device() {
                let progress = progress.unwrap_or_default();
                let mut conversation = flow.conversation.borrow_mut();
                conversation.answers.is_closed = has_ended;
                let was_provisional = conversation.answers.is_provisional();
                for rejections in conversation.answers.add(progress, at).into_iter().flatten() {
                    tally(tallies, &conversation, rejections, events);
                }
                if conversation.answers.is_provisional() && !was_provisional {
                    self.provisional.push(Rc::clone(&flow.conversation));
                }
                conversation.mark_active(active);
            }
            if has_ended {
                self.held_bytes -= flow.held_bytes();
            }
            !has_ended
        });
        for conversation in self.with_used_kinds.drain(..) {
            conversation.borrow().mark_active(active);
        }
        self.provisional.retain(|shared| {
            let mut conversation = shared.borrow_mut();
            for rejections in conversation.answers.settle(now).into_iter().flatten() {
                tally(tallies, &conversation, rejections, events);
                conversation.mark_active(active);
            }
            conversation.answers.is_provisional()
        });
    }

    /// Logs the traffic that no record has counted, as that of the hour that begins at `hour_ms`.
    pub(super) fn log_counters(&mut self, hour_ms: u64, events: &mut Events) {
        let counters = self.conversations.values().filter_map(|conversation| {
            let mut conversation = conversation.borrow_mut();
            let traffic = std::mem::take(&mut conversation.traffic);
            (traffic != Traffic::default()).then(|| v1::ConversationCounter {
                conversation: Some(conversation.key.to_wire()),
                flows: traffic.flows,
                bytes_sent: traffic.bytes[0],
                bytes_received: traffic.bytes[1],
                last_ms: events.wall_ms(conversation.active_at),
            })
        });
        let counters: Vec<_> = counters.collect();
        for part in counters.chunks(COUNTERS_PER_RECORD_MAX) {
            let counters = v1::Counters {
                hour_ms,
                conversations: part.to_vec(),
            };
            events.push(None, events.now, Event::Counters(counters));
        }
    }

    /// Logs what is due, or everything (`is_forced`), and forgets unused conversations.
    pub(super) fn scan(&mut self, is_forced: bool, devices: &mut Devices, events: &mut Events) {
        self.conversations.retain(|key, shared| {
            let mut conversation = shared.borrow_mut();
            devices.touch(&key.device, conversation.active_at);
            conversation.scan(is_forced, events) || Rc::strong_count(shared) > 1
        });
    }
}

impl LiveFlow {
    /// Notes a client that speaks TLS on a plain route.
    fn detect_tls(&mut self, direction: Direction, bytes: &[u8]) {
        let key = &self.conversation.borrow().key;
        let is_client = (direction == Direction::ToService) != key.is_reverse;
        let is_plain = self.tls == Some(TlsVersion::Plaintext.as_str());

        if is_client && is_plain && self.tls_start.read(bytes) {
            self.tls = Some(TlsVersion::Undecrypted.as_str());
        }
    }

    /// Returns whether its conversation has news.
    fn read(&mut self, direction: Direction, bytes: &[u8], events: &mut Events) -> bool {
        let mut conversation = self.conversation.borrow_mut();
        let is_device = direction == Direction::ToService;
        let slot = &mut self.readers[usize::from(!is_device)];
        if let Reader::Unused = slot {
            *slot = Reader::Reading(NameReader::new(conversation.key.protocol));
        }
        let Reader::Reading(reader) = slot else {
            return false;
        };
        let mut has_news = false;
        let mut found = |finding: Disclosure<'_>| match finding {
            Disclosure::Names(names) if is_device => {
                self.has_names = true;
                conversation.set_device_names(names, events);
            }
            Disclosure::Names(names) => {
                has_news |= conversation.set_server_names(names, events.now)
            }
            Disclosure::Ftp => has_news |= conversation.add_kind("FTP", events.now),
            Disclosure::TlsVersion(version) => self.tls = Some(version),
            Disclosure::Password(mechanism) => {
                self.passwords.insert(mechanism);
                has_news |= conversation.add_password(mechanism, events.now);
            }
        };
        // A bug in a parser costs the names of one flow.
        if catch_unwind(AssertUnwindSafe(|| reader.read(bytes, &mut found))).is_err() {
            *slot = Reader::Stopped;
        }
        has_news
    }

    /// Gives its conversation the link, if the flow has reached its server.
    fn link(&self, events: &mut Events) -> bool {
        let is_accepted = self.has_reached_peer();
        if let Some(tls) = self.tls.filter(|_| is_accepted && !self.is_poll()) {
            let mut conversation = self.conversation.borrow_mut();
            conversation.set_link(&self.peer, tls, (self.is_plaintext, self.since), events);
        }
        is_accepted
    }

    /// An edge also opens UDP sessions by itself, which shows nothing about their devices.
    fn has_reached_peer(&self) -> bool {
        let key = &self.conversation.borrow().key;
        let is_empty_session =
            key.protocol.is_udp() && !key.is_reverse && self.counters.bytes() == [0; 2];
        self.counters.is_accepted.load(Ordering::Relaxed) && !is_empty_session
    }

    /// Whether it sends datagrams to a device, which needs no host at that address.
    fn is_poll(&self) -> bool {
        matches!(self.peer, LocalPeer::ListeningDevice(_))
            && self.conversation.borrow().key.protocol.is_udp()
    }

    /// The target of a poll is the device's address only while the device answers.
    fn link_poll(&self, has_answered: bool, events: &mut Events) {
        if let Some(tls) = self.tls.filter(|_| self.is_poll()) {
            let peer = LocalPeer::ListeningDevice(self.peer.ip().filter(|_| has_answered));
            let mut conversation = self.conversation.borrow_mut();
            conversation.set_link(&peer, tls, (self.is_plaintext, self.since), events);
        }
    }

    /// Adds its new traffic to its conversation. Returns what is new, if anything is.
    fn count(&mut self, at: Instant) -> Option<Progress> {
        let total = Traffic {
            flows: 1,
            bytes: self.counters.bytes(),
        };
        let answers = answers_of(&self.counters);
        let is_same = total == self.counted
            && answers == self.counted_answers
            && self.rejections == [None; 2];
        if is_same || !self.has_reached_peer() {
            return None;
        }
        let more = Traffic {
            flows: total.flows - self.counted.flows,
            bytes: [0, 1].map(|side| total.bytes[side].saturating_sub(self.counted.bytes[side])),
        };
        self.counted = total;
        let mut conversation = self.conversation.borrow_mut();
        conversation.add_traffic(more, at, self.has_names);
        for mechanism in &self.passwords {
            conversation.add_password(*mechanism, at);
        }
        let before = std::mem::replace(&mut self.counted_answers, answers);
        Some(Progress {
            has_bytes: more.bytes.map(|bytes| bytes > 0),
            was_opened: more.flows > 0,
            news: [Purpose::Probe, Purpose::Delivery].map(|purpose| {
                let index = purpose as usize;
                News {
                    was_answered: answers[0][index] != before[0][index],
                    was_accepted: answers[1][index] != before[1][index],
                    is_waiting: self.counters.awaited().due() == Some(purpose),
                    rejections: self.rejections[index].take(),
                }
            }),
        })
    }

    fn held_bytes(&self) -> usize {
        let held = self.readers.iter().map(|reader| match reader {
            Reader::Reading(reader) => reader.held_bytes(),
            Reader::Unused | Reader::Stopped => 0,
        });
        held.sum()
    }
}

fn answers_of(counters: &FlowCounters) -> [[u32; 2]; 2] {
    [&counters.answers, &counters.acceptances]
        .map(|counts| counts.each_ref().map(|count| count.load(Ordering::Acquire)))
}

fn tally(
    tallies: &mut Tallies,
    conversation: &Conversation,
    (rejection, count): (Rejection, u64),
    events: &mut Events,
) {
    let incident = Incident::Rejected(conversation.key.clone(), rejection);
    events.dropped += u64::from(!tallies.add(incident, conversation.active_at, count));
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_client_that_begins_with_tls_is_reported_on_every_plain_protocol() {
        use Protocol::{Astm, Dicom, Hl7, Http, Mqtt, Tcp};

        for protocol in [Astm, Dicom, Hl7, Http, Mqtt, Tcp] {
            let mut flows = Flows::default();
            let mut events = Events::new();
            let counters = Arc::new(FlowCounters::default());
            counters.is_accepted.store(true, Ordering::Relaxed);
            let flow = ObservedFlow {
                conversation: ConversationKey {
                    device: "ct-1".parse().unwrap(),
                    service: "images".parse().unwrap(),
                    protocol,
                    is_reverse: true,
                },
                peer: LocalPeer::ListeningDevice(None),
                tls: None,
                is_plaintext: false,
                since: events.now,
                counters: Arc::clone(&counters),
                bytes_before: None,
            };
            flows.open(flow, &mut events);
            flows.log_news(&mut events);

            let hello = [22, 3, 1, 2, 0, 1];
            flows.read(counters.number, Direction::ToDevice, &hello, &mut events);
            flows.log_news(&mut events);

            let Some(Event::Conversation(seen)) = &events.records.last().unwrap().event else {
                panic!("no conversation");
            };
            assert_eq!(seen.tls, "undecrypted TLS", "{protocol:?}");
        }
    }

    #[test]
    fn the_target_of_a_poll_is_an_address_only_after_an_answer() {
        let mut flows = Flows::default();
        let mut events = Events::new();
        let counters = Arc::new(FlowCounters::default());
        counters.is_accepted.store(true, Ordering::Relaxed);
        let flow = ObservedFlow {
            conversation: ConversationKey {
                device: "mon-1".parse().unwrap(),
                service: "snmp".parse().unwrap(),
                protocol: Protocol::Udp,
                is_reverse: true,
            },
            peer: LocalPeer::ListeningDevice(Some([10, 20, 0, 64].into())),
            tls: None,
            is_plaintext: false,
            since: events.now,
            counters: Arc::clone(&counters),
            bytes_before: None,
        };
        flows.open(flow, &mut events);
        let mut active = Active::new();
        let mut tallies = Tallies::default();
        for (bytes, expected) in [
            (&counters.to_device, ""),
            (&counters.to_service, "10.20.0.64"),
        ] {
            bytes.store(40, Ordering::Relaxed);
            flows.log_news(&mut events);
            flows.sweep(events.now, &mut active, &mut tallies, &mut events);
            let Some(Event::Conversation(seen)) = &events.records.last().unwrap().event else {
                panic!("no conversation");
            };
            assert_eq!(seen.address, expected);
        }
    }
}
