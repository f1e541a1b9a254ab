//! A certificate of a device, of its listener or of its server that ends within 30 days. Those of
//! tunnels are renewed by Ward.

use collector_api::tls::CertificateUsage;
use collector_api::v1::Evidence;
use common::time::{DAY_MS, date};
use inventory::limits::CERTIFICATE_WARNING_MS;

use super::evidence::{detection, observed};
use crate::evaluation::detection::{Detection, Input};
use crate::severity::Severity;

pub(super) fn detect<'a>(input: &Input<'a>) -> Vec<Detection<'a>> {
    let all = observed(input).flat_map(|(row, it)| it.certificates.iter().map(move |it| (row, it)));
    let ending = all.filter_map(|(row, certificate)| {
        let ends_ms = certificate.not_after_ms;
        let (severity, title, verb) = match ends_ms.saturating_sub(input.now_ms) {
            0 => (Severity::High, "a certificate has expired", "ended"),
            1..URGENT_MS => (Severity::High, "a certificate ends soon", "ends"),
            URGENT_MS..CERTIFICATE_WARNING_MS => {
                (Severity::Medium, "a certificate ends soon", "ends")
            }
            CERTIFICATE_WARNING_MS.. => return None,
        };
        let usage = &certificate.usage;
        let name = &certificate.subject;
        let why = format!(
            "the {usage}'s certificate {name} {verb} on {}",
            date(ends_ms)
        );
        Some(Detection {
            // Each device has its own; many share that of a listener or a server.
            subject: if certificate.usage() == Some(CertificateUsage::Device) {
                usage.clone()
            } else {
                format!("{usage}/{name}")
            },
            evidence: Some(Evidence::of_day(ends_ms)),
            ..detection(row, severity, (title, REMEDY), why)
        })
    });
    ending.collect()
}

const URGENT_MS: u64 = 7 * DAY_MS;

const REMEDY: &str = "Get a new certificate from its issuer, and install it on the device, at the \
    edge gateway's listener or on the server. The finding is resolved when the device next \
    connects.";

#[cfg(test)]
mod tests {
    use super::super::testing::*;

    #[test]
    fn a_certificate_counts_from_thirty_days_before_its_end() {
        let ending = |usage: &str, ends| {
            [device("ct-1", |seen| {
                let certificate = |usage: &str, ends| collector_api::v1::CertificateSeen {
                    usage: usage.into(),
                    subject: "CN=x".into(),
                    not_after_ms: day(ends),
                    ..Default::default()
                };
                seen.certificates = vec![
                    certificate("listener", TODAY + 90),
                    certificate(usage, ends),
                ];
            })]
        };
        let soon = "ct-1 server/CN=x medium: a certificate ends soon: \
            the server's certificate CN=x ends on 1970-05-10";
        check(Rule::Certificate, ending("server", TODAY + 29), &[soon]);
        let urgent = soon.replace("medium", "high").replace("05-10", "04-17");
        check(Rule::Certificate, ending("server", TODAY + 6), &[&urgent]);
        let expired = "ct-1 device high: a certificate has expired: \
            the device's certificate CN=x ended on 1970-04-11";
        check(Rule::Certificate, ending("device", TODAY), &[expired]);
        check(Rule::Certificate, ending("server", TODAY + 30), &[]);
    }
}
