//! Sends the files of scanners and sensors to the collector, for `ward discovery import` and
//! `ward finding import`.

pub(crate) mod import;
mod parts;
mod summary;
