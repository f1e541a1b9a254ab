//! The provider for single sign-on, and the people who have logged in (ADR 0081).

use std::collections::BTreeMap;

use common::login::LoginKind;
use common::operator_role::OperatorRole;
use serde::{Deserialize, Serialize};

use crate::{ApprovalId, OperatorRoles, Operators, SpkiHash};

/// An OpenID Connect provider, and what its tokens give.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct LoginProvider {
    pub issuer: String,
    /// Empty if the tool may not log in.
    pub tool_client_id: String,
    /// Empty if consoles may not log in.
    pub console_client_id: String,
    /// Empty for the authorities of each host.
    pub ca_pem: String,
    pub scopes: Vec<String>,
    pub groups_claim: String,
    pub groups: BTreeMap<String, OperatorRoles>,
    /// The operator's id of each listed subject; no id occurs twice.
    pub subjects: BTreeMap<String, String>,
    pub lifetime_ms: u64,
    /// Whether the tool's tokens must have a nonce, as those of consoles always must.
    pub require_nonce: bool,
}

impl LoginProvider {
    pub fn client_id(&self, kind: LoginKind) -> &str {
        match kind {
            LoginKind::Tool => &self.tool_client_id,
            LoginKind::Console => &self.console_client_id,
        }
    }

    /// The roles that these groups give. Only a listed subject becomes an administrator.
    pub fn roles(&self, subject: &str, groups: &[String]) -> OperatorRoles {
        let is_listed = self.subjects.contains_key(subject);
        let given = groups.iter().filter_map(|group| self.groups.get(group));
        given
            .flat_map(|roles| roles.iter())
            .filter(|role| is_listed || *role != OperatorRole::Administrator)
            .collect()
    }

    /// Discovery ignores a trailing slash, so it does not make another provider.
    pub(crate) fn bare_issuer(&self) -> &str {
        self.issuer.trim_end_matches('/')
    }

    /// Whether both accept the same tokens.
    pub(crate) fn has_same_trust(&self, other: &Self) -> bool {
        self.bare_issuer() == other.bare_issuer()
            && self.ca_pem == other.ca_pem
            && self.tool_client_id == other.tool_client_id
            && self.console_client_id == other.console_client_id
            && self.require_nonce == other.require_nonce
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ProviderRecord {
    pub settings: LoginProvider,
    /// Grows with each change, also across a deletion.
    pub revision: u64,
    /// For the id of each listed operator: who listed it, and who approved that.
    pub listed_by: BTreeMap<String, Operators>,
}

/// Somebody who has logged in. The operator also has an identity record, which can be revoked, and
/// has only the keys from invitations.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PersonRecord {
    pub operator: String,
    pub issuer: String,
    pub subject: String,
    /// Those of the latest token that give a role.
    pub groups: Vec<String>,
    /// Those of all sessions.
    pub roles: OperatorRoles,
    /// The `iat` of the latest token. An earlier token would bring a dropped group back.
    pub token_issued_ms: u64,
    /// Oldest first. Ended ones stay for a day: their tokens are used, and their approvals count.
    pub sessions: Vec<Session>,
    /// The person's requests for approval that a console made last.
    pub console_requests: Vec<ApprovalId>,
}

impl PersonRecord {
    pub(crate) fn withdraw_sessions(&mut self) {
        for session in &mut self.sessions {
            session.state = SessionState::Withdrawn;
        }
    }
}

/// The account to which an id belongs, at a provider with a subject for each client (ADR 0096).
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PersonLink {
    /// The claims `tid` and `oid`, joined by a slash.
    pub directory_id: String,
    /// Those for which this id has stood, each with the kind of its client.
    pub subjects: Vec<(LoginKind, String)>,
    /// Whether the id was in use before its account was known.
    pub is_id_older: bool,
}

/// A link with which a console gets one session of an operator who has a key (ADR 0120).
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ConsoleLink {
    pub secret_sha256: [u8; 32],
    /// The last moment at which it can be used.
    pub expires_ms: u64,
    /// That of its session.
    pub lifetime_ms: u64,
    /// `None` until it is used.
    pub session: Option<Session>,
}

impl ConsoleLink {
    /// Whether it can still be used, or its session is open.
    pub fn is_live(&self, now_ms: u64) -> bool {
        match &self.session {
            Some(session) => session.is_open(now_ms),
            None => now_ms <= self.expires_ms,
        }
    }
}

/// One certificate from a login or a link.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Session {
    pub spki_sha256: SpkiHash,
    pub kind: LoginKind,
    pub amr: Vec<String>,
    pub acr: String,
    /// The token's `auth_time`, or 0.
    pub authenticated_ms: u64,
    /// The last moment of its certificate.
    pub ends_ms: u64,
    pub state: SessionState,
}

impl Session {
    pub fn is_open(&self, now_ms: u64) -> bool {
        self.state == SessionState::Active && now_ms <= self.ends_ms
    }

    pub(crate) fn log_out_if(&mut self, spki_sha256: &SpkiHash) {
        if self.spki_sha256 == *spki_sha256 && self.state == SessionState::Active {
            self.state = SessionState::LoggedOut;
        }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum SessionState {
    Active,
    /// The person ended it. What it approved stays approved.
    LoggedOut,
    /// The cluster ended it. What it approved is void.
    Withdrawn,
}
