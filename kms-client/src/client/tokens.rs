//! Join tokens. Both are operator verbs.

use std::time::Duration;

use common::error::Error;
use common::identity::{NodeId, Role};
use envelope::token::JoinToken;
use ward_proto::admin::v1 as admin;

use super::Client;
use crate::model::{CreatedJoinToken, malformed_answer};

impl Client {
    /// Creates a token with which one identity can [`join`](crate::join::join()). `id` is `None`
    /// only for a node, to which the cluster gives one.
    ///
    /// # Errors
    ///
    /// `INVALID_ARGUMENT` for a `ttl` beyond 24 hours, or an invalid id.
    pub async fn create_join_token(
        &self,
        role: Role,
        id: Option<&str>,
        ttl: Duration,
    ) -> Result<CreatedJoinToken, Error> {
        self.create_token(role, id, ttl, None).await
    }

    /// Creates a token with which a node can join in place of one that is lost. The former member
    /// is removed once the new one votes and it has not answered for some seconds.
    ///
    /// # Errors
    ///
    /// `NODE_NOT_FOUND` when `former` is not a member; `INVALID_ARGUMENT` for a `ttl` beyond 24
    /// hours.
    pub async fn create_replacement_token(
        &self,
        former: NodeId,
        ttl: Duration,
    ) -> Result<CreatedJoinToken, Error> {
        self.create_token(Role::Node, None, ttl, Some(former)).await
    }

    async fn create_token(
        &self,
        role: Role,
        id: Option<&str>,
        ttl: Duration,
        replaces: Option<NodeId>,
    ) -> Result<CreatedJoinToken, Error> {
        let request = admin::CreateJoinTokenRequest {
            role: role.as_str().into(),
            id: id.unwrap_or_default().into(),
            ttl_ms: u64::try_from(ttl.as_millis()).unwrap_or(u64::MAX),
            write: None,
            replaces: replaces.map_or(0, |node| node.0),
        };
        let response = self.call(request).await?;
        let token =
            JoinToken::decode(&response.token).map_err(|_| malformed_answer("join token"))?;
        Ok(CreatedJoinToken {
            token,
            expires_ms: response.expires_ms,
        })
    }
}
