//! What the files say, whatever their format.

use std::collections::{HashMap, HashSet};
use std::sync::Arc;

use serde::Serialize;

use crate::entry::{Entry, EntrySummary, Mentions, Reservations};
use crate::indicator::IndicatorFile;
use crate::name::{Term, Vendor};
use crate::support::SupportDates;

/// The content of one file. Cheap to clone.
#[derive(Debug, Clone)]
pub enum Document {
    /// CSAF, OSV or a CVE record.
    Advisory(Arc<Advisory>),
    /// CISA's catalog of known exploited vulnerabilities.
    Kev(Arc<Kev>),
    /// FIRST's exploit prediction scores of one day.
    Epss(Arc<Epss>),
    /// STIX or MISP.
    Indicators(Arc<IndicatorFile>),
    /// The dates of endoflife.date.
    Support(Arc<SupportDates>),
}

impl Document {
    /// Adds what only the name or address of its file says.
    #[must_use]
    pub fn with_file_name(self, file: &str) -> Self {
        let Self::Support(dates) = &self else {
            return self;
        };
        Self::Support(Arc::new(dates.with_product_of(file)))
    }

    /// A CVE record in little memory, which matches nothing until a
    /// [`WorkingSet`](crate::WorkingSet) unpacks it. Other documents stay as they are.
    #[must_use]
    pub fn packed(mut self) -> Self {
        if let Self::Advisory(advisory) = &mut self
            && advisory.is_cve_record()
        {
            let content = &mut Arc::make_mut(advisory).content;
            *content = Content {
                record: content.record.take(),
                checksum: content.checksum,
                products_checksum: content.products_checksum,
                ..Content::default()
            };
        }
        self
    }

    /// What was skipped, assumed or missing in its file; clauses for people.
    #[must_use]
    pub fn notes(&self) -> &[String] {
        match self {
            Self::Advisory(advisory) => &advisory.notes,
            Self::Kev(kev) => &kev.rows.notes,
            Self::Epss(epss) => &epss.rows.notes,
            Self::Support(dates) => &dates.notes,
            Self::Indicators(_) => &[],
        }
    }
}

/// What became of the rows of a KEV or EPSS file. One with a damaged row is refused whole.
#[derive(Debug, Clone, Default)]
pub struct Rows {
    pub taken: u64,
    /// How many repeat a CVE number.
    pub skipped: u64,
    pub(crate) notes: Vec<String>,
}

/// Why a file is refused: a sentence that says what to do.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{0}")]
pub struct ParseError(pub(crate) String);

impl ParseError {
    pub(crate) fn new(sentence: impl Into<String>) -> Self {
        Self(sentence.into())
    }
}

/// One advisory. Its texts have no control characters, and are bounded.
#[derive(Debug, Clone, Default, Serialize)]
pub struct Advisory {
    /// As its publisher writes it, such as `ICSMA-20-049-01`.
    pub id: String,
    pub title: String,
    pub publisher: String,
    /// Within which its id is unique, such as `cisa.gov`; `osv` for OSV, whose ids are global.
    pub namespace: String,
    /// Whether it has no products, or refers to some that it does not define.
    pub is_partial: bool,
    pub notes: Vec<String>,
    /// Where people read it, or empty.
    pub url: String,
    /// When this revision was released, in milliseconds since 1970-01-01 UTC.
    pub updated_ms: u64,
    /// Whether its publisher has withdrawn it. It then affects nothing.
    pub withdrawn: bool,
    /// Whether somebody denies that it is a vulnerability. It applies all the same.
    #[serde(skip)]
    pub is_disputed: bool,
    /// In the order of the file.
    pub vulnerabilities: Vec<Vulnerability>,
    /// Its products and remediations, prepared for matching.
    #[serde(skip)]
    pub content: Content,
}

impl Advisory {
    /// Whether both are revisions of one advisory (CSAF 2.0, section 3.2.1.12.4).
    #[must_use]
    pub fn is_same(&self, other: &Self) -> bool {
        self.id.eq_ignore_ascii_case(&other.id) && self.namespace == other.namespace
    }

    /// A name that no other publisher's advisory has, such as `SA-1@vendor.example`.
    #[must_use]
    pub fn qualified_id(&self) -> String {
        format!("{}@{}", self.id, self.namespace)
    }

    /// Whether this is its id or its qualified id, in any case.
    #[must_use]
    pub fn is_named(&self, name: &str) -> bool {
        self.id.eq_ignore_ascii_case(name) || self.qualified_id().eq_ignore_ascii_case(name)
    }

    #[must_use]
    pub fn is_cve_record(&self) -> bool {
        self.content.record.is_some()
    }

    #[must_use]
    pub fn entry_count(&self) -> usize {
        self.content.entries.len()
    }

    /// The numbers of its version, which order revisions that have one date.
    #[must_use]
    pub fn revision(&self) -> &[u64] {
        &self.content.revision
    }

    /// Of its file. It also changes with a correction that retains date and version.
    #[must_use]
    pub fn checksum(&self) -> u32 {
        self.content.checksum
    }

    /// Of a CVE record: of its products and its description alone. Scores, references and dates are
    /// added to records for years.
    #[must_use]
    pub fn products_checksum(&self) -> Option<u32> {
        self.content.products_checksum
    }

    pub fn entries(&self) -> impl Iterator<Item = EntrySummary> {
        self.content.entries.iter().map(Entry::summary)
    }
}

/// What only this crate reads of an advisory.
#[derive(Debug, Clone, Default)]
pub struct Content {
    pub(crate) entries: Vec<Entry>,
    /// Each with the positions of its vulnerabilities.
    pub(crate) remediations: Vec<(Remediation, Vec<usize>)>,
    pub(crate) title: Vec<Term>,
    pub(crate) mentions: Mentions,
    pub(crate) reservations: Reservations,
    /// It lists the sectors that use its products, and health care is not among them.
    pub(crate) is_for_other_sectors: bool,
    /// Orders revisions that have one date.
    pub(crate) revision: Vec<u64>,
    /// Of the file; tells copies from different files with one id and revision.
    pub(crate) checksum: u32,
    pub(crate) products_checksum: Option<u32>,
    /// The compressed JSON, if it is a CVE record.
    pub(crate) record: Option<Arc<[u8]>>,
}

#[derive(Debug, Clone, Default, Serialize)]
pub struct Vulnerability {
    /// Its CVE number, or else another id; never empty.
    pub id: String,
    /// Its title, or else the name of its weakness.
    pub title: String,
    /// Such as `CWE-319`, or empty.
    pub cwe: String,
    /// The highest CVSS base score.
    pub cvss: Option<f64>,
    /// The vector of that score, or empty.
    pub cvss_vector: String,
    /// What its publisher says is wrong, or empty.
    #[serde(skip)]
    pub description: String,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct Remediation {
    pub kind: RemediationKind,
    pub details: String,
}

/// The categories of CSAF 2.0, section 3.2.3.12.1, the most useful first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum RemediationKind {
    /// There is a fix; also where a publisher files the update under another category.
    VendorFix,
    Workaround,
    Mitigation,
    NoneAvailable,
    NoFixPlanned,
}

#[derive(Debug, Clone, Default)]
pub struct Kev {
    /// When the catalog was released.
    pub updated_ms: u64,
    /// CVE numbers.
    pub ids: HashSet<String>,
    pub(crate) entries: Vec<Exploited>,
    /// Whether it came as CSV, which does not show that it is complete.
    pub is_csv: bool,
    pub rows: Rows,
}

/// An entry of the KEV catalog. It names no versions.
#[derive(Debug, Clone)]
pub struct Exploited {
    /// Its CVE number.
    pub id: String,
    pub title: String,
    pub(crate) vendor: String,
    pub(crate) product: String,
    pub(crate) is_used_by_ransomware: bool,
}

#[derive(Debug, Clone, Default)]
pub struct Epss {
    /// The day of the scores.
    pub updated_ms: u64,
    /// Where it begins, if it is one page of a longer answer of FIRST's API.
    pub page_offset: Option<u64>,
    pub rows: Rows,
    /// By year and number of the CVE.
    pub(crate) scores: HashMap<(u16, u32), f32>,
}

impl Epss {
    #[must_use]
    pub fn len(&self) -> usize {
        self.scores.len()
    }

    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.scores.is_empty()
    }

    pub(crate) fn key(id: &str) -> Option<(u16, u32)> {
        let (prefix, rest) = id.split_once('-')?;
        let (year, number) = rest
            .split_once('-')
            .filter(|_| prefix.eq_ignore_ascii_case("CVE"))?;
        Some((year.parse().ok()?, number.parse().ok()?))
    }
}

/// A device as an inventory describes it. Any part may be empty.
#[derive(Debug, Clone, Default, PartialEq, Eq, Hash, Serialize)]
pub struct Product {
    pub vendor: String,
    pub model: String,
    /// The other names and the order numbers of its model.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub other_names: Vec<String>,
    pub version: String,
    /// It settles conditions such as "only on Windows XP".
    #[serde(skip_serializing_if = "String::is_empty")]
    pub operating_system: String,
}

impl Product {
    /// Its vendor, its model and its other names.
    pub fn names(&self) -> impl Iterator<Item = &str> {
        let own = [&self.vendor, &self.model].into_iter();
        own.chain(&self.other_names).map(String::as_str)
    }

    /// Its vendor, or else its model, which may begin with one.
    #[must_use]
    pub fn maker(&self) -> &str {
        if Vendor::parse(&self.vendor).is_empty() {
            &self.model
        } else {
            &self.vendor
        }
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum Verdict {
    Affected,
    /// Its version is outside every range or has the fix, or nothing in the advisory resembles it.
    NotAffected,
    /// The advisory or the inventory does not settle it.
    Ask,
}

impl Verdict {
    #[must_use]
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Affected => "affected",
            Self::NotAffected => "not_affected",
            Self::Ask => "ask",
        }
    }
}

/// A product as an advisory names it.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct ListedProduct {
    /// May be empty.
    pub vendor: String,
    pub name: String,
}

/// What one advisory says about one product.
#[derive(Debug, Clone)]
#[non_exhaustive]
pub struct Assessment {
    pub advisory: Arc<Advisory>,
    pub verdict: Verdict,
    /// The text of the product entry that decided, or of the nearest one; `-` if there is none.
    pub entry: String,
    /// Why, in a few words, such as `Xhibit Telemetry Receiver 1.0.2 is named`.
    pub reason: String,
    /// The positions in [`Advisory::vulnerabilities`] of those that the verdict is about.
    pub vulnerabilities: Vec<usize>,
    /// What the advisory advises for this product, the most useful first.
    pub remediations: Vec<Remediation>,
    /// It is a question only because the product has an order number in place of a name.
    pub needs_name: bool,
    /// Of a question: all products of the advisory that raise it. Empty if something else does.
    pub products: Vec<ListedProduct>,
    /// Those names of the model under which the advisory does not clear it.
    pub concerned_names: Vec<String>,
    /// The version of the device, if it is affected. A fix must be later.
    pub(crate) affected_version: Option<crate::version::Version>,
}

impl Assessment {
    /// The ids of the vulnerabilities that the verdict is about.
    pub fn vulnerability_ids(&self) -> impl Iterator<Item = &str> {
        let listed = &self.advisory.vulnerabilities;
        let own = self.vulnerabilities.iter().filter_map(|at| listed.get(*at));
        own.map(|vulnerability| vulnerability.id.as_str())
    }
}
