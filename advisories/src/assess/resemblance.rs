//! Searches a whole advisory for a device that no entry identifies.

use std::fmt;

use super::compared::{Compared, Relation, has_one_product};
use crate::device::Device;
use crate::entry::{Mention, Source};
use crate::model::Content;
use crate::name::{Difference, Fit, Level, Term, compare};

/// Nothing in an advisory resembles a device, but for entries that are settled. Only [`search`]
/// makes one.
#[derive(Debug)]
pub(super) struct NoResemblance(Relation);

/// The proof, or else the reason for a question.
pub(super) fn search(
    content: &Content,
    device: &Device,
    relation: Relation,
    entries: &[Compared<'_>],
) -> Result<NoResemblance, String> {
    if relation == Relation::Other {
        return Ok(NoResemblance(relation));
    }
    if content.mentions.is_cut {
        return Err("the advisory has too many names to search for this model".to_owned());
    }
    let model = &device.model;
    let all_keys = model.keys(|_| true);
    if all_keys == 0 && relation == Relation::Same {
        let mut names = content
            .entries
            .iter()
            .flat_map(|entry| &entry.subject.names);
        if model.describes(&content.title) || names.any(|name| model.describes(&name.terms)) {
            return Err(
                "the advisory names such devices, and the inventory has no model".to_owned(),
            );
        }
    }
    // A name such as "cobas" has no capital to mark it.
    let is_single = all_keys.count_ones() == 1 && relation == Relation::Same && entries.is_empty();
    let token = model
        .terms
        .iter()
        .find(|term| is_single && term.is_proper(5));
    let mut question = token
        .map(|token| &token.text)
        .filter(|token| content.mentions.has_name(token));
    for mention in content.mentions.near(model) {
        let fit = compare(&mention.name, model, &[]);
        let Some(fit) = fit.filter(|fit| fit.keys != 0 && fit.is_possible()) else {
            continue;
        };
        let is_whole = fit.keys == all_keys;
        let is_clear = match relation {
            // Prose is full of numbers, such as ports and voltages.
            _ if !is_whole
                && fit.weight <= 3
                && fit.keys & !model.keys(Term::is_number) == 0
                && fit.level > Level::Covered =>
            {
                false
            }
            Relation::Same => fit.is_specific || (is_whole && fit.level == Level::Exact),
            Relation::Mentioned => fit.is_specific && (is_whole || fit.level <= Level::Shortened),
            Relation::Unknown | Relation::Other => {
                is_whole && fit.is_specific && mention.source == Source::Title
            }
        };
        if mention.source == Source::Denial {
            if is_whole && fit.level <= Level::Shortened {
                return Ok(NoResemblance(relation));
            }
        } else if is_clear && !is_settled(content, device, entries, mention, fit) {
            question = question.or(Some(&mention.text));
        }
    }
    match question {
        Some(text) => Err(format!(
            "no entry names this model, but the advisory mentions {text}"
        )),
        None => Ok(NoResemblance(relation)),
    }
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
    // The title's name for the only product is as good as the entry's.
    if source == Source::Title
        && fit.level <= Level::Covered
        && !entries.iter().any(|entry| entry.fit.is_possible())
        && has_one_product(&content.entries)
        && !are_numbered()
    {
        return false;
    }
    // The entries list which members of "the 3000 series" are affected.
    let is_member = |other: &&Compared<'_>| other.fit.level == Level::Sibling(Difference::Number);
    let is_in_entry = || {
        content
            .entries
            .iter()
            .any(|entry| entry.subject.text.contains(&mention.text))
    };
    if fit.is_by_family && entries.iter().filter(is_member).count() >= 2 && !is_in_entry() {
        return true;
    }
    let numbers = device.model.keys(Term::is_number);
    entries.iter().any(|entry| fit.keys & !entry.fit.keys == 0)
        || (source == Source::Title && numbers != 0 && fit.keys & numbers == 0 && are_numbered())
}

impl fmt::Display for NoResemblance {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.write_str(match self.0 {
            Relation::Same | Relation::Mentioned | Relation::Unknown => "no entry names this model",
            Relation::Other => "no entry names this vendor",
        })
    }
}
