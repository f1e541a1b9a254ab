//! A device and its server that agree on TLS before 1.2 (RFC 8996), or on none on a `tls` route.

use collector_api::tls::TlsVersion;
use collector_api::v1::Evidence;

use super::evidence::{conversations, detection, direction, is_reverse};
use crate::evaluation::detection::{Detection, Input};
use crate::severity::Severity;

pub(super) fn detect<'a>(input: &Input<'a>) -> Vec<Detection<'a>> {
    let all = conversations(input).into_iter();
    let weak = all.filter_map(|(row, peer, conversation)| {
        let (severity, version) = conversation.tls_versions().find_map(|tls| match tls {
            TlsVersion::Plaintext => (peer.protocol == "tls").then_some((Severity::High, "no TLS")),
            TlsVersion::Ssl3 => Some((Severity::High, tls.as_str())),
            TlsVersion::Tls10 | TlsVersion::Tls11 => Some((Severity::Medium, tls.as_str())),
            TlsVersion::Tls12 | TlsVersion::Tls13 | TlsVersion::Undecrypted => None,
        })?;
        let why = format!("{version} {}", direction(peer));
        Some(Detection {
            subject: peer.name.clone(),
            evidence: Some(Evidence::of_conversation(is_reverse(peer))),
            ..detection(row, severity, (TITLE, REMEDY), why)
        })
    });
    weak.collect()
}

const TITLE: &str = "TLS is weak";
const REMEDY: &str = "Enable TLS 1.2 or 1.3 on the device and on its server, and disable older \
    versions. If the device has neither, ask its vendor for an update, and connect it directly to \
    its gateway.";

#[cfg(test)]
mod tests {
    use super::super::testing::*;

    #[test]
    fn versions_before_1_2_are_weak_and_none_is_only_on_a_tls_route() {
        let with = |protocol: &str, tls: &str| {
            [talking(|talk| {
                protocol.clone_into(&mut talk.id.as_mut().unwrap().protocol);
                (talk.device_tls, talk.server_tls) = (tls.to_owned(), String::new());
            })]
        };
        check(
            Rule::WeakTls,
            with("tls", "TLS 1.1"),
            &["ct-1 pacs medium: TLS is weak: TLS 1.1 to pacs"],
        );
        check(
            Rule::WeakTls,
            with("tls", "SSL 3"),
            &["ct-1 pacs high: TLS is weak: SSL 3 to pacs"],
        );
        check(
            Rule::WeakTls,
            with("tls", "none"),
            &["ct-1 pacs high: TLS is weak: no TLS to pacs"],
        );
        check(Rule::WeakTls, with("tls", "TLS 1.2"), &[]);
        check(Rule::WeakTls, with("dicom", "none"), &[]);
    }
}
