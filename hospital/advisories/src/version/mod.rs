//! The version grammar: single versions, ranges in symbols or prose, and where a version lies.

mod date;
mod lexer;
mod position;
mod range;
mod tail;
mod typed;
mod value;

pub(crate) use lexer::{Token, lex, starts_with_addition};
pub(crate) use position::Position;
pub(crate) use range::{Bound, Inclusion, Interval, Range, Versions, head, is_grammar};
pub(crate) use typed::Typed;
pub use typed::compare_versions;
pub(crate) use value::Version;
