//! Builds a snapshot of a pinned point while apply continues.

use std::io::{self, Write};
use std::sync::Arc;

use openraft::alias::SnapshotOf;
use openraft::storage::RaftSnapshotBuilder;
use sys::crash::{self, Point};

use super::AppliedState;
use super::retrying_writer::RetryingWriter;
use crate::limits::SNAPSHOT_PAGE;
use crate::snapshot::{SnapshotFile, SnapshotWriter};
use crate::{SnapshotPin, TypeConfig};

/// Created in order with apply: it writes the state of that moment.
#[derive(Debug)]
pub(crate) struct Builder {
    core: Arc<AppliedState>,
    pin: Arc<SnapshotPin>,
    /// The format of the state at that point.
    format: u32,
}

impl Builder {
    pub(super) fn pin(core: Arc<AppliedState>) -> Self {
        let pin = core.pin();
        let format = core.format();
        Self { core, pin, format }
    }
}

impl RaftSnapshotBuilder<TypeConfig> for Builder {
    type SnapshotData = SnapshotFile;

    /// Returns once the file and its name are durable; openraft may purge the log after that.
    async fn build_snapshot(&mut self) -> io::Result<SnapshotOf<TypeConfig, SnapshotFile>> {
        let core = self.core.clone();
        let pin = self.pin.clone();
        let format = self.format;
        tokio::task::spawn_blocking(move || core.note(build(&core, &pin, format)))
            .await
            .map_err(io::Error::other)?
    }
}

/// While the disk is full its writes wait, like those of the log: a failure here ends Raft. The pin
/// returns each record only once, so a failed write is retried and not restarted.
fn build(
    core: &AppliedState,
    pin: &SnapshotPin,
    format: u32,
) -> io::Result<SnapshotOf<TypeConfig, SnapshotFile>> {
    let meta = pin.applied.to_snapshot_meta();
    let file = RetryingWriter::new(core.folder.begin()?, core);
    let mut writer = SnapshotWriter::begin(file, format, &meta)?;
    while let Some(page) = core.state.take_pinned(pin, SNAPSHOT_PAGE) {
        for (id, record) in &page {
            writer.record(id, record)?;
        }
        crash::at(Point::SnapshotBegun);
    }
    let mut written = writer.finish()?;
    written.flush()?;
    let file = written.into_inner().finish()?;
    let snapshot = core.store_snapshot(&meta, &file)?;
    Ok(SnapshotOf::<TypeConfig, SnapshotFile> { meta, snapshot })
}
