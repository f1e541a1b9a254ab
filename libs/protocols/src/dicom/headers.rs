//! The headers of the upper layer: of a PDU, and of each fragment in a P-DATA-TF (PS3.8, 9.3). Both
//! have six bytes.

/// Of a PDU: type, reserved, length. Of a fragment: length, context, control.
pub(crate) const HEADER_BYTES: usize = 6;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct PduHeader {
    pub(crate) kind: u8,
    /// The bytes that follow.
    pub(crate) length: u32,
}

/// The header of a fragment, which is a presentation data value.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct FragmentHeader {
    /// The presentation context.
    pub(crate) context: u8,
    /// Whether it is of a command set, not of a data set.
    pub(crate) is_command: bool,
    /// Whether it is the last of its command set or data set.
    pub(crate) is_last: bool,
    /// The bytes that follow.
    pub(crate) length: u32,
}

impl PduHeader {
    /// Reads a header; `None` where PDUs of its type cannot have this length.
    pub(crate) fn parse(bytes: [u8; HEADER_BYTES]) -> Option<Self> {
        let [kind, _reserved, length @ ..] = bytes;
        let length = u32::from_be_bytes(length);
        let header = Self { kind, length };
        lengths(kind).contains(&length).then_some(header)
    }

    /// Whether it controls the association and is as short as most of those PDUs.
    pub(super) fn is_control(self) -> bool {
        self.length == CONTROL_BYTES
    }
}

impl FragmentHeader {
    /// Reads a header; `None` where its length does not count context and control, which it must.
    pub(crate) fn parse(bytes: [u8; HEADER_BYTES]) -> Option<Self> {
        let [length @ .., context, control] = bytes;
        Some(Self {
            context,
            is_command: control & 1 != 0,
            is_last: control & 2 != 0,
            length: u32::from_be_bytes(length).checked_sub(2)?,
        })
    }
}

/// Puts the header before a PDU's body, which is shorter than 4 GiB.
pub(super) fn pdu(kind: u8, body: &[u8]) -> Vec<u8> {
    [&[kind, 0], &(body.len() as u32).to_be_bytes()[..], body].concat()
}

/// The PDU types (PS3.8, 9.3.1).
pub(crate) const A_ASSOCIATE_RQ: u8 = 1;
pub(crate) const A_ASSOCIATE_AC: u8 = 2;
pub(crate) const A_ASSOCIATE_RJ: u8 = 3;
pub(crate) const P_DATA: u8 = 4;
pub(crate) const A_RELEASE_RQ: u8 = 5;
pub(crate) const A_RELEASE_RP: u8 = 6;
pub(crate) const A_ABORT: u8 = 7;

pub(super) fn name_of(kind: u8) -> Option<&'static str> {
    Some(match kind {
        A_ASSOCIATE_RQ => "A-ASSOCIATE-RQ",
        A_ASSOCIATE_AC => "A-ASSOCIATE-AC",
        A_ASSOCIATE_RJ => "A-ASSOCIATE-RJ",
        P_DATA => "P-DATA-TF",
        A_RELEASE_RQ => "A-RELEASE-RQ",
        A_RELEASE_RP => "A-RELEASE-RP",
        A_ABORT => "A-ABORT",
        _ => return None,
    })
}

/// The lengths that a PDU of this type can have. Peers agree on how long a P-DATA-TF may be, or on
/// no limit (PS3.8, D.1): then a whole image is one.
fn lengths(kind: u8) -> std::ops::RangeInclusive<u32> {
    match kind {
        A_ASSOCIATE_RQ | A_ASSOCIATE_AC => ASSOCIATE_BYTES_MIN..=ASSOCIATE_BYTES_MAX,
        P_DATA => HEADER_BYTES as u32..=u32::MAX,
        _ => CONTROL_BYTES..=CONTROL_BYTES,
    }
}

/// Longest A-ASSOCIATE PDU; real ones have a few kilobytes.
const ASSOCIATE_BYTES_MAX: u32 = 1024 * 1024;
/// The shortest one: version, titles, reserved bytes.
const ASSOCIATE_BYTES_MIN: u32 = 68;
/// The others that control the association have exactly so many bytes.
const CONTROL_BYTES: u32 = 4;
