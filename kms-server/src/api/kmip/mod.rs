//! KMIP (ADR 0124). The verbs that return a secret are with those that use keys, in
//! `crypto/read_kmip.rs`.

pub(super) mod certificate;
pub(super) mod deletion;
pub(super) mod describe;
pub(super) mod locate;
pub(super) mod objects;
pub(super) mod settings;
