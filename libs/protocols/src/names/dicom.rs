//! The titles and the implementation in an A-ASSOCIATE (PS3.8, 9.3.2; PS3.7, D.3.3.2), whether
//! it has a passcode, and the equipment of each C-STORE.

use std::borrow::Cow;

use super::disclosure::{Disclosure, Grammar, NameKind, PasswordMechanism, report, text};
use super::equipment::Equipment;
use crate::cursor::Step;
use crate::dicom::headers::{
    A_ASSOCIATE_AC, A_ASSOCIATE_RQ, FragmentHeader, HEADER_BYTES, P_DATA, PduHeader,
};
use crate::dicom::{Command, uid};

/// The upper layer of one direction.
#[derive(Default)]
pub(super) struct Dicom {
    is_associated: bool,
    /// Bytes of the current P-DATA-TF that are still to come.
    data_left: u32,
    /// The command set whose fragments are coming.
    command: Command,
    /// The data set of a C-STORE whose attributes are coming.
    stored: Option<Stored>,
}

struct Stored {
    context: u8,
    equipment: Equipment,
    /// Bytes of its current fragment that are still to come.
    fragment_left: usize,
    is_last_fragment: bool,
}

impl Grammar for Dicom {
    fn step(&mut self, bytes: &[u8], found: &mut dyn FnMut(Disclosure<'_>)) -> Step {
        if let Some(stored) = self
            .stored
            .as_mut()
            .filter(|stored| stored.fragment_left > 0)
        {
            let left = stored.fragment_left;
            let used = left.min(bytes.len());
            stored.equipment.take(&bytes[..used]);
            stored.fragment_left -= used;
            if stored.equipment.is_complete() || (stored.is_last_fragment && used == left) {
                self.end(found);
                return Step::pass(left);
            }
            return Step::pass(used);
        }
        let Some((header, rest)) = bytes.split_first_chunk() else {
            return Step::Short;
        };
        let step = match self.data_left {
            0 => self.pdu(*header, rest, found),
            _ => self.fragment(*header, rest, found),
        };
        step.unwrap_or_else(|| {
            self.end(found);
            Step::End
        })
    }

    fn end(&mut self, found: &mut dyn FnMut(Disclosure<'_>)) {
        if let Some(stored) = self.stored.take() {
            stored.equipment.report(found);
        }
    }
}

impl Dicom {
    fn pdu(
        &mut self,
        header: [u8; HEADER_BYTES],
        rest: &[u8],
        found: &mut dyn FnMut(Disclosure<'_>),
    ) -> Option<Step> {
        let PduHeader { kind, length } = PduHeader::parse(header)?;
        match (kind, self.is_associated) {
            (A_ASSOCIATE_RQ | A_ASSOCIATE_AC, false) => {
                let Some(body) = rest.get(..length as usize) else {
                    return Some(Step::Short);
                };
                describe(kind == A_ASSOCIATE_RQ, body, found)?;
                self.is_associated = true;
                Some(Step::pass(HEADER_BYTES + body.len()))
            }
            (P_DATA, true) => {
                self.data_left = length;
                Some(Step::pass(HEADER_BYTES))
            }
            _ => None,
        }
    }

    fn fragment(
        &mut self,
        header: [u8; HEADER_BYTES],
        rest: &[u8],
        found: &mut dyn FnMut(Disclosure<'_>),
    ) -> Option<Step> {
        let fragment = FragmentHeader::parse(header)?;
        let whole = fragment.length.checked_add(HEADER_BYTES as u32)?;
        let data_left = self.data_left.checked_sub(whole)?;
        if fragment.is_command {
            let Some(body) = rest.get(..fragment.length as usize) else {
                return Some(Step::Short);
            };
            self.command.take(body);
        }
        if fragment.is_command && fragment.is_last {
            self.end(found);
            let (info, has_data_set) = std::mem::take(&mut self.command).end()?;
            self.stored = (has_data_set && info.name() == Some("C-STORE-RQ")).then(|| Stored {
                context: fragment.context,
                equipment: Equipment::default(),
                fragment_left: 0,
                is_last_fragment: false,
            });
        }
        self.data_left = data_left;
        if let Some(stored) = &mut self.stored
            && !fragment.is_command
            && fragment.context == stored.context
        {
            stored.fragment_left = fragment.length as usize;
            stored.is_last_fragment = fragment.is_last;
            return Some(Step::pass(HEADER_BYTES));
        }
        Some(Step::Pass(whole.into()))
    }
}

/// `None` when it is no association: its titles could be anything then.
fn describe(is_request: bool, body: &[u8], found: &mut dyn FnMut(Disclosure<'_>)) -> Option<()> {
    let (fixed, variable) = body.split_at_checked(FIXED_BYTES)?;
    item(variable, APPLICATION_CONTEXT).and_then(uid)?;
    let called = padded(&fixed[4..20]);
    let calling = padded(&fixed[20..36]);
    let (own, called) = if is_request {
        (calling, called)
    } else {
        (called, None)
    };
    let user = item(variable, USER_INFORMATION).unwrap_or_default();
    let class = item(user, IMPLEMENTATION_CLASS).and_then(uid);
    let version = item(user, IMPLEMENTATION_VERSION).and_then(padded);
    let names = [
        (NameKind::DicomAeTitle, own),
        (NameKind::DicomCalledAeTitle, called),
        (NameKind::DicomImplementationUid, class.map(Cow::Borrowed)),
        (NameKind::DicomImplementationVersion, version),
    ];
    report(names, found);
    if is_request && item(user, USER_IDENTITY).is_some_and(has_passcode) {
        found(Disclosure::Password(PasswordMechanism::Dicom));
    }
    Some(())
}

/// Type, whether an answer is requested, and two fields with their lengths (PS3.7, D.3.3.7.1).
fn has_passcode(identity: &[u8]) -> bool {
    let [NAME_AND_PASSCODE, _, high, low, fields @ ..] = identity else {
        return false;
    };
    let passcode = fields.get(usize::from(u16::from_be_bytes([*high, *low])) + 2..);
    passcode.is_some_and(|passcode| !passcode.is_empty())
}

/// The value of the first item of this type.
fn item(mut items: &[u8], kind: u8) -> Option<&[u8]> {
    loop {
        let ([found, _, length @ ..], rest) = items.split_first_chunk::<4>()?;
        let (value, rest) = rest.split_at_checked(u16::from_be_bytes(*length).into())?;
        if *found == kind {
            return Some(value);
        }
        items = rest;
    }
}

fn padded(bytes: &[u8]) -> Option<Cow<'_, str>> {
    let last = bytes.iter().rposition(|byte| !matches!(byte, 0 | b' '))?;
    text(&bytes[..=last])
}

/// Version, reserved, called title, calling title, reserved.
const FIXED_BYTES: usize = 68;
const APPLICATION_CONTEXT: u8 = 0x10;
const USER_INFORMATION: u8 = 0x50;
const IMPLEMENTATION_CLASS: u8 = 0x52;
const IMPLEMENTATION_VERSION: u8 = 0x55;
const USER_IDENTITY: u8 = 0x58;
const NAME_AND_PASSCODE: u8 = 2;
