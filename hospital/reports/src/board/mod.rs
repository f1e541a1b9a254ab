//! The monthly report for a hospital's board.
//!
//! ```text
//! Sources ─▶ Report (figures) ─▶ Document (sentences, tables, a chart) ─▶ HTML, PDF, the console
//! ```
//!
//! Only [`Sources::load`] does I/O.

mod content;
mod figures;
mod month;
mod sources;

pub use figures::Report;
pub use month::Month;
pub use sources::{SafeguardSources, Sources};
