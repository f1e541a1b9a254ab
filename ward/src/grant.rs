//! What the commands that grant keys, secrets and KMIP share: a grant's duration, id and text.

use std::time::Duration;

use clap::Args;
use kms_client::Client;
use kms_client::model::Policy;
use ring::digest::{SHA256, digest};

use crate::arguments::GlobalOptions;
use crate::error::{Failure, Reason};
use crate::new_policy::{put_text, quoted, ttl};

/// How long a grant lasts.
#[derive(Args, Debug)]
pub(crate) struct GrantDuration {
    /// The duration: 90s, 5m, 8h or 2d, at most 366d.
    #[arg(long = "for", value_name = "TIME", value_parser = ttl)]
    #[arg(required_unless_present = "permanent")]
    duration: Option<Duration>,
    /// Until `ward policy remove` ends it.
    #[arg(long, conflicts_with = "duration")]
    permanent: bool,
}

impl GrantDuration {
    pub(crate) const PERMANENT: Self = Self {
        duration: None,
        permanent: true,
    };
}

/// Permits for one identity or role, under one condition.
pub(crate) struct Grant<'a> {
    /// How its id begins; the cluster recognizes grants by that.
    pub(crate) prefix: &'static str,
    /// The id of the identity or role.
    pub(crate) holder: &'a str,
    /// The holder in the head of a policy.
    pub(crate) principal: String,
    /// The actions in the head of each permit.
    pub(crate) actions: &'a [&'static str],
    pub(crate) condition: String,
}

impl<'a> Grant<'a> {
    /// Lets an application serve these scopes, or without any all.
    pub(crate) fn for_kmip(holder: &'a str, principal: String, scopes: &[String]) -> Self {
        // The empty scope stands for the listeners' certificate.
        let scopes = Vec::from_iter(scopes.iter().map(|scope| quoted(scope)));
        let condition = if scopes.is_empty() {
            r#"context.scope like "*""#.to_owned()
        } else {
            format!(r#"["", {}].contains(context.scope)"#, scopes.join(", "))
        };

        Self {
            prefix: "grant",
            holder,
            principal,
            actions: &[r#"action == Ward::Action::"ServeKmip""#],
            condition,
        }
    }

    /// Puts the policy. The same grant has the same id, so that repeating it restarts its duration.
    pub(crate) async fn put(
        &self,
        global: &GlobalOptions,
        client: &Client,
        duration: &GrantDuration,
    ) -> Result<Policy, Failure> {
        let (id, text) = self.id_and_text();
        put_text(global, client, &id, &text, duration.duration).await
    }

    pub(crate) fn id_and_text(&self) -> (String, String) {
        let principal = &self.principal;
        let condition = &self.condition;
        let permits = self.actions.iter().map(|actions| {
            let head = format!("(\n  {principal},\n  {actions},\n  resource\n)");
            format!("permit {head} when {{\n  {condition}\n}};\n")
        });
        let permits: Vec<_> = permits.collect();
        let hash = digest(&SHA256, permits.concat().as_bytes());
        // The id must be valid, so that the cluster can say why a host has no grant of its own.
        let holder = common::app_host::application(self.holder);
        let holder: String = holder.chars().take(HOLDER_CHARACTERS_MAX).collect();
        let id = format!(
            "{}-{holder}-{}",
            self.prefix,
            hex::encode(&hash.as_ref()[..4])
        );
        let named = permits
            .iter()
            .zip(1..)
            .map(|(permit, number)| match number {
                1 => format!("@id({})\n{permit}", quoted(&id)),
                _ => format!("@id({})\n{permit}", quoted(&format!("{id}:{number}"))),
            });
        let text = named.collect::<Vec<_>>().concat();
        (id, text)
    }
}

/// An application in the head of a policy.
///
/// # Errors
/// For the collector, which can have no grant.
pub(crate) async fn application(client: &Client, id: &str) -> Result<String, Failure> {
    if let Ok(Some(collector)) = client.collector_endpoint().await
        && collector.id == id
    {
        let sentence = "this application is the collector, which can never read secrets, nor \
                        change secrets or keys";
        return Err(Failure::new(Reason::INVALID_ARGUMENT, sentence));
    }
    Ok(format!("principal == Ward::App::{}", quoted(id)))
}

/// So much of the holder's id that a policy's id has room for it.
const HOLDER_CHARACTERS_MAX: usize = 40;
