//! A command with what apply needs beside it: time, guard, idempotency.

use std::fmt;

use serde::{Deserialize, Serialize};

use super::commands::Command;
use crate::context::Precondition;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Proposal {
    /// The leader's cluster time, milliseconds since 1970-01-01 UTC. An earlier time than the
    /// state's does not set that back.
    pub time_ms: u64,
    /// Present when a repetition shall get the first answer.
    pub idempotency: Option<Idempotency>,
    /// Present when the write was authorized: for whom, and under which policies.
    pub guard: Option<Precondition>,
    pub command: Command,
}

/// Binds an answer to who asked and for what.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Idempotency {
    /// SHA-256 of the caller's identity and the key it chose.
    pub id: [u8; 32],
    /// SHA-256 of the request as the caller meant it (not of the command: its ciphertext differs
    /// each time).
    pub request_sha256: [u8; 32],
}

impl Proposal {
    /// A proposal of the node itself: no guard, no idempotency.
    pub fn internal(time_ms: u64, command: Command) -> Self {
        Self {
            time_ms,
            idempotency: None,
            guard: None,
            command,
        }
    }
}

impl Idempotency {
    /// Binds `caller` (its SPIFFE URI) and the 16-byte key it chose.
    pub fn new(caller: &str, key: &[u8; 16], request_sha256: [u8; 32]) -> Self {
        let mut hash = ring::digest::Context::new(&ring::digest::SHA256);
        hash.update(b"ward/idempotency/v1\0");
        hash.update(&(caller.len() as u64).to_be_bytes());
        hash.update(caller.as_bytes());
        hash.update(key);
        let mut id = [0; 32];
        id.copy_from_slice(hash.finish().as_ref());
        Self { id, request_sha256 }
    }
}

/// Only the verb: this is what Raft's own traces print.
impl fmt::Display for Proposal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.command.name())
    }
}
