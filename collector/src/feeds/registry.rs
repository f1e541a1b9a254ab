//! All feeds in memory, and the catalog of their documents.

use std::collections::{BTreeMap, HashMap, HashSet};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use advisories::{Catalog, Indicators, Makers, Product, WorkingSet};
use common::error::Error;
use tokio::sync::Notify;

use super::draft::Draft;
use super::entry::{Entry, NewFile, ParsedFile, id_in};
use super::limits::STORED_BYTES_MAX;
use super::selection::Selection;
use crate::store::Reader;

/// What is committed. Whoever changes it holds the collector's writer.
pub(crate) struct Feeds {
    entries: Mutex<BTreeMap<String, Arc<Entry>>>,
    catalog: Mutex<Arc<Catalog>>,
    /// Held while a catalog is built, so that an older one cannot replace a newer one.
    building: Mutex<WorkingSet>,
    /// The products of the inventory, and their makers; empty until the first evaluation.
    products: Mutex<Arc<HashSet<Product>>>,
    makers: Mutex<Arc<Makers>>,
    bytes_max: u64,
    /// Notified when a feed was added, changed or removed.
    pub(crate) changed: Notify,
}

impl Feeds {
    /// Parses the stored files. One that this version cannot read stays stored, and is reported.
    pub(crate) fn load(reader: &mut Reader, store_bytes_max: u64) -> Result<Self, Error> {
        let mut entries = BTreeMap::new();
        for feed in reader.feeds()? {
            let name = feed.name.clone();
            let mut entry = Entry::new(feed);
            reader.feed_files(&name, |stored| {
                let file = NewFile {
                    name: stored.name,
                    validators: stored.validators,
                    content: Ok(stored.content),
                };
                match file.parse(|_| None) {
                    ParsedFile(_, Ok((_, parsed))) => {
                        entry.documents.insert(stored.key, Arc::new(parsed));
                    }
                    ParsedFile(file, Err(error)) => {
                        entry
                            .unreadable
                            .insert(stored.key, (file, error.to_string()));
                    }
                }
            })?;
            entries.insert(name, Arc::new(entry));
        }
        let feeds = Self {
            entries: Mutex::new(entries),
            catalog: Mutex::default(),
            building: Mutex::default(),
            products: Mutex::default(),
            makers: Mutex::default(),
            bytes_max: STORED_BYTES_MAX.min(store_bytes_max / 4),
            changed: Notify::new(),
        };
        feeds.publish();
        Ok(feeds)
    }

    /// The documents of all feeds. It is another `Arc` after each change of them.
    pub(crate) fn catalog(&self) -> Arc<Catalog> {
        Arc::clone(&locked(&self.catalog))
    }

    /// The catalog in which all CVE records that concern the inventory's products are unpacked.
    pub(crate) fn catalog_for(&self, products: HashSet<Product>) -> Arc<Catalog> {
        if **locked(&self.products) == products {
            return self.catalog();
        }
        *locked(&self.makers) = Arc::new(Makers::new(products.iter().map(Product::maker)));
        *locked(&self.products) = Arc::new(products);

        let entries = self.entries();
        let documents = entries.iter().flat_map(|it| it.documents.values());
        let mut advisories = documents.filter_map(|parsed| parsed.advisory());
        if advisories.any(|advisory| advisory.is_cve_record()) {
            self.publish();
        }
        self.catalog()
    }

    pub(crate) fn makers(&self) -> Arc<Makers> {
        Arc::clone(&locked(&self.makers))
    }

    pub(crate) fn selection(&self) -> Selection {
        Selection {
            makers: self.makers(),
            entries: self.entries(),
        }
    }

    /// All feeds, by name.
    pub(crate) fn entries(&self) -> Vec<Arc<Entry>> {
        locked(&self.entries).values().cloned().collect()
    }

    /// The advisories that are stored, but that this version cannot read.
    pub(crate) fn unreadable_ids(&self) -> HashSet<String> {
        let entries = self.entries();
        let keys = entries.iter().flat_map(|entry| entry.unreadable.keys());
        keys.filter_map(|key| id_in(key))
            .map(str::to_owned)
            .collect()
    }

    pub(crate) fn entry(&self, name: &str) -> Option<Arc<Entry>> {
        locked(&self.entries).get(name).cloned()
    }

    /// Parses files for a feed, except those that it has. Call it without the writer.
    pub(crate) fn parse(&self, name: &str, files: Vec<NewFile>) -> Vec<ParsedFile> {
        let entry = self.entry(name);
        let stored = entry.iter().flat_map(|it| it.documents.values());
        let known: HashMap<_, _> = stored.map(|it| (&*it.sha256, &it.document)).collect();
        let find = |sha256: &[u8]| known.get(sha256).copied().cloned();
        files.into_iter().map(|file| file.parse(find)).collect()
    }

    /// Begins a change of a feed, which need not exist.
    pub(crate) fn draft(&self, name: &str, now_ms: u64) -> Draft {
        Draft::new(name, locked(&self.entries).clone(), self.bytes_max, now_ms)
    }

    /// Makes a stored change visible, except in the catalog.
    pub(crate) fn apply(&self, draft: Draft) {
        match draft.entry {
            Some(entry) => locked(&self.entries).insert(draft.name, Arc::new(entry)),
            None => locked(&self.entries).remove(&draft.name),
        };
        self.changed.notify_one();
    }

    /// Builds the catalog again. Call it without the writer.
    pub(crate) fn publish(&self) {
        let mut working_set = locked(&self.building);
        let entries = self.entries();
        let documents = entries.iter().flat_map(|it| it.documents.values());
        let mut documents: Vec<_> = documents.map(|it| it.document.clone()).collect();
        let products = Arc::clone(&locked(&self.products));
        working_set.unpack(&mut documents, &products);

        let catalog = Catalog::new(documents);
        let mut indicators = Indicators::default();
        for entry in &entries {
            let files = entry.documents.values().filter_map(|it| it.indicators());
            indicators.add_feed(&entry.feed.name, &files.collect::<Vec<_>>());
        }
        *locked(&self.catalog) = Arc::new(catalog.with_indicators(Arc::new(indicators)));
    }
}

/// Values are replaced whole, so a panic leaves none half changed.
fn locked<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}
