//! What to do about an assessment, and whether the advisory names a fix for that product.
//!
//! `claim` reads the clauses of remediations, `scope` finds their products, `advice` joins them.

mod advice;
mod claim;
mod range_end;
mod scope;

use std::cmp::Ordering;
use std::collections::{BTreeSet, HashSet};

use self::advice::Part;
pub(crate) use self::claim::corrected_kind;
use self::claim::{Claim, Clause, clauses, has, terms, versions};
use self::scope::{Names, Scope};
use crate::entry::{Entry, Fixes, Status, statements};
use crate::limits::COMPARED_MAX;
use crate::model::{Advisory, Assessment, Remediation, RemediationKind, Verdict};
use crate::text::{is_among, sentences};
use crate::version::{Version, Versions};

/// What an advisory offers for one product.
#[derive(Debug, Clone, Default)]
pub struct Remedy {
    /// Whole sentences; empty if it advises nothing.
    pub advice: String,
    /// The ids of the product's vulnerabilities for which it names a fix that exists.
    pub fixable: BTreeSet<String>,
}

/// A clause of the remediation at this position.
struct Evidence {
    remediation: usize,
    scope: Scope,
    clause: Clause,
}

impl Assessment {
    /// Reads the remediations of the product whose entry decided.
    #[must_use]
    pub fn remedy(&self) -> Remedy {
        let advisory = &*self.advisory;
        let content = &self.advisory.content;
        let deciding = content
            .entries
            .iter()
            .find(|entry| entry.subject.text == self.entry);
        let Some(deciding) = deciding.filter(|_| self.verdict != Verdict::NotAffected) else {
            return Remedy::default();
        };
        let name = &deciding.subject.name;
        let positions = self.remediation_positions(name);
        let mut evidence = evidence(advisory, &positions, &Names::new(name, &content.entries));
        evidence.retain(|found| {
            !found.clause.claim.is_fix()
                || !(self.is_outdated(&content.remediations[found.remediation].0)
                    || self.is_for_other_train(&found.clause.terms))
        });
        let is_fixed_version = |entry: &&Entry| {
            entry.status == Status::Fixed
                && entry.subject.name == *name
                && !matches!(&*entry.versions, Versions::Some(range)
                    if self.has_all(range.versions()))
        };
        let fixed = content.entries.iter().filter(is_fixed_version);
        let fixed: HashSet<_> = fixed.flat_map(|entry| &entry.vulnerabilities).collect();
        let fixable = self.vulnerabilities.iter().filter(|at| {
            strongest(advisory, &evidence, **at).map_or(fixed.contains(at), Claim::is_fix)
        });
        let parts = positions.iter().map(|&position| {
            let own = evidence
                .iter()
                .filter(|found| found.remediation == position);
            let fixes = own.clone().filter(|found| found.clause.claim.is_fix());
            let is_foreign = own.map(|found| found.scope).max() == Some(Scope::OtherProduct);
            let text = &*content.remediations[position].0.details;
            let is_fix = !is_foreign && fixes.count() > 0;
            Part {
                position,
                text,
                is_fix,
            }
        });
        let remedy = Remedy {
            advice: advice::join(&parts.collect::<Vec<_>>()),
            fixable: fixable
                .map(|at| advisory.vulnerabilities[*at].id.clone())
                .collect(),
        };

        let has_no_claim = |at: &usize| strongest(advisory, &evidence, *at).is_none();
        if remedy.fixable.is_empty() && self.vulnerabilities.iter().all(has_no_claim) {
            return self.with_end_of_range(remedy, name);
        }
        remedy
    }

    /// Adds the fix that the product's range names, where no remediation speaks of one.
    fn with_end_of_range(&self, remedy: Remedy, name: &str) -> Remedy {
        let entries = &self.advisory.content.entries;
        let ends = range_end::first_unaffected(entries, name, self.affected_version.as_ref());
        if ends.is_empty() {
            return remedy;
        }

        let advice = format!("{} {}", range_end::advice(&ends), remedy.advice);
        Remedy {
            advice: advice.trim_end().to_owned(),
            fixable: self.vulnerability_ids().map(str::to_owned).collect(),
        }
    }

    pub(crate) fn without_downgrades(mut self) -> Self {
        let mut remediations = std::mem::take(&mut self.remediations);
        remediations.retain(|remediation| !self.is_downgrade(remediation));
        Self {
            remediations,
            ..self
        }
    }

    /// Whether an outdated fix is all that it advises.
    fn is_downgrade(&self, remediation: &Remediation) -> bool {
        remediation.kind == RemediationKind::VendorFix
            && sentences(&remediation.details).len() == 1
            && self.is_outdated(remediation)
    }

    /// Whether it offers only versions that are not later. A patch has numbers of its own.
    fn is_outdated(&self, remediation: &Remediation) -> bool {
        let mut fixes = Fixes::default();
        for statement in statements(&remediation.details, true, 0) {
            fixes.add(&statement);
        }
        self.has_all(fixes.fixed.iter())
            && !has(&terms(&remediation.details), "patch patches hotfix")
    }

    /// Whether a clause begins with the releases that it is for, as "For 4.x" does, and the device
    /// has none of them.
    fn is_for_other_train(&self, clause: &[String]) -> bool {
        let Some(own) = &self.affected_version else {
            return false;
        };
        let introduction = clause.split(|term| is_among(term, ": update upgrade install apply"));
        let introduction = introduction
            .take(1)
            .filter(|terms| terms.len() < clause.len());
        let named: Vec<Version> = introduction
            .filter(|terms| terms.first().is_some_and(|first| first == "for"))
            .filter(|terms| !has(terms, "prior before earlier older below to through"))
            .flat_map(versions)
            .filter_map(Version::parse)
            .collect();
        !named.is_empty()
            && named
                .iter()
                .all(|train| train.is_series() && own.compare(train).is_some_and(Ordering::is_ne))
    }

    /// Whether there are fixes, and the device is affected although it has reached them all.
    fn has_all<'a>(&self, fixes: impl Iterator<Item = &'a Version>) -> bool {
        let mut fixes = fixes.peekable();
        let own = self
            .affected_version
            .as_ref()
            .filter(|own| !own.is_series());
        fixes.peek().is_some() && own.is_some_and(|own| fixes.all(|fix| own.reaches(fix)))
    }

    /// Those of the deciding entry, and of the entries that decided other vulnerabilities.
    fn remediation_positions(&self, name: &str) -> Vec<usize> {
        let content = &self.advisory.content;
        let concerned: HashSet<_> = self.vulnerabilities.iter().collect();
        let mut positions = BTreeSet::new();
        for entry in content
            .entries
            .iter()
            .filter(|entry| entry.subject.name == name)
        {
            positions.extend(entry.remediations.iter().copied().filter(|at| {
                let (remediation, vulnerabilities) = &content.remediations[*at];
                (entry.subject.text == self.entry || self.remediations.contains(remediation))
                    && vulnerabilities.iter().any(|at| concerned.contains(at))
                    && !self.is_downgrade(remediation)
            }));
        }
        positions.into_iter().take(COMPARED_MAX).collect()
    }
}

fn evidence(advisory: &Advisory, positions: &[usize], names: &Names) -> Vec<Evidence> {
    let mut all = Vec::new();
    let mut is_list_of_plans = false;
    let mut heading = Scope::Unnamed;
    for &at in positions {
        let remediation = &advisory.content.remediations[at].0;
        let mut found = match remediation.kind {
            RemediationKind::VendorFix | RemediationKind::Mitigation => clauses(remediation),
            RemediationKind::Workaround => Vec::new(),
            RemediationKind::NoneAvailable | RemediationKind::NoFixPlanned => {
                vec![Clause {
                    claim: Claim::Denied,
                    terms: terms(&remediation.details),
                }]
            }
        };
        if remediation.details.ends_with(':') {
            is_list_of_plans = found
                .last()
                .is_some_and(|last| last.claim == Claim::Planned && !has(&last.terms, "until"));
        } else if is_list_of_plans {
            found.retain(|clause| !clause.claim.is_fix());
        }
        // A text that names no product is about that of its heading or its first sentence.
        let start = terms(sentences(&remediation.details).first().unwrap_or(&""));
        let opening = names.scope(at, &start);
        if remediation.details.ends_with(':') {
            heading = opening;
        }
        let is_foreign = opening == Scope::OtherProduct
            || (opening == Scope::Unnamed && heading == Scope::OtherProduct);
        all.extend(found.into_iter().map(|clause| Evidence {
            remediation: at,
            scope: match names.scope(at, &clause.terms) {
                Scope::Unnamed
                    if is_foreign
                        && clause.claim.is_fix()
                        && !has(&clause.terms, "all other others") =>
                {
                    Scope::OtherProduct
                }
                scope @ (Scope::Unnamed | Scope::OtherProduct | Scope::ThisProduct) => scope,
            },
            clause,
        }));
    }
    // "Update to 2.0" is no evidence next to "2.0 will be released in May".
    let announced = all.iter().filter(|found| {
        found.scope != Scope::OtherProduct
            && (found.clause.claim == Claim::Planned
                || has(&found.clause.terms, "yet withdrawn recalled"))
    });
    let unreleased: HashSet<_> = announced
        .flat_map(|found| versions(&found.clause.terms))
        .map(str::to_owned)
        .collect();
    all.retain(|found| {
        found.clause.claim != Claim::Versioned
            || versions(&found.clause.terms).any(|version| !unreleased.contains(version))
    });
    all
}

/// The claim that counts for a vulnerability: one that names it or the product precedes others.
fn strongest(advisory: &Advisory, all: &[Evidence], vulnerability: usize) -> Option<Claim> {
    let id = &advisory.vulnerabilities[vulnerability].id;
    let names_it = |found: &Evidence| has(&found.clause.terms, id);
    let relevant = all.iter().filter(|found| {
        let listed = &advisory.content.remediations[found.remediation].1;
        listed.binary_search(&vulnerability).is_ok()
            && (names_it(found)
                || !found
                    .clause
                    .terms
                    .iter()
                    .any(|term| term.starts_with("cve-")))
    });
    // Where fixes are named product by product, "updates are available" is about those.
    let is_by_product = relevant
        .clone()
        .any(|found| found.scope == Scope::OtherProduct && found.clause.claim.is_fix());
    let applying = relevant.filter(|found| match found.scope {
        Scope::OtherProduct => false,
        Scope::Unnamed => !is_by_product || found.clause.claim != Claim::Offered,
        Scope::ThisProduct => true,
    });
    let best = applying.max_by_key(|found| (found.scope, names_it(found), found.clause.claim));
    best.map(|found| found.clause.claim)
}
