//! Reads the remediations (section 3.2.3.12), and attaches them and their versions to entries.

use std::collections::{BTreeSet, HashMap};

use serde_json::Value;

use super::tree::Tree;
use crate::entry::{Entry, Statement, Status, introduces_fixes, statements};
use crate::formats::json::{items, raw, text, too_many};
use crate::limits::{COMPARED_MAX, LINKS_MAX, STATEMENT_LINKS_MAX, TEXT_CHARS_MAX};
use crate::model::{Content, ParseError, Remediation, RemediationKind};
use crate::name::Role;
use crate::remedy::corrected_kind;
use crate::version::{Version, Versions};

/// A longer text is no item of a list.
const ITEM_TOKENS_MAX: usize = 12;

/// One text, with all that the file lists it for.
struct Merged {
    remediation: Remediation,
    products: BTreeSet<usize>,
    vulnerabilities: Vec<usize>,
}

/// `products` has the position in the tree for each entry.
pub(super) fn attach(
    content: &mut Content,
    root: &Value,
    tree: &Tree<'_>,
    products: &[usize],
) -> Result<(), ParseError> {
    let mut entries_of: HashMap<usize, Vec<usize>> = HashMap::new();
    for (entry, product) in products.iter().enumerate() {
        entries_of.entry(*product).or_default().push(entry);
    }
    let listed = listed_versions(&content.entries);
    let mut links = 0;
    let mut statement_links = 0;
    let all = items(&root["vulnerabilities"]);
    let mut is_in_list = false;
    for merged in merge(all, tree)? {
        let Merged {
            mut remediation,
            products,
            vulnerabilities,
        } = merged;
        let entries = products
            .iter()
            .filter_map(|product| entries_of.get(product));
        let entries: Vec<usize> = entries.flatten().copied().collect();
        // Publishers make a remediation of each item of a list.
        is_in_list &= remediation.details.split(' ').count() <= ITEM_TOKENS_MAX
            && !remediation.details.ends_with(':');
        let is_fix = is_in_list || remediation.kind == RemediationKind::VendorFix;
        is_in_list |= remediation.details.ends_with(':') && introduces_fixes(&remediation.details);
        let statements = statements(&remediation.details, is_fix, all.len());
        links += entries.len();
        statement_links += entries.len() * statements.len();
        if links > LINKS_MAX {
            return Err(too_many("pairs of remediation and product", LINKS_MAX));
        } else if statement_links > STATEMENT_LINKS_MAX {
            return Err(too_many("pairs of fix and product", STATEMENT_LINKS_MAX));
        }
        remediation.kind = corrected_kind(&remediation);
        for at in &entries {
            content.entries[*at]
                .remediations
                .push(content.remediations.len());
        }
        for statement in statements {
            let statement = statement.without(&listed);
            for at in addressed(&statement, &content.entries, &entries) {
                let entry = &mut content.entries[at];
                // A fix for some of its vulnerabilities does not clear a version.
                let is_listed = |it| vulnerabilities.binary_search(it).is_ok();
                if !statement.has_fix() || entry.vulnerabilities.iter().all(is_listed) {
                    entry.fixes.add(&statement);
                }
            }
        }
        content.remediations.push((remediation, vulnerabilities));
    }
    Ok(())
}

/// Publishers repeat each text for each vulnerability.
fn merge<'a>(vulnerabilities: &'a [Value], tree: &Tree<'a>) -> Result<Vec<Merged>, ParseError> {
    let mut merged: Vec<Merged> = Vec::new();
    let mut known: HashMap<(&str, &str), usize> = HashMap::new();
    let mut links = 0;
    for (position, vulnerability) in vulnerabilities.iter().enumerate() {
        for item in items(&vulnerability["remediations"]) {
            let key = (raw(&item["category"]), raw(&item["details"]));
            let at = *known.entry(key).or_insert(merged.len());
            if at == merged.len() {
                let details = text(&item["details"], TEXT_CHARS_MAX);
                merged.push(Merged {
                    remediation: Remediation {
                        kind: kind(key.0),
                        details,
                    },
                    products: BTreeSet::new(),
                    vulnerabilities: Vec::new(),
                });
            }
            let mut products: Vec<usize> =
                tree.resolve_with_groups(item).take(LINKS_MAX + 1).collect();
            if item["product_ids"].is_null() && item["group_ids"].is_null() {
                products.extend(0..tree.products.len());
            }
            links += products.len();
            if links > LINKS_MAX {
                return Err(too_many("pairs of remediation and product", LINKS_MAX));
            }
            merged[at].products.extend(products);
            let own = &mut merged[at].vulnerabilities;
            own.extend((own.last() != Some(&position)).then_some(position));
        }
    }
    merged.retain(|it| !it.remediation.details.is_empty());
    Ok(merged)
}

fn kind(category: &str) -> RemediationKind {
    match category {
        "vendor_fix" => RemediationKind::VendorFix,
        "workaround" => RemediationKind::Workaround,
        "none_available" | "fix_planned" => RemediationKind::NoneAvailable,
        "no_fix_planned" => RemediationKind::NoFixPlanned,
        _ => RemediationKind::Mitigation,
    }
}

/// The entries that a sentence is about: those that it names, or else those that have versions,
/// or else all.
fn addressed(statement: &Statement, entries: &[Entry], positions: &[usize]) -> Vec<usize> {
    let keys = |at: &usize| {
        let terms = entries[*at]
            .subject
            .names
            .iter()
            .flat_map(|name| &name.terms);
        terms
            .filter(|term| term.is_key() || term.role == Role::Kind)
            .map(|term| term.text.as_str())
    };
    let compared = &positions[..positions.len().min(COMPARED_MAX)];
    let mut counts: HashMap<&str, usize> = HashMap::new();
    for key in compared
        .iter()
        .flat_map(|at| keys(at).collect::<BTreeSet<_>>())
    {
        *counts.entry(key).or_default() += 1;
    }
    // What most entries have is the name of their line.
    let is_own = |key: &&str| {
        counts
            .get(key)
            .is_none_or(|count| count * 2 <= compared.len())
    };
    let is_named = |at: &usize| keys(at).filter(is_own).any(|key| statement.has_term(key));
    let has_versions = |at: &usize| !matches!(*entries[*at].versions, Versions::All);
    let select = |test: &dyn Fn(&usize) -> bool| {
        let selected: Vec<usize> = positions.iter().copied().filter(test).collect();
        (!selected.is_empty()).then_some(selected)
    };
    let selected = select(&is_named).or_else(|| select(&has_versions));
    selected.unwrap_or_else(|| positions.to_vec())
}

/// The single versions that are affected. A remediation that names one does not offer it as a fix.
fn listed_versions(entries: &[Entry]) -> Vec<Version> {
    let affected = entries
        .iter()
        .filter(|entry| entry.status == Status::Affected);
    let listed = affected.flat_map(|entry| match &*entry.versions {
        Versions::Some(range) => range.listed.as_slice(),
        Versions::All | Versions::Unreadable => &[],
    });
    listed.take(COMPARED_MAX).cloned().collect()
}
