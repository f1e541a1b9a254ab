//! Which CVE records are prepared for matching (ADR 0103).
//!
//! A large maker has thousands of records about products that no hospital has. They stay
//! compressed until the matcher finds that one concerns a product of the inventory.

use std::collections::{HashMap, HashSet};
use std::sync::Arc;

use crate::catalog::Catalog;
use crate::formats::cve::{self, CveRecord};
use crate::model::{Advisory, Document, Product, Verdict};
use crate::name::Makers;

/// Remembers which records concern some products, so that each pair is examined once.
#[derive(Default)]
pub struct WorkingSet {
    products: HashSet<Product>,
    /// The records that were examined, each prepared if it concerns a product.
    records: HashMap<Key, Option<Arc<Advisory>>>,
}

/// The id, date and checksum of a record.
type Key = (String, u64, u32);

impl WorkingSet {
    /// Replaces the [packed](Document::packed) records that concern a product with prepared ones.
    pub fn unpack(&mut self, documents: &mut [Document], products: &HashSet<Product>) {
        let records: Vec<&Advisory> = documents.iter().filter_map(record_in).collect();
        let current: HashSet<Key> = records.iter().copied().map(key).collect();
        self.records.retain(|key, _| current.contains(key));

        let mut new = Vec::new();
        let mut unconcerned = Vec::new();
        for record in records {
            match self.records.get(&key(record)) {
                None => new.push(record),
                Some(None) => unconcerned.push(record),
                Some(Some(_)) => {}
            }
        }
        let added = products.iter().filter(|it| !self.products.contains(*it));
        let added: Vec<&Product> = added.collect();
        self.examine(&unconcerned, &added);
        self.examine(&new, &Vec::from_iter(products));
        self.products.clone_from(products);

        for document in documents {
            let known = record_in(document).and_then(|record| self.records.get(&key(record)));
            if let Some(Some(prepared)) = known {
                *document = Document::Advisory(Arc::clone(prepared));
            }
        }
    }

    fn examine(&mut self, records: &[&Advisory], products: &[&Product]) {
        if records.is_empty() || products.is_empty() {
            return;
        }
        let names = Makers::new(products.iter().flat_map(|product| product.names()));

        for batch in records.chunks(BATCH_RECORDS) {
            let mut prepared = Vec::new();
            for record in batch {
                self.records.insert(key(record), None);
                prepared.extend(prepare(record, &names).map(|it| (key(record), it)));
            }
            if prepared.is_empty() {
                continue;
            }

            let concerned = concerned_ids(prepared.iter().map(|(_, it)| it), products);
            for (key, advisory) in prepared {
                if concerned.contains(&advisory.id) {
                    self.records.insert(key, Some(advisory));
                }
            }
        }
    }
}

/// `None` if the record has none of the names.
fn prepare(packed: &Advisory, names: &Makers) -> Option<Arc<Advisory>> {
    let record = CveRecord::unpack(packed.content.record.as_ref()?);
    record
        .names_any(names)
        .then(|| Arc::new(cve::read(&record).expect("it was read before it was packed")))
}

fn concerned_ids<'a>(
    records: impl Iterator<Item = &'a Arc<Advisory>> + Clone,
    products: &[&Product],
) -> HashSet<String> {
    let catalog = Catalog::new(records.clone().cloned().map(Document::Advisory));
    let answers = products.iter().flat_map(|product| catalog.assess(product));
    // One bare order number would otherwise keep all records of its vendor unpacked.
    let concerned = answers.filter(|it| it.verdict != Verdict::NotAffected && !it.needs_name);
    let mut ids: HashSet<String> = concerned.map(|it| it.advisory.id.clone()).collect();

    // The catalog has not assessed an older revision, which applies once the newer is removed.
    let mut seen = HashSet::new();
    for record in records {
        if !seen.insert(&record.id) {
            ids.insert(record.id.clone());
        }
    }
    ids
}

fn record_in(document: &Document) -> Option<&Advisory> {
    let Document::Advisory(advisory) = document else {
        return None;
    };
    advisory.is_cve_record().then_some(&**advisory)
}

fn key(record: &Advisory) -> Key {
    (
        record.id.clone(),
        record.updated_ms,
        record.content.checksum,
    )
}

/// So many records are prepared at a time.
const BATCH_RECORDS: usize = 32;
