//! Checks that change nothing: of this host (`ward doctor`) and of settings files (`--check`).
pub(crate) mod collector;
pub(crate) mod doctor;
pub(crate) mod gateway;
pub(crate) mod node;
pub(crate) mod running;
mod tls;
