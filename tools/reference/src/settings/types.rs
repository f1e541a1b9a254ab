//! Reads from Rust source how serde reads a settings file: the keys, their types and their
//! comments.

use std::collections::BTreeMap;
use std::error::Error;

use quote::ToTokens;
use syn::{Attribute, GenericArgument, Item, PathArguments};

use crate::source::{self, arguments, comment};

/// The types that derive `Deserialize`, by name.
pub(crate) type Types = BTreeMap<String, Definition>;

pub(crate) enum Definition {
    Table(Vec<Key>),
    /// The values of an enum, as they are written in a file.
    Choice(Vec<String>),
}

pub(crate) struct Key {
    /// As it is written in a file.
    pub(crate) name: String,
    pub(crate) comment: String,
    pub(crate) is_required: bool,
    pub(crate) shape: Shape,
    /// The Rust type, without `Option`, `Vec` or `BTreeMap` around it.
    pub(crate) type_name: String,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Shape {
    One,
    List,
    /// Tables under names that the user chooses.
    Named,
}

/// Adds the types of one source file.
pub(crate) fn read(source: &str, types: &mut Types) -> Result<(), Box<dyn Error>> {
    for item in syn::parse_file(source)?.items {
        if let Item::Struct(table) = &item
            && is_deserialized(&table.attrs)
        {
            let fields = table.fields.iter();
            let fields = fields.filter(|field| serde_option(&field.attrs, "skip").is_none());
            let keys = fields.map(key).collect();
            types.insert(table.ident.to_string(), Definition::Table(keys));
        } else if let Item::Enum(choice) = &item
            && is_deserialized(&choice.attrs)
        {
            let case = serde_option(&choice.attrs, "rename_all");
            let variants = choice.variants.iter();
            let values = variants.map(|variant| value(variant, case.as_deref()));
            let values = values.collect::<Result<_, _>>()?;
            types.insert(choice.ident.to_string(), Definition::Choice(values));
        }
    }
    Ok(())
}

fn key(field: &syn::Field) -> Key {
    let mut is_required = serde_option(&field.attrs, "default").is_none();
    let mut shape = Shape::One;
    let (mut type_name, mut argument) = split(&field.ty);
    while let Some(inner) = argument {
        match type_name.as_str() {
            "Option" => is_required = false,
            "Vec" => shape = Shape::List,
            "BTreeMap" => shape = Shape::Named,
            _ => break,
        }
        (type_name, argument) = split(inner);
    }
    let name = serde_option(&field.attrs, "rename");
    Key {
        name: name.unwrap_or_else(|| field.ident.to_token_stream().to_string()),
        comment: comment(&field.attrs),
        is_required,
        shape,
        type_name,
    }
}

/// The name of a type, and its last generic argument.
fn split(written: &syn::Type) -> (String, Option<&syn::Type>) {
    let syn::Type::Path(path) = written else {
        return (written.to_token_stream().to_string(), None);
    };
    let last = path.path.segments.last().expect("a path has a name");
    if let PathArguments::AngleBracketed(generics) = &last.arguments
        && let Some(GenericArgument::Type(inner)) = generics.args.last()
    {
        return (last.ident.to_string(), Some(inner));
    }
    (last.ident.to_string(), None)
}

fn value(variant: &syn::Variant, case: Option<&str>) -> Result<String, Box<dyn Error>> {
    if let Some(name) = serde_option(&variant.attrs, "rename") {
        return Ok(name);
    }
    let name = variant.ident.to_string();
    match case {
        None => Ok(name),
        Some("lowercase") => Ok(name.to_lowercase()),
        Some("kebab-case") => Ok(source::separated(&name, '-')),
        Some(other) => Err(format!("rename_all = {other:?} is not known here: add it").into()),
    }
}

fn is_deserialized(attributes: &[Attribute]) -> bool {
    let mut derived = arguments(attributes, "derive");
    derived.any(|name| {
        name.path()
            .segments
            .iter()
            .any(|it| it.ident == "Deserialize")
    })
}

/// The value of an option in `#[serde(…)]`; empty for one without a value.
fn serde_option(attributes: &[Attribute], name: &str) -> Option<String> {
    source::option(attributes, "serde", name)
}
