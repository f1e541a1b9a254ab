//! Audit: everything that was answered as done is in a log that was durable before the answer.

use std::collections::BTreeMap;
use std::path::Path;

use envelope::context::EncryptionContext;

use super::record::{Call, Op, Subject};

/// The calls that the logs of all nodes record as allowed: how many, by the digest of their
/// encryption context, or else by their resource, and by their action.
#[derive(Default)]
pub struct Logs(BTreeMap<(String, String), usize>);

impl Logs {
    /// Reads the logs below the folder of one node, beside what is known already.
    ///
    /// # Panics
    /// When they cannot be read.
    pub fn read(&mut self, home: &Path) {
        for path in crate::process::files::below(&home.join("audit")) {
            if path.extension().is_some_and(|it| it == "jsonl") {
                let text = std::fs::read_to_string(path).expect("a log");
                text.lines().for_each(|line| self.read_line(line));
            }
        }
    }

    fn read_line(&mut self, line: &str) {
        let line: serde_json::Value = serde_json::from_str(line).unwrap_or_default();
        if line["kind"] != "call" || line["outcome"] != "allowed" {
            return;
        }
        let text = |field: &str| line[field].as_str().unwrap_or_default().to_owned();
        let digest = line["context_sha256"].as_str();
        let by = digest.map_or_else(|| text("resource"), str::to_owned);
        *self.0.entry((by, text("action"))).or_default() += 1;
    }

    /// Returns the successful calls without a record. Each call needs its own.
    ///
    /// While disks are full, calls that only revoke something may go without a record.
    #[must_use]
    pub fn missing(&self, calls: &[Call], disks_were_full: bool) -> Vec<Call> {
        let mut left = self.0.clone();
        let mut is_missing = |call: &&Call| {
            let by = if call.context.is_empty() {
                name(call.subject)
            } else {
                call.context.clone()
            };
            match left.get_mut(&(by, call.action().to_owned())) {
                Some(count) if *count > 0 => {
                    *count -= 1;
                    false
                }
                Some(_) | None => true,
            }
        };
        let must = |call: &&Call| is_audited(call) && !(disks_were_full && only_revokes(call));
        let audited = calls.iter().filter(|call| call.is_done() && must(call));
        audited.filter(|call| is_missing(call)).cloned().collect()
    }
}

/// What a subject is called, in a request and in its record.
#[must_use]
pub fn name(subject: Subject) -> String {
    match subject {
        Subject::Key(key) => format!("history/{key}"),
        Subject::Device(device) => format!("device-{device}"),
        Subject::Lease => "cluster".to_owned(),
    }
}

/// The digest by which a record names an encryption context.
#[must_use]
pub fn digest(context: &EncryptionContext) -> String {
    let digest = ring::digest::digest(&ring::digest::SHA256, &context.encode());
    hex::encode(digest)
}

/// Contain and Disable stay possible; Raft has recorded them.
fn only_revokes(call: &Call) -> bool {
    matches!(
        call.op,
        Op::Disable | Op::DisableVersion(_) | Op::Isolate | Op::Revoke
    )
}

/// What a gateway does every few seconds leaves no record, and the name of a policy is not the name
/// of its key.
fn is_audited(call: &Call) -> bool {
    let is_left_out = matches!(
        call.op,
        Op::Renew | Op::Acknowledge(_) | Op::Forbid | Op::Permit
    );
    !is_left_out
}
