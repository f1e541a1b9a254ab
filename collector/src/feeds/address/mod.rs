//! Feeds at an address: their `settings`, single requests (`http`), the formats that list documents
//! (`index`), and what is requested again (`poller`).

mod http;
mod index;
mod poller;
mod settings;

pub(crate) use http::FetchError;
pub(crate) use index::Link;
pub(crate) use poller::{Listing, Poller, pause_ms};
pub(crate) use settings::{check, shown, shown_proxy};
