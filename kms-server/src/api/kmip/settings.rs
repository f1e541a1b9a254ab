//! PutKmipClient, RevokeKmipClient and SetKmipQuota.

use common::kmip::check_id;
use common::reason::Reason;
use ward_proto::admin::v1::{
    PutKmipClientRequest, PutKmipClientResponse, RevokeKmipClientRequest, RevokeKmipClientResponse,
    SetKmipQuotaRequest, SetKmipQuotaResponse,
};
use ward_proto::v1::Applied;

use crate::api::error::ApiError;
use crate::api::kmip_client::{invalid, key_hash};
use crate::api::propose::{OnConflict, WriteIntent, execute, propose_for_cluster};
use crate::api::request::{RequestContext, finish_revocation};
use crate::api::{backup_guard, convert};
use crate::audit::AuditRecord;
use crate::policy::{Action, RequestAttributes};
use crate::state::commands::{Command, PutKmipClient, RevokeKmipClient, SetKmipQuota};
use crate::state::{Index, Role, SpkiHash};

pub(crate) async fn put_client(
    call: &RequestContext,
    request: PutKmipClientRequest,
) -> Result<PutKmipClientResponse, ApiError> {
    const VERB: &str = "PutKmipClient";

    let intent = WriteIntent::new(call, VERB, &request, request.write.as_ref())?;
    let checked = check_id(&request.name).and(check_id(&request.scope));
    checked.map_err(invalid)?;
    let put = PutKmipClient {
        spki_sha256: key_hash(&request.key_sha256)?,
        name: request.name,
        scope: request.scope,
    };

    let mut record = call.record(VERB, &format!("kmip/{}", put.scope));
    record.order = Some(format!(
        "client={} key={}",
        put.name,
        hex::encode(put.spki_sha256)
    ));
    let command = || {
        call.node.replica.read(|index| put.check(index))?;
        if !request.accept_revoked {
            call.node
                .replica
                .read(|index| check_never_revoked(index, &put.spki_sha256))?;
        }
        Ok(Command::PutKmipClient(put.clone()))
    };
    let applied = configure(call, &intent, record, command).await?;
    Ok(PutKmipClientResponse { applied })
}

/// A thief may have it.
fn check_never_revoked(index: &Index, key: &SpkiHash) -> Result<(), ApiError> {
    let mut keys = index.kmip_clients().flat_map(|(_, client)| &client.keys);
    let was_revoked = keys.any(|it| it.spki_sha256 == *key && it.is_revoked);
    if !was_revoked || index.kmip_client_of(key).is_ok() {
        return Ok(());
    }

    let message = "this key was revoked. Give the client a new one, with --out in another folder; \
                   or, if nobody else can have this one, add --accept-revoked";
    Err(ApiError::new(Reason::Conflict, message))
}

pub(crate) async fn revoke_client(
    call: &RequestContext,
    request: RevokeKmipClientRequest,
) -> Result<RevokeKmipClientResponse, ApiError> {
    let action = Action::RevokeKmipClient;
    let intent = WriteIntent::new(call, action.name(), &request, request.write.as_ref())?;
    check_id(&request.name).map_err(invalid)?;
    let key = &request.key_sha256;
    let spki_sha256 = (!key.is_empty()).then(|| key_hash(key)).transpose()?;

    let name = request.name;
    let mut record = call.record(action.name(), "kmip");
    let keys = spki_sha256.map_or_else(|| "all".to_owned(), hex::encode);
    record.order = Some(format!("client={name} key={keys}"));

    let command = Command::RevokeKmipClient(RevokeKmipClient { name, spki_sha256 });
    let intent = intent.also_unaudited();
    let made = propose_for_cluster(call, &intent, action, &mut record, Ok(command)).await;
    let made = finish_revocation(&call.node, record, made).await?;

    backup_guard::try_saving(&call.node).await;
    let applied = convert::applied(made.index);
    Ok(RevokeKmipClientResponse { applied })
}

pub(crate) async fn set_quota(
    call: &RequestContext,
    request: SetKmipQuotaRequest,
) -> Result<SetKmipQuotaResponse, ApiError> {
    const VERB: &str = "SetKmipQuota";

    let intent = WriteIntent::new(call, VERB, &request, request.write.as_ref())?;
    check_id(&request.scope).map_err(invalid)?;
    let set = SetKmipQuota {
        scope: request.scope,
        quota: request.objects,
    };

    let mut record = call.record(VERB, &format!("kmip/{}", set.scope));
    record.order = Some(format!("objects={}", set.quota));
    let command = || {
        call.node.replica.read(|index| set.updated(index))?;
        Ok(Command::SetKmipQuota(set.clone()))
    };
    let applied = configure(call, &intent, record, command).await?;
    Ok(SetKmipQuotaResponse { applied })
}

/// Executes a command under ConfigureKmip. It takes two operators if inviting an application does,
/// since the rules that `ward harden` has stored name only that.
pub(super) async fn configure(
    call: &RequestContext,
    intent: &WriteIntent,
    record: AuditRecord,
    command: impl Fn() -> Result<Command, ApiError> + Sync,
) -> Result<Option<Applied>, ApiError> {
    let decide = |_barrier: &_| {
        let authorized = call.authorize_on_cluster(Action::ConfigureKmip)?;
        let role = Role::App.as_str();
        call.check_approved_like(Action::CreateJoinToken, RequestAttributes::Invite { role })?;
        Ok((authorized, command()?))
    };
    let made = execute(call, intent, OnConflict::Retry, record, decide).await?;

    backup_guard::try_saving(&call.node).await;
    Ok(convert::applied(made.index))
}
