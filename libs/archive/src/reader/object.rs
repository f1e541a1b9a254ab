//! What is known of an object without its key.

use std::collections::BTreeMap;
use std::fmt;

use common::time::parse_rfc3339;
use envelope::context::{EncryptionContext, reserved};
use envelope::id::{DataKeyId, FlowId, KeyVersion, ObjectId};
use envelope::limits::CHUNK_BYTES;
use envelope::object::{Prologue, SALT_AND_COMMITMENT_BYTES, SEALED_CHUNK_BYTES};
use envelope::segment::Fragment;

/// Which way the bytes of an object travelled.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Direction {
    /// From the device to the service.
    ToService,
    /// From the service to the device.
    ToDevice,
}

/// The labels of an object: a short name for each reserved name of its context.
const LABELS: [(&str, &str); 8] = [
    ("message", reserved::MESSAGE),
    ("status", reserved::STATUS),
    ("sending_application", reserved::SENDING_APPLICATION),
    ("calling_ae", reserved::CALLING_AE),
    ("called_ae", reserved::CALLED_AE),
    ("sop_class", reserved::SOP_CLASS),
    ("abstract_syntaxes", reserved::ABSTRACT_SYNTAXES),
    ("incarnations", reserved::INCARNATIONS),
];

/// Selects the archived objects to list.
#[derive(Clone, Debug, Default)]
pub struct Filter {
    /// Only those of this device.
    pub device: Option<String>,
}

/// An object of an archive. Everything but the length and `complete` is proven when it is opened.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ObjectInfo {
    /// The object's id.
    pub object_id: ObjectId,
    /// The device it came from or went to.
    pub device: String,
    /// The protocol of its route.
    pub protocol: String,
    /// Whether the object went from the device to the service or the other way.
    pub direction: Direction,
    /// The flow it is a part of.
    pub flow: FlowId,
    /// Where in its direction of the flow it begins.
    pub offset: u64,
    /// The length of the object's plaintext, in bytes.
    pub bytes: u64,
    /// When its first byte passed, RFC 3339 in UTC.
    pub time: String,
    /// The version of the device's key that wraps its data key now; `None` when the side-car does
    /// not have it.
    pub key_version: Option<KeyVersion>,
    /// The data key it is sealed under.
    pub data_key_id: DataKeyId,
    /// The labels that its gateway read from its bytes: `message`, `status`, `sending_application`,
    /// `calling_ae`, `called_ae`, `sop_class`, `abstract_syntaxes`, as far as the bytes have them.
    pub label: BTreeMap<&'static str, String>,
    /// Whether it is a whole message, or an opaque stretch that nothing cut short.
    pub complete: bool,
    /// Whether the gateway stopped before it sealed the object's end; the bytes before can be read.
    pub truncated: bool,
    /// The position of the object's record or first fragment.
    pub(super) position: EntryPosition,
    /// `None` for an object in fragments.
    pub(super) record: Option<RecordOrigin>,
}

/// What only an object that is a record has.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct RecordOrigin {
    /// Where its run's entry begins, in the same segment.
    pub(super) run_offset: u64,
    pub(super) at_ms: u64,
}

/// The position of an entry.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct EntryPosition {
    pub(super) sequence: u64,
    pub(super) offset: u64,
}

/// An object whose end was not seen yet.
#[derive(Clone, Debug)]
pub(super) struct UnfinishedObject {
    pub(super) info: ObjectInfo,
    /// Sealed bytes behind the object's header so far.
    pub(super) sealed_bytes: u64,
}

impl ObjectInfo {
    /// When its first byte passed, in milliseconds since 1970-01-01 UTC; 0 if that is unknown.
    #[must_use]
    pub fn time_ms(&self) -> u64 {
        match self.record {
            Some(record) => record.at_ms,
            None => parse_rfc3339(&self.time).unwrap_or(0),
        }
    }
}

impl Direction {
    /// The direction's name in contexts and in lists.
    #[must_use]
    pub fn as_str(self) -> &'static str {
        match self {
            Self::ToService => "to-service",
            Self::ToDevice => "to-device",
        }
    }

    fn parse(name: &str) -> Option<Self> {
        [Self::ToService, Self::ToDevice]
            .into_iter()
            .find(|direction| direction.as_str() == name)
    }
}

impl fmt::Display for Direction {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.as_str())
    }
}

impl UnfinishedObject {
    /// Reads the first fragment of an object, or its prologue alone; `None` when it is not one of
    /// an archive. In the segment the fragment has `length` object bytes.
    pub(super) fn parse(
        fragment: &Fragment<'_>,
        length: usize,
        position: EntryPosition,
    ) -> Option<Self> {
        let (prologue, used) = Prologue::parse(fragment.bytes).ok()??;
        let header_bytes = used + SALT_AND_COMMITMENT_BYTES;
        let sealed_bytes = length.checked_sub(header_bytes)? as u64;
        if prologue.object_id != fragment.object {
            return None;
        }
        let info = describe(&prologue, position)?;
        Some(Self { info, sealed_bytes })
    }

    /// The object as the unclean stop of its gateway left it: its whole chunks can be read.
    pub(super) fn truncated(mut self) -> ObjectInfo {
        self.info.bytes = self.sealed_bytes / SEALED_CHUNK_BYTES as u64 * CHUNK_BYTES as u64;
        self.info.truncated = true;
        self.info
    }
}

/// Reads an archived object's context.
fn describe(prologue: &Prologue, position: EntryPosition) -> Option<ObjectInfo> {
    let context = &prologue.context;
    Some(ObjectInfo {
        flow: context.get(reserved::FLOW)?.parse().ok()?,
        offset: context.get(reserved::OFFSET)?.parse().ok()?,
        time: context.get(reserved::TIME)?.to_owned(),
        ..describe_shared(prologue.object_id, prologue.data_key_id, context, position)?
    })
}

/// Reads what the contexts of objects and of runs have in common: all but flow, offset and time.
pub(super) fn describe_shared(
    object_id: ObjectId,
    data_key_id: DataKeyId,
    context: &EncryptionContext,
    position: EntryPosition,
) -> Option<ObjectInfo> {
    let (device, protocol, direction) = route_of(context)?;

    // Among so few names, most of which differ in length, this is faster than a search for each.
    let mut label = BTreeMap::new();
    for (key, value) in context.iter() {
        if let Some((name, _)) = LABELS.iter().find(|it| it.1 == key) {
            label.insert(*name, value.to_owned());
        }
    }

    Some(ObjectInfo {
        object_id,
        device: device.to_owned(),
        protocol: protocol.to_owned(),
        direction,
        flow: FlowId::from_bytes([0; 16]),
        offset: 0,
        bytes: 0,
        time: String::new(),
        key_version: None,
        data_key_id,
        label,
        complete: false,
        truncated: false,
        position,
        record: None,
    })
}

/// Device, protocol and direction, which every context in an archive has.
pub(super) fn route_of(context: &EncryptionContext) -> Option<(&str, &str, Direction)> {
    let device = context.get(reserved::DEVICE)?;
    let protocol = context.get(reserved::PROTOCOL)?;
    let direction = Direction::parse(context.get(reserved::DIRECTION)?)?;
    Some((device, protocol, direction))
}
