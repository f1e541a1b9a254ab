//! Cuts DICOM's upper layer (PS3.8) into DIMSE messages (PS3.7): each message is one object,
//! command set and data set together, and so is each PDU that controls the association.
//!
//! ```text
//!         6 bytes             A-ASSOCIATE, A-RELEASE, A-ABORT: the object ends with the PDU
//! Header ─────────▶ Control ──────────────────────────────────────────────────────▶ Header
//!    │  ▲                      6 bytes
//!    │  └──────────── PdvHead ◀──────── P-DATA-TF
//!    │   PDU has ended │   ▲
//!    ▼                 ▼   │ fragment has ended; the object ends when no message is open
//!  Opaque            Fragment
//! ```
//!
//! A message may begin in the middle of a PDU, behind the end of the one before; then the object
//! does, too. Where fragments of several messages interleave, they are one object. Lengths are
//! only counted, never allocated. What cannot be followed is opaque for the rest of the flow:
//! there is no mark in DICOM to find the next PDU by.

mod associate;
pub mod association;
mod association_request;
mod command;
pub mod data_set;
pub mod dimse;
pub(crate) mod filter;
pub(crate) mod headers;
mod messages;
pub(crate) mod sop_classes;

use std::time::Duration;

pub(crate) use associate::Associate;
pub use association_request::{AssociationRequest, TransientRejection, reject_for_now};
pub(crate) use command::{Command, uid};
use envelope::context::reserved;
use headers::{
    A_ASSOCIATE_AC, A_ASSOCIATE_RQ, FragmentHeader, HEADER_BYTES, P_DATA, PduHeader, name_of,
};
use messages::Messages;

use crate::framer::{Completeness, Framer, FramerState, FramerStep};
use crate::labels::MessageLabels;

/// The upper layer of one direction.
#[derive(Debug)]
pub(super) struct Dicom {
    state: State,
    /// The header of a PDU or of a fragment, as far as it came.
    held: [u8; HEADER_BYTES],
    have: usize,
    /// Bytes of the current PDU that are still to come.
    pdu_left: u32,
    messages: Messages,
    /// Application entity titles of this direction's A-ASSOCIATE.
    titles: MessageLabels,
}

#[derive(Debug)]
enum State {
    /// Before or inside the header of a PDU.
    Header,
    /// Inside an A-ASSOCIATE-RQ or -AC.
    Associate(Box<Associate>),
    /// Inside another PDU that controls the association.
    Control,
    /// Before or inside the header of a fragment.
    PdvHead,
    /// Inside a fragment, which has so many more bytes.
    Fragment(FragmentHeader, u32),
}

impl Framer for Dicom {
    fn begin(&self, notes: &mut FramerState) {
        notes.label = self.titles.clone();
    }

    fn step(&mut self, bytes: &[u8], notes: &mut FramerState) -> FramerStep {
        match &mut self.state {
            State::Header => self.header(bytes, notes),
            State::Associate(associate) => {
                let used = bytes.len().min(self.pdu_left as usize);
                if associate.take(&bytes[..used]) {
                    associate.label_titles(&mut self.titles, &mut notes.label);
                    if notes.label.names().next().is_none() {
                        notes.unlabelled_names.push(String::new());
                    }
                }
                self.inside(used, notes)
            }
            State::Control => self.inside(bytes.len().min(self.pdu_left as usize), notes),
            State::PdvHead => self.pdv_head(bytes, notes),
            State::Fragment(fragment, left) => {
                let used = bytes.len().min(*left as usize);
                *left -= used as u32;
                let fragment = *fragment;
                let left = *left;
                if fragment.is_command {
                    self.messages.command(fragment.context, &bytes[..used]);
                }
                self.pdu_left -= used as u32;
                match left {
                    0 => self.fragment_ended(fragment, used, notes),
                    _ => FramerStep::On(used),
                }
            }
        }
    }

    /// A message that stalls is waited for.
    fn idle_timeout(&self) -> Option<Duration> {
        None
    }

    /// A PDU or a message that is still open at the end is only a part.
    fn close(&mut self, _notes: &mut FramerState) -> Completeness {
        Completeness::Incomplete
    }

    /// There is no mark to find the next PDU by.
    fn lose(&mut self) -> bool {
        false
    }
}

impl Dicom {
    pub(super) fn new() -> Self {
        Self {
            state: State::Header,
            held: [0; HEADER_BYTES],
            have: 0,
            pdu_left: 0,
            messages: Messages::default(),
            titles: MessageLabels::default(),
        }
    }

    fn header(&mut self, bytes: &[u8], notes: &mut FramerState) -> FramerStep {
        if self.have == 0 {
            let kind = bytes[0];
            let Some(name) = name_of(kind) else {
                return FramerStep::Degrade(0);
            };
            // Only P-DATA-TF continues a message; an abort may cut one short at any point.
            if kind != P_DATA && !self.messages.is_empty() {
                self.messages = Messages::default();
                notes.anomalies.framing += u32::from(name != "A-ABORT");
                return FramerStep::End(0, Completeness::Incomplete);
            }
        }
        let used = self.gather(bytes);
        if self.have < HEADER_BYTES {
            return FramerStep::On(used);
        }
        self.have = 0;
        let Some(header) = PduHeader::parse(self.held) else {
            return FramerStep::Degrade(used);
        };
        let kind = header.kind;
        self.pdu_left = header.length;
        self.state = match kind {
            P_DATA => State::PdvHead,
            A_ASSOCIATE_RQ | A_ASSOCIATE_AC => State::Associate(Box::default()),
            _ => State::Control,
        };
        if kind != P_DATA {
            let name = name_of(kind).unwrap_or_default();
            notes.label.set(reserved::MESSAGE, name);
            notes.label_known = header.is_control();
        }
        FramerStep::On(used)
    }

    /// Takes bytes of a PDU that controls the association.
    fn inside(&mut self, used: usize, notes: &mut FramerState) -> FramerStep {
        self.pdu_left -= used as u32;
        if self.pdu_left > 0 {
            return FramerStep::On(used);
        }
        if let State::Associate(associate) = std::mem::replace(&mut self.state, State::Header) {
            if !associate.is_well_formed() {
                notes.anomalies.framing += 1;
            }
            associate.label_syntaxes(&mut notes.label);
        }
        notes.label_known = true;
        FramerStep::End(used, Completeness::Complete)
    }

    fn pdv_head(&mut self, bytes: &[u8], notes: &mut FramerState) -> FramerStep {
        // The rest of the PDU is too short for a fragment.
        if self.have == 0 && (self.pdu_left as usize) < HEADER_BYTES {
            return FramerStep::Degrade(0);
        }
        let used = self.gather(bytes);
        if self.have < HEADER_BYTES {
            return FramerStep::On(used);
        }
        self.have = 0;
        self.pdu_left -= HEADER_BYTES as u32;
        let fragment = FragmentHeader::parse(self.held);
        let Some(fragment) = fragment.filter(|it| it.length <= self.pdu_left) else {
            return FramerStep::Degrade(used);
        };
        let is_expected = self
            .messages
            .fragment_begins(fragment.context, fragment.is_command);
        if !is_expected {
            return FramerStep::Degrade(used);
        }
        self.state = State::Fragment(fragment, fragment.length);
        match fragment.length {
            0 => self.fragment_ended(fragment, used, notes),
            _ => FramerStep::On(used),
        }
    }

    fn fragment_ended(
        &mut self,
        fragment: FragmentHeader,
        used: usize,
        notes: &mut FramerState,
    ) -> FramerStep {
        self.state = match self.pdu_left {
            0 => State::Header,
            _ => State::PdvHead,
        };
        if !fragment.is_last {
            return FramerStep::On(used);
        }
        let Some(info) = self.messages.part_ended(fragment.context) else {
            return FramerStep::Degrade(used);
        };
        // An object is named after the first of its messages.
        if let Some(info) = info
            && !notes.label_known
        {
            info.describe(&mut notes.label);
            notes.label_known = true;
        }
        if self.messages.is_empty() {
            FramerStep::End(used, Completeness::Complete)
        } else {
            FramerStep::On(used)
        }
    }

    /// Fills the held header; answers how many bytes that took.
    fn gather(&mut self, bytes: &[u8]) -> usize {
        let used = bytes.len().min(HEADER_BYTES - self.have);
        self.held[self.have..self.have + used].copy_from_slice(&bytes[..used]);
        self.have += used;
        used
    }
}
