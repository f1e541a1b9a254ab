//! Whole A-ASSOCIATE PDUs (PS3.8, 9.3.2 and 9.3.3), read and written: for people, and for a replay.

use super::command::uid;
use super::headers::{A_ABORT, A_ASSOCIATE_AC, A_ASSOCIATE_RQ, A_RELEASE_RQ, HEADER_BYTES, pdu};

/// An A-ASSOCIATE-RQ or -AC, without the identity of a user, which may have a password.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Association {
    /// The title of the acceptor, without padding.
    pub called: Vec<u8>,
    /// The title of the requestor.
    pub calling: Vec<u8>,
    pub contexts: Vec<PresentationContext>,
    /// The longest P-DATA-TF that its sender receives; 0: any.
    pub pdu_bytes_max: u32,
}

/// A presentation context as it is proposed or answered.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct PresentationContext {
    /// An odd number.
    pub id: u8,
    /// Of an answer: 0 when it is accepted.
    pub result: u8,
    /// Of a proposal: the SOP class.
    pub abstract_syntax: String,
    /// Those that are proposed, or the one that is accepted.
    pub transfer_syntaxes: Vec<String>,
}

impl Association {
    /// Reads a PDU; `None` when it is no whole A-ASSOCIATE-RQ or -AC.
    #[must_use]
    pub fn parse(pdu: &[u8]) -> Option<Self> {
        let (header, body) = pdu.split_at_checked(HEADER_BYTES)?;
        let (fixed, rest) = body.split_at_checked(FIXED_BYTES)?;
        if ![A_ASSOCIATE_RQ, A_ASSOCIATE_AC].contains(&header[0]) {
            return None;
        }
        let mut association = Self {
            called: fixed[4..20].trim_ascii_end().to_vec(),
            calling: fixed[20..36].trim_ascii_end().to_vec(),
            ..Self::default()
        };
        for (kind, value) in items(rest)? {
            if [PROPOSED_CONTEXT, ANSWERED_CONTEXT].contains(&kind) {
                let context = PresentationContext::parse(kind, value)?;
                association.contexts.push(context);
            } else if kind == USER_INFORMATION {
                let found = items(value)?.into_iter().find(|it| it.0 == MAXIMUM_LENGTH);
                let bytes = found.and_then(|(_, value)| value.try_into().ok());
                association.pdu_bytes_max = bytes.map_or(0, u32::from_be_bytes);
            }
        }
        Some(association)
    }

    /// The transfer syntax with which this answer accepts context `id`.
    #[must_use]
    pub fn accepted(&self, id: u8) -> Option<&str> {
        let mut contexts = self.contexts.iter();
        let context = contexts.find(|it| it.id == id && it.result == 0)?;
        context.transfer_syntaxes.first().map(String::as_str)
    }

    /// What this request and its `answer` agreed on: each context with its one transfer syntax.
    #[must_use]
    pub fn agreed(mut self, answer: &Self) -> Self {
        self.contexts.retain_mut(|context| {
            let accepted = answer.accepted(context.id);
            context.transfer_syntaxes = accepted.into_iter().map(str::to_owned).collect();
            accepted.is_some() && !context.abstract_syntax.is_empty()
        });
        self
    }

    /// Writes it as an A-ASSOCIATE-RQ. Titles are cut to their 16 bytes.
    #[must_use]
    pub fn request(&self) -> Vec<u8> {
        let mut body = vec![0, 1, 0, 0];
        for title in [&self.called, &self.calling] {
            body.extend(title.iter().copied().chain([b' '; 16]).take(16));
        }
        body.resize(FIXED_BYTES, 0);
        body.extend(item(APPLICATION_CONTEXT, b"1.2.840.10008.3.1.1.1"));
        for context in &self.contexts {
            let mut value = vec![context.id, 0, 0, 0];
            value.extend(item(ABSTRACT_SYNTAX, context.abstract_syntax.as_bytes()));
            for syntax in &context.transfer_syntaxes {
                value.extend(item(TRANSFER_SYNTAX, syntax.as_bytes()));
            }
            body.extend(item(PROPOSED_CONTEXT, &value));
        }
        let user = [
            item(MAXIMUM_LENGTH, &self.pdu_bytes_max.to_be_bytes()),
            item(IMPLEMENTATION_CLASS, IMPLEMENTATION_CLASS_UID.as_bytes()),
        ];
        body.extend(item(USER_INFORMATION, &user.concat()));
        pdu(A_ASSOCIATE_RQ, &body)
    }
}

impl PresentationContext {
    fn parse(kind: u8, value: &[u8]) -> Option<Self> {
        let (&[id, _, result, _], rest) = value.split_first_chunk()?;
        let mut context = Self {
            id,
            // In a proposal the byte is reserved, and DCMTK sends 255.
            result: if kind == ANSWERED_CONTEXT { result } else { 0 },
            ..Self::default()
        };
        for (kind, value) in items(rest)? {
            match (kind, uid(value)) {
                (ABSTRACT_SYNTAX, Some(uid)) => uid.clone_into(&mut context.abstract_syntax),
                (TRANSFER_SYNTAX, Some(uid)) => context.transfer_syntaxes.push(uid.to_owned()),
                _ => {}
            }
        }
        Some(context)
    }
}

pub const RELEASE_REQUEST: [u8; 10] = [A_RELEASE_RQ, 0, 0, 0, 0, 4, 0, 0, 0, 0];

/// An A-ABORT of the service user.
pub const ABORT: [u8; 10] = [A_ABORT, 0, 0, 0, 0, 4, 0, 0, 0, 0];

/// Ward's implementation class UID, derived from a UUID (PS3.5, B.2).
pub(super) const IMPLEMENTATION_CLASS_UID: &str = "2.25.117998755225082232800767032081496524771";

fn items(mut bytes: &[u8]) -> Option<Vec<(u8, &[u8])>> {
    let mut items = Vec::new();
    while !bytes.is_empty() {
        let (&[kind, _, high, low], rest) = bytes.split_first_chunk()?;
        let (value, rest) = rest.split_at_checked(u16::from_be_bytes([high, low]).into())?;
        items.push((kind, value));
        bytes = rest;
    }
    Some(items)
}

fn item(kind: u8, value: &[u8]) -> Vec<u8> {
    let length = u16::try_from(value.len()).unwrap_or(u16::MAX);
    [&[kind, 0], &length.to_be_bytes(), &value[..length.into()]].concat()
}

/// Version, reserved, called title, calling title, reserved.
const FIXED_BYTES: usize = 68;

const APPLICATION_CONTEXT: u8 = 0x10;
const PROPOSED_CONTEXT: u8 = 0x20;
const ANSWERED_CONTEXT: u8 = 0x21;
const ABSTRACT_SYNTAX: u8 = 0x30;
const TRANSFER_SYNTAX: u8 = 0x40;
const USER_INFORMATION: u8 = 0x50;
const MAXIMUM_LENGTH: u8 = 0x51;
const IMPLEMENTATION_CLASS: u8 = 0x52;

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testing::associate;

    #[test]
    fn a_request_has_what_was_agreed_and_no_password() {
        let request = Association::parse(&associate(1, 3)).unwrap();
        let mut answer = Association::parse(&associate(2, 3)).unwrap();
        answer.contexts[1].result = 3;
        let agreed = request.agreed(&answer);
        let ids: Vec<_> = agreed.contexts.iter().map(|it| it.id).collect();
        assert_eq!((&*agreed.calling, ids), (&b"CT-1"[..], vec![1, 5]));
        let written = agreed.request();
        assert!(!written.windows(6).any(|bytes| bytes == b"secret"));
        assert_eq!(Association::parse(&written), Some(agreed));
        assert_eq!(Association::parse(&written[..written.len() - 1]), None);
    }
}
