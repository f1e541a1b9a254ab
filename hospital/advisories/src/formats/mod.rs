//! Recognises the format of a file by its content, and reads it.

mod csaf;
pub(crate) mod cve;
mod cvss;
mod encoding;
mod endoflife;
mod epss;
mod indicators;
mod json;
mod kev;
mod osv;
mod rows;

use std::sync::Arc;

use serde_json::Value;

use self::cve::CveRecord;
use crate::model::{Advisory, Document, ParseError};

/// Reads a file in any of the formats: CSAF, OSV, CVE, KEV, EPSS, STIX or MISP, also compressed
/// with gzip.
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
    if text.starts_with('<') && text.contains("STIX_Package") {
        return Err(ParseError::new(
            "STIX 1 (XML) is not supported; use the publisher's file in STIX 2 (JSON)",
        ));
    }
    if epss::is_csv(text) {
        return Ok(Document::Epss(Arc::new(epss::read_csv(text)?)));
    }
    if !text.starts_with(['{', '[']) {
        let header = kev::Header::find(text).ok_or_else(no_advisory)?;
        return Ok(Document::Kev(Arc::new(kev::read_csv(text, &header)?)));
    }
    let mut root: Value = serde_json::from_str(text).map_err(|error| json::refusal(&error))?;
    let document = |mut advisory: Advisory| {
        advisory.content.checksum = crc32fast::hash(text.as_bytes());
        note_gaps(&mut advisory);
        Document::Advisory(Arc::new(advisory))
    };
    if root["document"].is_object() {
        csaf::convert_to_2_0(&mut root)?;
        csaf::read(&root).map(document)
    } else if CveRecord::is_record(&root) {
        let advisory = cve::read(&CveRecord::new(root))?;
        Ok(Document::Advisory(Arc::new(advisory)))
    } else if root["catalogVersion"].is_string() || root["vulnerabilities"][0]["cveID"].is_string()
    {
        Ok(Document::Kev(Arc::new(kev::read_json(&root)?)))
    } else if !root["data"][0]["epss"].is_null() {
        Ok(Document::Epss(Arc::new(epss::read_json(&root)?)))
    } else if endoflife::is_format(&root) {
        Ok(Document::Support(Arc::new(endoflife::read(&root)?)))
    } else if let Some(file) = indicators::read(&root)? {
        Ok(Document::Indicators(Arc::new(file)))
    } else if root["id"].is_string() && !root["modified"].is_null() {
        osv::read(&root).map(document)
    } else if root["aggregator"].is_object()
        || root["distributions"].is_array()
        || root["feed"].is_object()
    {
        Err(ParseError::new(
            "the file is no advisory but an index; add the address of a provider-metadata.json \
             or of a ROLIE feed",
        ))
    } else {
        Err(no_advisory())
    }
}

fn note_gaps(advisory: &mut Advisory) {
    if advisory.withdrawn {
        return;
    }
    if advisory.entry_count() == 0 {
        advisory.is_partial = true;
        advisory.notes.push("it lists no product".to_owned());
    }
    let unrated = advisory
        .vulnerabilities
        .iter()
        .filter(|listed| listed.cvss.is_none());
    let ids: Vec<_> = unrated.map(|listed| &listed.id).collect();
    if !ids.is_empty() {
        let ids = rows::enumerated(&ids);
        advisory
            .notes
            .push(format!("unrated, without a readable CVSS score: {ids}"));
    }
}

fn no_advisory() -> ParseError {
    ParseError::new(
        "the file is no advisory; use a file in CSAF, OSV, CVE 5, KEV, EPSS, STIX or MISP",
    )
}
