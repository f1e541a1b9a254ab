//! A device that its switch has in another VLAN than it should be in.

use segments::vlan::describe_port;

use super::evidence::detection;
use crate::evaluation::detection::{Detection, Input};
use crate::evaluation::vlans::Position;
use crate::severity::Severity;

pub(super) fn detect<'a>(input: &Input<'a>) -> Vec<Detection<'a>> {
    let Some(vlans) = &input.controls.vlans else {
        return Vec::new();
    };

    let found = input.devices().filter_map(|row| {
        let position = vlans.position(row, input.sessions, &input.snapshot.radius_hosts);
        let (session, subject, severity, texts) = match position {
            Position::Wrong(session, vlan) if row.needs_naming() => {
                (session, format!("vlan-{vlan}"), Severity::High, WRONG)
            }
            Position::Wrong(session, vlan) => {
                (session, format!("vlan-{vlan}"), Severity::Medium, WRONG)
            }
            Position::InQuarantine(session) => (
                session,
                "released".to_owned(),
                Severity::High,
                IN_QUARANTINE,
            ),
            Position::Escaped(session) => (session, "isolated".to_owned(), Severity::High, ESCAPED),
            Position::Right(_) | Position::Unknown => return None,
        };

        let why = format!(
            "it is in VLAN {} at {}",
            session.vlan,
            describe_port(session)
        );
        Some(Detection {
            subject,
            ..detection(row, severity, texts, why)
        })
    });
    found.collect()
}

const WRONG: (&str, &str) = (
    "a device is in the wrong VLAN",
    "`ward vlan list` shows the VLAN that it should have. Correct the switch port, or the \
     segment's --vlan, and let the device authenticate again.",
);
const IN_QUARANTINE: (&str, &str) = (
    "a device is in the quarantine VLAN without an order",
    "End its session at the switch, so that it authenticates again. If it shares its port with an \
     isolated device, give it another port.",
);
const ESCAPED: (&str, &str) = (
    "an isolated device is outside of the quarantine VLAN",
    "`ward device show` says what the switch has answered. Shut its port down until the switch \
     applies the VLAN that RADIUS gives it.",
);

#[cfg(test)]
mod tests {
    use collector_api::v1::{RadiusHost, RadiusOrder, SwitchSession};
    use inventory::Field;
    use inventory::testing::{Site, stored};
    use kms_client::model::ContainLevel;
    use segments::Segment;
    use segments::vlan::{Assignments, Sessions, VlanDocuments};

    use super::*;
    use crate::evaluation::detection::Controls;
    use crate::evaluation::rules::testing::input;
    use crate::evaluation::vlans::Vlans;

    /// The subject of the finding on a pump that belongs into VLAN 30.
    fn subject(level: ContainLevel, vlan: u32, has_ended: bool) -> Option<String> {
        let session = SwitchSession {
            mac: "02:00:00:00:00:01".to_owned(),
            vlan,
            has_ended,
            ..SwitchSession::default()
        };
        let mut site = Site::new();
        let fields = [(Field::Mac, "0200.0000.0001"), (Field::Model, "P3")];
        site.enroll("pump", &fields).containment.level = level;
        site.observed.status.radius_hosts.push(RadiusHost {
            orders: vec![RadiusOrder {
                mac: session.mac.clone(),
                vlan: 666,
                is_answered: true,
                session: Some(session.clone()),
                ..RadiusOrder::default()
            }],
            ..RadiusHost::default()
        });

        let snapshot = site.snapshot();
        let controls = controls(&site);
        let input = Input {
            sessions: &Sessions::from_iter([session]),
            ..input(&snapshot, &controls)
        };
        detect(&input).pop().map(|found| found.subject)
    }

    fn controls(site: &Site) -> Controls {
        let segment = Segment {
            vlan: 30,
            models: vec!["P3".to_owned()],
            ..Segment::default()
        };
        let documents = VlanDocuments {
            segments: [("icu".to_owned(), stored(segment))].into(),
            ..VlanDocuments::default()
        };

        Controls {
            vlans: Some(Vlans {
                assignments: Assignments::new(&documents, &site.declared),
                quarantine_vlan: 666,
            }),
            ..Controls::default()
        }
    }

    #[test]
    fn a_session_in_another_vlan_is_a_finding() {
        use ContainLevel::{Isolate, Restrict};

        for (level, vlan, has_ended, expected) in [
            (Restrict, 30, false, None),
            (Restrict, 0, false, None),
            (Restrict, 40, true, None),
            (Restrict, 40, false, Some("vlan-30")),
            (Restrict, 666, false, Some("released")),
            (Isolate, 666, false, None),
            (Isolate, 30, false, Some("isolated")),
        ] {
            let found = subject(level, vlan, has_ended);
            assert_eq!(found.as_deref(), expected, "{level:?} in {vlan}");
        }
    }
}
