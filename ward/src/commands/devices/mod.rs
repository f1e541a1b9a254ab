//! `ward device …`.

mod absence;
mod arguments;
pub(crate) mod contain;
mod describe;
pub(crate) mod each;
mod export;
mod filter;
mod impact;
mod import;
mod list;
mod observed;
pub(crate) mod plaintext;
mod relocate;
mod report;
mod routes;
mod update;
pub(crate) mod verbs;
mod vex;
pub(crate) mod view;
