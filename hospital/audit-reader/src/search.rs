//! Finds the lines of audit logs that contain a text, in the files of a period only. It checks no
//! chain and no signature.

use std::fs::File;
use std::ops::Range;
use std::os::unix::fs::FileExt;
use std::path::PathBuf;

use common::reason::Reason;
use common::time::parse_rfc3339;
use kms_client::Client;
use kms_client::identity::{Endpoint, Identity};
use kms_server_audit::AnchorsDocument;
use memchr::memmem::Finder;
use serde::Deserialize;

use crate::cluster::{TIMEOUT, node_client};
use crate::error::{Error, broken, unreadable};
use crate::folders;
use crate::source::LogSource;

/// Which logs were searched, by node id.
#[derive(Default)]
pub struct Searched {
    pub read: Vec<u64>,
    /// Those that could not be read to their end.
    pub missing: Vec<(u64, Error)>,
    /// Nodes that were removed from the cluster, and had written in the period.
    pub removed: Vec<u64>,
}

/// Passes each line with `needle` to `found`, with its node; also some from near the period.
pub async fn search(
    source: &LogSource,
    period: &Range<u64>,
    needle: &str,
    found: impl FnMut(u64, &[u8]),
) -> Result<Searched, Error> {
    let mut logs = Vec::new();
    match source {
        LogSource::Folders(folders, _lock) => {
            for (node, dir) in folders {
                let audit = if folders::is_copy(dir) {
                    dir.clone()
                } else {
                    dir.join("audit")
                };
                logs.push((*node, Log::Folder(audit)));
            }
        }
        LogSource::Cluster {
            identity_dir,
            nodes,
        } => {
            for &node in nodes {
                logs.push((node, Log::Node(Box::new(node_client(identity_dir, node)?))));
            }
        }
        LogSource::Export(_) => {
            return Err(kms_client::Error::invalid("an export cannot be searched").into());
        }
    }
    search_logs(logs, period, needle, found).await
}

/// As [`search`], in the logs of all members of a client's cluster, under its identity.
pub async fn search_cluster(
    client: &Client,
    period: &Range<u64>,
    needle: &str,
    found: impl FnMut(u64, &[u8]),
) -> Result<Searched, Error> {
    let mut logs = Vec::new();
    let mut silent = Vec::new();
    for node in client.cluster_status().await?.nodes {
        // The status has no address of a node that does not answer.
        if node.api_address.is_empty() {
            let why = kms_client::Error::new(Reason::Unavailable, "the node does not answer");
            silent.push((node.id.0, Error::Kms(why)));
            continue;
        }
        let endpoint = Endpoint {
            node_id: node.id,
            api: node.api_address,
            join: None,
        };
        let builder = Client::builder().identity(Identity::clone(&client.identity()));
        let builder = builder.endpoints(vec![endpoint]).only_node(node.id.0);
        logs.push((
            node.id.0,
            Log::Node(Box::new(builder.deadline(TIMEOUT).open()?)),
        ));
    }
    let mut searched = search_logs(logs, period, needle, found).await?;
    searched.missing.extend(silent);
    Ok(searched)
}

async fn search_logs(
    logs: Vec<(u64, Log)>,
    period: &Range<u64>,
    needle: &str,
    mut found: impl FnMut(u64, &[u8]),
) -> Result<Searched, Error> {
    let mut searched = Searched::default();
    let needle = Finder::new(needle);
    for (node, log) in &logs {
        match log
            .search(period, &needle, &mut |line| found(*node, line))
            .await
        {
            Ok(()) => searched.read.push(*node),
            Err(Error::Kms(denied)) if denied.reason() == Reason::Denied => {
                return Err(denied.into());
            }
            Err(failure) => searched.missing.push((*node, failure)),
        }
    }
    let answering = logs.iter().find(|(node, _)| searched.read.contains(node));
    if let Some((_, Log::Node(client))) = answering
        && let Ok(document) = AnchorsDocument::parse(&client.audit_anchors().await?)
    {
        let removed = document.logs.iter().filter(|log| {
            let is_in_period = |ms: u64| ms.saturating_add(MARGIN_MS) >= period.start;
            log.removed && log.anchors.iter().any(|it| is_in_period(it.time_ms))
        });
        searched.removed = removed.map(|log| log.node).collect();
    }
    Ok(searched)
}

/// The log of one node.
enum Log {
    Node(Box<Client>),
    Folder(PathBuf),
}

impl Log {
    async fn search(
        &self,
        period: &Range<u64>,
        needle: &Finder<'_>,
        found: &mut impl FnMut(&[u8]),
    ) -> Result<(), Error> {
        for (name, bytes) in self.files_of(period).await? {
            let mut offset = 0;
            let mut text = Vec::new();
            while offset < bytes {
                let data = self.read(&name, offset).await?;
                if data.is_empty() || text.len() > LINE_BYTES_MAX {
                    return Err(broken(format!(
                        "{name} is damaged: run `ward audit verify`"
                    )));
                }
                offset += data.len() as u64;
                text.extend_from_slice(&data);
                let whole = memchr::memrchr(b'\n', &text).map_or(0, |at| at + 1);
                lines_with(&text[..whole], needle, found);
                text.drain(..whole);
            }
        }
        // A copy in a backup target has its newest file in parts.
        if let Self::Folder(dir) = self {
            for (_, text) in kms_server_audit::join_parts(dir).map_err(unreadable(dir))? {
                lines_with(&text, needle, found);
            }
        }
        Ok(())
    }

    /// The files that may have records of the period, with their lengths, oldest first. A file
    /// reaches from the last record of the one before it to its own last record.
    async fn files_of(&self, period: &Range<u64>) -> Result<Vec<(String, u64)>, Error> {
        let mut files = self.files().await?;
        if *period == (0..u64::MAX) {
            return Ok(files);
        }
        let mut selected = Vec::new();
        let mut older = 0;
        // The newest file is still growing.
        let mut end_ms = None;
        while older < OLDER_FILES_MAX
            && let Some(file) = files.pop()
        {
            let begin_ms = match files.last() {
                Some((name, bytes)) => self.last_time(name, *bytes).await?,
                None => None,
            };
            let times = [begin_ms.unwrap_or(0), end_ms.unwrap_or(u64::MAX)];
            let is_older = times
                .iter()
                .all(|ms| ms.saturating_add(MARGIN_MS) < period.start);
            let is_newer = times
                .iter()
                .all(|ms| ms.saturating_sub(MARGIN_MS) >= period.end);
            older = if is_older { older + 1 } else { 0 };
            selected.extend((!is_older && !is_newer).then_some(file));
            end_ms = begin_ms;
        }
        selected.reverse();
        Ok(selected)
    }

    async fn last_time(&self, name: &str, bytes: u64) -> Result<Option<u64>, Error> {
        let tail = self.read(name, bytes.saturating_sub(TAIL_BYTES)).await?;
        let time = |line| parse_rfc3339(&serde_json::from_slice::<Timed>(line).ok()?.time);
        Ok(tail.rsplit(|byte| *byte == b'\n').find_map(time))
    }

    async fn files(&self) -> Result<Vec<(String, u64)>, Error> {
        match self {
            Self::Node(client) => {
                let files = client.audit_files().await?.into_iter();
                Ok(files.map(|file| (file.name, file.bytes)).collect())
            }
            Self::Folder(dir) => {
                std::fs::metadata(dir).map_err(unreadable(dir))?;
                let files = kms_server_audit::list(dir)?;
                Ok(files.into_iter().map(|it| (it.name, it.bytes)).collect())
            }
        }
    }

    /// A part of a file; empty at its end.
    async fn read(&self, name: &str, offset: u64) -> Result<Vec<u8>, Error> {
        match self {
            Self::Node(client) => Ok(client.read_audit_file(name, offset).await?),
            Self::Folder(dir) => {
                let path = dir.join(name);
                let mut data = vec![0; READ_BYTES];
                let read = File::open(&path).and_then(|file| file.read_at(&mut data, offset));
                data.truncate(read.map_err(unreadable(&path))?);
                Ok(data)
            }
        }
    }
}

fn lines_with(mut text: &[u8], needle: &Finder<'_>, found: &mut impl FnMut(&[u8])) {
    while let Some(at) = needle.find(text) {
        let start = memchr::memrchr(b'\n', &text[..at]).map_or(0, |end| end + 1);
        let end = memchr::memchr(b'\n', &text[at..]).map_or(text.len(), |end| at + end);
        found(&text[start..end]);
        text = &text[end..];
    }
}

#[derive(Deserialize)]
struct Timed {
    time: String,
}

/// A record has the time at which its call began, and is written when that has ended.
const MARGIN_MS: u64 = 5 * 60 * 1_000;

/// The search goes back until so many files in a row are older than the period: for some hours a
/// node's clock may have been wrong.
const OLDER_FILES_MAX: usize = 24;

/// A closed file ends with a checkpoint, which is shorter.
const TAIL_BYTES: u64 = 4_096;

const READ_BYTES: usize = 256 * 1_024;

/// Far more than a record has: a crash may leave a stretch of zeros.
const LINE_BYTES_MAX: usize = 64 << 20;

#[cfg(test)]
mod tests {
    use super::*;

    /// Which of the files that end at these hours are read for an hour's first minute.
    async fn files_read(ends: &[u64], hour: u64) -> Vec<usize> {
        let dir = tempfile::tempdir().unwrap();
        let name = |at: usize| format!("audit-{:016x}.jsonl", at + 1);
        for (at, end) in ends.iter().enumerate() {
            let time = common::time::rfc3339(end * 3_600_000).unwrap();
            let text = format!("{}\n{{\"time\":\"{time}\"}}\n", "x".repeat(9_000));
            std::fs::write(dir.path().join(name(at)), text).unwrap();
        }
        let period = hour * 3_600_000..hour * 3_600_000 + 60_000;
        let log = Log::Folder(dir.path().to_owned());
        let read = log.files_of(&period).await.unwrap();
        let is_read = |at: &usize| read.iter().any(|(file, _)| *file == name(*at));
        (0..ends.len()).filter(is_read).collect()
    }

    #[tokio::test]
    async fn the_parts_of_the_newest_file_of_a_copy_are_searched() {
        let dir = tempfile::tempdir().unwrap();
        for (name, text) in [
            ("audit-0000000000000001.jsonl", "a1\n"),
            ("audit-0000000000000002.0000000000-0000000003.jsonl", "a2\n"),
            ("audit-0000000000000002.0000000003-0000000006.jsonl", "a3\n"),
        ] {
            std::fs::write(dir.path().join(name), text).unwrap();
        }
        let logs = vec![(1, Log::Folder(dir.path().to_owned()))];
        let period = 0..u64::MAX;
        let mut lines = Vec::<u8>::new();
        let search = search_logs(logs, &period, "a", |_, line| lines.extend_from_slice(line));
        assert_eq!(Box::pin(search).await.unwrap().read, [1]);
        assert_eq!(lines, b"a1a2a3");
    }

    #[tokio::test]
    async fn files_outside_the_period_are_skipped_also_around_a_wrong_clock() {
        assert_eq!(files_read(&[10, 20, 30, 40], 25).await, [2]);
        assert_eq!(files_read(&[10, 20, 30, 40], 20).await, [1, 2]);
        assert_eq!(files_read(&[10, 20, 30, 40], 99).await, [3]);
        assert_eq!(files_read(&[10, 20, 1, 2, 3, 40, 50], 15).await, [1, 2, 5]);
    }
}
