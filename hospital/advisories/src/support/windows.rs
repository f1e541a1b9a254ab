//! Which releases of Windows a text may mean. What the text leaves open stays open, since editions
//! of one version end years apart.

use super::release::Release;
use super::terms::{is_number, terms};

pub(super) const PRODUCTS: [&str; 3] = ["windows", "windows-embedded", "windows-server"];

/// The terms of a typed text, or of the name of a release.
struct Name(Vec<String>);

/// The releases that are still possible.
struct Candidates<'a>(Vec<(Name, &'a Release)>);

pub(super) fn is_named(typed: &[String]) -> bool {
    typed
        .iter()
        .any(|term| ["windows", "xp", "vista"].contains(&term.as_str()))
}

pub(super) fn candidates<'a>(
    typed: Vec<String>,
    all: impl Iterator<Item = &'a Release>,
) -> Vec<&'a Release> {
    let mut typed = Name(typed);
    // The embedded editions of 2009 are often called XP, on which they are based.
    if typed.has("embedded") && typed.has("2009") {
        typed.0.retain(|term| term != "xp");
    }
    if typed.has_several_versions() {
        return Vec::new();
    }

    let mut left = Candidates(all.map(|it| (Name(terms(&it.name())), it)).collect());
    // The year in `Windows LTSB 2016` is not the version of a server.
    let is_long_term = typed.has("ltsc") && !typed.has("server");
    if let Some(version) = typed
        .version()
        .filter(|it| !(is_long_term && is_update(it)))
    {
        left.require(|name| name.version() == Some(version));
    }

    if is_long_term || matches!(typed.version(), Some("10" | "11")) {
        left.select_update(&typed);
    } else {
        left.select_edition(&typed);
    }
    left.0.into_iter().map(|(_, release)| release).collect()
}

impl Name {
    fn has(&self, term: &str) -> bool {
        self.0.iter().any(|own| own == term)
    }

    /// Such as `xp`, `10` or `2012`.
    fn version(&self) -> Option<&str> {
        let is_version = |term: &&str| {
            is_number(term) || is_update(term) || ["xp", "vista", "me"].contains(term)
        };
        let first = self.0.iter().map(String::as_str).find(is_version);

        // Later versions of NT are the internal names of XP and its successors.
        if self.has("nt") && first.is_none_or(|number| number.starts_with(['3', '4'])) {
            return Some("nt");
        }
        first.map(|version| version.trim_end_matches(".0"))
    }

    /// As in `Windows 11 or XP`, and in `Server 2022 / 2008`.
    fn has_several_versions(&self) -> bool {
        let is_version = |term: &&str| {
            ["xp", "vista", "7", "8", "8.1", "10", "11"].contains(term)
                || (self.has("server") && is_update(term) && term.starts_with("20"))
        };
        let mut versions = self.0.iter().map(String::as_str).filter(is_version);
        versions.any(|version| Some(version) != self.version())
    }
}

impl Candidates<'_> {
    /// For Windows 10 and 11, whose feature updates and channels each have their own end.
    fn select_update(&mut self, typed: &Name) {
        let mut is_long_term = typed.has("ltsc");
        let mut has_update = false;
        for term in typed.0.iter().filter(|term| is_update(term)) {
            let of_year = LONG_TERM_YEARS
                .iter()
                .find(|(year, _)| *year == term.as_str());
            let update = of_year.map_or(term.as_str(), |(_, update)| *update);

            self.require(|name| name.has(update));
            is_long_term |= of_year.is_some();
            has_update = true;
        }

        if is_long_term {
            self.require(|name| name.has("ltsc"));
        } else if typed.has("gac") {
            self.require(|name| !name.has("ltsc"));
        }

        if typed.has("iot") {
            self.require(|name| !name.has("pro"));
            // Only some updates have an IoT edition with its own end.
            if has_update && is_long_term {
                self.prefer(|name| name.has("iot"));
            }
        } else if typed.has("pro") {
            self.require(|name| !name.has("enterprise") && !name.has("iot"));
        } else if typed.has("enterprise") {
            self.require(|name| !name.has("pro") && !name.has("iot"));
        }
    }

    fn select_edition(&mut self, typed: &Name) {
        // Whoever has one of these says so.
        for mark in ["server", "compact", "embedded", "r2"] {
            self.prefer(|name| name.has(mark) == typed.has(mark));
        }

        if typed.version().is_some() {
            for term in &typed.0 {
                self.prefer(|name| name.has(term));
            }
        }
    }

    fn require(&mut self, fits: impl Fn(&Name) -> bool) {
        self.0.retain(|(name, _)| fits(name));
    }

    /// As `require`, unless that would leave none.
    fn prefer(&mut self, fits: impl Fn(&Name) -> bool) {
        if self.0.iter().any(|(name, _)| fits(name)) {
            self.require(fits);
        }
    }
}

/// Such as `1809`, `21h2` or `2019`.
fn is_update(term: &str) -> bool {
    term.len() == 4
        && term
            .chars()
            .all(|letter| letter.is_ascii_digit() || letter == 'h')
}

/// Releases of the long-term channel are sold under a year.
const LONG_TERM_YEARS: [(&str, &str); 5] = [
    ("2015", "1507"),
    ("2016", "1607"),
    ("2019", "1809"),
    ("2021", "21h2"),
    ("2024", "24h2"),
];
