//! When the support of operating systems ends, and which releases a text may mean (ADR 0102).
//!
//! `dates.txt` has the dates that Ward ships, with their sources.

mod builds;
mod numbered;
mod release;
mod terms;
mod windows;

use std::collections::BTreeMap;
use std::sync::Arc;

pub use self::release::{Release, SupportEnd};
use self::terms::{is_among, is_number, terms};
use crate::name::differ_by_one_edit;

/// A file of endoflife.date.
#[derive(Debug, Clone, Default)]
pub struct SupportDates {
    pub releases: Vec<Release>,
    /// 0 for a file of the old API, which has no date.
    pub updated_ms: u64,
    pub(crate) is_of_old_api: bool,
    pub(crate) notes: Vec<String>,
}

/// The known releases of operating systems. The default has those that Ward ships.
#[derive(Debug)]
pub struct Systems {
    by_product: BTreeMap<String, BTreeMap<String, Release>>,
}

impl SupportDates {
    /// A file of the old API names its product only in its own name, as `windows.json` does.
    pub(crate) fn with_product_of(&self, file: &str) -> Self {
        let mut dates = self.clone();
        if !self.is_of_old_api {
            return dates;
        }

        // A browser calls a second download `windows (1).json`.
        let name = file.rsplit('/').next().unwrap_or_default();
        let product = name
            .split(['.', ' ', '(', '?'])
            .next()
            .unwrap_or_default()
            .to_lowercase();
        for release in &mut dates.releases {
            release.product.clone_from(&product);
        }

        dates.notes.clear();
        if shipped().all(|release| release.product != product) {
            dates.notes.push(format!(
                "it adds the system {product:?}, for which Ward ships no dates; if it was meant to \
                 update another system, give it that system's name, such as windows.json"
            ));
        }
        dates
    }
}

impl Systems {
    /// Files replace the shipped releases one by one, and newer files those of older ones.
    pub(crate) fn new(mut files: Vec<Arc<SupportDates>>) -> Self {
        files.sort_by_key(|file| file.updated_ms);
        let of_files = files.iter().flat_map(|file| file.releases.iter().cloned());

        let mut by_product = BTreeMap::<_, BTreeMap<_, _>>::new();
        for release in shipped().chain(of_files) {
            let releases = by_product.entry(release.product.clone()).or_default();

            // A file from before an end was announced does not take it back.
            if release.end != SupportEnd::NotAnnounced || !releases.contains_key(&release.cycle) {
                releases.insert(release.cycle.clone(), release);
            }
        }
        Self { by_product }
    }

    /// The releases that a text may mean. `None` if it resembles no known product. Empty if it
    /// names several, or has a term that is not understood, since that may name another product.
    #[must_use]
    pub fn candidates(&self, text: &str) -> Option<Vec<&Release>> {
        let all_terms = terms(text);
        let typed = without_kernel(&all_terms);
        let is_windows = windows::is_named(typed);

        let mut releases = match self.other_products(typed)[..] {
            [] if is_windows || windows::is_implied(typed) => {
                let all = windows::PRODUCTS
                    .into_iter()
                    .flat_map(|it| self.releases(it));
                windows::candidates(typed.to_vec(), all)
            }
            [] if !typed.iter().any(|term| self.suggests_product(term)) => return None,
            [product] if !is_windows => {
                numbered::candidates(product, typed, self.releases(product))
            }
            _ => Vec::new(),
        };

        // These state a range or a doubt, and are no terms.
        if text.contains(['<', '>', '≤', '≥', '+', '?']) {
            releases.clear();
        }
        Some(releases)
    }

    fn releases<'a>(&'a self, product: &str) -> impl Iterator<Item = &'a Release> + use<'a> {
        self.by_product
            .get(product)
            .into_iter()
            .flat_map(BTreeMap::values)
    }

    /// The products that are named, apart from Windows.
    fn other_products(&self, typed: &[String]) -> Vec<&str> {
        let is_named = |product: &&str| {
            let name = terms(product);
            // `linux` is the kernel, and also a part of the names of distributions.
            if *product == "linux" {
                return typed.starts_with(&name) && typed.get(1).is_some_and(|it| is_number(it));
            }
            !name.is_empty()
                && !windows::is_named(&name)
                && name.iter().all(|it| typed.contains(it))
        };
        let named = Vec::from_iter(self.by_product.keys().map(String::as_str).filter(is_named));

        // `CentOS Stream` is not `CentOS`.
        let is_part = |part: &str| named.iter().any(|it| *it != part && it.starts_with(part));
        named
            .iter()
            .copied()
            .filter(|product| !is_part(product))
            .collect()
    }

    /// Whether a term is a product's name with a typing error, or belongs to a related system.
    fn suggests_product(&self, term: &str) -> bool {
        let is_similar = |product: &String| {
            product.len() >= MISTYPED_BYTES_MIN && differ_by_one_edit(product, term)
        };
        is_among(RELATED_SYSTEMS, term) || self.by_product.keys().any(is_similar)
    }
}

impl Default for Systems {
    fn default() -> Self {
        Self::new(Vec::new())
    }
}

/// Scanners write `Linux Kernel 3.10 on CentOS 7`.
fn without_kernel(typed: &[String]) -> &[String] {
    match typed.iter().position(|term| term == "on") {
        Some(at) if typed.starts_with(&terms("linux kernel")) => &typed[at + 1..],
        Some(_) | None => typed,
    }
}

fn shipped() -> impl Iterator<Item = Release> {
    let lines = include_str!("dates.txt").lines();
    lines
        .filter(|line| !line.is_empty() && !line.starts_with('#'))
        .map(|line| {
            Release::of_line(line).expect("every test that has a catalog reads the shipped dates")
        })
}

/// Shorter names are one letter away from ordinary words.
const MISTYPED_BYTES_MIN: usize = 6;

/// `el` is in the kernel versions of RHEL and its rebuilds.
const RELATED_SYSTEMS: &str = "microsoft hyper dos msdos sunos el raspbian suse";
