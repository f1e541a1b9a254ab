//! A device whose messages its server rejects.

use collector_api::v1::Evidence;
use inventory::MOST_CRITICAL;

use super::evidence::{conversations, detection, direction, is_reverse};
use crate::evaluation::detection::{Detection, Input};
use crate::severity::Severity;

pub(super) fn detect<'a>(input: &Input<'a>) -> Vec<Detection<'a>> {
    let all = conversations(input).into_iter();
    let rejected = all.filter_map(|(row, peer, conversation)| {
        let answers = conversation
            .answers
            .as_ref()
            .filter(|answers| answers.rejecting)?;
        let severity = if row.criticality == MOST_CRITICAL {
            Severity::High
        } else {
            Severity::Medium
        };
        let why = format!(
            "messages {} are rejected: {}",
            direction(peer),
            answers.rejection
        );
        Some(Detection {
            subject: peer.name.clone(),
            evidence: Some(Evidence::of_conversation(is_reverse(peer))),
            ..detection(row, severity, (TITLE, REMEDY), why)
        })
    });
    rejected.collect()
}

const TITLE: &str = "a server rejects a device's messages";
const REMEDY: &str = "Read the reason in the server's log, and correct the server's or the device's \
    settings. Then check whether the device has sent the rejected messages again; `ward archive \
    replay` sends HL7 and DICOM from the archive.";

#[cfg(test)]
mod tests {
    use super::super::testing::*;

    #[test]
    fn rejections_count_until_the_server_accepts_again() {
        let row = |is_rejecting| {
            [talking(|conversation| {
                let answers = conversation.answers.get_or_insert_default();
                (answers.rejecting, answers.rejection) = (is_rejecting, "HL7 AR".to_owned());
            })]
        };
        let found = "ct-1 pacs medium: a server rejects a device's messages: \
            messages to pacs are rejected: HL7 AR";
        check(Rule::Rejected, row(true), &[found]);
        check(Rule::Rejected, row(false), &[]);
    }
}
