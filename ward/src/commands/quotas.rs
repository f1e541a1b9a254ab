//! `ward quota …`.

use std::str::FromStr;
use std::time::Duration;

use clap::{Args, Subcommand};
use common::error::Error;
use kms_client::model::{Quota, QuotaLimit, Quotas};
use net::identity::Role;
use serde::Serialize;

use crate::arguments::GlobalOptions;
use crate::client::client;
use crate::duration::{self, written};
use crate::error::Failure;
use crate::new_policy::warn;
use crate::output::{Output, print};
use crate::text::Table;

/// What to do with quotas.
#[derive(Debug, Subcommand)]
pub(crate) enum QuotaVerb {
    /// Set how much an application or operator may use keys, from now on.
    ///
    /// All limits apply together and replace the earlier ones; earlier uses count.
    ///
    /// ward quota add app:portal --limit opens=100/s --limit opens=10000/1d
    ///
    /// ward quota add app --limit uses=1000/s         # every application without its own
    #[command(alias = "put")]
    Add(PutQuotaArguments),
    /// List the quotas.
    List,
    /// Remove a quota.
    #[command(alias = "delete")]
    Remove(QuotaArguments),
}

/// Whose, and how much.
#[derive(Args, Debug)]
pub(crate) struct PutQuotaArguments {
    #[command(flatten)]
    pub(crate) whose: QuotaArguments,
    /// CLASS=AMOUNT/TIME, repeatable: `opens` (decrypted, unwrapped), `makes` (data keys) or `uses`
    /// (all uses of keys), at most AMOUNT in any s, 10s, 5m, 2h or 1d, across the cluster.
    #[arg(long, value_name = "LIMIT", required = true)]
    pub(crate) limit: Vec<Limit>,
}

/// Whose.
#[derive(Args, Debug)]
pub(crate) struct QuotaArguments {
    /// One identity, `app:portal` or `operator:alice`; or all of a role that have no own quota,
    /// `app` or `operator`.
    #[arg(value_name = "ROLE[:ID]")]
    pub(crate) whose: QuotaSubject,
}

/// An identity or a role, as it is typed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct QuotaSubject {
    pub(crate) role: Role,
    pub(crate) id: Option<String>,
}

impl FromStr for QuotaSubject {
    type Err = Error;

    fn from_str(text: &str) -> Result<Self, Error> {
        let (role, id) = match text.split_once(':') {
            Some((_, "")) => return Err(Error::invalid("write it as ROLE:ID, or as ROLE alone")),
            Some((role, id)) => (role, Some(id.to_owned())),
            None => (text, None),
        };
        match role
            .parse::<Role>()
            .map_err(|error| Error::invalid(error.to_string()))?
        {
            role @ (Role::App | Role::Operator) => Ok(Self { role, id }),
            Role::Node | Role::Gateway | Role::Device => Err(Error::invalid(
                "quotas are for app and operator; nothing may keep gateways from sealing",
            )),
        }
    }
}

/// A limit, as it is typed: `opens=100/s`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Limit(pub(crate) QuotaLimit);

impl FromStr for Limit {
    type Err = Error;

    fn from_str(text: &str) -> Result<Self, Error> {
        let usage = || Error::invalid("write it as CLASS=AMOUNT/TIME, such as opens=100/s");
        let (class, rest) = text.split_once('=').ok_or_else(usage)?;
        let (amount, time) = rest.split_once('/').ok_or_else(usage)?;
        Ok(Self(QuotaLimit {
            class: class.parse().map_err(Error::invalid)?,
            amount: amount.parse().map_err(|_| usage())?,
            window: window(time).map_err(Error::invalid)?,
        }))
    }
}

/// `s` is `1s`.
fn window(text: &str) -> Result<Duration, &'static str> {
    let whole = match text {
        "s" | "m" | "h" | "d" => format!("1{text}"),
        text => text.to_owned(),
    };
    duration::read(&whole, "smhd", LONGEST)
        .ok_or("write the time as a number and s, m, h or d, such as 10m; at most 1d")
}

/// What the cluster takes at most.
const LONGEST: Duration = Duration::from_hours(24);

pub(super) async fn run(global: &GlobalOptions, verb: QuotaVerb) -> Result<(), Failure> {
    let client = client(global)?;
    match verb {
        QuotaVerb::Add(arguments) => {
            let QuotaSubject { role, id } = arguments.whose.whose;
            let limits: Vec<_> = arguments.limit.into_iter().map(|limit| limit.0).collect();
            let put = client.put_quota_with_warnings(role, id.as_deref(), &limits);
            let (quota, warnings) = put.await?;
            warn(&warnings);
            print(global.format(), &quota)
        }
        QuotaVerb::List => print(global.format(), &client.list_quotas().await?),
        QuotaVerb::Remove(arguments) => {
            let QuotaSubject { role, id } = arguments.whose;
            client.delete_quota(role, id.as_deref()).await?;
            let whose = id.map_or_else(|| role.to_string(), |id| format!("{role}:{id}"));
            print(global.format(), &DeletedView { whose })
        }
    }
}

/// The answer to a deletion.
#[derive(Serialize)]
struct DeletedView {
    whose: String,
}

/// Limits as they are typed.
fn typed(limits: &[QuotaLimit]) -> String {
    let limits = limits.iter().map(|limit| {
        let window = written(limit.window, "dhm");
        format!("{}={}/{window}", limit.class, limit.amount)
    });
    limits.collect::<Vec<_>>().join(" ")
}

impl Output for Quota {
    fn text(&self) -> String {
        let whose = self.subject();
        let limits = typed(&self.limits);
        let revision = self.revision;
        format!("quota of {whose} is {limits}, revision {revision}\n")
    }
}

impl Output for Quotas {
    fn text(&self) -> String {
        let mut table = Table::new(&["WHOSE", "LIMITS", "REVISION"]);
        for quota in &self.quotas {
            table.row([
                quota.subject(),
                typed(&quota.limits),
                quota.revision.to_string(),
            ]);
        }
        table.text()
    }
}

impl Output for DeletedView {
    fn text(&self) -> String {
        format!("quota of {} is deleted\n", self.whose)
    }
}

#[cfg(test)]
mod tests {
    use kms_client::model::QuotaClass;

    use super::*;

    #[test]
    fn limits_are_read_and_what_is_none_is_refused() {
        for (text, expected) in [
            ("opens=100/s", (QuotaClass::Opens, 100, 1)),
            ("makes=10000/1d", (QuotaClass::Makes, 10_000, 86_400)),
            ("uses=7/5m", (QuotaClass::Uses, 7, 300)),
        ] {
            let Limit(limit) = text.parse().unwrap();
            let read = (limit.class, limit.amount, limit.window.as_secs());
            assert_eq!(read, expected, "{text}");
        }
        for text in [
            "opens",
            "opens=1",
            "opens=/s",
            "opens=1/",
            "opens=1/2d",
            "opens=1/0s",
            "reads=1/s",
            "opens=-1/s",
            "opens=1/ü",
            "opens=5000000000/s",
        ] {
            assert!(text.parse::<Limit>().is_err(), "{text}");
        }
    }

    #[test]
    fn quotas_are_for_applications_and_operators() {
        let whose: QuotaSubject = "app:portal".parse().unwrap();
        assert_eq!(
            (whose.role, whose.id.as_deref()),
            (Role::App, Some("portal"))
        );
        let whose: QuotaSubject = "operator".parse().unwrap();
        assert_eq!((whose.role, whose.id), (Role::Operator, None));
        for text in [
            "gateway:edge",
            "device:mon-1",
            "node",
            "app:",
            "nurse:x",
            "",
        ] {
            assert!(text.parse::<QuotaSubject>().is_err(), "{text}");
        }
    }

    #[test]
    fn wrong_usage_exits_with_2() {
        for line in [
            "ward quota add app:portal",
            "ward quota add gateway:edge --limit opens=1/s",
            "ward quota add app --limit opens",
            "ward quota remove",
        ] {
            let args = line.split_whitespace().map(std::ffi::OsString::from);
            let refused = crate::commands::Cli::read(args).unwrap_err();
            assert_eq!(refused.exit_code(), 2, "{line}");
        }
    }

    #[test]
    fn a_limit_is_shown_as_it_is_typed() {
        for (seconds, expected) in [
            (1, "opens=5/1s"),
            (90, "opens=5/90s"),
            (300, "opens=5/5m"),
            (7_200, "opens=5/2h"),
            (86_400, "opens=5/1d"),
        ] {
            let limit = QuotaLimit {
                class: QuotaClass::Opens,
                amount: 5,
                window: Duration::from_secs(seconds),
            };
            assert_eq!(typed(&[limit]), expected);
        }
    }
}
