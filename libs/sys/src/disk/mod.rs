//! The free space of a file system, and how a process protects its state from a full one.
//!
//! Bulk data stops at the [headroom](Space::headroom_bytes). Other programs do not, so a process
//! also occupies a [`Reserve`], which it gives up for the writes that must not fail.

mod reserve;
mod space;

pub use self::reserve::{Reserve, with_reserve};
pub use self::space::Space;
