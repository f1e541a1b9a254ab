//! Order numbers and abbreviations, by which inventories name a product without its name.

use super::terms::Term;
use super::vocabulary::is_everyday;

/// The names of models have fewer digits: `QB-6701A`.
const ORDER_DIGITS_MIN: usize = 5;
/// A longer run of letters is a word.
const ABBREVIATION_LETTERS_MAX: usize = 6;

/// The form of each order number among the terms, with `9` for a digit and `a` for a letter.
pub(crate) fn order_number_forms(terms: &[Term]) -> impl Iterator<Item = String> {
    codes(terms).filter_map(order_number_form)
}

/// Whether nothing but order numbers tells these terms from another model.
pub(super) fn has_only_order_numbers(terms: &[Term]) -> bool {
    let mut distinctive = codes(terms)
        .filter(|code| code.iter().any(Term::is_distinctive))
        .peekable();
    distinctive.peek().is_some() && distinctive.all(|code| order_number_form(code).is_some())
}

/// Whether an order number begins with `first`, which is one of the terms.
pub(super) fn starts_order_number(terms: &[Term], first: &Term) -> bool {
    codes(terms).any(|code| std::ptr::eq(&code[0], first) && order_number_form(code).is_some())
}

/// Whether the model is the name with letters left out: `LF 4000` of `Lumifuse 4000`. `written`
/// has the capitals of the name.
pub(super) fn abbreviates(model: &[Term], name: &[Term], written: &str) -> bool {
    let keys = model.iter().filter(|term| term.is_distinctive());
    let is_in_name = |key: &&Term| name.iter().any(|term| term.text == key.text);
    let (shared, own): (Vec<_>, Vec<_>) = keys.partition(is_in_name);
    let (numbers, letters): (Vec<&Term>, Vec<_>) = own.into_iter().partition(|it| it.is_number());
    let is_numbered = name.iter().any(|term| term.is_key() && term.is_number());
    // Two letters before a number are the name of a model, as in `QX50`.
    let is_code = letters.iter().all(|key| !key.has_letters(3));
    let has_other_number = !numbers.is_empty() && (is_numbered || is_code);
    if letters.is_empty() || has_other_number {
        return false;
    }

    // Most names have two or three given letters somewhere, so something else must agree too.
    let shares_number = shared.iter().any(|key| key.is_number());
    let is_plausible = |short: &str| {
        let starts_term = name.iter().any(|term| term.text.starts_with(short));
        let has_initials = short
            .get(..2)
            .is_some_and(|it| initials(written).contains(it));
        !is_everyday(short) && (shares_number || has_initials || (starts_term && short.len() >= 3))
    };
    letters
        .iter()
        .all(|key| (0..name.len()).any(|at| shortens(key, &name[at..])) && is_plausible(&key.text))
}

/// Whether the terms begin with a word, and have the letters of `short` in their order.
fn shortens(short: &Term, terms: &[Term]) -> bool {
    let mut letters = terms.iter().flat_map(|term| term.text.bytes());
    (2..=ABBREVIATION_LETTERS_MAX).contains(&short.text.len())
        && terms[0].is_key()
        && terms[0].has_letters(4)
        && terms[0].first == short.first
        && short.text.bytes().all(|own| letters.any(|it| it == own))
}

/// The capitals that follow no other, in lower case: `dlp` of `DoseLine PACS`.
fn initials(written: &str) -> String {
    let runs = written.split(|letter: char| !letter.is_uppercase());
    let firsts = runs.filter_map(|run| run.chars().next());
    firsts.flat_map(char::to_lowercase).collect()
}

/// The runs of terms that have no space between them.
fn codes(terms: &[Term]) -> impl Iterator<Item = &[Term]> {
    terms.chunk_by(|_, next| next.is_attached)
}

fn order_number_form(code: &[Term]) -> Option<String> {
    let characters = code.iter().flat_map(|term| term.text.chars());
    let form: String = characters
        .map(|it| if it.is_ascii_digit() { '9' } else { 'a' })
        .collect();
    let has_many_digits = form.matches('9').count() >= ORDER_DIGITS_MIN;
    // Hewlett-Packard's scheme, which Agilent and Philips have retained: `M8007A`.
    (has_many_digits || form == "a9999a").then_some(form)
}
