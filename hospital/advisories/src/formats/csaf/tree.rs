//! The product tree (section 3.2.2): branches, full product names, relationships and groups.

use std::collections::{HashMap, HashSet};
use std::sync::Arc;

use serde_json::Value;

use crate::entry::{Listing, Subject};
use crate::formats::json::{items, raw, strings, text, too_many};
use crate::limits::{
    ENTRIES_MAX, LINE_CHARS_MAX, LINKS_MAX, NAME_CHARS_MAX, NAMES_MAX, TERMS_PER_FILE_MAX,
    TEXT_CHARS_MAX,
};
use crate::model::ParseError;
use crate::name::Term;
use crate::text::{clean, split_once};

/// All products of a file.
pub(super) struct Tree<'a> {
    /// In the order of the file, with their ids. A relationship is two products with one id.
    pub(super) products: Vec<(&'a str, Arc<Subject>)>,
    /// The ids that relationships refer to.
    pub(super) parts: HashSet<&'a str>,
    positions: HashMap<&'a str, Vec<usize>>,
    /// The positions of each group's products.
    groups: HashMap<&'a str, Vec<usize>>,
}

type Listings<'a> = Vec<(&'a str, Listing)>;

impl<'a> Tree<'a> {
    pub(super) fn read(root: &'a Value, title: &[Term]) -> Result<Self, ParseError> {
        let tree = &root["product_tree"];
        let publisher = &root["document"]["publisher"];
        let released = raw(&root["document"]["tracking"]["initial_release_date"]);
        let mut above = Listing {
            year: released
                .chars()
                .take_while(char::is_ascii_digit)
                .take(4)
                .collect(),
            ..Listing::default()
        };
        if publisher["category"] == "vendor" {
            above.vendor = text(&publisher["name"], NAME_CHARS_MAX);
        }
        let mut listings = Vec::new();
        walk(&mut listings, tree, &above)?;
        for product in items(&tree["full_product_names"]) {
            push(&mut listings, product, above.clone())?;
        }
        let parts = relate(&mut listings, items(&tree["relationships"]))?;
        let mut positions: HashMap<_, Vec<_>> = HashMap::new();
        for (at, (id, _)) in listings.iter().enumerate() {
            positions.entry(*id).or_default().push(at);
        }
        let groups = items(&tree["product_groups"]).iter();
        let groups = groups.map(|group| {
            let ids: HashSet<_> = strings(&group["product_ids"]).collect();
            let found = ids.into_iter().filter_map(|id| positions.get(id)).flatten();
            (raw(&group["group_id"]), found.copied().collect::<Vec<_>>())
        });
        let groups = bounded(
            groups,
            |(_, it)| it.len(),
            ("products in groups", LINKS_MAX),
        )?;
        let products = listings
            .iter()
            .map(|(id, it)| (*id, Arc::new(Subject::read(it, title))));
        let terms = |(_, it): &(_, Arc<Subject>)| it.names.iter().map(|it| it.terms.len()).sum();
        Ok(Self {
            products: bounded(
                products,
                terms,
                ("terms in names of products", TERMS_PER_FILE_MAX),
            )?,
            parts,
            positions,
            groups: groups.into_iter().collect(),
        })
    }

    /// The positions of the products in a list of ids. An id that is not defined names nothing.
    pub(super) fn resolve(&self, ids: &'a Value) -> impl Iterator<Item = usize> {
        strings(ids)
            .filter_map(|id| self.positions.get(id))
            .flatten()
            .copied()
    }

    /// Those in the `product_ids` and `group_ids` of a remediation or a flag.
    pub(super) fn resolve_with_groups(&self, item: &'a Value) -> impl Iterator<Item = usize> {
        let groups = strings(&item["group_ids"]).filter_map(|id| self.groups.get(id));
        self.resolve(&item["product_ids"])
            .chain(groups.flatten().copied())
    }
}

/// Collects items until their sizes together exceed the limit of that name.
fn bounded<T>(
    items: impl Iterator<Item = T>,
    size: impl Fn(&T) -> usize,
    (name, max): (&str, usize),
) -> Result<Vec<T>, ParseError> {
    let mut total = 0;
    let checked = items.map(|item| {
        total += size(&item);
        (total <= max)
            .then_some(item)
            .ok_or_else(|| too_many(name, max))
    });
    checked.collect()
}

/// The parser of JSON bounds the depth.
fn walk<'a>(
    listings: &mut Listings<'a>,
    node: &'a Value,
    above: &Listing,
) -> Result<(), ParseError> {
    for branch in items(&node["branches"]) {
        let mut listing = above.clone();
        let name = text(&branch["name"], NAME_CHARS_MAX);
        let joined = |first: &str| clean(&format!("{first} {name}"), NAME_CHARS_MAX);
        match raw(&branch["category"]) {
            "vendor" => listing.vendor = name,
            "product_family" => listing.family = joined(&above.family),
            "product_name" if name.starts_with(&above.name) => listing.name = name,
            "product_name" => listing.name = joined(&above.name),
            "product_version" | "product_version_range" => {
                listing.field = text(&branch["name"], TEXT_CHARS_MAX)
            }
            "service_pack" | "patch_level" => listing.field = joined(&above.field),
            _ => {}
        }
        walk(listings, branch, &listing)?;
        if branch["product"].is_object() {
            push(listings, &branch["product"], listing)?;
        }
    }
    Ok(())
}

fn push<'a>(
    listings: &mut Listings<'a>,
    product: &'a Value,
    mut listing: Listing,
) -> Result<(), ParseError> {
    if listings.len() >= ENTRIES_MAX {
        return Err(too_many("products", ENTRIES_MAX));
    }
    listing.text = text(&product["name"], LINE_CHARS_MAX);
    if listing.name.is_empty() {
        listing.name = if listing.family.is_empty() {
            clean(
                &listing.text.replacen(&listing.field, "", 1),
                NAME_CHARS_MAX,
            )
        } else {
            std::mem::take(&mut listing.family)
        };
    }
    if listing.text.is_empty() {
        listing.text = clean(
            &format!("{} {}", listing.name, listing.field),
            LINE_CHARS_MAX,
        );
    }
    let helper = &product["product_identification_helper"];
    let identifiers = strings(&helper["model_numbers"]).chain(strings(&helper["skus"]));
    listing.identifiers.extend(
        identifiers
            .take(NAMES_MAX)
            .map(|it| clean(it, NAME_CHARS_MAX)),
    );
    listing.identifiers.truncate(NAMES_MAX);
    let id = raw(&product["product_id"]);
    let host = listing.host();
    listings.push((id, listing));
    listings.extend(host.map(|host| (id, host)));
    Ok(())
}

/// An inventory may have the component or the product that contains it, so both are listed.
/// Returns the ids that are referred to.
fn relate<'a>(
    listings: &mut Listings<'a>,
    relationships: &'a [Value],
) -> Result<HashSet<&'a str>, ParseError> {
    let mut defined: HashMap<&str, usize> = listings.iter().map(|(id, _)| *id).zip(0..).collect();
    let mut parts = HashSet::new();
    for relationship in relationships {
        let ids = ["product_reference", "relates_to_product_reference"];
        let ids = ids.map(|field| raw(&relationship[field]));
        let product = &relationship["full_product_name"];
        parts.extend(ids);
        let related = match ids.map(|id| defined.get(id).map(|at| listings[*at].1.clone())) {
            [Some(component), Some(host)] => both(component, host, raw(&relationship["category"])),
            _ => vec![Listing::default()],
        };
        for listing in related {
            defined.insert(raw(&product["product_id"]), listings.len());
            push(listings, product, listing)?;
        }
    }
    Ok(parts)
}

fn both(mut component: Listing, mut host: Listing, category: &str) -> Vec<Listing> {
    let firmware = split_once(&component.name, "firmware").map(|(_, rest)| rest.trim());
    (component.is_related, host.is_related) = (true, true);
    // The version of a device is that of its firmware.
    if let Some(rest) = firmware {
        host.field = if component.field.is_empty() {
            rest
        } else {
            &component.field
        }
        .to_owned();
        return vec![host];
    }
    if category != "default_component_of" {
        host.requires = Some(component.name.clone());
    }
    component.requires = Some(host.name.clone());
    vec![component, host]
}
