//! An object without its value, and the changes of its attributes.

use common::error::Error;
use common::kmip::{self, Content, NAME, ObjectId, ObjectKind, ObjectState};
use common::reason::Reason;
use kms_client::kmip::KmipObject;

use crate::attribute_rules::{
    ACTIVATION_DATE, CONSTANTS, DEACTIVATION_DATE, FRESH, INITIAL_DATE, LAST_CHANGE_DATE,
    LEASE_TIME, OBJECT_TYPE, Rule, STATE, UNIQUE_IDENTIFIER, Writer, is_implied, name_text,
};
use crate::failure::{Refusal, ResultReason};
use crate::fields::{DateTime, Fields, FromValue};
use crate::message::{Version, now_s};
use crate::ttlv::{Field, Item, Value};

#[derive(Clone)]
pub(crate) struct Object {
    pub(crate) id: ObjectId,
    pub(crate) kind: ObjectKind,
    pub(crate) revision: u64,
    /// The state now, by the cluster's time.
    pub(crate) state: ObjectState,
    /// The state that requests have set.
    stored_state: ObjectState,
    /// Whether no client has got its value.
    is_fresh: bool,
    /// The stored ones.
    pub(crate) attributes: Vec<Attribute>,
}

#[derive(Clone)]
pub(crate) struct Attribute {
    pub(crate) name: String,
    pub(crate) index: u32,
    pub(crate) value: Value,
}

impl Object {
    /// An object as it is after its creation, with what the server sets.
    pub(crate) fn new(id: ObjectId, kind: ObjectKind) -> Self {
        let mut object = Self {
            id,
            kind,
            revision: 1,
            state: ObjectState::PreActive,
            stored_state: ObjectState::PreActive,
            is_fresh: true,
            attributes: Vec::new(),
        };
        object.set(OBJECT_TYPE, Value::Enumeration(object_type(kind)));
        object.set(INITIAL_DATE, Value::DateTime(now_s()));
        object
    }

    pub(crate) fn from_message(message: Option<KmipObject>) -> Result<Self, Error> {
        let message = message.unwrap_or_default();
        let kind = message.kind().try_into()?;
        let state = message.state().try_into()?;
        let content = Content::try_from(message.content.unwrap_or_default())?;

        let attributes = content.attributes.into_iter().map(|stored| {
            let item = Item::decode(&stored.value).map_err(|error| {
                Error::new(Reason::Internal, "a stored attribute is no TTLV").with_source(error)
            })?;
            Ok(Attribute {
                name: stored.name,
                index: stored.index,
                value: item.value,
            })
        });
        Ok(Self {
            id: message.id.parse()?,
            kind,
            revision: message.revision,
            state,
            stored_state: content.state,
            is_fresh: message.last_use_ms == 0,
            attributes: attributes.collect::<Result<_, Error>>()?,
        })
    }

    /// What the cluster stores of it after a change now.
    pub(crate) fn stored_content(&self) -> Content {
        let mut changed = self.clone();
        changed.set(LAST_CHANGE_DATE, Value::DateTime(now_s()));

        let names = self.instances(NAME).filter_map(|it| name_text(&it.value));
        let attributes = changed
            .attributes
            .into_iter()
            .map(|stored| kmip::Attribute {
                name: stored.name,
                index: stored.index,
                value: encode_value(stored.value),
            });
        Content {
            state: self.stored_state,
            activation_s: self.date(ACTIVATION_DATE),
            deactivation_s: self.date(DEACTIVATION_DATE),
            names: names.map(str::to_owned).collect(),
            attributes: attributes.collect(),
        }
    }

    /// The stored and the computed attributes, except the digest, which takes the value.
    pub(crate) fn all_attributes(&self) -> Vec<Attribute> {
        let computed = [
            (UNIQUE_IDENTIFIER, Value::TextString(self.id.to_string())),
            (STATE, Value::Enumeration(state_number(self.state))),
            (FRESH, Value::Boolean(self.is_fresh)),
            (LEASE_TIME, Value::Interval(LEASE_TIME_S)),
        ];
        let constants = CONSTANTS.map(|(name, fixed)| (name, Value::Boolean(fixed)));

        let computed = computed.into_iter().chain(constants);
        let computed = computed.map(|(name, value)| Attribute::first(name, value));
        computed.chain(self.attributes.iter().cloned()).collect()
    }

    pub(crate) fn get(&self, name: &str) -> Option<&Value> {
        let first = self.attributes.iter().find(|it| it.name == name);
        first.map(|attribute| &attribute.value)
    }

    pub(crate) fn date(&self, name: &str) -> Option<i64> {
        DateTime::from_value(self.get(name)?).map(|DateTime(seconds)| seconds)
    }

    /// Sets an attribute of one instance as the server, whatever its rule.
    pub(crate) fn set(&mut self, name: &str, value: Value) {
        match self.attributes.iter_mut().find(|it| it.name == name) {
            Some(present) => present.value = value,
            None => self.attributes.push(Attribute::first(name, value)),
        }
    }

    pub(crate) fn set_state(&mut self, state: ObjectState) {
        self.state = state;
        self.stored_state = state;
    }

    /// Adds an attribute that the client has sent with the object.
    pub(crate) fn add_at_creation(&mut self, name: &str, value: &Value) -> Result<(), Refusal> {
        let is_repeated = self.get(name) == Some(value);
        if is_implied(name, value)? || is_repeated {
            return Ok(());
        }

        let rule = Rule::of(name);
        if matches!(rule.writer, Writer::Computed | Writer::Server) {
            return Err(read_only(name));
        }
        self.insert(rule, name, value).map(drop)
    }

    /// Makes a state that the client has chosen by a past date independent of later clocks.
    pub(crate) fn settle_activation(&mut self) {
        let is_due = self.date(ACTIVATION_DATE).is_some_and(|it| it <= now_s());
        if is_due && self.stored_state == ObjectState::PreActive {
            self.stored_state = ObjectState::Active;
        }
    }

    pub(crate) fn add(&mut self, name: &str, value: &Value) -> Result<Attribute, Refusal> {
        let rule = self.writable_rule(name)?;
        let added = self.insert(rule, name, value)?;
        self.settle_if_activation(name);
        Ok(added)
    }

    pub(crate) fn modify(&mut self, changed: &Attribute) -> Result<(), Refusal> {
        let name = &changed.name;
        self.writable_rule(name)?
            .check_value(name, &changed.value)?;
        if self.get(name).is_none() {
            let message = "the object has no such attribute; add it with Add Attribute";
            return Err(ResultReason::InvalidField.because(message));
        }

        let position = self.position(name, changed.index)?;
        self.attributes[position] = changed.clone();
        self.settle_if_activation(name);
        Ok(())
    }

    /// The other instances retain their indexes.
    pub(crate) fn delete(&mut self, name: &str, index: u32) -> Result<Attribute, Refusal> {
        if matches!(self.writable_rule(name)?.writer, Writer::Until(_)) {
            let message = format!("the attribute {name} cannot be deleted");
            return Err(ResultReason::PermissionDenied.because(message));
        }
        let position = self.position(name, index)?;
        Ok(self.attributes.remove(position))
    }

    fn settle_if_activation(&mut self, name: &str) {
        if name == ACTIVATION_DATE {
            self.settle_activation();
        }
    }

    fn writable_rule(&self, name: &str) -> Result<Rule, Refusal> {
        let rule = Rule::of(name);
        match rule.writer {
            Writer::Computed | Writer::Server | Writer::AtCreation => Err(read_only(name)),
            Writer::Until(last) if self.state > last => {
                let state: &str = self.state.into();
                let message = format!("{name} cannot be changed, since the object is {state}");
                Err(ResultReason::PermissionDenied.because(message))
            }
            Writer::Until(_) | Writer::Client | Writer::ClientRepeatedly => Ok(rule),
        }
    }

    fn insert(&mut self, rule: Rule, name: &str, value: &Value) -> Result<Attribute, Refusal> {
        rule.check_value(name, value)?;
        let last_index = self.instances(name).map(|it| it.index).max();
        if last_index.is_some() && rule.writer != Writer::ClientRepeatedly {
            let message = format!("the object has the attribute {name}, and may have only one");
            return Err(ResultReason::IllegalOperation.because(message));
        }

        let added = Attribute {
            index: last_index.map_or(0, |index| index.saturating_add(1)),
            ..Attribute::first(name, value.clone())
        };
        self.attributes.push(added.clone());
        Ok(added)
    }

    fn instances(&self, name: &str) -> impl Iterator<Item = &Attribute> {
        self.attributes.iter().filter(move |it| it.name == name)
    }

    fn position(&self, name: &str, index: u32) -> Result<usize, Refusal> {
        let mut attributes = self.attributes.iter();
        let position = attributes.position(|it| it.name == name && it.index == index);
        position.ok_or_else(|| {
            ResultReason::ItemNotFound.because("the object has no such instance of the attribute")
        })
    }
}

impl Attribute {
    pub(crate) fn first(name: &str, value: Value) -> Self {
        Self {
            name: name.to_owned(),
            index: 0,
            value,
        }
    }

    pub(crate) fn read(fields: Fields<'_>) -> Result<Self, Refusal> {
        let name: &str = fields.required(Field::AttributeName)?;
        if !(1..=NAME_BYTES_MAX).contains(&name.len()) {
            return Err(ResultReason::InvalidField.because("Attribute Name has 1 to 256 bytes"));
        }

        Ok(Self {
            name: name.to_owned(),
            index: read_index(fields)?,
            value: fields.item(Field::AttributeValue)?.value.clone(),
        })
    }

    pub(crate) fn into_item(self, version: Version) -> Item {
        let shows_index = self.index != 0 || Rule::of(&self.name).shows_first_index(version);
        let index = i32::try_from(self.index).ok().filter(|_| shows_index);

        let mut items = vec![Item::text(Field::AttributeName, self.name)];
        items.extend(index.map(|index| Item::integer(Field::AttributeIndex, index)));
        items.push(Item::new(Field::AttributeValue, self.value));
        Item::structure(Field::Attribute, items)
    }
}

pub(crate) fn read_index(fields: Fields<'_>) -> Result<u32, Refusal> {
    let index: i32 = fields.optional(Field::AttributeIndex)?.unwrap_or_default();
    u32::try_from(index).map_err(|_| ResultReason::InvalidField.because("an index is not negative"))
}

/// The bytes that the cluster stores and compares.
pub(crate) fn encode_value(value: Value) -> Vec<u8> {
    Item::new(Field::AttributeValue, value).encode()
}

/// KMIP 1.4, section 9.1.3.2.12.
pub(crate) fn object_type(kind: ObjectKind) -> u32 {
    match kind {
        ObjectKind::SymmetricKey => 2,
        ObjectKind::SecretData => 7,
        ObjectKind::OpaqueObject => 8,
    }
}

/// KMIP 1.4, section 9.1.3.2.18.
pub(crate) fn state_number(state: ObjectState) -> u32 {
    match state {
        ObjectState::PreActive => 1,
        ObjectState::Active => 2,
        ObjectState::Deactivated => 3,
        ObjectState::Compromised => 4,
    }
}

fn read_only(name: &str) -> Refusal {
    ResultReason::PermissionDenied.because(format!("a client cannot set the attribute {name}"))
}

const NAME_BYTES_MAX: usize = 256;
/// Clients may ask again after this time. Nothing ends with it.
const LEASE_TIME_S: u32 = 3_600;
