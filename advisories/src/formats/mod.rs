//! Recognises the format of a file by its content, and reads it.

mod csaf;
mod cvss;
mod encoding;
mod epss;
mod json;
mod kev;
mod osv;

use std::sync::Arc;

use serde_json::Value;

use crate::model::{Advisory, Document, ParseError};

/// Reads a file in any of the formats: CSAF 2.0, OSV, KEV or EPSS, also compressed with gzip.
///
/// # Errors
///
/// When it is none of them, damaged, or too large.
pub fn parse(content: &[u8]) -> Result<Document, ParseError> {
    let text = encoding::decode(content)?;
    let text = text.trim_start();
    if text.is_empty() {
        return Err(ParseError::new("the file is empty; download it again"));
    }
    if epss::is_csv(text) {
        return Ok(Document::Epss(Arc::new(epss::read_csv(text)?)));
    }
    if !text.starts_with(['{', '[']) {
        return Err(no_advisory());
    }
    let root: Value = serde_json::from_str(text).map_err(|error| json::refusal(&error))?;
    let document = |mut advisory: Advisory| {
        advisory.content.checksum = crc32fast::hash(text.as_bytes());
        Document::Advisory(Arc::new(advisory))
    };
    if root["document"].is_object() {
        csaf::read(&root).map(document)
    } else if root["catalogVersion"].is_string() || root["vulnerabilities"][0]["cveID"].is_string()
    {
        Ok(Document::Kev(Arc::new(kev::read(&root)?)))
    } else if !root["data"][0]["epss"].is_null() {
        Ok(Document::Epss(Arc::new(epss::read_json(&root)?)))
    } else if root["id"].is_string() && !root["modified"].is_null() {
        osv::read(&root).map(document)
    } else {
        Err(no_advisory())
    }
}

fn no_advisory() -> ParseError {
    ParseError::new("the file is no advisory; use a file in CSAF 2.0, OSV, KEV or EPSS")
}
