//! What the operations of one request share.

use common::kmip::ObjectId;

use crate::failure::{Refusal, ResultReason};
use crate::fields::Fields;
use crate::message::Version;
use crate::session::Session;
use crate::ttlv::{Field, Item};

pub(crate) struct Context<'a> {
    pub(crate) session: &'a Session,
    pub(crate) version: Version,
    pub(crate) placeholder: Placeholder,
}

/// The ID Placeholder: the object that operations without an identifier are about.
#[derive(Clone, Copy)]
pub(crate) enum Placeholder {
    /// Also after an operation that would have set it has failed.
    Unset,
    Object(ObjectId),
    NothingLocated,
    SeveralLocated,
}

impl Context<'_> {
    /// The identifier of the object that a payload is about.
    pub(super) fn id(&self, payload: Fields<'_>) -> Result<String, Refusal> {
        if let Some(id) = payload.optional::<&str>(Field::UniqueIdentifier)? {
            return Ok(id.to_owned());
        }

        Err(match self.placeholder {
            Placeholder::Object(id) => return Ok(id.to_string()),
            Placeholder::NothingLocated => {
                ResultReason::ItemNotFound.because("Locate has found no object")
            }
            Placeholder::SeveralLocated => ResultReason::MissingData
                .because("Locate has found several objects; name one by its Unique Identifier"),
            Placeholder::Unset => ResultReason::MissingData.because("Unique Identifier is missing"),
        })
    }
}

pub(super) fn id_item(id: ObjectId) -> Item {
    Item::text(Field::UniqueIdentifier, id.to_string())
}
