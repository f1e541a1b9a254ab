//! Somebody calls with a key that was revoked or replaced.

use collector_api::v1::Evidence;

use super::evidence::detection;
use crate::evaluation::detection::{Detection, Input};
use crate::severity::Severity;

pub(super) fn detect<'a>(input: &Input<'a>) -> Vec<Detection<'a>> {
    let detections = input.refused.iter().map(|refused| {
        let title = format!("{}: a revoked or replaced key is in use", refused.row.id);
        Detection {
            subject: refused.row.id.clone(),
            evidence: Some(Evidence::of_day(refused.day_ms)),
            ..detection(
                &refused.row,
                Severity::High,
                (&title, REMEDY),
                refused.why.clone(),
            )
        }
    });
    detections.collect()
}

const REMEDY: &str = "The calls were refused; `ward audit tail` has their verbs and addresses. Stop \
    the program that still has the key. If it is not yours, the key was stolen: review what the \
    identity did before.";
