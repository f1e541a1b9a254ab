//! Sends the files of scanners and sensors to the collector, for `ward discovery import` and
//! `ward finding import`.

mod destination;
mod follow;
pub(crate) mod import;
mod open_log;
mod parts;
mod report;
mod report_summary;
mod summary;
mod tail;
mod totals;
