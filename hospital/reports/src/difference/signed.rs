//! Signs a report with an operator's own key, keeps it in documents, and verifies it.
//!
//! The document `NAME` has the signature; `NAME.1`, `NAME.2` and so on have the report's JSON, in
//! parts of 48 KiB. The parts are written first, so a report is kept whole or not at all.

use std::collections::BTreeMap;

use common::document::{DOCUMENT_BYTES_MAX, DocumentKind};
use common::error::Error;
use common::reason::Reason;
use inventory::edit::put;
use kms_client::Client;
use kms_client::documents::ReportSignature;
use kms_client::model::Document;
use net::identity::Identity;
use serde::{Deserialize, Serialize};

use super::Report;
use crate::limits::REPORT_PARTS_MAX;
use crate::signature::{self, failed, sha256};

/// A report whose signature was made or verified by this process.
#[derive(Debug, Clone, Serialize)]
pub struct SignedReport {
    #[serde(flatten)]
    pub report: Report,
    pub signed_by: String,
    /// The SHA-256 of `document`, in hex.
    pub sha256: String,
    /// The signed text: a line that names its purpose, and the report's JSON.
    pub document: String,
    /// ECDSA over P-256 with SHA-256, ASN.1, in base64.
    pub signature: String,
    /// The operator's certificate, DER in base64.
    pub certificate: String,
    /// Its SubjectPublicKeyInfo, DER in base64.
    pub public_key: String,
}

/// The body of the document `NAME`.
#[derive(Serialize, Deserialize)]
struct Head {
    parts: usize,
    signature: String,
    certificate: String,
    public_key: String,
}

impl SignedReport {
    /// Signs a report.
    ///
    /// # Errors
    ///
    /// `DENIED` for an identity that is not an operator's.
    pub fn sign(report: Report, identity: &Identity) -> Result<Self, Error> {
        let json = serde_json::to_string(&report).map_err(|error| {
            Error::new(Reason::Internal, "a report cannot be encoded").with_source(error)
        })?;
        let proof = signature::sign(format!("{PURPOSE}{json}"), identity)?;
        Ok(Self::new(report, identity.id().id().to_owned(), proof))
    }

    /// Verifies that an operator of the cluster of `own` has signed `document`, and reads it. The
    /// operator's certificate may have expired since.
    ///
    /// # Errors
    ///
    /// `VERIFY_FAILED`.
    pub fn verify(
        document: String,
        [signature, certificate, public_key]: [String; 3],
        own: &Identity,
    ) -> Result<Self, Error> {
        let proof = ReportSignature {
            statement: document,
            signature,
            certificate,
            public_key,
        };
        let signed_by = signature::verify(&proof, own)?;
        let report = proof
            .statement
            .strip_prefix(PURPOSE)
            .map(serde_json::from_str);
        let report = report.and_then(Result::ok);
        let report = report.ok_or_else(|| failed("what was signed is not a report"))?;
        Ok(Self::new(report, signed_by, proof))
    }

    fn new(report: Report, signed_by: String, proof: ReportSignature) -> Self {
        Self {
            report,
            signed_by,
            sha256: sha256(proof.statement.as_bytes()),
            document: proof.statement,
            signature: proof.signature,
            certificate: proof.certificate,
            public_key: proof.public_key,
        }
    }
}

/// Keeps a signed report.
///
/// # Errors
///
/// `INVALID_ARGUMENT` for a report over 6 MiB; `CONFLICT` if one has its name; `DENIED`.
pub async fn store(client: &Client, signed: &SignedReport) -> Result<(), Error> {
    let kind = DocumentKind::Report;
    let name = &signed.report.name;
    let parts = signed.document.as_bytes().chunks(DOCUMENT_BYTES_MAX);
    if parts.len() > REPORT_PARTS_MAX {
        let message = "the report is too large to keep; retire the devices that are gone, first";
        return Err(Error::new(Reason::InvalidArgument, message));
    }
    let head = Head {
        parts: parts.len(),
        signature: signed.signature.clone(),
        certificate: signed.certificate.clone(),
        public_key: signed.public_key.clone(),
    };
    let mut written = Vec::new();
    let write = async {
        for (index, part) in parts.enumerate() {
            let name = format!("{name}.{}", index + 1);
            written.push((client.put_document(kind, &name, part, 0).await?, name));
        }
        Ok::<_, Error>(())
    };
    if let Err(error) = Box::pin(write).await {
        // Parts without a head are ignored, so those that stay only take space.
        for (revision, name) in written {
            if client.delete_document(kind, &name, revision).await.is_err() {
                break;
            }
        }
        return Err(error);
    }
    put(client, kind, name, &head, 0).await.map(drop)
}

/// Reads and verifies all kept reports, by name: the oldest first.
///
/// # Errors
///
/// As [`Client::list_documents`].
pub async fn list(client: &Client) -> Result<BTreeMap<String, Result<SignedReport, Error>>, Error> {
    let documents = client.list_documents(DocumentKind::Report).await?;
    let by_name: BTreeMap<_, _> = documents.iter().map(|it| (&*it.name, it)).collect();
    let open_all = |own: &Identity| -> BTreeMap<_, _> {
        let heads = documents.iter().filter(|it| !it.name.contains('.'));
        heads
            .map(|head| (head.name.clone(), open(head, &by_name, own)))
            .collect()
    };
    let reports = open_all(&client.identity());
    if reports.values().all(Result::is_ok) {
        return Ok(reports);
    }
    // Some may be from before a rotation of the authority.
    Ok(open_all(&client.identity_with_all_authorities().await?))
}

fn open(
    stored: &Document,
    by_name: &BTreeMap<&str, &Document>,
    own: &Identity,
) -> Result<SignedReport, Error> {
    let head: Head = stored.json().map_err(|_| failed("it is malformed"))?;
    let mut bytes = Vec::new();
    for number in 1..=head.parts.min(REPORT_PARTS_MAX) {
        let part = by_name.get(&*format!("{}.{number}", stored.name));
        bytes.extend(&part.ok_or_else(|| failed("a part of it is missing"))?.body);
    }
    let document = String::from_utf8(bytes).map_err(|_| failed("it is malformed"))?;
    let proof = [head.signature, head.certificate, head.public_key];
    let signed = SignedReport::verify(document, proof, own)?;
    // The cluster has accepted the author's certificate when it was written, so the key of a
    // revoked operator cannot sign reports afterwards.
    if signed.report.name == stored.name && signed.signed_by == stored.author {
        Ok(signed)
    } else {
        Err(failed(
            "it was stored by another operator, or under another name",
        ))
    }
}

/// Begins what is signed, so that the signature is valid for nothing else.
const PURPOSE: &str = "ward device report v1\n";
