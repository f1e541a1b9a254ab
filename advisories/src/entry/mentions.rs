//! Products that an advisory's prose mentions although no entry names them.

use std::collections::HashSet;

use crate::limits::MENTIONS_BYTES_MAX;
use crate::name::{Role, Term, split};
use crate::text::{has_digit, is_among, sentences};

/// The keys of the proper names in the prose, separated by spaces; `|` separates names.
#[derive(Debug, Clone, Default)]
pub(crate) struct Mentions {
    stated: String,
    /// Those in sentences such as "X is not affected".
    denied: String,
}

const DENIALS: [&str; 6] = [
    "not affect",
    "not impact",
    "not vulnerable",
    "unaffected",
    "none of the vulnerabilities",
    "no impact",
];

impl Mentions {
    /// `texts` count in full, `remarks` only with what they deny.
    pub(crate) fn new<'a>(
        texts: impl Iterator<Item = &'a str>,
        remarks: impl Iterator<Item = &'a str>,
    ) -> Self {
        let mut mentions = Self::default();
        let mut seen = HashSet::new();
        let all = texts
            .map(|it| (it, true))
            .chain(remarks.map(|it| (it, false)));
        for (text, is_stated) in all.filter(|(text, _)| seen.insert(*text)) {
            for sentence in sentences(text) {
                let lower = sentence.to_ascii_lowercase();
                if DENIALS.iter().any(|denial| lower.contains(denial)) {
                    push_names(&mut mentions.denied, sentence);
                } else if is_stated {
                    push_names(&mut mentions.stated, sentence);
                }
            }
        }
        mentions
    }

    /// Whether the prose has the [`phrase`](crate::name::Model::phrase) and does not deny it.
    pub(crate) fn contains(&self, phrase: &str) -> bool {
        self.stated.contains(phrase) && !self.denied.contains(phrase)
    }
}

fn push_names(names: &mut String, sentence: &str) {
    if names.len() >= MENTIONS_BYTES_MAX {
        return;
    }
    let mut pieces = sentence
        .split(' ')
        .filter(|it| !it.contains("://"))
        .peekable();
    let is_proper = |piece: &str| piece.contains(char::is_uppercase) || has_digit(piece);
    // A capital at the start of a sentence marks no name, unless another follows.
    let first = pieces
        .next()
        .filter(|_| pieces.peek().is_none_or(|next| is_proper(next)));
    for piece in first.into_iter().chain(pieces).chain(["and"]) {
        let is_key = || split(piece).iter().any(|term| term.role == Role::Key);
        if is_proper(piece) {
            let keys = split(piece).into_iter().filter(Term::is_named);
            keys.for_each(|key| names.extend([" ", &key.text]));
        } else if !names.ends_with('|') && (is_among(piece, "and or") || is_key()) {
            names.push_str(" |");
        }
    }
}
