//! A feed with its parsed documents.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::AtomicU64;

use advisories::{Advisory, Document, IndicatorFile};
use collector_api::v1::FeedContent;
use common::error::Error;
use ring::digest::{SHA256, digest};

use super::limits::EPSS_COMPLETE_MIN;
use crate::model::{Feed, FeedFile, Validators};

#[derive(Clone)]
pub(crate) struct Entry {
    pub(crate) feed: Feed,
    /// By [`Entry::keys`], not by file name: a file that is deleted, damaged or overwritten with
    /// another advisory removes nothing.
    pub(crate) documents: BTreeMap<String, Arc<Parsed>>,
    /// By key: name and problem of the stored files that this version cannot read.
    pub(super) unreadable: BTreeMap<String, (String, String)>,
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

pub(crate) struct NewFile {
    pub(crate) name: String,
    pub(crate) validators: Validators,
    /// Or why it could not be read.
    pub(crate) content: Result<Vec<u8>, Error>,
}

/// Such a file after parsing: its name, and what to store or why it is refused.
pub(crate) struct ParsedFile(
    pub(super) String,
    pub(super) Result<(FeedFile, Parsed), Error>,
);

impl Entry {
    pub(super) fn new(feed: Feed) -> Self {
        Self {
            feed,
            documents: BTreeMap::new(),
            unreadable: BTreeMap::new(),
            scanned_ms: Arc::default(),
        }
    }

    /// The key of a document's revisions, and that of a second file that claims the same revision
    /// with other content. The first publisher that uses an id has the key without a namespace.
    pub(super) fn keys(&self, document: &Document, file: &str) -> [String; 2] {
        let plain = key_of(document, file);
        let Document::Advisory(advisory) = document else {
            return [plain.clone(), variant_key(&plain)];
        };
        let qualified = advisory_key(&advisory.qualified_id());
        let is_own = |key: &str| Some(self.documents.get(key)?.advisory()?.is_same(advisory));
        let first = match [&plain, &qualified, &variant_key(&plain)].map(|key| is_own(key)) {
            [Some(true), _, _] => plain,
            [_, Some(true), _] => qualified.clone(),
            // Former releases stored another publisher's advisory of the same date there.
            [_, _, Some(true)] => variant_key(&plain),
            [None, _, _] => plain,
            [Some(false), _, _] => qualified.clone(),
        };
        let second = Some(variant_key(&first)).filter(|key| is_own(key) != Some(false));
        [first, second.unwrap_or_else(|| variant_key(&qualified))]
    }

    /// Its revision of a document.
    pub(super) fn stored(&self, document: &Document, file: &str) -> Option<&Arc<Parsed>> {
        self.documents.get(&self.keys(document, file)[0])
    }

    pub(super) fn content(&self) -> FeedContent {
        let mut content = FeedContent {
            other_records: self.feed.status.other_records,
            ..FeedContent::default()
        };
        for parsed in self.documents.values() {
            count(&mut content, &parsed.document, false);
        }
        content
    }
}

impl Parsed {
    pub(super) fn advisory(&self) -> Option<&Advisory> {
        match &self.document {
            Document::Advisory(advisory) => Some(advisory),
            Document::Kev(_)
            | Document::Epss(_)
            | Document::Indicators(_)
            | Document::Support(_) => None,
        }
    }

    pub(super) fn indicators(&self) -> Option<&IndicatorFile> {
        match &self.document {
            Document::Indicators(file) => Some(file),
            Document::Advisory(_) | Document::Kev(_) | Document::Epss(_) | Document::Support(_) => {
                None
            }
        }
    }
}

impl NewFile {
    /// One of an upload or a folder.
    pub(crate) fn local(name: String, content: Result<Vec<u8>, Error>) -> Self {
        Self {
            name,
            validators: Validators::default(),
            content,
        }
    }

    /// Parses it, unless `known` has the document for its hash.
    pub(super) fn parse(self, known: impl Fn(&[u8]) -> Option<Document>) -> ParsedFile {
        let name = self.name;
        let validators = self.validators;
        let parsed = self.content.and_then(|content| {
            let sha256 = sha256(&content);
            let parse = || advisories::parse(&content).map(Document::packed);
            let document = known(&sha256).map_or_else(parse, Ok);
            let document = document.map(|read| read.with_file_name(&name));
            let parsed = Parsed {
                name: name.clone(),
                validators: validators.clone(),
                sha256,
                bytes: content.len() as u64,
                document: document.map_err(|error| Error::invalid(error.to_string()))?,
            };
            let file = FeedFile {
                key: key_of(&parsed.document, &name),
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
fn key_of(document: &Document, file: &str) -> String {
    match document {
        Document::Advisory(advisory) => advisory_key(&advisory.id),
        Document::Kev(kev) if kev.is_csv => "kev-csv".to_owned(),
        Document::Kev(_) => "kev".to_owned(),
        Document::Epss(epss) if epss.len() < EPSS_COMPLETE_MIN || epss.page_offset.is_some() => {
            format!("epss-part/{}/{file}", epss.page_offset.unwrap_or(0))
        }
        Document::Epss(_) => "epss".to_owned(),
        // A bundle gets a new id whenever it is written.
        Document::Indicators(_) => format!("indicators/{file}"),
        Document::Support(_) => format!("support/{file}"),
    }
}

pub(super) fn advisory_key(id: &str) -> String {
    format!("advisory/{}", id.to_lowercase())
}

/// The id, qualified or not and in lower case, in the key of an advisory.
pub(super) fn id_in(key: &str) -> Option<&str> {
    key.trim_start_matches("variant/").strip_prefix("advisory/")
}

fn variant_key(key: &str) -> String {
    format!("variant/{key}")
}

/// Greater for a newer revision.
pub(super) fn revision(document: &Document) -> (u64, &[u64]) {
    match document {
        Document::Advisory(advisory) => (advisory.updated_ms, advisory.revision()),
        Document::Kev(_) | Document::Epss(_) | Document::Indicators(_) | Document::Support(_) => {
            (date_ms(document), &[])
        }
    }
}

pub(super) fn date_ms(document: &Document) -> u64 {
    match document {
        Document::Advisory(advisory) => advisory.updated_ms,
        Document::Kev(kev) => kev.updated_ms,
        Document::Epss(epss) => epss.updated_ms,
        Document::Indicators(file) => file.updated_ms,
        Document::Support(dates) => dates.updated_ms,
    }
}

pub(super) fn count(content: &mut FeedContent, document: &Document, is_skipped: bool) {
    let date_ms = date_ms(document);
    content.files += 1;
    let rows = match document {
        Document::Advisory(_) => {
            content.advisories += 1;
            content.newest_advisory_ms = content.newest_advisory_ms.max(date_ms);
            return;
        }
        Document::Kev(kev) => {
            content.kev_ms = content.kev_ms.max(Some(date_ms));
            &kev.rows
        }
        Document::Epss(epss) => {
            content.epss_ms = content.epss_ms.max(Some(date_ms));
            &epss.rows
        }
        Document::Support(dates) => {
            content.support_dates += dates.releases.len() as u64;
            return;
        }
        Document::Indicators(file) => {
            *content.indicators.get_or_insert(0) += file.values.len() as u64;
            return;
        }
    };
    if is_skipped {
        content.rows_skipped += rows.taken;
    } else {
        content.rows_taken += rows.taken;
    }
    content.rows_skipped += rows.skipped;
}
