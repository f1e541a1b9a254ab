//! `ward secret grant`: puts a policy that permits ReadSecret.

use std::time::Duration;

use clap::Args;
use common::operator_role::OperatorRole;
use common::secret::check_name;
use kms_client::Client;
use kms_client::model::Policy;
use ring::digest::{SHA256, digest};

use crate::arguments::GlobalOptions;
use crate::error::{Failure, Reason};
use crate::new_policy::{put_text, quoted, ttl};

/// Who may read which secrets, and for how long.
#[derive(Args, Debug)]
pub(crate) struct GrantArguments {
    /// The reader: operator:alice, app:backup, or role:clinical-engineer.
    #[arg(value_name = "KIND:ID")]
    reader: String,
    /// Names of secrets; `*` stands for any text, also with `/`. Quote it: 'device/*'.
    #[arg(value_name = "NAME", required = true)]
    patterns: Vec<String>,
    /// The duration: 90s, 5m, 8h or 2d, at most 366d.
    #[arg(long = "for", value_name = "TIME", value_parser = ttl)]
    #[arg(required_unless_present = "permanent")]
    duration: Option<Duration>,
    /// Until `ward policy remove` ends it.
    #[arg(long, conflicts_with = "duration")]
    permanent: bool,
}

/// Puts the policy. The same grant has the same id, so that repeating it restarts its duration.
pub(super) async fn run(
    global: &GlobalOptions,
    client: &Client,
    arguments: GrantArguments,
) -> Result<Policy, Failure> {
    let (kind, id) = arguments.reader.split_once(':').unwrap_or_default();
    let principal = principal(kind, id)?;
    if kind == "app"
        && let Ok(Some(collector)) = client.collector_endpoint().await
        && collector.id == id
    {
        let sentence = "this application is the collector, which can never read secrets";
        return Err(Failure::new(Reason::INVALID_ARGUMENT, sentence));
    }
    let mut conditions = Vec::new();
    for pattern in &arguments.patterns {
        check_name(&pattern.replace('*', "x"))?;
        conditions.push(format!("context.secret like {}", quoted(pattern)));
    }
    let permit = format!(
        "permit (\n  {principal},\n  action == Ward::Action::\"ReadSecret\",\n  resource\n) \
         when {{\n  {}\n}};\n",
        conditions.join(" ||\n  ")
    );
    let hash = digest(&SHA256, permit.as_bytes());
    let reader: String = id.chars().take(READER_CHARACTERS_MAX).collect();
    let id = format!("secrets-{reader}-{}", hex::encode(&hash.as_ref()[..4]));
    let text = format!("@id({})\n{permit}", quoted(&id));
    put_text(global, client, &id, &text, arguments.duration).await
}

/// The reader in the head of a policy.
fn principal(kind: &str, id: &str) -> Result<String, Failure> {
    let is_role = OperatorRole::ALL.iter().any(|role| role.as_str() == id);
    match kind {
        "operator" => Ok(format!("principal == Ward::Operator::{}", quoted(id))),
        "app" => Ok(format!("principal == Ward::App::{}", quoted(id))),
        "role" if is_role => Ok(format!("principal in Ward::Role::{}", quoted(id))),
        _ => {
            let sentence = "a reader is operator:ID, app:ID, or role: and one of viewer, \
                            clinical-engineer, security, auditor, administrator. Gateways, devices \
                            and nodes can never read secrets";
            Err(Failure::new(Reason::INVALID_ARGUMENT, sentence))
        }
    }
}

/// So much of the reader's id that a policy's id has room for it.
const READER_CHARACTERS_MAX: usize = 40;
