//! The addresses that a scanner must not touch, since a scan can crash a medical device.

mod format;
mod list;
#[cfg(test)]
mod tests;

pub use self::format::Format;
pub use self::list::Exclusions;
