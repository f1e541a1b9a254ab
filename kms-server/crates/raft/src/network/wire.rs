//! Raft messages as bytes: postcard inside a `RaftMessage`, of openraft's own types or of
//! `released_messages`.

use serde::Serialize;
use serde::de::DeserializeOwned;
use tonic::metadata::MetadataValue;
use tonic::{Request, Response, Status};
use ward_proto::peer::v1::RaftMessage;

/// Names the node a request is for. A node refuses requests for another node: after a change of
/// ports an old address may belong to it.
pub(crate) const TARGET_METADATA: &str = "ward-node";

/// With entries: the format of the state as their sender has applied it. A program that is too old
/// to read the entries reports it.
const FORMAT_METADATA: &str = "ward-format";

pub(crate) fn add_format(request: &mut Request<RaftMessage>, format: u32) {
    let format = MetadataValue::from(format);
    request.metadata_mut().insert(FORMAT_METADATA, format);
}

/// The format in a request with entries, if there is one.
pub(super) fn read_format(request: &Request<RaftMessage>) -> Option<u32> {
    let format = request.metadata().get(FORMAT_METADATA)?;
    format.to_str().ok()?.parse().ok()
}

/// With entries and heartbeats: their sender has an urgent write, which does not wait for space on
/// a full disk.
const URGENT_METADATA: &str = "ward-urgent";

pub(super) fn add_urgent(request: &mut Request<RaftMessage>) {
    let urgent = MetadataValue::from_static("1");
    request.metadata_mut().insert(URGENT_METADATA, urgent);
}

pub(super) fn is_urgent(request: &Request<RaftMessage>) -> bool {
    request.metadata().contains_key(URGENT_METADATA)
}

/// With the response to entries and heartbeats: the disk of the node that answers has no space for
/// ordinary writes.
const FULL_METADATA: &str = "ward-full";

pub(super) fn add_full(response: &mut Response<RaftMessage>) {
    let full = MetadataValue::from_static("1");
    response.metadata_mut().insert(FULL_METADATA, full);
}

pub(super) fn is_full(response: &Response<RaftMessage>) -> bool {
    response.metadata().contains_key(FULL_METADATA)
}

pub(super) fn pack(message: &impl Serialize) -> Result<RaftMessage, Status> {
    let payload = to_bytes(message)?;
    Ok(RaftMessage {
        payload: payload.into(),
    })
}

pub(super) fn unpack<T: DeserializeOwned>(message: &RaftMessage) -> Result<T, Status> {
    from_bytes(&message.payload)
}

/// postcard of a message.
pub(super) fn to_bytes(message: &impl Serialize) -> Result<Vec<u8>, Status> {
    postcard::to_vec(message).map_err(|_| Status::internal("a Raft message does not encode"))
}

/// A message from its postcard.
pub(super) fn from_bytes<T: DeserializeOwned>(bytes: &[u8]) -> Result<T, Status> {
    postcard::from_bytes(bytes).map_err(|_| malformed())
}

/// Answers what is no Raft message.
pub(super) fn malformed() -> Status {
    Status::invalid_argument("not a Raft message")
}
