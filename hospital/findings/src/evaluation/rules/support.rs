//! An operating system or a model whose support has ended, ends within a year, or is unclear. These
//! are three rules, so that accepting the notice does not accept the end.

use super::evidence::detection;
use crate::evaluation::detection::{Detection, Input};
use crate::evaluation::support::{Part, Phase, Support};
use crate::severity::Severity;

pub(super) fn detect<'a>(input: &Input<'a>, phase: Phase) -> Vec<Detection<'a>> {
    let (severity, state, remedy) = match phase {
        Phase::Ended => (Severity::High, "has ended", ENDED),
        Phase::Ending => (Severity::Low, "ends within a year", ENDING),
        Phase::Unclear => (
            Severity::Unrated,
            "may have ended: which edition is it?",
            UNCLEAR,
        ),
        Phase::Supported => return Vec::new(),
    };

    let mut detections = Vec::new();
    for part in Part::ALL {
        for (row, support) in part.of_devices(input) {
            let Some(Support { name, why, .. }) = support.filter(|it| it.phase == phase) else {
                continue;
            };

            let title = format!("support of {name} {state}");
            detections.push(Detection {
                subject: format!("{}{}", part.prefix(), name.to_lowercase()),
                ..detection(row, severity, (title.as_str(), remedy), why)
            });
        }
    }
    detections
}

const ENDED: &str = "Ask the device's maker for an upgrade, or plan its replacement. Until then, \
    let it reach only its servers. If a contract extends the support, accept this finding until \
    the contract ends.";
const ENDING: &str = "Ask the device's maker for an upgrade, or budget for its replacement.";
const UNCLEAR: &str = "Find edition and release in the MDS2 form, or ask the maker. Declare them \
    for the model or the device, as in 'Windows 10 IoT Enterprise LTSC 2019', without remarks. If \
    Ward lacks the system or release, add its file of endoflife.date with `ward advisory add`.";
