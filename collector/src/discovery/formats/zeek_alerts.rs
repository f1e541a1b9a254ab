//! The alerts in Zeek's logs: notices, and connections without encryption. Of a notice only the
//! type is read: `msg` and `sub` quote the traffic.

use collector_api::alert::AlertKind;
use findings::Severity;
use findings::host::Alert;

use super::values::{cves, is_identifier};

/// The alert for a type of notice. Zeek rates none, so the name decides.
pub(super) fn notice(note: &str) -> Option<Alert> {
    let lower_case = note.to_ascii_lowercase();
    let has = |parts: &[&str]| parts.iter().any(|part| lower_case.contains(part));
    let severity = match (has(&ATTACKS), has(&MAINTENANCE)) {
        (true, _) => Severity::High,
        (false, true) => Severity::Low,
        (false, false) => Severity::Medium,
    };
    is_identifier(note).then(|| Alert {
        cves: cves(note),
        ..Alert::new(AlertKind::Notice, note, severity)
    })
}

/// The alert for the services that Zeek has recognised in a connection, such as `smtp,ssl`.
pub(super) fn clear_text(services: &str) -> Option<Alert> {
    let has = |name: &str| services.split(',').any(|it| it.trim() == name);
    let mut known = CLEAR_TEXT
        .into_iter()
        .filter(|_| !has("ssl") && !has("tls"));
    let (service, severity) = known.find(|(service, _)| has(service))?;
    Some(Alert::new(AlertKind::ClearText, service, severity))
}

const ATTACKS: [&str; 6] = [
    "cve",
    "exploit",
    "heartbleed",
    "injection",
    "intel::",
    "malware",
];
const MAINTENANCE: [&str; 4] = ["ssl::", "software::", "weird::", "conn::"];

/// Those that are mostly used with a login are medium.
const CLEAR_TEXT: [(&str, Severity); 9] = [
    ("ftp", Severity::Medium),
    ("telnet", Severity::Medium),
    ("pop3", Severity::Medium),
    ("imap", Severity::Medium),
    ("http", Severity::Low),
    ("mqtt", Severity::Low),
    ("smtp", Severity::Low),
    ("snmp", Severity::Low),
    ("tftp", Severity::Low),
];
