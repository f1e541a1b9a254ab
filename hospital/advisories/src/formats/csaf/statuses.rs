//! Makes entries of the products and their statuses (section 3.2.3.9).

use std::collections::BTreeMap;
use std::sync::Arc;

use serde_json::Value;

use super::tree::Tree;
use crate::entry::{Entry, Status, Subject};
use crate::formats::json::{items, too_many};
use crate::limits::{ENTRIES_MAX, LINKS_MAX};
use crate::model::ParseError;
use crate::version::{Bound, Inclusion, Interval, Range, Version, Versions};

const LISTS: [(&str, Status); 7] = [
    ("known_affected", Status::Affected),
    ("first_affected", Status::Affected),
    ("last_affected", Status::Affected),
    ("under_investigation", Status::UnderInvestigation),
    ("known_not_affected", Status::NotAffected),
    ("fixed", Status::Fixed),
    ("first_fixed", Status::Fixed),
];

/// The vulnerabilities for each product and status.
type Stated = BTreeMap<(usize, Status), Vec<usize>>;

/// The entries, each with the position of its product in the tree.
pub(super) fn entries(root: &Value, tree: &Tree<'_>) -> Result<Vec<(Entry, usize)>, ParseError> {
    let vulnerabilities = items(&root["vulnerabilities"]);
    let mut stated = Stated::new();
    let mut entries = Vec::new();
    let mut links = 0;
    for (at, vulnerability) in vulnerabilities.iter().enumerate() {
        let lists = &vulnerability["product_status"];
        let of_list = |&(list, status)| tree.resolve(&lists[list]).map(move |it| (it, status));
        let flagged = items(&vulnerability["flags"]).iter();
        let flagged = flagged.flat_map(|flag| tree.resolve_with_groups(flag));
        let all = LISTS.iter().flat_map(of_list);
        for key in all.chain(flagged.map(|it| (it, Status::NotAffected))) {
            links += 1;
            if links > LINKS_MAX {
                return Err(too_many("product statuses", LINKS_MAX));
            }
            let positions = stated.entry(key).or_default();
            positions.extend((positions.last() != Some(&at)).then_some(at));
        }
        entries.extend(spans(lists, tree, at));
        if entries.len() > ENTRIES_MAX {
            return Err(too_many("ranges of versions", ENTRIES_MAX));
        }
    }
    let unstated = unstated(root, tree, &stated);
    if links + unstated.len() * vulnerabilities.len() > LINKS_MAX {
        return Err(too_many("product statuses", LINKS_MAX));
    }
    stated.extend(
        unstated
            .into_iter()
            .map(|key| (key, (0..vulnerabilities.len()).collect())),
    );
    let entry = |((at, status), positions): ((usize, _), _)| {
        (Entry::new(&tree.products[at].1, status, positions), at)
    };
    entries.extend(stated.into_iter().map(entry));
    Ok(entries)
}

/// The products without a status. In a security advisory that states nothing but "affected", the
/// tree is the list of affected products, and some publishers repeat only its first.
fn unstated(root: &Value, tree: &Tree<'_>, stated: &Stated) -> Vec<(usize, Status)> {
    let is_list = root["document"]["category"] == "csaf_security_advisory"
        && !stated.is_empty()
        && stated.keys().all(|(_, status)| *status == Status::Affected);
    let status = if is_list {
        Status::Affected
    } else {
        Status::UnderInvestigation
    };
    let mut is_used: Vec<bool> = tree
        .products
        .iter()
        .map(|(id, _)| tree.parts.contains(id))
        .collect();
    let vulnerabilities = items(&root["vulnerabilities"]).iter();
    let recommended =
        vulnerabilities.flat_map(|it| tree.resolve(&it["product_status"]["recommended"]));
    for at in stated
        .keys()
        .map(|(at, _)| *at)
        .chain(recommended.take(LINKS_MAX))
    {
        is_used[at] = true;
    }
    (0..is_used.len())
        .filter(|at| !is_used[*at])
        .map(|at| (at, status))
        .collect()
}

/// The versions from each `first_affected` to the next `last_affected` or `first_fixed` of the
/// same product; and up to each `last_affected` that has no first.
fn spans(lists: &Value, tree: &Tree<'_>, vulnerability: usize) -> Vec<(Entry, usize)> {
    let bounds = |list: &str, inclusion| {
        let mut by_name: BTreeMap<&str, Vec<(usize, Bound)>> = BTreeMap::new();
        for at in tree.resolve(&lists[list]) {
            let subject = &tree.products[at].1;
            let bound = single(subject)
                .cloned()
                .map(|version| (at, Bound { version, inclusion }));
            by_name.entry(&subject.name).or_default().extend(bound);
        }
        by_name
    };
    let lows = bounds("first_affected", Inclusion::Included);
    let lasts = bounds("last_affected", Inclusion::Included);
    let fixes = ["first_fixed", "fixed"].map(|list| bounds(list, Inclusion::Excluded));
    let mut intervals = Vec::new();
    for (name, lows) in &lows {
        let ends = [&lasts, &fixes[0], &fixes[1]]
            .into_iter()
            .filter_map(|it| it.get(name));
        let ends: Vec<Bound> = ends
            .flatten()
            .take(ENDS_MAX)
            .map(|(_, it)| it.clone())
            .collect();
        let interval = |low: &Bound| Interval::ending_at_first(Some(low.clone()), &ends);
        intervals.extend(lows.iter().map(|(at, low)| (*at, interval(low))));
    }
    for (_, lasts) in lasts
        .into_iter()
        .filter(|(name, _)| !lows.contains_key(name))
    {
        let interval = |high| Interval::ending_at_first(None, &[high]);
        intervals.extend(lasts.into_iter().map(|(at, high)| (at, interval(high))));
    }
    let entry = |(at, interval): (usize, Interval)| {
        let mut entry = Entry::new(&tree.products[at].1, Status::Affected, vec![vulnerability]);
        entry.versions = Arc::new(Versions::Some(Range {
            intervals: vec![interval],
            ..Range::default()
        }));
        (entry, at)
    };
    intervals.into_iter().map(entry).collect()
}

/// With more ends than these, an interval may be wider than the file means.
const ENDS_MAX: usize = 256;

fn single(subject: &Subject) -> Option<&Version> {
    match &*subject.versions {
        Versions::Some(range) if !range.has_interval() => range.listed.first(),
        Versions::Some(_) | Versions::All | Versions::Unreadable => None,
    }
}
