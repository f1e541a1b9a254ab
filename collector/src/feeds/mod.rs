//! Feeds: the sources of advisories, KEV catalogs, EPSS scores and indicators.
//!
//! Files come from an upload, a `folder` or an `address`. They are parsed (`entry`), compared with
//! what their feed has (`draft`), stored as they are, and then join the catalog (`registry`).
//! `state::feeds` commits the changes and runs a task for each feed that is followed.

pub(crate) mod address;
mod bounds;
mod draft;
mod entry;
pub(crate) mod folder;
pub(crate) mod limits;
mod registry;
pub(crate) mod scan;
mod selection;
mod status;
mod views;

pub use bounds::FeedBounds;
pub(crate) use draft::Draft;
pub(crate) use entry::{Entry, NewFile};
pub(crate) use registry::Feeds;
