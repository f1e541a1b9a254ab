//! Verbs for auditors: they read this node's audit log in pages, the anchors of all logs, and how
//! far the cluster has followed the ledgers of archives.
//!
//! Reading is recorded in the log itself, once a minute for each reader. With a record for each
//! page, a reader that follows the end of the log would find its own records for ever.

use bytes::Bytes;
use ward_proto::peer::v1::{GetAuditHeadRequest, GetAuditHeadResponse};
use ward_proto::v1::{
    AnchoredArchive, AuditFile, ListAuditFilesRequest, ListAuditFilesResponse,
    ReadArchiveAnchorsRequest, ReadArchiveAnchorsResponse, ReadAuditAnchorsRequest,
    ReadAuditAnchorsResponse, ReadAuditFileRequest, ReadAuditFileResponse,
};

use crate::api::context::NodeContext;
use crate::api::error::ApiError;
use crate::api::request::RequestContext;
use crate::audit::{AnchorsDocument, BoundKey, ChainHead, Digest, READ_BYTES_MAX, ScanError};
use crate::policy::{Action, RequestAttributes, Resource};
use crate::state;

pub(crate) async fn list(
    call: &RequestContext,
    _: ListAuditFilesRequest,
) -> Result<ListAuditFilesResponse, ApiError> {
    authorize(call).await?;
    let files = call.node.audit.files().await?;
    let file = |file: crate::audit::AuditFile| AuditFile {
        name: file.name,
        bytes: file.bytes,
    };
    Ok(ListAuditFilesResponse {
        files: files.into_iter().map(file).collect(),
        node_id: call.node.id.0,
    })
}

pub(crate) async fn read(
    call: &RequestContext,
    request: ReadAuditFileRequest,
) -> Result<ReadAuditFileResponse, ApiError> {
    authorize(call).await?;
    let ReadAuditFileRequest { name, offset } = request;
    let data = call.node.audit.read(name, offset, READ_BYTES_MAX).await?;
    Ok(ReadAuditFileResponse { data: data.into() })
}

pub(crate) async fn anchors(
    call: &RequestContext,
    _: ReadAuditAnchorsRequest,
) -> Result<ReadAuditAnchorsResponse, ApiError> {
    authorize(call).await?;
    let document = document(&call.node).to_json();
    Ok(ReadAuditAnchorsResponse {
        document: document.into(),
    })
}

pub(crate) async fn archives(
    call: &RequestContext,
    request: ReadArchiveAnchorsRequest,
) -> Result<ReadArchiveAnchorsResponse, ApiError> {
    authorize(call).await?;
    let archive = |anchored: &state::AnchoredArchive| AnchoredArchive {
        archive_id: Bytes::copy_from_slice(&anchored.archive_id),
        entries: anchored.entries,
        head: Bytes::copy_from_slice(&anchored.head),
        anchored_ms: anchored.anchored_ms,
    };
    let found = call.node.replica.read(|index| {
        let found = match request.gateway_id.as_str() {
            "" => index.anchorer_of(request.archive_id.as_ref().try_into().ok()?),
            gateway => index.anchored_archives(gateway),
        }?;
        Some(ReadArchiveAnchorsResponse {
            gateway_id: found.gateway_id.clone(),
            archives: found.archives.iter().map(archive).collect(),
        })
    });
    Ok(found.unwrap_or_default())
}

/// Checks behind a read barrier that the caller may read, and records it unless a recent record has
/// it.
async fn authorize(call: &RequestContext) -> Result<(), ApiError> {
    let action = Action::ReadAudit;
    let mut record = call.record(action.name(), &format!("node-{}", call.node.id));
    let permitted = call.barrier().await.and_then(|_barrier| {
        call.authorize_recorded(
            &mut record,
            action,
            Resource::Cluster,
            RequestAttributes::None,
        )
    });
    if permitted.is_ok() && call.node.audit_readers.is_known(&record.principal) {
        return Ok(());
    }
    let reader = record.principal.clone();
    let (_authorized, _durable) = call.finish(record, permitted).await?;
    call.node.audit_readers.remember(reader);
    Ok(())
}

impl From<ScanError> for ApiError {
    fn from(error: ScanError) -> Self {
        match error {
            ScanError::Read { source, .. } if source.kind() == std::io::ErrorKind::NotFound => {
                Self::invalid("the log has no such file; list its files again")
            }
            ScanError::Read { .. } | ScanError::Broken { .. } => {
                tracing::error!(%error, "the audit log cannot be read");
                let message = "the audit log cannot be read; check its disk and its permissions";
                Self::new(common::reason::Reason::AuditUnavailable, message)
            }
        }
    }
}

/// This node's newest checkpoint, and whether its log still has the anchored line.
pub(crate) async fn own_head(
    node: &NodeContext,
    request: GetAuditHeadRequest,
) -> GetAuditHeadResponse {
    let Some(head) = node.audit.newest_checkpoint() else {
        return GetAuditHeadResponse::default();
    };
    let continues = match line(request.anchored_sequence, &request.anchored_hash) {
        None => true,
        Some(anchored) => match node.audit.holds(anchored).await {
            Ok(continues) => continues,
            Err(error) => {
                tracing::warn!(%error, "the audit log cannot be read, and is not anchored");
                return GetAuditHeadResponse::default();
            }
        },
    };
    if !continues {
        let sequence = request.anchored_sequence;
        tracing::error!(sequence, "the audit log lacks a record that was anchored");
    }
    let BoundKey {
        public_key,
        binding,
        certificate,
    } = node.audit_key.clone();
    GetAuditHeadResponse {
        sequence: head.sequence,
        hash: Bytes::copy_from_slice(head.hash.as_bytes()),
        continues,
        public_key: Bytes::copy_from_slice(&public_key),
        binding: binding.into(),
        certificate_der: certificate.into(),
    }
}

/// The anchors of all audit logs, as this node has them.
pub(crate) fn document(node: &NodeContext) -> AnchorsDocument {
    node.replica.read(|index| {
        let ca = index.all_authorities();
        let trails = index.audit_trails().map(|trail| {
            let removed = index.node(trail.node_id).is_none();
            (trail, removed)
        });
        AnchorsDocument::of(node.cluster_id, node.id.0, &ca, trails)
    })
}

/// A position in an audit log; none for 0 or a malformed hash.
pub(crate) fn line(sequence: u64, hash: &[u8]) -> Option<ChainHead> {
    let hash = Digest::from_bytes(hash.try_into().ok()?);
    (sequence > 0).then_some(ChainHead { sequence, hash })
}
