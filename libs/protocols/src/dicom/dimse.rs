//! Whole DIMSE messages (PS3.7), taken out of their PDUs and put into new ones: for people, and for
//! a replay.

use super::association::IMPLEMENTATION_CLASS_UID;
use super::command::{Command, uid};
use super::data_set::{Elements, Encoding};
use super::headers::{FragmentHeader, HEADER_BYTES, P_DATA, PduHeader, pdu};

/// A command set, and the data set that follows it.
#[derive(Clone, Default, PartialEq, Eq)]
pub struct DimseMessage {
    /// Its presentation context.
    pub context: u8,
    /// Implicit VR, little endian.
    pub command: Vec<u8>,
    /// In the transfer syntax of its context; empty where there is none.
    pub data_set: Vec<u8>,
}

impl DimseMessage {
    /// Reads the messages of an archived object, which may begin and end within a PDU; `None`
    /// unless it consists of whole messages.
    #[must_use]
    pub fn parse_all(bytes: &[u8]) -> Option<Vec<Self>> {
        let (messages, are_whole) = Self::parse_beginning(bytes);
        are_whole.then_some(messages)
    }

    /// Reads as far as it can, also into a message; and whether the bytes are whole messages.
    #[must_use]
    pub fn parse_beginning(bytes: &[u8]) -> (Vec<Self>, bool) {
        let mut open = Vec::new();
        let mut messages = Vec::new();
        let is_read = Self::read(bytes, &mut open, &mut messages).is_some();
        let are_whole = is_read && open.is_empty() && !messages.is_empty();
        messages.append(&mut open);
        (messages, are_whole)
    }

    /// `None` unless all bytes are headers and fragments; the last fragment may lack its end.
    fn read(mut bytes: &[u8], open: &mut Vec<Self>, whole: &mut Vec<Self>) -> Option<()> {
        // Unknown within a PDU that began before the object.
        let mut pdu_left: Option<usize> = None;
        while let Some((header, rest)) = bytes.split_first_chunk::<HEADER_BYTES>() {
            bytes = rest;
            if pdu_left.map_or(header.starts_with(&[P_DATA, 0]), |left| left == 0) {
                let header = PduHeader::parse(*header).filter(|it| it.kind == P_DATA)?;
                pdu_left = Some(header.length as usize);
                continue;
            }
            let mut fragment = FragmentHeader::parse(*header)?;
            let (value, rest) = bytes.split_at(bytes.len().min(fragment.length as usize));
            fragment.is_last &= value.len() == fragment.length as usize;
            bytes = rest;
            if let Some(left) = &mut pdu_left {
                *left = left.checked_sub(HEADER_BYTES + value.len())?;
            }
            let found = open.iter().position(|it| it.context == fragment.context);
            let at = found.unwrap_or(open.len());
            open.extend(found.is_none().then(Self::default));
            if open[at].append(fragment, value)? {
                whole.push(open.remove(at));
            }
        }
        bytes.is_empty().then_some(())
    }

    /// Answers whether the message has ended.
    fn append(&mut self, fragment: FragmentHeader, value: &[u8]) -> Option<bool> {
        self.context = fragment.context;
        if !fragment.is_command {
            self.data_set.extend_from_slice(value);
            return Some(fragment.is_last);
        }
        self.command.extend_from_slice(value);
        Some(fragment.is_last && !self.parsed_command().end()?.1)
    }

    /// What kind of message it is, such as `C-STORE-RQ`.
    #[must_use]
    pub fn name(&self) -> Option<&'static str> {
        self.parsed_command().end()?.0.name()
    }

    #[must_use]
    pub fn status(&self) -> Option<u16> {
        Some(u16::from_le_bytes(self.field(STATUS)?.try_into().ok()?))
    }

    /// Whether this response names no other message and no other instance than `request` does.
    #[must_use]
    pub fn may_answer(&self, request: &Self) -> bool {
        let id = self.field(RESPONDED_MESSAGE_ID);
        let [instance, requested] = [self, request].map(|it| uid(it.field(AFFECTED_SOP_INSTANCE)?));
        (id.is_none() || id == request.field(MESSAGE_ID))
            && (instance.is_none() || instance == requested)
    }

    /// The P-DATA-TF PDUs of the message, for a receiver with this maximum length (0: any).
    pub fn pdus(&self, pdu_bytes_max: u32) -> impl Iterator<Item = Vec<u8>> {
        let pdu_bytes = match pdu_bytes_max {
            0 => PDU_BYTES_MAX,
            limit => limit.min(PDU_BYTES_MAX),
        };
        // Fragments have an even length (PS3.8, E.2).
        let fragment_bytes = ((pdu_bytes as usize).saturating_sub(HEADER_BYTES) & !1).max(2);
        let parts = [(&self.command, 1), (&self.data_set, 0)];
        parts.into_iter().flat_map(move |(part, command_flag)| {
            let count = part.len().div_ceil(fragment_bytes);
            let fragments = part.chunks(fragment_bytes).zip(1..);
            fragments.map(move |(value, number)| {
                let control = command_flag | if number == count { 2 } else { 0 };
                let length = (value.len() as u32 + 2).to_be_bytes();
                pdu(
                    P_DATA,
                    &[&length[..], &[self.context, control], value].concat(),
                )
            })
        })
    }

    /// What precedes the data set of a C-STORE-RQ in a DICOM file (PS3.10, 7.1).
    #[must_use]
    pub fn file_header(&self, transfer_syntax: &str) -> Option<Vec<u8>> {
        let mut meta = b"\x02\0\x01\0OB\0\0\x02\0\0\0\0\x01".to_vec();
        for (element, value) in [
            (0x02, uid(self.field(AFFECTED_SOP_CLASS)?)?),
            (0x03, uid(self.field(AFFECTED_SOP_INSTANCE)?)?),
            (0x10, uid(transfer_syntax.as_bytes())?),
            (0x12, IMPLEMENTATION_CLASS_UID),
        ] {
            let length = value.len().next_multiple_of(2);
            meta.extend([2, 0, element, 0, b'U', b'I', length as u8, 0]);
            meta.extend(value.bytes().chain([0]).take(length));
        }
        let length = (meta.len() as u32).to_le_bytes();
        Some([&[0; 128][..], b"DICM\x02\0\0\0UL\x04\0", &length, &meta].concat())
    }

    fn parsed_command(&self) -> Command {
        let mut command = Command::default();
        command.take(&self.command);
        command
    }

    fn field(&self, element: u16) -> Option<&[u8]> {
        let mut elements = Elements::new(&self.command, Encoding::Implicit);
        elements.find(|it| it.tag == (0, element))?.value
    }
}

/// Whether a status says that the request was performed, with a warning (PS3.7, annex C).
#[must_use]
pub fn is_warning(status: u16) -> bool {
    matches!(status, 0x0001 | 0x0107 | 0x0116 | 0xb000..=0xbfff)
}

const AFFECTED_SOP_CLASS: u16 = 0x0002;
const MESSAGE_ID: u16 = 0x0110;
const RESPONDED_MESSAGE_ID: u16 = 0x0120;
const STATUS: u16 = 0x0900;
const AFFECTED_SOP_INSTANCE: u16 = 0x1000;

/// The longest PDU that is written.
const PDU_BYTES_MAX: u32 = 128 * 1024;

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testing::{element, store};

    #[test]
    fn a_response_that_names_another_request_is_not_its_answer() {
        let request = &DimseMessage::parse_all(&store(b"AB", 700)).unwrap()[0];
        for (command, expected) in [
            (element(RESPONDED_MESSAGE_ID, &[7, 0]), true),
            (element(RESPONDED_MESSAGE_ID, &[6, 0]), false),
            (element(AFFECTED_SOP_INSTANCE, b"2.25.1"), false),
        ] {
            let response = DimseMessage {
                command,
                ..DimseMessage::default()
            };
            assert_eq!(response.may_answer(request), expected);
        }
    }

    #[test]
    fn a_message_is_the_same_in_any_pdus() {
        let data_set: Vec<u8> = (0..=255).cycle().take(5_000).collect();
        let object = store(&data_set, 700);
        let parsed = DimseMessage::parse_all(&object).unwrap();
        assert!(parsed[0].data_set == data_set && parsed[0].name() == Some("C-STORE-RQ"));
        for limit in [0, 1, 101, 4_096] {
            let pdus: Vec<_> = parsed[0].pdus(limit).collect();
            let fits = |pdu: &Vec<u8>| limit < 8 || pdu.len() - HEADER_BYTES <= limit as usize;
            assert!(pdus.iter().all(fits), "{limit}");
            assert!(DimseMessage::parse_all(&pdus.concat()).as_ref() == Some(&parsed));
        }
        let within_pdu = &object[HEADER_BYTES..];
        assert!(DimseMessage::parse_all(within_pdu).as_ref() == Some(&parsed));
        for end in 0..object.len() {
            assert!(DimseMessage::parse_all(&object[..end]).is_none(), "{end}");
        }
    }
}
