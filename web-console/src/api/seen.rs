//! Digests of what a page shows of a finding. The page returns them with a decision, which is
//! refused if they have changed: nobody decides about a device or version that they did not see.

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use collector_api::finding::FindingState;
use collector_api::v1::{Finding, Occurrence};
use ring::digest::{SHA256, digest};
use serde_json::json;

use super::declare::unconfirmed_end;

/// Of one device: what a decision is bound to, and the decision and patch that it would replace.
pub(super) fn of_device(finding: &Finding, on: &Occurrence) -> String {
    let device = (&on.device_id, on.enrolled_ms, &on.fingerprint);
    let product = (&on.vendor, &on.model, &on.version, &on.vulnerability_ids);
    let decided = (&on.state, &on.decision, &on.patch, unconfirmed_end(on));
    let about = (
        &finding.rule,
        &finding.subject,
        &on.match_digest,
        &on.products,
    );
    let cves_of_check = on
        .vulnerability_ids
        .is_empty()
        .then_some(finding.scanned_vulnerabilities.len());
    let all = json!([about, device, product, decided, cves_of_check]);
    encode(&all.to_string())
}

/// Of all devices on which it is detected.
pub(super) fn of_finding(finding: &Finding) -> String {
    let all = finding.occurrences.iter();
    let detected = all.filter(|it| !it.is(FindingState::Resolved));
    let mut digests: Vec<_> = detected.map(|it| of_device(finding, it)).collect();
    digests.sort();
    encode(&digests.concat())
}

pub(super) fn encode(text: &str) -> String {
    URL_SAFE_NO_PAD.encode(&digest(&SHA256, text.as_bytes()).as_ref()[..DIGEST_BYTES])
}

const DIGEST_BYTES: usize = 15;
