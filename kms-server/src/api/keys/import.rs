//! GetImportParameters and ImportKey: key material is encrypted at its source, and decrypted here
//! once.

use bytes::Bytes;
use envelope::id::KeyId;
use ward_proto::admin::v1::{
    GetImportParametersRequest, GetImportParametersResponse, ImportKeyRequest, ImportKeyResponse,
};

use super::create::check_name;
use super::current;
use crate::api::convert;
use crate::api::error::ApiError;
use crate::api::propose::{OnConflict, WriteIntent, key_of, propose, propose_recorded};
use crate::api::request::RequestContext;
use crate::audit::AuditRecord;
use crate::crypto::CryptoError;
use crate::policy::{Action, Authorized, RequestAttributes, Resource};
use crate::raft::{Applied, ReadBarrier};
use crate::state::commands::{Command, CreateImport, CreateKey, CreateTypedKey, ImportKey};
use crate::state::{IMPORT_TTL_MAX_MS, ImportId, ImportRecord, Labels, Outcome, Refusal};

pub(crate) async fn parameters(
    call: &RequestContext,
    request: GetImportParametersRequest,
) -> Result<GetImportParametersResponse, ApiError> {
    let action = Action::GetImportParameters;
    let name = &*request.name;
    check_name(name)?;
    let key_type = convert::parse_key_type(request.key_type)?;
    let ttl_ms = match request.ttl_ms {
        0 => TTL_DEFAULT_MS,
        ttl_ms if ttl_ms <= IMPORT_TTL_MAX_MS => ttl_ms,
        _longer => {
            return Err(ApiError::invalid(
                "import parameters are valid for at most 24 hours",
            ));
        }
    };
    let intent = WriteIntent::new(call, action.name(), &request, request.write.as_ref())?;
    let mut record = call.record(action.name(), name);
    let import_id = new_id()?;
    let resource = Resource::key(name);
    let made = propose(call, &intent, OnConflict::Refuse, &mut record, |_barrier| {
        let authorized = call.authorize(action, resource, RequestAttributes::None)?;
        let made = call
            .node
            .crypto
            .new_import(&import_id, sys::clock::wall_ms())?;
        let command = CreateImport {
            import_id,
            name: name.to_owned(),
            key_type,
            role: call.caller.role,
            id: call.caller.id.id().to_owned(),
            public_key: made.public_key,
            sealed: made.sealed,
            expires_ms: call.now_ms().saturating_add(ttl_ms),
        };
        Ok((authorized, Command::CreateImport(Box::new(command))))
    })
    .await;
    let made = made.and_then(|made| import_parameters(call, &made));
    let (answer, _durable) = call.finish(record, made).await?;
    Ok(answer)
}

pub(crate) async fn import(
    call: &RequestContext,
    request: ImportKeyRequest,
) -> Result<ImportKeyResponse, ApiError> {
    let action = Action::ImportKey;
    let import_id = ImportId::try_from(&*request.import_id)
        .map_err(|_| ApiError::invalid("the id of an import has 16 bytes"))?;
    if request.wrapped.len() > WRAPPED_BYTES_MAX {
        return Err(ApiError::invalid(
            "wrapped material has at most 4 096 bytes; seal the key alone",
        ));
    }
    let intent = WriteIntent::new(call, action.name(), &request, request.write.as_ref())?;
    let mut record = call.record(action.name(), "");
    let key_id = KeyId::random();
    let decide = |barrier: &ReadBarrier, record: &mut AuditRecord| {
        decide(call, barrier, &import_id, &request.wrapped, key_id, record)
    };
    let made = propose_recorded(call, &intent, OnConflict::Refuse, &mut record, decide).await;
    let made = made.and_then(|made| Ok((current(call, key_of(&made.outcome)?)?, made.index)));
    if let Ok((key, _)) = &made {
        // A repetition is not decided again, and so has found no import.
        record.resource.clone_from(&key.name);
    }
    let ((key, index), _durable) = call.finish(record, made).await?;
    Ok(ImportKeyResponse {
        key: Some(key),
        applied: convert::applied(index),
    })
}

/// Opens the material for the import that it belongs to, and seals it as that of a key.
fn decide(
    call: &RequestContext,
    _barrier: &ReadBarrier,
    import_id: &ImportId,
    wrapped: &[u8],
    key_id: KeyId,
    record: &mut AuditRecord,
) -> Result<(Authorized, Command), ApiError> {
    let import = call
        .node
        .replica
        .read(|index| index.import(import_id).cloned());
    // Authorized before the import is checked: other callers do not learn which imports exist.
    let name = import.as_ref().map_or("", |import| &import.name);
    record.resource = name.to_owned();
    let resource = Resource::key(name);
    let authorized = call.authorize(Action::ImportKey, resource, RequestAttributes::None)?;
    let import = import.filter(|import| may_use(call, import));
    let import = import.ok_or(Refusal::ImportInvalid)?;
    let wall_ms = sys::clock::wall_ms();
    let opened = call.node.crypto.import(&import, wrapped, key_id, wall_ms)?;
    let fingerprint = opened.fingerprint;
    if call
        .node
        .replica
        .read(|index| index.is_known_material(&fingerprint))
    {
        return Err(Refusal::MaterialKnown.into());
    }
    let command = ImportKey {
        import_id: *import_id,
        key: CreateTypedKey {
            key: CreateKey {
                key_id,
                name: import.name,
                sealed: opened.version.sealed,
            },
            key_type: import.key_type,
            public_key: opened.version.public_key,
            labels: Labels::new(),
        },
        fingerprint,
    };
    Ok((authorized, Command::ImportKey(Box::new(command))))
}

/// Whether the import is the caller's, and has not expired.
fn may_use(call: &RequestContext, import: &ImportRecord) -> bool {
    let own = (import.role, &*import.id) == (call.caller.role, call.caller.id.id());
    own && call.now_ms() < import.expires_ms
}

/// The parameters that a write made; a repetition gets those of the first attempt.
fn import_parameters(
    call: &RequestContext,
    made: &Applied,
) -> Result<GetImportParametersResponse, ApiError> {
    let Outcome::ImportCreated { import_id } = made.outcome else {
        return Err(ApiError::internal(
            "a write returned the result of another verb",
        ));
    };
    let import = call
        .node
        .replica
        .read(|index| index.import(&import_id).cloned());
    let import = import.ok_or(Refusal::ImportInvalid)?;
    Ok(GetImportParametersResponse {
        import_id: Bytes::copy_from_slice(&import_id),
        cluster_id: Bytes::copy_from_slice(call.node.cluster_id.as_bytes()),
        public_key: Bytes::copy_from_slice(&import.public_key),
        expires_ms: import.expires_ms,
        applied: convert::applied(made.index),
    })
}

fn new_id() -> Result<ImportId, ApiError> {
    use ring::rand::{SecureRandom, SystemRandom};
    let mut id = ImportId::default();
    let made = SystemRandom::new().fill(&mut id);
    made.map_err(|_| CryptoError::NoRandom)?;
    Ok(id)
}

const TTL_DEFAULT_MS: u64 = 60 * 60 * 1_000;
/// A private key in PKCS#8 has some hundred bytes.
const WRAPPED_BYTES_MAX: usize = 4_096;
