//! `ward identity list`.

use std::time::Duration;

use clap::builder::PossibleValuesParser;
use clap::{Args, ValueEnum};
use common::text::first_of;
use common::time::rfc3339_or_unknown;
use kms_client::Client;
use kms_client::model::{Identities, KeyLimit, KnownIdentity, OperatorRole, Person};
use net::identity::Role;
use serde::Serialize;

use super::app_hosts::name;
use super::edit::UnusedView;
use super::people::{self, PersonView};
use crate::duration::{self, approximate};
use crate::error::Failure;
use crate::listing::{self, count_line};
use crate::output::{Format, Output, print, print_note};
use crate::roles::roles_text;
use crate::screen;
use crate::text::Table;
use crate::time::local;

/// Which identities, in which order.
#[derive(Args, Debug)]
pub(crate) struct ListArguments {
    /// Only those of this kind, or the people with this role.
    #[arg(long, value_name = "ROLE", value_parser = kind_or_role())]
    role: Option<String>,
    /// Only those in this state.
    #[arg(long, value_name = "STATE", value_parser = STATES)]
    state: Option<String>,
    /// Only active ones whose certificate ends within this time: 12h, 30d.
    #[arg(long, value_name = "TIME", value_parser = duration::span)]
    ends_within: Option<Duration>,
    /// Sort by this column; by age the oldest come first, by end the earliest.
    #[arg(long, value_name = "COLUMN", value_enum)]
    sort: Option<Order>,
    /// Reverse the order.
    #[arg(long)]
    reverse: bool,
}

#[derive(Clone, Copy, Debug, ValueEnum)]
enum Order {
    Identity,
    Roles,
    State,
    Age,
    #[value(alias = "ends")]
    End,
}

pub(super) async fn run(
    client: &Client,
    format: Format,
    arguments: &ListArguments,
) -> Result<(), Failure> {
    let mut listed = client.describe_identities().await?;
    let now_ms = sys::clock::wall_ms();
    // Older nodes describe no keys, and know no logins.
    let logins = if listed.keys.is_empty() {
        Vec::new()
    } else {
        client.list_logins().await.unwrap_or_else(|error| {
            print_note(format_args!("warning: logins are not shown: {error}"));
            Vec::new()
        })
    };
    add_people_without_key(&mut listed.identities, &logins);
    let known = &listed.identities;
    let views = known
        .iter()
        .map(|it| IdentityView::new(it, &listed, &logins, now_ms));
    let mut identities: Vec<_> = views.filter(|it| arguments.matches(it)).collect();
    let key = arguments.sort.map(|order| {
        move |view: &IdentityView<'_>| match order {
            Order::Identity => view.identity.clone(),
            Order::Roles => roles_text(view.roles),
            Order::State => view.state.to_owned(),
            Order::Age => view.known.issued_ms.unwrap_or(u64::MAX).to_string(),
            Order::End => view.known.not_after_ms.unwrap_or(u64::MAX).to_string(),
        }
    });
    listing::sort(&mut identities, key, arguments.reverse);
    print_notes(&identities);

    let all = known.len();
    let unused = listed.unused_ms.map(|ms| UnusedView::new(KeyLimit::Of(ms)));
    print(
        format,
        &IdentityList {
            identities,
            all,
            unused,
        },
    )
}

/// Explains the states and roles that need somebody's attention.
fn print_notes(identities: &[IdentityView<'_>]) {
    let dormant = identities.iter().filter(|it| it.is_dormant());
    let dormant: Vec<_> = dormant.map(|it| it.identity.as_str()).collect();
    if !dormant.is_empty() {
        print_note(format_args!(
            "expired, but the key can still renew the certificate: {}. `ward identity revoke` \
             ends the access.",
            first_of(&dormant, NAMES_SHOWN)
        ));
    }

    let locked_out = identities.iter().filter(|it| it.state == LOCKED_OUT);
    let locked_out: Vec<_> = locked_out.map(|it| it.identity.as_str()).collect();
    if !locked_out.is_empty() {
        print_note(format_args!(
            "missed a rotation of the authority, so the key opens no new connection: {}. Invite \
             them again, or revoke them: see `ward ca status`.",
            first_of(&locked_out, NAMES_SHOWN)
        ));
    }

    for view in identities.iter().filter(|it| it.has_more_by_login()) {
        print_note(people::login_roles_note(view.id, &view.login_roles));
    }
}

fn add_people_without_key(known: &mut Vec<KnownIdentity>, logins: &[Person]) {
    for person in logins {
        let is_same = |it: &KnownIdentity| it.role == Role::Operator && it.id == person.operator;
        if !known.iter().any(is_same) {
            known.push(KnownIdentity {
                role: Role::Operator,
                id: person.operator.clone(),
                revoked: false,
                operator_roles: person.roles.clone(),
                issued_ms: None,
                not_after_ms: person.sessions.iter().map(|it| it.ends_ms).max(),
            });
        }
    }
}

impl ListArguments {
    fn matches(&self, view: &IdentityView<'_>) -> bool {
        let has = |role: &str| {
            let mut roles = view.roles.iter().chain(&view.login_roles);
            view.role == role || roles.any(|it| it.as_str() == role)
        };
        self.role.as_deref().is_none_or(has)
            && self.state.as_deref().is_none_or(|it| it == view.state)
            && (self.ends_within).is_none_or(|time| view.remaining.is_some_and(|it| it <= time))
    }
}

fn kind_or_role() -> PossibleValuesParser {
    let roles = OperatorRole::ALL.map(OperatorRole::as_str);
    PossibleValuesParser::new(["operator", "app", "gateway"].into_iter().chain(roles))
}

#[derive(Serialize)]
struct IdentityView<'a> {
    identity: String,
    role: &'static str,
    id: &'a str,
    roles: &'a [OperatorRole],
    /// Those of the latest login of a listed person, if `roles` are those of a key.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    login_roles: Vec<OperatorRole>,
    state: &'static str,
    /// Whether its key gets a new certificate, also after the last has expired.
    can_renew: bool,
    /// Of its newest certificate; null where the cluster has no record of one.
    issued: Option<String>,
    expires: Option<String>,
    #[serde(flatten)]
    person: Option<PersonView<'a>>,
    #[serde(skip)]
    known: &'a KnownIdentity,
    #[serde(skip)]
    age: Option<Duration>,
    /// Until its certificate ends, while it is active.
    #[serde(skip)]
    remaining: Option<Duration>,
}

impl<'a> IdentityView<'a> {
    fn new(
        known: &'a KnownIdentity,
        listed: &'a Identities,
        logins: &[Person],
        now_ms: u64,
    ) -> Self {
        let is_person = known.role == Role::Operator;
        let key = listed.keys.get(&known.id).filter(|_| is_person);
        let login = logins
            .iter()
            .find(|it| is_person && it.operator == known.id);
        let has_session = login.is_some_and(|it| !it.sessions.is_empty());
        let is_locked_out = listed.locked_out.contains(&(known.role, known.id.clone()));

        let (state, remaining) = match known.not_after_ms.map(|end| end.checked_sub(now_ms)) {
            _ if known.revoked => (REVOKED, None),
            _ if key.is_some_and(|it| it.ended) && !has_session => (ENDED, None),
            _ if is_locked_out && !has_session => (LOCKED_OUT, None),
            None if login.is_some() && !has_session => (EXPIRED, None),
            Some(None) => (EXPIRED, None),
            remaining_ms => (ACTIVE, remaining_ms.flatten().map(Duration::from_millis)),
        };
        let with_key = login.filter(|it| it.listed && it.has_key && !known.revoked);
        let since = |ms| Duration::from_millis(now_ms.saturating_sub(ms));
        Self {
            identity: name(&listed.identities, known),
            role: known.role.as_str(),
            id: &known.id,
            roles: &known.operator_roles,
            login_roles: with_key.map(|it| it.roles.clone()).unwrap_or_default(),
            state,
            can_renew: !known.revoked
                && !is_locked_out
                && key.map_or(login.is_none(), |it| !it.ended),
            issued: known.issued_ms.map(rfc3339_or_unknown),
            expires: known.not_after_ms.map(rfc3339_or_unknown),
            person: PersonView::new(known, key, login),
            known,
            age: known.issued_ms.map(since),
            remaining,
        }
    }

    fn has_more_by_login(&self) -> bool {
        !self.roles.contains(&OperatorRole::Administrator)
            && self.login_roles.iter().any(|it| !self.roles.contains(it))
    }

    fn roles_cell(&self) -> String {
        let of_key = roles_text(self.roles);
        if !self.has_more_by_login() {
            return of_key;
        }

        let both = format!("{of_key}; by login: {}", roles_text(&self.login_roles));
        screen::choose(both, of_key)
    }

    /// Whether it has access although its certificate has expired.
    fn is_dormant(&self) -> bool {
        self.state == EXPIRED && self.can_renew
    }
}

/// Identities, as shown: one JSON array.
#[derive(Serialize)]
#[serde(transparent)]
struct IdentityList<'a> {
    identities: Vec<IdentityView<'a>>,
    #[serde(skip)]
    all: usize,
    /// The cluster's limit for unused keys.
    #[serde(skip)]
    unused: Option<UnusedView>,
}

impl Output for IdentityList<'_> {
    fn text(&self) -> String {
        let ends = screen::choose("CERTIFICATE ENDS", "ENDS");
        let mut table = Table::new(&["IDENTITY", "ROLES", "STATE", "CERTIFICATE AGE", ends]);
        for view in &self.identities {
            let end = view.known.not_after_ms.map(local).unwrap_or_default();
            let state = if view.is_dormant() {
                screen::choose("expired, can renew", EXPIRED)
            } else {
                view.state
            };
            table.row([
                view.identity.clone(),
                view.roles_cell(),
                state.to_owned(),
                view.age.map(approximate).unwrap_or_default(),
                match view.remaining {
                    Some(remaining) => format!("{end} (in {})", approximate(remaining)),
                    None => end,
                },
            ]);
        }
        let views = self.identities.iter();
        let persons = views.filter_map(|it| Some((it.identity.as_str(), it.person.as_ref()?)));
        let persons = people::table(&Vec::from_iter(persons));
        let unused = self.unused.as_ref().map(Output::text).unwrap_or_default();
        let persons = screen::choose(persons + &unused, String::new());
        table.text() + &count_line(self.identities.len(), self.all, "identity") + &persons
    }
}

const NAMES_SHOWN: usize = 5;

const STATES: [&str; 5] = [ACTIVE, EXPIRED, ENDED, LOCKED_OUT, REVOKED];
const ACTIVE: &str = "active";
const EXPIRED: &str = "expired";
/// The key, not only its certificate.
const ENDED: &str = "ended";
/// It has missed a rotation of the authority.
const LOCKED_OUT: &str = "locked-out";
const REVOKED: &str = "revoked";
