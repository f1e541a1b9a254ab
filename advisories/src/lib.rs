//! Reads security advisories, and decides which products they affect. No I/O and no clock.
//!
//! [`parse`] reads one file into a [`Document`]; a [`Catalog`] of documents gives a [`Verdict`] on
//! a [`Product`] for each advisory, with the entry that decided.

mod catalog;
mod model;

pub use catalog::{Catalog, parse};
pub use model::{
    Advisory, Assessment, Document, Epss, Kev, ParseError, Product, Remediation, RemediationKind,
    Verdict, Vulnerability,
};

/// The largest file that [`parse`] reads.
pub const FILE_BYTES_MAX: usize = 32 << 20;
