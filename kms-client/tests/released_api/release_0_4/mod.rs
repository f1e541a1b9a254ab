//! What release 0.4.0 added.

mod access;
mod archive;
mod authorities;
mod cluster;
mod data_keys;
mod envelope;
mod secrets;
