//! Decides whether Ward mitigates a vulnerability on a device (ADR 0062). In doubt it does not.

use collector_api::v1::FindingVulnerability;
use common::time::DAY_MS;

use super::evidence::bypasses_tunnel;
use super::subject::{Subject, time};
use crate::limits::EVIDENCE_DAYS;

#[derive(Debug, thiserror::Error)]
pub(super) enum NotMitigated {
    #[error("it is attacked from the device's own network, before the tunnel begins")]
    AdjacentAttack,
    #[error("it is not attacked over the network")]
    LocalAttack,
    #[error("the advisory does not say from where it is attacked")]
    UnknownAttack,
    #[error("its weakness, {0}, is not a lack of encryption or authentication on the network")]
    OtherWeakness(String),
    #[error("the advisory names no weakness")]
    UnknownWeakness,
    #[error("its traffic to {name} went past the tunnel in plain text ({seen})")]
    PastTunnel { name: String, seen: String },
    #[error("its traffic to {name} goes past Ward ({seen})")]
    PastWard { name: String, seen: String },
    #[error("the audit of its box is incomplete, so traffic past Ward cannot be ruled out")]
    IncompleteAudit,
    #[error("the author may not read policies, so an order for plain text cannot be ruled out")]
    UnknownPolicies,
    #[error("an order lets its traffic to {0} go past the tunnel in plain text")]
    PlaintextOrder(String),
    #[error("no traffic of the device has passed Ward")]
    NoTraffic,
    #[error("no traffic of the device has passed Ward in the last {EVIDENCE_DAYS} days")]
    NoRecentTraffic,
}

/// What Ward does, and what it leaves.
pub(super) fn mitigation(
    subject: &Subject,
    vulnerability: &FindingVulnerability,
) -> Result<String, NotMitigated> {
    let effect = effect(vulnerability)?;
    check_traffic(subject)?;
    Ok(format!(
        "{effect} {} A host that reaches the device or the server without passing a gateway is \
         not stopped, and the device stays vulnerable.",
        subject.last_metres()
    ))
}

fn effect(vulnerability: &FindingVulnerability) -> Result<&'static str, NotMitigated> {
    let mut metrics = vulnerability.cvss_vector.split(['/', '(', ')']);
    match metrics.find_map(|it| it.strip_prefix("AV:")) {
        Some("N") => {}
        Some("A") => return Err(NotMitigated::AdjacentAttack),
        Some(_) => return Err(NotMitigated::LocalAttack),
        None => return Err(NotMitigated::UnknownAttack),
    }
    let cwe = &vulnerability.cwe;
    match cwe.strip_prefix("CWE-").and_then(|it| it.parse().ok()) {
        Some(number) if UNPROTECTED_TRANSPORT.contains(&number) => Ok(
            "Ward mitigates this in part: between its gateways, the device's traffic is encrypted \
             and protected against changes by mutual TLS 1.3.",
        ),
        Some(number) if MISSING_AUTHENTICATION.contains(&number) => Ok(
            "Ward mitigates this in part: its gateways authenticate each other by mutual TLS 1.3 \
             and forward only the device's routes, so a host between them cannot join the \
             device's connections. Ward adds no login to the device, and recognises it by its \
             listener and address.",
        ),
        Some(_) => Err(NotMitigated::OtherWeakness(cwe.clone())),
        None => Err(NotMitigated::UnknownWeakness),
    }
}

/// Succeeds if all that is known of the device's traffic passes the tunnel, and did so recently.
fn check_traffic(subject: &Subject) -> Result<(), NotMitigated> {
    let peers = subject.current_peers();
    if let Some(peer) = peers.clone().find(|it| bypasses_tunnel(it)) {
        let name = peer.name.clone();
        let seen = time(peer.last_seen_ms);
        return Err(match peer.conversation {
            Some(_) => NotMitigated::PastTunnel { name, seen },
            None => NotMitigated::PastWard { name, seen },
        });
    }
    if subject.row.coverage.is_incomplete() {
        return Err(NotMitigated::IncompleteAudit);
    }
    let Some(policies) = &subject.policies else {
        return Err(NotMitigated::UnknownPolicies);
    };
    let mut decisions = policies.services.iter();
    if let Some(decision) = decisions.find(|it| !it.plaintext_orders.is_empty()) {
        return Err(NotMitigated::PlaintextOrder(decision.service.clone()));
    }
    match peers.map(|it| it.last_seen_ms).max() {
        None => Err(NotMitigated::NoTraffic),
        Some(ms) if subject.now_ms.saturating_sub(ms) > EVIDENCE_DAYS * DAY_MS => {
            Err(NotMitigated::NoRecentTraffic)
        }
        Some(_) => Ok(()),
    }
}

/// The CWEs for clear text, missing or weak encryption, unprotected credentials in transit, replay,
/// a man in the middle, and missing integrity of messages.
const UNPROTECTED_TRANSPORT: [u32; 10] = [294, 295, 300, 311, 319, 326, 327, 353, 523, 924];

/// The CWEs for missing, improper and spoofable authentication. Not those for hard-coded or weak
/// passwords, which work through a tunnel as well.
const MISSING_AUTHENTICATION: [u32; 4] = [287, 290, 306, 940];

#[cfg(test)]
mod tests {
    use collector_api::v1::Conversation;
    use inventory::Peer;

    use super::*;
    use crate::vex::subject::Policies;

    const NETWORK: &str = "CVSS:3.1/AV:N/AC:L";

    /// A device with peers that were seen on day 100; `None` is a peer past Ward.
    fn device(day: u64, fallbacks: &[Option<bool>]) -> Subject {
        let peer = |fallback: &Option<bool>| Peer {
            last_seen_ms: 100 * DAY_MS,
            conversation: fallback.map(|plaintext_fallback| Conversation {
                plaintext_fallback,
                ..Conversation::default()
            }),
            ..Peer::default()
        };
        let mut subject = Subject {
            now_ms: day * DAY_MS,
            policies: Some(Policies::default()),
            ..Subject::default()
        };
        subject.row.peers = fallbacks.iter().map(peer).collect();
        subject
    }

    fn check(subject: &Subject, cwe: &str, vector: &str) -> Result<String, NotMitigated> {
        let vulnerability = FindingVulnerability {
            cwe: cwe.to_owned(),
            cvss_vector: vector.to_owned(),
            ..FindingVulnerability::default()
        };
        mitigation(subject, &vulnerability)
    }

    #[test]
    fn only_missing_encryption_or_authentication_on_the_network_is_mitigated() {
        let subject = device(101, &[Some(false)]);
        for (cwe, vector) in [("CWE-319", NETWORK), ("CWE-306", "AV:N/AC:L/Au:N")] {
            let text = check(&subject, cwe, vector).unwrap();
            assert!(text.contains("last metre") && text.contains("stays in clear"));
        }
        for (cwe, vector) in [
            ("CWE-319", "CVSS:3.1/AV:A/AC:L"),
            ("CWE-319", "CVSS:3.1/MAV:N/AV:P"),
            ("CWE-319", ""),
            ("CWE-798", NETWORK),
            ("", NETWORK),
        ] {
            assert!(check(&subject, cwe, vector).is_err(), "{cwe} {vector}");
        }
    }

    #[test]
    fn nothing_is_mitigated_without_recent_traffic_that_all_passes_the_tunnel() {
        for (subject, expected) in [
            (device(101, &[]), "no traffic"),
            (device(108, &[Some(false)]), "last 7 days"),
            (device(101, &[Some(false), None]), "past Ward"),
            (device(101, &[Some(false), Some(true)]), "plain text"),
        ] {
            let reason = check(&subject, "CWE-319", NETWORK).unwrap_err().to_string();
            assert!(reason.contains(expected), "{reason}");
        }
    }
}
