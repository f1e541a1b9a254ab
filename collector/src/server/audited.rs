//! What the audit log gets of the requests that can open or resolve findings.

use collector_api::v1;
use prost::Message;
use ring::digest::{SHA256, digest};
use sys::terminal::visible_value;

use crate::feeds::address;
use crate::feeds::limits::BATCH_FILES_MAX;

/// A request that is recorded before it is processed.
pub(super) trait Audited: Send + 'static {
    /// For each audit record a line, and details in further lines. It may hash files.
    fn describe(&self) -> Vec<String>;
}

impl Audited for v1::UploadFeedFilesRequest {
    fn describe(&self) -> Vec<String> {
        let summary = format!("add feed={} from={}\n", cut(&self.feed), cut(&self.origin));
        // A request with more files is refused.
        let files = self.files.iter().take(BATCH_FILES_MAX);
        let lines = files.map(|it| format!("{}  {}\n", sha256(&it.content), cut(&it.name)));
        let lines: Vec<_> = lines.collect();
        lines
            .chunks(FILES_PER_RECORD)
            .map(|part| summary.clone() + &part.concat())
            .collect()
    }
}

impl Audited for v1::FollowFolderRequest {
    fn describe(&self) -> Vec<String> {
        let mut summary = format!("follow feed={}", cut(&self.feed));
        if !self.origin.is_empty() {
            summary += &format!(" from={}", cut(&self.origin));
        }
        vec![summary]
    }
}

impl Audited for v1::FollowAddressRequest {
    fn describe(&self) -> Vec<String> {
        // Its query may have a token.
        let origin = address::check(self).map(|(origin, _)| cut(&origin));
        vec![format!(
            "follow feed={} from={}",
            cut(&self.feed),
            origin.unwrap_or_default()
        )]
    }
}

impl Audited for v1::RemoveFeedRequest {
    fn describe(&self) -> Vec<String> {
        let mut summary = format!("remove feed={}", cut(&self.feed));
        if !self.advisory.is_empty() {
            summary += &format!(" advisory={}", cut(&self.advisory));
        }
        vec![summary]
    }
}

impl Audited for v1::ImportSightingsRequest {
    fn describe(&self) -> Vec<String> {
        let bytes = self.content.len();
        let sha256 = sha256(&self.content);
        vec![format!("import bytes={bytes} sha256={sha256}")]
    }
}

impl Audited for v1::ImportScanReportRequest {
    fn describe(&self) -> Vec<String> {
        let scanner = cut(&self.scanner);
        let hosts = self.hosts.len();
        let sha256 = sha256(&self.encode_to_vec());
        vec![format!(
            "import scanner={scanner} hosts={hosts} sha256={sha256}"
        )]
    }
}

fn sha256(content: &[u8]) -> String {
    hex::encode(digest(&SHA256, content))
}

/// The caller's text on one line of bounded length.
fn cut(text: &str) -> String {
    let text = visible_value(&text[..text.floor_char_boundary(TEXT_BYTES_MAX)]);
    text[..text.floor_char_boundary(TEXT_BYTES_MAX)].to_owned()
}

const TEXT_BYTES_MAX: usize = 256;
/// Their lines fit into the 128 KiB of a request to a node.
const FILES_PER_RECORD: usize = 250;
