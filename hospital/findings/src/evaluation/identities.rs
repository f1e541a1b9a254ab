//! Which advisory a finding is about. An id is unique only within its publisher's namespace.
//!
//! Findings, decisions and patches name an advisory by its id. The first advisory with a finding
//! retains that name; those of other publishers get their qualified id.

use std::collections::{HashMap, HashSet};

use advisories::{Advisory, Catalog};
use collector_api::v1::FindingAdvisory;

use super::register::Register;

/// What one evaluation knows of advisories in addition to the catalog.
#[derive(Default)]
pub struct Identities {
    /// The qualified ids that are in use.
    qualified: HashSet<String>,
    /// The ids, qualified or not and in lower case, of stored files that cannot be read.
    unreadable: HashSet<String>,
}

impl Identities {
    pub fn new(register: &Register, catalog: &Catalog, unreadable: HashSet<String>) -> Self {
        let mut qualified = HashSet::new();
        let mut owners = HashMap::new();
        for stored in register
            .entries
            .values()
            .filter_map(|entry| entry.finding.advisory.as_ref())
        {
            if stored.qualified_id.is_empty() {
                owners.entry(stored.id.to_lowercase()).or_insert(stored);
            } else {
                qualified.insert(stored.qualified_id.clone());
            }
        }
        for group in catalog
            .advisories()
            .chunk_by(|one, other| one.id.eq_ignore_ascii_case(&other.id))
        {
            let stored = owners.get(&group[0].id.to_lowercase());
            let candidates = group.iter().filter(|advisory| {
                stored.is_none_or(|stored| is_about(stored, advisory))
                    && !qualified.contains(&advisory.qualified_id())
            });
            let owner = candidates.max_by_key(|advisory| advisory.updated_ms);
            let others = group
                .iter()
                .filter(|advisory| owner.is_none_or(|owner| !owner.is_same(advisory)));
            qualified.extend(others.map(|advisory| advisory.qualified_id()));
        }
        Self {
            qualified,
            unreadable,
        }
    }

    pub(super) fn qualified_id(&self, advisory: &Advisory) -> String {
        self.qualified
            .get(&advisory.qualified_id())
            .cloned()
            .unwrap_or_default()
    }

    /// Whether a feed has a file of this advisory that cannot be read.
    pub(super) fn is_unreadable(&self, stored: &FindingAdvisory) -> bool {
        let id = stored.id.to_lowercase();
        self.unreadable.contains(&id)
            || self
                .unreadable
                .contains(&format!("{id}@{}", stored.namespace))
    }
}

/// The advisory of a finding, if the catalog has it.
pub(super) fn find<'a>(catalog: &'a Catalog, stored: &FindingAdvisory) -> Option<&'a Advisory> {
    let mut all = catalog.advisories().iter().map(|advisory| &**advisory);
    all.find(|advisory| is_about(stored, advisory))
}

/// Findings of former releases have no namespace.
fn is_about(stored: &FindingAdvisory, advisory: &Advisory) -> bool {
    stored.id.eq_ignore_ascii_case(&advisory.id)
        && (stored.namespace == advisory.namespace
            || (stored.namespace.is_empty() && stored.publisher == advisory.publisher))
}
