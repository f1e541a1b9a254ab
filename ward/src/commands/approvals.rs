//! `ward approve` and `ward approval …`.

use std::io::IsTerminal;
use std::str::FromStr;

use clap::{Args, Subcommand};
use common::error::Error;
use kms_client::Client;
use kms_client::model::{Approval, ApprovalRequest, KeyFingerprint};
use serde::Serialize;

use crate::arguments::GlobalOptions;
use crate::client::{client, identity_dir};
use crate::error::{Failure, Reason};
use crate::output::{Output, print, print_note, prompt};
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
    /// For an invitation that is bound to a key: the fingerprint that you got from the invited
    /// person [default: ask]. Ward does not show it, and --yes does not replace it.
    #[arg(long, value_name = "FINGERPRINT")]
    pub(crate) fingerprint: Option<KeyFingerprint>,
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
        ApprovalVerb::List => print(global.format(), &ListView::read(&client).await?),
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
    if let Some(sentence) = ::approvals::outdated(&effects) {
        return Err(Error::new(common::reason::Reason::Conflict, sentence.clone()).into());
    }

    let mut fingerprint = arguments.fingerprint;
    if !arguments.yes {
        confirm(&RequestView::of(shown.clone(), effects.clone())?)?;
        if let (None, Some(invited)) = (fingerprint, shown.bound_operator()) {
            fingerprint = Some(prompt_for_fingerprint(&invited)?);
        }
    }

    // The step locks out whoever has not renewed. A login is repeated instead.
    if shown.approval.resource == "authority/retire" && !identity_dir(global)?.is_login() {
        client.renew_certificate().await?;
        print_note("your certificate is renewed, so that it works after `ward ca retire`");
    }
    let approved = match fingerprint {
        Some(typed) => client.approve_bound_invitation(&shown, typed).await?,
        None => client.approve_request(&shown).await?,
    };

    // Nothing else tells this approver what an invitation without a key allows. They can still
    // reject the request until it is completed.
    if arguments.yes && fingerprint.is_none() && shown.approval.resource.starts_with("operator/") {
        for effect in &effects {
            let effect = sys::terminal::visible_value(effect);
            print_note(format_args!("effect: {effect}"));
        }
    }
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
        [id] => Ok(::approvals::describe(client, id).await?),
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

fn prompt_for_fingerprint(invited: &str) -> Result<KeyFingerprint, Failure> {
    let invited = sys::terminal::visible_value(invited);
    let typed = prompt(&format!(
        "Type the fingerprint that you got from {invited}: "
    ))?;
    typed.parse::<KeyFingerprint>().map_err(|error| {
        Failure::new(
            Reason::INVALID_ARGUMENT,
            format!("nothing was approved: {error}"),
        )
    })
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
    /// What it would do, for a terminal.
    #[serde(skip)]
    sentence: String,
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
            sentence: ::approvals::sentence(&shown),
            approval: shown.approval,
        })
    }
}

/// The requests, and what the column `REQUEST` has of each.
#[derive(Serialize)]
#[serde(transparent)]
struct ListView {
    approvals: Vec<Approval>,
    #[serde(skip)]
    requests: Vec<String>,
}

impl ListView {
    /// A terminal gets sentences, and a pipe the names of the requests.
    async fn read(client: &Client) -> Result<Self, Error> {
        let listed = if screen::get().is_some() {
            ::approvals::list(client).await?
        } else {
            let all = client.list_approvals().await?.into_iter();
            all.map(|it| (it.clone(), it.request_name().to_owned()))
                .collect()
        };
        let (approvals, requests) = listed.into_iter().unzip();
        Ok(Self {
            approvals,
            requests,
        })
    }
}

impl Output for ListView {
    fn text(&self) -> String {
        let mut table = Table::new(&["ID", "ASKED BY", "REQUEST", "ON", "APPROVED BY", "ENDS"]);
        for (approval, request) in self.approvals.iter().zip(&self.requests) {
            let id = hex::encode(approval.id);
            table.row([
                id.get(..8).unwrap_or(&id).to_owned(),
                approval.proposer.clone(),
                sys::terminal::visible_value(request).to_string(),
                approval.resource.clone(),
                approval.approver.clone().unwrap_or_else(|| "-".to_owned()),
                local(approval.expires_ms),
            ]);
        }
        table.text()
    }
}

impl Output for RequestView {
    fn text(&self) -> String {
        let approval = &self.approval;
        let state = match &approval.approver {
            Some(approver) => format!("approved by operator {approver}"),
            None => "waits for a second operator".to_owned(),
        };
        let id = hex::encode(approval.id);
        let proposer = &approval.proposer;
        let state = format!("{state}, until {}", local(approval.expires_ms));
        let request = format!("{} {}", approval.request_name(), approval.resource);
        let sentence = sys::terminal::visible_value(&self.sentence);
        let revision = self.target_revision;
        let of_revision = match revision {
            0 => String::new(),
            _ => format!(", revision {revision}"),
        };
        let mut text = screen::choose(
            format!(
                "{id}\n  operator {proposer} wants to {sentence}\n  {state}\n  the whole request \
                 ({request}{of_revision}):\n"
            ),
            format!(
                "{id}\n  operator {proposer} asks: {request}\n  {state}\n  of revision {revision} \
                 of what it changes\n"
            ),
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
        let what = screen::choose("do it".to_owned(), format!("{request} {resource}"));
        format!("approved: operator {proposer} can {what} now, once, by the same command\n")
    }
}

impl Output for RejectedView {
    fn text(&self) -> String {
        format!("{} is rejected\n", self.id)
    }
}
