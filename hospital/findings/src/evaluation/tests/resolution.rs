//! A finding stays open when its evidence goes away, and is resolved by other evidence.

use collector_api::v1;
use common::time::DAY_MS;
use inventory::{GatewayRow, Row, RowRoute, State};

use crate::evaluation::refused::Refused;
use crate::evaluation::resolution;
use crate::evaluation::rule::Rule;
use crate::evaluation::rules::testing::talking;
use crate::evaluation::testing::{Site, assert_resolved, assert_unresolved, device};

/// `ct-1` as it talks now, with TLS and a name and a certificate of its own.
fn in_order(site: &Site, change: fn(&mut v1::Conversation, &mut v1::ObservedDevice)) -> Row {
    let mut seen = v1::ObservedDevice {
        last_seen_ms: site.now_ms(),
        ae_title: "CT1".to_owned(),
        certificates: vec![v1::CertificateSeen {
            usage: "device".to_owned(),
            not_after_ms: site.now_ms() + 900 * DAY_MS,
            ..Default::default()
        }],
        ..Default::default()
    };
    let mut row = talking(|talk| {
        talk.last_seen_ms = site.now_ms();
        (talk.device_tls, talk.server_tls) = ("TLS 1.3".into(), "TLS 1.3".into());
        change(talk, &mut seen);
    });
    row.observed = Some(seen);
    row
}

#[test]
fn what_gateways_have_found_ends_only_by_later_traffic() {
    let check = |reason, fault| {
        let mut site = Site::default();
        let reporter = Some(v1::Reporter {
            reporting: true,
            ..Default::default()
        });
        site.snapshot.gateways.push(GatewayRow {
            reporter,
            ..Default::default()
        });
        let row = in_order(&site, fault);
        assert!(site.history_of(row.clone()).contains("opened"), "{reason}");
        site.elapsed_ms += 40 * DAY_MS;
        let aged = site.history_of(row);
        assert_unresolved(&(aged + &site.history_of(device("ct-1", |_| {}))));
        let row = in_order(&site, |_, _| {});
        assert_resolved(&site.history_of(row), reason);
    };
    check("used the tunnel", |talk, _| talk.plaintext_fallback = true);
    check("used TLS 1.2", |talk, _| talk.device_tls = "TLS 1.0".into());
    check("TLS on both sides", |talk, _| {
        talk.device_tls = "none".into();
        talk.passwords.push(v1::ObservedPassword {
            mechanism: "dicom".into(),
            ..Default::default()
        });
    });
    check("now states CT1", |_, seen| {
        seen.ae_title = "STORESCU".into()
    });
    check("now uses a certificate", |_, seen| {
        seen.certificates[0].not_after_ms = seen.last_seen_ms
    });
    check("no further gap", |_, seen| {
        seen.last_archive_gap_ms = seen.last_seen_ms
    });
    check("sent again", |_, seen| {
        seen.reported_silent_since_ms = seen.last_seen_ms
    });
}

#[test]
fn a_rejection_ends_only_by_a_later_positive_answer() {
    let mut site = Site::default();
    let mut answered = |rejecting, accepted_ms| {
        let row = talking(|talk| {
            talk.last_seen_ms = site.now_ms();
            talk.answers = Some(v1::Answers {
                rejecting,
                accepted_ms,
                rejected_ms: 2,
                ..Default::default()
            });
        });
        site.history_of(row)
    };
    assert!(answered(true, 1).contains("opened"));
    assert_unresolved(&answered(false, 1));
    assert_resolved(&answered(false, 3), "was answered positively");
}

#[test]
fn an_unused_route_ends_by_its_use_change_or_removal() {
    let check = |reason, change: fn(&mut Row, u64)| {
        let mut site = Site::default();
        let mut row = talking(|_| {});
        row.routes.push(RowRoute {
            service: "pacs".to_owned(),
            ..Default::default()
        });
        let mut edge = GatewayRow::default();
        edge.reporter.get_or_insert_default().last_report_ms = site.now_ms();
        site.snapshot.gateways.push(edge);
        assert!(site.history_of(row.clone()).contains("opened"));
        site.snapshot.gateways.clear();
        assert_unresolved(&site.history_of(row.clone()));
        change(&mut row, site.now_ms());
        assert_resolved(&site.history_of(row), reason);
    };
    check("was used", |row, now_ms| row.peers[0].last_seen_ms = now_ms);
    check("was changed", |row, now_ms| {
        row.routes[0].changed_ms = now_ms
    });
    check("was removed", |row, _| row.routes.clear());
    check("not expected to send", |row, _| row.state = State::Absent);
}

#[test]
fn a_shared_name_ends_by_another_name_or_a_retirement_and_not_by_silence() {
    let check = |reason, change: fn(&mut Row)| {
        let mut site = Site::default();
        site.snapshot.rows = vec![in_order(&site, |_, _| {}); 2];
        site.snapshot.rows[1].id = "ct-2".to_owned();
        assert_eq!(site.history().matches("opened").count(), 2);
        site.elapsed_ms += 40 * DAY_MS;
        assert_unresolved(&site.history());
        change(site.row("ct-2"));
        assert_resolved(&site.history(), reason);
    };
    check("It and ct-2 now state different names", |row| {
        row.observed.as_mut().unwrap().ae_title = "CT2".to_owned()
    });
    check("ct-2 is no longer in service", |row| {
        row.state = State::Retired
    });
}

#[test]
fn the_use_of_a_revoked_key_ends_only_while_the_nodes_answer() {
    let mut site = Site::default();
    site.refused.push(Refused {
        row: device("operator:eve", |_| {}),
        why: "its revoked key was used".to_owned(),
        day_ms: site.now_ms(),
    });
    assert!(site.history().contains("opened"));
    (site.refused, site.are_nodes_silent) = (Vec::new(), true);
    assert_unresolved(&site.history());
    site.are_nodes_silent = false;
    assert_resolved(&site.history(), "No node has reported a call");
}

#[test]
fn a_finding_whose_evidence_is_not_stored_stays_open() {
    for rule in [Rule::DuplicateName, Rule::Indicator] {
        let mut site = Site::default();
        let entry = site.register.entries.entry(1).or_default();
        entry.finding.number = 1;
        entry.finding.rule = rule.as_str().to_owned();
        let former = entry.occurrences.entry("ct-1".to_owned()).or_default();
        former.device_id = "ct-1".to_owned();
        former.state = "open".to_owned();

        assert_unresolved(&site.history_of(device("ct-1", |_| {})));
    }
}

#[test]
fn each_rule_says_what_resolves_its_findings() {
    let others = [
        Rule::Advisory,
        Rule::Question,
        Rule::NotEnrolled,
        Rule::RefusedIdentity,
    ];
    for rule in Rule::ALL.iter().filter(|rule| !others.contains(rule)) {
        let mut site = Site::default();
        let entry = site.register.entries.entry(1).or_default();
        (entry.finding.number, entry.finding.rule) = (1, rule.as_str().to_owned());
        let former = entry.occurrences.entry("ct-1".to_owned()).or_default();
        (former.device_id, former.state) = ("ct-1".to_owned(), "open".to_owned());
        let history = site.history_of(device("ct-1", |_| {}));
        assert!(
            !history.contains(resolution::UNKNOWN_RULE),
            "add {} to `of_device`",
            rule.as_str()
        );
    }
}
