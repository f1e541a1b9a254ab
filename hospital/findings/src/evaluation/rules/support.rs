//! An operating system or a model whose support has ended, ends within a year, or is unclear. These
//! are three rules, so that accepting the notice does not accept the end.

use std::collections::HashMap;
use std::sync::Arc;

use collector_api::v1::{Evidence, ExploitedFamily, FindingVulnerability};

use super::evidence::detection;
use crate::evaluation::detection::{Detection, Input};
use crate::evaluation::support::{Part, Phase, Support};
use crate::limits::FAMILY_EXAMPLES_MAX;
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

    let mut families = HashMap::new();
    let mut detections = Vec::new();
    for part in Part::ALL {
        for (row, support) in part.of_devices(input) {
            let Some(support) = support.filter(|it| it.phase == phase) else {
                continue;
            };

            let subject = format!("{}{}", part.prefix(), support.name.to_lowercase());
            let family = families.entry(subject.clone());
            let family = family.or_insert_with(|| exploited_family(input, &support));
            let title = format!("support of {} {state}", support.name);

            let mut found = detection(row, severity, (title.as_str(), remedy), support.why);
            if let Some(family) = family {
                found.why += &format!("; attackers use weaknesses of {}", family.name);
            }
            if let Some(day) = support.unconfirmed_end {
                found.remedy = format!("{remedy} {UNCONFIRMED}");
                found.evidence = Some(Evidence {
                    unconfirmed_end_of_support: day.to_string(),
                    ..Evidence::default()
                });
            }
            detections.push(Detection {
                subject,
                exploited_family: family.clone(),
                ..found
            });
        }
    }
    detections
}

fn exploited_family(input: &Input<'_>, support: &Support) -> Option<Arc<ExploitedFamily>> {
    let family = support.exploited_family(input)?;
    let examples = family.entries.iter().take(FAMILY_EXAMPLES_MAX);
    let examples = examples.map(|entry| FindingVulnerability {
        id: entry.id.clone(),
        title: entry.title.clone(),
        known_exploited: true,
        ..FindingVulnerability::default()
    });

    Some(Arc::new(ExploitedFamily {
        count: family.entries.len() as u64,
        examples: examples.collect(),
        name: family.name,
    }))
}

const UNCONFIRMED: &str = "If the device's own, later day is right, confirm it with \
    `ward device edit ID --end-of-support DAY`.";
const ENDED: &str = "Ask the device's maker for an upgrade, or plan its replacement. Until then, \
    let it reach only its servers. If a contract extends the support, accept this finding until \
    the contract ends.";
const ENDING: &str = "Ask the device's maker for an upgrade, or budget for its replacement.";
const UNCLEAR: &str = "Find edition and release in the MDS2 form, or ask the maker. Declare them \
    for the model or the device, as in 'Windows 10 IoT Enterprise LTSC 2019', without remarks. If \
    Ward lacks the system or release, add its file of endoflife.date with `ward advisory add`.";
