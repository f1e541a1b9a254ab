//! `ward policy test`: compares expected decisions in a file with those that would be made.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use clap::Args;
use common::decision::DecisionOutcome;
use common::error::Error;
use kms_client::model::AccessQuery;
use net::identity::Role;
use serde::{Deserialize, Serialize};

use super::arguments::{DraftArguments, PrincipalArgument, TimeArgument};
use super::explain::{because, draft, resource};
use crate::arguments::GlobalOptions;
use crate::client::client;
use crate::error::{Failure, Reason};
use crate::output::{Output, print};
use crate::text::Table;

/// Which decisions.
#[derive(Args, Debug)]
pub(crate) struct TestArguments {
    /// Cases in TOML.
    #[arg(value_name = "FILE")]
    pub(crate) cases: PathBuf,
    #[command(flatten)]
    pub(crate) draft: DraftArguments,
}

/// Compares the cluster's decision of each case with the expected one.
pub(super) async fn run(global: &GlobalOptions, arguments: TestArguments) -> Result<(), Failure> {
    let cases = read(&arguments.cases)?;
    let draft = draft(arguments.draft)?;
    let draft = draft
        .as_ref()
        .map(|(id, text)| (id.as_str(), text.as_str()));
    let client = client(global)?;
    let mut seen = Vec::new();
    for case in cases {
        let question = case.question()?;
        let decision = client.explain_decision(&question, draft).await?;
        seen.push(Seen {
            expected: case.allowed,
            allowed: decision.ruling == DecisionOutcome::Allowed,
            because: because(decision.ruling),
            policies: decision.policies,
            identity: case.identity,
            action: case.action,
            on: case
                .key
                .or(case.device)
                .or(case.service)
                .unwrap_or_else(|| "cluster".to_owned()),
        });
    }
    let unexpected = seen.iter().filter(|seen| !seen.is_expected()).count();
    let count = seen.len();
    print(global.format(), &SeenList(seen))?;
    match unexpected {
        0 => Ok(()),
        _ => {
            let sentence = format!("{unexpected} of {count} decisions are not as expected");
            Err(Failure::new(Reason::CHECK_FAILED, sentence))
        }
    }
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Cases {
    case: Vec<Case>,
}

/// One decision that is expected.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Case {
    #[serde(rename = "as")]
    identity: String,
    action: String,
    key: Option<String>,
    device: Option<String>,
    service: Option<String>,
    protocol: Option<String>,
    #[serde(default)]
    context: BTreeMap<String, String>,
    #[serde(default = "one")]
    count: u32,
    invites: Option<String>,
    #[serde(default)]
    approved: bool,
    at: Option<String>,
    allowed: bool,
}

fn one() -> u32 {
    1
}

fn read(path: &Path) -> Result<Vec<Case>, Failure> {
    let text = sys::text::read(path)
        .map_err(|error| Failure::io(format!("cannot read {}", path.display()), &error))?;
    let cases: Cases = toml::from_str(&text).map_err(|error| {
        let sentence = format!("{}: {error}", path.display());
        Failure::new(Reason::INVALID_ARGUMENT, sentence)
    })?;
    Ok(cases.case)
}

impl Case {
    fn question(&self) -> Result<AccessQuery, Failure> {
        let refused = |why: String| {
            let sentence = format!("the case of {} and {}: {why}", self.identity, self.action);
            Failure::new(Reason::INVALID_ARGUMENT, sentence)
        };
        let invalid = |error: Error| refused(error.to_string());
        let asker: PrincipalArgument = self.identity.parse().map_err(invalid)?;
        let invited = self.invites.as_deref().map(str::parse::<Role>).transpose();
        let named = [&self.key, &self.device, &self.service];
        if named.into_iter().flatten().count() > 1 {
            let why = "name a key, a device or a service, not several";
            return Err(refused(why.to_owned()));
        }
        if self.service.is_some() != self.protocol.is_some() {
            let why = "name a service with its protocol, as a gateway's settings do";
            return Err(refused(why.to_owned()));
        }
        let service = self.service.clone().zip(self.protocol.clone());
        let resource = resource(self.key.clone(), self.device.clone(), service);
        let at: Option<TimeArgument> = self
            .at
            .as_deref()
            .map(str::parse)
            .transpose()
            .map_err(invalid)?;
        Ok(AccessQuery {
            role: asker.role,
            id: asker.id,
            action: self.action.clone(),
            resource,
            context: self.context.clone().into_iter().collect(),
            count: self.count,
            invited: invited.map_err(|error| refused(error.to_string()))?,
            approved: self.approved,
            at_ms: at.map(|at| at.0),
        })
    }
}

/// A decision beside what was expected.
#[derive(Serialize)]
struct Seen {
    #[serde(rename = "as")]
    identity: String,
    action: String,
    on: String,
    expected: bool,
    allowed: bool,
    because: &'static str,
    policies: Vec<String>,
}

impl Seen {
    fn is_expected(&self) -> bool {
        self.expected == self.allowed
    }
}

/// All of them, as shown: one JSON array.
#[derive(Serialize)]
#[serde(transparent)]
struct SeenList(Vec<Seen>);

impl Output for SeenList {
    fn text(&self) -> String {
        let mut table = Table::new(&["", "IDENTITY", "ACTION", "ON", "DECISION", "BY"]);
        for seen in &self.0 {
            let mark = if seen.is_expected() { "ok" } else { "NOT" };
            let decision = if seen.allowed { "allowed" } else { "denied" };
            let by = if seen.policies.is_empty() {
                seen.because.to_owned()
            } else {
                seen.policies.join(", ")
            };
            table.row([
                mark.to_owned(),
                seen.identity.clone(),
                seen.action.clone(),
                seen.on.clone(),
                decision.to_owned(),
                by,
            ]);
        }
        table.text()
    }
}
