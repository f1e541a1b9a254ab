//! Ends the sessions of people, and checks what they may be in an approval (ADR 0081).

use common::login::LoginKind;
use serde::{Deserialize, Serialize};

use super::console_links;
use crate::context::ApplyContext;
use crate::{
    ApprovalId, ApprovalRecord, Approver, Index, Outcome, PersonRecord, Record, RecordId, Refusal,
    SpkiHash,
};

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Logout {
    pub operator: String,
    pub spki_sha256: SpkiHash,
}

impl Logout {
    pub(super) fn apply(&self, context: &mut ApplyContext<'_>) -> Result<Outcome, Refusal> {
        let index = context.index;
        let key = &self.spki_sha256;

        if index.link_session(&self.operator, key).is_some() {
            console_links::log_out(context, &self.operator, key);
        } else {
            let person = index.person(&self.operator);
            let mut person = person.ok_or(Refusal::IdentityUnknown)?.clone();
            for session in &mut person.sessions {
                session.log_out_if(key);
            }
            put(context, person);
        }

        context.counters.identity_epoch += 1;
        Ok(Outcome::Stored)
    }
}

pub(super) fn put(context: &mut ApplyContext<'_>, person: PersonRecord) {
    let id = RecordId::Person(person.operator.clone());
    context.writes.put(id, Record::Person(Box::new(person)));
}

/// Ends all sessions and links of an operator, if it has any.
pub(super) fn withdraw(context: &mut ApplyContext<'_>, operator: &str) {
    console_links::withdraw(context, operator);
    withdraw_logins(context, operator);
}

/// Ends those sessions of an operator that the provider has opened.
pub(super) fn withdraw_logins(context: &mut ApplyContext<'_>, operator: &str) {
    let Some(former) = context.index.person(operator) else {
        return;
    };
    let mut person = former.clone();
    person.withdraw_sessions();
    if person != *former {
        context.counters.identity_epoch += 1;
        put(context, person);
    }
}

/// Ends all sessions when the time is set back to `to_ms`: their certificates would last longer.
pub(super) fn set_time_back(context: &mut ApplyContext<'_>, to_ms: u64) {
    for (operator, _) in context.index.all_console_links() {
        console_links::withdraw(context, operator);
    }
    for person in context.index.people() {
        let mut person = person.clone();
        person.withdraw_sessions();
        person.token_issued_ms = person.token_issued_ms.min(to_ms);
        put(context, person);
    }
}

/// Records whether a console makes this request for approval.
pub(super) fn record_request(context: &mut ApplyContext<'_>, approval_id: ApprovalId) {
    let index = context.index;
    let Some(person) = context.caller.and_then(|caller| index.person(&caller.id)) else {
        return;
    };
    let mut person = person.clone();
    let requests = &mut person.console_requests;
    requests.retain(|id| *id != approval_id && index.approval(id).is_some());
    if is_called_by_console(context) {
        requests.push(approval_id);
    }
    put(context, person);
}

/// Checks that requester and approver are known to be two people, and not two consoles.
///
/// # Errors
/// [`Refusal::ApproverUnfit`], [`Refusal::ApproverUnlisted`], [`Refusal::TwoConsoles`].
pub fn check_approver(
    index: &Index,
    request: &ApprovalRecord,
    operator: &str,
    spki_sha256: &SpkiHash,
) -> Result<(), Refusal> {
    if index.is_same_person(operator, &request.proposer) {
        return Err(Refusal::ApproverUnfit);
    }

    let is_listed = index.is_listed(operator);
    if !is_listed && index.session(operator, spki_sha256).is_some() {
        return Err(Refusal::ApproverUnlisted);
    }
    let Some(requester) = index.person(&request.proposer) else {
        return Ok(());
    };
    // An operator whose subject is not listed may be the one who logged in under this other name.
    let is_apart = index.is_listed_apart(operator, &request.proposer);
    if !is_apart && !index.is_listed(&request.proposer) && !index.has_key(&request.proposer) {
        return Err(Refusal::ApproverUnlisted);
    }
    if requester.console_requests.contains(&request.approval_id)
        && is_console(index, operator, spki_sha256)
    {
        return Err(Refusal::TwoConsoles);
    }
    Ok(())
}

/// Checks that a console does not execute what a console has approved, and that no login has shown
/// since the approval that both are one person.
pub(super) fn check_executor(
    context: &ApplyContext<'_>,
    approver: &Approver,
) -> Result<(), Refusal> {
    if context
        .index
        .is_same_person(context.operator()?, &approver.id)
    {
        Err(Refusal::ApproverUnfit)
    } else if is_called_by_console(context)
        && is_console(context.index, &approver.id, &approver.spki_sha256)
    {
        Err(Refusal::TwoConsoles)
    } else {
        Ok(())
    }
}

fn is_called_by_console(context: &ApplyContext<'_>) -> bool {
    let caller = context.caller;
    caller.is_some_and(|caller| is_console(context.index, &caller.id, &caller.spki_sha256))
}

fn is_console(index: &Index, operator: &str, spki_sha256: &SpkiHash) -> bool {
    let session = index.session(operator, spki_sha256);
    session.is_some_and(|session| session.kind == LoginKind::Console)
}
