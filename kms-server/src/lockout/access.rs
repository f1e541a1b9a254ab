//! Who can make a change, alone or with an approver, and until when.

use std::collections::BTreeSet;

use common::operator_role::OperatorRole;
use common::time::DAY_MS;

use crate::policy::{
    Action, Engine, LoginAttributes, Principal, PrincipalKind, Request, RequestAttributes,
    RequestEnvironment, Resource,
};
use crate::state::{IdentityState, Index, NEVER, Role};

/// The operators of one state under one set of policies.
pub(crate) struct Access<'a> {
    pub(super) index: &'a Index,
    pub(super) policies: &'a Engine,
    pub(super) now_ms: u64,
    /// By operator; a key comes before the same person's login.
    pub(super) credentials: Vec<Credential>,
}

/// A key that the nodes accept, or a person's next login.
pub(super) struct Credential {
    pub(super) principal: Principal,
    /// When a key ends, by its date or if it stays unused.
    pub(super) ends_ms: u64,
}

/// The one or two people who can make a change.
#[derive(Clone, Copy)]
pub(super) struct Team<'a> {
    pub(super) requester: &'a Credential,
    pub(super) approver: Option<&'a Credential>,
    /// When the first key or permission ends that they need.
    pub(super) ends_ms: u64,
}

impl<'a> Access<'a> {
    pub(crate) fn of(index: &'a Index, policies: &'a Engine, now_ms: u64) -> Self {
        let mut credentials = Vec::new();
        let operators = index.identities(Role::Operator);
        for operator in operators.filter(|it| it.state == IdentityState::Active) {
            // The authority that signed a key's certificate may be retired.
            let mut keys = operator.keys.iter().map(|key| &key.spki_sha256);
            if keys.any(|key| !index.is_locked_out(Role::Operator, &operator.id, key)) {
                credentials.extend(Credential::key(index, &operator.id, now_ms));
            }
            credentials.extend(Credential::next_login(index, &operator.id, now_ms));
        }

        Self {
            index,
            policies,
            now_ms,
            credentials,
        }
    }

    /// The same state and policies at another time.
    pub(super) fn at(&self, time_ms: u64) -> Self {
        Self::of(self.index, self.policies, time_ms)
    }

    /// The same keys at another time, with logins of that time.
    pub(super) fn with_clock(mut self, time_ms: u64) -> Self {
        self.now_ms = time_ms;
        for credential in &mut self.credentials {
            if let Some(login) = &mut credential.principal.login {
                login.authenticated_ms = time_ms;
            }
        }
        self
    }

    /// The coming times at which the policies may decide these actions differently.
    pub(super) fn boundaries(&self, actions: &[Action]) -> BTreeSet<u64> {
        self.policies
            .with_current(|set| set.clock_boundaries(actions, self.now_ms))
    }

    /// Each operator as policies see their key, and as they would see their next login.
    pub(crate) fn principals(&self) -> impl Iterator<Item = &Principal> {
        self.credentials.iter().map(|it| &it.principal)
    }

    /// All who can do `action`. They are found on demand, since the first usually suffices.
    pub(super) fn teams(&self, action: Action) -> impl Iterator<Item = Team<'_>> {
        self.candidates()
            .flat_map(move |requester| self.teams_of(requester, action))
    }

    pub(super) fn teams_of<'t>(
        &'t self,
        requester: &'t Credential,
        action: Action,
    ) -> Vec<Team<'t>> {
        // `None` is less than every time, so one refusal makes a minimum `None`.
        let usable_ms = self.usable_until(requester);
        let alone_ms = usable_ms.min(self.permitted_until(requester, action, false));
        let approved_ms = usable_ms.min(self.permitted_until(requester, action, true));

        let mut teams = Vec::from_iter(alone_ms.map(|ends_ms| Team {
            requester,
            approver: None,
            ends_ms,
        }));
        if let Some(own_ms) = approved_ms.filter(|_| approved_ms > alone_ms) {
            teams.extend(self.approvers(requester).map(|(approver, ends_ms)| Team {
                requester,
                approver: Some(approver),
                ends_ms: ends_ms.min(own_ms),
            }));
        }
        teams
    }

    /// Those whose approval both apply and the policies accept, each with the end of that.
    pub(super) fn approvers<'t>(
        &'t self,
        requester: &'t Credential,
    ) -> impl Iterator<Item = (&'t Credential, u64)> {
        let index = self.index;
        let accepted = self
            .candidates()
            .filter(move |it| index.may_approve(it.id(), it.is_key(), requester.id()));

        accepted.filter_map(move |approver| {
            let approval = Request {
                facts: self.relation(requester, approver),
                ..self.request(&approver.principal, Action::ApproveRequest)
            };
            let approves_ms = self.end_of_permission(&approval)?;
            let reads_ms = self.permitted_until(approver, Action::ReadApprovals, false)?;
            let usable_ms = self.usable_until(approver)?;

            Some((approver, approves_ms.min(reads_ms).min(usable_ms)))
        })
    }

    /// What policies see of an approval between these two.
    pub(super) fn relation(
        &self,
        requester: &Credential,
        approver: &Credential,
    ) -> RequestAttributes<'static> {
        let logins = [!requester.is_key(), !approver.is_key()];
        let index = self.index;
        RequestAttributes::from(index.approval_relation(requester.id(), approver.id(), logins))
    }

    /// A key whose certificate cannot be renewed is useless within a day.
    pub(super) fn usable_until(&self, credential: &Credential) -> Option<u64> {
        if !credential.is_key() {
            return Some(credential.ends_ms);
        }

        let renews_ms = self.permitted_until(credential, Action::RenewCertificate, false)?;
        Some(renews_ms.min(credential.ends_ms))
    }

    pub(super) fn permitted_until(
        &self,
        credential: &Credential,
        action: Action,
        approved: bool,
    ) -> Option<u64> {
        let mut request = self.request(&credential.principal, action);
        request.circumstances.approved = approved;
        self.end_of_permission(&request)
    }

    pub(super) fn request<'r>(&self, principal: &'r Principal, action: Action) -> Request<'r> {
        Request {
            principal,
            action,
            resource: Resource::Cluster,
            facts: RequestAttributes::None,
            circumstances: RequestEnvironment {
                now_ms: self.now_ms,
                approved: false,
            },
        }
    }

    /// There may be thousands of unlisted people. They neither approve nor are administrators.
    fn candidates(&self) -> impl Iterator<Item = &Credential> {
        self.credentials.iter().filter(|credential| {
            let login = credential.principal.login.as_ref();
            login.is_none_or(|login| login.listed)
        })
    }

    /// When the policies stop permitting a request; none if they do not permit it now.
    fn end_of_permission(&self, request: &Request<'_>) -> Option<u64> {
        let authorized = self.policies.authorize(request).ok()?;

        let expires_ms = self.policies.with_current(|set| {
            let end_of = |permit: &String| self.index.policy_end(set.file_of(permit)?);
            let permits = authorized.policies().iter();
            permits.map(|it| end_of(it).unwrap_or(NEVER)).max()
        });
        Some(expires_ms.unwrap_or(NEVER).min(self.end_by_clock(request)))
    }

    /// Finds a date in a policy's condition by bisection, to the minute.
    fn end_by_clock(&self, request: &Request<'_>) -> u64 {
        let is_permitted_at = |time_ms| {
            let mut principal = request.principal.clone();
            if let Some(login) = &mut principal.login {
                login.authenticated_ms = time_ms;
            }

            let mut later = Request {
                principal: &principal,
                ..*request
            };
            later.circumstances.now_ms = time_ms;
            self.policies.authorize(&later).is_ok()
        };

        let mut permitted_ms = self.now_ms;
        let mut denied_ms = self.now_ms.saturating_add(CLOCK_HORIZON_MS);
        if !self.policies.decides_by_clock() || is_permitted_at(denied_ms) {
            return NEVER;
        }

        while denied_ms - permitted_ms > MINUTE_MS {
            let middle_ms = permitted_ms.midpoint(denied_ms);
            if is_permitted_at(middle_ms) {
                permitted_ms = middle_ms;
            } else {
                denied_ms = middle_ms;
            }
        }
        denied_ms
    }
}

impl Credential {
    fn key(index: &Index, id: &str, now_ms: u64) -> Option<Self> {
        let mut ends_ms = index.operator_key(id).first_end_ms();
        if ends_ms != NEVER && index.exempt_administrator() == Some(id) {
            ends_ms = NEVER;
        }

        let principal = Principal {
            kind: PrincipalKind::Operator(index.operator_roles(id)),
            id: id.to_owned(),
            login: None,
        };
        (now_ms < ends_ms).then_some(Self { principal, ends_ms })
    }

    /// With the groups and factors of the latest login, under the present settings. Nothing shows
    /// that somebody who has never logged in is able to.
    fn next_login(index: &Index, id: &str, now_ms: u64) -> Option<Self> {
        let settings = &index.login_provider()?.settings;
        let person = index.person(id)?;
        let session = person.sessions.last()?;
        let roles = index.next_login_roles(id)?;

        let login = LoginAttributes {
            console: settings.tool_client_id.is_empty(),
            by_link: false,
            listed: index.is_listed(id),
            amr: session.amr.clone(),
            acr: session.acr.clone(),
            // Rounded, so that decisions can be cached.
            authenticated_ms: now_ms - now_ms % MINUTE_MS,
        };
        let principal = Principal {
            kind: PrincipalKind::Operator(roles),
            id: id.to_owned(),
            login: Some(login),
        };

        (!roles.is_empty()).then_some(Self {
            principal,
            ends_ms: NEVER,
        })
    }

    pub(super) fn id(&self) -> &str {
        &self.principal.id
    }

    pub(super) fn is_key(&self) -> bool {
        self.principal.login.is_none()
    }

    pub(super) fn is_administrator(&self) -> bool {
        matches!(
            self.principal.kind,
            PrincipalKind::Operator(roles) if roles.contains(OperatorRole::Administrator)
        )
    }
}

impl<'a> Team<'a> {
    pub(super) fn members(self) -> impl Iterator<Item = &'a Credential> {
        std::iter::once(self.requester).chain(self.approver)
    }

    pub(super) fn needs_provider(self) -> bool {
        !self.members().all(Credential::is_key)
    }
}

/// Whoever can change policies can regain every other permission.
pub(super) const ADMINISTER: Action = Action::PutPolicy;

/// Whole weeks, so that a policy for office hours does not count as an end.
const CLOCK_HORIZON_MS: u64 = 9 * 7 * DAY_MS;
const MINUTE_MS: u64 = 60_000;
