//! What the framer of each protocol implements: how its messages are found in the bytes of one
//! direction. [`MessageFramer`](crate::message_framer::MessageFramer) does the rest for all of
//! them: limits, and opaque bytes.

use std::time::Duration;

use crate::labels::MessageLabels;

/// The framing of one protocol in one direction.
pub(super) trait Framer {
    /// An object begins; sets what is known of it before its first byte.
    fn begin(&self, _notes: &mut FramerState) {}

    /// Reads the next bytes, at least one. Each step uses some, or changes the framer's state, so
    /// that a bounded number of steps uses all of them.
    fn step(&mut self, bytes: &[u8], notes: &mut FramerState) -> FramerStep;

    /// Whether these bytes, at least one, cannot be framed until more have arrived.
    fn is_unclear(&self, _bytes: &[u8]) -> bool {
        false
    }

    /// The bytes that may be between two messages without a meaning. They belong to the message
    /// before.
    fn filler(&self) -> &'static [u8] {
        &[]
    }

    /// Those of them that belong to the message that has just ended.
    fn trailing_filler(&self) -> &'static [u8] {
        self.filler()
    }

    /// The time without bytes that ends the open object; `None` while only bytes can.
    fn idle_timeout(&self) -> Option<Duration>;

    /// Ends the open object after a timeout, or at the end of the direction.
    fn close(&mut self, notes: &mut FramerState) -> Completeness;

    /// Ends the open object when the other direction did, which was shown bytes meanwhile.
    fn ended_by_other(&mut self) -> Option<Completeness> {
        None
    }

    /// Bytes are missing, or the rest is not framed any more. Returns whether the next message can
    /// be found all the same.
    fn lose(&mut self) -> bool;
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum FramerStep {
    /// So many belong to the open object, which continues.
    On(usize),
    /// So many belong to the open object, which ends there, unless it is empty.
    End(usize, Completeness),
    /// So many belong to the open object, and nothing from there on can be followed.
    Degrade(usize),
    /// By agreement of the peers, another protocol follows.
    Leave,
}

/// What a framer reports about the bytes that it has read.
#[derive(Debug, Default)]
pub(super) struct FramerState {
    /// The labels of the object that is open, or was cut last.
    pub(super) label: MessageLabels,
    /// Names that the sender gave itself and that are no label, such as empty or long ones.
    pub(super) unlabelled_names: Vec<String>,
    pub(super) label_known: bool,
    /// The open object is outside of the protocol's messages.
    pub(super) stray: bool,
    /// Violations since the last whole unit, in a protocol whose next unit can be found by a mark.
    pub(super) strikes: u32,
    /// Since the flow began.
    pub(super) anomalies: Anomalies,
}

impl FramerState {
    pub(super) fn begin(&mut self) {
        self.label = MessageLabels::NONE;
        self.unlabelled_names.clear();
        (self.label_known, self.stray) = (false, false);
    }

    /// The open object is outside of the protocol's messages: it has no more labels.
    pub(super) fn outside(&mut self) {
        (self.label_known, self.stray) = (true, true);
    }

    /// The sender has broken the framing, and may be found to follow it again.
    pub(super) fn record_violation(&mut self) {
        self.anomalies.framing += 1;
        self.strikes += 1;
    }
}

pub const OPAQUE_BYTES_MAX: u64 = 4 * 1024 * 1024;

/// The time without bytes that ends an object whose end is not marked.
pub const IDLE_TIMEOUT: Duration = Duration::from_millis(250);

/// Longest message that is one object; the rest of a longer one is the next object.
pub const MESSAGE_BYTES_MAX: u64 = 256 * 1024 * 1024;

/// Filler between two messages waits for the next message up to this size: what a device repeats to
/// keep its connection open is no message, and no object.
pub(crate) const FILLER_BYTES_MAX: usize = 1024;

/// So many violations of the framing with no whole unit between them, and a direction is given up:
/// hunting for units in what is another protocol would cut it to pieces.
pub(crate) const STRIKES_MAX: u32 = 16;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Completeness {
    /// It is a whole unit of the protocol, or an opaque stretch that nothing cut short.
    Complete,
    /// It is a part of a unit, or not of the protocol at all.
    Incomplete,
}

/// How far the object that is open reaches into the bytes that were shown.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Framed {
    /// So many of them belong to the object.
    pub used: usize,
    /// Present when the object ends there. An object never ends empty.
    pub end: Option<Completeness>,
}

/// What a framer has found that its protocol does not allow.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Anomalies {
    pub framing: u32,
    /// 1 once the direction was given up as opaque.
    pub degraded: u32,
    /// HL7 answers to nothing that was outstanding.
    pub answers_out_of_turn: u32,
}
