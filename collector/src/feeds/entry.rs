//! A feed with its parsed documents.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::AtomicU64;

use advisories::Document;
use collector_api::v1::FeedContent;
use ring::digest::{SHA256, digest};

use super::limits::EPSS_COMPLETE_MIN;
use crate::model::{Feed, FeedFile, Validators};

/// What is in memory of one feed.
#[derive(Clone)]
pub(crate) struct Entry {
    pub(crate) feed: Feed,
    /// By [`key_of`], not by file name: a file that is deleted, damaged or overwritten with another
    /// advisory removes nothing.
    pub(crate) documents: BTreeMap<String, Arc<Parsed>>,
    /// When a scan last found its folder unchanged, which is not worth a write.
    pub(crate) scanned_ms: Arc<AtomicU64>,
}

/// A stored file without its content.
pub(crate) struct Parsed {
    pub(crate) name: String,
    pub(crate) validators: Validators,
    pub(super) sha256: Vec<u8>,
    pub(super) bytes: u64,
    pub(crate) document: Document,
}

/// A file that has arrived.
pub(crate) struct NewFile {
    pub(crate) name: String,
    pub(crate) validators: Validators,
    /// Or why it could not be read.
    pub(crate) content: Result<Vec<u8>, String>,
}

/// Such a file after parsing: its name, and what to store or why it is refused.
pub(crate) struct ParsedFile(
    pub(super) String,
    pub(super) Result<(FeedFile, Parsed), String>,
);

impl Entry {
    pub(super) fn new(feed: Feed) -> Self {
        Self {
            feed,
            documents: BTreeMap::new(),
            scanned_ms: Arc::default(),
        }
    }

    pub(super) fn content(&self) -> FeedContent {
        let mut content = FeedContent::default();
        for parsed in self.documents.values() {
            count(&mut content, &parsed.document);
        }
        content
    }
}

impl NewFile {
    /// One of an upload or a folder.
    pub(crate) fn local(name: String, content: Result<Vec<u8>, String>) -> Self {
        Self {
            name,
            validators: Validators::default(),
            content,
        }
    }

    /// Parses it, unless `known` has the document for its hash.
    pub(super) fn parse(self, known: impl Fn(&[u8]) -> Option<Document>) -> ParsedFile {
        let (name, validators) = (self.name, self.validators);
        let parsed = self.content.and_then(|content| {
            let sha256 = sha256(&content);
            let document = known(&sha256).map_or_else(|| advisories::parse(&content), Ok);
            let parsed = Parsed {
                name: name.clone(),
                validators: validators.clone(),
                sha256,
                bytes: content.len() as u64,
                document: document.map_err(|error| error.to_string())?,
            };
            let file = FeedFile {
                key: key_of(&parsed.document),
                name: name.clone(),
                validators,
                content,
            };
            Ok((file, parsed))
        });
        ParsedFile(name, parsed)
    }
}

pub(super) fn sha256(content: &[u8]) -> Vec<u8> {
    digest(&SHA256, content).as_ref().to_vec()
}

/// What revisions of the same document have in common.
pub(super) fn key_of(document: &Document) -> String {
    match document {
        Document::Advisory(advisory) => advisory_key(&advisory.id),
        Document::Kev(_) => "kev".to_owned(),
        Document::Epss(epss) if epss.len() < EPSS_COMPLETE_MIN => "epss-part".to_owned(),
        Document::Epss(_) => "epss".to_owned(),
    }
}

pub(super) fn advisory_key(id: &str) -> String {
    format!("advisory/{}", id.to_lowercase())
}

/// The key of a second file that claims the same revision with other content.
pub(super) fn variant_key(key: &str) -> String {
    format!("variant/{key}")
}

/// Greater for a newer revision.
pub(super) fn revision(document: &Document) -> (u64, &[u64]) {
    match document {
        Document::Advisory(advisory) => (advisory.updated_ms, advisory.revision()),
        Document::Kev(_) | Document::Epss(_) => (date_ms(document), &[]),
    }
}

pub(super) fn date_ms(document: &Document) -> u64 {
    match document {
        Document::Advisory(advisory) => advisory.updated_ms,
        Document::Kev(kev) => kev.updated_ms,
        Document::Epss(epss) => epss.updated_ms,
    }
}

/// Adds a document to the counts.
pub(super) fn count(content: &mut FeedContent, document: &Document) {
    let date_ms = date_ms(document);
    match document {
        Document::Advisory(_) => {
            content.advisories += 1;
            content.newest_advisory_ms = content.newest_advisory_ms.max(date_ms);
        }
        Document::Kev(_) => content.kev_ms = content.kev_ms.max(Some(date_ms)),
        Document::Epss(_) => content.epss_ms = content.epss_ms.max(Some(date_ms)),
    }
}

/// The day of a time in UTC, such as `2026-03-12`.
pub(super) fn day(ms: u64) -> String {
    let time = common::time::rfc3339(ms).unwrap_or_default();
    time.split('T').next().unwrap_or_default().to_owned()
}
