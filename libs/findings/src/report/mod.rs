//! The monthly report for a hospital's board.
//!
//! ```text
//! Sources ─▶ Report (figures) ─▶ Document (sentences, tables, a chart) ─▶ HTML, PDF, the console
//! ```
//!
//! Only [`Sources::load`] does I/O. The renderers know nothing of findings, so all three forms have
//! the same sentences.

mod content;
mod document;
mod figures;
mod html;
mod limits;
mod month;
mod pdf;
mod sources;

pub use document::Document;
pub use figures::Report;
pub use month::Month;
pub use sources::Sources;
