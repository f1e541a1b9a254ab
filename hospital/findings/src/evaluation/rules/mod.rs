//! The rules, one in each file; `evidence` has what they share. `Rule` describes them.

pub(super) mod advisory;
pub(super) mod alarms;
mod archive_gap;
mod certificate;
mod clear_password;
mod clear_text_service;
pub(super) mod confirmations;
mod cut_off;
mod default_name;
pub(super) mod destroyed_key;
pub(super) mod disk_space;
mod duplicate_name;
pub(super) mod evidence;
pub(super) mod forbidden_scan;
mod indicator;
pub(super) mod mds2;
pub(super) mod members;
mod not_enrolled;
pub(super) mod old_password;
pub(super) mod old_scan;
mod past_ward;
mod plaintext;
mod refused_identity;
mod rejected;
mod risky_port;
mod scan_vulnerability;
pub(super) mod scanner_result;
pub(super) mod segment_violation;
mod silent;
mod support;
mod suricata_alert;
#[cfg(test)]
pub(super) mod testing;
mod unapproved_firmware;
mod unnamed_model;
pub(super) mod unused_entry;
pub(super) mod unused_port;
mod unused_route;
mod weak_tls;
pub(super) mod wrong_segment;
mod wrong_vlan;
mod zeek_notice;

use collector_api::alarm::AlarmRule;

use super::detection::{Detection, Input};
use super::rule::Rule;
use super::support::Phase;

pub(super) fn detect<'a>(rule: Rule, input: &Input<'a>) -> Vec<Detection<'a>> {
    match rule {
        Rule::Advisory => advisory::detect(input),
        // Among the detections of `Rule::Advisory`.
        Rule::Question => Vec::new(),
        Rule::ArchiveGap => archive_gap::detect(input),
        Rule::Certificate => certificate::detect(input),
        Rule::ChangedIdentity => alarms::detect(input, AlarmRule::ChangedIdentity),
        Rule::ClearPassword => clear_password::detect(input),
        Rule::ClearTextService => clear_text_service::detect(input),
        Rule::CutOff => cut_off::detect(input),
        Rule::DefaultName => default_name::detect(input),
        Rule::DestroyedKey => destroyed_key::detect(input),
        Rule::DiskSpace => disk_space::detect(input),
        Rule::DuplicateName => duplicate_name::detect(input),
        Rule::EndOfSupport => support::detect(input, Phase::Ended),
        Rule::ForbiddenScan => forbidden_scan::detect(input),
        Rule::Indicator => indicator::detect(input),
        Rule::Mds2 => mds2::detect(input),
        Rule::NotEnrolled => not_enrolled::detect(input),
        Rule::OldPassword => old_password::detect(input),
        Rule::OldScan => old_scan::detect(input),
        Rule::PastWard => past_ward::detect(input),
        Rule::Plaintext => plaintext::detect(input),
        Rule::RefusedIdentity => refused_identity::detect(input),
        Rule::Rejected => rejected::detect(input),
        Rule::RiskyPort => risky_port::detect(input),
        Rule::ScanVulnerability => scan_vulnerability::detect(input),
        Rule::SegmentViolation => segment_violation::detect(input),
        Rule::Silent => silent::detect(input),
        Rule::SupportEnding => support::detect(input, Phase::Ending),
        Rule::SuricataAlert => suricata_alert::detect(input),
        Rule::UnapprovedFirmware => unapproved_firmware::detect(input),
        Rule::UnclearSystem => support::detect(input, Phase::Unclear),
        Rule::UnexpectedMessage => alarms::detect(input, AlarmRule::UnexpectedMessage),
        Rule::UnnamedModel => unnamed_model::detect(input),
        Rule::UnusedPort => unused_port::detect(input),
        Rule::UnusualVolume => alarms::detect(input, AlarmRule::UnusualVolume),
        Rule::UnusedRoute => [unused_route::detect(input), unused_entry::detect(input)].concat(),
        Rule::WeakTls => weak_tls::detect(input),
        Rule::WrongSegment => wrong_segment::detect(input),
        Rule::WrongVlan => wrong_vlan::detect(input),
        Rule::ZeekNotice => zeek_notice::detect(input),
    }
}

#[cfg(test)]
mod tests {
    use super::testing::*;

    #[test]
    fn ten_thousand_devices_with_the_same_faults_give_few_findings() {
        let rows = (0..10_000).map(|number| {
            let mut row = talking(|it| it.plaintext_fallback = true);
            row.id = format!("ct-{number}");
            row.observed = device("", |seen| {
                (seen.ae_title, seen.last_seen_ms) = ("STORESCU".into(), day(TODAY))
            })
            .observed;
            row.hosts = imported(|it| it.scanned_ports = vec![scanned(23, "", 0)]).hosts;
            row.peers.push(direct(
                "tcp",
                &format!("192.0.2.7:{}", 20_000 + number),
                TODAY,
            ));
            row
        });
        let snapshot = Snapshot {
            rows: rows.collect(),
            ..Snapshot::default()
        };
        let began = sys::clock::monotonic();
        let mut subjects = std::collections::BTreeMap::new();
        for rule in Rule::ALL {
            for line in detect_in(rule, &snapshot) {
                let subject = line.split(' ').nth(1).unwrap().to_owned();
                *subjects.entry((rule.as_str(), subject)).or_insert(0) += 1;
            }
        }
        println!("all rules on 10 000 devices: {:?}", began.elapsed());
        assert_eq!(subjects.into_values().collect::<Vec<_>>(), [10_000; 5]);
    }
}
