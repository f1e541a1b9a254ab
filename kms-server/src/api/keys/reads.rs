//! DescribeKey, ListKeys and GetPublicKey. Responses may be stale, but not older than the request
//! demands.

use bytes::Bytes;
use envelope::id::KeyVersion;
use ward_proto::v1::{
    DescribeKeyRequest, DescribeKeyResponse, GetPublicKeyRequest, GetPublicKeyResponse,
    ListKeysRequest, ListKeysResponse,
};

use crate::api::convert;
use crate::api::error::ApiError;
use crate::api::key_lookup::{ResolvedKey, authorize_found, lookup, refuse_unknown};
use crate::api::lost;
use crate::api::page::Page;
use crate::api::request::RequestContext;
use crate::audit::AuditRecord;
use crate::crypto::CryptoError;
use crate::limits::PAGE_SCAN_MAX;
use crate::policy::{Action, RequestAttributes};
use crate::state::{Index, KeyRecord, Labels, Refusal};

pub(crate) async fn describe(
    call: &RequestContext,
    request: DescribeKeyRequest,
) -> Result<DescribeKeyResponse, ApiError> {
    call.wait_applied(request.read.as_ref().map_or(0, |read| read.min_index))
        .await?;
    let mut record = call.record(Action::DescribeKey.name(), "");
    let found = find(call, &request, &mut record);
    let (answer, _durable) = call.finish(record, found).await?;
    Ok(answer)
}

fn find(
    call: &RequestContext,
    request: &DescribeKeyRequest,
    record: &mut AuditRecord,
) -> Result<DescribeKeyResponse, ApiError> {
    let applied = convert::applied(call.node.replica.applied_index());
    let reference = request.key.as_ref();
    let found = call.node.replica.read(|index| {
        let key = lookup(index, reference)?;
        let primary = ResolvedKey::of_primary(index, key);
        Ok::<_, ApiError>((convert::key(index, key), primary))
    });
    let (key, primary) = match found {
        Ok((key, Some(primary))) => (key, primary),
        Ok((_, None)) => return Err(ApiError::internal("a key has no primary version")),
        Err(unknown) => {
            let action = Action::DescribeKey;
            return Err(refuse_unknown(
                call,
                action,
                reference,
                RequestAttributes::None,
                unknown,
            ));
        }
    };
    record.resource.clone_from(&key.name);
    let action = Action::DescribeKey;
    let _authorized =
        call.authorize_recorded(record, action, primary.resource(), RequestAttributes::None)?;
    Ok(DescribeKeyResponse {
        key: Some(key),
        applied,
    })
}

pub(crate) async fn list(
    call: &RequestContext,
    request: ListKeysRequest,
) -> Result<ListKeysResponse, ApiError> {
    let labels = convert::parse_labels(&request.labels)?;
    call.wait_applied(request.read.as_ref().map_or(0, |read| read.min_index))
        .await?;
    let record = call.record(Action::ListKeys.name(), "cluster");
    let facts = call.caller.listing_attributes(&request.prefix);
    call.authorize_local_read(record, Action::ListKeys, facts)
        .await?;

    let page = Page::new(request.page_size, request.page_token);
    let applied = convert::applied(call.node.replica.applied_index());
    let keys = call.node.replica.read(|index| {
        let keys = index.keys_by_name(&request.prefix, page.after());
        let named = keys.map(|key| (key.name.as_str(), key));
        page.scan(named, PAGE_SCAN_MAX, |key| {
            has_labels(index, key, &labels).then(|| convert::key(index, key))
        })
    });
    let (keys, next_page_token) = page.finish_scan(keys, |key| &key.name);
    Ok(ListKeysResponse {
        keys,
        next_page_token,
        applied,
    })
}

/// Whether the key has all of these labels.
fn has_labels(index: &Index, key: &KeyRecord, required: &Labels) -> bool {
    if required.is_empty() {
        return true;
    }
    let Some(own) = index.key_labels(&key.key_id) else {
        return false;
    };
    required
        .iter()
        .all(|(key, value)| own.get(key) == Some(value))
}

pub(crate) async fn public_key(
    call: &RequestContext,
    request: GetPublicKeyRequest,
) -> Result<GetPublicKeyResponse, ApiError> {
    call.wait_applied(request.read.as_ref().map_or(0, |read| read.min_index))
        .await?;
    let mut record = call.record(Action::GetPublicKey.name(), "");
    let found = find_public_key(call, &request, &mut record);
    let (answer, _durable) = call.finish(record, found).await?;
    Ok(answer)
}

fn find_public_key(
    call: &RequestContext,
    request: &GetPublicKeyRequest,
    record: &mut AuditRecord,
) -> Result<GetPublicKeyResponse, ApiError> {
    let applied = convert::applied(call.node.replica.applied_index());
    let action = Action::GetPublicKey;
    let reference = request.key.as_ref();
    let found = call.node.replica.read(|index| {
        let key = lookup(index, reference)?;
        let primary = ResolvedKey::of_primary(index, key);
        primary.ok_or_else(|| ApiError::internal("a key has no primary version"))
    });
    let key = found.map_err(|unknown| {
        refuse_unknown(call, action, reference, RequestAttributes::None, unknown)
    })?;
    let key = authorize_found(call, action, key, RequestAttributes::None, record)?.key;
    let version = match request.key_version {
        0 => key.version,
        version => KeyVersion(version),
    };
    record.key_version = Some(version);
    let stored = |index: &Index| index.public_key(&key.key_id, version).map(<[u8]>::to_vec);
    let Some(stored) = call.node.replica.read(stored) else {
        return Err(match key.key_type.algorithm() {
            Some(_) => lost::version(&call.node, key.key_id, version)
                .unwrap_or_else(|| Refusal::VersionNotFound.into()),
            None => CryptoError::KeyUsage {
                usage: key.key_type.usage(),
            }
            .into(),
        });
    };
    Ok(GetPublicKeyResponse {
        public_key_der: stored.into(),
        key_type: convert::key_type(key.key_type).into(),
        key_id: Bytes::copy_from_slice(key.key_id.as_bytes()),
        key_version: version.0,
        applied,
    })
}
