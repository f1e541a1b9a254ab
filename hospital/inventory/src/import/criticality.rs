//! How a list says that a device supports life. A part of a cell is enough to say that it does;
//! only a whole cell says that it does not.

use super::meaning::{Meaning, yes_or_no};
use super::names::{rank, terms};
use crate::field::standard_criticality;

/// Whether a column is like `Life Support (Y/N)` or `IS_LIFESUPPORT`.
pub(super) fn is_mark_column(column: &str) -> bool {
    let name = terms(column).concat();
    let has_other_subject = OTHER_SUBJECTS.split(' ').any(|part| name.contains(part));

    (has_stem(&name) && !has_other_subject) || rank("ls lsflag lsyn", &name).is_some()
}

/// Whether such a column is like `Non-Life Support`, where `No` may stand for life support.
pub(super) fn is_negated_column(column: &str) -> bool {
    let terms = terms(column);
    let legend = terms.iter().position(|term| yes_or_no(term) == Some(true));
    let name = terms.split_at(legend.unwrap_or(terms.len())).0;

    is_negated(name)
}

/// Reads a cell of a column such as `Life Support`.
pub(super) fn read_mark(cell: &str) -> Meaning {
    let terms = terms(cell);
    let first = cell.split([' ', ',', ';', '(', '*']).next().unwrap_or(cell);
    let is_yes_with_remark = yes_or_no(first) == Some(true) && !is_negated(&terms);
    let is_denied = is_plain(cell) && rank(DENIALS, &terms.concat()).is_some();

    match yes_or_no(cell) {
        Some(true) => Meaning::Yes,
        Some(false) => Meaning::No,
        None if is_denied => Meaning::No,
        None if is_yes_with_remark || is_most_critical(cell) => Meaning::Yes,
        None => Meaning::Unknown,
    }
}

/// Reads a cell of a column such as `Risk Category`.
pub(super) fn read_category(cell: &str) -> Meaning {
    if is_most_critical(cell) {
        return Meaning::LifeSupport;
    }

    let mut lower = [Meaning::Diagnostic, Meaning::Administrative].into_iter();
    let named = lower.find(|meaning| meaning.as_str() == standard_criticality(cell));

    named.filter(|_| is_plain(cell)).unwrap_or(Meaning::Unknown)
}

/// Whether a cell is like `High Risk (Life Support)`, and not negated.
pub(super) fn is_most_critical(text: &str) -> bool {
    let terms = terms(text);
    let name = terms.concat();

    has_stem(&name) && !name.contains("endoflife") && !is_negated(&terms)
}

fn has_stem(name: &str) -> bool {
    STEMS.split(' ').any(|stem| name.contains(stem))
}

fn is_negated(terms: &[String]) -> bool {
    let has_prefix = |term: &str| NEGATED_STEMS.split(' ').any(|stem| term.contains(stem));

    terms
        .iter()
        .any(|term| rank(NEGATIONS, term).is_some() || has_prefix(term))
}

/// Whether a cell has no question mark, footnote or other symbol that may qualify it.
fn is_plain(cell: &str) -> bool {
    cell.chars()
        .all(|letter| letter.is_ascii_alphanumeric() || " -–_.:()".contains(letter))
}

// As `terms` spells them, joined.
const STEMS: &str = "lifesup lifesust lifecritical lifesaving lebenserhalt soportevital \
    soportedevida supportovitale suportedevida suporteavida supportvital supportdevie \
    maintienenvie maintiendelavie levensondersteun livsuppehall podtrzymywaniezycia 生命維持";
const OTHER_SUBJECTS: &str = "endoflife supportend supportdate supportnote supportcomment";
const NEGATIONS: &str = "no non not n false without nicht nein kein keine ohne sin sans pas hors \
    senza sem nao niet geen ej icke nie";
const NEGATED_STEMS: &str = "nonlife notlife nolife nichtlebens 非";
const DENIALS: &str = "nonlifesupport notlifesupport nolifesupport nichtlebenserhaltend";
