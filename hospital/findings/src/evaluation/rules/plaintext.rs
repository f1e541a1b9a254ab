//! A device whose latest flow went past the tunnel, by an order for plain text.

use collector_api::v1::Evidence;

use super::evidence::{conversations, detection, direction, is_reverse};
use crate::evaluation::detection::{Detection, Input};
use crate::severity::Severity;

pub(super) fn detect<'a>(input: &Input<'a>) -> Vec<Detection<'a>> {
    let all = conversations(input).into_iter();
    let plain = all.filter(|(_, _, conversation)| conversation.plaintext_fallback);
    let plain = plain.map(|(row, peer, _)| {
        let why = format!(
            "its latest connection {} was in plain text",
            direction(peer)
        );
        Detection {
            subject: peer.name.clone(),
            evidence: Some(Evidence::of_conversation(is_reverse(peer))),
            ..detection(row, Severity::High, (TITLE, REMEDY), why)
        }
    });
    plain.collect()
}

const TITLE: &str = "traffic goes past the tunnel";
const REMEDY: &str = "Bring a core gateway back, and end the order with `ward device \
    allow-plaintext DEVICE --end`. What the device has sent meanwhile was readable on the network, \
    and is in no archive.";

#[cfg(test)]
mod tests {
    use super::super::testing::*;

    #[test]
    fn a_flow_in_plain_text_counts_until_the_next_one_uses_the_tunnel() {
        let found = "ct-1 pacs high: traffic goes past the tunnel: \
            its latest connection to pacs was in plain text";
        check(
            Rule::Plaintext,
            [talking(|it| it.plaintext_fallback = true)],
            &[found],
        );
        check(Rule::Plaintext, [talking(|_| {})], &[]);
    }
}
