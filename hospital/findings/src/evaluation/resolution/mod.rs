//! What shows that a finding has ended. A rule also stops detecting when its evidence ages, is
//! displaced, or no longer arrives, and none of that resolves anything.
//!
//! A good status has the sentence for the history. An unknown one has a clause that is stored, so
//! it has no relative times.

mod alarms;
mod case;
mod disks;
mod firmware;
mod gateways;
mod hardening;
mod hosts;
mod indicator;
mod model;
mod scanners;
mod segments;
mod support;

use collector_api::alert::AlertKind;
use collector_api::scan::Scanner;
use common::status::Status;
use inventory::Row;

pub(super) use self::case::Case;
pub(super) use self::disks::of_disks;
pub(super) use self::hosts::of_unknown_host;
pub use self::hosts::retests;
pub(super) use self::indicator::of_indicator;
pub(super) use self::segments::of_host_in_segment;
use super::rule::Rule;
use crate::host::Source;

/// Whether the finding of a rule has ended on a device in service.
pub(super) fn of_device(rule: Option<Rule>, case: &Case<'_>, row: &Row) -> Status {
    let Some(rule) = rule else {
        return Status::unknown(UNKNOWN_RULE);
    };
    match rule {
        Rule::ArchiveGap => gateways::archive_gap(case, row),
        Rule::Certificate => gateways::certificate(case, row),
        Rule::ChangedIdentity => alarms::has_ended(case, row),
        Rule::ClearPassword => gateways::clear_password(case, row),
        Rule::ClearTextService => hosts::clear_text_service(case),
        Rule::CutOff => segments::cut_off(case),
        Rule::DefaultName => gateways::default_name(case, row),
        Rule::DuplicateName => gateways::duplicate_name(case, row),
        Rule::EndOfSupport | Rule::SupportEnding | Rule::UnclearSystem => {
            support::has_ended(rule, case, row)
        }
        Rule::ForbiddenScan => scanners::forbidden_scan(case, row),
        Rule::Indicator => of_indicator(case),
        Rule::Mds2 => hardening::mds2(case, row),
        Rule::OldPassword => hardening::old_password(case, row),
        Rule::OldScan => segments::old_scan(case, row),
        Rule::PastWard if row.coverage.is_incomplete() => {
            Status::unknown("the audit of its box is incomplete")
        }
        Rule::PastWard => segments::decided_by_segment(case, row)
            .map_or_else(|| hosts::past_ward(case, row), Status::observed_now),
        Rule::Plaintext => gateways::plaintext(case, row),
        Rule::Rejected => gateways::rejected(case, row),
        Rule::RiskyPort => hosts::risky_port(case),
        Rule::ScanVulnerability => match Scanner::of_subject(case.subject) {
            Some((scanner, _)) => scanners::result(case, row, scanner),
            None => hosts::scan_vulnerability(case),
        },
        Rule::SegmentViolation => segments::violation(case, row),
        Rule::Silent => gateways::silent(case, row),
        Rule::SuricataAlert => hosts::logged_alert(case, AlertKind::Signature, Source::Suricata),
        Rule::UnapprovedFirmware => firmware::unapproved(case, row),
        Rule::UnexpectedMessage => alarms::has_ended(case, row),
        Rule::UnnamedModel => model::unnamed(row),
        Rule::UnusedPort => segments::permitted_port(case, row)
            .map_or_else(|| hosts::unused_port(case), Status::observed_now),
        Rule::UnusedRoute if case.subject.contains('/') => segments::unused_entry(case, row),
        Rule::UnusedRoute => gateways::unused_route(case, row),
        Rule::UnusualVolume => alarms::has_ended(case, row),
        Rule::WeakTls => gateways::weak_tls(case, row),
        Rule::WrongSegment => segments::wrong_segment(case, row),
        Rule::WrongVlan => segments::wrong_vlan(case, row),
        Rule::ZeekNotice => hosts::logged_alert(case, AlertKind::Notice, Source::Zeek),
        // The caller resolves these by their advisory, their host or the nodes' answer.
        Rule::Advisory
        | Rule::Question
        | Rule::DestroyedKey
        | Rule::DiskSpace
        | Rule::NotEnrolled
        | Rule::RefusedIdentity => Status::unknown(UNKNOWN_RULE),
    }
}

pub(super) const UNKNOWN_RULE: &str = "this version of the collector does not have its rule";
