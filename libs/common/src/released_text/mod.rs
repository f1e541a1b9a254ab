//! The only module that reads sentences of Ward: those that releases 0.1.0 to 0.3.0 have stored, or
//! send, in place of a fact.
//!
//! A caller first looks for the typed fact, and asks this module only if that is absent. The
//! phrases here are copies of what the releases wrote. They never change, whereas today's sentences
//! may be reworded freely.

pub mod case_results;
pub mod discovery;
pub mod errors;
pub mod findings;
pub mod health;
pub mod route_errors;
pub mod segment_script;
