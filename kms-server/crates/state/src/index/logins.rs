//! Reads of the login provider, of people and of their sessions.

use std::ops::Bound::{Included, Unbounded};

use crate::{
    ConsoleLink, IdentityState, Index, PersonRecord, ProviderRecord, Record, RecordId, Role,
    Session, SpkiHash,
};

impl Index {
    pub fn login_provider(&self) -> Option<&ProviderRecord> {
        let Record::LoginProvider(found) = self.get(&RecordId::LoginProvider)? else {
            return None;
        };
        Some(found)
    }

    pub fn person(&self, operator: &str) -> Option<&PersonRecord> {
        let Record::Person(found) = self.get(&RecordId::Person(operator.to_owned()))? else {
            return None;
        };
        Some(found)
    }

    /// All who have logged in, by operator.
    pub fn people(&self) -> impl Iterator<Item = &PersonRecord> {
        self.range((Included(RecordId::Person(String::new())), Unbounded))
            .map_while(|(_, record)| {
                let Record::Person(found) = record else {
                    return None;
                };
                Some(&**found)
            })
    }

    /// The session with this key, also one that has ended; none for a key from an invitation.
    pub fn session(&self, operator: &str, spki_sha256: &SpkiHash) -> Option<&Session> {
        let mut logins = self
            .person(operator)
            .into_iter()
            .flat_map(|it| &it.sessions);
        let login = logins.find(|session| session.spki_sha256 == *spki_sha256);
        login.or_else(|| self.link_session(operator, spki_sha256))
    }

    /// As [`Self::session`], among those that links have opened.
    pub fn link_session(&self, operator: &str, spki_sha256: &SpkiHash) -> Option<&Session> {
        let links = self.console_links(operator)?.iter();
        let mut sessions = links.filter_map(|link| link.session.as_ref());
        sessions.find(|session| session.spki_sha256 == *spki_sha256)
    }

    /// `None` if the operator has never made one.
    pub fn console_links(&self, operator: &str) -> Option<&[ConsoleLink]> {
        let Record::ConsoleLinks(found) = self.get(&RecordId::ConsoleLinks(operator.to_owned()))?
        else {
            return None;
        };
        Some(found)
    }

    /// The links of each operator who has ever made one.
    pub fn all_console_links(&self) -> impl Iterator<Item = (&str, &[ConsoleLink])> {
        self.range((Included(RecordId::ConsoleLinks(String::new())), Unbounded))
            .map_while(|entry| {
                let (RecordId::ConsoleLinks(operator), Record::ConsoleLinks(links)) = entry else {
                    return None;
                };
                Some((operator.as_str(), links.as_slice()))
            })
    }

    /// The link with this secret, also a used one, and the operator who has made it.
    pub fn console_link(&self, secret_sha256: &[u8; 32]) -> Option<(&str, &ConsoleLink)> {
        self.all_console_links().find_map(|(operator, links)| {
            let link = links.iter().find(|it| it.secret_sha256 == *secret_sha256)?;
            Some((operator, link))
        })
    }

    /// Whether the provider's settings list a subject for this operator.
    pub fn is_listed(&self, operator: &str) -> bool {
        let provider = self.login_provider();
        provider.is_some_and(|provider| provider.listed_by.contains_key(operator))
    }

    /// Whether `by` listed the operator's subject, or approved that.
    pub fn is_listed_by(&self, operator: &str, by: &str) -> bool {
        let provider = self.login_provider();
        let listed_by = provider.and_then(|provider| provider.listed_by.get(operator));
        listed_by.is_some_and(|all| all.iter().any(|it| it == by))
    }

    /// Whether the operator has a key from an invitation, and so does not depend on the provider.
    pub fn has_key(&self, operator: &str) -> bool {
        let identity = self.identity(Role::Operator, operator);
        identity.is_some_and(|identity| !identity.keys.is_empty())
    }

    pub fn is_revoked_operator(&self, operator: &str) -> bool {
        let identity = self.identity(Role::Operator, operator);
        identity.is_some_and(|identity| identity.state == IdentityState::Revoked)
    }

    /// Whether `by` invited the operator or, if this key is a session's, listed its subject.
    pub fn is_invited_by(&self, operator: &str, spki_sha256: &SpkiHash, by: &str) -> bool {
        let is_session = self.session(operator, spki_sha256).is_some();
        (is_session && self.is_listed_by(operator, by))
            || self.inviters(operator).iter().any(|inviter| inviter == by)
    }
}
