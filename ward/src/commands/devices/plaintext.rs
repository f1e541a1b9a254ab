//! `ward device allow-plaintext`: an order that lets connections of a device go in plain text for a
//! while. It is a policy like any other, so that it is approved, listed, sent to gateways and ended
//! as those are.

use std::collections::BTreeMap;
use std::time::Duration;

use clap::Args;
use common::reason::Reason as KmsReason;
use common::time::rfc3339_or_unknown;
use kms_client::Client;
use kms_client::model::Policy;
use routes::flow_policy::{PLAIN_ORDER_PREFIX, plain_order_id};
use serde::Serialize;

use super::arguments::DeviceArguments;
use crate::duration;
use crate::error::{Failure, Reason};
use crate::new_policy::{quoted, warn_of_early_end};
use crate::output::{Output, print_note};
use crate::plain_text_end::{CONFIRMATION_WAIT, PlainTextEnd, PlainTextOrder};
use crate::time::{shown, shown_again};

/// Which device, how long, why; or no longer.
#[derive(Args, Debug)]
pub(crate) struct PlainArguments {
    #[command(flatten)]
    pub(crate) device: DeviceArguments,
    /// The duration: 30m or 4h, at most 24h.
    #[arg(long = "for", value_name = "TIME", value_parser = plaintext_ttl, required_unless_present = "end")]
    pub(crate) ttl: Option<Duration>,
    /// The reason, for the approver and the auditor.
    #[arg(long, value_name = "WHY", required_unless_present = "end")]
    pub(crate) reason: Option<String>,
    /// End the order that is in force. One operator is enough.
    #[arg(long, conflicts_with_all = ["ttl", "reason"])]
    pub(crate) end: bool,
    /// With --end: wait at most this many seconds for the edge [default without a value: 10], and
    /// exit with 1 unless it has confirmed the end.
    #[arg(
        long,
        conflicts_with_all = ["ttl", "reason"],
        value_name = "SECONDS",
        num_args = 0..=1,
        require_equals = true,
        default_missing_value = "10",
        value_parser = clap::value_parser!(u32).range(1..=100_000)
    )]
    wait: Option<u32>,
}

fn plaintext_ttl(text: &str) -> Result<Duration, &'static str> {
    const DAY: Duration = Duration::from_secs(24 * 60 * 60);
    duration::read(text, "smh", DAY).ok_or("a whole number and s, m or h, at most 24h, such as 4h")
}

#[derive(Serialize)]
pub(super) struct PlainView {
    device_id: String,
    policy: String,
    /// Empty when it has ended.
    until: String,
    /// Only with `--end`.
    #[serde(flatten)]
    end: Option<PlainTextEnd>,
}

impl PlainView {
    /// Fails if `--wait` was given, and the end is not confirmed.
    pub(super) fn check(&self, arguments: &PlainArguments) -> Result<(), Failure> {
        let is_confirmed = self
            .end
            .as_ref()
            .is_none_or(|end| end.complete == Some(true));
        if is_confirmed || arguments.wait.is_none() {
            return Ok(());
        }

        let sentence = format!(
            "the end is recorded, and not confirmed; check with `ward device show {}`",
            self.device_id
        );
        Err(Failure::new(Reason::DEADLINE, sentence))
    }
}

/// Puts the order, or ends it.
pub(super) async fn run(client: &Client, arguments: &PlainArguments) -> Result<PlainView, Failure> {
    let device = arguments.device.id.as_str();
    let mut view = PlainView {
        device_id: device.to_owned(),
        policy: plain_order_id(device),
        until: String::new(),
        end: None,
    };

    if arguments.end {
        view.end = Some(Box::pin(end(client, arguments)).await?);
    } else {
        let ends_ms = Box::pin(put(client, arguments)).await?;
        view.until = ends_ms.map(rfc3339_or_unknown).unwrap_or_default();
    }
    Ok(view)
}

/// Returns when the order ends.
async fn put(client: &Client, arguments: &PlainArguments) -> Result<Option<u64>, Failure> {
    let device = arguments.device.id.as_str();
    let policy = plain_order_id(device);

    // An order for none would be approved by somebody, and permit nothing.
    client.describe_device(device).await?;
    let former = client.describe_policy(&policy).await.ok();

    let reason = arguments.reason.as_deref().unwrap_or_default();
    let text = text(&policy, device, reason);
    let ttl = arguments.ttl.unwrap_or(Duration::ZERO);
    let put = client.put_ending_policy(&policy, &text, ttl).await?;
    warn_of_early_end(&put, Some(ttl));

    let former_ends_ms = former.and_then(|former| former.ends_ms);
    if let Some(ends_ms) = former_ends_ms.filter(|_| former_ends_ms > put.ends_ms) {
        print_note(format_args!(
            "warning: an edge that is cut off from the KMS follows the former order until {}",
            shown(ends_ms)
        ));
    }
    Ok(put.ends_ms)
}

async fn end(client: &Client, arguments: &PlainArguments) -> Result<PlainTextEnd, Failure> {
    let device = arguments.device.id.as_str();
    let order = PlainTextOrder::of_device(client, device).await;
    let timeout = arguments
        .wait
        .map(|seconds| Duration::from_secs(seconds.into()));

    match client.delete_policy(&plain_order_id(device)).await {
        Ok(_) => Ok(order
            .wait_for_end(client, timeout.unwrap_or(CONFIRMATION_WAIT))
            .await),
        Err(error) if error.reason() == KmsReason::InvalidArgument => {
            // The command is repeated, and "not found" would read as good news.
            let end = order
                .wait_for_end(client, timeout.unwrap_or_default())
                .await;
            if end.pending.is_empty() {
                return Err(error.into());
            }
            Ok(end)
        }
        Err(error) => Err(error.into()),
    }
}

/// Until when flows of devices may go in plain text, by the ids of the orders.
/// Without a leader it is unknown, and a note is printed; so it is, without a note, for a role that
/// may not read policies.
pub(super) fn orders(
    listed: Result<Vec<Policy>, kms_client::Error>,
) -> Option<BTreeMap<String, u64>> {
    let listed = listed.inspect_err(|error| {
        if error.reason() != KmsReason::Denied {
            print_note(format!("only the leader reports plaintext orders: {error}"));
        }
    });
    let plain = listed.ok()?.into_iter();
    let plain = plain.filter(|policy| policy.id.starts_with(PLAIN_ORDER_PREFIX));
    let ends = |policy: Policy| Some((policy.id, policy.ends_ms?));
    Some(plain.filter_map(ends).collect())
}

fn text(policy: &str, device: &str, reason: &str) -> String {
    format!(
        "@id({})\n@reason({})\npermit (\n  principal == Ward::Device::{},\n  action == \
         Ward::Action::\"ConnectPlain\",\n  resource\n);\n",
        quoted(policy),
        quoted(reason),
        quoted(device)
    )
}

impl Output for PlainView {
    fn text(&self) -> String {
        let device = &self.device_id;
        let until = &self.until;
        if let Some(end) = &self.end {
            end.sentence(device) + "\n"
        } else {
            format!(
                "connections of {device} may go in plain text until {}, while no core can carry \
                 them\nend it: ward device allow-plaintext {device} --end\n",
                shown_again(until)
            )
        }
    }
}

#[cfg(test)]
mod tests {
    use kms_server::policy::{PolicySet, PolicyText};

    use super::*;

    #[test]
    fn an_order_is_one_for_every_device_and_reason() {
        for device in ["mon-1", &"x".repeat(64)] {
            let id = plain_order_id(device);
            assert!(id.len() <= 64, "{id}");
            let text = text(&id, device, "core \"west\"\nis down");
            let name = &*id;
            let text = &*text;
            let set = PolicySet::with(&[PolicyText { name, text }], 1).unwrap();
            assert_eq!(set.in_plain(), [device]);
        }
        let one = format!("{}1", "x".repeat(63));
        let other = format!("{}2", "x".repeat(63));
        assert_ne!(plain_order_id(&one), plain_order_id(&other));
    }
}
