//! Re-key: a new key gets the names and attributes of an existing one, which stays readable.
//!
//! The new key is stored first, without anything by which a client could find it. The names move
//! once a backup has it. So a name never leads to a key that a restore would lack, or to none.

use common::kmip::{NAME, ObjectId, ObjectKind};

use super::context::{Context, Placeholder, id_item};
use super::create::{new_id, template, with_new_key};
use crate::attribute_rules::{
    ACTIVATION_DATE, ALGORITHM, DEACTIVATION_DATE, LENGTH, LINK, PROCESS_START_DATE,
    PROTECT_STOP_DATE, Rule, Writer, name_text,
};
use crate::failure::{Failure, Refusal, ResultReason};
use crate::fields::{Fields, Interval};
use crate::message::now_s;
use crate::object::{Attribute, Object};
use crate::session::Calls;
use crate::ttlv::{Field, Item, Value};

pub(super) async fn rekey(
    context: &mut Context<'_>,
    calls: &Calls<'_>,
    payload: Fields<'_>,
) -> Result<Vec<Item>, Failure> {
    let id = context.id(payload);
    context.placeholder = Placeholder::Unset;
    let id = id?;
    let payload = payload.only(&[
        Field::UniqueIdentifier,
        Field::Offset,
        Field::TemplateAttribute,
    ])?;
    let rekey = Rekey {
        offset_s: payload.optional(Field::Offset)?.map(|Interval(it)| it),
        given: template(payload)?,
    };

    let existing = calls.read(&id).await?;
    let (bare, managed) = with_new_key(rekey.bare_key(&existing, new_id()?)?)?;
    // What would be refused below is refused before a key is stored.
    rekey.replacement(&mut existing.clone(), &bare)?;
    calls.create(&bare, &managed).await?;

    let replace = |existing: &mut Object| Ok(((), Some(rekey.replacement(existing, &bare)?)));
    calls.update_with_other(&id, replace).await?;

    context.placeholder = Placeholder::Object(bare.id);
    Ok(vec![id_item(bare.id)])
}

struct Rekey {
    /// The time from now to the activation of the new key.
    offset_s: Option<u32>,
    /// They take the place of the existing key's attributes of their names.
    given: Vec<Attribute>,
}

impl Rekey {
    fn bare_key(&self, existing: &Object, id: ObjectId) -> Result<Object, Refusal> {
        if existing.kind != ObjectKind::SymmetricKey {
            return Err(ResultReason::IllegalOperation.because("only an AES key can be re-keyed"));
        }

        let mut key = Object::new(id, existing.kind);
        for name in [ALGORITHM, LENGTH] {
            let given = self.given.iter().find(|it| it.name == name);
            if let Some(value) = given.map(|it| &it.value).or(existing.get(name)) {
                key.add_at_creation(name, value)?;
            }
        }
        Ok(key)
    }

    /// Returns the new key with all its attributes, and removes the names from the existing one.
    fn replacement(&self, existing: &mut Object, bare: &Object) -> Result<Object, Refusal> {
        let is_given = |name: &str| self.given.iter().any(|it| it.name == name);
        let mut key = bare.clone();

        let inherited = existing.attributes.iter().filter(|attribute| {
            let name = attribute.name.as_str();
            let is_of_client = !matches!(Rule::of(name).writer, Writer::Server);
            let is_own = bare.get(name).is_some() || name == LINK || DATES.contains(&name);
            is_of_client && !is_own && !is_given(name)
        });
        key.attributes.extend(inherited.cloned());

        for (name, date_s) in self.dates(existing).filter(|(name, _)| !is_given(name)) {
            key.set(name, Value::DateTime(date_s));
        }
        for attribute in &self.given {
            key.add_at_creation(&attribute.name, &attribute.value)?;
        }
        key.settle_activation();

        key.add(LINK, &link(REPLACED_OBJECT, existing.id))?;
        existing.add(LINK, &link(REPLACEMENT_OBJECT, key.id))?;

        let names = key.stored_content().names;
        existing.attributes.retain(|attribute| {
            let text = name_text(&attribute.value);
            attribute.name != NAME || !text.is_some_and(|text| names.iter().any(|it| it == text))
        });
        Ok(key)
    }

    /// An offset moves all dates alike. An end that has passed is left out, since the new key would
    /// be of no use.
    fn dates(&self, existing: &Object) -> impl Iterator<Item = (&'static str, i64)> {
        let now_s = now_s();
        let former_s = existing.date(ACTIVATION_DATE);
        let activation_s = self.offset_s.map(|it| now_s + i64::from(it)).or(former_s);
        let both = activation_s.zip(former_s);
        let shift_s = both.map_or(0, |(new_s, former_s)| new_s.saturating_sub(former_s));

        DATES.into_iter().filter_map(move |name| {
            if name == ACTIVATION_DATE {
                return Some((name, activation_s?));
            }
            let date_s = existing.date(name)?.saturating_add(shift_s);
            (name == PROCESS_START_DATE || date_s > now_s).then_some((name, date_s))
        })
    }
}

fn link(kind: u32, id: ObjectId) -> Value {
    Value::Structure(vec![
        Item::enumeration(Field::LinkType, kind),
        Item::text(Field::LinkedObjectIdentifier, id.to_string()),
    ])
}

const DATES: [&str; 4] = [
    ACTIVATION_DATE,
    PROCESS_START_DATE,
    PROTECT_STOP_DATE,
    DEACTIVATION_DATE,
];

const REPLACEMENT_OBJECT: u32 = 0x106;
const REPLACED_OBJECT: u32 = 0x107;
