//! Searches a whole advisory for a device that no entry identifies.

use std::fmt;

use super::compared::{Compared, Relation, has_one_product};
use crate::device::Device;
use crate::entry::{Mention, Source};
use crate::model::{Content, ListedProduct};
use crate::name::{
    Difference, Fit, Form, Level, Likeness, Model, Name, Role, Term, compare, split,
};
use crate::text::is_among;

/// Nothing in an advisory resembles a device, but for entries that are settled. Only [`search`]
/// makes one.
#[derive(Debug)]
pub(super) struct NoResemblance(Relation);

/// Why the advisory may be about the device. Its text is the reason for a question.
#[derive(Debug, thiserror::Error)]
pub(super) enum Resemblance {
    #[error("the advisory has too many names to search for this model")]
    TooManyNames,
    #[error("the advisory names such devices, and the inventory has no model")]
    SuchDevices,
    #[error("the advisory names {0}, which may be this model")]
    Name(String),
    #[error("the advisory names the same version for {0}")]
    SameVersion(String),
    #[error("the advisory names {0}, which this device may run")]
    Software(String),
    #[error("no entry names this model, but: {0}")]
    OtherProducts(String),
    #[error("no entry names this model, but the advisory mentions {0}")]
    Mention(String),
}

impl Resemblance {
    /// The name that resembles the model, under the vendor that is nearest to the device's.
    pub(super) fn product(&self, content: &Content, device: &Device) -> Option<ListedProduct> {
        let name = match self {
            Self::Name(name)
            | Self::SameVersion(name)
            | Self::Software(name)
            | Self::Mention(name) => name,
            Self::TooManyNames | Self::SuchDevices | Self::OtherProducts(_) => return None,
        };

        let subjects = content.entries.iter().map(|entry| &entry.subject);
        let nearest = subjects.min_by_key(|it| !it.vendor.is_related(&device.vendor));
        Some(ListedProduct {
            vendor: nearest.map(|it| it.vendor_text.clone()).unwrap_or_default(),
            name: name.clone(),
        })
    }
}

/// The proof, or else the reason for a question.
pub(super) fn search(
    content: &Content,
    device: &Device,
    relation: Relation,
    entries: &[Compared<'_>],
) -> Result<NoResemblance, Resemblance> {
    if relation == Relation::Other {
        return Ok(NoResemblance(relation));
    }
    if content.mentions.is_cut {
        return Err(Resemblance::TooManyNames);
    }
    if device.model.keys(|_| true) == 0
        && relation == Relation::Same
        && is_described(content, device)
    {
        return Err(Resemblance::SuchDevices);
    }
    if let Some(name) = name_within(content, device, relation, entries) {
        return Err(Resemblance::Name(name.to_owned()));
    }
    if relation == Relation::Same && entries.is_empty() {
        if let Some(name) = name_by_version(content, device) {
            return Err(Resemblance::SameVersion(name.to_owned()));
        } else if let Some(name) = name_in_version(content, device) {
            return Err(Resemblance::Software(name.to_owned()));
        }
    }
    if relation == Relation::Same
        && let Some(sentence) = &content.reservations.other_products
        && (!entries.is_empty() || device.model.describes(&split(sentence)))
    {
        return Err(Resemblance::OtherProducts(sentence.clone()));
    }
    search_prose(content, device, relation, entries)
}

fn search_prose(
    content: &Content,
    device: &Device,
    relation: Relation,
    entries: &[Compared<'_>],
) -> Result<NoResemblance, Resemblance> {
    let model = &device.model;
    let all_keys = model.keys(|_| true);
    // A name such as "cobas" has no capital to mark it.
    let is_single = all_keys.count_ones() == 1 && relation == Relation::Same && entries.is_empty();
    let token = model
        .terms
        .iter()
        .find(|term| is_single && term.is_proper(5));
    let mut question = token
        .map(|token| &token.text)
        .filter(|token| content.mentions.has_name(token));
    let mut is_denied = false;
    let mut is_listed = false;
    for mention in content.mentions.near(model) {
        let fit = compare(&mention.name, model, &[]);
        let Some(fit) = fit.filter(|fit| fit.keys != 0 && fit.is_possible()) else {
            continue;
        };
        let is_whole = fit.keys == all_keys;
        let is_clear = match relation {
            _ if is_by_chance(mention, model, fit) => false,
            Relation::Same => fit.is_specific || (is_whole && fit.level == Level::Exact),
            Relation::Mentioned => {
                let has_letters = fit.keys & !model.keys(Term::is_number) != 0;
                fit.is_specific
                    && fit.likeness != Likeness::Inferred
                    && (is_whole || (has_letters && fit.level <= Level::Shortened))
            }
            Relation::Unknown | Relation::Other => {
                is_whole && fit.is_specific && mention.source == Source::Title
            }
        };
        if mention.source == Source::Denial {
            is_denied |= is_whole && fit.level <= Level::Shortened;
        } else if is_clear && !is_settled(content, device, entries, mention, fit) {
            question = question.or(Some(&mention.text));
            is_listed |= is_whole && is_in_entry(content, mention);
        }
    }
    // A denial does not outweigh an entry, which may be about the device's computer or module.
    match question.filter(|_| is_listed || !is_denied) {
        Some(text) => Err(Resemblance::Mention(text.clone())),
        None => Ok(NoResemblance(relation)),
    }
}

/// Prose is full of words, ports and voltages that are also a part of some model.
fn is_by_chance(mention: &Mention, model: &Model, fit: Fit) -> bool {
    let is_whole = fit.keys == model.keys(|_| true);
    let is_short_number = fit.weight <= 3 && fit.keys & !model.keys(Term::is_number) == 0;
    if is_short_number && !is_whole && fit.level > Level::Covered {
        return true;
    }

    // "Horizon" names a "Horizon Camera", but "MAC" no "Mac-Lab".
    let key_count = model.terms.iter().filter(|term| term.is_key()).count();
    let names_model = is_whole && (fit.weight > 3 || key_count == 1);
    let is_model_number = fit.shares_code && fit.is_complete;
    mention.source != Source::Title
        && fit.likeness != Likeness::Significant
        && !is_model_number
        && !names_model
}

/// The unread text of another product's entry, if it has the device's name: "Orbis: up to 1.5 and
/// the associated Lumera".
pub(super) fn among_other_versions<'a>(
    content: &'a Content,
    entries: &[Compared<'_>],
) -> Option<&'a str> {
    let own = entries.iter().find(|own| own.fit.level == Level::Exact)?;
    let name = own.entry.subject.name.as_str();
    let unread = content
        .entries
        .iter()
        .filter(|other| !other.versions.is_read() && !other.subject.name.contains(name));
    let mut texts = unread.filter_map(|other| Some(other.subject.text.rsplit_once(": ")?.1));
    texts.find(|text| text.contains(name))
}

/// An entry without a proper name that lists the device's version: "Controller: 10.20.1110".
fn name_by_version<'a>(content: &'a Content, device: &Device) -> Option<&'a str> {
    let mut entries = content.entries.iter().filter(|entry| {
        entry
            .subject
            .names
            .iter()
            .all(|name| name.form != Form::Full)
    });
    let entry = entries.find(|entry| entry.lists_rare_version(&device.version))?;
    Some(&entry.subject.name)
}

/// The software with whose name the device's version begins: "Lumera 4.2".
fn name_in_version<'a>(content: &'a Content, device: &Device) -> Option<&'a str> {
    let label = split(&device.version_text)
        .into_iter()
        .next()
        .filter(|label| label.is_proper(5))?;
    let mut names = content
        .entries
        .iter()
        .map(|entry| entry.subject.name.as_str());
    names.find(|name| is_among(&label.text, name))
}

/// Whether the model only describes what the title or an entry names.
fn is_described(content: &Content, device: &Device) -> bool {
    let mut names = content
        .entries
        .iter()
        .flat_map(|entry| &entry.subject.names);
    device.model.describes(&content.title) || names.any(|name| device.model.describes(&name.terms))
}

/// The name of an entry that the model has, although their terms differ: `OrbisCT50` and `CT50`.
fn name_within<'a>(
    content: &'a Content,
    device: &Device,
    relation: Relation,
    compared: &[Compared<'_>],
) -> Option<&'a str> {
    if relation != Relation::Same || compared.iter().any(|entry| entry.fit.is_possible()) {
        return None;
    }
    let is_spelt = |name: &Name| {
        name.form == Form::Full
            && device.model.spells(&name.terms)
            && compare(name, &device.model, &[])
                .is_none_or(|fit| fit.level != Level::Sibling(Difference::Kind))
    };
    let mut subjects = content.entries.iter().map(|entry| &entry.subject);
    subjects
        .find(|subject| subject.names.iter().any(is_spelt))
        .map(|subject| subject.name.as_str())
}

/// Whether an entry is the title's list without its commas: "Orbis Tessel" under "Orbis, Tessel".
fn is_listed_in_title(content: &Content, entries: &[Compared<'_>], mention: &Mention) -> bool {
    let titles = content
        .mentions
        .all
        .iter()
        .take_while(|other| other.source == Source::Title);
    let mut others = titles.filter(|other| other.text != mention.text);
    others.any(|other| {
        let item = format!(" {}", other.text);
        entries
            .iter()
            .any(|compared| compared.entry.subject.name.contains(&item))
    })
}

/// Whether a mention is only the name of a line whose affected members the entries list.
fn is_settled(
    content: &Content,
    device: &Device,
    entries: &[Compared<'_>],
    mention: &Mention,
    fit: Fit,
) -> bool {
    let source = mention.source;
    let are_numbered = || {
        content.entries.iter().all(|entry| {
            entry
                .subject
                .names
                .iter()
                .any(|name| name.terms.iter().any(Term::is_number))
        })
    };
    let is_other_kind = |other: &Compared<'_>| other.fit.level == Level::Sibling(Difference::Kind);
    // "Update Orbis Client and Orbis Server" names more than the entry "Orbis Server".
    let mut terms = device.model.terms.iter().enumerate();
    if fit.keys == device.model.keys(|_| true)
        && terms.any(|(at, term)| term.role == Role::Kind && fit.terms >> at & 1 == 1)
        && !entries.is_empty()
        && entries.iter().all(is_other_kind)
    {
        return false;
    }
    // The title's name for the only product is as good as the entry's.
    if source == Source::Title
        && fit.level <= Level::Covered
        && !entries.iter().any(|entry| entry.fit.is_possible())
        && has_one_product(&content.entries)
        && !are_numbered()
        && !is_other_unit(device, entries)
        && !entries.iter().any(is_other_kind)
    {
        return false;
    }
    if source == Source::Title
        && fit.level <= Level::Covered
        && !entries.iter().any(|entry| entry.fit.is_possible())
        && is_listed_in_title(content, entries, mention)
    {
        return false;
    }
    // The entries list which members of "the 3000 series" are affected.
    let is_member = |other: &&Compared<'_>| other.fit.level == Level::Sibling(Difference::Number);
    let is_in_entry = || is_in_entry(content, mention);
    if fit.is_by_family && entries.iter().filter(is_member).count() >= 2 && !is_in_entry() {
        return true;
    }
    let numbers = device.model.keys(Term::is_number);
    entries.iter().any(|entry| fit.keys & !entry.fit.keys == 0)
        || (numbers & !fit.keys != 0
            && entries.iter().any(|entry| is_member(&entry))
            && !is_in_entry())
        || (source == Source::Title && numbers != 0 && fit.keys & numbers == 0 && are_numbered())
}

fn is_in_entry(content: &Content, mention: &Mention) -> bool {
    let mut entries = content.entries.iter();
    entries.any(|entry| entry.subject.text.contains(&mention.text))
}

/// Whether the model is a numbered unit of a line, and an entry another unit, such as its server.
/// An entry that names no kind of unit may be the firmware of the whole line.
fn is_other_unit(device: &Device, entries: &[Compared<'_>]) -> bool {
    let names = entries.iter().flat_map(|other| &other.entry.subject.names);
    let lists_units = |other: &Compared<'_>| other.entry.subject.name.matches('/').count() >= 2;
    let mut terms = names.flat_map(|name| &name.terms);
    device.model.keys(Term::is_number) != 0
        && (terms.any(|term| term.role == Role::Kind) || entries.iter().any(lists_units))
}

impl fmt::Display for NoResemblance {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.write_str(match self.0 {
            Relation::Same | Relation::Mentioned | Relation::Unknown => "no entry names this model",
            Relation::Other => "no entry names this vendor",
        })
    }
}
