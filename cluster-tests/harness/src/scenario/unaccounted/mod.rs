//! SIGKILL of the core at random moments while devices send HL7 messages: what became of every
//! single one.
//!
//! ```text
//!  device ──▶ edge ══▶ core ✕ ──▶ server        what the device received
//!                       └──▶ archive            what was stored, and what is known to be missing
//! ```
//!
//! Half of the devices are archived in the mode `observe`, half in `durable`. After the last kill
//! the records of the devices, the server and the archive are compared.
//!
//! An observed device does not wait for the archive, so a kill may put any number of its latest
//! messages into a gap. To show that gaps do not excuse everything, rounds with a kill are mixed
//! with rounds that end only when the archive has their messages. These are three fifths of all.

mod archive;
mod devices;

use std::collections::{BTreeMap, HashSet};
use std::fmt;
use std::path::Path;

use fastrand::Rng;
use kms_client::Client;

use self::archive::{Archived, Kill};
use self::devices::{Device, SendOutcome, Sent};
use crate::peers::hl7::{AckServer, END};
use crate::process::ports::free_address;
use crate::process::wait;
use crate::site::Site;
use crate::site::settings::{self, RESULTS};

#[derive(Clone, Copy, Debug)]
pub struct Size {
    /// Messages of all devices, at least: they are rounded up to whole rounds.
    pub messages: usize,
    /// Kills of the core among them.
    pub kills: usize,
    /// Decides when the kills come.
    pub seed: u64,
}

/// What became of a message.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum MessageOutcome {
    /// The archive has it completely.
    Archived,
    /// The archive has a gap of this device, or of an unknown one, at that time and around a kill.
    InAGap,
    /// Its connection ended without an answer, and the server never received it.
    NeverArrived,
    /// None of these; or the device got neither an answer nor an end; or a durable device got its
    /// answer, and the archive does not have the request.
    Unaccounted,
}

#[derive(Debug)]
pub struct Report {
    pub size: Size,
    /// Messages of the devices in the mode `observe`: whether each was answered, and its outcome.
    pub observed: Tally,
    /// The same of those whose archive is durable.
    pub durable: Tally,
    /// Messages that the server had more than once, though each was sent once.
    pub duplicates: usize,
    pub gaps: usize,
    /// Gaps behind a stop that no kill explains, which excuse nothing.
    pub unexplained: usize,
}

/// How many messages, by whether they were answered and by their outcome.
#[derive(Debug, Default)]
pub struct Tally(pub BTreeMap<(bool, MessageOutcome), usize>);

/// Runs it.
///
/// # Panics
/// When a gateway does not start again, or the archive cannot be read.
pub fn run(ward: &Path, dir: &Path, size: Size) -> Report {
    let runtime = tokio::runtime::Runtime::new().expect("a runtime");
    let server = AckServer::start();
    let mut site = Site::start(runtime.handle(), ward, dir);
    let mut devices = gateways(&mut site, &server);
    let folder = site.home(CORE).join("archive");
    let mut random = Rng::with_seed(size.seed);
    let pairs = size.kills.max(1);
    let per_pair = size.messages.div_ceil(devices.len() * pairs);
    let with_kill = per_pair * 2 / 5;
    let mut rounds = [vec![true; size.kills], vec![false; pairs]].concat();
    random.shuffle(&mut rounds);
    let mut kills = Vec::new();
    for has_kill in rounds {
        if has_kill {
            kills.push(send_and_kill(
                &mut site,
                &mut devices,
                with_kill,
                &mut random,
            ));
        } else {
            send_until_archived(&folder, &mut devices, per_pair - with_kill);
        }
    }
    let sent: Vec<_> = devices.into_iter().flat_map(|device| device.sent).collect();
    site.stop_gateways();
    let client = {
        let _inside = runtime.enter();
        Client::open(site.operator()).expect("the operator's identity")
    };
    let mut archived = runtime.block_on(Archived::read(&folder, &client));
    site.cluster.stop();
    archived.explain(&kills, &sent);
    compare(size, &sent, &archived, &server.received())
}

/// A round in which each device sends `count` messages, and the core is killed among them.
fn send_and_kill(site: &mut Site, devices: &mut [Device], count: usize, random: &mut Rng) -> Kill {
    // So the kill meets flows that the archive knows, and new ones of which it may have no entry.
    devices.iter_mut().step_by(2).for_each(Device::disconnect);
    let mut at_ms = 0;
    let mut served_again_ms = 0;
    devices::send(devices, count, random.usize(..count.max(1)), || {
        at_ms = sys::clock::wall_ms();
        site.kill(CORE);
        site.restart(CORE);
        served_again_ms = sys::clock::wall_ms();
    });
    Kill {
        at_ms,
        served_again_ms,
    }
}

/// A round without a kill, which ends when the archive has the messages that were answered.
fn send_until_archived(folder: &Path, devices: &mut [Device], count: usize) {
    let from_ms = sys::clock::wall_ms();
    devices::send(devices, count, 0, || ());
    let latest = devices
        .iter()
        .flat_map(|device| device.sent.iter().rev().take(count));
    let answered = latest.filter(|message| message.outcome == SendOutcome::Answer);
    let answered = answered.count();
    wait::until("the archive has a round without a kill", || {
        (archive::messages_since(folder, from_ms) >= answered).then_some(())
    });
}

/// Starts core and edge, with a route for each device.
fn gateways(site: &mut Site, server: &AckServer) -> Vec<Device> {
    let tunnel = free_address();
    let durable: String = DURABLE
        .iter()
        .map(|device| format!("[[archive.device]]\nid = \"{device}\"\ndurable = true\n"))
        .collect();
    let all: Vec<&str> = [OBSERVED, DURABLE].concat();
    let archive = site.home(CORE).join("archive");
    let core = [
        settings::tunnel(tunnel),
        settings::archive(&archive),
        durable,
        RESULTS.service(server.address, &all),
    ];
    site.start_gateway(CORE, "core", &core.concat());
    let mut devices = Vec::new();
    let mut edge = String::new();
    for device in all {
        let listen = free_address();
        site.enroll(device, "edge-1", None);
        edge += &RESULTS.route(device, listen, (tunnel, CORE));
        devices.push(Device::new(device.to_owned(), listen));
    }
    site.start_gateway("edge-1", "edge", &edge);
    devices
}

fn compare(size: Size, sent: &[Sent], archived: &Archived, received: &[u8]) -> Report {
    let received = messages(received);
    let arrived: HashSet<&[u8]> = received.iter().copied().collect();
    let [mut observed, mut durable] = [(); 2].map(|()| Tally::default());
    for message in sent {
        let is_durable = DURABLE.contains(&message.device.as_str());
        let outcome = outcome_of(message, is_durable, archived, &arrived);
        let tally = if is_durable {
            &mut durable
        } else {
            &mut observed
        };
        let is_answered = message.outcome == SendOutcome::Answer;
        *tally.0.entry((is_answered, outcome)).or_default() += 1;
    }
    Report {
        size,
        observed,
        durable,
        duplicates: received.len() - arrived.len(),
        gaps: archived.gaps.len(),
        unexplained: archived.unexplained,
    }
}

fn outcome_of(
    message: &Sent,
    is_durable: bool,
    archived: &Archived,
    arrived: &HashSet<&[u8]>,
) -> MessageOutcome {
    if message.outcome == SendOutcome::Nothing {
        return MessageOutcome::Unaccounted;
    }
    if archived.complete.contains(&message.bytes) {
        return MessageOutcome::Archived;
    }
    let is_answered = message.outcome == SendOutcome::Answer;
    if is_answered && is_durable {
        return MessageOutcome::Unaccounted;
    }
    if archived.has_gap_for(message) {
        return MessageOutcome::InAGap;
    }
    if is_answered || arrived.contains(message.bytes.as_slice()) {
        MessageOutcome::Unaccounted
    } else {
        MessageOutcome::NeverArrived
    }
}

/// The messages of a stream of MLLP.
fn messages(stream: &[u8]) -> Vec<&[u8]> {
    let mut messages = Vec::new();
    let mut begin = 0;
    for end in 2..=stream.len() {
        if stream[..end].ends_with(&END) {
            messages.push(&stream[begin..end]);
            begin = end;
        }
    }
    messages
}

impl Tally {
    /// How many messages have this outcome.
    fn count(&self, outcome: MessageOutcome) -> usize {
        let with = self.0.iter().filter(|((_, its), _)| *its == outcome);
        with.map(|(_, count)| count).sum()
    }
}

impl Report {
    /// Compares it with what is promised.
    ///
    /// # Panics
    /// When a message is unaccounted for or arrived twice, and when few were archived at all.
    pub fn check(&self) {
        for tally in [&self.observed, &self.durable] {
            assert_eq!(tally.count(MessageOutcome::Unaccounted), 0, "{self}");
            let all: usize = tally.0.values().sum();
            assert!(tally.count(MessageOutcome::Archived) > all / 2, "{self}");
        }
        assert_eq!(self.duplicates, 0, "{self}");
    }
}

impl fmt::Display for Report {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Size { kills, seed, .. } = self.size;
        let counts = self.observed.0.values().chain(self.durable.0.values());
        let messages: usize = counts.sum();
        writeln!(
            out,
            "seed {seed}: {messages} messages, {kills} kills of the core, {} gaps, {} others \
             that no kill explains",
            self.gaps, self.unexplained
        )?;
        for (mode, tally) in [("observe", &self.observed), ("durable", &self.durable)] {
            for ((is_answered, outcome), count) in &tally.0 {
                let result = if *is_answered { "answered" } else { "reset" };
                writeln!(out, "{mode:<8} {result:<9} {count:>7} {outcome:?}")?;
            }
        }
        write!(out, "delivered more than once: {}", self.duplicates)
    }
}

const CORE: &str = "core-1";
const OBSERVED: [&str; 2] = ["mon-1", "mon-2"];
const DURABLE: [&str; 2] = ["pump-1", "pump-2"];

#[cfg(test)]
mod tests {
    use super::*;

    /// A message that is nowhere, with its result for the device.
    fn nowhere(result: SendOutcome) -> Sent {
        Sent {
            device: "mon-1".into(),
            bytes: b"nowhere".to_vec(),
            from_ms: 10,
            to_ms: 20,
            outcome: result,
        }
    }

    #[test]
    fn missing_data_is_unaccounted_for_unless_it_was_reported() {
        let archived = Archived::default();
        let nobody = HashSet::new();
        let somebody = HashSet::from([&b"nowhere"[..]]);
        for (result, arrived, expected) in [
            (SendOutcome::Answer, &nobody, MessageOutcome::Unaccounted),
            (SendOutcome::Answer, &somebody, MessageOutcome::Unaccounted),
            (SendOutcome::End, &somebody, MessageOutcome::Unaccounted),
            (SendOutcome::Nothing, &nobody, MessageOutcome::Unaccounted),
            (SendOutcome::End, &nobody, MessageOutcome::NeverArrived),
        ] {
            let outcome = outcome_of(&nowhere(result), false, &archived, arrived);
            assert_eq!(outcome, expected, "{result:?}");
        }
    }

    #[test]
    fn a_gap_excuses_nothing_unless_a_kill_explains_it() {
        let kills = [Kill {
            at_ms: 100_000,
            served_again_ms: 101_000,
        }];
        // The archive has everything up to 99 s, or its disk accepted nothing since 70 s.
        for (archived_until_ms, from_ms, to_ms, is_explained) in [
            (99_000, 99_500, 100_900, true),
            (99_000, 70_100, 100_900, false),
            (99_000, 99_500, 200_000, false),
            (70_000, 70_100, 100_900, true),
            (70_000, 10, 100_900, false),
        ] {
            let archived_message = Sent {
                to_ms: archived_until_ms,
                ..nowhere(SendOutcome::Answer)
            };
            for after_kill in [true, false] {
                let mut archived = Archived::default();
                archived.complete.insert(archived_message.bytes.clone());
                archived.gaps.push(archive::Missing {
                    after_kill,
                    device: None,
                    from_ms,
                    to_ms,
                });
                archived.explain(&kills, std::slice::from_ref(&archived_message));
                let excuses = is_explained || !after_kill;
                assert_eq!(!archived.gaps.is_empty(), excuses, "{from_ms}");
            }
        }
    }

    #[test]
    fn an_answer_to_a_durable_device_is_worth_more_than_a_gap() {
        let mut archived = Archived::default();
        archived.gaps.push(archive::Missing {
            after_kill: true,
            device: None,
            from_ms: 15,
            to_ms: 16,
        });
        for (is_durable, expected) in [
            (false, MessageOutcome::InAGap),
            (true, MessageOutcome::Unaccounted),
        ] {
            let outcome = outcome_of(
                &nowhere(SendOutcome::Answer),
                is_durable,
                &archived,
                &HashSet::new(),
            );
            assert_eq!(outcome, expected);
        }
    }
}
