//! What a route's rules would have refused in audit mode, and whether they can be enforced.

use std::collections::BTreeMap;
use std::time::Duration;

use collector_api::v1;
use common::status::Status;
use common::text::{counted, first_of};
use common::time::{DAY_MS, age, age_of};
use protocols::filter::ReportedViolation;
use routes::{Route, RulesDigest};
use serde::Serialize;

use crate::gateway_row::GatewayRow;
use crate::row::Row;
use crate::snapshot::Snapshot;

/// What the collector knows of exactly the rules that a route has. Escape its texts for display.
#[derive(Debug, Clone, Serialize)]
pub struct RuleAudit {
    /// When the first connection was checked against them; `None` if none is known.
    pub since_ms: Option<u64>,
    /// How many messages they would have refused.
    pub count: u64,
    pub messages: Vec<v1::AuditedMessages>,
    /// Good if the device has sent for [`AUDIT_DAYS`] since the last of them.
    pub readiness: Status,
    /// All of this in one sentence.
    pub summary: String,
}

impl RuleAudit {
    #[must_use]
    pub fn of(route: &Route, snapshot: &Snapshot) -> Self {
        if !snapshot.is_observed {
            return Self::unknown("the collector has not answered");
        }
        let digest = RulesDigest::of(&route.allow).to_string();
        let row = snapshot.row(&route.device);
        let all = row
            .into_iter()
            .flat_map(|row| conversations(row, &route.service));
        let all = all.filter_map(|it| Some((it.last_seen_ms, it.audit.as_ref()?)));
        let (times, audits): (Vec<u64>, Vec<&v1::RuleAudit>) =
            all.filter(|(_, audit)| audit.rules == digest).unzip();
        let (Some(since_ms), Some(seen_ms)) = (
            audits.iter().map(|it| it.since_ms).min(),
            times.into_iter().max(),
        ) else {
            return Self::unknown(
                "no connection is known that was checked against these rules; they apply to new \
                 connections",
            );
        };
        let messages: Vec<_> = audits.iter().flat_map(|it| it.messages.clone()).collect();
        let others: u64 = audits.iter().map(|it| it.others).sum();
        let count = messages.iter().map(|it| it.count).sum::<u64>() + others;
        // What a former device with this id has sent is no evidence.
        let start_ms = since_ms.max(row.map_or(0, |it| it.history_start_ms));
        let last_ms = audits.iter().map(|it| it.last_ms).fold(start_ms, u64::max);
        let edge = snapshot.edge(&route.edge);
        // After input that was not understood, the rest of its connection was not checked.
        let is_unchecked = |messages: &v1::AuditedMessages| {
            ReportedViolation::parse(&messages.detail).class.is_none()
        };
        let readiness = if others > 0 || messages.iter().any(is_unchecked) {
            Status::bad("some of its traffic could not be checked or listed", "")
        } else if !edge.is_some_and(GatewayRow::is_reporting) {
            Status::unknown(format!("{} does not report", route.edge))
        } else {
            readiness(count, last_ms, seen_ms, snapshot.now_ms)
        };
        let kinds: Vec<_> = messages.iter().map(kind).collect();
        let found = match count {
            0 => "nothing was reported".to_owned(),
            _ => format!(
                "would have refused {}: {}",
                counted(count, "message"),
                first_of(&kinds, 5)
            ),
        };
        let duration = age(since_ms, snapshot.now_ms);
        Self {
            since_ms: Some(since_ms),
            count,
            summary: format!("for {duration}: {found}; {readiness}"),
            messages,
            readiness,
        }
    }

    fn unknown(missing: &str) -> Self {
        Self {
            since_ms: None,
            count: 0,
            messages: Vec::new(),
            readiness: Status::unknown(missing),
            summary: format!("unknown: {missing}"),
        }
    }
}

/// The conversations in which a device connects to a service.
pub fn conversations<'a>(row: &'a Row, service: &str) -> Vec<&'a v1::Conversation> {
    let peers = row.peers.iter().filter(|peer| peer.name == service);
    let all = peers.filter_map(|peer| peer.conversation.as_ref());
    all.filter(|it| it.id.as_ref().is_some_and(|id| !id.reverse))
        .collect()
}

/// Whether `digest` names rules in which `rule` is the empty list that learning starts with.
/// `route` gives the other rules, and may be older or newer than the digest.
#[must_use]
pub fn is_learning(rule: &str, digest: &str, route: Option<&Route>) -> bool {
    let others = route.map(|route| route.allow.clone());
    let mut candidates = others.into_iter().chain([BTreeMap::new()]);
    candidates.any(|mut allow| {
        allow.insert(rule.to_owned(), Vec::new());
        RulesDigest::of(&allow).to_string() == digest
    })
}

fn kind(message: &v1::AuditedMessages) -> &str {
    match message.detail.as_str() {
        "" => "other kinds",
        detail => detail,
    }
}

/// Only the days up to the last traffic count: a device that is switched off proves nothing.
fn readiness(count: u64, last_ms: u64, seen_ms: u64, now_ms: u64) -> Status {
    let days = seen_ms.min(now_ms).saturating_sub(last_ms) / DAY_MS;
    let passed = format!(
        "{} of traffic without an audited message",
        counted(days, "day")
    );
    if days >= AUDIT_DAYS {
        let age_max = Duration::from_millis(AUDIT_DAYS * DAY_MS);
        let seen = format!("{passed}, last seen");
        return Status::observed(seen, age_of(seen_ms, now_ms), age_max);
    }
    let missing = format!("{passed}, and enforcing needs {AUDIT_DAYS}");
    if count == 0 {
        Status::unknown(missing)
    } else {
        Status::bad(missing, "")
    }
}

/// Rules are enforced after so many days without an audited message.
pub const AUDIT_DAYS: u64 = 14;

#[cfg(test)]
mod tests {
    use routes::{AllowMode, Service};

    use super::*;
    use crate::row::Peer;

    /// On day 130, of rules that are audited since day 100.
    fn audit(change: impl FnOnce(&mut v1::Conversation, &mut v1::RuleAudit)) -> RuleAudit {
        audit_since(0, change)
    }

    fn audit_since(
        history_start_ms: u64,
        change: impl FnOnce(&mut v1::Conversation, &mut v1::RuleAudit),
    ) -> RuleAudit {
        let service = Service::new("lab", "hl7", "lis:1");
        let listen = "10.0.0.4:1";
        let mut route = Route::new(
            "mon-1",
            &service,
            "edge",
            listen.parse().unwrap(),
            Vec::new(),
        );
        route.allow.insert("hl7".into(), vec!["ORU^*".into()]);
        AllowMode::Audit.apply_to(&mut route.allow);
        let mut audit = v1::RuleAudit {
            rules: RulesDigest::of(&route.allow).to_string(),
            since_ms: 100 * DAY_MS,
            ..Default::default()
        };
        let mut conversation = v1::Conversation {
            id: Some(Default::default()),
            last_seen_ms: 130 * DAY_MS,
            ..Default::default()
        };
        change(&mut conversation, &mut audit);
        conversation.audit = Some(audit);
        let peer = Peer {
            name: "lab".into(),
            conversation: Some(conversation),
            ..Peer::default()
        };
        let mut edge = GatewayRow::default();
        edge.gateway.id = "edge".into();
        edge.reporter = Some(v1::Reporter {
            reporting: true,
            ..Default::default()
        });
        let snapshot = Snapshot {
            now_ms: 130 * DAY_MS,
            is_observed: true,
            rows: vec![Row {
                id: "mon-1".into(),
                peers: vec![peer],
                history_start_ms,
                ..Row::default()
            }],
            gateways: vec![edge],
            ..Snapshot::default()
        };
        RuleAudit::of(&route, &snapshot)
    }

    fn with_message(detail: &str, day: u64) -> RuleAudit {
        audit(|_, audit| {
            audit.last_ms = day * DAY_MS;
            audit.messages.push(v1::AuditedMessages {
                detail: detail.into(),
                count: 3,
                ..Default::default()
            });
        })
    }

    #[test]
    fn rules_are_ready_after_14_days_of_traffic_without_an_audited_message() {
        assert!(audit(|_, _| ()).readiness.is_good());
        assert!(with_message("hl7: QRY^A19", 116).readiness.is_good());
        let recent = with_message("hl7: QRY^A19", 117);
        assert!(recent.readiness.is_bad());
        let expected = "for 30 days: would have refused 3 messages: hl7: QRY^A19; 13 days of";
        assert!(recent.summary.starts_with(expected), "{}", recent.summary);
    }

    #[test]
    fn other_rules_a_silent_device_and_unchecked_traffic_are_no_evidence() {
        let other = audit(|_, audit| audit.rules = "00".into());
        assert!(other.summary.starts_with("unknown: ") && !other.readiness.is_good());
        for day in [101, 115] {
            let silent = audit(|conversation, _| conversation.last_seen_ms = day * DAY_MS);
            assert!(!silent.readiness.is_good(), "{day}");
        }
        assert!(with_message("malformed", 100).readiness.is_bad());
    }

    #[test]
    fn the_days_of_a_replaced_device_count_from_its_enrolment() {
        assert!(audit_since(116 * DAY_MS, |_, _| ()).readiness.is_good());
        assert!(!audit_since(117 * DAY_MS, |_, _| ()).readiness.is_good());
    }
}
