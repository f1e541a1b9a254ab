//! Reads a command set (PS3.7, 6.3) as it arrives: elements of group 0, implicit VR, little endian.
//! The result is the kind of message, its SOP class, and whether a data set follows.

use envelope::context::reserved;

use crate::labels::MessageLabels;

/// Longest UID (PS3.5, 9.1).
pub(super) const UID_BYTES_MAX: usize = 64;

/// Group, element, length.
const HEAD_BYTES: usize = 8;
/// The command field is one of these.
const COMMAND_FIELD: u16 = 0x0100;
const DATA_SET_TYPE: u16 = 0x0800;
const STATUS: u16 = 0x0900;
const AFFECTED_SOP_CLASS: u16 = 0x0002;
const REQUESTED_SOP_CLASS: u16 = 0x0003;
const NO_DATA_SET: u16 = 0x0101;

#[derive(Debug, Default)]
pub(crate) struct Command {
    head: [u8; HEAD_BYTES],
    have: usize,
    element: Option<u16>,
    /// It has an element for a SOP class, valid or not.
    names_class: bool,
    /// Bytes of the element's value that are still to come.
    left: u32,
    /// The value of an element that is used.
    value: Vec<u8>,
    info: CommandInfo,
    data_set: Option<u16>,
    broken: bool,
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct CommandInfo {
    field: Option<u16>,
    /// Of a response.
    pub(crate) status: Option<u16>,
    /// The SOP class that it is about.
    pub(crate) class: Option<String>,
    /// Its elements are not in order, or name two SOP classes: others could read it differently.
    pub(crate) is_ambiguous: bool,
}

impl Command {
    /// Takes the next bytes of the command set.
    pub(crate) fn take(&mut self, mut bytes: &[u8]) {
        while !bytes.is_empty() && !self.broken {
            let used = if self.left > 0 {
                self.value(bytes)
            } else {
                self.head(bytes)
            };
            bytes = &bytes[used..];
        }
    }

    /// Returns the content, and whether a data set follows; `None` when it was not a whole command
    /// set.
    pub(crate) fn end(self) -> Option<(CommandInfo, bool)> {
        let whole = !self.broken && self.have == 0 && self.left == 0;
        let data_set = self.data_set.filter(|_| whole)?;
        self.info.field?;
        Some((self.info, data_set != NO_DATA_SET))
    }

    fn head(&mut self, bytes: &[u8]) -> usize {
        let used = bytes.len().min(HEAD_BYTES - self.have);
        self.head[self.have..self.have + used].copy_from_slice(&bytes[..used]);
        self.have += used;
        if self.have == HEAD_BYTES {
            self.have = 0;
            let [g0, g1, e0, e1, length @ ..] = self.head;
            self.broken = u16::from_le_bytes([g0, g1]) != 0;
            let element = u16::from_le_bytes([e0, e1]);
            let before = self.element.replace(element);
            self.info.is_ambiguous |= before >= Some(element);
            if matches!(element, AFFECTED_SOP_CLASS | REQUESTED_SOP_CLASS) {
                self.info.is_ambiguous |= std::mem::replace(&mut self.names_class, true);
            }
            self.left = u32::from_le_bytes(length);
            self.value.clear();
        }
        used
    }

    fn value(&mut self, bytes: &[u8]) -> usize {
        let used = bytes.len().min(self.left as usize);
        self.left -= used as u32;
        let capacity = UID_BYTES_MAX + 1 - self.value.len();
        self.value.extend_from_slice(&bytes[..used.min(capacity)]);
        if self.left == 0 {
            self.end_element();
        }
        used
    }

    fn end_element(&mut self) {
        let number = || Some(u16::from_le_bytes(self.value.as_slice().try_into().ok()?));
        match self.element {
            Some(COMMAND_FIELD) => self.info.field = number(),
            Some(STATUS) => self.info.status = number(),
            Some(DATA_SET_TYPE) => self.data_set = number(),
            Some(AFFECTED_SOP_CLASS | REQUESTED_SOP_CLASS) => {
                self.info.class = uid(&self.value).map(str::to_owned);
            }
            _ => {}
        }
    }
}

impl CommandInfo {
    pub(crate) fn name(&self) -> Option<&'static str> {
        self.field.and_then(name_of)
    }

    /// Adds kind and SOP class to a label.
    pub(super) fn describe(&self, label: &mut MessageLabels) {
        if let Some(name) = self.name() {
            label.set(reserved::MESSAGE, name);
        }
        if let Some(class) = &self.class {
            label.set(reserved::SOP_CLASS, class.as_str());
        }
    }
}

/// A UID without its padding, when it is one.
pub(crate) fn uid(bytes: &[u8]) -> Option<&str> {
    let text = std::str::from_utf8(bytes)
        .ok()?
        .trim_end_matches(['\0', ' ']);
    let clean = text
        .bytes()
        .all(|byte| byte.is_ascii_digit() || byte == b'.');
    (clean && (1..=UID_BYTES_MAX).contains(&text.len())).then_some(text)
}

/// The messages of DIMSE (PS3.7, annex E.1).
fn name_of(field: u16) -> Option<&'static str> {
    Some(match field {
        0x0001 => "C-STORE-RQ",
        0x8001 => "C-STORE-RSP",
        0x0010 => "C-GET-RQ",
        0x8010 => "C-GET-RSP",
        0x0020 => "C-FIND-RQ",
        0x8020 => "C-FIND-RSP",
        0x0021 => "C-MOVE-RQ",
        0x8021 => "C-MOVE-RSP",
        0x0030 => "C-ECHO-RQ",
        0x8030 => "C-ECHO-RSP",
        0x0fff => "C-CANCEL-RQ",
        0x0100 => "N-EVENT-REPORT-RQ",
        0x8100 => "N-EVENT-REPORT-RSP",
        0x0110 => "N-GET-RQ",
        0x8110 => "N-GET-RSP",
        0x0120 => "N-SET-RQ",
        0x8120 => "N-SET-RSP",
        0x0130 => "N-ACTION-RQ",
        0x8130 => "N-ACTION-RSP",
        0x0140 => "N-CREATE-RQ",
        0x8140 => "N-CREATE-RSP",
        0x0150 => "N-DELETE-RQ",
        0x8150 => "N-DELETE-RSP",
        _ => return None,
    })
}
