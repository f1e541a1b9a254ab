//! Cuts MQTT (3.1, 3.1.1 and 5) into control packets: each PUBLISH is one object, and so is each
//! other packet, but for two kinds that would flood the archive: acknowledgements of publishing
//! that follow each other closely are one object, and so are pings, however far apart.
//!
//! ```text
//!         type, flags, length: 2 to 5 bytes        the packet has ended: the object ends,
//! Header ───────────────────────────────────▶ Body ─────────────────────────────────────▶ Header
//!                                                  or continues with the next of its kind
//! ```
//!
//! All versions frame packets in the same way, so that the two directions share nothing. A packet
//! is skipped by its length, never read, except for the version in CONNECT: topics, payloads,
//! client ids, user names and passwords are not read.

pub(crate) mod filter;
pub mod packet;

use std::time::Duration;

use envelope::context::reserved;

use crate::framer::{Completeness, Framer, FramerState, FramerStep, IDLE_TIMEOUT};

/// Type and flags, and a length of at most four bytes.
const HEADER_BYTES_MAX: usize = 5;

/// So many acknowledgements, or pings, are one object at most: an hour of pings, usually.
const RUN_PACKETS_MAX: usize = 64;

/// A protocol's name and its version, the first in a CONNECT.
const HELLO_BYTES_MAX: usize = 9;

/// The packets of one direction.
pub(super) struct Mqtt {
    state: State,
    /// What the open object gathers, and how many packets it has.
    run: Option<(Run, usize)>,
    /// Whether a packet was seen already.
    greeted: bool,
}

enum State {
    /// Before or inside the header of a packet.
    Header {
        held: [u8; HEADER_BYTES_MAX],
        have: usize,
    },
    /// At the beginning of a CONNECT.
    Hello {
        held: [u8; HELLO_BYTES_MAX],
        have: usize,
        left: u32,
    },
    Body {
        left: u32,
    },
}

/// Packets of which several are one object.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Run {
    /// PUBACK, PUBREC, PUBREL, PUBCOMP.
    Acknowledgements,
    /// PINGREQ, PINGRESP.
    Pings,
}

impl Framer for Mqtt {
    fn step(&mut self, bytes: &[u8], notes: &mut FramerState) -> FramerStep {
        match &mut self.state {
            State::Header { held, have } => {
                let held = *held;
                let have = *have;
                if have == 0
                    && let Some(step) = self.first(bytes[0], notes)
                {
                    return step;
                }
                self.header(held, have, bytes[0])
            }
            State::Hello { held, have, left } => {
                held[*have] = bytes[0];
                (*have, *left) = (*have + 1, *left - 1);
                let known = is_known(&held[..*have]);
                let left = *left;
                match known {
                    Some(true) => self.body(left, 1),
                    None if left > 0 => FramerStep::On(1),
                    Some(false) | None => FramerStep::Degrade(1),
                }
            }
            State::Body { left } => {
                let used = bytes.len().min(*left as usize);
                let left = *left - used as u32;
                self.body(left, used)
            }
        }
    }

    fn idle_timeout(&self) -> Option<Duration> {
        match (&self.state, self.run) {
            (State::Header { have: 0, .. }, Some((Run::Acknowledgements, _))) => Some(IDLE_TIMEOUT),
            // Pings are waited for: they come for as long as nothing else does.
            _ => None,
        }
    }

    fn close(&mut self, _notes: &mut FramerState) -> Completeness {
        self.run = None;
        match self.state {
            State::Header { have: 0, .. } => Completeness::Complete,
            State::Header { .. } | State::Hello { .. } | State::Body { .. } => {
                Completeness::Incomplete
            }
        }
    }

    /// There is no mark to find the next packet by.
    fn lose(&mut self) -> bool {
        false
    }
}

impl Mqtt {
    pub(super) fn new() -> Self {
        Self {
            state: HEADER,
            run: None,
            greeted: false,
        }
    }

    /// Reads the first byte of a packet, which may end what is open, or be none of a packet.
    fn first(&mut self, first: u8, notes: &mut FramerState) -> Option<FramerStep> {
        let Some(name) = name_of(first) else {
            return Some(FramerStep::Degrade(0));
        };
        // A connection begins with one of these; AUTH may come before CONNACK.
        if !self.greeted && !["CONNECT", "CONNACK", "AUTH"].contains(&name) {
            return Some(FramerStep::Degrade(0));
        }
        self.greeted = true;
        let run = run_of(name);
        if let Some((open, packets)) = &mut self.run {
            if run != Some(*open) || *packets == RUN_PACKETS_MAX {
                self.run = None;
                return Some(FramerStep::End(0, Completeness::Complete));
            }
            *packets += 1;
            return None;
        }
        self.run = run.map(|run| (run, 1));
        // An object is named after the first of its packets.
        notes.label.set(reserved::MESSAGE, name);
        notes.label_known = true;
        None
    }

    /// Takes the next byte of a header, of which this came before.
    fn header(&mut self, mut held: [u8; HEADER_BYTES_MAX], have: usize, byte: u8) -> FramerStep {
        held[have] = byte;
        let have = have + 1;
        let Some(left) = remaining_length(&held[1..have]) else {
            self.state = State::Header { held, have };
            return match have {
                HEADER_BYTES_MAX => FramerStep::Degrade(1),
                _ => FramerStep::On(1),
            };
        };
        match held[0] {
            CONNECT if left > 0 => {
                let held = [0; HELLO_BYTES_MAX];
                let have = 0;
                self.state = State::Hello { held, have, left };
                FramerStep::On(1)
            }
            CONNECT => FramerStep::Degrade(1),
            PINGREQ | PINGRESP if left > 0 => FramerStep::Degrade(1),
            _ => self.body(left, 1),
        }
    }

    /// After `used` more bytes, so many of the packet are still to come.
    fn body(&mut self, left: u32, used: usize) -> FramerStep {
        if left > 0 {
            self.state = State::Body { left };
            return FramerStep::On(used);
        }
        self.state = HEADER;
        match self.run {
            Some(_) => FramerStep::On(used),
            None => FramerStep::End(used, Completeness::Complete),
        }
    }
}

const HEADER: State = State::Header {
    held: [0; HEADER_BYTES_MAX],
    have: 0,
};

const CONNECT: u8 = 0x10;
const PINGREQ: u8 = 0xc0;
const PINGRESP: u8 = 0xd0;

/// A packet's name by its first byte; `None` where its flags are not those that the type has (5.0,
/// 2.1.3). Version 3.1 has a quality of service in three more types, and marks those of them that
/// are sent again, as PUBLISH is to this day.
pub(crate) fn name_of(first: u8) -> Option<&'static str> {
    let (name, flags) = match first >> 4 {
        1 => ("CONNECT", 0),
        2 => ("CONNACK", 0),
        // Two bits are the quality of service; there is none of 3.
        3 => return (first & 6 != 6).then_some("PUBLISH"),
        4 => ("PUBACK", 0),
        5 => ("PUBREC", 0),
        6 => ("PUBREL", 2),
        7 => ("PUBCOMP", 0),
        8 => ("SUBSCRIBE", 2),
        9 => ("SUBACK", 0),
        10 => ("UNSUBSCRIBE", 2),
        11 => ("UNSUBACK", 0),
        12 => ("PINGREQ", 0),
        13 => ("PINGRESP", 0),
        14 => ("DISCONNECT", 0),
        15 => ("AUTH", 0),
        _ => return None,
    };
    let again = if flags == 2 { 8 } else { 0 };
    (first & 0x0f & !again == flags).then_some(name)
}

fn run_of(name: &str) -> Option<Run> {
    match name {
        "PUBACK" | "PUBREC" | "PUBREL" | "PUBCOMP" => Some(Run::Acknowledgements),
        "PINGREQ" | "PINGRESP" => Some(Run::Pings),
        _ => None,
    }
}

/// A length in groups of seven bits, the lowest first; `None` while more belong to it.
pub(crate) fn remaining_length(groups: &[u8]) -> Option<u32> {
    groups.last().filter(|last| **last < 0x80)?;
    let group = |length, byte: &u8| (length << 7) | u32::from(byte & 0x7f);
    Some(groups.iter().rev().fold(0, group))
}

/// Whether a CONNECT begins with a version that frames packets in this way; `None` while more bytes
/// are needed. Bridges set the highest bit of the version.
fn is_known(hello: &[u8]) -> Option<bool> {
    let versions: [(&[u8], &[u8]); 2] = [(b"\0\x04MQTT", &[4, 5]), (b"\0\x06MQIsdp", &[3])];
    for (name, levels) in versions {
        if let Some(level) = hello.strip_prefix(name) {
            return level.first().map(|level| levels.contains(&(level & 0x7f)));
        }
        if name.starts_with(hello) {
            return None;
        }
    }
    Some(false)
}
