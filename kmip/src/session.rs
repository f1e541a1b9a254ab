//! The calls to the cluster for one client. Each names the client's key, which the node checks.

use std::net::IpAddr;

use common::error::Error;
use common::kmip::ObjectId;
use common::reason::Reason;
use kms_client::Client;
use kms_client::kmip::{
    AdmitKmipClientRequest, ChangeKmipObjectsRequest, CreateKmipObjectRequest,
    DestroyKmipObjectRequest, KmipCaller, KmipChange, KmipKind, LocateKmipObjectsRequest,
    ReadKmipObjectRequest, RecordKmipUseRequest, call,
};
use tokio::time::timeout;

use crate::failure::{Failure, Refusal, ResultReason};
use crate::limits::{CONFLICT_RETRIES_MAX, RECORD_USE_TIMEOUT};
use crate::managed::Managed;
use crate::object::Object;

/// One connection of a client that has proved its key.
pub(crate) struct Session {
    pub(crate) cluster: Client,
    pub(crate) key_sha256: [u8; 32],
    pub(crate) address: IpAddr,
}

/// The calls for one operation, which their audit records name.
pub(crate) struct Calls<'a> {
    cluster: &'a Client,
    caller: KmipCaller,
}

/// An object with its value.
pub(crate) struct Opened {
    pub(crate) object: Object,
    pub(crate) managed: Managed,
    /// Whether a use of it now is worth recording.
    pub(crate) records_use: bool,
}

impl Session {
    pub(crate) fn calls(&self, operation: &str) -> Calls<'_> {
        Calls {
            cluster: &self.cluster,
            caller: KmipCaller {
                key_sha256: self.key_sha256.to_vec().into(),
                address: self.address.to_string(),
                operation: operation.to_owned(),
            },
        }
    }

    pub(crate) fn refusal_of_key(&self) -> Refusal {
        ResultReason::AuthenticationNotSuccessful.because(format!(
            "the key with the fingerprint {} is revoked, or of no client; an operator adds it with \
             `ward kmip client add`",
            hex::encode(self.key_sha256)
        ))
    }
}

impl Calls<'_> {
    pub(crate) async fn admit(&self) -> Result<(), Failure> {
        let client = self.caller();
        call(self.cluster, AdmitKmipClientRequest { client }).await?;
        Ok(())
    }

    pub(crate) async fn read(&self, id: &str) -> Result<Object, Failure> {
        let response = call(self.cluster, self.read_request(id, false)).await?;
        Object::from_message(response.object).map_err(Failure::Outage)
    }

    pub(crate) async fn open(&self, id: &str) -> Result<Opened, Failure> {
        let response = call(self.cluster, self.read_request(id, true)).await?;
        let object = Object::from_message(response.object).map_err(Failure::Outage)?;

        let managed = Managed::from_stored(object.kind, &response.value).ok_or_else(|| {
            let message = "an object's value cannot be read; is this listener older than another?";
            Failure::Outage(Error::new(Reason::VersionNewer, message))
        })?;
        Ok(Opened {
            object,
            managed,
            records_use: response.records_use,
        })
    }

    /// The client gets its key also if this fails, as on a full disk.
    pub(crate) async fn record_use(&self, id: ObjectId) {
        let request = RecordKmipUseRequest {
            client: self.caller(),
            id: id.to_string(),
            write: None,
        };
        let recorded = timeout(RECORD_USE_TIMEOUT, call(self.cluster, request)).await;
        if !matches!(recorded, Ok(Ok(_))) {
            tracing::debug!(%id, "the time of a use is not recorded");
        }
    }

    /// The ids of the matches, and how many there are without offset and limit.
    pub(crate) async fn locate(
        &self,
        mut request: LocateKmipObjectsRequest,
    ) -> Result<(Vec<ObjectId>, u32), Failure> {
        request.client = self.caller();
        let response = call(self.cluster, request).await?;

        let ids = response
            .ids
            .iter()
            .map(|id| id[..].try_into().map(ObjectId));
        let ids = ids.collect::<Result<_, _>>().map_err(|_| {
            Failure::Outage(Error::new(
                Reason::Internal,
                "a node has sent a malformed id",
            ))
        })?;
        Ok((ids, response.total))
    }

    /// Returns once a backup has it.
    pub(crate) async fn create(&self, object: &Object, managed: &Managed) -> Result<(), Failure> {
        let request = CreateKmipObjectRequest {
            client: self.caller(),
            id: object.id.to_string(),
            kind: KmipKind::from(object.kind).into(),
            content: Some((&object.stored_content()).into()),
            value: managed.encode().into(),
            write: None,
        };
        match call(self.cluster, request).await {
            Ok(_) => Ok(()),
            // Libraries supply a name where their user has given none. Only the client reads this.
            Err(error) if error.reason() == Reason::NameTaken => {
                let names = object.stored_content().names.join("`, `");
                let message = format!("{}: `{names}`", error.message());
                Err(ResultReason::InvalidField.because(message).into())
            }
            Err(error) => Err(error.into()),
        }
    }

    /// Reads an object, changes it and stores it, again if another request has changed it.
    pub(crate) async fn update<T>(
        &self,
        id: &str,
        change: impl Fn(&mut Object) -> Result<T, Refusal>,
    ) -> Result<(ObjectId, T), Failure> {
        let with_others = |object: &mut Object| Ok((change(object)?, None));
        self.update_with_other(id, with_others).await
    }

    /// As [`Self::update`]. If `change` returns a second object, both are stored together.
    pub(crate) async fn update_with_other<T>(
        &self,
        id: &str,
        change: impl Fn(&mut Object) -> Result<(T, Option<Object>), Refusal>,
    ) -> Result<(ObjectId, T), Failure> {
        for _ in 0..CONFLICT_RETRIES_MAX {
            let mut object = self.read(id).await?;
            let (result, other) = change(&mut object)?;

            let objects = std::iter::once(&object).chain(&other);
            let request = ChangeKmipObjectsRequest {
                client: self.caller(),
                changes: objects.map(change_message).collect(),
                write: None,
            };
            match call(self.cluster, request).await {
                Ok(_) => return Ok((object.id, result)),
                Err(error) if error.reason() == Reason::Conflict => {}
                Err(error) => return Err(error.into()),
            }
        }

        let message = "other requests keep changing the object; nothing was changed";
        Err(ResultReason::GeneralFailure.because(message).into())
    }

    pub(crate) async fn destroy(&self, id: ObjectId) -> Result<(), Failure> {
        let request = DestroyKmipObjectRequest {
            client: self.caller(),
            id: id.to_string(),
            write: None,
        };
        call(self.cluster, request).await?;
        Ok(())
    }

    #[expect(clippy::unnecessary_wraps, reason = "it is the field of a request")]
    fn caller(&self) -> Option<KmipCaller> {
        Some(self.caller.clone())
    }

    fn read_request(&self, id: &str, with_value: bool) -> ReadKmipObjectRequest {
        ReadKmipObjectRequest {
            client: self.caller(),
            id: normal_id(id),
            with_value,
        }
    }
}

/// Empty for a text that is no id. The node still checks the client before it finds nothing.
pub(crate) fn normal_id(text: &str) -> String {
    let id = text.parse::<ObjectId>();
    id.map(|id| id.to_string()).unwrap_or_default()
}

fn change_message(object: &Object) -> KmipChange {
    KmipChange {
        id: object.id.to_string(),
        expected_revision: object.revision,
        content: Some((&object.stored_content()).into()),
    }
}
