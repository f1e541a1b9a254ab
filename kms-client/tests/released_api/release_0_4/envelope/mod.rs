//! The crate `envelope`, which the library exports as a whole since release 0.4.0.

mod keys;
mod objects;
mod segment_files;
mod segment_runs;
mod segments;
mod values;
