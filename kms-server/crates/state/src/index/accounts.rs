//! Which stored ids belong to one account at the login provider (ADR 0096). An account is known by
//! its *identifiers*: its subjects and its directory id. The settings can list it by any of them.

use std::collections::BTreeSet;

use common::login::LoginKind;

use crate::{FORMAT_ACCOUNTS, Index, OperatorRoles, PersonLink, PersonRecord, Record, RecordId};

/// What the state has of one account.
pub(crate) struct Account<'a> {
    index: &'a Index,
    /// One for each id that it has had.
    pub(crate) records: Vec<&'a PersonRecord>,
    /// The identifiers that are listed, each with its id. Logins get the first.
    listings: Vec<(&'a str, &'a str)>,
}

impl<'a> Account<'a> {
    /// The identifier by which it is listed, and the id.
    pub(crate) fn listing(&self) -> Option<(&'a str, &'a str)> {
        self.listings.first().copied()
    }

    pub(crate) fn has_id(&self, id: &str) -> bool {
        self.records.iter().any(|person| person.operator == id)
    }

    pub(crate) fn is_revoked(&self) -> bool {
        self.revocable_ids()
            .any(|id| self.index.is_revoked_operator(id))
    }

    /// The ids whose revocation refuses its logins: all but those that a listing has replaced.
    /// Listing a revoked person under a new id is how administrators admit them again.
    fn revocable_ids(&self) -> impl Iterator<Item = &'a str> {
        let is_unlisted = |person: &&PersonRecord| self.index.listed_ids(person).is_empty();
        let unlisted = self.records.iter().copied().filter(is_unlisted);
        let listed = self.listings.iter().map(|(_, id)| *id);

        listed.chain(unlisted.map(|person| person.operator.as_str()))
    }

    /// Its id while it is not listed. Of several, that which policies most likely name.
    pub(crate) fn derived_id(&self) -> Option<&'a str> {
        let records = self.records.iter().copied();
        let derived = records.filter(|person| account_name(&person.operator).is_some());

        let preferred = derived.max_by_key(|person| {
            let link = self.index.person_link(&person.operator);
            let is_older = link.is_none_or(|link| link.is_id_older);
            let subjects = self.index.subjects(person);
            let is_of_tool = subjects.iter().any(|(kind, _)| *kind == LoginKind::Tool);
            (is_older, is_of_tool, person.token_issued_ms)
        });
        preferred.map(|person| person.operator.as_str())
    }
}

impl Index {
    pub(crate) fn person_link(&self, operator: &str) -> Option<&PersonLink> {
        let Record::PersonLink(found) = self.get(&RecordId::PersonLink(operator.to_owned()))?
        else {
            return None;
        };
        Some(found)
    }

    /// Whether the settings list one account under both of these ids.
    pub fn is_same_person(&self, one: &str, other: &str) -> bool {
        let mut people = [one, other].into_iter().filter_map(|id| self.person(id));

        one == other
            || people.any(|person| {
                let ids = self.listed_ids(person);
                ids.contains(&one) && ids.contains(&other)
            })
    }

    /// Whether the approver's listing shows that an unlisted requester is somebody else. A listed
    /// subject does not show that while it may be the requester's own for the other client.
    pub(crate) fn is_listed_apart(&self, approver: &str, requester: &str) -> bool {
        let Some(link) = self.person_link(requester) else {
            return self.is_listed(approver);
        };

        let tenant = link
            .directory_id
            .split_inclusive('/')
            .next()
            .unwrap_or_default();
        let is_listed_by_directory = self.login_provider().is_some_and(|provider| {
            let mut listed = provider.settings.subjects.iter();
            listed.any(|(identifier, id)| id == approver && identifier.starts_with(tenant))
        });

        let is_comparable = self.person(approver).is_some_and(|person| {
            let latest = person.sessions.last().map(|session| session.kind);
            let is_same_client = link.subjects.iter().any(|(kind, _)| Some(*kind) == latest);
            let is_current = self.listed_ids(person).contains(&approver);
            is_current && (is_same_client || self.directory_id(person).is_some())
        });

        is_listed_by_directory || is_comparable
    }

    /// The roles that the next login under this id would give, with the groups of the latest. None
    /// if its person would get another id. Further ids of an unlisted person are not searched for:
    /// that reads all people, and the status calls this for each.
    pub fn next_login_roles(&self, id: &str) -> Option<OperatorRoles> {
        let settings = &self.login_provider()?.settings;
        let person = self.person(id)?;

        if self.listed_ids(person).is_empty() {
            let is_own = account_name(id).is_some() && !self.is_listed(id) && !self.has_key(id);
            return is_own.then(|| settings.roles(&person.subject, &person.groups));
        }

        let account = self.account_of(person);
        let (identifier, listed) = account.listing()?;
        (listed == id && !account.is_revoked()).then(|| settings.roles(identifier, &person.groups))
    }

    /// The id under which the person was listed since, unless that is revoked.
    pub fn replaced_by(&self, person: &PersonRecord) -> Option<&str> {
        let ids = self.listed_ids(person);
        let is_in_use = ids.contains(&person.operator.as_str());
        ids.into_iter()
            .find(|id| !is_in_use && !self.is_revoked_operator(id))
    }

    /// Whether a revocation refuses the logins with these claims.
    pub fn is_revoked_account(&self, subject: &str, directory_id: Option<&str>) -> bool {
        self.account(subject, directory_id).is_revoked()
    }

    /// The ids of which only one client's subject is known, although the provider has one for each
    /// client. Their revocation may not refuse the person at the other client.
    pub fn unlinked_ids(&self) -> BTreeSet<&str> {
        let Some(settings) = self.login_provider().map(|it| &it.settings) else {
            return BTreeSet::new();
        };
        let has_links = self.people().any(|it| self.directory_id(it).is_some());
        if !has_links && !names_tenant(&settings.issuer) {
            return BTreeSet::new();
        }

        let unlinked = self.people().filter(|person| {
            let is_linked = self.directory_id(person).is_some() || is_directory_id(&person.subject);
            !is_linked && self.replaced_by(person).is_none()
        });
        let listed = settings.subjects.values();
        let only_listed = listed.filter(|id| self.person(id).is_none());

        let ids = unlinked.map(|person| &person.operator).chain(only_listed);
        ids.map(String::as_str)
            .filter(|id| !self.is_listed_by_directory_id(id))
            .collect()
    }

    /// Whether administrators have stated the account of this id, and logins are compared with it.
    fn is_listed_by_directory_id(&self, id: &str) -> bool {
        let provider = self.login_provider();
        let mut listings = provider.into_iter().flat_map(|it| &it.settings.subjects);

        self.format_version() >= FORMAT_ACCOUNTS
            && listings.any(|(identifier, listed)| listed == id && is_directory_id(identifier))
    }

    /// The records of the other ids whose logins end if this id is revoked.
    pub fn revoked_with(&self, id: &str) -> Vec<&PersonRecord> {
        if self.format_version() < FORMAT_ACCOUNTS {
            return Vec::new();
        }

        let is_listed_as = |person: &&PersonRecord| self.listed_ids(person).contains(&id);
        let holder = self.people().find(is_listed_as).or_else(|| self.person(id));
        let account = holder.map(|person| self.account_of(person));
        let refused = account.filter(|account| account.revocable_ids().any(|it| it == id));

        let mut others = refused.map(|account| account.records).unwrap_or_default();
        others.retain(|person| person.operator != id);
        others
    }

    /// The account that a token with these claims is for.
    pub(crate) fn account(&self, subject: &str, directory_id: Option<&str>) -> Account<'_> {
        let has_subject = |person: &PersonRecord| self.has_subject(person, subject, directory_id);

        // A token that lacks the claims does not undo what earlier ones have shown.
        let linked_id = directory_id.or_else(|| {
            let mut own = self.people().filter(|person| has_subject(person));
            own.find_map(|person| self.directory_id(person))
        });
        let is_own = |person: &&PersonRecord| {
            // Somebody who was revoked before any login has only the identifier that was listed.
            let stored_id = self.directory_id(person).unwrap_or(&person.subject);
            has_subject(person) || linked_id == Some(stored_id)
        };
        let records: Vec<_> = self.people().filter(is_own).collect();

        let mut identifiers = vec![subject];
        identifiers.extend(linked_id);
        for person in &records {
            identifiers.extend(self.identifiers(person));
        }

        // The order must not depend on the client that the token is for.
        let mut listings: Vec<_> = identifiers
            .into_iter()
            .filter_map(|it| self.listing(it))
            .collect();
        listings.sort_by_key(|(_, id)| (!self.has_key(id), *id));

        Account {
            index: self,
            records,
            listings,
        }
    }

    /// Those for which this id has stood.
    pub(crate) fn identifiers<'a>(&'a self, person: &'a PersonRecord) -> Vec<&'a str> {
        let mut identifiers = vec![person.subject.as_str()];
        if let Some(link) = self.person_link(&person.operator) {
            identifiers.push(&link.directory_id);
            identifiers.extend(link.subjects.iter().map(|(_, subject)| subject.as_str()));
        }
        identifiers
    }

    /// As [`PersonLink::subjects`], also for an id without a link.
    pub(crate) fn subjects(&self, person: &PersonRecord) -> Vec<(LoginKind, String)> {
        if let Some(link) = self.person_link(&person.operator) {
            return link.subjects.clone();
        }

        let latest = person.sessions.last();
        Vec::from_iter(latest.map(|session| (session.kind, person.subject.clone())))
    }

    pub(crate) fn directory_id(&self, person: &PersonRecord) -> Option<&str> {
        Some(&self.person_link(&person.operator)?.directory_id)
    }

    /// Whether the latest login under this id was at the provider's present address.
    fn has_present_issuer(&self, person: &PersonRecord) -> bool {
        let provider = self.login_provider();
        provider.is_some_and(|provider| provider.settings.bare_issuer() == person.issuer)
    }

    fn account_of(&self, person: &PersonRecord) -> Account<'_> {
        self.account(&person.subject, self.directory_id(person))
    }

    /// Another issuer counts as the same provider at a new address, unless the directory differs.
    fn has_subject(&self, person: &PersonRecord, subject: &str, claimed: Option<&str>) -> bool {
        if !self.identifiers(person).contains(&subject) {
            return false;
        }

        let both = self.directory_id(person).zip(claimed);
        let is_other_account = both.is_some_and(|(stored, claimed)| stored != claimed);
        let follows_moves = self.format_version() >= FORMAT_ACCOUNTS;
        self.has_present_issuer(person) || (follows_moves && !is_other_account)
    }

    fn listing(&self, identifier: &str) -> Option<(&str, &str)> {
        let listed = &self.login_provider()?.settings.subjects;
        let (identifier, id) = listed.get_key_value(identifier)?;
        Some((identifier.as_str(), id.as_str()))
    }

    fn listed_ids(&self, person: &PersonRecord) -> Vec<&str> {
        let identifiers = self.identifiers(person).into_iter();
        identifiers
            .filter_map(|it| Some(self.listing(it)?.1))
            .collect()
    }
}

/// Entra ID's subjects have no slash.
fn is_directory_id(identifier: &str) -> bool {
    identifier.contains('/')
}

/// Whether the address has a GUID, as Entra ID's do. Before the first link, nothing else in the
/// state shows that the provider has directory ids.
fn names_tenant(issuer: &str) -> bool {
    let is_guid = |part: &str| part.split('-').map(str::len).eq([8, 4, 4, 4, 12]);
    issuer.split('/').any(is_guid)
}

/// `eve` of `eve.3fa91c07`; none of an id that no login has derived.
pub(crate) fn account_name(id: &str) -> Option<&str> {
    let (name, hash) = id.rsplit_once('.')?;
    let is_hash = hash.len() == 8 && hash.bytes().all(|byte| byte.is_ascii_hexdigit());
    is_hash.then_some(name)
}
