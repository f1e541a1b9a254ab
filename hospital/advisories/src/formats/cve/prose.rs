//! Finds products and their versions in prose: "A flaw in Orbis 5 before 2.1 allows access".

use crate::name::{Term, split};
use crate::text::{has_digit, is_among, sentences, tokens};
use crate::version::{Version, Versions, is_grammar, starts_with_addition};

/// What may be a product, with the versions that follow it.
pub(super) struct Phrase {
    /// Empty if no name stands before the versions.
    pub(super) name: String,
    /// `None` if no versions follow the name.
    pub(super) versions: Option<Versions>,
    /// Whether nothing follows the versions that may extend them.
    pub(super) is_closed: bool,
    /// Whether its sentence speaks of a fix, which these versions may have.
    pub(super) is_near_fix: bool,
}

impl Phrase {
    /// The rows of capitalized terms, if the name has others that may be no part of it.
    pub(super) fn shorter_names(&self) -> Vec<String> {
        let is_uncertain =
            |piece: &&str| !is_marked(piece) && *piece != "and" && has_proper_term(piece);
        let pieces: Vec<&str> = self.name.split(' ').collect();
        let rows = pieces.split(is_uncertain).map(name_of);
        rows.filter(|row| !row.is_empty() && *row != self.name)
            .collect()
    }
}

pub(super) fn phrases(text: &str) -> Vec<Phrase> {
    sentences(text).into_iter().flat_map(of_sentence).collect()
}

fn of_sentence(sentence: &str) -> Vec<Phrase> {
    let spaced = sentence.replace(',', ", ");
    let pieces: Vec<&str> = spaced.split_whitespace().collect();
    let is_denial = DENIALS.iter().any(|denial| sentence.contains(denial));
    let is_near_fix = tokens(sentence).any(|it| is_among(it, FIXES) || is_among(it, FIX_TERMS));

    let mut phrases = Vec::new();
    let mut is_about_fix = false;
    let mut start = 0;
    let mut at = 0;
    while at <= pieces.len() {
        let count = count_versions(&pieces[at..]);
        let piece = pieces.get(at).map(|piece| bare(piece));
        is_about_fix |= piece.is_some_and(|piece| is_among(piece, FIXES));
        if count == 0 && piece.is_some_and(|piece| !ends_name(piece, at)) {
            at += 1;
            continue;
        }

        let (own, following) = pieces[at..].split_at(count);
        let versions = match own {
            [] => None,
            _ if is_denial || is_about_fix => Some(Versions::Unreadable),
            _ => Some(Versions::parse(&own.join(" ").replace(['(', ')'], " "))),
        };
        let name = name_of(&pieces[start..at]);
        if versions.is_some() || (!name.is_empty() && !is_denial) {
            let is_end = |next: &&str| !is_marked(next) && !is_among(bare(next), CONTINUATIONS);
            phrases.push(Phrase {
                name,
                versions,
                is_closed: following.first().is_none_or(is_end),
                is_near_fix,
            });
        }
        at += count.max(1);
        start = at;
    }
    phrases
}

/// How many pieces at the start state versions.
fn count_versions(pieces: &[&str]) -> usize {
    let Some(first) = pieces.first().map(|first| bare(first)) else {
        return 0;
    };
    if !is_among(first, OPENINGS) && !is_certain_version(first) {
        return 0;
    }

    let mut count = 0;
    let mut previous = "";
    let mut initial = None;
    for (piece, length) in pieces.iter().map(|it| bare(it)).zip(1..=PIECES_MAX) {
        // In a list, `B450` is the next model, unless the versions begin with that letter too.
        let is_expected = (is_grammar(previous) && !is_among(previous, "and or &"))
            || piece.starts_with(char::is_numeric)
            || piece.chars().next() == initial;
        let is_version = is_expected && is_marked(piece) && Version::parse(piece).is_some();
        let is_all = is_among(previous, "all") && is_among(piece, "version versions");
        let is_suffix = count > 0 && (is_among(piece, RELATIONS) || starts_with_addition(piece));
        if is_version || is_certain_version(piece) {
            initial = piece.chars().next();
            count = length;
        } else if is_all || is_suffix {
            count = length;
        } else if !is_grammar(piece) || is_among(piece, "is are the of by using") {
            break;
        }
        previous = piece;
    }
    count
}

/// `2.1` and `v2`, but neither the model `V60` nor a scanner's `1.5T`.
fn is_certain_version(piece: &str) -> bool {
    let piece = piece.trim_start_matches(['<', '>', '=']);
    let is_certain = |version: Version| version.is_unmistakable() || piece.starts_with('v');
    has_digit(piece) && !piece.ends_with('T') && Version::parse(piece).is_some_and(is_certain)
}

/// Within a sentence, the `A` of "Orbis A" is no article.
fn ends_name(piece: &str, position: usize) -> bool {
    is_among(piece, SEPARATORS) && (position == 0 || !is_marked(piece) || piece.len() > 3)
}

/// Empty unless a piece has a capital or a digit.
fn name_of(pieces: &[&str]) -> String {
    let name = pieces.join(" ");
    if !is_marked(&name) {
        return String::new();
    }
    let name = name.trim_start_matches("and ").trim_end_matches(" and");
    name.trim_matches([' ', ',', ':', ';', '.'])
        .replace("'s ", " ")
}

/// Whether both names have a term that unrelated products hardly share.
pub(super) fn share_proper_term(one: &str, other: &str) -> bool {
    let is_shared = |own: &str| tokens(other).any(|token| token.eq_ignore_ascii_case(own));
    tokens(one).any(|own| is_shared(own) && has_proper_term(own))
}

fn has_proper_term(piece: &str) -> bool {
    split(piece).iter().any(Term::is_distinctive)
}

fn is_marked(piece: &str) -> bool {
    piece.contains(char::is_uppercase) || has_digit(piece)
}

fn bare(piece: &str) -> &str {
    piece.trim_matches(['(', ')', ',', ';', ':', '.', '"'])
}

/// No name has one of these.
const SEPARATORS: &str = "a an the this that these which in on of for to by at as via from with \
    within when where if it its is are was were has have had do does can could may might allow \
    allows contain contains use uses affect affects affected affecting including exists \
    vulnerability vulnerabilities issue flaw certain multiple some all before prior through";
/// With one of these, versions may begin.
const OPENINGS: &str = "version versions ver revision revisions rev release releases firmware \
    software all before prior earlier below through up from between < <=";
const RELATIONS: &str = "prior earlier before below lower older previous later newer higher above";
const CONTINUATIONS: &str =
    "and or & with without except excluding as plus possibly onwards for on";
/// The versions after one of these are not the affected ones.
const FIXES: &str = "fixed patched resolved addressed corrected upgrade upgrading updating";
const FIX_TERMS: &str = "fix fixes patch patches addresses resolves corrects mitigates update";
const DENIALS: [&str; 5] = [
    "not affect",
    "not impact",
    "not vulnerable",
    "unaffected",
    " fixes ",
];
/// A longer list of versions is read in parts.
const PIECES_MAX: usize = 200;
