//! What the status says about access: who approves for whom, on whom changes depend, and when that
//! ends. Time, logins and restores change access without passing the guard.

use common::operator_role::OperatorRole;
use common::text::series;
use common::time::{DAY_MS, in_utc};
use ward_proto::v1::{Administrator, SecurityWarning};

use super::access::{ADMINISTER, Access, Credential, Team};
use super::windows;
use crate::policy::RequestAttributes;

/// The administrators, each with the approvers whom the rules of `ward harden` accept too.
pub(crate) fn administrators(access: &Access<'_>) -> Vec<Administrator> {
    let describe = |requester: &Credential| {
        let all = access.approvers(requester).map(|(approver, _)| approver);
        let unrelated =
            all.filter(|it| matches!(access.relation(requester, it), RequestAttributes::None));

        let mut approvers: Vec<_> = unrelated.map(|it| it.id().to_owned()).collect();
        approvers.dedup();
        let id = requester.id().to_owned();
        Administrator { id, approvers }
    };

    requesters(access).into_iter().map(describe).collect()
}

/// Whether the administrators are exactly two lasting keys, each of which can replace the other:
/// one in use, and a spare.
pub(crate) fn is_key_and_spare(access: &Access<'_>) -> bool {
    // A group of the provider may have any number of members who have not logged in yet.
    let provider = access.index.login_provider();
    let mut groups = provider.iter().flat_map(|it| it.settings.groups.values());
    if groups.any(|roles| roles.contains(OperatorRole::Administrator)) {
        return false;
    }

    let suffices = |credential: &Credential| {
        let alone_ms = access.permitted_until(credential, ADMINISTER, false);
        let lasts = alone_ms.is_some_and(|ms| !is_near(ms.min(credential.ends_ms), access.now_ms));
        credential.is_key() && lasts
    };
    let all = requesters(access);

    // Some changes always take two. One direction is enough, and is all that is left once one key
    // has invited the successor of the other.
    let has_pair = all.iter().any(|it| access.approvers(it).next().is_some());
    all.len() == 2 && has_pair && all.into_iter().all(suffices)
}

/// They name people only `with_names`, for a reader who may list identities.
pub(crate) fn warnings(access: &Access<'_>, with_names: bool) -> Vec<SecurityWarning> {
    let now_ms = access.now_ms;
    let teams: Vec<_> = access.teams(ADMINISTER).collect();

    let mut warnings = lockout_warnings(&lockouts(access), now_ms);
    let window = coming_window(access).filter(|_| !teams.is_empty());
    warnings.extend(window);
    if warnings.is_empty() {
        warnings.extend(end_of_access(&teams, now_ms));
    }
    warnings.extend(dependence(&teams, now_ms, with_names));
    warnings.extend(unconfirmed_pair(access, &teams, with_names));

    if !teams.is_empty() && teams.iter().all(|team| team.needs_provider()) {
        let text = "Nobody can change policies while the login provider is away.".to_owned();
        warnings.push(warning("access-depends-on-provider", text, INVITE));
    }
    warnings
}

/// One credential of each administrator. Who has a key and a login can ask with the key.
fn requesters<'a>(access: &'a Access<'_>) -> Vec<&'a Credential> {
    let mut all = Vec::from_iter(access.credentials.iter().filter(|it| it.is_administrator()));
    all.dedup_by(|later, first| later.id() == first.id());
    all
}

/// For each administrator who needs approvals and outlasts all approvers, when the last of them
/// ends: none if there is no approver now.
fn lockouts(access: &Access<'_>) -> Vec<Option<u64>> {
    let mut dependent = requesters(access);
    dependent.retain(|it| access.permitted_until(it, ADMINISTER, false).is_none());

    let lockouts = dependent.into_iter().filter_map(|requester| {
        let last_ms = access.approvers(requester).map(|(_, ms)| ms).max();
        (last_ms < Some(requester.ends_ms)).then_some(last_ms)
    });
    lockouts.collect()
}

fn lockout_warnings(lockouts: &[Option<u64>], now_ms: u64) -> Vec<SecurityWarning> {
    let mut warnings = Vec::new();

    let without = lockouts.iter().filter(|it| it.is_none()).count();
    if without > 0 {
        let text = format!(
            "Changes take two people, and nobody can approve for {without} of the administrators."
        );
        warnings.push(warning("approver-missing", text, NO_APPROVER));
    }

    let first_ms = lockouts.iter().flatten().copied().min();
    if let Some(ms) = first_ms.filter(|ms| is_near(*ms, now_ms)) {
        let text = format!(
            "The key or grant of an administrator's last approver ends at {}, by its date or if \
             unused.",
            minute(ms)
        );
        warnings.push(warning("approver-ends", text, EXTEND));
    }
    warnings
}

/// For a lockout that ends by itself.
fn coming_window(access: &Access<'_>) -> Option<SecurityWarning> {
    let window = windows::next(access)?;
    let is_due = window.until_ms.is_some() && is_near(window.from_ms, access.now_ms);

    let text = format!("Nobody can change policies {window}.");
    is_due.then(|| warning("access-ends", text, REPLACE))
}

/// For the ends that no missing approver explains, such as a date in a policy.
fn end_of_access(teams: &[Team<'_>], now_ms: u64) -> Option<SecurityWarning> {
    let text = match teams.iter().map(|team| team.ends_ms).max() {
        None => "Nobody can change policies now.".to_owned(),
        Some(ms) if is_near(ms, now_ms) => {
            format!("Nobody can change policies after {}.", minute(ms))
        }
        Some(_) => return None,
    };
    Some(warning("access-ends", text, REPLACE))
}

/// Warns if changes take two, and cannot be made without a certain person, now or soon.
fn dependence(teams: &[Team<'_>], now_ms: u64, with_names: bool) -> Option<SecurityWarning> {
    let mut remaining = teams.to_vec();
    let mut from_ms = None;

    // Teams drop out in the order of their ends.
    let people = loop {
        let people = indispensable(&remaining);
        if !people.is_empty() {
            break people;
        }

        let first_ms = remaining.iter().map(|team| team.ends_ms).min();
        let first_ms = first_ms.filter(|ms| is_near(*ms, now_ms))?;
        remaining.retain(|team| team.ends_ms > first_ms);
        from_ms = Some(first_ms);
    };

    let who = if with_names {
        series(&people, "or")
    } else {
        "one particular person".to_owned()
    };
    let when = from_ms.map_or_else(String::new, |ms| {
        format!(" once a key or grant ends at {}", minute(ms))
    });
    let text = format!("Changes take two people, and none can be made without {who}{when}.");
    Some(warning("access-depends-on-one", text, INVITE))
}

/// Warns of the first pair that can change policies, and whose keys one person may have.
fn unconfirmed_pair(
    access: &Access<'_>,
    teams: &[Team<'_>],
    with_names: bool,
) -> Option<SecurityWarning> {
    teams.iter().find_map(|team| {
        let requester = team.requester.id();
        let approver = team.approver?.id();
        let holder = access.index.common_key_holder(requester, approver)?;

        let who = if with_names {
            format!("{holder} may have the keys of {requester} and {approver}")
        } else {
            "one person may have the keys of two operators".to_owned()
        };
        let text = format!(
            "By invitations without a fingerprint, {who}, and so be both halves of an approval."
        );
        Some(warning("approver-unconfirmed", text, CONFIRM))
    })
}

/// Those who are in every pair; nobody if somebody can act alone.
fn indispensable<'a>(teams: &[Team<'a>]) -> Vec<&'a str> {
    let takes_two = teams.iter().all(|team| team.approver.is_some());
    let Some(first) = teams.first().filter(|_| takes_two) else {
        return Vec::new();
    };

    let is_in_all = |id: &&str| {
        let is_member = |team: &Team<'_>| team.members().any(|it| it.id() == *id);
        teams.iter().all(is_member)
    };
    first
        .members()
        .map(Credential::id)
        .filter(is_in_all)
        .collect()
}

fn is_near(ends_ms: u64, now_ms: u64) -> bool {
    ends_ms.saturating_sub(now_ms) <= APPROVER_NOTICE_MS
}

fn minute(ms: u64) -> String {
    in_utc(ms, "%Y-%m-%d %H:%M UTC")
}

pub(crate) fn warning(id: &str, text: String, remedy: &str) -> SecurityWarning {
    SecurityWarning {
        id: id.to_owned(),
        text,
        remedy: remedy.to_owned(),
        unknown: false,
    }
}

const NO_APPROVER: &str = "`ward harden` shows for whom. If two other people can still ask and \
                           approve, let them invite an approver. Otherwise restore a backup with \
                           `--second-operator`: see docs/operate/recovery.md.";
const EXTEND: &str = "`ward harden` shows whose. Before then, extend it with `ward identity edit`, \
                      or use it if it is unused. Afterwards only a restore may help.";
const INVITE: &str = "Have three administrators with keys who can approve for each other, as `ward \
                      harden` shows. Invite a further one, or a present one again, with `ward \
                      token add NAME --role administrator --fingerprint …`.";
const CONFIRM: &str = "Ask the invited people whether they have enrolled. If so, invite them again \
                       with `ward token add NAME --role ROLE --fingerprint …`. If not, revoke \
                       those identities.";
const REPLACE: &str = "`ward policy explain operator:NAME PutPolicy` shows the deciding policy. \
                       Replace it while somebody still can. Afterwards only a restore may help.";
const APPROVER_NOTICE_MS: u64 = 60 * DAY_MS;

#[cfg(test)]
mod tests {
    use super::*;
    use crate::state::NEVER;

    #[test]
    fn a_lockout_is_announced_in_time_and_counted() {
        let ends = [Some(NEVER - 1), Some(APPROVER_NOTICE_MS + 1)];
        assert!(lockout_warnings(&ends, 0).is_empty());
        assert_eq!(lockout_warnings(&ends, 1)[0].id, "approver-ends");
        let missing = lockout_warnings(&[None, None], 0).remove(0);
        assert!(missing.text.contains("for 2 of") && missing.remedy.contains("--second-operator"));
    }
}
