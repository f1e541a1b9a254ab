//! The proper names in an advisory's title, entries, notes and remediations.

use std::collections::{BTreeSet, HashSet};

use super::Entry;
use crate::limits::{MENTIONS_MAX, NAME_CHARS_MAX};
use crate::name::{Form, Model, Name, Vendor, expand, is_of_health_care};
use crate::text::{clean, has_digit, is_among, sentences, tokens};

/// Each name once, with an index.
#[derive(Debug, Clone, Default)]
pub(crate) struct Mentions {
    pub(crate) all: Vec<Mention>,
    /// Stems with positions in `all`, ascending.
    index: Vec<(u64, usize)>,
    /// The words in lower case, some of which are names too. Each is between spaces.
    lower_case: String,
    /// The advisory has more names than these.
    pub(crate) is_cut: bool,
    /// Its text shows that it is about medical products.
    pub(crate) has_health_care: bool,
}

/// Words in a row that have capitals or digits.
#[derive(Debug, Clone)]
pub(crate) struct Mention {
    pub(crate) text: String,
    pub(crate) name: Name,
    pub(crate) source: Source,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub(crate) enum Source {
    Title,
    Prose,
    /// A sentence such as "X is not affected", without any reservation.
    Denial,
}

const DENIALS: [&str; 6] = [
    "not affect",
    "not impact",
    "not vulnerable",
    "unaffected",
    "none of the vulnerabilities",
    "no impact",
];
const RESERVATIONS: &str = "if when unless but while whereas unlike only except other with without \
                            after before since later version versions cve although however yet \
                            whether may might likely probably wrongly incorrectly erroneously \
                            mistakenly previously earlier initially";
/// A longer row of words is a list, and is read in parts.
const TOKENS_MAX: usize = 8;

impl Mentions {
    pub(crate) fn new(title: &str, texts: &[&str], entries: &[Entry]) -> Self {
        let vendor = entries
            .first()
            .map(|entry| entry.subject.vendor.clone())
            .unwrap_or_default();
        let mut mentions = Self::default();
        let mut seen_texts = HashSet::new();
        let mut seen_names = HashSet::new();
        let mut lower_case = BTreeSet::new();
        // Plain names of entries are compared as entries.
        let subjects = entries
            .iter()
            .map(|entry| &entry.subject)
            .filter(|subject| subject.models.is_none());
        let listed: HashSet<&str> = subjects.map(|subject| subject.name.as_str()).collect();
        let texts = texts.iter().filter(|text| seen_texts.insert(**text));
        let prose = texts
            .flat_map(|text| text.lines())
            .flat_map(sentences)
            .map(|sentence| (sentence, source_of(sentence)));
        for (sentence, source) in [(title, Source::Title)].into_iter().chain(prose) {
            let pieces = sentence
                .split(' ')
                .map(|token| token.trim_end_matches([',', '.']));
            let is_lower = |token: &&str| {
                source != Source::Denial
                    && token.len() >= 5
                    && token.chars().all(char::is_lowercase)
            };
            mentions.has_health_care |= tokens(sentence).any(is_of_health_care);
            lower_case.extend(pieces.filter(is_lower));
            for name in names_in(sentence, source) {
                mentions.is_cut = mentions.all.len().max(seen_names.len()) >= MENTIONS_MAX;
                let is_listed = source == Source::Prose && listed.contains(name.as_str());
                if !mentions.is_cut && !is_listed && seen_names.insert((name.clone(), source)) {
                    mentions.push(&name, source, &vendor);
                }
            }
        }
        mentions.lower_case = lower_case
            .into_iter()
            .flat_map(|token| [" ", token])
            .chain([" "])
            .collect();
        mentions.index.sort_unstable();
        mentions
    }

    /// Those that share a stem with the model, the title's first.
    pub(crate) fn near(&self, model: &Model) -> impl Iterator<Item = &Mention> {
        let mut positions = Vec::new();
        for stem in &model.stems {
            let start = self.index.partition_point(|(own, _)| own < stem);
            let found = self.index[start..]
                .iter()
                .take_while(|(own, _)| own == stem);
            positions.extend(found.map(|(_, at)| *at));
        }
        positions.sort_unstable();
        positions.dedup();
        positions.into_iter().map(|at| &self.all[at])
    }

    /// Whether the prose has this word in lower case.
    pub(crate) fn has_name(&self, token: &str) -> bool {
        self.lower_case.contains(&format!(" {token} "))
    }

    fn push(&mut self, text: &str, source: Source, vendor: &Vendor) {
        let names = if text.contains('/') {
            expand(text, "", vendor)
        } else {
            vec![Name::new(text, "", vendor, Form::Full)]
        };
        for mut name in names
            .into_iter()
            .filter(|name| name.form == Form::Full && !vendor.has_all(&name.terms))
        {
            name.terms.shrink_to_fit();
            let stems = name.stems().into_iter();
            self.index.extend(stems.map(|stem| (stem, self.all.len())));
            self.all.push(Mention {
                text: text.to_owned(),
                name,
                source,
            });
        }
    }
}

fn source_of(sentence: &str) -> Source {
    let lower = sentence.to_ascii_lowercase();
    let is_plain = || {
        !tokens(&lower).any(|token| is_among(token, RESERVATIONS))
            && !lower.split(' ').any(is_version)
            && lower.matches("not ").count() <= 1
            && ["affect", "impact", "vulnerable"]
                .iter()
                .map(|verb| lower.matches(verb).count())
                .sum::<usize>()
                <= 1
    };
    if DENIALS.iter().any(|denial| lower.contains(denial)) && is_plain() {
        Source::Denial
    } else {
        Source::Prose
    }
}

fn is_version(token: &str) -> bool {
    let number = token.trim_start_matches(['v', 'V', '<', '>', '=']);
    number.starts_with(char::is_numeric) && number.trim_end_matches('.').contains('.')
}

fn names_in(sentence: &str, source: Source) -> Vec<String> {
    const IDS: [&str; 4] = ["CVE-", "CWE-", "ICSA-", "ICSMA-"];
    let is_proper = |token: &str| {
        let is_marked = token.contains(char::is_uppercase)
            || has_digit(token)
            || matches!(token, "series" | "family");
        (is_marked || source == Source::Title)
            && !matches!(token, "and" | "Vulnerability" | "Vulnerabilities")
            && !is_version(token)
            && !IDS.iter().any(|id| token.starts_with(id))
    };
    let mut names = Vec::new();
    for clause in sentence.split([',', ';', ':', '(', ')', '|', '"']) {
        let pieces = clause
            .split_whitespace()
            .filter(|token| !token.starts_with("//") && !token.contains('@'));
        let pieces: Vec<&str> = pieces.flat_map(|token| token.split('_')).collect();
        let rows = pieces
            .split(|token| !is_proper(token))
            .flat_map(|row| row.chunks(TOKENS_MAX));
        names.extend(rows.map(|row| clean(row.join(" ").trim_end_matches('.'), NAME_CHARS_MAX)));
    }
    names
}
