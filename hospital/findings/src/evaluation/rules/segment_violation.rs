//! Traffic of a device that its segment forbids.

use std::net::SocketAddr;

use inventory::Row;
use segments::{Crossing, Direction, Rules};

use super::evidence::{detection, is_recent};
use super::members::Member;
use crate::evaluation::detection::{Detection, Input};
use crate::host::{is_network_service, is_private, port_class};
use crate::severity::Severity;

/// When a connection has last caused a finding. The finding itself has only its first time.
pub struct Violation {
    /// Of the finding.
    pub subject: String,
    pub time_ms: u64,
    pub has_passed_firewall: bool,
}

impl Violation {
    /// Those of all devices.
    #[must_use]
    pub fn all<'a>(input: &Input<'a>) -> Vec<(&'a Row, Self)> {
        let mut all = Vec::new();
        for member in Member::all(input) {
            for crossing in member.crossings(input) {
                let violations = Self::of(member.rules, &crossing).into_iter();
                all.extend(violations.map(|violation| (member.row, violation)));
            }
        }
        all
    }

    /// One for each finding that this connection causes.
    #[must_use]
    pub fn of(rules: &Rules, crossing: &Crossing) -> Vec<Self> {
        let mut all = Vec::new();
        if crossing.has_passed_firewall(rules) {
            all.push(Self {
                subject: subject(rules, crossing) + PASSED,
                time_ms: crossing.answered_ms,
                has_passed_firewall: true,
            });
        }
        if rate(rules, crossing).is_some() {
            all.push(Self {
                subject: subject(rules, crossing),
                time_ms: crossing.last_seen_ms,
                has_passed_firewall: false,
            });
        }
        all
    }
}

pub(super) fn detect<'a>(input: &Input<'a>) -> Vec<Detection<'a>> {
    let mut detections = Vec::new();
    for member in Member::all(input) {
        let Member { row, rules, .. } = member;
        let crossings = member.crossings(input).into_iter();
        for crossing in crossings.filter(|it| is_recent(input, it.last_seen_ms)) {
            let severity = rate(rules, &crossing);
            let has_passed = crossing.has_passed_firewall(rules);
            if severity.is_none() && !has_passed {
                continue;
            }
            let subject = subject(rules, &crossing);
            let traffic = traffic(&crossing);
            let name = &rules.name;
            // A finding has one severity, so these are one of their own.
            if has_passed {
                let why = match severity {
                    Some(_) if rules.is_enforced() => {
                        format!("{traffic} was answered, although {name} is enforced")
                    }
                    Some(_) | None => format!("{traffic} was answered, although it is isolated"),
                };
                detections.push(Detection {
                    subject: format!("{subject}{PASSED}"),
                    ..detection(row, Severity::High, OPEN, why)
                });
            }
            let Some(severity) = severity else {
                continue;
            };
            let mut why = format!("{name} forbids {traffic}");
            why.extend(
                crossing
                    .was_stopped(rules)
                    .then_some(", which got no answer"),
            );
            detections.push(Detection {
                subject,
                ..detection(row, severity, FORBIDDEN, why)
            });
        }
    }
    detections
}

/// Peers are too many to be subjects. Accepting an inner one hides none in the internet.
pub(in crate::evaluation) fn subject(rules: &Rules, crossing: &Crossing) -> String {
    let it = &crossing.connection;
    let port = port_class(it.port).map_or("other".to_owned(), |port| port.to_string());
    let scope = if is_private(it.peer) { "" } else { "/public" };
    format!(
        "{}/{}/{}/{port}{scope}",
        rules.name, it.direction, it.transport
    )
}

/// It is decided at its own time, so an entry that has ended makes no finding of what it permitted.
fn rate(rules: &Rules, crossing: &Crossing) -> Option<Severity> {
    let connection = &crossing.connection;
    if crossing.is_forwarded || rules.has_permitted(connection, crossing.last_seen_ms) {
        return None;
    }
    let is_service = is_network_service(SocketAddr::new(connection.peer, connection.port));
    match (connection.direction, crossing.is_answered()) {
        // The device has no part in an attempt that has failed.
        (Direction::In, Some(false)) if !crossing.was_ever_answered() => None,
        (Direction::In, Some(false) | None) => Some(Severity::Low),
        (Direction::Out, _) if is_service => Some(Severity::Low),
        (Direction::Out, _) | (Direction::In, Some(true)) => Some(Severity::Medium),
    }
}

fn traffic(crossing: &Crossing) -> String {
    let it = &crossing.connection;
    let transport = it.transport.to_string().to_uppercase();
    match it.direction {
        Direction::Out => format!("{transport} to {}", SocketAddr::new(it.peer, it.port)),
        Direction::In => format!("{transport} from {} to its port {}", it.peer, it.port),
    }
}

/// Ends the subject of traffic that has passed the firewall.
pub(in crate::evaluation) const PASSED: &str = "/passed";

const FORBIDDEN: (&str, &str) = (
    "traffic that its segment forbids",
    "If the device needs it, permit it with `ward segment allow`. Otherwise find out what has \
     caused it; `ward segment check` lists all such traffic.",
);
const OPEN: (&str, &str) = (
    "forbidden traffic has passed the firewall",
    "Check that the firewall has the segment's current rules, and that no other path leads around \
     it; see `ward segment check`. Then find out what has caused the traffic.",
);
