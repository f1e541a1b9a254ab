//! Get. It returns an object in every state, since old data needs its old keys.

use super::context::{Context, id_item};
use crate::failure::Failure;
use crate::fields::Fields;
use crate::object::object_type;
use crate::session::Calls;
use crate::ttlv::{Field, Item};

pub(super) async fn get(
    context: &Context<'_>,
    calls: &Calls<'_>,
    payload: Fields<'_>,
) -> Result<Vec<Item>, Failure> {
    // No object is wrapped, so both values of Key Wrap Type mean the same. None is compressed.
    let payload = payload.only(&[
        Field::UniqueIdentifier,
        Field::KeyFormatType,
        Field::KeyWrapType,
        Field::KeyCompressionType,
    ])?;
    let format = payload.optional(Field::KeyFormatType)?;

    let opened = calls.open(&context.id(payload)?).await?;
    let object = opened.object;
    let managed = opened.managed.into_format(format)?;
    if opened.records_use {
        calls.record_use(object.id).await;
    }

    let kind = Item::enumeration(Field::ObjectType, object_type(object.kind));
    Ok(vec![kind, id_item(object.id), managed])
}
