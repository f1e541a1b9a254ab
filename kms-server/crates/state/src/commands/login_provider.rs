//! Stores and deletes the provider for single sign-on.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use super::{approvals, identities, revoked_subjects, sessions};
use crate::context::ApplyContext;
use crate::names::is_id;
use crate::{
    Index, LoginProvider, Operators, Outcome, PersonRecord, ProviderRecord, Record, RecordId,
    Refusal,
};

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SetLoginProvider {
    pub settings: LoginProvider,
    /// That of the settings which this replaces, or 0 for none. `None` replaces any.
    pub expected_revision: Option<u64>,
}

impl SetLoginProvider {
    pub(super) fn apply(&self, context: &mut ApplyContext<'_>) -> Result<Outcome, Refusal> {
        let index = context.index;
        let settings = &self.settings;
        if !settings.subjects.values().all(|operator| is_id(operator)) {
            return Err(Refusal::NameInvalid);
        }
        let mut setters = vec![context.operator()?.to_owned()];
        setters.extend(context.approver.clone());
        let former = index.login_provider();
        let revision = former.map_or(0, |former| former.revision);
        if self.expected_revision.is_some_and(|it| it != revision) {
            return Err(Refusal::Conflict);
        }
        for person in index.people() {
            if former.is_some_and(|former| !self.retains(index, &former.settings, person)) {
                end_rights(context, person);
            }
        }
        revoked_subjects::retain(context, &settings.subjects);

        let listed_by = settings.subjects.iter().map(|(subject, operator)| {
            let by = self.listed_by(former, subject, &setters);
            (operator.clone(), by)
        });
        // Whether an operator is listed is a part of each decision.
        context.counters.policy_epoch += 1;
        let record = Record::LoginProvider(Box::new(ProviderRecord {
            settings: settings.clone(),
            revision: context.counters.policy_epoch,
            listed_by: listed_by.collect(),
        }));
        context.writes.put(RecordId::LoginProvider, record);
        Ok(Outcome::Stored)
    }

    /// Whether the person's latest token would give the same name and roles as before.
    fn retains(&self, index: &Index, former: &LoginProvider, person: &PersonRecord) -> bool {
        let settings = &self.settings;
        let subject = &person.subject;
        let is_listed_alike = |it: &str| settings.subjects.get(it) == former.subjects.get(it);

        settings.has_same_trust(former)
            && settings.groups_claim == former.groups_claim
            && index.identifiers(person).into_iter().all(is_listed_alike)
            && settings.roles(subject, &person.groups) == person.roles
    }

    /// Whoever lists a subject can choose who logs in under its name. So can whoever changes which
    /// tokens are accepted.
    fn listed_by(
        &self,
        former: Option<&ProviderRecord>,
        subject: &str,
        setters: &[String],
    ) -> Operators {
        let operator = self.settings.subjects.get(subject);
        let Some(former) = former.filter(|it| it.settings.subjects.get(subject) == operator) else {
            return setters.to_vec();
        };
        let before = operator.and_then(|operator| former.listed_by.get(operator));
        let mut listed_by = before.cloned().unwrap_or_default();
        if !self.settings.has_same_trust(&former.settings) {
            listed_by.extend_from_slice(setters);
            listed_by.sort_unstable();
            listed_by.dedup();
        }
        listed_by
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct DeleteLoginProvider;

impl DeleteLoginProvider {
    pub(super) fn apply(&self, context: &mut ApplyContext<'_>) -> Result<Outcome, Refusal> {
        for person in context.index.people() {
            end_rights(context, person);
        }
        revoked_subjects::retain(context, &BTreeMap::new());
        context.writes.remove(RecordId::LoginProvider);
        Ok(Outcome::Stored)
    }
}

/// Ends a person's sessions, and deletes their requests: under another name, the same person could
/// approve them. Their join tokens go too, as one could give the rights back. Those of an operator
/// with a key stay, for that name is still theirs.
pub(super) fn end_rights(context: &mut ApplyContext<'_>, person: &PersonRecord) {
    let index = context.index;
    let operator = &person.operator;
    sessions::withdraw_logins(context, operator);
    if index.has_key(operator) {
        return;
    }
    for token in index.tokens_made_by(operator) {
        identities::remove_token(context, token);
    }
    let requests = index.approvals(context.now_ms);
    for request in requests.filter(|request| request.proposer == *operator) {
        approvals::remove(&mut context.writes, request.expires_ms, request.approval_id);
    }
}
