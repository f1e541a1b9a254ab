//! The devices and servers around Ward, and clients that send what the client library would not:
//! programs of third parties where they are installed, and small ones in Rust.

pub mod authority;
pub mod dicom;
pub mod dicom_echo;
pub mod echo;
pub mod hl7;
pub mod kmip;
pub(crate) mod provider;
pub mod radius;
pub mod raw_http;
pub mod recorder;
pub mod sink;
pub mod streams;
