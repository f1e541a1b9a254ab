//! The advisories that the collector has.

use std::sync::Arc;

use advisories::Catalog;

/// All feeds.
#[derive(Default)]
pub(crate) struct Feeds {
    catalog: Arc<Catalog>,
}

impl Feeds {
    /// What the feeds say now; another `Arc` after each change.
    pub(crate) fn catalog(&self) -> Arc<Catalog> {
        Arc::clone(&self.catalog)
    }

    /// Which feeds fail or are old; sentences for people.
    pub(crate) fn warnings(&self, _now_ms: u64) -> Vec<String> {
        Vec::new()
    }
}
