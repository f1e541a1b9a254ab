//! CreateKey and CreateTypedKey: a key with its first version, which is sealed before it is
//! proposed.

use envelope::id::{KeyId, KeyVersion};
use ward_proto::admin::v1::{
    CreateKeyRequest, CreateKeyResponse, CreateTypedKeyRequest, CreateTypedKeyResponse,
};
use ward_proto::v1::{self as proto, WriteOptions};

use super::current;
use crate::api::error::ApiError;
use crate::api::propose::{OnConflict, WriteIntent, execute, key_of};
use crate::api::request::RequestContext;
use crate::api::{ApprovableRequest, convert};
use crate::policy::{Action, RequestAttributes, Resource};
use crate::state::commands::{Command, CreateKey, CreateTypedKey};
use crate::state::{ALIAS_PREFIX, KeyType, Labels, is_key_name};

pub(crate) async fn create(
    call: &RequestContext,
    request: CreateKeyRequest,
) -> Result<CreateKeyResponse, ApiError> {
    let (key, index) = make(
        call,
        &request.name,
        &Kind::default(),
        &request,
        request.write.as_ref(),
    )
    .await?;
    Ok(CreateKeyResponse {
        key: Some(key),
        applied: convert::applied(index),
    })
}

pub(crate) async fn create_typed(
    call: &RequestContext,
    request: CreateTypedKeyRequest,
) -> Result<CreateTypedKeyResponse, ApiError> {
    let kind = Kind {
        key_type: convert::parse_key_type(request.key_type)?,
        labels: convert::parse_labels(&request.labels)?,
    };
    let write = request.write.as_ref();
    let (key, index) = make(call, &request.name, &kind, &request, write).await?;
    Ok(CreateTypedKeyResponse {
        key: Some(key),
        applied: convert::applied(index),
    })
}

async fn make<M: ApprovableRequest>(
    call: &RequestContext,
    name: &str,
    kind: &Kind,
    request: &M,
    write: Option<&WriteOptions>,
) -> Result<(proto::Key, u64), ApiError> {
    let action = Action::CreateKey;
    check_name(name)?;
    let intent = WriteIntent::new(call, action.name(), request, write)?;
    let record = call.record(action.name(), name);
    let key_id = KeyId::random();
    let resource = Resource::key(name);
    let made = execute(call, &intent, OnConflict::Refuse, record, |_barrier| {
        let authorized = call.authorize(action, resource, RequestAttributes::None)?;
        Ok((authorized, command(call, kind, key_id, name)?))
    })
    .await?;
    Ok((current(call, key_of(&made.outcome)?)?, made.index))
}

/// Checks the name of a new key.
///
/// # Errors
/// INVALID_ARGUMENT, with the alphabet.
pub(super) fn check_name(name: &str) -> Result<(), ApiError> {
    if name.starts_with(ALIAS_PREFIX) {
        return Err(ApiError::invalid(
            "names that begin with `alias/` are aliases; make the key under another one",
        ));
    }
    if !is_key_name(name) {
        return Err(ApiError::invalid(
            "a key's name has 1 to 128 letters, digits and `/ - . _`",
        ));
    }
    Ok(())
}

/// The attributes of a new key, beside its name.
#[derive(Default)]
struct Kind {
    key_type: KeyType,
    labels: Labels,
}

/// Seals the first version. A key of the common kind gets the older command, which members of every
/// format know.
fn command(
    call: &RequestContext,
    kind: &Kind,
    key_id: KeyId,
    name: &str,
) -> Result<Command, ApiError> {
    let crypto = &call.node.crypto;
    let now_ms = sys::clock::wall_ms();
    let key_type = kind.key_type;
    let made = crypto.new_key_version(key_type, key_id, KeyVersion(1), name, now_ms)?;
    let key = CreateKey {
        key_id,
        name: name.to_owned(),
        sealed: made.sealed,
    };
    if key_type == KeyType::default() && kind.labels.is_empty() {
        return Ok(Command::CreateKey(key));
    }
    Ok(Command::CreateTypedKey(CreateTypedKey {
        key,
        key_type,
        public_key: made.public_key,
        labels: kind.labels.clone(),
    }))
}
