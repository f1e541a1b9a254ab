//! Reads security advisories, and decides which products they affect. No I/O and no clock.
//!
//! [`parse`] reads one file into a [`Document`]; a [`Catalog`] of documents gives a [`Verdict`] on
//! a [`Product`] for each advisory, with the entry that decided. [`Indicators`] has the addresses
//! and digests of STIX and MISP files.
//!
//! ```text
//! file ──▶ formats ──▶ entry: name, version, condition ──┐
//!                                                        ├─▶ catalog ──▶ assess ──▶ Assessment
//! Product ──────────▶ device: name, version, condition ──┘
//! ```
//!
//! # Where to change what
//!
//! * The file formats of advisories and indicators: `formats/`
//! * Versions and their ranges: `version/`
//! * Names of vendors and models: `name/`
//! * Further conditions, such as an operating system: `condition/`
//! * Whether an advisory names a fix: `remedy/`
//! * Which CVE records are selected: `name/makers.rs`; which are in memory: `working_set.rs`
//! * When the support of operating systems ends: `support/`
//! * The index of indicators: `indicator/`
//! * What proves that a product is not affected: `assess/proof.rs`

mod assess;
mod catalog;
mod condition;
mod device;
mod entry;
mod formats;
mod indicator;
mod limits;
mod model;
mod name;
mod remedy;
mod support;
mod text;
mod version;
mod working_set;

pub use catalog::{Catalog, ExploitedFamily, Scope};
pub use condition::names_windows_edition;
pub use entry::{EntrySummary, Reading, Status};
pub use formats::cve::CveRecord;
pub use formats::parse;
pub use indicator::{Indicator, IndicatorFile, IndicatorState, Indicators, Listing, Observable};
pub use limits::FILE_BYTES_MAX;
pub use model::{
    Advisory, Assessment, Content, Document, Epss, Exploited, Kev, ListedProduct, ParseError,
    Product, Remediation, RemediationKind, Rows, Verdict, Vulnerability,
};
pub use name::{Makers, maker_key, may_be_same_maker};
pub use remedy::Remedy;
pub use support::{Release, SupportDates, SupportEnd, Systems};
pub use version::compare_versions;
pub use working_set::WorkingSet;
