//! `ward approve` and `ward approval …`.

use std::io::IsTerminal;
use std::str::FromStr;

use clap::{Args, Subcommand};
use common::document::DocumentKind;
use common::error::Error;
use findings::firmware;
use kms_client::Client;
use kms_client::model::{Approval, ApprovalRequest};
use routes::flow_policy::PLAIN_ORDER_PREFIX;
use serde::Serialize;

use crate::arguments::GlobalOptions;
use crate::client::client;
use crate::error::{Failure, Reason};
use crate::output::{Output, print, prompt};
use crate::screen;
use crate::text::Table;
use crate::time::local;

/// Which request, and whether to ask for confirmation.
#[derive(Args, Debug)]
pub(crate) struct ApproveArguments {
    #[command(flatten)]
    pub(crate) which: ApprovalArguments,
    /// Approve without asking for confirmation: for scripts that check `ward approval show`.
    #[arg(long)]
    pub(crate) yes: bool,
}

/// What to do with approvals.
#[derive(Debug, Subcommand)]
pub(crate) enum ApprovalVerb {
    /// List requests that wait for a second operator, or are approved and not yet executed.
    List,
    /// Show one request in full.
    ///
    /// For an invitation it also prints the roles given, whether a key is replaced, and the
    /// policies that name the id. For firmware it prints models, version, digest and signer.
    Show(ApprovalArguments),
    /// Reject a request, whether or not it was approved.
    Reject(ApprovalArguments),
}

/// Which request.
#[derive(Args, Debug)]
pub(crate) struct ApprovalArguments {
    /// Its id, or the first 4 digits of it or more.
    #[arg(value_name = "ID")]
    pub(crate) id: ApprovalPrefix,
}

/// An id or its beginning, in lower-case hex.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct ApprovalPrefix(pub(crate) String);

impl FromStr for ApprovalPrefix {
    type Err = Error;

    fn from_str(text: &str) -> Result<Self, Error> {
        let digits = text.bytes().all(|byte| byte.is_ascii_hexdigit());
        if digits && (4..=32).contains(&text.len()) {
            Ok(Self(text.to_ascii_lowercase()))
        } else {
            Err(Error::invalid(
                "an id has 32 digits of 0-9 a-f; write at least the first 4",
            ))
        }
    }
}

pub(super) async fn run(global: &GlobalOptions, verb: ApprovalVerb) -> Result<(), Failure> {
    let client = client(global)?;
    match verb {
        ApprovalVerb::List => print(global.format(), &client.list_approvals().await?),
        ApprovalVerb::Show(which) => {
            let (shown, effects) = find(&client, &which.id).await?;
            print(global.format(), &RequestView::of(shown, effects)?)
        }
        ApprovalVerb::Reject(which) => {
            let (shown, _) = find(&client, &which.id).await?;
            client.reject_request(&shown.approval.id).await?;
            let id = hex::encode(shown.approval.id);
            print(global.format(), &RejectedView { id })
        }
    }
}

/// Shows the request, asks for confirmation, signs.
pub(super) async fn approve(
    global: &GlobalOptions,
    arguments: ApproveArguments,
) -> Result<(), Failure> {
    let client = client(global)?;
    let (shown, effects) = find(&client, &arguments.which.id).await?;
    if !arguments.yes {
        confirm(&RequestView::of(shown.clone(), effects)?)?;
    }
    let approved = client.approve_request(&shown).await?;
    print(global.format(), &Approved(approved))
}

/// The one request whose id has this prefix, and its effects.
async fn find(
    client: &Client,
    prefix: &ApprovalPrefix,
) -> Result<(ApprovalRequest, Vec<String>), Failure> {
    let waiting = client.list_approvals().await?;
    let ids = waiting.iter().map(|approval| approval.id);
    let found: Vec<_> = ids
        .filter(|id| hex::encode(id).starts_with(&prefix.0))
        .collect();
    match &*found {
        [id] => {
            let (shown, mut effects) = client.describe_approval_with_effects(id).await?;
            // The cluster does not interpret documents.
            if let Some((name, body)) = shown.document(DocumentKind::Firmware) {
                let approved = firmware::Approved::load(client).await?;
                effects.extend(firmware::Change::effects_of_request(
                    &approved, &name, &body,
                ));
            }
            if let Some((name, body)) = shown.document(DocumentKind::Share) {
                effects.extend(cases::share::Request::effects(&name, &body));
            }
            Ok((shown, effects))
        }
        [] => {
            let sentence = "no request of this id waits: `ward approval list` shows what does";
            Err(Failure::new(Reason::INVALID_ARGUMENT, sentence))
        }
        _ => {
            let sentence = "several ids have this prefix: write more digits";
            Err(Failure::new(Reason::INVALID_ARGUMENT, sentence))
        }
    }
}

/// # Errors
/// Anything but a yes, and a standard input that is not a terminal.
fn confirm(request: &RequestView) -> Result<(), Failure> {
    let refused = |sentence: &str| Failure::new(Reason::INVALID_ARGUMENT, sentence);
    if !std::io::stdin().is_terminal() {
        return Err(refused(
            "standard input is no terminal: check the request with `ward approval show`, then approve it \
             with --yes",
        ));
    }
    let answer = prompt(&format!("{}Approve? [y/N] ", request.text()))?;
    match answer.trim() {
        "y" | "Y" | "yes" => Ok(()),
        _ => Err(refused("nothing was approved")),
    }
}

/// An approval with its request, as shown.
#[derive(Serialize)]
struct RequestView {
    #[serde(flatten)]
    approval: Approval,
    target_revision: u64,
    request_sha256: String,
    /// The fields of the request, a line each or more.
    fields: Vec<String>,
    /// What it would do that the fields do not show.
    effects: Vec<String>,
}

/// A request that this command has approved.
#[derive(Serialize)]
#[serde(transparent)]
struct Approved(Approval);

/// The answer to a rejection.
#[derive(Serialize)]
struct RejectedView {
    id: String,
}

impl RequestView {
    /// # Errors
    /// When the node's response is inconsistent, or this version does not know the request.
    fn of(shown: ApprovalRequest, effects: Vec<String>) -> Result<Self, Failure> {
        shown.statement()?;
        Ok(Self {
            target_revision: shown.approval.target_revision,
            request_sha256: hex::encode(shown.approval.request_sha256),
            fields: shown.fields()?,
            effects,
            approval: shown.approval,
        })
    }
}

impl Output for Vec<Approval> {
    fn text(&self) -> String {
        let mut table = Table::new(&["ID", "ASKED BY", "REQUEST", "ON", "APPROVED BY", "ENDS"]);
        for approval in self {
            let id = hex::encode(approval.id);
            table.row([
                id.get(..8).unwrap_or(&id).to_owned(),
                approval.proposer.clone(),
                screen::choose(
                    request_text(approval.request_name(), &approval.resource),
                    approval.request_name().to_owned(),
                ),
                approval.resource.clone(),
                approval.approver.clone().unwrap_or_else(|| "-".to_owned()),
                local(approval.expires_ms),
            ]);
        }
        table.text()
    }
}

/// What a request would do, for the person who is to approve it.
fn request_text(request: &str, resource: &str) -> String {
    let kind = resource
        .strip_prefix("document/")
        .and_then(|rest| rest.split('/').next());
    let text = match (request, kind) {
        ("PutDocument", Some("decision")) => "decide about a finding",
        ("PutDocument", Some("firmware")) => "approve firmware, or a vendor's key",
        ("PutDocument", Some("share")) => "share a case with others",
        ("PutDocument", Some(kind)) => return format!("store a record of the kind {kind}"),
        ("PutPolicy", _) if resource.starts_with(PLAIN_ORDER_PREFIX) => {
            "allow plain text for a device"
        }
        ("PutPolicy", _) => "add or replace a policy",
        ("ChangeRoutes", _) => "change routes or services",
        ("ChangeReverseRoute", _) => "change a reverse route",
        ("CreateJoinToken", _) => "invite into the cluster",
        ("SetOperatorEnd", _) => "let keys of people be used for longer",
        ("SetOperatorRoles", _) => "change the roles of a person",
        ("ScheduleDestruction", _) => "destroy a key",
        _ => {
            let text = request.chars().flat_map(|letter| {
                let blank = letter.is_uppercase().then_some(' ');
                blank.into_iter().chain(letter.to_lowercase())
            });
            return text.collect::<String>().trim_start().to_owned();
        }
    };
    text.to_owned()
}

impl Output for RequestView {
    fn text(&self) -> String {
        let approval = &self.approval;
        let state = match &approval.approver {
            Some(approver) => format!("approved by operator {approver}"),
            None => "waits for a second operator".to_owned(),
        };
        let mut text = format!(
            "{}\n  operator {} asks: {} {}\n  {state}, until {}\n  of revision {} of what it \
             changes\n",
            hex::encode(approval.id),
            approval.proposer,
            approval.request_name(),
            approval.resource,
            local(approval.expires_ms),
            self.target_revision,
        );
        for field in &self.fields {
            text += &format!("    {field}\n");
        }
        for effect in &self.effects {
            text += &format!("  effect: {}\n", sys::terminal::visible_value(effect));
        }
        text
    }
}

impl Output for Approved {
    fn text(&self) -> String {
        let Approval {
            proposer, resource, ..
        } = &self.0;
        let request = self.0.request_name();
        format!(
            "approved: operator {proposer} can {request} {resource} now, once, by the same command\n"
        )
    }
}

impl Output for RejectedView {
    fn text(&self) -> String {
        format!("{} is rejected\n", self.id)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_request_is_named_for_people() {
        assert_eq!(
            request_text("PutDocument", "document/decision/95"),
            "decide about a finding"
        );
        assert_eq!(request_text("RotateKeyRing", "cluster"), "rotate key ring");
    }
}
