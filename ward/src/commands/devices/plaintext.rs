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
use crate::error::Failure;
use crate::new_policy::{quoted, warn_of_early_end};
use crate::output::{Output, print_note};
use crate::time::shown_again;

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
}

/// Puts the order, or ends it.
pub(super) async fn run(client: &Client, arguments: &PlainArguments) -> Result<PlainView, Failure> {
    let device = arguments.device.id.as_str();
    let policy = plain_order_id(device);
    let until = if arguments.end {
        client.delete_policy(&policy).await?;
        String::new()
    } else {
        // An order for none would be approved by somebody, and permit nothing.
        client.describe_device(device).await?;
        let reason = arguments.reason.as_deref().unwrap_or_default();
        let text = text(&policy, device, reason);
        let ttl = arguments.ttl.unwrap_or(Duration::ZERO);
        let put = client.put_ending_policy(&policy, &text, ttl).await?;
        warn_of_early_end(&put, Some(ttl));
        put.ends_ms.map(rfc3339_or_unknown).unwrap_or_default()
    };
    Ok(PlainView {
        device_id: device.to_owned(),
        policy,
        until,
    })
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
        if until.is_empty() {
            format!("connections of {device} go in plain text no longer\n")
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
