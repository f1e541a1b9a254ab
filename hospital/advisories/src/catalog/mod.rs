//! All documents together.

mod family;
mod index;

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::sync::Arc;

pub use self::family::ExploitedFamily;
use self::index::Index;
use crate::assess::{Hit, Relation, assess, weight, worse};
use crate::device::Device;
use crate::indicator::Indicators;
use crate::model::{Advisory, Assessment, Document, Epss, Kev, Product, Verdict};
use crate::support::{Release, Systems};

/// The newest revision of each advisory, and the newest KEV catalog and EPSS scores.
#[derive(Debug, Default)]
pub struct Catalog {
    advisories: Vec<Arc<Advisory>>,
    /// The same, each followed by the other files that claim its id and revision.
    revisions: Vec<Arc<Advisory>>,
    index: Index,
    /// The newest first.
    kevs: Vec<Arc<Kev>>,
    /// The newest first: a file from the API has only some scores.
    epss: Vec<Arc<Epss>>,
    indicators: Arc<Indicators>,
    systems: Systems,
}

/// On which advisories [`Catalog::check`] answers.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Scope {
    /// Those that name the product or may mean it, and are not withdrawn.
    Product,
    /// Also those that name its vendor.
    Vendor,
    All,
}

impl Catalog {
    /// The order of the documents does not matter. Indicators belong to their feeds, and are added
    /// by [`with_indicators`](Self::with_indicators).
    pub fn new(documents: impl IntoIterator<Item = Document>) -> Self {
        let mut all = Vec::new();
        let mut kevs = Vec::new();
        let mut epss = Vec::new();
        let mut support = Vec::new();
        for document in documents {
            match document {
                Document::Advisory(advisory) => all.push(advisory),
                Document::Kev(kev) => kevs.push(kev),
                Document::Epss(scores) => epss.push(scores),
                Document::Support(dates) => support.push(dates),
                Document::Indicators(_) => {}
            }
        }
        epss.sort_by_key(|it| Reverse((it.updated_ms, it.len())));
        let revisions = newest(all);
        let groups = revisions.chunk_by(|one, other| has_same_id(one, other));
        Self {
            advisories: groups.map(|group| Arc::clone(&group[0])).collect(),
            index: Index::new(&revisions),
            revisions,
            kevs: current_kevs(kevs),
            epss,
            indicators: Arc::default(),
            systems: Systems::new(support),
        }
    }

    #[must_use]
    pub fn with_indicators(self, indicators: Arc<Indicators>) -> Self {
        Self { indicators, ..self }
    }

    #[must_use]
    pub fn indicators(&self) -> &Indicators {
        &self.indicators
    }

    #[must_use]
    pub fn systems(&self) -> &Systems {
        &self.systems
    }

    /// By id, withdrawn ones too.
    #[must_use]
    pub fn advisories(&self) -> &[Arc<Advisory>] {
        &self.advisories
    }

    /// One assessment for each advisory that names the product or may mean it, by id. All other
    /// advisories do not affect it.
    #[must_use]
    pub fn assess(&self, product: &Product) -> Vec<Assessment> {
        self.check(product, Scope::Product)
    }

    /// As [`assess`](Self::assess), and for the other advisories of the scope why they do not
    /// affect the product.
    #[must_use]
    pub fn check(&self, product: &Product, scope: Scope) -> Vec<Assessment> {
        let mut worst = BTreeMap::new();
        let names = [&product.model].into_iter().chain(&product.other_names);
        for (name, device) in names.zip(Device::under_each_name(product)) {
            for (at, mut answer) in self.answers(&device, scope) {
                if answer.verdict != Verdict::NotAffected && !answer.needs_name {
                    answer.concerned_names.push(name.clone());
                }
                let answer = match worst.remove(&at) {
                    Some(earlier) => worse(earlier, answer),
                    None => answer,
                };
                worst.insert(at, answer);
            }
        }

        let answers: Vec<Assessment> = worst.into_values().collect();
        if self.revisions.len() == self.advisories.len() {
            answers
        } else {
            self.reconcile(&answers)
        }
    }

    #[must_use]
    pub fn is_known_exploited(&self, id: &str) -> bool {
        self.kevs.iter().any(|kev| kev.ids.contains(id))
    }

    /// What the KEV catalog lists for the family of an operating system, such as Windows. `None` if
    /// it lists nothing, or there is no catalog.
    #[must_use]
    pub fn exploited_family(&self, release: &Release) -> Option<ExploitedFamily<'_>> {
        ExploitedFamily::of(release, self.kevs.iter().flat_map(|kev| &kev.entries))
    }

    /// The probability that a CVE is exploited within 30 days.
    #[must_use]
    pub fn epss(&self, id: &str) -> Option<f64> {
        let key = Epss::key(id)?;
        let score = self.epss.iter().find_map(|epss| epss.scores.get(&key))?;
        // Scores are stored in single precision; FIRST publishes at most nine places.
        score.to_string().parse().ok()
    }

    /// When the KEV catalog was released, if there is one.
    #[must_use]
    pub fn kev_updated_ms(&self) -> Option<u64> {
        self.kevs.first().map(|kev| kev.updated_ms)
    }

    /// The day of the newest EPSS scores, if there are any.
    #[must_use]
    pub fn epss_updated_ms(&self) -> Option<u64> {
        self.epss.first().map(|epss| epss.updated_ms)
    }

    /// Each with the position of its revision.
    fn answers(&self, device: &Device, scope: Scope) -> Vec<(usize, Assessment)> {
        let mut hits = self.index.search(device);
        if scope == Scope::All {
            (0..self.revisions.len()).for_each(|at| _ = hits.entry(at).or_default());
        }
        let answer = |(at, hit): (usize, Hit)| {
            let advisory = &self.revisions[at];
            let is_in_scope =
                scope == Scope::All || (scope == Scope::Vendor && hit.relation == Relation::Same);
            Some((at, assess(advisory, &hit, device, is_in_scope)?))
        };
        hits.into_iter().filter_map(answer).collect()
    }

    /// One answer for each id. Where files with one id and revision differ, a person decides.
    fn reconcile(&self, answers: &[Assessment]) -> Vec<Assessment> {
        let groups = answers.chunk_by(|one, other| has_same_id(&one.advisory, &other.advisory));
        let merge = |group: &[Assessment]| {
            let mut worst = group.iter().rev().max_by_key(|it| weight(it))?.clone();
            let files = self
                .revisions
                .iter()
                .filter(|it| has_same_id(it, &worst.advisory));
            // A file without an answer does not affect the product.
            let agreeing = group.iter().filter(|it| it.verdict == worst.verdict);
            if worst.verdict == Verdict::Affected && agreeing.count() < files.count() {
                worst.verdict = Verdict::Ask;
                worst.reason = "two files with this id and revision disagree".to_owned();
            }
            Some(worst)
        };
        groups.filter_map(merge).collect()
    }
}

fn has_same_id(one: &Advisory, other: &Advisory) -> bool {
    one.is_same(other)
}

/// The newest catalog in JSON, and those in CSV that may be newer: they only add to it.
fn current_kevs(mut all: Vec<Arc<Kev>>) -> Vec<Arc<Kev>> {
    const DAY_MS: u64 = 86_400_000;
    all.sort_by_key(|kev| Reverse((kev.updated_ms, kev.ids.len())));
    if let Some(complete) = all.iter().find(|kev| !kev.is_csv).cloned() {
        let is_older =
            |kev: &Kev| (1..complete.updated_ms / DAY_MS).contains(&(kev.updated_ms / DAY_MS));
        all.retain(|kev| Arc::ptr_eq(kev, &complete) || (kev.is_csv && !is_older(kev)));
    }
    all
}

/// By id; of each id the different files that have its newest revision.
fn newest(mut all: Vec<Arc<Advisory>>) -> Vec<Arc<Advisory>> {
    let age = |it: &Advisory| Reverse((it.updated_ms, it.content.revision.clone()));
    all.sort_by_cached_key(|advisory| {
        (
            advisory.id.to_ascii_uppercase(),
            advisory.namespace.clone(),
            age(advisory),
            advisory.withdrawn,
            advisory.content.checksum,
        )
    });
    all.dedup_by(|later, first| {
        let is_copy = later.content.checksum == first.content.checksum;
        has_same_id(later, first) && (is_copy || age(later) != age(first))
    });
    all
}
