//! The identity under which a session reads and changes.

use std::sync::Arc;
use std::time::Duration;

use common::error::Error;
use kms_client::Client;
use kms_client::model::OperatorRole;

use crate::privileges::Privileges;

/// Made by `State::actor`. Cheap to clone.
#[derive(Clone)]
pub(crate) struct Actor {
    /// The cluster decides and audits each of its calls. Its identity signs approvals.
    pub(crate) client: Client,
    pub(crate) privileges: Arc<Privileges>,
}

/// A person's own certificate. Its key is only in memory, and is dropped with the session.
pub(crate) struct Login {
    pub(crate) actor: Actor,
    /// As the cluster has given them at the login.
    pub(crate) roles: Vec<OperatorRole>,
    /// What is left of the certificate's lifetime at the login.
    pub(crate) lifetime: Duration,
}

impl Login {
    /// Takes a certificate that the cluster has just issued.
    pub(crate) async fn open(issued: kms_client::login::Login) -> Result<Self, Error> {
        let client = issued.client()?;
        let privileges = Arc::new(Privileges::personal(client.clone()));
        privileges.check().await?;

        let left_ms = issued.ends_ms.saturating_sub(sys::clock::wall_ms());
        Ok(Self {
            actor: Actor { client, privileges },
            roles: issued.roles,
            lifetime: Duration::from_millis(left_ms),
        })
    }
}
