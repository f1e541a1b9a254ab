//! Zeek has logged a connection of a device without encryption, past Ward.

use collector_api::alert::AlertKind;

use super::evidence::{of_alerts, traffic};
use crate::evaluation::detection::{Detection, Input};

pub(super) fn detect<'a>(input: &Input<'a>) -> Vec<Detection<'a>> {
    of_alerts(input, (AlertKind::ClearText, REMEDY), |alert| {
        let title = format!("{} without encryption", alert.id.to_uppercase());
        (title, traffic("Zeek", alert))
    })
}

const REMEDY: &str = "Switch the device to the encrypted form of the protocol, or pass the \
    connection through Ward with `ward route add`. Change the passwords that it has carried.";

#[cfg(test)]
mod tests {
    use super::super::testing::*;
    use super::*;

    #[test]
    fn a_service_is_named_with_its_first_peer() {
        let ftp = alerted(AlertKind::ClearText, "ftp", |alert| {
            (alert.peer, alert.is_source) = ("10.8.0.1".into(), true);
        });
        let found = "ct-1 ftp high: FTP without encryption: Zeek saw it in traffic to 10.8.0.1";
        check(Rule::ClearTextService, [ftp], &[found]);
    }
}
