//! The archive from tap to disk and back through the client library's reader.

mod damage;
mod disk_thread;
mod durability;
mod durable;
mod exchanges;
mod fail_modes;
pub(crate) mod fixture;
mod gaps;
mod hanging;
mod keys;
mod labels;
mod missing;
mod omissions;
mod pace;
mod partition;
mod records;
mod series;
mod starts;
mod tampering;
mod verifying;
mod waiting;

use self::fixture::TestArchive;
