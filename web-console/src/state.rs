//! What all requests share.

use kms_client::Client;

use crate::cache::Cache;
use crate::oidc::Oidc;
use crate::privileges::Privileges;
use crate::session::Sessions;
use crate::site::Site;

pub(crate) struct State {
    pub(crate) client: Client,
    pub(crate) site: Site,
    pub(crate) sessions: Sessions,
    /// `None` on loopback.
    pub(crate) oidc: Option<Oidc>,
    pub(crate) privileges: Privileges,
    pub(crate) cache: Cache,
}
