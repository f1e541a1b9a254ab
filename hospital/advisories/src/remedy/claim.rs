//! What the clauses of a remediation claim about a fix.
//!
//! The category does not settle it: CISA files updates as mitigations, and any advice as a fix.

use crate::model::{Remediation, RemediationKind};
use crate::text::{fold, has_digit, is_among, sentences};

/// Of several claims about one product the greatest counts.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Claim {
    /// A fix exists, or is to be installed.
    Offered,
    Planned,
    Denied,
    /// The version with the fix is named.
    Versioned,
}

/// A part of a sentence with its claim.
pub(super) struct Clause {
    pub(super) claim: Claim,
    /// In lower case; versions and CVE numbers are whole, and a colon is a term.
    pub(super) terms: Vec<String>,
}

impl Claim {
    pub(super) fn is_fix(self) -> bool {
        matches!(self, Self::Offered | Self::Versioned)
    }
}

/// The category by what the text claims.
pub(crate) fn corrected_kind(remediation: &Remediation) -> RemediationKind {
    if ![RemediationKind::VendorFix, RemediationKind::Mitigation].contains(&remediation.kind) {
        return remediation.kind;
    }
    let clauses = clauses(remediation);
    let is_refusal =
        |clause: &Clause| clause.claim == Claim::Denied && has(&clause.terms, "will plans planned");
    if clauses.iter().any(|clause| clause.claim.is_fix()) {
        RemediationKind::VendorFix
    } else if clauses.iter().any(is_refusal) {
        RemediationKind::NoFixPlanned
    } else {
        RemediationKind::Mitigation
    }
}

/// The clauses that claim anything.
pub(super) fn clauses(remediation: &Remediation) -> Vec<Clause> {
    let is_filed_as_fix = remediation.kind == RemediationKind::VendorFix;
    let mut found = Vec::new();
    for sentence in sentences(&remediation.details) {
        let all = terms(sentence);
        for terms in all.split(|term| is_among(term, "but however while although whereas ;")) {
            let exception = terms
                .iter()
                .position(|term| is_among(term, "except excluding"));
            let (terms, excepted) = terms.split_at(exception.unwrap_or(terms.len()));
            let Some(claim) = claim(terms, is_filed_as_fix) else {
                continue;
            };
            found.push(Clause {
                claim,
                terms: terms.to_vec(),
            });
            if claim.is_fix() && !excepted.is_empty() {
                found.push(Clause {
                    claim: Claim::Denied,
                    terms: excepted.to_vec(),
                });
            }
        }
    }
    found
}

/// See [`Clause::terms`]. Addresses are left out.
pub(super) fn terms(text: &str) -> Vec<String> {
    let mut terms = Vec::new();
    for piece in fold(text).replace("n't", " not").split(' ') {
        let prose = piece.split("http").next().unwrap_or_default();
        let is_part = |letter: char| {
            letter.is_alphanumeric()
                || (letter == '.' && has_digit(prose))
                || (letter == '-' && prose.contains("cve-"))
        };
        let parts = prose
            .split(|letter| !is_part(letter))
            .map(|part| part.trim_matches('.'));
        terms.extend(parts.filter(|part| !part.is_empty()).map(str::to_owned));
        terms.extend(
            prose
                .chars()
                .last()
                .filter(|last| ":;".contains(*last))
                .map(String::from),
        );
    }
    terms
}

/// The versions among the terms, without a leading `v`.
pub(super) fn versions(terms: &[String]) -> impl Iterator<Item = &str> {
    terms.iter().enumerate().filter_map(|(at, term)| {
        let before = &terms[at.saturating_sub(1)..at];
        let number = term.trim_start_matches('v');
        let is_marked = number != term && number.starts_with(|first: char| first.is_ascii_digit());
        let is_version = has_digit(term)
            && (term.contains('.')
                || is_marked
                || has(before, "version release build revision rev"))
            && !has(before, "section chapter tls ssl ieee snmp smb cvss")
            && !has(following(terms, at, 2), "prior earlier older lower");
        is_version.then_some(number)
    })
}

/// Whether one of the terms is in a list that is separated by spaces.
pub(super) fn has(terms: &[String], list: &str) -> bool {
    terms.iter().any(|term| is_among(term, list))
}

fn claim(terms: &[String], is_filed_as_fix: bool) -> Option<Claim> {
    let has_version = versions(terms).next().is_some();
    let near = |first, distance, second| is_near(terms, first, distance, second);
    if near(
        "still remains remain",
        1,
        "present vulnerable affected unpatched",
    ) {
        return Some(Claim::Denied);
    }
    let is_about_fix = has_version
        || [FIXES, FIXED, UPDATING, SOFTWARE]
            .iter()
            .any(|list| has(terms, list));
    if !is_about_fix || is_about_something_else(terms, has_version) {
        return None;
    }
    if is_denied(terms) {
        return Some(Claim::Denied);
    }
    if is_planned(terms) {
        return Some(Claim::Planned);
    }
    if has_version && (is_offered(terms) || names_fixed_version(terms, is_filed_as_fix)) {
        return Some(Claim::Versioned);
    }
    is_offered(terms).then_some(Claim::Offered)
}

/// News, general hygiene, other software, and advice for those who cannot update.
fn is_about_something_else(terms: &[String], has_version: bool) -> bool {
    let near = |first, distance, second| is_near(terms, first, distance, second);
    let is_general = has(terms, HYGIENE)
        || near("updates", 1, "on about regarding")
        || near("for", 2, "information details questions")
        || near("update updated updates updating", 3, NO_SOFTWARE)
        || near(NO_SOFTWARE, 3, "update updated updates");
    (is_general && !has_version)
        || (has(terms, "if who where when that")
            && near(
                "cannot unable not",
                4,
                "update upgrade apply install updated upgraded possible feasible",
            ))
        || near("do should", 1, "not") && !has_version
}

fn is_denied(terms: &[String]) -> bool {
    let near = |first, distance, second| is_near(terms, first, distance, second);
    [FIXES, FIXED, UPDATING]
        .iter()
        .any(|list| near(NEGATIONS, 5, list))
        || near(NEGATIONS, 3, "available released planned install")
        || has(terms, "unavailable withdrawn recalled retracted")
}

fn is_planned(terms: &[String]) -> bool {
    let near = |first, distance, second| is_near(terms, first, distance, second);
    // "2.0 is available, and will fix it" announces nothing.
    let exists = near("is are", 2, "available") || near("has have", 2, "released");
    let is_instruction = near(UPDATING, 8, "to") && has(terms, "recommends which");
    has(terms, FUTURE)
        || near(
            "when once until soon whether",
            7,
            "available released releases ready published",
        )
        || near("become becomes", 1, "available")
        || near(
            "is are",
            2,
            "being testing validating producing creating establishing",
        )
        || near("working work", 1, "on to")
        || near(
            "in under",
            2,
            "development progress preparation validation evaluation review",
        )
        || near("next", 2, "version release update year month quarter")
        || near("be", 2, "released available published")
        || (has(terms, "will would") && !exists && !is_instruction)
}

fn is_offered(terms: &[String]) -> bool {
    let near = |first, distance, second| is_near(terms, first, distance, second);
    let is_new_software = near(NEW, 4, SOFTWARE);
    let is_instruction = has(&terms[..terms.len().min(1)], UPDATING) || near(ADVISING, 6, UPDATING);
    // "Upgrade to the Orbis 200" is the purchase of another device.
    let names_release = near(UPDATING, 1, "to")
        && terms.iter().any(|term| has_digit(term))
        && (!near("to", 1, "the a") || has(terms, SOFTWARE) || has(terms, NEW));
    near(PROVIDED, 6, FIXES)
        || near(INSTALLING, 6, FIXES)
        || near(
            FIXES,
            8,
            "available released downloaded obtained found fixes addresses resolves",
        )
        || near("contact", 8, "patch patches hotfix fix")
        || (is_new_software
            && [PROVIDED, INSTALLING, UPDATING, FIXED, "available"]
                .iter()
                .any(|list| has(terms, list)))
        || (is_instruction && (terms.len() == 1 || near(UPDATING, 4, SOFTWARE)))
        || (is_instruction && names_release)
}

/// For a clause with a version. A vendor's fix may have no verb, as in "Service Tool: v1.10".
fn names_fixed_version(terms: &[String], is_filed_as_fix: bool) -> bool {
    let precedes_version = |list| {
        let at = terms.iter().position(|term| is_among(term, list));
        at.is_some_and(|at| versions(following(terms, at, 16)).next().is_some())
    };
    let last = terms.rsplit(|term| term == ":").next().unwrap_or_default();
    let is_bare = last.len() <= 4
        && versions(last).next().is_some()
        && !has(terms, "affected vulnerable prior before");
    [
        UPDATING,
        PROVIDED,
        FIXED,
        "install installing reinstall download migrate",
    ]
    .into_iter()
    .any(precedes_version)
        || has(
            terms,
            "fixes addresses resolves corrects mitigates remediates released",
        )
        || is_near(terms, "includes contains", 3, FIXES)
        || (is_filed_as_fix && (is_bare || is_near(terms, "or", 1, "later higher newer")))
}

/// Whether a term of `second` follows one of `first` within so many terms.
fn is_near(terms: &[String], first: &str, distance: usize, second: &str) -> bool {
    (0..terms.len())
        .any(|at| is_among(&terms[at], first) && has(following(terms, at, distance), second))
}

fn following(terms: &[String], at: usize, count: usize) -> &[String] {
    &terms[at + 1..terms.len().min(at + 1 + count)]
}

const FIXES: &str = "fix fixes hotfix hotfixes patch patches update updates upgrade upgrades pack";
const FIXED: &str = "fixed patched addressed resolved corrected remediated mitigated";
const SOFTWARE: &str = "version versions firmware software release releases";
const NEW: &str = "new newer newest latest most updated fixed patched corrected";
const UPDATING: &str = "update updating upgrade upgrading upgraded aktualisieren";
const INSTALLING: &str = "install installing apply applying download downloading obtain deploy";
const PROVIDED: &str = "released issued published provided provides produced developed created \
                        deployed implemented offers";
const ADVISING: &str = "recommends recommend recommended should please advised advises encourages \
                        encouraged urges must :";
const NEGATIONS: &str = "no not never cannot neither nor kein keine nicht";
const FUTURE: &str = "plan plans planned planning intends intend expected expects scheduled \
                      upcoming future forthcoming pending developing preparing evaluating \
                      investigating piloting anticipated anticipates targeted aims due shortly \
                      coming awaiting awaits geplant";
const HYGIENE: &str = "antivirus virus malware regularly regular always subscribe news vpn vpns \
                       browser browsers successor disable block trusted";
const NO_SOFTWARE: &str = "advisory bulletin notice documentation manual manuals guidance guide \
                           password passwords credentials rules settings configuration policy \
                           policies library mechanism battery";
