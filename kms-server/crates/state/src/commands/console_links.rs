//! One-time links, with which a console gets a session of an operator who has a key (ADR 0120).

use common::login::LoginKind;
use serde::{Deserialize, Serialize};

use crate::context::ApplyContext;
use crate::{
    APPROVAL_TTL_MS, ConsoleLink, Index, Outcome, Record, RecordId, Refusal, Role, Session,
    SessionState, SpkiHash,
};

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct CreateConsoleLink {
    pub operator: String,
    /// The key with which the operator asks.
    pub spki_sha256: SpkiHash,
    pub secret_sha256: [u8; 32],
    pub expires_ms: u64,
    pub lifetime_ms: u64,
}

impl CreateConsoleLink {
    pub(super) fn apply(&self, context: &mut ApplyContext<'_>) -> Result<Outcome, Refusal> {
        let index = context.index;
        let identity = index.identity(Role::Operator, &self.operator);
        if !identity.is_some_and(|identity| identity.accepts(&self.spki_sha256)) {
            return Err(Refusal::IdentityRevoked);
        }

        match index.console_link(&self.secret_sha256) {
            Some((maker, _)) if maker == self.operator => return Ok(Outcome::Stored),
            Some(_) => return Err(Refusal::TokenInvalid),
            None => {}
        }

        let mut links = links_of(index, &self.operator);
        links.retain(|link| is_retained(link, context.now_ms));
        if links.len() >= LINKS_MAX {
            let ended = links.iter().position(|link| !link.is_live(context.now_ms));
            links.remove(ended.unwrap_or(0));
            context.counters.identity_epoch += 1;
        }

        links.push(ConsoleLink {
            secret_sha256: self.secret_sha256,
            expires_ms: self.expires_ms,
            lifetime_ms: self.lifetime_ms,
            session: None,
        });
        put(context, &self.operator, links);
        Ok(Outcome::Stored)
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct UseConsoleLink {
    pub secret_sha256: [u8; 32],
    /// The key of the new session.
    pub spki_sha256: SpkiHash,
    /// The agreed time, by which certificates end.
    pub agreed_ms: u64,
}

impl UseConsoleLink {
    /// The operator and the session. The same key may repeat its request. The leader checks this
    /// before it proposes, so that a guessed secret adds nothing to the log.
    ///
    /// # Errors
    /// [`Refusal::TokenInvalid`].
    pub fn decide(&self, index: &Index) -> Result<(String, Session), Refusal> {
        let found = index.console_link(&self.secret_sha256);
        let live = found.filter(|(_, link)| link.is_live(self.agreed_ms));
        let (operator, link) = live.ok_or(Refusal::TokenInvalid)?;

        let key = &self.spki_sha256;
        let identity = index.identity(Role::Operator, operator);
        let is_new_key = index.session(operator, key).is_none()
            && !identity.is_some_and(|identity| identity.accepts(key));

        let session = match &link.session {
            Some(session) if session.spki_sha256 == *key => session.clone(),
            None if is_new_key => self.new_session(link),
            Some(_) | None => return Err(Refusal::TokenInvalid),
        };
        Ok((operator.to_owned(), session))
    }

    fn new_session(&self, link: &ConsoleLink) -> Session {
        Session {
            spki_sha256: self.spki_sha256,
            kind: LoginKind::Console,
            amr: Vec::new(),
            acr: String::new(),
            authenticated_ms: 0,
            // Certificates count whole seconds.
            ends_ms: self.agreed_ms.saturating_add(link.lifetime_ms) / 1_000 * 1_000,
            state: SessionState::Active,
        }
    }

    pub(super) fn apply(&self, context: &mut ApplyContext<'_>) -> Result<Outcome, Refusal> {
        let (operator, session) = self.decide(context.index)?;

        let mut links = links_of(context.index, &operator);
        for link in &mut links {
            if link.secret_sha256 == self.secret_sha256 {
                link.session = Some(session.clone());
            }
        }
        put(context, &operator, links);
        Ok(Outcome::Stored)
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RevokeConsoleLinks {
    pub operator: String,
}

impl RevokeConsoleLinks {
    pub(super) fn apply(&self, context: &mut ApplyContext<'_>) -> Result<Outcome, Refusal> {
        let identity = context.index.identity(Role::Operator, &self.operator);
        identity.ok_or(Refusal::IdentityUnknown)?;

        withdraw(context, &self.operator);
        Ok(Outcome::Stored)
    }
}

/// Ends an operator's unused links, and the sessions of the used ones.
pub(super) fn withdraw(context: &mut ApplyContext<'_>, operator: &str) {
    let Some(former) = context.index.console_links(operator) else {
        return;
    };
    let links = withdrawn(former);
    if links != former {
        context.counters.identity_epoch += 1;
        put(context, operator, links);
    }
}

pub(crate) fn withdrawn(links: &[ConsoleLink]) -> Vec<ConsoleLink> {
    let mut links = links.to_vec();
    links.retain(|link| link.session.is_some());
    for session in links.iter_mut().filter_map(|link| link.session.as_mut()) {
        session.state = SessionState::Withdrawn;
    }
    links
}

/// Ends one session. The operator must have made a link.
pub(super) fn log_out(context: &mut ApplyContext<'_>, operator: &str, spki_sha256: &SpkiHash) {
    let mut links = links_of(context.index, operator);
    for session in links.iter_mut().filter_map(|link| link.session.as_mut()) {
        session.log_out_if(spki_sha256);
    }
    put(context, operator, links);
}

fn links_of(index: &Index, operator: &str) -> Vec<ConsoleLink> {
    index.console_links(operator).unwrap_or_default().to_vec()
}

fn put(context: &mut ApplyContext<'_>, operator: &str, links: Vec<ConsoleLink>) {
    let id = RecordId::ConsoleLinks(operator.to_owned());
    context.writes.put(id, Record::ConsoleLinks(links));
}

/// A call with the key of a forgotten session would count as the use of a replaced identity.
fn is_retained(link: &ConsoleLink, now_ms: u64) -> bool {
    let end_ms = link.session.as_ref().map(|session| session.ends_ms);
    let end_ms = end_ms.unwrap_or(link.expires_ms);
    end_ms.saturating_add(APPROVAL_TTL_MS) > now_ms
}

/// Of one operator, with those that ended within a day. A further one replaces one that has ended,
/// or else the oldest.
const LINKS_MAX: usize = 32;
