//! A login at a provider that has a subject for each client, and one id of the account (ADR 0096).

use common::login::LoginKind;
use serde::{Deserialize, Serialize};

use super::login::Login;
use super::login_provider::end_rights;
use crate::context::ApplyContext;
use crate::index::accounts::{Account, account_name};
use crate::{Index, OperatorRoles, Outcome, PersonLink, PersonRecord, Record, RecordId, Refusal};

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct LinkedLogin {
    pub login: Login,
    /// The claims `tid` and `oid`, joined by a slash.
    pub directory_id: String,
}

impl LinkedLogin {
    /// As [`Login::decide`].
    ///
    /// # Errors
    /// Also [`Refusal::LoginUnlinked`].
    pub fn decide(&self, index: &Index) -> Result<(String, OperatorRoles), Refusal> {
        let account = self.account(index);
        let decided = self.login.decide_for(index, &account)?;

        if account.listing().is_none() && self.may_be_revoked(index, &account) {
            return Err(Refusal::LoginUnlinked);
        }
        Ok(decided)
    }

    /// Whether the person is revoked, and the token is the first to show the account of one of
    /// their ids. That is stored, so that the other client refuses them too.
    pub fn extends_revocation(&self, index: &Index) -> bool {
        let is_unlinked = |person: &&PersonRecord| index.directory_id(person).is_none();

        self.account(index).records.iter().any(is_unlinked)
            && self.decide(index) == Err(Refusal::IdentityRevoked)
    }

    pub(super) fn apply(&self, context: &mut ApplyContext<'_>) -> Result<Outcome, Refusal> {
        let index = context.index;
        let account = self.account(index);

        if self.extends_revocation(index) {
            for person in &account.records {
                self.retire_id(context, person);
            }
            return Ok(Outcome::Stored);
        }

        let (operator, _) = self.decide(index)?;
        for person in account.records.iter().filter(|it| it.operator != operator) {
            self.retire_id(context, person);
        }

        let outcome = self.login.apply_for(context, &account)?;
        self.link(context, &account, &operator);
        Ok(outcome)
    }

    fn account<'a>(&self, index: &'a Index) -> Account<'a> {
        index.account(&self.login.subject, Some(&self.directory_id))
    }

    /// Those of the token and of the account's ids, newest first.
    fn subjects(&self, index: &Index, account: &Account<'_>) -> Vec<(LoginKind, String)> {
        let mut subjects = vec![(self.login.session.kind, self.login.subject.clone())];
        for subject in account.records.iter().flat_map(|it| index.subjects(it)) {
            if !subjects.contains(&subject) {
                subjects.push(subject);
            }
        }

        subjects.truncate(SUBJECTS_MAX);
        subjects
    }

    /// Whether a revoked id of an unknown account has this account's name. A name links nothing,
    /// but is a reason to demand proof: another subject for the client that the revoked id used.
    fn may_be_revoked(&self, index: &Index, account: &Account<'_>) -> bool {
        let own = self.subjects(index, account);
        let is_known = |kind: LoginKind| own.iter().any(|(known, _)| *known == kind);
        let is_other_person = |person: &PersonRecord| {
            let is_same_client = person.sessions.last().is_some_and(|it| is_known(it.kind));
            is_same_client || index.directory_id(person).is_some()
        };

        // It is not known for which client the subject of an id without any login is.
        let namesake = self.login.account.as_str();
        let is_only_listed = index.is_listed(namesake) && index.person(namesake).is_none();
        if is_only_listed && index.is_revoked_operator(namesake) {
            return true;
        }

        index.people().any(|person| {
            let name = account_name(&person.operator).unwrap_or(&person.operator);
            name == self.login.account
                && !is_other_person(person)
                && index.is_revoked_account(&person.subject, None)
        })
    }

    /// Lets the id of this login stand for all subjects of the account.
    fn link(&self, context: &mut ApplyContext<'_>, account: &Account<'_>, operator: &str) {
        let index = context.index;
        let link = PersonLink {
            directory_id: self.directory_id.clone(),
            subjects: self.subjects(index, account),
            is_id_older: account.has_id(operator) && is_id_older(index, operator),
        };

        put(context, operator, link);
    }

    /// Ends the logins under an id of the account. Revoking that id still refuses the person.
    fn retire_id(&self, context: &mut ApplyContext<'_>, person: &PersonRecord) {
        let index = context.index;
        let link = PersonLink {
            directory_id: self.directory_id.clone(),
            subjects: index.subjects(person),
            is_id_older: is_id_older(index, &person.operator),
        };

        put(context, &person.operator, link);
        end_rights(context, person);
    }
}

/// Ends the logins under the other ids of a person whose id is being revoked.
pub(super) fn end_linked_logins(context: &mut ApplyContext<'_>, id: &str) {
    let index = context.index;
    for person in index.revoked_with(id) {
        end_rights(context, person);
    }
}

fn is_id_older(index: &Index, operator: &str) -> bool {
    index
        .person_link(operator)
        .is_none_or(|link| link.is_id_older)
}

fn put(context: &mut ApplyContext<'_>, operator: &str, link: PersonLink) {
    let id = RecordId::PersonLink(operator.to_owned());
    context.writes.put(id, Record::PersonLink(Box::new(link)));
}

/// Two clients, each registered again a few times.
const SUBJECTS_MAX: usize = 16;
