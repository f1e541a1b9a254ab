//! Verbs for data keys, which encrypt where the data is, and for random bytes.

use std::pin::pin;

use bytes::Bytes;
use common::reason::Reason;
use envelope::blob::BlobHeader;
use envelope::context::EncryptionContext;
use envelope::limits::{CONTEXT_BYTES_MAX, CONTEXT_PAIRS_MAX};
use ward_proto::v1::{
    self as proto, GenerateDataKeyRequest, GenerateDataKeyResponse,
    GenerateDataKeyWithoutPlaintextRequest, GenerateDataKeyWithoutPlaintextResponse,
    GenerateRandomRequest, GenerateRandomResponse, KeyRef, RewrapDataKeysRequest,
    RewrapDataKeysResponse, RewrapItem, RewrapResult, UnwrapDataKeyRequest, UnwrapDataKeyResponse,
};

use super::{
    PendingResponse, archive_read, begin_record, early_record, one_item_attributes, open_failed,
    use_key, use_key_of_blob,
};
use crate::api::error::ApiError;
use crate::api::key_lookup::{self, AuthorizedKey, ResolvedKey, VersionLookup};
use crate::api::request::RequestContext;
use crate::api::{backup_guard, convert, lost};
use crate::audit::AuditRecord;
use crate::crypto::{
    DATA_KEYS_MAX, DataKey, DataKeyKind, UnauditedSecret, Wrapped, WrappedDataKey, refuse_reserved,
};
use crate::limits::RESPONSE_BYTES_MAX;
use crate::policy::{Action, RequestAttributes, Resource};
use crate::raft::ReadBarrier;
use crate::state::KeyUsage;

/// The checked fields of both requests that make data keys.
struct DataKeyOrder {
    kind: DataKeyKind,
    count: u32,
    context: EncryptionContext,
}

impl DataKeyOrder {
    /// Checks a request's fields.
    ///
    /// # Errors
    /// INVALID_ARGUMENT, also when the response would be larger than clients accept: each data key
    /// comes with its whole context.
    fn new(kind: &str, count: u32, pairs: Vec<proto::ContextPair>) -> Result<Self, ApiError> {
        let context = convert::context(pairs)?;
        let count = count.max(1);
        let answer_bytes = (count as usize).saturating_mul(context.encode().len() + KEY_BYTES);
        if answer_bytes > RESPONSE_BYTES_MAX {
            return Err(ApiError::invalid(
                "the answer would be too large; ask for fewer data keys",
            ));
        }
        Ok(Self {
            kind: DataKeyKind::parse(kind)?,
            count,
            context,
        })
    }

    /// Whether the crypto engine surely accepts it: its context has space for Ward's own pairs.
    fn is_certain_to_be_accepted(&self) -> bool {
        let has_space = self.context.len() <= CONTEXT_PAIRS_MAX / 2
            && self.context.encode().len() <= CONTEXT_BYTES_MAX / 2;
        has_space && self.count <= DATA_KEYS_MAX && refuse_reserved(&self.context).is_ok()
    }

    /// What policies see of the request.
    fn attributes(&self) -> RequestAttributes<'_> {
        RequestAttributes::Use {
            encryption: &self.context,
            count: self.count,
        }
    }
}

pub(crate) async fn generate_data_key(
    call: &RequestContext,
    request: GenerateDataKeyRequest,
) -> Result<PendingResponse<GenerateDataKeyResponse>, ApiError> {
    let order = DataKeyOrder::new(&request.kind, request.count, request.context)?;
    let mut record = begin_record(call, Action::GenerateDataKey, &order.context);
    record.count = order.count;
    let key = request.key.as_ref();
    let expected = if early_record::is_worthwhile(call) && order.is_certain_to_be_accepted() {
        early_record::expect(call, key, order.attributes(), &record)
    } else {
        None
    };
    let decided = pin!(async {
        let made = make(call, key, &order, &mut record).await;
        (record, made)
    });
    let ((data_keys, used), durable) = early_record::finish(call, expected, decided).await?;
    let response = GenerateDataKeyResponse {
        data_keys: data_keys
            .release(&durable)
            .into_iter()
            .map(answer)
            .collect(),
        key_id: Bytes::copy_from_slice(used.key.key_id.as_bytes()),
        key_version: used.key.version.0,
        limits: convert::cache_limits(),
        applied: convert::applied(call.node.replica.applied_index()),
    };
    Ok(PendingResponse::new(response, [used]))
}

async fn make(
    call: &RequestContext,
    key: Option<&KeyRef>,
    order: &DataKeyOrder,
    record: &mut AuditRecord,
) -> Result<(UnauditedSecret<Vec<DataKey>>, AuthorizedKey), ApiError> {
    let barrier = call.barrier().await?;
    let used = use_key(
        call,
        &barrier,
        Action::GenerateDataKey,
        key,
        order.attributes(),
        record,
    )?;
    let made = call.node.crypto.generate_data_keys(
        &used.authorized,
        &used.key.usable_for_encryption(KeyUsage::EncryptDecrypt)?,
        order.kind,
        &order.context,
        order.count,
    )?;
    Ok((made, used))
}

fn answer(key: DataKey) -> proto::DataKey {
    proto::DataKey {
        data_key_id: Bytes::copy_from_slice(key.id.as_bytes()),
        plaintext: Bytes::copy_from_slice(key.plaintext.expose()),
        wrapped: key.wrapped.into(),
        context: convert::context_pairs(&key.context),
    }
}

/// The size of a data key beside the caller's context: id, plaintext, blob, Ward's own pairs.
const KEY_BYTES: usize = 512;

pub(crate) async fn generate_wrapped(
    call: &RequestContext,
    request: GenerateDataKeyWithoutPlaintextRequest,
) -> Result<PendingResponse<GenerateDataKeyWithoutPlaintextResponse>, ApiError> {
    let order = DataKeyOrder::new(&request.kind, request.count, request.context)?;
    let action = Action::GenerateDataKeyWithoutPlaintext;
    let mut record = begin_record(call, action, &order.context);
    record.count = order.count;
    let made = call.audited(record, |barrier, record| {
        let key = request.key.as_ref();
        let used = use_key(call, barrier, action, key, order.attributes(), record)?;
        let made = call.node.crypto.generate_wrapped_data_keys(
            &used.authorized,
            &used.key.usable_for_encryption(KeyUsage::EncryptDecrypt)?,
            order.kind,
            &order.context,
            order.count,
        )?;
        Ok((made, used))
    });
    let ((data_keys, used), _durable) = made.await?;
    let response = GenerateDataKeyWithoutPlaintextResponse {
        data_keys: data_keys.into_iter().map(wrapped_answer).collect(),
        key_id: Bytes::copy_from_slice(used.key.key_id.as_bytes()),
        key_version: used.key.version.0,
        applied: convert::applied(call.node.replica.applied_index()),
    };
    Ok(PendingResponse::new(response, [used]))
}

fn wrapped_answer(key: WrappedDataKey) -> proto::WrappedDataKey {
    proto::WrappedDataKey {
        data_key_id: Bytes::copy_from_slice(key.id.as_bytes()),
        wrapped: key.wrapped.into(),
        context: convert::context_pairs(&key.context),
    }
}

/// Serves UnwrapDataKey: decrypts a data key, with which the client then decrypts its own data.
///
/// Clients store each data key "wrapped", that is, encrypted under a key of the cluster. The
/// response is held back until a last check shows that no permission was revoked in the meantime.
///
/// # Errors
/// Among others: DENIED if the policies refuse the use of the key or the reading of the archive,
/// OPEN_FAILED if the data key does not decrypt, and AUDIT_UNAVAILABLE.
pub(crate) async fn unwrap_data_key(
    call: &RequestContext,
    request: UnwrapDataKeyRequest,
) -> Result<PendingResponse<UnwrapDataKeyResponse>, ApiError> {
    let context = convert::context(request.context)?;
    let mut record = begin_record(call, Action::UnwrapDataKey, &context);

    // A reader of a device's archive states a purpose and a reason, for policies and auditors.
    if let Some(declaration) = request.archive_read {
        record.read = Some(Box::new(archive_read::parse(*declaration)?));
    }

    // `audited` waits until this node is up to date, runs the closure, and writes the audit record
    // of its success or failure.
    let unwrapping = call.audited(record, |barrier, record| {
        let action = Action::UnwrapDataKey;
        let wrapped = &request.wrapped;
        let attributes = one_item_attributes(&context);
        let used = use_key_of_blob(call, barrier, action, wrapped, attributes, record)?;
        archive_read::authorize(call, &used, record.read.as_deref())?;

        let usable = used.key.usable(KeyUsage::EncryptDecrypt)?;
        let crypto = &call.node.crypto;
        let data_key = crypto.unwrap_data_key(&used.authorized, &usable, &context, wrapped)?;
        Ok((data_key, used))
    });
    let ((data_key, used), durable_record) = unwrapping.await?;

    // The data key can be read only with the proof that the audit record is on disk.
    let data_key = data_key.release(&durable_record);
    let response = UnwrapDataKeyResponse {
        plaintext: Bytes::copy_from_slice(data_key.plaintext.expose()),
        data_key_id: Bytes::copy_from_slice(data_key.id.as_bytes()),
        key_id: Bytes::copy_from_slice(used.key.key_id.as_bytes()),
        key_version: used.key.version.0,
        limits: convert::cache_limits(),
        applied: convert::applied(call.node.replica.applied_index()),
    };
    Ok(PendingResponse::new(response, [used]))
}

pub(crate) async fn rewrap(
    call: &RequestContext,
    request: RewrapDataKeysRequest,
) -> Result<PendingResponse<RewrapDataKeysResponse>, ApiError> {
    if !(1..=ITEMS_MAX).contains(&request.items.len()) {
        let message = "1 to 256 data keys are moved at once; send several requests";
        return Err(ApiError::invalid(message));
    }
    let mut record = call.record(Action::RewrapDataKeys.name(), "");
    record.count = u32::try_from(request.items.len()).unwrap_or(u32::MAX);
    let moved = call.audited(record, |barrier, record| {
        move_all(call, barrier, &request, record)
    });
    let ((results, used), _durable) = moved.await?;
    let response = RewrapDataKeysResponse {
        results,
        applied: convert::applied(call.node.replica.applied_index()),
    };
    Ok(PendingResponse::new(response, [used]))
}

fn move_all(
    call: &RequestContext,
    barrier: &ReadBarrier,
    request: &RewrapDataKeysRequest,
    record: &mut AuditRecord,
) -> Result<(Vec<RewrapResult>, AuthorizedKey), ApiError> {
    let action = Action::RewrapDataKeys;
    let key = request.key.as_ref();
    let used =
        key_lookup::authorize_key(call, barrier, action, key, RequestAttributes::None, record)?;
    record.key_version = Some(used.key.version);
    // The key of a revoked device can still rewrap: it protects nothing new.
    used.key.usable(KeyUsage::EncryptDecrypt)?;
    backup_guard::check_rewrap(&call.node, &used.key)?;
    let moved = request.items.iter().map(|item| {
        move_one(call, barrier, &used, item).unwrap_or_else(|refused| RewrapResult {
            reason: refused.reason.to_string(),
            message: refused.message,
            ..RewrapResult::default()
        })
    });
    Ok((moved.collect(), used))
}

fn move_one(
    call: &RequestContext,
    barrier: &ReadBarrier,
    used: &AuthorizedKey,
    item: &RewrapItem,
) -> Result<RewrapResult, ApiError> {
    let context = convert::context(item.context.clone())?;
    let AuthorizedKey {
        key: to,
        authorized,
    } = used;
    let from = version_of(call, barrier, to, &item.wrapped)?;
    let from = Wrapped {
        key: from.usable(KeyUsage::EncryptDecrypt)?,
        blob: &item.wrapped,
    };
    let crypto = &call.node.crypto;
    if item.rewrapped.is_empty() {
        let to_use = to.usable(KeyUsage::EncryptDecrypt)?;
        let wrapped = crypto.rewrap(authorized, &from, &to_use, &context)?;
        return Ok(RewrapResult {
            wrapped: wrapped.into(),
            key_version: to.version.0,
            ..RewrapResult::default()
        });
    }
    let moved = version_of(call, barrier, to, &item.rewrapped)?;
    let moved = Wrapped {
        key: moved.usable(KeyUsage::EncryptDecrypt)?,
        blob: &item.rewrapped,
    };
    crypto.check_same_data_key(authorized, &from, &moved, &context)?;
    Ok(RewrapResult {
        key_version: moved.key.version.0,
        ..RewrapResult::default()
    })
}

/// The version that a blob names, if the blob is of the authorized key.
fn version_of(
    call: &RequestContext,
    barrier: &ReadBarrier,
    of: &ResolvedKey,
    blob: &[u8],
) -> Result<ResolvedKey, ApiError> {
    let header = BlobHeader::parse(blob).map_err(|_| open_failed())?;
    if header.key_id != of.key_id {
        let message = "this data key is wrapped under another key; name that one";
        return Err(ApiError::new(Reason::InvalidArgument, message));
    }
    let replica = &call.node.replica;
    let found = replica
        .read(|index| ResolvedKey::by_blob(index, barrier, header.key_id, header.key_version));
    match found {
        Some(VersionLookup::Found(key)) => Ok(key),
        Some(VersionLookup::Missing(key, version)) => {
            Err(lost::version(&call.node, key.key_id, version).unwrap_or_else(open_failed))
        }
        None => Err(open_failed()),
    }
}

/// As many as in a batch.
const ITEMS_MAX: usize = 256;

pub(crate) async fn generate_random(
    call: &RequestContext,
    request: GenerateRandomRequest,
) -> Result<PendingResponse<GenerateRandomResponse>, ApiError> {
    let action = Action::GenerateRandom;
    let record = call.record(action.name(), "cluster");
    let made = call.audited(record, |_barrier, record| {
        let authorized =
            call.authorize_recorded(record, action, Resource::Cluster, RequestAttributes::None)?;
        let random = call
            .node
            .crypto
            .generate_random(&authorized, request.count)?;
        Ok((random, authorized))
    });
    let ((random, authorized), durable) = made.await?;
    let response = GenerateRandomResponse {
        random: Bytes::copy_from_slice(random.release(&durable).expose()),
        applied: convert::applied(call.node.replica.applied_index()),
    };
    Ok(PendingResponse::new(response, [authorized]))
}
