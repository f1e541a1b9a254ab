//! Which releases of Windows a text may mean. What the text leaves open stays open, since editions
//! of one version end years apart.

use super::builds;
use super::release::Release;
use super::terms::{is_among, is_neutral, is_number, terms};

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

/// Whether a text begins like a name from which `Windows` is left out, such as `Server 2008`.
pub(super) fn is_implied(typed: &[String]) -> bool {
    let mut rest = typed
        .iter()
        .skip_while(|term| is_among("microsoft ms", term));
    rest.next()
        .is_some_and(|term| is_among("server embedded compact nt", term))
        && rest
            .next()
            .is_some_and(|term| is_number(term) || is_among("standard compact", term))
}

/// Empty if a term is not understood and could change the result.
pub(super) fn candidates<'a>(
    typed: Vec<String>,
    all: impl Iterator<Item = &'a Release>,
) -> Vec<&'a Release> {
    let mut typed = Name(typed);
    builds::resolve(&mut typed.0);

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

    let has_updates = is_long_term || matches!(typed.version(), Some("10" | "11"));
    if has_updates {
        left.select_update(&typed);
    } else {
        left.select_edition(&typed);
    }

    // `select_update` has already applied the updates.
    for term in typed
        .0
        .iter()
        .filter(|term| !(has_updates && is_update(term)))
    {
        if typed.may_be_remark(term) {
            left.prefer(|name| name.explains(term));
        } else {
            left.require(|name| name.explains(term));
        }
    }
    left.0.into_iter().map(|(_, release)| release).collect()
}

impl Name {
    fn has(&self, term: &str) -> bool {
        self.0.iter().any(|own| own == term)
    }

    /// Whether a typed term can be a part of this release's name.
    fn explains(&self, term: &str) -> bool {
        let is_own = self.has(term) || self.version() == Some(term.trim_end_matches(".0"));
        let is_edition = EDITIONS
            .iter()
            .any(|(mark, editions)| self.has(mark) && is_among(editions, term));

        is_own || is_edition || is_neutral(term)
    }

    /// As in `Windows XP (vendor image)`: no word makes a supported product of such a version.
    fn may_be_remark(&self, term: &str) -> bool {
        self.version()
            .is_some_and(|it| is_among(ENDED_VERSIONS, it))
            && term.chars().all(char::is_alphabetic)
            && !is_among(DOUBTS, term)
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
        // A number alone, such as 2009 or 1809, may also be an update of Windows 10.
        if !typed.has("embedded") && !typed.has("compact") {
            self.require(|name| !name.has("embedded"));
        }
        if typed.has("pro") || (typed.has("iot") && !typed.has("server")) {
            self.require(|name| !name.has("server"));
        } else if !typed.has("server") {
            self.require(|name| !name.has("gac"));
        }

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

/// Versions of which every edition has ended.
const ENDED_VERSIONS: &str = "95 98 me nt 2000 xp 2003 vista 2008 7 8 8.1 2012";

/// With these, the device may have another version than the one that is named.
const DOUBTS: &str = "or later newer higher above min minimum not was formerly upgraded oder ab ou";

/// A term of a release's name, and the further terms that people write for such a release.
const EDITIONS: &[(&str, &str)] = &[
    (
        "windows",
        "microsoft ms pro enterprise iot gac e n w for workstation workstations",
    ),
    (
        "server",
        "standard datacenter essentials foundation web advanced storage azure full core ltsc",
    ),
    ("embedded", "standard p"),
    ("nt", "3.1 3.5 3.51 4 4.0 server embedded"),
    ("98", "se second"),
    ("xp", "tablet pc media center"),
    ("vista", "basic premium business ultimate"),
    ("7", "starter basic premium ultimate"),
    ("compact", "net r2 r3"),
];

/// Releases of the long-term channel are sold under a year.
const LONG_TERM_YEARS: [(&str, &str); 5] = [
    ("2015", "1507"),
    ("2016", "1607"),
    ("2019", "1809"),
    ("2021", "21h2"),
    ("2024", "24h2"),
];
