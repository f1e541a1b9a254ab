//! Create and Register.

use common::error::Error;
use common::kmip::{ObjectId, ObjectKind};
use common::reason::Reason;
use ring::rand::{SecureRandom, SystemRandom};

use super::context::{Context, Placeholder, id_item};
use crate::attribute_rules::{ALGORITHM, LENGTH, ORIGINAL_CREATION_DATE, RANDOM_NUMBER_GENERATOR};
use crate::failure::{Failure, Refusal, ResultReason, unsupported};
use crate::fields::{Fields, FromValue};
use crate::managed::{AES, Managed, aes_bytes, kind_of, length_bits};
use crate::message::now_s;
use crate::object::{Attribute, Object, object_type};
use crate::session::Calls;
use crate::ttlv::{Field, Item, Value};

pub(super) async fn create(
    context: &mut Context<'_>,
    calls: &Calls<'_>,
    payload: Fields<'_>,
) -> Result<Vec<Item>, Failure> {
    context.placeholder = Placeholder::Unset;
    let payload = payload.only(&[Field::ObjectType, Field::TemplateAttribute])?;
    let (kind, _) = kind_of(payload.required(Field::ObjectType)?)?;
    if kind != ObjectKind::SymmetricKey {
        return Err(unsupported("Create of other objects than AES keys; use Register").into());
    }

    let object = new_object(kind, payload)?;
    let (object, managed) = with_new_key(object)?;
    calls.create(&object, &managed).await?;

    context.placeholder = Placeholder::Object(object.id);
    let kind = Item::enumeration(Field::ObjectType, object_type(kind));
    Ok(vec![kind, id_item(object.id)])
}

pub(super) async fn register(
    context: &mut Context<'_>,
    calls: &Calls<'_>,
    payload: Fields<'_>,
) -> Result<Vec<Item>, Failure> {
    context.placeholder = Placeholder::Unset;
    let (kind, field) = kind_of(payload.required(Field::ObjectType)?)?;
    let payload = payload.only(&[Field::ObjectType, Field::TemplateAttribute, field])?;
    let managed = Managed::read(kind, payload.item(field)?)?;

    let mut object = new_object(kind, payload)?;
    if kind == ObjectKind::SymmetricKey {
        let bits = length_bits(managed.material.len());
        confirm(&mut object, ALGORITHM, Value::Enumeration(AES))?;
        confirm(&mut object, LENGTH, Value::Integer(bits))?;
    }
    calls.create(&object, &managed).await?;

    context.placeholder = Placeholder::Object(object.id);
    Ok(vec![id_item(object.id)])
}

/// The attributes that a payload gives a new object.
pub(super) fn template(payload: Fields<'_>) -> Result<Vec<Attribute>, Refusal> {
    let template: Fields<'_> = payload
        .optional(Field::TemplateAttribute)?
        .unwrap_or_default();
    if template.items(Field::Name).next().is_some() {
        return Err(unsupported("templates; send the attributes themselves"));
    }

    let attributes = template.only(&[Field::Attribute])?.all(Field::Attribute)?;
    attributes.into_iter().map(Attribute::read).collect()
}

/// Makes a key of the object's algorithm and length, and records its origin.
pub(super) fn with_new_key(mut object: Object) -> Result<(Object, Managed), Failure> {
    let algorithm = object.get(ALGORITHM).and_then(u32::from_value);
    let bits = object.get(LENGTH).and_then(i32::from_value);
    let Some((algorithm, bits)) = algorithm.zip(bits) else {
        let message = "a new key needs Cryptographic Algorithm and Cryptographic Length";
        return Err(ResultReason::MissingData.because(message).into());
    };

    let mut material = vec![0; aes_bytes(algorithm, bits)?];
    fill_randomly(&mut material)?;

    let generator = Item::enumeration(Field::RngAlgorithm, UNSPECIFIED_GENERATOR);
    object.set(RANDOM_NUMBER_GENERATOR, Value::Structure(vec![generator]));
    object.set(ORIGINAL_CREATION_DATE, Value::DateTime(now_s()));
    Ok((object, Managed::aes_key(material)))
}

/// Random, so that no id is given twice after a restore.
pub(super) fn new_id() -> Result<ObjectId, Failure> {
    let mut bytes = [0; 16];
    fill_randomly(&mut bytes)?;
    Ok(ObjectId::from_random(bytes))
}

fn new_object(kind: ObjectKind, payload: Fields<'_>) -> Result<Object, Failure> {
    let mut object = Object::new(new_id()?, kind);
    for attribute in template(payload)? {
        object.add_at_creation(&attribute.name, &attribute.value)?;
    }
    object.settle_activation();
    Ok(object)
}

/// Sets what the key itself shows, unless the client has stated something else.
fn confirm(object: &mut Object, name: &str, value: Value) -> Result<(), Refusal> {
    if object.get(name).is_some_and(|stated| *stated != value) {
        let message = format!("the attribute {name} does not fit the key");
        return Err(ResultReason::InvalidField.because(message));
    }
    object.set(name, value);
    Ok(())
}

fn fill_randomly(bytes: &mut [u8]) -> Result<(), Failure> {
    SystemRandom::new().fill(bytes).map_err(|_| {
        let message = "the operating system returns no random bytes";
        Failure::Outage(Error::new(Reason::Internal, message))
    })
}

/// KMIP has no name for the generator of Linux.
const UNSPECIFIED_GENERATOR: u32 = 1;
