//! A password that crosses a connection without TLS (ADR 0060).

use collector_api::tls::TlsVersion;
use collector_api::v1::Evidence;

use super::evidence::{conversations, detection, direction, is_reverse};
use crate::evaluation::detection::{Detection, Input};
use crate::severity::Severity;

pub(super) fn detect<'a>(input: &Input<'a>) -> Vec<Detection<'a>> {
    let mut detections = Vec::new();
    for (row, peer, conversation) in conversations(input) {
        // A side that is not reported yet is not taken to be in clear.
        let mut sides = conversation.tls_versions();
        if !conversation.plaintext_fallback && sides.all(|it| it != TlsVersion::Plaintext) {
            continue;
        }
        detections.extend(conversation.passwords.iter().filter_map(|used| {
            let why = format!("{} {}", used.mechanism()?.label(), direction(peer));
            Some(Detection {
                subject: format!("{}/{}", peer.name, used.mechanism),
                since_ms: used.first_seen_ms,
                evidence: Some(Evidence::of_conversation(is_reverse(peer))),
                ..detection(row, Severity::High, (TITLE, REMEDY), why)
            })
        }));
    }
    detections
}

const TITLE: &str = "a password crosses the wire";
const REMEDY: &str = "Switch on TLS between the device and its edge gateway, and between the core \
    gateway and the server; then change the password. If either cannot use TLS, connect it \
    directly to its gateway, and give the device a password that opens nothing else.";

#[cfg(test)]
mod tests {
    use collector_api::password::Mechanism;

    use super::super::testing::*;

    fn with(device_tls: &str, server_tls: &str, change: fn(&mut v1::Conversation)) -> [Row; 1] {
        [talking(|talk| {
            (talk.device_tls, talk.server_tls) = (device_tls.to_owned(), server_tls.to_owned());
            talk.passwords.push(v1::ObservedPassword {
                mechanism: Mechanism::HttpBasic.to_string(),
                ..v1::ObservedPassword::default()
            });
            change(talk);
        })]
    }

    #[test]
    fn a_password_is_in_clear_where_either_side_has_no_tls_or_the_tunnel_is_bypassed() {
        let found = "ct-1 pacs/http-basic high: a password crosses the wire: HTTP Basic to pacs";
        let tls = "TLS 1.2";
        check(Rule::ClearPassword, with("none", tls, |_| {}), &[found]);
        check(Rule::ClearPassword, with(tls, "none", |_| {}), &[found]);
        check(
            Rule::ClearPassword,
            with(tls, tls, |it| it.plaintext_fallback = true),
            &[found],
        );
        let reverse = with("none", "", |it| it.id.as_mut().unwrap().reverse = true);
        check(
            Rule::ClearPassword,
            reverse,
            &[&found.replace("to pacs", "from pacs")],
        );
        check(Rule::ClearPassword, with(tls, tls, |_| {}), &[]);
        check(Rule::ClearPassword, with(tls, "", |_| {}), &[]);
        check(
            Rule::ClearPassword,
            with("none", "none", |it| it.passwords.clear()),
            &[],
        );
        check(
            Rule::ClearPassword,
            with("none", "none", |it| it.last_seen_ms = day(70)),
            &[],
        );
    }
}
