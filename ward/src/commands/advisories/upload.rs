//! Sends a file or a folder to the collector. The files are only passed on: the collector parses
//! them, in a process that has no keys and can change nothing.

use std::path::Path;

use collector::{BATCH_BYTES, BATCH_FILES_MAX, DOCUMENTS_MAX, FolderFile, UPLOADED_RECORDS_MAX};
use collector_api::{CollectorClient, v1};

use super::address::first_attempt;
use super::summary::{Kind, Summary};
use crate::error::{Failure, Reason};

/// Uploads in batches, and lets the collector follow a folder if it can.
pub(super) async fn send(
    collector: &CollectorClient,
    name: &str,
    path: &Path,
) -> Result<Summary, Failure> {
    let origin = path.display().to_string();
    let mut upload = Upload {
        collector,
        name,
        origin: &origin,
        is_folder: path.is_dir(),
        summary: Summary::new(name, &origin, Kind::File),
    };
    if upload.is_folder {
        upload.summary.kind = upload.send_folder(path).await?;
    } else {
        upload.send_files(&[FolderFile::single(path)]).await?;
    }
    Ok(upload.summary)
}

struct Upload<'a> {
    collector: &'a CollectorClient,
    name: &'a str,
    origin: &'a str,
    is_folder: bool,
    summary: Summary,
}

impl Upload<'_> {
    async fn send_folder(&mut self, path: &Path) -> Result<Kind, Failure> {
        let files = list(path, |file, reason| {
            self.summary
                .skip(file.strip_prefix(path).unwrap_or(file), reason)
        })?;
        let records = files.iter().filter(|it| it.has_name_of_record()).count() as u64;
        if records > 0 {
            self.refresh_makers().await;
        }
        if records > UPLOADED_RECORDS_MAX && self.follow_records(&files, records).await? {
            return Ok(Kind::Folder);
        }

        let hashes = self.send_files(&files).await?;
        if !self.summary.has_documents() {
            return Ok(Kind::File);
        }
        if hashes.len() > DOCUMENTS_MAX {
            return Ok(Kind::Copy);
        }
        let request = v1::FollowFolderRequest {
            feed: self.name.to_owned(),
            files: hashes,
            ..v1::FollowFolderRequest::default()
        };
        let is_followed = self.collector.follow_folder(request).await?.followed;
        Ok(if is_followed {
            Kind::Folder
        } else {
            Kind::Copy
        })
    }

    /// The collector selects CVE records by the inventory of its last evaluation.
    async fn refresh_makers(&self) {
        let request = v1::ListFindingsRequest {
            rules: vec![collector_api::finding::ADVISORY.to_owned()],
            refresh: true,
            ..v1::ListFindingsRequest::default()
        };
        // After a failure, the feed itself reports the makers that it lacks.
        drop(self.collector.list_findings(request).await);
    }

    /// Lets the collector read a folder of CVE records by itself. Returns whether it can.
    async fn follow_records(
        &mut self,
        files: &[FolderFile],
        records: u64,
    ) -> Result<bool, Failure> {
        let others = files.iter().filter(|file| !file.has_name_of_record());
        let request = v1::FollowFolderRequest {
            feed: self.name.to_owned(),
            files: others
                .map(|it| it.hash(it.read().ok().as_deref()))
                .collect(),
            origin: self.origin.to_owned(),
            record_files: records,
        };
        if !self.collector.follow_folder(request).await?.followed {
            return Ok(false);
        }

        let feed = first_attempt(self.collector, self.name).await?;
        if !feed.error.is_empty() {
            let sentence = format!("{}. The feed is stored, and is tried again", feed.error);
            return Err(Failure::new(Reason::UNAVAILABLE, sentence));
        }
        self.summary.add_feed(feed);
        Ok(true)
    }

    /// Returns the hashes of the files.
    async fn send_files(&mut self, files: &[FolderFile]) -> Result<Vec<v1::FileHash>, Failure> {
        let mut hashes = Vec::new();
        let mut batch = Vec::new();
        let mut bytes = 0;
        let mut folder_part = 0;
        for (position, file) in (1..).zip(files) {
            let content = file.read();
            hashes.push(file.hash(content.as_deref().ok()));
            let name = file.name.clone();
            match content {
                Ok(content) => {
                    bytes += content.len();
                    batch.push(v1::FeedFile { name, content });
                }
                Err(error) => {
                    let refusal = v1::FileRemark {
                        file: name,
                        refused: true,
                        skipped: false,
                        message: error.to_string(),
                    };
                    self.summary.add(None, vec![refusal]);
                }
            }

            if bytes >= BATCH_BYTES || batch.len() == BATCH_FILES_MAX || position == files.len() {
                folder_part += u32::from(self.is_folder);
                let request = v1::UploadFeedFilesRequest {
                    feed: self.name.to_owned(),
                    origin: self.origin.to_owned(),
                    files: std::mem::take(&mut batch),
                    folder_part,
                };
                let read = self.collector.upload_feed_files(request).await?;
                self.summary.add(read.content, read.remarks);
                bytes = 0;
            }
        }
        Ok(hashes)
    }
}

/// The files of a folder that can be advisories; none is an error.
pub(super) fn list(
    folder: &Path,
    skip: impl FnMut(&Path, &'static str),
) -> Result<Vec<FolderFile>, Failure> {
    let shown = folder.display();
    let files = FolderFile::list_reporting(folder, skip);
    let files = files.map_err(|error| Failure::io(format!("cannot read {shown}"), &error))?;
    if files.is_empty() {
        let sentence = format!("{shown} has no .json, .csv or .gz file; unpack archives first");
        return Err(Failure::new(Reason::INVALID_ARGUMENT, sentence));
    }
    Ok(files)
}
