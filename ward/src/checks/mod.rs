//! Checks of settings files and of running processes, for `--check` and `ward doctor`. They change
//! nothing.

mod archive_store;
pub(crate) mod client;
pub(crate) mod collector;
pub(crate) mod exposure;
pub(crate) mod gateway;
pub(crate) mod hanging;
pub(crate) mod mistyped_devices;
pub(crate) mod node;
pub(crate) mod running;
pub(crate) mod service;
pub(crate) mod shorter_retention;
pub(crate) mod stores;
mod tls;
