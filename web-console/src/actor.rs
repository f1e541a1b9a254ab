//! The identity under which a session reads and changes.

use std::sync::Arc;

use kms_client::Client;

use crate::privileges::Privileges;

/// Made by `State::actor`. Cheap to clone.
#[derive(Clone)]
pub(crate) struct Actor {
    /// The cluster decides and audits each of its calls. Its identity signs approvals.
    pub(crate) client: Client,
    pub(crate) privileges: Arc<Privileges>,
}
