//! Verbs that use keys. Each passes a read barrier, the policies, the quota and the engine; then
//! its audit record becomes durable, and its response leaves after a last check. Only
//! GenerateDataKey may write its record earlier (`early_record`).
//!
//! Here are Encrypt, Decrypt and ReEncrypt, and below them what all of these verbs share.

pub(crate) mod archive_listing;
mod archive_read;
pub(crate) mod batch;
pub(crate) mod data_keys;
mod early_record;
pub(crate) mod read_kmip;
pub(crate) mod read_secret;
pub(crate) mod signatures;

use std::time::Duration;

use bytes::Bytes;
use common::reason::Reason;
use envelope::blob::BlobHeader;
use envelope::context::EncryptionContext;
use envelope::id::KeyVersion;
use ward_proto::v1::{
    DecryptRequest, DecryptResponse, EncryptRequest, EncryptResponse, KeyRef, ReEncryptRequest,
    ReEncryptResponse, key_ref,
};

use crate::api::backup_guard;
use crate::api::convert;
use crate::api::error::ApiError;
use crate::api::key_lookup::{self, AuthorizedKey, ResolvedKey, VersionLookup, refuse_unknown};
use crate::api::lost;
use crate::api::request::{RequestContext, write_record};
use crate::audit::{AuditRecord, ContextDigest};
use crate::crypto::{Destination, Source};
use crate::policy::{Action, Authorized, RequestAttributes};
use crate::quota::{Cost, Exceeded};
use crate::raft::ReadBarrier;
use crate::state::{KeyUsage, QuotaClass, QuotaLimit, Refusal};

pub(crate) async fn encrypt(
    call: &RequestContext,
    request: EncryptRequest,
) -> Result<PendingResponse<EncryptResponse>, ApiError> {
    let context = convert::context(request.context)?;
    let record = begin_record(call, Action::Encrypt, &context);
    let sealed = call.audited(record, |barrier, record| {
        let key = request.key.as_ref();
        let attributes = one_item_attributes(&context);
        let used = use_key(call, barrier, Action::Encrypt, key, attributes, record)?;
        let usable = used.key.usable_for_encryption(KeyUsage::EncryptDecrypt)?;
        let crypto = &call.node.crypto;
        let blob = crypto.encrypt(&used.authorized, &usable, &context, &request.plaintext)?;
        Ok((blob, used))
    });
    let ((blob, used), _durable) = sealed.await?;
    let response = EncryptResponse {
        blob: blob.into(),
        key_id: Bytes::copy_from_slice(used.key.key_id.as_bytes()),
        key_version: used.key.version.0,
        applied: convert::applied(call.node.replica.applied_index()),
    };
    Ok(PendingResponse::new(response, [used]))
}

/// Serves Decrypt: returns the plaintext of a ciphertext (a "blob") that Encrypt has made.
///
/// The blob's header names the key and its version. The request must repeat the encryption context,
/// the name-value pairs that were given to Encrypt. The response is held back until
/// [`PendingResponse::release`] has checked that no permission was revoked in the meantime.
///
/// # Errors
/// Among others: DENIED if the policies refuse the caller, OPEN_FAILED for a damaged blob or
/// another context, and AUDIT_UNAVAILABLE if the use cannot be recorded.
pub(crate) async fn decrypt(
    call: &RequestContext,
    request: DecryptRequest,
) -> Result<PendingResponse<DecryptResponse>, ApiError> {
    let context = convert::context(request.context)?;
    let record = begin_record(call, Action::Decrypt, &context);

    // `audited` waits until this node is up to date, runs the closure, and writes the audit record
    // of its success or failure.
    let decryption = call.audited(record, |barrier, record| {
        let blob = &request.blob;
        let attributes = one_item_attributes(&context);
        let used = use_key_of_blob(call, barrier, Action::Decrypt, blob, attributes, record)?;
        let usable = used.key.usable(KeyUsage::EncryptDecrypt)?;

        let crypto = &call.node.crypto;
        let plaintext = crypto.decrypt(&used.authorized, &usable, &context, blob)?;
        Ok((plaintext, used))
    });
    let ((plaintext, used), durable_record) = decryption.await?;

    // The plaintext can be read only with the proof that the audit record is on disk.
    let response = DecryptResponse {
        plaintext: Bytes::copy_from_slice(plaintext.release(&durable_record).expose()),
        key_id: Bytes::copy_from_slice(used.key.key_id.as_bytes()),
        key_version: used.key.version.0,
        applied: convert::applied(call.node.replica.applied_index()),
    };
    Ok(PendingResponse::new(response, [used]))
}

/// The audit records of ReEncrypt: of what was opened, and of what was sealed.
struct Records {
    from: AuditRecord,
    to: AuditRecord,
}

/// Serves ReEncrypt. It leaves a record for each key: they are two uses with a permission each.
pub(crate) async fn re_encrypt(
    call: &RequestContext,
    request: ReEncryptRequest,
) -> Result<PendingResponse<ReEncryptResponse>, ApiError> {
    let contexts = (
        convert::context(request.source_context)?,
        convert::context(request.context)?,
    );
    let mut records = Records {
        from: begin_record(call, Action::ReEncryptFrom, &contexts.0),
        to: begin_record(call, Action::ReEncryptTo, &contexts.1),
    };
    let moved = move_blob(call, &request.blob, request.key, &contexts, &mut records).await;
    let Records { from, to } = records;
    // Where the source was refused, the destination was not looked up.
    let reached = !to.resource.is_empty() || to.key_id.is_some();
    let ((blob, from, to), _durable) = if reached {
        let noted = write_record(&call.node, from, moved.as_ref().err()).await;
        let settled = call.finish(to, moved).await?;
        noted?;
        settled
    } else {
        call.finish(from, moved).await?
    };
    let response = ReEncryptResponse {
        blob: blob.into(),
        key_id: Bytes::copy_from_slice(to.key.key_id.as_bytes()),
        key_version: to.key.version.0,
        applied: convert::applied(call.node.replica.applied_index()),
    };
    Ok(PendingResponse::new(response, [from, to]))
}

/// Decrypts the ciphertext `blob` and encrypts its plaintext again, under the primary (current)
/// version of the key `destination`. If `destination` is `None`, the blob's own key is used.
///
/// The plaintext never leaves this node. Returns the new ciphertext, the source key and the
/// destination key. The two audit records are filled in here, and written by the calling function.
///
/// # Errors
/// Fails if the client may not use one of the keys, or the blob does not decrypt. UNAVAILABLE if
/// backups are required and no backup contains the destination's version yet.
async fn move_blob(
    call: &RequestContext,
    blob: &[u8],
    destination: Option<KeyRef>,
    (source_context, context): &(EncryptionContext, EncryptionContext),
    records: &mut Records,
) -> Result<(Vec<u8>, AuthorizedKey, AuthorizedKey), ApiError> {
    // Wait until this node knows every revocation that the cluster has confirmed.
    let barrier = call.barrier().await?;

    let attributes = one_item_attributes(source_context);
    let action = Action::ReEncryptFrom;
    let from = use_key_of_blob(call, &barrier, action, blob, attributes, &mut records.from)?;

    // This counts as reading a device's archive without a stated reason. Otherwise a client could
    // evade the policies for archives by first moving the archive's data key to another key.
    archive_read::authorize(call, &from, None)?;

    let destination = destination.unwrap_or_else(|| own_key(&from));
    let to = use_key(
        call,
        &barrier,
        Action::ReEncryptTo,
        Some(&destination),
        one_item_attributes(context),
        &mut records.to,
    )?;

    let source = Source {
        authorized: &from.authorized,
        key: from.key.usable(KeyUsage::EncryptDecrypt)?,
        context: source_context,
        blob,
    };
    let target = Destination {
        authorized: &to.authorized,
        key: to.key.usable_for_encryption(KeyUsage::EncryptDecrypt)?,
        context,
    };
    let new_blob = call.node.crypto.re_encrypt(&source, &target)?;

    // After a restore, data under a version that no backup contains would be lost. This check comes
    // last, so that a client is told to try again only if its request is otherwise valid.
    let is_same_version = from.key.key_id == to.key.key_id && from.key.version == to.key.version;
    if !is_same_version {
        backup_guard::admit_rewrap(&call.node, &to.key).await?;
    }

    Ok((new_blob, from, to))
}

fn own_key(from: &AuthorizedKey) -> KeyRef {
    let id = Bytes::copy_from_slice(from.key.key_id.as_bytes());
    KeyRef {
        by: Some(key_ref::By::KeyId(id)),
    }
}

/// Finds the key of a reference, checks that the caller may use it, and counts the use. `record`
/// names the key first, so that the record of a refusal does too.
///
/// # Errors
/// DENIED comes before KEY_NOT_FOUND, so that other callers do not learn whether a name exists.
fn use_key(
    call: &RequestContext,
    barrier: &ReadBarrier,
    action: Action,
    reference: Option<&KeyRef>,
    attributes: RequestAttributes<'_>,
    record: &mut AuditRecord,
) -> Result<AuthorizedKey, ApiError> {
    use_key_version(call, barrier, action, (reference, 0), attributes, record)
}

/// As [`use_key`], for one version of the key; 0 means the primary.
///
/// # Errors
/// As [`use_key`]; callers that may use the key also get KEY_NOT_FOUND for an unknown version.
fn use_key_version(
    call: &RequestContext,
    barrier: &ReadBarrier,
    action: Action,
    (reference, version): (Option<&KeyRef>, u32),
    attributes: RequestAttributes<'_>,
    record: &mut AuditRecord,
) -> Result<AuthorizedKey, ApiError> {
    key_lookup::record_reference(record, reference);
    record.key_version = (version != 0).then_some(KeyVersion(version));
    let found = call
        .node
        .replica
        .read(|index| ResolvedKey::by_version(index, barrier, reference, version));
    match found {
        Ok(lookup) => {
            let missing = || Refusal::VersionNotFound.into();
            authorize(call, action, lookup, attributes, record, missing)
        }
        Err(unknown) => Err(refuse_unknown(call, action, reference, attributes, unknown)),
    }
}

/// As [`use_key`], for the key and the version that a blob names.
///
/// # Errors
/// DENIED; OPEN_FAILED when there is no such key or version, as for any blob that does not open;
/// KEY_NOT_FOUND where a restore explains that.
fn use_key_of_blob(
    call: &RequestContext,
    barrier: &ReadBarrier,
    action: Action,
    blob: &[u8],
    attributes: RequestAttributes<'_>,
    record: &mut AuditRecord,
) -> Result<AuthorizedKey, ApiError> {
    let header = BlobHeader::parse(blob).map_err(|_| open_failed())?;
    let key_id = header.key_id;
    let version = header.key_version;
    (record.key_id, record.key_version) = (Some(key_id), Some(version));
    let found = call
        .node
        .replica
        .read(|index| ResolvedKey::by_blob(index, barrier, key_id, version));
    let lookup = found.ok_or_else(|| lost::key(&call.node).unwrap_or_else(open_failed))?;
    authorize(call, action, lookup, attributes, record, open_failed)
}

/// Checks that the client may use the key in `lookup` for `action`, and counts the use against the
/// client's quota. The key is noted in the audit record.
///
/// # Errors
/// In this order: the policies deny the use; the quota is used up; the key lacks the requested
/// version. `missing` makes that last error, unless a restore from a backup explains the loss.
fn authorize(
    call: &RequestContext,
    action: Action,
    lookup: VersionLookup,
    attributes: RequestAttributes<'_>,
    record: &mut AuditRecord,
    missing: fn() -> ApiError,
) -> Result<AuthorizedKey, ApiError> {
    // The error for a missing version is held back: a client without permission must not learn
    // which versions the key has.
    let (key, version_error) = match lookup {
        VersionLookup::Found(key) => {
            record.key_version = Some(key.version);
            (key, None)
        }
        VersionLookup::Missing(key, version) => {
            let lost_in_restore = lost::version(&call.node, key.key_id, version);
            (key, Some(lost_in_restore.unwrap_or_else(missing)))
        }
    };

    let permitted = key_lookup::authorize_found(call, action, key, attributes, record)?;
    charge_quota(call, action, attributes)?;

    match version_error {
        None => Ok(permitted),
        Some(error) => Err(error),
    }
}

/// Begins the audit record of a use under `context`.
fn begin_record(call: &RequestContext, action: Action, context: &EncryptionContext) -> AuditRecord {
    let mut record = call.record(action.name(), "");
    record.context = Some(ContextDigest::of(context));
    record
}

/// The same refusal for everything that does not open.
fn open_failed() -> ApiError {
    ApiError::new(Reason::OpenFailed, envelope::OpenFailed.to_string())
}

/// What policies see of a use of one item.
fn one_item_attributes(encryption: &EncryptionContext) -> RequestAttributes<'_> {
    RequestAttributes::Use {
        encryption,
        count: 1,
    }
}

/// A response that leaves only if everything that permitted it still holds after its audit record
/// is durable.
#[must_use = "release it"]
pub(crate) struct PendingResponse<T> {
    response: T,
    grants: Vec<ResponseGrant>,
}

enum ResponseGrant {
    Key(AuthorizedKey),
    Policies(Authorized),
}

impl<T> PendingResponse<T> {
    /// Holds back a response that these grants permitted.
    fn new<G: Into<ResponseGrant>>(response: T, grants: impl IntoIterator<Item = G>) -> Self {
        let grants = grants.into_iter().map(Into::into).collect();
        Self { response, grants }
    }

    /// Converts the response, which is still held back.
    fn map<U>(self, make: impl FnOnce(T) -> U) -> PendingResponse<U> {
        PendingResponse {
            response: make(self.response),
            grants: self.grants,
        }
    }

    /// Returns the response for sending, if the permissions under which it was made still hold.
    ///
    /// Writing the audit record takes time. If an operator disables the key during that write, for
    /// example, the plaintext has already been computed, but must not leave the node.
    ///
    /// # Errors
    /// Fails, and drops the response, if in the meantime the client's identity has ended, an
    /// operator has sealed (locked) the cluster, the policies have changed, or a key that was used
    /// has changed.
    pub(crate) fn release(self, call: &RequestContext) -> Result<T, ApiError> {
        call.check_caller()?;
        call.node.check_manual_seal()?;

        // Policies are not evaluated again: after any change of them, the client repeats its
        // request.
        for grant in &self.grants {
            match grant {
                ResponseGrant::Key(used) => {
                    call.check_policies(&used.authorized)?;
                    let replica = &call.node.replica;
                    replica.read(|index| used.key.recheck(index))?;
                }
                ResponseGrant::Policies(authorized) => call.check_policies(authorized)?,
            }
        }

        Ok(self.response)
    }
}

impl From<AuthorizedKey> for ResponseGrant {
    fn from(used: AuthorizedKey) -> Self {
        Self::Key(used)
    }
}

impl From<Authorized> for ResponseGrant {
    fn from(authorized: Authorized) -> Self {
        Self::Policies(authorized)
    }
}

/// Counts the use against the caller's quota: after authorization, so that a denied use costs
/// nothing, and before the key is used, so that a blob that does not open costs as much as one that
/// does.
///
/// # Errors
/// QUOTA, with when to try again.
pub(in crate::api) fn charge_quota(
    call: &RequestContext,
    action: Action,
    attributes: RequestAttributes<'_>,
) -> Result<(), ApiError> {
    let role = call.caller.role;
    let id = call.caller.id.id();
    if !role.has_quotas() {
        return Ok(());
    }
    let replica = &call.node.replica;
    let Some(quota) = replica.read(|index| index.quota_of(role, id).cloned()) else {
        return Ok(());
    };
    let cost = Cost::new(action, attributes.count());
    let nodes = replica.members_count();
    let now = sys::clock::boottime();
    let charged = call
        .node
        .quotas
        .charge((role, id), &quota, cost, nodes, now);
    charged.map_err(|exceeded| {
        let class = match &exceeded {
            Exceeded::Used { limit, .. } | Exceeded::TooMany { limit, .. } => limit.class,
            Exceeded::TooManyIdentities => QuotaClass::Uses,
        };
        let labels = [("role", role.as_str()), ("class", class.name())];
        metrics::counter!("ward_quota_refused_total", &labels).increment(1);
        quota_refusal(&exceeded)
    })
}

fn quota_refusal(exceeded: &Exceeded) -> ApiError {
    match exceeded {
        Exceeded::Used { limit, wait } => {
            let seconds = wait.as_millis().div_ceil(1_000).max(1);
            let message = format!(
                "this identity has used up its quota at this node, {}; try again in {seconds} s, \
                 or ask an operator for more",
                describe_limit(limit)
            );
            ApiError {
                retry_after: Some((*wait).max(Duration::from_millis(1))),
                ..ApiError::new(Reason::Quota, message)
            }
        }
        Exceeded::TooMany { limit, share } => {
            let message = format!(
                "that is more at once than this identity's quota allows, {}, of which this node \
                 serves {share}; ask for fewer, or ask an operator for more",
                describe_limit(limit)
            );
            ApiError::new(Reason::Quota, message)
        }
        Exceeded::TooManyIdentities => {
            let message = "this node has reached its limit of identities with quotas; use \
                           another node";
            ApiError::new(Reason::Overloaded, message)
        }
    }
}

fn describe_limit(limit: &QuotaLimit) -> String {
    format!(
        "{} {} in {} s by the whole cluster",
        limit.amount,
        limit.class.name(),
        limit.window_s
    )
}
