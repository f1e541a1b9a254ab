//! What all requests share.

use std::sync::Arc;

use common::error::Error;
use kms_client::Client;

use crate::actor::Actor;
use crate::cache::Cache;
use crate::oidc::Oidc;
use crate::privileges::Privileges;
use crate::session::{Session, Sessions};
use crate::site::Site;

pub(crate) struct State {
    /// Of the console's own identity: for what every session may read. See [`State::actor`].
    pub(crate) client: Client,
    pub(crate) site: Site,
    pub(crate) sessions: Sessions,
    /// `None` on loopback, and where links open the sessions.
    pub(crate) oidc: Option<Oidc>,
    /// Held while the cluster judges a link.
    pub(crate) link_turn: tokio::sync::Mutex<()>,
    /// The fingerprint of the console's certificate, unless that is the hospital's.
    pub(crate) self_signed_sha256: Option<[u8; 32]>,
    pub(crate) privileges: Arc<Privileges>,
    pub(crate) cache: Cache,
}

impl State {
    /// Whether each person who logs in gets a certificate of their own.
    pub(crate) fn allows_changes(&self) -> bool {
        self.accepts_links() || self.oidc.as_ref().is_some_and(Oidc::allows_changes)
    }

    pub(crate) fn accepts_links(&self) -> bool {
        self.is_on_network() && self.oidc.is_none()
    }

    pub(crate) fn is_on_network(&self) -> bool {
        self.site.is_https()
    }

    /// The identity under which this session changes something, or reads what not every role may
    /// read: the person's own if it has one, and otherwise the console's.
    pub(crate) fn actor(&self, session: &Session) -> Result<Actor, Error> {
        let own = session.login.as_ref().map(|login| login.actor.clone());
        Ok(own.unwrap_or_else(|| Actor {
            client: self.client.clone(),
            privileges: Arc::clone(&self.privileges),
        }))
    }
}
