//! A signature of Suricata has matched traffic of a device.

use collector_api::alert::AlertKind;

use super::evidence::{of_alerts, traffic};
use crate::evaluation::detection::{Detection, Input};

pub(super) fn detect<'a>(input: &Input<'a>) -> Vec<Detection<'a>> {
    of_alerts(input, (AlertKind::Signature, REMEDY), |alert| {
        let title = if alert.title.is_empty() {
            format!("signature {}", alert.id)
        } else {
            alert.title.clone()
        };
        (title, traffic("Suricata", alert))
    })
}

const REMEDY: &str = "Read the alert in Suricata's log, which has the packets. If the device may be \
    compromised, call its contact and see `ward device contain --dry-run`.";

#[cfg(test)]
mod tests {
    use super::super::testing::*;
    use super::*;

    #[test]
    fn alerts_are_grouped_by_their_signature() {
        let rdp = alerted(AlertKind::Signature, "1:7", |alert| {
            (alert.title, alert.peer) = ("RDP exploit".into(), "192.0.2.7".into());
            alert.cves.push("CVE-2019-0708".into());
        });
        let expected = [
            "ct-1 1:7 high: RDP exploit: Suricata saw it in traffic from 192.0.2.7 (CVE-2019-0708)",
            "ct-1 1:8 high: signature 1:8: Suricata saw it",
        ];
        check(
            Rule::SuricataAlert,
            [rdp, alerted(AlertKind::Signature, "1:8", |_| {})],
            &expected,
        );
    }
}
