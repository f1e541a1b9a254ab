//! The identity under which a session reads and changes.

use std::sync::Arc;
use std::time::Duration;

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
