//! Ward's checks of each device of a case.
//!
//! `load` reads the `facts`, and the other files decide on them without I/O. A source that cannot
//! be read makes the checks that need it unknown.

mod contain;
mod decide;
mod eradicate;
mod facts;
mod lapses;
mod load;
mod subject;
#[cfg(test)]
mod tests;
mod watch;

pub use eradicate::{FirmwareCheck, record_firmware};
pub use facts::Facts;
pub(crate) use lapses::store_lapses;
pub(crate) use subject::{is_replaced, returned_by};
