//! Sends a file or a folder to the collector. The files are only passed on: the collector parses
//! them, in a process that has no keys and can change nothing.

use std::path::Path;

use collector::{BATCH_BYTES, BATCH_FILES_MAX, FolderFile};
use collector_api::{CollectorClient, v1};

use super::summary::{Kind, Summary};
use crate::error::{Failure, Reason};

/// Uploads in batches, and lets the collector follow a folder if it can.
pub(super) async fn send(
    collector: &CollectorClient,
    name: &str,
    path: &Path,
) -> Result<Summary, Failure> {
    let is_folder = path.is_dir();
    let origin = path.display().to_string();
    let mut summary = Summary::new(name, &origin, Kind::File);
    let files = if is_folder {
        list(path, |file, reason| {
            summary.skip(file.strip_prefix(path).unwrap_or(file), reason)
        })?
    } else {
        vec![FolderFile::single(path)]
    };
    let mut hashes = Vec::new();
    let mut batch = Vec::new();
    let mut bytes = 0;
    for (position, file) in (1..).zip(&files) {
        let content = file.read();
        hashes.push(file.hash(content.as_deref().ok()));
        let file = file.name.clone();
        match content {
            Ok(content) => {
                bytes += content.len();
                let name = file;
                batch.push(v1::FeedFile { name, content });
            }
            Err(error) => {
                let refused = true;
                let message = error.to_string();
                summary.add(
                    None,
                    vec![v1::FileRemark {
                        file,
                        refused,
                        skipped: false,
                        message,
                    }],
                );
            }
        }
        if bytes >= BATCH_BYTES || batch.len() == BATCH_FILES_MAX || position == files.len() {
            let request = v1::UploadFeedFilesRequest {
                feed: name.to_owned(),
                origin: origin.clone(),
                files: std::mem::take(&mut batch),
            };
            let read = collector.upload_feed_files(request).await?;
            summary.add(read.content, read.remarks);
            bytes = 0;
        }
    }
    if is_folder && summary.has_documents() {
        let feed = name.to_owned();
        let files = hashes;
        let request = v1::FollowFolderRequest { feed, files };
        summary.kind = if collector.follow_folder(request).await?.followed {
            Kind::Folder
        } else {
            Kind::Copy
        };
    }
    Ok(summary)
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
