//! Locate: turns attributes into conditions on bytes, which a node compares.

use common::kmip::{NAME, ObjectState};
use kms_client::kmip::{KmipComparison, KmipFilter, KmipState, LocateKmipObjectsRequest};

use super::context::{Context, Placeholder, id_item};
use crate::attribute_rules::{Rule, STATE, UNIQUE_IDENTIFIER, USAGE_MASK, Writer, name_text};
use crate::failure::{Failure, Refusal, ResultReason, unsupported};
use crate::fields::Fields;
use crate::object::{Attribute, encode_value, state_number};
use crate::session::{Calls, normal_id};
use crate::ttlv::{Field, Item, Value};

pub(super) async fn locate(
    context: &mut Context<'_>,
    calls: &Calls<'_>,
    payload: Fields<'_>,
) -> Result<Vec<Item>, Failure> {
    context.placeholder = Placeholder::Unset;
    let (ids, total) = calls.locate(request(payload)?).await?;

    context.placeholder = match ids.as_slice() {
        [] => Placeholder::NothingLocated,
        [only] => Placeholder::Object(*only),
        [_, _, ..] => Placeholder::SeveralLocated,
    };

    // Only a client that reads in pages needs the total, and older ones do not know the field.
    let total = i32::try_from(total).unwrap_or(i32::MAX);
    let is_paged = payload.items(Field::OffsetItems).next().is_some();
    let total = is_paged.then(|| Item::integer(Field::LocatedItems, total));
    Ok(total
        .into_iter()
        .chain(ids.into_iter().map(id_item))
        .collect())
}

fn request(payload: Fields<'_>) -> Result<LocateKmipObjectsRequest, Refusal> {
    let payload = payload.only(&[
        Field::MaximumItems,
        Field::OffsetItems,
        Field::StorageStatusMask,
        Field::Attribute,
    ])?;
    let mut request = LocateKmipObjectsRequest {
        offset: count(payload, Field::OffsetItems)?,
        limit: count(payload, Field::MaximumItems)?,
        ..LocateKmipObjectsRequest::default()
    };

    let storage = count(payload, Field::StorageStatusMask)?;
    if storage != 0 && storage & ON_LINE == 0 {
        request.ids.push(NO_ID.to_owned());
    }

    for fields in payload.all(Field::Attribute)? {
        add_condition(&mut request, Attribute::read(fields)?)?;
    }
    Ok(request)
}

/// A value of the wrong type is refused: an empty list would say that there is no such key.
fn add_condition(
    request: &mut LocateKmipObjectsRequest,
    attribute: Attribute,
) -> Result<(), Refusal> {
    let Attribute { name, value, .. } = attribute;
    let rule = Rule::of(&name);
    rule.check_value(&name, &value)?;

    match (name.as_str(), value) {
        (NAME, value) => request.names.extend(name_text(&value).map(str::to_owned)),
        (UNIQUE_IDENTIFIER, Value::TextString(id)) => request.ids.push(normal_id(&id)),
        (STATE, Value::Enumeration(number)) => {
            match STATES.into_iter().find(|it| state_number(*it) == number) {
                Some(state) => request.states.push(KmipState::from(state).into()),
                None => request.ids.push(NO_ID.to_owned()),
            }
        }
        (_, _) if rule.writer == Writer::Computed => {
            return Err(unsupported(format_args!("Locate by the attribute {name}")));
        }
        (_, value) => add_filter(&mut request.filters, &name, value),
    }
    Ok(())
}

fn add_filter(filters: &mut Vec<KmipFilter>, name: &str, value: Value) {
    // Two instances of a date are the ends of a range.
    let is_open_range = |filter: &&mut KmipFilter| {
        let is_range = filter.comparison() == KmipComparison::Within;
        filter.name == name && is_range && filter.operands.len() == 1
    };
    if matches!(value, Value::DateTime(_))
        && let Some(range) = filters.iter_mut().find(is_open_range)
    {
        range.operands.push(encode_value(value).into());
        range.operands.sort();
        return;
    }

    let (comparison, operands) = if let Value::Structure(items) = &value
        && !items.is_empty()
    {
        // The fields that a structure leaves out may have any value.
        let parts = items.iter().map(Item::encode);
        (KmipComparison::HasParts, parts.collect())
    } else if name == USAGE_MASK {
        (KmipComparison::HasBits, vec![encode_value(value)])
    } else {
        (KmipComparison::Within, vec![encode_value(value)])
    };
    filters.push(KmipFilter {
        name: name.to_owned(),
        comparison: comparison.into(),
        operands: operands.into_iter().map(Into::into).collect(),
    });
}

/// 0 if it is absent.
fn count(payload: Fields<'_>, field: Field) -> Result<u32, Refusal> {
    let number: i32 = payload.optional(field)?.unwrap_or_default();
    u32::try_from(number).map_err(|_| {
        let name: &str = field.into();
        ResultReason::InvalidField.because(format!("{name} must not be negative"))
    })
}

/// The bit of the Storage Status Mask for objects that are not archived, which all are.
const ON_LINE: u32 = 1;

/// A condition that nothing meets. The node is still asked, so that it checks the client.
const NO_ID: &str = "";

const STATES: [ObjectState; 4] = [
    ObjectState::PreActive,
    ObjectState::Active,
    ObjectState::Deactivated,
    ObjectState::Compromised,
];
