//! A notice of Zeek names a device.

use collector_api::alert::AlertKind;

use super::evidence::{of_alerts, traffic};
use crate::evaluation::detection::{Detection, Input};

pub(super) fn detect<'a>(input: &Input<'a>) -> Vec<Detection<'a>> {
    of_alerts(input, (AlertKind::Notice, REMEDY), |alert| {
        (alert.id.clone(), traffic("Zeek", alert))
    })
}

const REMEDY: &str = "Read the notice in Zeek's log, which has the details. If the device may be \
    compromised, call its contact and see `ward device contain --dry-run`.";

#[cfg(test)]
mod tests {
    use super::super::testing::*;
    use super::*;

    #[test]
    fn a_notice_is_named_by_its_type() {
        let scan = alerted(AlertKind::Notice, "Scan::Port_Scan", |_| {});
        check(
            Rule::ZeekNotice,
            [scan],
            &["ct-1 Scan::Port_Scan high: Scan::Port_Scan: Zeek saw it"],
        );
    }
}
