//! SaveBackup: streams a backup's file to an operator.

use std::io::{self, BufWriter, Write};
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use common::reason::Reason;
use tokio::runtime::Handle;
use tokio::sync::{OwnedSemaphorePermit, mpsc};
use tokio_stream::wrappers::ReceiverStream;
use tonic::{Request, Response, Status};
use ward_proto::admin::v1::backup_service_server::BackupService;
use ward_proto::admin::v1::{BackupChunk, SaveBackupRequest};

use crate::api::context::{Api, Leader, NodeContext};
use crate::api::error::ApiError;
use crate::api::request::RequestContext;
use crate::api::unseal;
use crate::api::write_tasks::blocking;
use crate::audit::AuditRecord;
use crate::backup::{Prepared, Source};
use crate::crypto::CryptoError;
use crate::policy::{Action, RequestAttributes, Resource};
use crate::state::BackupId;
use crate::state::commands::{ChangeBackups, Command};

type Chunks = mpsc::Sender<Result<BackupChunk, Status>>;

#[tonic::async_trait]
impl BackupService for Api {
    type SaveBackupStream = ReceiverStream<Result<BackupChunk, Status>>;

    async fn save_backup(
        &self,
        request: Request<SaveBackupRequest>,
    ) -> Result<Response<Self::SaveBackupStream>, Status> {
        let call = RequestContext::begin(&self.node, &request)?;
        let request = request.into_inner();
        check_node(&self.node, request.stale)?;
        let mut record = call.record(Action::SaveBackup.name(), "cluster");
        let prepared = prepare(&call, request, &mut record).await;
        let ((prepared, listed, permit), _durable) = call.finish(record, prepared).await?;
        let (chunks, stream) = mpsc::channel(CHUNKS_QUEUED_MAX);
        // It ends when the caller goes away or stops reading.
        drop(sys::task::spawn("save-backup", async move {
            if let Err(failure) = send(&call.node, prepared, listed, &chunks).await {
                tracing::warn!(%failure, "a backup was not sent whole");
                drop(tokio::time::timeout(STALL_TIMEOUT, chunks.send(Err(failure.into()))).await);
            }
            drop(permit);
        }));
        Ok(Response::new(ReceiverStream::new(stream)))
    }
}

fn check_node(node: &NodeContext, stale: bool) -> Result<(), ApiError> {
    node.crypto.ring()?;
    match node.leader() {
        Leader::Elsewhere(address) if !stale => Err(ApiError::not_leader(Some(address))),
        Leader::Unknown if !stale => Err(ApiError::not_leader(None)),
        Leader::Here | Leader::Elsewhere(_) | Leader::Unknown => Ok(()),
    }
}

/// Fixes the backup's index, and returns its id if it was added to the list.
async fn prepare(
    call: &RequestContext,
    request: SaveBackupRequest,
    record: &mut AuditRecord,
) -> Result<(Prepared, Option<BackupId>, OwnedSemaphorePermit), ApiError> {
    let node = Arc::clone(&call.node);
    let stale = request.stale;
    if !stale {
        call.barrier().await?;
    }
    call.authorize_recorded(
        record,
        Action::SaveBackup,
        Resource::Cluster,
        RequestAttributes::None,
    )
    .map(drop)?;
    // After the authorization: other callers must not use up the permits.
    let permit = Arc::clone(&node.backups.streams).try_acquire_owned();
    let permit = permit.map_err(|_| ApiError::new(Reason::Overloaded, BUSY))?;
    let location = request.location;
    // Otherwise a backup could exist that no destruction waits for.
    if stale && node.replica.read_barrier().await.is_ok() {
        let message = "the cluster has a quorum; save the backup without --stale";
        return Err(ApiError::new(Reason::Conflict, message));
    }
    if location.len() > LOCATION_BYTES_MAX || location.chars().any(char::is_control) {
        return Err(ApiError::invalid(
            "a location has at most 512 bytes, and no control characters",
        ));
    }
    unseal::refresh(&node)
        .await
        .map_err(|_| CryptoError::Sealed)?;
    let ring = node.crypto.ring()?;
    let prepared = blocking(move || {
        let replica = &node.replica;
        let erase_keys = &node.keys.erase_keys;
        Source {
            replica,
            ring: &ring,
            erase_keys,
        }
        .full(|_| (location, None))
    });
    let prepared = prepared.await?;
    record.resource.clone_from(&prepared.header.backup_id);
    record.order = Some(format!("index={} stale={stale}", prepared.header.index));
    if stale {
        return Ok((prepared, None, permit));
    }
    let backup = prepared.header.to_record()?;
    let backup_id = backup.backup_id;
    let begin = ChangeBackups::Begin(Box::new(backup));
    call.node.propose(Command::ChangeBackups(begin)).await?;
    Ok((prepared, Some(backup_id), permit))
}

async fn send(
    node: &NodeContext,
    prepared: Prepared,
    listed: Option<BackupId>,
    chunks: &Chunks,
) -> Result<(), ApiError> {
    let stream = ChunkWriter {
        chunks: chunks.clone(),
        runtime: Handle::current(),
    };
    let mut stream = BufWriter::with_capacity(CHUNK_BYTES, stream);
    let bytes = blocking(move || prepared.write(&mut stream)).await?;
    if let Some(backup_id) = listed {
        let complete = ChangeBackups::Complete {
            backup_id,
            bytes,
            verified: false,
        };
        node.propose(Command::ChangeBackups(complete)).await?;
    }
    Ok(())
}

/// Writes to the stream from a blocking thread.
struct ChunkWriter {
    chunks: Chunks,
    runtime: Handle,
}

impl Write for ChunkWriter {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let data = Bytes::copy_from_slice(&bytes[..bytes.len().min(CHUNK_BYTES)]);
        let written = data.len();
        let sent = self.runtime.block_on(
            self.chunks
                .send_timeout(Ok(BackupChunk { data }), STALL_TIMEOUT),
        );
        sent.map(|()| written)
            .map_err(|_| io::Error::other("the caller stopped reading"))
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

const BUSY: &str = "other backups are being saved; try again";
const CHUNK_BYTES: usize = 256 * 1024;
const CHUNKS_QUEUED_MAX: usize = 4;
const LOCATION_BYTES_MAX: usize = 512;
/// How long a caller may read nothing.
const STALL_TIMEOUT: Duration = Duration::from_secs(60);
