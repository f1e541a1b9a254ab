//! The entries of a CVE record: from its lists of products, and from prose where those fail.

use std::collections::{BTreeMap, HashSet};
use std::sync::Arc;

use serde_json::Value;

use super::prose::{Phrase, phrases, share_proper_term};
use super::record::CveRecord;
use super::versions::{approximate, by_status, is_plain, of_module, only, status_named};
use crate::entry::{Entry, Listing, Status, Subject};
use crate::formats::json::{items, raw, text, too_many};
use crate::limits::{LINE_CHARS_MAX, NAME_CHARS_MAX, TEXT_CHARS_MAX};
use crate::model::ParseError;
use crate::name::{Vendor, split};
use crate::text::{clean, fold, is_among, tokens};
use crate::version::Versions;

/// The entries of each container. Those of the authority are the first.
pub(super) fn entries(record: &CveRecord) -> Result<Vec<(&Value, Vec<Entry>)>, ParseError> {
    let described = phrases(&record.description());
    if record.products().count().max(described.len()) > PRODUCTS_MAX {
        return Err(too_many("products", PRODUCTS_MAX));
    }

    let mut all = vec![(record.cna(), of_authority(record, &described))];
    for container in record.additions().iter().filter(|it| is_of_supplier(it)) {
        all.push((container, of_supplier(container)));
    }

    if all.iter().map(|(_, own)| own.len()).sum::<usize>() > PRODUCTS_MAX {
        return Err(too_many("products", PRODUCTS_MAX));
    }
    Ok(all)
}

fn of_authority(record: &CveRecord, described: &[Phrase]) -> Vec<Entry> {
    let listed = items(&record.cna()["affected"]);
    let mut reader = Reader {
        maker: maker(record, described),
        has_one_product: listed.len() == 1,
        described,
        entries: Vec::new(),
    };
    for product in listed {
        reader.add_product(product, &vendor_of(product));
    }

    let is_read = !listed.is_empty()
        && listed.iter().all(|product| !name_of(product).is_empty())
        && reader.entries.iter().all(|entry| entry.versions.is_read());
    let has_products = !reader.entries.is_empty();

    for product in record.applicable() {
        if !reader.has_read(product) {
            reader.add_product(product, &vendor_of(product));
        }
    }

    // Others derive their lists from the description, with vendors as CPE spells them. What they
    // say of the authority's own vendors adds only their errors.
    let maker = Vendor::parse(&reader.maker);
    let others = record.additions().iter().filter(|it| !is_of_supplier(it));
    for product in others.flat_map(|container| items(&container["affected"])) {
        let vendor = vendor_of(product);
        if !has_products {
            let vendors = format!("{vendor}, {}", reader.maker);
            reader.add_product(product, vendors.trim_matches([',', ' ']));
        } else if !Vendor::parse(&vendor).is_related(&maker) && !reader.has_read(product) {
            reader.add_product(product, &vendor);
        }
    }

    // Beside a list, a phrase without versions is a word of the explanation, or a line of a log.
    if !is_read {
        let is_product = |phrase: &&Phrase| !has_products || phrase.versions.is_some();
        reader.add_prose(described.iter().filter(is_product), "", true);
    }
    reader.entries
}

/// What a maker says of its products that contain the flaw. The description is not about them.
fn of_supplier(container: &Value) -> Vec<Entry> {
    let listed = items(&container["affected"]);
    let mut reader = Reader {
        maker: supplier(container),
        has_one_product: false,
        described: &[],
        entries: Vec::new(),
    };

    // A product may be listed once for each of its packages, and the worst of them counts.
    let mut by_package = BTreeMap::new();
    for product in listed {
        if let Some(status) = status_without_versions(product) {
            let key = (vendor_of(product), name_of(product));
            let worst = by_package.entry(key).or_insert(status);
            *worst = status.min(*worst);
        } else {
            reader.add_product(product, &vendor_of(product));
        }
    }
    for ((vendor, name), status) in by_package {
        reader.push(reader.subject(&vendor, &name, Versions::All), status);
    }
    reader.entries
}

/// A supplier's container is marked as one, or else has the name of its products' vendor.
fn is_of_supplier(container: &Value) -> bool {
    let provider = &container["providerMetadata"];
    let is_marked = [container, provider].map(|it| it["x_adpType"] == "supplier");
    let name = Vendor::parse(&supplier(container));

    is_marked.contains(&true)
        || raw(&provider["shortName"]).ends_with("-SADP")
        || items(&container["affected"])
            .iter()
            .any(|product| Vendor::parse(&vendor_of(product)).is_related(&name))
}

fn supplier(container: &Value) -> String {
    let name = text(&container["providerMetadata"]["shortName"], NAME_CHARS_MAX);
    let name = name.trim_end_matches("-SADP").trim_end_matches("-ADP");
    name.to_owned()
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

        let modules = modules_of(product);
        for (status, versions) in by_status(product) {
            if status == Status::Affected && !versions.is_read() {
                self.add_field(&name, &name, vendor);
            }
            if modules.is_empty() {
                self.push(self.subject(vendor, &name, versions), status);
            } else {
                let mut subject = self.subject(vendor, &name, of_module(status, versions));
                subject.text = clean(&format!("{} (of {modules})", subject.text), LINE_CHARS_MAX);
                self.push(subject, status);
            }
        }

        self.add_described_versions(&name, vendor);
    }

    /// Where the description has a wider range than the list, the wider one counts. A single
    /// version that it names, such as the end of the list's "before 3.0", is in question.
    fn add_described_versions(&mut self, name: &str, vendor: &str) {
        let folded = fold(name);
        for phrase in self.described {
            let Some(versions @ Versions::Some(range)) = &phrase.versions else {
                continue;
            };
            let is_named = fold(&phrase.name).ends_with(&folded)
                || (self.has_one_product && share_proper_term(name, &phrase.name));

            if range.has_interval()
                && (is_named || (self.has_one_product && phrase.name.is_empty()))
            {
                self.push(
                    self.subject(vendor, name, versions.clone()),
                    Status::Affected,
                );
            } else if is_named && !phrase.is_near_fix {
                let subject = self.subject(vendor, name, only(&range.listed));
                self.push(subject, Status::UnderInvestigation);
            }
        }
    }

    /// Whether an entry with readable versions has all words of this product's name.
    fn has_read(&self, product: &Value) -> bool {
        let name = name_of(product);
        self.entries.iter().any(|entry| {
            let own = fold(&format!(
                "{} {}",
                entry.subject.vendor_text, entry.subject.name
            ));
            let is_own = |term: &str| tokens(&own).any(|token| token.eq_ignore_ascii_case(term));
            entry.versions.is_read() && tokens(&name).all(is_own)
        })
    }

    /// A field with prose, which may list several products with their versions.
    fn add_field(&mut self, field: &str, product: &str, vendor: &str) {
        let mut found = phrases(field);
        if let Some(first) = found.first_mut().filter(|first| first.name.is_empty()) {
            product.clone_into(&mut first.name);
        }
        if found.iter().any(|phrase| phrase.versions.is_some()) {
            self.add_prose(found.iter(), vendor, false);
        }
    }

    /// Prose clears a version only if it states versions once, so that none can have been given to
    /// the wrong product, and a description only if the list has none.
    fn add_prose<'p>(
        &mut self,
        found: impl Iterator<Item = &'p Phrase> + Clone,
        vendor: &str,
        is_description: bool,
    ) {
        let has_range = |entry: &Entry| matches!(*entry.versions, Versions::Some(_));
        let is_single = found.clone().filter(|it| it.versions.is_some()).count() == 1
            && !(is_description && self.entries.iter().any(has_range));
        let mut known: HashSet<&str> = HashSet::new();
        for phrase in found.filter(|phrase| !phrase.name.is_empty()) {
            let versions = match phrase.versions.clone() {
                Some(versions) if is_single && phrase.is_closed => versions,
                Some(versions) => approximate(versions),
                None if tokens(&phrase.name).all(|token| known.contains(token)) => continue,
                None => Versions::Unreadable,
            };
            known.extend(tokens(&phrase.name));

            let shorter = phrase.shorter_names().into_iter();
            let shorter = shorter.map(|name| (name, Versions::Unreadable));
            for (name, versions) in [(phrase.name.clone(), versions)].into_iter().chain(shorter) {
                let mut subject = self.subject(vendor, &name, versions);
                // "Remote users" is no class of products.
                subject.is_class &= subject.versions.is_read();
                subject.is_phrase = is_description;
                self.push(subject, Status::Affected);
            }
        }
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

/// The parts of a product to which its versions apply, or empty.
fn modules_of(product: &Value) -> String {
    let modules = Vec::from_iter(items(&product["modules"]).iter().map(stated));
    clean(&modules.join(", "), NAME_CHARS_MAX)
}

/// The status of a supplier's product whose versions are those of a package, or not listed.
fn status_without_versions(product: &Value) -> Option<Status> {
    let package = stated(&product["packageName"]);
    let is_of_package = !package.is_empty() && !package.eq_ignore_ascii_case(&name_of(product));
    let versions = items(&product["versions"]);
    if name_of(product).is_empty() || !(is_of_package || versions.is_empty()) {
        return None;
    }

    let listed = versions.iter().map(|item| status_named(&item["status"]));
    listed
        .chain([status_named(&product["defaultStatus"])])
        .min()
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
