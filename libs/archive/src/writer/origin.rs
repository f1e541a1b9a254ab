//! Where a message comes from, and the encryption contexts that say so.

use std::fmt::{self, Display};
use std::rc::Rc;

use envelope::FormatError;
use envelope::context::{EncryptionContext, reserved};
use envelope::id::ObjectId;
use envelope::object::Prologue;
use envelope::segment::SideCarKey;
use jiff::Timestamp;
use protocols::labels::MessageLabels;

use crate::tap::{Direction, FlowInfo};

/// The first byte of a message.
pub(super) struct Origin {
    pub(super) info: Rc<FlowInfo>,
    pub(super) direction: Direction,
    pub(super) offset: u64,
    pub(super) at_ms: u64,
}

impl Origin {
    /// Checks that every message of this direction can be sealed under a data key. Its context
    /// must name it, and leave space for the pairs of an object.
    pub(super) fn check_key(&self, key: &SideCarKey) -> Result<(), FormatError> {
        let longest = Self {
            info: Rc::clone(&self.info),
            offset: u64::MAX,
            ..*self
        };
        let prologue = Prologue {
            object_id: ObjectId::from_bytes([0; 16]),
            data_key_id: key.data_key_id,
            context: longest.object_context(key, &MessageLabels::default())?,
        };
        prologue.check_data_key()
    }

    pub(super) fn run_context(
        &self,
        key: &SideCarKey,
        labels: &MessageLabels,
    ) -> Result<EncryptionContext, FormatError> {
        let mut context = self.common_context(key)?;
        add_labels(&mut context, labels);
        Ok(context)
    }

    pub(super) fn object_context(
        &self,
        key: &SideCarKey,
        labels: &MessageLabels,
    ) -> Result<EncryptionContext, FormatError> {
        let mut context = self.common_context(key)?;
        context.write_reserved(reserved::FLOW, &self.info.flow)?;
        context.write_reserved(reserved::OFFSET, &self.offset)?;
        context.write_reserved(reserved::TIME, &rfc3339(self.at_ms))?;
        add_labels(&mut context, labels);
        Ok(context)
    }

    fn common_context(&self, key: &SideCarKey) -> Result<EncryptionContext, FormatError> {
        let mut context = key.context.clone();
        context.write_reserved(reserved::DIRECTION, &name_of(self.direction))?;
        context.write_reserved(reserved::PROTOCOL, &self.info.protocol.as_str())?;
        if let Some(incarnations) = &self.info.incarnations {
            context.write_reserved(reserved::INCARNATIONS, incarnations)?;
        }
        Ok(context)
    }
}

/// The direction's name in a context.
pub(super) fn name_of(direction: Direction) -> &'static str {
    match direction {
        Direction::ToService => "to-service",
        Direction::ToDevice => "to-device",
    }
}

/// The index of a direction in the pairs of the segment format.
pub(super) fn index(direction: Direction) -> usize {
    match direction {
        Direction::ToService => 0,
        Direction::ToDevice => 1,
    }
}

fn add_labels(context: &mut EncryptionContext, labels: &MessageLabels) {
    for (name, value) in labels.pairs() {
        // The message does without pairs that do not fit.
        if let Err(error) = context.write_reserved(name, &value) {
            tracing::debug!(%error, name, "a label does not fit into its object");
        }
    }
}

/// Writes a time as RFC 3339 in UTC with milliseconds.
fn rfc3339(at_ms: u64) -> impl Display {
    let time = common::time::timestamp(at_ms).unwrap_or(Timestamp::MAX);
    fmt::from_fn(move |out| write!(out, "{time:.3}"))
}

/// Why neither a context nor a sealer is refused after [`Origin::check_key`].
pub(super) const KEY_IS_CHECKED: &str = "the data key was checked before the message began";
