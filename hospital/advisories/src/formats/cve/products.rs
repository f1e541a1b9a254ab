//! The entries of a CVE record: from its list of products, and from prose where that list fails.

use std::collections::HashSet;
use std::sync::Arc;

use serde_json::Value;

use super::prose::{Phrase, phrases, share_proper_term};
use super::record::CveRecord;
use super::versions::{approximate, by_status, is_plain};
use crate::entry::{Entry, Listing, Status, Subject};
use crate::formats::json::{items, raw, text, too_many};
use crate::limits::{LINE_CHARS_MAX, NAME_CHARS_MAX, TEXT_CHARS_MAX};
use crate::model::ParseError;
use crate::name::{Vendor, split};
use crate::text::{clean, fold, is_among, tokens};
use crate::version::Versions;

pub(super) fn entries(record: &CveRecord) -> Result<Vec<Entry>, ParseError> {
    let described = phrases(&record.description());
    if record.products().count().max(described.len()) > PRODUCTS_MAX {
        return Err(too_many("products", PRODUCTS_MAX));
    }

    let listed = items(&record.cna()["affected"]);
    let mut reader = Reader {
        maker: maker(record, &described),
        has_one_product: listed.len() == 1,
        described: &described,
        entries: Vec::new(),
    };
    for product in listed {
        reader.add_product(product, &vendor_of(product));
    }

    let is_read = !listed.is_empty()
        && listed.iter().all(|product| !name_of(product).is_empty())
        && reader.entries.iter().all(|entry| entry.versions.is_read());
    if reader.entries.is_empty() {
        // Others derive their lists from the description, with vendors as CPE spells them.
        for product in record.products() {
            let vendor = format!("{}, {}", vendor_of(product), reader.maker);
            reader.add_product(product, vendor.trim_matches([',', ' ']));
        }
    }
    if !is_read {
        reader.add_prose(&described, "");
    }

    if reader.entries.len() > PRODUCTS_MAX {
        return Err(too_many("products", PRODUCTS_MAX));
    }
    Ok(reader.entries)
}

struct Reader<'a> {
    /// The vendor of the entries that have none; may be empty.
    maker: String,
    has_one_product: bool,
    described: &'a [Phrase],
    entries: Vec<Entry>,
}

impl Reader<'_> {
    fn add_product(&mut self, product: &Value, vendor: &str) {
        let name = name_of(product);
        for item in items(&product["versions"]) {
            let field = text(&item["version"], TEXT_CHARS_MAX);
            if item["status"] == "affected" && !is_plain(&field) {
                self.add_field(&field, &name, vendor);
            }
        }
        if name.is_empty() || self.entries.len() > PRODUCTS_MAX {
            return;
        }

        for (status, versions) in by_status(product) {
            if status == Status::Affected && !versions.is_read() {
                self.add_field(&name, &name, vendor);
            }
            self.push(self.subject(vendor, &name, versions), status);
        }

        // Where the description has a wider range than the list, the wider one counts.
        let folded = fold(&name);
        for phrase in self.described {
            if let Some(versions @ Versions::Some(range)) = &phrase.versions
                && range.has_interval()
                && (fold(&phrase.name).ends_with(&folded)
                    || (self.has_one_product
                        && (phrase.name.is_empty() || share_proper_term(&name, &phrase.name))))
            {
                self.push(
                    self.subject(vendor, &name, versions.clone()),
                    Status::Affected,
                );
            }
        }
    }

    /// A field with prose, which may list several products with their versions.
    fn add_field(&mut self, field: &str, product: &str, vendor: &str) {
        let mut found = phrases(field);
        if let Some(first) = found.first_mut().filter(|first| first.name.is_empty()) {
            product.clone_into(&mut first.name);
        }
        if found.iter().any(|phrase| phrase.versions.is_some()) {
            self.add_prose(&found, vendor);
        }
    }

    /// Prose clears a version only if it states versions once, so that none can have been given to
    /// the wrong product.
    fn add_prose(&mut self, found: &[Phrase], vendor: &str) {
        let is_single = found.iter().filter(|it| it.versions.is_some()).count() == 1;
        let mut known: HashSet<&str> = HashSet::new();
        for phrase in found.iter().filter(|phrase| !phrase.name.is_empty()) {
            let versions = match phrase.versions.clone() {
                Some(versions) if is_single && phrase.is_closed => versions,
                Some(versions) => approximate(versions),
                None if tokens(&phrase.name).all(|token| known.contains(token)) => continue,
                None => Versions::Unreadable,
            };
            known.extend(tokens(&phrase.name));

            self.push_phrase(vendor, &phrase.name, versions);
            for name in phrase.shorter_names() {
                self.push_phrase(vendor, &name, Versions::Unreadable);
            }
        }
    }

    fn push_phrase(&mut self, vendor: &str, name: &str, versions: Versions) {
        let mut subject = self.subject(vendor, name, versions);
        // "Remote users" is no class of products.
        subject.is_class &= subject.versions.is_read();
        self.push(subject, Status::Affected);
    }

    fn subject(&self, vendor: &str, name: &str, versions: Versions) -> Subject {
        let vendor = if vendor.is_empty() {
            self.maker.as_str()
        } else {
            vendor
        };
        let name = clean(name, NAME_CHARS_MAX);
        let listing = Listing {
            text: name.clone(),
            name: name.clone(),
            vendor: vendor.to_owned(),
            ..Listing::default()
        };
        let subject = Subject::read(&listing, &[]);

        // "Portal 8.0" in all versions does not mean 9.0.
        let versions = match (versions, &*subject.versions) {
            (Versions::All, of_name @ Versions::Some(_)) => approximate(of_name.clone()),
            (versions, _) => versions,
        };
        Subject {
            text: clean(&format!("{name}: {versions}"), LINE_CHARS_MAX),
            versions: Arc::new(versions),
            ..subject
        }
    }

    /// One entry beyond the limit is enough to refuse the record.
    fn push(&mut self, subject: Subject, status: Status) {
        if self.entries.len() <= PRODUCTS_MAX {
            self.entries
                .push(Entry::new(&Arc::new(subject), status, vec![0]));
        }
    }
}

/// The first vendor of the list, or else the first known company with which a name begins.
fn maker(record: &CveRecord, described: &[Phrase]) -> String {
    let listed = items(&record.cna()["affected"]);
    let names = listed.iter().map(|product| raw(&product["product"]));
    let names = names.chain(described.iter().map(|phrase| phrase.name.as_str()));
    let companies = names.map(|name| Vendor::leading(&split(name)).name());
    let mut vendors = listed.iter().map(vendor_of).chain(companies);
    vendors.find(|name| !name.is_empty()).unwrap_or_default()
}

/// Empty also where a coordinator has named itself.
fn vendor_of(product: &Value) -> String {
    let vendor = stated(&product["vendor"]);
    if tokens(&vendor).any(|token| is_among(token, "cert")) {
        String::new()
    } else {
        vendor
    }
}

fn name_of(product: &Value) -> String {
    let names = ["product", "packageName"].map(|field| stated(&product[field]));
    names
        .into_iter()
        .find(|name| !name.is_empty())
        .unwrap_or_default()
}

/// A name, or empty for a placeholder. CPE has underscores for spaces.
fn stated(value: &Value) -> String {
    let name = text(value, TEXT_CHARS_MAX).replace('_', " ");
    let letters: String = tokens(&name).collect();
    if letters.is_empty() || is_among(&letters, "na unknown unspecified none multiple various") {
        String::new()
    } else {
        name
    }
}

/// Most products of a record, with those in its prose.
const PRODUCTS_MAX: usize = 4_000;
