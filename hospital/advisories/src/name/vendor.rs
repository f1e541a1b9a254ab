//! Whether two vendor names mean one company: renamed, bought, abbreviated or misspelt.

use std::collections::{HashMap, HashSet};
use std::sync::LazyLock;

use super::terms::Term;
use super::vocabulary::{Role, is_common, is_of_health_care};
use crate::text::{fold, is_among, tokens};

/// The name of a vendor, or of several.
#[derive(Debug, Clone, Default, PartialEq, Eq, Hash)]
pub(crate) struct Vendor {
    tokens: Vec<String>,
    /// For each company in the name: its first token, and all its tokens joined.
    pub(super) keys: Vec<String>,
    /// A bit for each line of `vendors.txt` that has it.
    lines: u128,
    /// Those of the lines on which it has no star.
    lines_without_star: u128,
    /// The table has it with a star.
    has_other_trades: bool,
}

const NOISE: &str = "\
    the and of inc incorporated corp corporation co company ltd limited llc gmbh ag kg kgaa se sa \
    nv bv ab oy plc spa srl pty medical medizintechnik healthcare health care systems system \
    technologies technology tech international group holding holdings diagnostics laboratories \
    instrument instruments electronics products software solutions usa america europe";
/// What people type where they do not know.
const PLACEHOLDERS: &str = "unknown na none other tbd various unbekannt";
/// Most tokens of one name of the table.
pub(super) const RUN_MAX: usize = 3;

static NOISE_SET: LazyLock<HashSet<&str>> = LazyLock::new(|| NOISE.split(' ').collect());
static TABLE: LazyLock<HashMap<String, u128>> = LazyLock::new(|| table(|_| true));
static STARRED: LazyLock<HashMap<String, u128>> =
    LazyLock::new(|| table(|name| name.ends_with('*')));

impl Vendor {
    pub(crate) fn parse(name: &str) -> Self {
        let folded = fold(name);
        let mut vendor = Self::default();
        if is_among(&tokens(&folded).collect::<String>(), PLACEHOLDERS) {
            return vendor;
        }
        vendor.tokens = tokens(&folded).map(str::to_owned).collect();
        for company in folded.replace(" and ", ",").split([',', '/', '(', ';']) {
            let tokens = significant(company);
            // An initial may stand before the name.
            let first = tokens
                .iter()
                .take(if company.contains(". ") { 2 } else { 1 })
                .find(|first| first.len() >= 3);
            vendor.keys.extend(first.cloned());
            vendor.keys.push(tokens.concat());
            for name in names_among(&tokens) {
                let starred = STARRED.get(&name).copied().unwrap_or(0);
                vendor.lines |= lines_of(&name);
                vendor.lines_without_star |= lines_of(&name) & !starred;
                vendor.has_other_trades |= starred != 0;
            }
        }
        vendor.keys.retain(|key| key.len() >= 2);
        vendor.keys.dedup();
        if vendor.lines == 0 {
            let near = TABLE.iter().filter(|(it, _)| vendor.resembles(it));
            vendor.lines = near.fold(0, |lines, (_, line)| lines | line);
        }
        vendor
    }

    /// The known company with which a model begins, for a device without a vendor.
    pub(crate) fn leading(terms: &[Term]) -> Self {
        let run = known_run(terms, u128::MAX).unwrap_or(0);
        let texts: Vec<&str> = terms[..run].iter().map(|it| it.text.as_str()).collect();
        Self::parse(&texts.join(" "))
    }

    /// Adds the former owners of one of its brands.
    pub(crate) fn add_brand(&mut self, brand: &Self) {
        if self.lines & brand.lines != 0 {
            self.lines |= brand.lines;
        }
    }

    /// In lower case, without punctuation.
    pub(crate) fn name(&self) -> String {
        self.tokens.join(" ")
    }

    /// Its names and those of related companies, each as its [`significant`] tokens joined.
    pub(super) fn spellings(&self) -> impl Iterator<Item = String> {
        let related = TABLE.iter().filter(|(_, lines)| self.lines & **lines != 0);
        let names = related.map(|(name, _)| name).chain(&self.keys);
        names
            .cloned()
            .chain([without_umlauts(&self.tokens.concat())])
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.keys.is_empty()
    }

    /// Whether `vendors.txt` has it, which is so for vendors with many products.
    pub(crate) fn is_in_table(&self) -> bool {
        self.lines != 0
    }

    /// The words by which a text names this vendor, if it is a brand of another.
    pub(crate) fn brand(&self) -> impl Iterator<Item = &str> {
        let pieces = self.tokens.iter().map(String::as_str);
        pieces
            .filter(|token| token.len() >= 2 && !NOISE_SET.contains(token) && !is_common(token))
            .take(2)
    }

    /// Whether the terms have its [brand](Self::brand).
    pub(crate) fn is_named_in(&self, terms: &[Term]) -> bool {
        self.brand().next().is_some()
            && self
                .brand()
                .all(|token| terms.iter().any(|term| term.text == token))
    }

    /// Whether the terms are all part of its name.
    pub(crate) fn has_all(&self, terms: &[Term]) -> bool {
        terms.iter().all(|term| self.tokens.contains(&term.text))
    }

    /// Whether products of one may be listed under the other.
    pub(crate) fn is_related(&self, other: &Self) -> bool {
        self.lines & other.lines != 0
            || other.keys.iter().any(|key| self.resembles(key))
            || self.shares_two_tokens(other)
            || self.is_within(other)
            || other.is_within(self)
            || self.abbreviates(other)
            || other.abbreviates(self)
    }

    /// Whether this related vendor's products may be of another trade than those of `maker`, as
    /// HP's are for Philips, and those of Siemens for Siemens Healthineers.
    pub(crate) fn may_be_other_trade_than(&self, maker: &Self) -> bool {
        if !self.has_other_trades || self.is_medical() {
            return false;
        }

        let is_same_company = maker.keys.iter().any(|key| self.resembles(key))
            || self.lines_without_star & maker.lines_without_star != 0;
        maker.is_medical() || !is_same_company
    }

    /// Whether products of other trades appear under its name too.
    pub(crate) fn has_other_trades(&self) -> bool {
        self.has_other_trades
    }

    fn is_medical(&self) -> bool {
        self.tokens.iter().any(|token| is_of_health_care(token))
    }

    /// As "GE Bently Nevada" and "Baker Hughes Bently Nevada" do.
    fn shares_two_tokens(&self, other: &Self) -> bool {
        let is_name = |token: &String| {
            token.len() >= 4 && !NOISE_SET.contains(token.as_str()) && !is_common(token)
        };
        let mut shared = self
            .tokens
            .windows(2)
            .filter(|pair| other.tokens.windows(2).any(|own| own == *pair));
        shared.any(|pair| pair.iter().all(is_name))
    }

    /// Whether it is the initials of the other, of which fewer than three say too little.
    fn abbreviates(&self, other: &Self) -> bool {
        let initials = other.tokens.iter().filter_map(|token| token.bytes().next());
        self.keys
            .last()
            .is_some_and(|key| key.len() >= 3 && initials.take(key.len()).eq(key.bytes()))
    }

    /// Whether the other has this name after its city or owner, or joined to its legal form.
    fn is_within(&self, other: &Self) -> bool {
        let Some(name) = self.keys.last() else {
            return false;
        };
        let mut remainders = other
            .tokens
            .iter()
            .filter_map(|token| token.strip_prefix(name.as_str()));
        name.len() >= 4
            && remainders.any(|rest| rest.is_empty() || NOISE_SET.contains(rest))
            && !is_common(name)
    }

    /// Makes optional the terms at the start of a name that are this vendor, or a related one.
    pub(super) fn mark_in(&self, mut terms: &mut [Term]) {
        let all = terms.len();
        loop {
            let is_after_name = terms.len() < all;
            let is_own = terms.first().is_some_and(|term| {
                self.tokens.contains(&term.text)
                    || (is_after_name && term.is_key() && NOISE_SET.contains(term.text.as_str()))
            });
            let Some(count) = known_run(terms, self.lines).or(is_own.then_some(1)) else {
                return;
            };
            let (own, rest) = terms.split_at_mut(count);
            own.iter_mut().for_each(|term| term.role = Role::Optional);
            terms = rest;
        }
    }

    fn resembles(&self, other: &str) -> bool {
        self.keys.iter().any(|key| {
            let slips_max = match key.len().min(other.len()) {
                0..5 => return key == other,
                5..9 => 1,
                _ => 2,
            };
            key.len().abs_diff(other.len()) <= slips_max
                && key.bytes().next() == other.bytes().next()
                && strsim::osa_distance(key, other) <= slips_max
        })
    }
}

fn lines_of(key: &str) -> u128 {
    TABLE.get(key).copied().unwrap_or(0)
}

/// A bit for each line of `vendors.txt`, by those of its names that pass the test.
fn table(test: impl Fn(&str) -> bool) -> HashMap<String, u128> {
    let mut table = HashMap::new();
    let lines = include_str!("vendors.txt").lines();
    for (line, bit) in lines.filter(|it| !it.starts_with('#')).zip(0..u128::BITS) {
        for name in line.split(',').filter(|name| test(name)) {
            *table.entry(significant(&fold(name)).concat()).or_default() |= 1 << bit;
        }
    }
    table
}

/// The names of the table among these tokens. The longest counts: "Hitachi Energy" is not the
/// "Hitachi" whose scanners went to another owner.
fn names_among(tokens: &[String]) -> impl Iterator<Item = String> {
    let longest_at = |start: usize| {
        let runs = (1..=RUN_MAX)
            .rev()
            .filter_map(|count| tokens.get(start..start + count));
        runs.map(<[String]>::concat).find(|run| lines_of(run) != 0)
    };
    (0..tokens.len()).filter_map(longest_at)
}

/// How many terms at the start are a name on one of these lines of the table.
fn known_run(terms: &[Term], lines: u128) -> Option<usize> {
    (1..=RUN_MAX.min(terms.len())).rev().find(|count| {
        let run: String = terms[..*count].iter().map(|it| it.text.as_str()).collect();
        lines_of(&without_umlauts(&run)) & lines != 0
    })
}

pub(super) fn significant(folded: &str) -> Vec<String> {
    let significant = tokens(folded).filter(|token| !NOISE_SET.contains(token));
    significant.map(without_umlauts).collect()
}

/// `Dräger` is folded to `drager`, and typed as `Draeger`.
fn without_umlauts(token: &str) -> String {
    token
        .replace("ae", "a")
        .replace("oe", "o")
        .replace("ue", "u")
}
