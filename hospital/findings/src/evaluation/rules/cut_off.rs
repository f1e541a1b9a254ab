//! A device of life support or unknown criticality that firewalls filter, although nobody has
//! chosen that for it.

use segments::care::cut_off;

use super::evidence::detection;
use crate::evaluation::detection::{Detection, Input};
use crate::severity::Severity;

pub(super) fn detect<'a>(input: &Input<'a>) -> Vec<Detection<'a>> {
    let Some(plan) = &input.controls.segments else {
        return Vec::new();
    };

    let detections = cut_off(plan, input.snapshot)
        .into_iter()
        .filter_map(|loss| {
            let row = input.snapshot.row(&loss.device)?;
            let (severity, title) = if loss.is_life_support {
                (Severity::High, "firewalls cut off life support")
            } else {
                (
                    Severity::Medium,
                    "firewalls cut off a device of unknown criticality",
                )
            };

            // Each device has its own remedy.
            Some(Detection {
                subject: loss.device.clone(),
                ..detection(row, severity, (title, &loss.remedy()), loss.to_string())
            })
        });
    detections.collect()
}
