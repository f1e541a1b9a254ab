//! Starts programs as their users do, waits for them, and measures what they use. Every fixture is
//! made of this.

pub mod descriptors;
pub mod files;
pub mod keepalived;
pub mod ports;
pub mod programs;
pub mod readiness;
pub mod service;
pub mod tool;
pub mod usage;

pub use testkit::wait;
