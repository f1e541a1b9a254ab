//! Signs the digest of a report's file, records it in its case, and verifies a file by that record.

use cases::{Action, Case, Entry};
use common::error::Error;
use common::reason::Reason;
use kms_client::Client;
use kms_client::documents::{CaseEntry, ReportSignature};
use net::identity::Identity;
use serde::Serialize;

use crate::signature::{self, failed, sha256};

/// A file whose signature was made or verified by this process.
#[derive(Debug, Clone, Serialize)]
pub struct Signed {
    pub case: String,
    /// Of the file, in hex.
    pub sha256: String,
    pub signed_by: String,
    #[serde(skip)]
    pub proof: ReportSignature,
}

impl Signed {
    /// Signs a file of the case with this id.
    ///
    /// # Errors
    ///
    /// `DENIED` for an identity that is not an operator's.
    pub fn new(identity: &Identity, case: &str, file: &[u8]) -> Result<Self, Error> {
        let sha256 = sha256(file);
        Ok(Self {
            case: case.to_owned(),
            signed_by: identity.id().id().to_owned(),
            proof: signature::sign(statement(case, &sha256), identity)?,
            sha256,
        })
    }

    /// Adds it to its case, with the name of the file.
    ///
    /// # Errors
    ///
    /// As [`cases::record`].
    pub async fn record(&self, client: &Client, name: &str) -> Result<(), Error> {
        let body = CaseEntry {
            signature: Some(self.proof.clone()),
            ..Action::Reported.body(&self.sha256, name)
        };
        Box::pin(cases::record(client, &self.case, |_| Ok(body.clone()))).await?;
        Ok(())
    }
}

/// Verifies that a case has the digest of a file, signed by the author of that entry. The cluster
/// had accepted the author then, so the key of a revoked operator signs no later report.
///
/// # Errors
///
/// `VERIFY_FAILED`.
pub fn verify(own: &Identity, case: &Case, file: &[u8]) -> Result<Signed, Error> {
    let id = &case.id;
    let sha256 = sha256(file);
    let message = format!(
        "case {id} has no report with the SHA-256 {sha256}: the file was changed, or the cluster \
         has no record of it"
    );
    let mut result = Err(Error::new(Reason::VerifyFailed, message));
    for entry in case.entries_of(Action::Reported) {
        if result.is_err() && entry.body.subject == sha256 {
            result = verify_entry(own, id, entry);
        }
    }
    result
}

/// The id of the case that a proof names. Nothing is verified.
#[must_use]
pub fn case_of(proof: &ReportSignature) -> Option<&str> {
    let rest = proof.statement.strip_prefix(PURPOSE)?;
    rest.lines().next()?.strip_prefix("case ")
}

fn verify_entry(own: &Identity, case: &str, entry: &Entry) -> Result<Signed, Error> {
    let proof = entry.body.signature.clone().unwrap_or_default();
    if proof.statement != statement(case, &entry.body.subject) {
        return Err(failed("it is that of another file or case"));
    }
    let signed_by = signature::verify(&proof, own)?;
    if signed_by != entry.author {
        return Err(failed("it was stored by another operator"));
    }
    Ok(Signed {
        case: case.to_owned(),
        sha256: entry.body.subject.clone(),
        signed_by,
        proof,
    })
}

fn statement(case: &str, sha256: &str) -> String {
    format!("{PURPOSE}case {case}\nsha256 {sha256}\n")
}

const PURPOSE: &str = "ward case report v1\n";
