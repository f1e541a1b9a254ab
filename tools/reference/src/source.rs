//! Reads the repository's files, and the comments and attributes of Rust source.

use std::error::Error;
use std::fs;
use std::path::{Path, PathBuf};

use syn::punctuated::Punctuated;
use syn::{Attribute, Expr, Lit, Meta, Token};

pub(crate) fn in_repository(path: &str) -> PathBuf {
    let root = Path::new(env!("CARGO_MANIFEST_DIR")).join("../..");
    root.join(path)
}

pub(crate) fn read(path: &str) -> Result<String, Box<dyn Error>> {
    let text = fs::read_to_string(in_repository(path));
    Ok(text.map_err(|error| format!("{path}: {error}"))?)
}

/// The words of a name such as `NoLease` in lower case, with `separator` between them.
pub(crate) fn separated(name: &str, separator: char) -> String {
    let mut text = String::new();
    for letter in name.chars() {
        if letter.is_uppercase() && !text.is_empty() {
            text.push(separator);
        }
        text.push(letter.to_ascii_lowercase());
    }
    text
}

/// The value of an option in an attribute such as `#[serde(…)]`; empty for one without a value.
pub(crate) fn option(attributes: &[Attribute], attribute: &str, name: &str) -> Option<String> {
    let option = arguments(attributes, attribute).find(|it| it.path().is_ident(name))?;
    Some(text(&option).unwrap_or_default())
}

pub(crate) fn arguments(attributes: &[Attribute], name: &str) -> impl Iterator<Item = Meta> {
    let named = attributes.iter().filter(move |it| it.path().is_ident(name));
    let parse = Punctuated::<Meta, Token![,]>::parse_terminated;
    named.flat_map(move |it| it.parse_args_with(parse).unwrap_or_default())
}

pub(crate) fn comment(attributes: &[Attribute]) -> String {
    let lines = attributes.iter().filter(|it| it.path().is_ident("doc"));
    let joined: String = lines.filter_map(|line| text(&line.meta)).collect();
    joined.trim().to_owned()
}

/// The text in `name = "text"`.
fn text(meta: &Meta) -> Option<String> {
    if let Meta::NameValue(pair) = meta
        && let Expr::Lit(literal) = &pair.value
        && let Lit::Str(text) = &literal.lit
    {
        return Some(text.value());
    }
    None
}
