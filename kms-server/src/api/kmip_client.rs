//! What all requests for a KMIP client share: who the client is, the listener's permission, and the
//! audit record.

use std::net::IpAddr;

use common::kmip::{ERASURE_WAIT, ObjectId};
use common::reason::Reason;
use ward_proto::v1::{self, KmipCaller, KmipKind, KmipState};

use crate::api::context::NodeContext;
use crate::api::error::ApiError;
use crate::api::request::RequestContext;
use crate::audit::AuditRecord;
use crate::backup::Rollback;
use crate::policy::{Action, Authorized, RequestAttributes, Resource};
use crate::state::{Index, KmipObject, Refusal, SpkiHash};

/// The client that a listener has named. Nothing of it is checked against the state yet.
pub(crate) struct NamedClient<'a> {
    call: &'a RequestContext,
    pub(crate) key: SpkiHash,
    /// Its address and operation, for audit records.
    details: String,
}

/// A client that the cluster accepts, and that the caller may serve.
pub(crate) struct AdmittedClient {
    pub(crate) scope: String,
    pub(crate) authorized: Authorized,
}

impl<'a> NamedClient<'a> {
    pub(crate) fn new(
        call: &'a RequestContext,
        client: Option<&KmipCaller>,
    ) -> Result<Self, ApiError> {
        let client = client.ok_or_else(|| ApiError::invalid("name the KMIP client"))?;
        let address: Option<IpAddr> = client.address.parse().ok();
        let operation = &client.operation;
        let is_operation = operation.len() <= OPERATION_BYTES_MAX
            && operation.bytes().all(|byte| byte.is_ascii_alphabetic());

        let Some(address) = address.filter(|_| is_operation) else {
            let message = "name the client's IP address, and its operation in letters";
            return Err(ApiError::invalid(message));
        };
        Ok(Self {
            call,
            key: key_hash(&client.key_sha256)?,
            details: format!("from={address} operation={operation}"),
        })
    }

    /// Finds the client, and writes into `record` who it is and which object it names. Call it
    /// behind a read barrier.
    ///
    /// # Errors
    /// DENIED, with a detail if it is the client that is refused.
    pub(crate) fn admit(
        &self,
        record: &mut AuditRecord,
        id: Option<ObjectId>,
    ) -> Result<AdmittedClient, ApiError> {
        let found = self.call.node.replica.read(|index| {
            let (name, client) = index.kmip_client_of(&self.key)?;
            Ok::<_, Refusal>((name.to_owned(), client.scope.clone()))
        });

        let (name, scope) = match found {
            Ok(found) => found,
            Err(refusal) => {
                record.order = Some(format!("key={} {}", hex::encode(self.key), self.details));
                // Only a listener learns which keys are pinned.
                let _authorized = authorize_listener(self.call, record, "")?;
                return Err(refusal.into());
            }
        };

        record.order = Some(format!("client={name} {}", self.details));
        record.resource = match id {
            Some(id) => format!("kmip/{scope}/{id}"),
            None => format!("kmip/{scope}"),
        };
        Ok(AdmittedClient {
            authorized: authorize_listener(self.call, record, &scope)?,
            scope,
        })
    }

    /// Checks that the client was not revoked while the audit record was written.
    pub(crate) fn check_again(&self) -> Result<(), ApiError> {
        let replica = &self.call.node.replica;
        Ok(replica.read(|index| index.kmip_client_of(&self.key).map(drop))?)
    }
}

/// The empty scope stands for what concerns no client.
pub(crate) fn authorize_listener(
    call: &RequestContext,
    record: &mut AuditRecord,
    scope: &str,
) -> Result<Authorized, ApiError> {
    let facts = RequestAttributes::Kmip { scope };
    call.authorize_recorded(record, Action::ServeKmip, Resource::Cluster, facts)
}

pub(crate) fn key_hash(bytes: &[u8]) -> Result<SpkiHash, ApiError> {
    let hash = bytes.try_into();
    hash.map_err(|_| ApiError::invalid("the fingerprint of a key has 32 bytes"))
}

/// Whether clients can find it: a backup has had it, and it is not destroyed.
pub(crate) fn is_visible(object: &KmipObject, ever_saved_changes: u64) -> bool {
    object.change <= ever_saved_changes && !object.is_destroyed()
}

/// Checks that an object which the state lacks cannot be among lost changes. A client that is told
/// of no key may make a new one, and format its disks.
///
/// # Errors
/// UNAVAILABLE.
pub(crate) fn check_absence(node: &NodeContext) -> Result<(), ApiError> {
    let Some(rollback @ Rollback::Found) = node.backups.rollback() else {
        return Ok(());
    };
    let message = format!("it is unknown whether the object exists, since {rollback}");
    Err(ApiError::new(Reason::Unavailable, message))
}

pub(crate) fn object_message(
    index: &Index,
    scope: &str,
    (id, object): (ObjectId, &KmipObject),
    now_ms: u64,
) -> v1::KmipObject {
    let destruction = object.destruction.as_ref();
    let wait_ms = u64::try_from(ERASURE_WAIT.as_millis()).unwrap_or(u64::MAX);

    v1::KmipObject {
        id: id.to_string(),
        kind: KmipKind::from(object.kind).into(),
        revision: object.revision,
        content: Some((&object.content).into()),
        state: KmipState::from(object.content.state_at(now_ms)).into(),
        created_ms: object.created_ms,
        created_by: object.created_by.clone(),
        last_use_ms: index.kmip_last_use_ms(scope, id).unwrap_or_default(),
        unsaved: object.change > index.ever_saved_changes(),
        destroyed_ms: destruction.map_or(0, |it| it.destroyed_ms),
        destroyed_by: destruction.map(|it| it.by.clone()).unwrap_or_default(),
        erasable_ms: destruction.map_or(0, |it| it.waits_since_ms.saturating_add(wait_ms)),
    }
}

pub(crate) fn invalid(error: common::error::Error) -> ApiError {
    ApiError::invalid(error.message())
}

const OPERATION_BYTES_MAX: usize = 32;
