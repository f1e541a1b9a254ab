//! Which segment format a core writes. The cluster decides, and the core remembers format 2 with
//! its identity, for when the KMS is away or restored from an older backup (ADR 0099).

use std::path::{Path, PathBuf};
use std::time::Duration;

use archive::reader::segments_in;
use archive::writer::SegmentFolder;
use envelope::segment::{RootHash, SegmentFormat};
use kms_client::Client;
use sys::store_thread::StoreThread;
use tokio::task::spawn_blocking;
use tokio::time::{sleep, timeout};

/// Tells a core's archive its format.
pub(super) struct FormatSource {
    client: Client,
    /// This file exists once the cluster was seen to have format 2.
    marker: PathBuf,
    root_hash: RootHash,
}

impl FormatSource {
    pub(super) fn new(client: Client, identity_dir: &Path, root_hash: RootHash) -> Self {
        Self {
            client,
            marker: identity_dir.join(MARKER),
            root_hash,
        }
    }

    /// The format to start with. Only an empty archive waits for the cluster: otherwise a new
    /// core's first images would share a segment, and so their retention, with messages.
    pub(super) async fn initial(&self, archive_dir: &Path) -> SegmentFormat {
        let switched = SegmentFormat::V2(self.root_hash);
        if self.marker.exists() {
            return switched;
        }

        let dir = archive_dir.to_owned();
        let segments = StoreThread::with_own_table(LIST_TIMEOUT).call(move || segments_in(&dir));
        let has_segments = segments.is_ok_and(|it| !it.is_empty());
        if !has_segments && timeout(START_TIMEOUT, self.has_switched()).await == Ok(true) {
            self.remember().await;
            return switched;
        }
        SegmentFormat::V1
    }

    /// Switches a running archive of format 1 when the cluster has switched, and then ends.
    pub(super) async fn follow(self, segments: SegmentFolder) {
        while !self.has_switched().await {
            sleep(INTERVAL).await;
        }

        segments.set_format(SegmentFormat::V2(self.root_hash));
        tracing::info!("the archive switches to segment format 2");
        self.remember().await;
    }

    async fn has_switched(&self) -> bool {
        match self.client.archive_format().await {
            Ok(format) => format >= 2,
            Err(error) => {
                tracing::debug!(%error, "cannot read the cluster's archive format");
                false
            }
        }
    }

    /// After a failure, the next start learns the format from the archive or the cluster.
    async fn remember(&self) {
        let marker = self.marker.clone();
        let stored = spawn_blocking(move || sys::file::write_atomic(&marker, b"2\n", 0o600)).await;
        if let Ok(Err(error)) = stored {
            tracing::warn!(%error, "cannot store the archive's format");
        }
    }
}

const MARKER: &str = "archive-format";
/// Devices wait meanwhile.
const START_TIMEOUT: Duration = Duration::from_secs(2);
/// An archive that takes longer counts as empty, so the cluster decides.
const LIST_TIMEOUT: Duration = Duration::from_millis(500);
const INTERVAL: Duration = Duration::from_secs(2);
