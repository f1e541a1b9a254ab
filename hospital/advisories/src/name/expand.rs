//! Expands the name in an entry to the names that it stands for: `EPIQ/Affiniti`,
//! `MX800/700/600`, `Enterprise (IBE)`.

use super::terms::{Term, append_optional, split, split_name, stems};
use super::vendor::Vendor;
use super::vocabulary::Role;
use crate::limits::{NAMES_MAX, TERMS_MAX};
use crate::text::{has_digit, is_among, split_once, split_parentheses};

#[derive(Debug, Clone)]
pub(crate) struct Name {
    pub(crate) terms: Vec<Term>,
    pub(crate) form: Form,
    /// It is called a series or a family.
    pub(super) is_family: bool,
}

/// How far a model may differ from a name.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Form {
    /// An ordinary name; a model may be longer or shorter.
    Full,
    /// Only descriptive terms, such as `Web Viewer`.
    Generic,
    /// An abbreviation or a part number; a model has all of it.
    Alias,
    /// A software package; a model is exactly that.
    Package,
    /// The line whose models the entry lists, or initials; it raises a question at most.
    Family,
}

/// So many acronyms in a row are a list.
const ACRONYMS_MIN: usize = 6;
const FAMILIES: &str = "series family families range line";

impl Name {
    /// `context` has the terms that a model may have besides.
    pub(crate) fn new(text: &str, context: &str, vendor: &Vendor, mut form: Form) -> Self {
        let mut terms = split_name(text);
        if form != Form::Alias {
            vendor.mark_in(&mut terms);
        }
        if form == Form::Full
            && terms.iter().any(Term::is_key)
            && !terms.iter().any(Term::is_distinctive)
        {
            form = Form::Generic;
        }
        if !terms.iter().any(Term::is_key) {
            let is_vendor = terms.iter().all(|term| term.role == Role::Optional);
            for term in terms
                .iter_mut()
                .filter(|it| is_vendor || it.role != Role::Optional)
            {
                term.role = Role::Key;
            }
            if form == Form::Full && !is_vendor {
                form = Form::Generic;
            }
        }
        append_optional(&mut terms, context);
        let is_family = terms.iter().any(|term| is_among(&term.text, FAMILIES));
        Self {
            terms,
            form,
            is_family,
        }
    }

    /// The keys under which it is indexed. A model may join a key to the word before it.
    pub(crate) fn stems(&self) -> Vec<u64> {
        let end = self
            .terms
            .iter()
            .rposition(|term| {
                term.is_key() || (self.form == Form::Generic && term.role == Role::Kind)
            })
            .map_or(0, |last| last + 1);
        let mut found = stems(&self.terms, Term::is_key);
        found.extend(stems(&self.terms[..end], |term| !term.is_key()));
        // Stems of one character would find nearly every name.
        if self
            .terms
            .iter()
            .any(|term| term.is_distinctive() && term.text.len() > 1)
        {
            found.retain(|stem| *stem > u8::MAX.into());
        }
        found
    }

    /// Adds the terms of a model number, all of which a model must have.
    pub(crate) fn with_number(mut self, number: &str) -> Self {
        let at = self
            .terms
            .iter()
            .rposition(Term::is_key)
            .map_or(0, |at| at + 1);
        self.terms.splice(at..at, split(number));
        self.terms.truncate(TERMS_MAX);
        self
    }

    /// Marks `Model 8015`, and numbers of five digits, where other keys name the product too.
    fn with_catalog_numbers(mut self) -> Self {
        let has_letters = |term: &Term| term.role == Role::Key && term.has_letters(3);
        if !self.terms.iter().any(has_letters) {
            return self;
        }
        let mut is_announced = false;
        let mut was_catalog = false;
        for term in &mut self.terms {
            is_announced |= was_catalog && term.is_attached;
            let is_long = term.is_long_number() && (is_announced || term.text.len() >= 5);
            if term.role == Role::Key && is_long && !term.is_joined {
                term.role = Role::Catalog;
            }
            was_catalog = term.role == Role::Catalog;
            is_announced = is_among(&term.text, "model number");
        }
        self
    }
}

pub(crate) fn expand(text: &str, context: &str, vendor: &Vendor) -> Vec<Name> {
    let (outside, remarks) = split_parentheses(text);
    let (outside, addition) = outside.split_once(" w/ ").unwrap_or((&outside, ""));
    // The last word of "5100 and 5200 series" is about both.
    let family = outside
        .split(' ')
        .find(|token| is_among(token, FAMILIES))
        .unwrap_or_default();
    let optional = format!("{} {addition} {context} {family}", remarks.join(" "));
    let mut names: Vec<Name> = alternatives(outside)
        .iter()
        .chain(&with_optional_letters(text))
        .map(|it| Name::new(it, &optional, vendor, Form::Full).with_catalog_numbers())
        .collect();
    let whole = format!("{text} {context}");
    let aliases = remarks.iter().flat_map(|remark| aliases(remark));
    names.extend(aliases.map(|alias| Name::new(alias, &whole, vendor, Form::Alias)));
    names.extend(initials(outside).map(|it| Name::new(&it, "", vendor, Form::Family)));
    names.retain(|name| name.terms.iter().any(Term::is_key));
    names.truncate(NAMES_MAX);
    names
}

/// `FX5U(C)` is also `FX5UC`.
fn with_optional_letters(text: &str) -> Option<String> {
    let (before, rest) = text.split_once('(')?;
    let (letters, after) = rest.split_once(')')?;
    (letters.len() <= 2 && before.ends_with(char::is_alphanumeric))
        .then(|| format!("{before}{letters}{}", split_parentheses(after).0))
}

/// Publishers drop the commas of lists: `5210 5230`, `iQ-R iQ-F`.
fn with_commas(text: &str) -> String {
    let is_code = |token: &str| has_digit(token) && token.len() >= 3;
    let are_items = |one: &str, other: &str| {
        let is_number = |token: &str| token.starts_with(char::is_numeric);
        let is_alike = if is_number(one) {
            is_number(other) && one.len().abs_diff(other.len()) <= 1
        } else {
            one.chars().next() == other.chars().next()
        };
        is_alike && ((is_code(one) && is_code(other)) || (one.contains('-') && other.contains('-')))
    };
    let is_acronym = |token: &&str| token.len() <= 4 && token.chars().all(char::is_uppercase);
    let is_list = text.split_whitespace().take_while(is_acronym).count() >= ACRONYMS_MIN;
    let mut listed = String::new();
    let mut previous = "";
    for token in text.split_whitespace() {
        listed.extend([
            if is_list || are_items(previous, token) {
                ", "
            } else {
                " "
            },
            token,
        ]);
        previous = token;
    }
    listed
}

/// The capitals of a name without numbers, by which people may abbreviate it.
fn initials(name: &str) -> Option<String> {
    let letters = name.chars().zip(name.chars().skip(1));
    let starts = letters.filter(|(one, next)| one.is_ascii_uppercase() && next.is_lowercase());
    let initials: String = starts.map(|(initial, _)| initial).collect();
    ((3..=5).contains(&initials.len()) && !has_digit(name)).then_some(initials)
}

/// The abbreviation, the part numbers or the included models in a remark.
fn aliases(remark: &str) -> Vec<&str> {
    if let Some(included) = ["including", "incl."]
        .iter()
        .find_map(|cue| remark.strip_prefix(cue))
        .filter(|included| has_digit(included))
    {
        let is_code = |code: &&str| {
            has_digit(code)
                && !code.contains('.')
                && (code.len() >= 5 || code.starts_with(char::is_uppercase))
        };
        return included.split([' ', '/', ',']).filter(is_code).collect();
    }
    if let Some(("", numbers)) = split_once(remark, "part number") {
        let is_code = |code: &&str| code.len() >= 5 && !code.contains(char::is_lowercase);
        return numbers.split([' ', '/', ',']).filter(is_code).collect();
    }
    let is_code = |code: &str| {
        code.starts_with(char::is_uppercase)
            && has_digit(code)
            && !code.contains('.')
            && code.split(' ').count() <= 2
    };
    if remark.contains(", ") && remark.split(", ").all(is_code) {
        return remark.split(", ").collect();
    }
    let capitals = remark.chars().filter(char::is_ascii_uppercase).count();
    let is_short = remark.replace(" - ", "-").split([' ', '/', ',']).count() <= 2;
    if !split(remark).iter().any(Term::is_distinctive) {
        return Vec::new();
    }
    let has_filler = || split(remark).iter().any(|term| term.role == Role::Filler);
    if is_short && (capitals >= 2 || has_digit(remark)) && !has_filler() {
        let is_list = remark
            .split('/')
            .all(|code| has_digit(code) && code.len() >= 4);
        return if is_list {
            remark.split('/').collect()
        } else {
            vec![remark]
        };
    }
    let is_part_number = |it: &&str| it.bytes().filter(u8::is_ascii_digit).count() >= 4;
    let pieces = remark.split([' ', '/', ',']).filter(is_part_number);
    pieces
        .filter(|it| !it.contains('.') && it.len() >= 5)
        .collect()
}

fn alternatives(text: &str) -> Vec<String> {
    let segments = segments(text);
    let Some((first, others)) = segments.split_first() else {
        return Vec::new();
    };
    let (stem, last) = first.rsplit_once(' ').unwrap_or(("", first));
    let letters = last
        .split(|it: char| it.is_ascii_digit())
        .next()
        .unwrap_or_default();
    let mut names = vec![first.clone()];
    for other in others.iter().take(NAMES_MAX) {
        let start = other.split(' ').next().unwrap_or_default();
        names.push(if !has_digit(last) || !has_digit(start) {
            other.clone()
        } else if start.starts_with(|it: char| it.is_ascii_digit()) {
            format!("{stem} {letters}{other}")
        } else {
            format!("{stem} {other}")
        });
    }
    // The letters of `R04/08/16CPU` end each number.
    let ending = others
        .last()
        .and_then(|last| last.split(' ').next())
        .unwrap_or_default();
    let suffix = ending.trim_start_matches(char::is_numeric);
    if suffix.len() >= 3 && suffix != ending && suffix.chars().all(char::is_uppercase) {
        let bare = names
            .iter_mut()
            .filter(|name| name.ends_with(char::is_numeric));
        bare.for_each(|name| name.push_str(suffix));
    }
    if !others.is_empty() {
        names.push(text.to_owned());
    }
    names
}

/// Splits at slashes, commas and "and", except within `PET/CT` and between descriptive terms.
fn segments(text: &str) -> Vec<String> {
    let mut segments: Vec<String> = Vec::new();
    let slashed = with_commas(text)
        .replace(" and ", " / ")
        .replace(" & ", " / ")
        .replace(" or ", " / ");
    for piece in slashed
        .split(['/', ','])
        .map(str::trim)
        .filter(|it| !it.is_empty())
    {
        match segments.last_mut() {
            Some(last) if belong_together(last, piece) => *last = format!("{last} {piece}"),
            Some(_) | None => segments.push(piece.to_owned()),
        }
    }
    segments
}

fn belong_together(left: &str, right: &str) -> bool {
    let left = split(left);
    let right = split(right);
    let (Some(before), Some(after)) = (left.last(), right.first()) else {
        return true;
    };
    let ends_in_number = before.is_number() || before.is_joined;
    let is_short = |term: &Term| !term.is_number() && term.text.len() <= 2;
    !right.iter().any(Term::is_distinctive)
        || (before.role != Role::Key && after.role != Role::Key && right.len() == 1)
        || (!ends_in_number
            && is_short(after)
            && !right.iter().any(|term| is_among(&term.text, FAMILIES))
            && !right.get(1).is_some_and(|next| next.is_attached))
        || (before.role == Role::Filler && after.role == Role::Filler)
}
