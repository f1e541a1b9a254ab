//! What shows that a finding has ended. A rule also stops detecting when its evidence ages, is
//! displaced, or no longer arrives, and none of that resolves anything.
//!
//! A good status has the sentence for the history. An unknown one has a clause that is stored, so
//! it has no relative times.

mod case;
mod gateways;
mod hosts;

use collector_api::alert;
use common::status::Status;
use inventory::Row;

pub(super) use self::case::Case;
pub(super) use self::hosts::of_unknown_host;
pub use self::hosts::retests;
use crate::host::Source;

/// Whether the finding of a rule has ended on a device in service.
pub(super) fn of_device(rule: &str, case: &Case<'_>, row: &Row) -> Status {
    match rule {
        "archive-gap" => gateways::archive_gap(case, row),
        "certificate" => gateways::certificate(case, row),
        "clear-password" => gateways::clear_password(case, row),
        "clear-text-service" => hosts::clear_text_service(case),
        "default-name" => gateways::default_name(case, row),
        "duplicate-name" => gateways::duplicate_name(case, row),
        "past-ward" => hosts::past_ward(case, row),
        "plaintext" => gateways::plaintext(case, row),
        "rejected" => gateways::rejected(case, row),
        "risky-port" => hosts::risky_port(case),
        "scan-vulnerability" => hosts::scan_vulnerability(case),
        "silent" => gateways::silent(case, row),
        "suricata-alert" => hosts::logged_alert(case, alert::SIGNATURE, Source::Suricata),
        "unused-port" => hosts::unused_port(case),
        "unused-route" => gateways::unused_route(case, row),
        "weak-tls" => gateways::weak_tls(case, row),
        "zeek-notice" => hosts::logged_alert(case, alert::NOTICE, Source::Zeek),
        _ => Status::unknown(UNKNOWN_RULE),
    }
}

pub(super) const UNKNOWN_RULE: &str = "this version of the collector does not have its rule";
