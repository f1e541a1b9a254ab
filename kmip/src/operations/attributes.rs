//! Get Attributes, Get Attribute List, and Add, Modify and Delete Attribute.

use std::collections::BTreeSet;

use super::context::{Context, id_item};
use crate::attribute_rules::{DIGEST, Rule};
use crate::failure::Failure;
use crate::fields::Fields;
use crate::message::Version;
use crate::object::{Attribute, Object, read_index};
use crate::session::Calls;
use crate::ttlv::{Field, Item};

pub(super) async fn get(
    context: &Context<'_>,
    calls: &Calls<'_>,
    payload: Fields<'_>,
) -> Result<Vec<Item>, Failure> {
    let payload = payload.only(&[Field::UniqueIdentifier, Field::AttributeName])?;
    let mut names: Vec<&str> = payload.all(Field::AttributeName)?;
    let mut seen = BTreeSet::new();
    names.retain(|name| seen.insert(*name));
    let id = context.id(payload)?;

    // The digest is not stored, since that of a password could be guessed.
    let (object, digest) = if names.is_empty() || names.contains(&DIGEST) {
        let opened = calls.open(&id).await?;
        let digest = opened.managed.digest(context.version >= Version::v1(1));
        (opened.object, Some(Attribute::first(DIGEST, digest)))
    } else {
        (calls.read(&id).await?, None)
    };

    let mut attributes = object.all_attributes();
    attributes.extend(digest);
    if names.is_empty() {
        attributes.retain(|it| Rule::of(&it.name).is_known_to(context.version));
    } else {
        let position = |it: &Attribute| names.iter().position(|name| *name == it.name);
        attributes.retain(|it| seen.contains(it.name.as_str()));
        attributes.sort_by_cached_key(position);
    }

    let items = attributes
        .into_iter()
        .map(|it| it.into_item(context.version));
    Ok(std::iter::once(id_item(object.id)).chain(items).collect())
}

pub(super) async fn list(
    context: &Context<'_>,
    calls: &Calls<'_>,
    payload: Fields<'_>,
) -> Result<Vec<Item>, Failure> {
    let payload = payload.only(&[Field::UniqueIdentifier])?;
    let object = calls.read(&context.id(payload)?).await?;

    let mut names = BTreeSet::from_iter(object.all_attributes().into_iter().map(|it| it.name));
    names.insert(DIGEST.to_owned());
    names.retain(|name| Rule::of(name).is_known_to(context.version));

    let items = names
        .into_iter()
        .map(|name| Item::text(Field::AttributeName, name));
    Ok(std::iter::once(id_item(object.id)).chain(items).collect())
}

pub(super) async fn add(
    context: &Context<'_>,
    calls: &Calls<'_>,
    payload: Fields<'_>,
) -> Result<Vec<Item>, Failure> {
    let payload = payload.only(&[Field::UniqueIdentifier, Field::Attribute])?;
    let given = Attribute::read(payload.required(Field::Attribute)?)?;

    let change = |object: &mut Object| object.add(&given.name, &given.value);
    let (id, added) = calls.update(&context.id(payload)?, change).await?;
    Ok(vec![id_item(id), added.into_item(context.version)])
}

pub(super) async fn modify(
    context: &Context<'_>,
    calls: &Calls<'_>,
    payload: Fields<'_>,
) -> Result<Vec<Item>, Failure> {
    let payload = payload.only(&[Field::UniqueIdentifier, Field::Attribute])?;
    let given = Attribute::read(payload.required(Field::Attribute)?)?;

    let change = |object: &mut Object| object.modify(&given);
    let (id, ()) = calls.update(&context.id(payload)?, change).await?;
    Ok(vec![id_item(id), given.into_item(context.version)])
}

pub(super) async fn delete(
    context: &Context<'_>,
    calls: &Calls<'_>,
    payload: Fields<'_>,
) -> Result<Vec<Item>, Failure> {
    let known = [
        Field::UniqueIdentifier,
        Field::AttributeName,
        Field::AttributeIndex,
    ];
    let payload = payload.only(&known)?;
    let name: &str = payload.required(Field::AttributeName)?;
    let index = read_index(payload)?;

    let change = |object: &mut Object| object.delete(name, index);
    let (id, deleted) = calls.update(&context.id(payload)?, change).await?;
    Ok(vec![id_item(id), deleted.into_item(context.version)])
}
