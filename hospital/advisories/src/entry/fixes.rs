//! The versions that remediations name: those with the fix, and those that are still vulnerable.

use std::collections::HashSet;

use super::offered::offered;
use crate::limits::FIXES_MAX;
use crate::name::split;
use crate::text::{has_digit, is_among, sentences, tokens};
use crate::version::{Token, Version, lex};

/// What the remediations of an entry add to its range.
#[derive(Debug, Clone, Default)]
pub(crate) struct Fixes {
    pub(crate) fixed: Vec<Version>,
    /// Where the other entries of the product end, if they are its other release trains.
    pub(crate) train_ends: Vec<Version>,
    /// The latest version that is named as still vulnerable, with the CVE numbers if any.
    pub(crate) remaining: Option<(Version, Vec<String>)>,
}

/// A sentence of a remediation that names versions.
#[derive(Debug)]
pub(crate) struct Statement {
    versions: Vec<Version>,
    terms: HashSet<String>,
    effect: Effect,
}

#[derive(Debug)]
enum Effect {
    Fixed,
    /// They fix some; the text does not state what is left.
    Partial,
    /// These vulnerabilities are left, or some that it does not name.
    Remaining(Vec<String>),
}

const FIX_STEMS: &str = "updat upgrad fix remediat mitigat address resolv releas patch correct";
const REMAINING: [&str; 9] = [
    "still present",
    "still vulnerable",
    "still affect",
    "remains vulnerable",
    " except ",
    "partially",
    "does not fix",
    "not fixed",
    "does not address",
];
/// With these behind it, a version alone does not show that a device has the fix.
const FURTHER_STEPS: [&str; 4] = [
    "and apply",
    "and run",
    "and install the patch",
    "then apply",
];
/// A number after one of these is not the version of a fix.
const NO_VERSION_AFTER: &str = "section chapter score from than before ios android windows tls ssl \
                                cvss fips ieee rev supporting beyond above after";

/// The sentences of a remediation that name versions. A vendor fix may have no verb, as in
/// "Service Tool: v1.10". The advisory has `vulnerability_count` vulnerabilities.
pub(crate) fn statements(text: &str, is_fix: bool, vulnerability_count: usize) -> Vec<Statement> {
    let statement = |sentence: &str| {
        let lower = sentence.to_ascii_lowercase();
        let items = sentence
            .split_once(": ")
            .filter(|(introduction, _)| introduces_fixes(introduction));
        let offers = items.map_or(sentence, |(_, items)| items);
        let versions = versions_in(offers, REMAINING.iter().any(|cue| lower.contains(cue)));
        let is_stem = |stem: &str| tokens(&lower).any(|token| token.starts_with(stem));
        let named = cve_numbers(&lower).len() + lower.matches("cwe-").count();
        let effect = if let Some(at) = REMAINING.iter().find_map(|cue| lower.find(cue)) {
            Effect::Remaining(cve_numbers(&lower[at..]))
        } else if (1..vulnerability_count).contains(&named)
            || FURTHER_STEPS
                .iter()
                .any(|cue| lower.rfind(cue).is_some_and(|at| has_digit(&lower[..at])))
        {
            Effect::Partial
        } else {
            Effect::Fixed
        };
        let has_verb = FIX_STEMS.split(' ').any(is_stem)
            || (lower.contains(": ") && lower.trim_end_matches('.').ends_with(" or later"))
            || matches!(effect, Effect::Remaining(_));
        (!versions.is_empty() && (is_fix || has_verb)).then(|| Statement {
            versions,
            terms: split(sentence).into_iter().map(|term| term.text).collect(),
            effect,
        })
    };
    let numbered = sentences(text).into_iter().filter(|it| has_digit(it));
    numbered.filter_map(statement).collect()
}

/// Whether a list of versions after this text has fixes: "Update to the following versions".
pub(crate) fn introduces_fixes(text: &str) -> bool {
    let lower = sentences(text)
        .pop()
        .unwrap_or_default()
        .to_ascii_lowercase();
    let has = |cues: &[&str]| cues.iter().any(|cue| lower.contains(cue));
    let is_offer = has(&[
        "has released",
        "released the following",
        "the following update",
        "the following fix",
    ]) || (has(&["updat", "upgrad"]) && has(&["to the following", "to the latest"]))
        || (has(&["new version"]) && has(&["available"]));
    is_offer
        && !has(&[
            "appli",
            "for the following",
            "following affected",
            "are affected",
            " not ",
        ])
        && !lex(&lower)
            .iter()
            .any(|token| matches!(token, Token::Version(version) if version.is_unmistakable()))
}

impl Statement {
    /// Whether it names a version with a fix for anything.
    pub(crate) fn has_fix(&self) -> bool {
        !matches!(self.effect, Effect::Remaining(_))
    }

    /// Without the fixes that are among the `affected` versions.
    pub(crate) fn without(mut self, affected: &[Version]) -> Self {
        if self.has_fix() {
            self.versions
                .retain(|fix| !affected.iter().any(|it| it.is(fix)));
        }
        self
    }

    pub(crate) fn has_term(&self, term: &str) -> bool {
        term.len() > 1 && self.terms.contains(term)
    }
}

impl Fixes {
    pub(crate) fn add(&mut self, statement: &Statement) {
        for version in &statement.versions {
            match &statement.effect {
                Effect::Fixed => self.add_fixed(version),
                Effect::Partial => {}
                Effect::Remaining(ids) => {
                    if self
                        .remaining
                        .as_ref()
                        .is_none_or(|(it, _)| version.reaches(it))
                    {
                        self.remaining = Some((version.clone(), ids.clone()));
                    }
                }
            }
        }
    }

    pub(crate) fn add_fixed(&mut self, version: &Version) {
        if self.fixed.len() < FIXES_MAX && !self.fixed.iter().any(|it| it.is(version)) {
            self.fixed.push(version.clone());
        }
    }
}

/// The versions that it offers, or all if it is about what remains vulnerable.
fn versions_in(sentence: &str, is_remaining: bool) -> Vec<Version> {
    let is_prose =
        |piece: &&str| !piece.contains("://") && !piece.contains('@') && !piece.contains("0.0.0.0");
    let prose: Vec<&str> = sentence.split(' ').filter(is_prose).collect();
    let lexed = lex(&prose.join(" "));
    let offered = offered(&lexed);
    let other = |at: usize| lexed.get(at).map_or("", Token::other);
    let versions = lexed.iter().enumerate().filter_map(|(at, token)| {
        let Token::Version(version) = token else {
            return None;
        };
        let is_named = is_among(other(at.wrapping_sub(1)), "version versions fw");
        let is_prefixed = version.to_string().starts_with(['V', 'v', 'R']);
        let introduction = other(at.wrapping_sub(if is_named { 2 } else { 1 }));
        let is_affected = is_among(other(at + 1), "and or")
            && is_among(other(at + 2), "prior earlier below lower older");
        let is_least = other(at + 1) == "or"
            && other(at + 2) == "later"
            && version.depth() > 0
            && version.to_string().starts_with(char::is_alphabetic);
        let is_fix = (version.is_unmistakable()
            || version.is_release_of_year()
            || is_named
            || is_prefixed
            || is_least)
            && !version.is_series()
            && !is_affected
            && (is_remaining || offered.contains(&at))
            && !is_among(introduction, NO_VERSION_AFTER);
        is_fix.then(|| version.clone())
    });
    versions.take(FIXES_MAX).collect()
}

fn cve_numbers(lower: &str) -> Vec<String> {
    let number = |rest: &str| {
        let end = rest.find(|it: char| !it.is_ascii_digit() && it != '-');
        format!("CVE-{}", &rest[..end.unwrap_or(rest.len())])
    };
    lower.split("cve-").skip(1).map(number).collect()
}
