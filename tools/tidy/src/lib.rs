//! The repository checks itself: `cargo test -p tidy -- --include-ignored`, as CI does.
//!
//! Each module is one check. It takes the files of the repository and returns its violations; every
//! violation says where it is and how to mend it. `tests/tidy.rs` runs them over the repository,
//! and each module's own tests over planted mistakes.

pub mod commands;
pub mod cycles;
pub mod dependencies;
pub mod glossary;
pub mod headers;
pub mod imports;
pub mod layers;
pub mod lines;
pub mod links;
pub mod metrics;
pub mod module_names;
pub mod modules;
pub mod sizes;
pub mod source;
pub mod style;
pub mod terms;
pub mod tiers;
pub mod tree;
pub mod unfinished;

use std::fmt;

/// Something that must be mended.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Violation {
    /// The file, relative to the root.
    pub path: String,
    /// The line, from 1.
    pub line: usize,
    /// What is wrong and how to mend it.
    pub message: String,
}

impl Violation {
    /// Makes a violation.
    pub fn new(path: &str, line: usize, message: impl Into<String>) -> Self {
        Self {
            path: path.to_owned(),
            line,
            message: message.into(),
        }
    }
}

impl fmt::Display for Violation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}:{}: {}", self.path, self.line, self.message)
    }
}
