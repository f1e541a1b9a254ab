//! The messages for KMIP, for Ward's own programs. They may change in any version.

use common::error::Result;
use ward_proto::Rpc;
pub use ward_proto::admin::v1::{
    ChangeKmipObjectsRequest, CreateKmipObjectRequest, DescribeKmipRequest, DescribeKmipResponse,
    DestroyKmipObjectRequest, EraseKmipObjectsRequest, FollowKmipRequest, FollowKmipResponse,
    HideKmipObjectsRequest, KmipChange, KmipClientKey, KmipDestructions, KmipNameConflict,
    KmipRefusal, KmipSelection, PutKmipClientRequest, RecordKmipUseRequest,
    RevokeKmipClientRequest, SetKmipCertificateRequest, SetKmipQuotaRequest,
    UndeleteKmipObjectsRequest,
};
pub use ward_proto::v1::{
    AdmitKmipClientRequest, KmipCaller, KmipComparison, KmipFilter, KmipKind, KmipObject,
    KmipState, ListKmipObjectsRequest, LocateKmipObjectsRequest, ReadKmipObjectRequest,
};

use crate::Client;

/// Sends one of these requests until it is answered. Leave its field `write` empty.
///
/// # Errors
///
/// Those that the contract names, and `VERSION_NEWER` until all nodes know KMIP.
pub async fn call<R: Rpc>(client: &Client, request: R) -> Result<R::Response> {
    Box::pin(client.call(request)).await
}
