//! Identities of people, applications and gateways: list, revoke, set roles. All are operator
//! verbs.

use common::error::Error;
use net::identity::Role;
use ward_proto::admin::v1 as admin;

use super::Client;
use crate::model::{KnownIdentity, OperatorRole};

impl Client {
    /// Lists operators, applications and gateways.
    ///
    /// # Errors
    ///
    /// Only those of every verb: no node answered before the deadline.
    pub async fn list_identities(&self) -> Result<Vec<KnownIdentity>, Error> {
        let response = self.call(admin::ListIdentitiesRequest {}).await?;
        let identities = response.identities.into_iter();
        identities.map(TryInto::try_into).collect()
    }

    /// Lists the ids of the policies that name an identity which has joined. Older nodes list none.
    ///
    /// # Errors
    ///
    /// As [`list_identities`](Self::list_identities).
    pub async fn policies_naming(&self, role: Role, id: &str) -> Result<Vec<String>, Error> {
        let response = self.call(admin::ListIdentitiesRequest {}).await?;
        let mut identities = response.identities.into_iter();
        let identity = identities.find(|it| it.role == role.as_str() && it.id == id);
        Ok(identity.map(|it| it.policies).unwrap_or_default())
    }

    /// Revokes an operator or application: every request that begins afterwards is refused. A
    /// token that is created later lets its id join again. An operator's personal grants are
    /// deleted.
    ///
    /// # Errors
    ///
    /// `INVALID_ARGUMENT` for another role, an unknown id, and the last administrator.
    pub async fn revoke_identity(&self, role: Role, id: &str) -> Result<(), Error> {
        let request = admin::RevokeIdentityRequest {
            role: role.as_str().into(),
            id: id.into(),
            write: None,
        };
        self.call(request).await.map(drop)
    }

    /// Replaces the roles of an operator, for every request that begins afterwards.
    ///
    /// # Errors
    ///
    /// `INVALID_ARGUMENT` for no role, an unknown id, and when no administrator would remain.
    pub async fn set_operator_roles(&self, id: &str, roles: &[OperatorRole]) -> Result<(), Error> {
        let request = admin::SetOperatorRolesRequest {
            id: id.into(),
            operator_roles: roles.iter().map(ToString::to_string).collect(),
            write: None,
        };
        self.call(request).await.map(drop)
    }
}
