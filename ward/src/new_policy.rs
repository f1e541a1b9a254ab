//! Stores a policy, for the commands that write one, and warns of what may not be meant.

use std::time::Duration;

use common::error::Error;
use common::time::is_future;
use kms_client::Client;
use kms_client::model::Policy;

use crate::arguments::GlobalOptions;
use crate::duration;
use crate::error::Failure;
use crate::known_services;
use crate::output::print_note;
use crate::time::shown;

/// Puts a policy, and prints warnings for unknown names in it.
pub(crate) async fn put_text(
    global: &GlobalOptions,
    client: &Client,
    id: &str,
    text: &str,
    ttl: Option<Duration>,
) -> Result<Policy, Failure> {
    let put = client.put_policy_with_warnings(id, text, ttl);
    let (policy, warnings) = put.await?;
    warn(&warnings);
    warn_of_early_end(&policy, ttl);
    known_services::check_policy(global, client, text).await;
    Ok(policy)
}

/// The cluster dates the end, and each gateway compares it with its own clock.
pub(crate) fn warn_of_early_end(policy: &Policy, ttl: Option<Duration>) {
    let Some((ends_ms, ttl)) = policy.ends_ms.zip(ttl) else {
        return;
    };
    let now_ms = sys::clock::wall_ms();
    let start_ms = ends_ms.saturating_sub(ttl.as_secs().saturating_mul(1_000));
    if is_future(now_ms, start_ms) {
        print_note(format_args!(
            "warning: the cluster's time is {} and this host's {}. At a gateway with this host's \
             time, the policy ends that much earlier or is not in force at all. Set the clocks \
             that are wrong, and repeat this",
            shown(start_ms),
            shown(now_ms)
        ));
    }
}

pub(crate) fn warn(warnings: &[String]) {
    for warning in warnings {
        print_note(format_args!("warning: {warning}"));
    }
}

pub(crate) fn ttl(text: &str) -> Result<Duration, Error> {
    let longest = Duration::from_secs(366 * 24 * 60 * 60);
    duration::read(text, "smhd", longest).ok_or_else(|| {
        Error::invalid("write a whole number and a unit, such as 8h: s, m, h or d, at most 366d")
    })
}

/// A string as Cedar writes it.
pub(crate) fn quoted(text: &str) -> String {
    let escaped = text.chars().map(|letter| match letter {
        '"' | '\\' => format!("\\{letter}"),
        letter if letter.is_control() => letter.escape_unicode().to_string(),
        letter => letter.to_string(),
    });
    format!("\"{}\"", escaped.collect::<String>())
}
