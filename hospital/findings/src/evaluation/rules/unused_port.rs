//! A port that a scan found open, and that carried no data in 30 days of Zeek's logs, or that no
//! entry of the device's segment permits.

use common::time::date;
use segments::Direction;

use super::evidence::{detection, hosts, is_recent, open_port};
use super::members::Member;
use crate::evaluation::detection::{Detection, Input};
use crate::limits::{MEDICAL_PORTS, UNUSED_MS};
use crate::severity::Severity;

pub(super) fn detect<'a>(input: &Input<'a>) -> Vec<Detection<'a>> {
    let members = Member::all(input).into_iter();
    let mut detections: Vec<_> = members.flat_map(|it| not_permitted(input, &it)).collect();
    for (row, host) in hosts(input) {
        // Of UDP, a log does not say which end is the server.
        for port in host.scanned_ports.iter().filter(|it| it.transport == "tcp") {
            let since_ms = port.used_ms.max(host.logged_since_ms);
            if host.logged_until_ms.saturating_sub(since_ms) < UNUSED_MS {
                continue;
            }
            let subject = format!("tcp/{}", port.number);
            let why = format!("no traffic to {subject} since {}", date(since_ms));
            detections.push(Detection {
                evidence: Some(open_port(&subject)),
                subject,
                ..detection(row, Severity::Low, (TITLE, REMEDY), why)
            });
        }
    }
    detections
}

fn not_permitted<'a>(input: &Input<'a>, member: &Member<'a>) -> Vec<Detection<'a>> {
    let Member {
        row,
        rules,
        address,
    } = *member;
    let hosts = row
        .hosts
        .iter()
        .filter(|it| it.address.parse() == Ok(address));
    // A gateway connects to such a device, and does not report the port.
    let mut conversations = row
        .peers
        .iter()
        .filter_map(|it| it.conversation.as_ref()?.id.as_ref());
    let is_server = conversations.any(|id| id.reverse);
    let ports = hosts
        .flat_map(|host| &host.scanned_ports)
        .filter_map(|port| {
            let number = u16::try_from(port.number).ok()?;
            let is_needed = is_recent(input, port.used_ms)
                || (is_server && MEDICAL_PORTS.contains(&number))
                || is_permitted(input, member, (&port.transport, number));
            (!is_needed).then(|| format!("{}/{number}", port.transport))
        });
    let effect = if rules.filters(address) {
        "and its rules block it from outside"
    } else {
        "and its rules do not block it yet"
    };
    let found = ports.map(|subject| {
        let why = format!("no entry of {} permits {subject} {effect}", rules.name);
        Detection {
            evidence: Some(open_port(&subject)),
            subject,
            ..detection(row, Severity::Low, (TITLE, REMEDY), why)
        }
    });
    found.collect()
}

/// Whether an entry lets anybody connect to a member's port now.
pub(in crate::evaluation) fn is_permitted(
    input: &Input<'_>,
    member: &Member<'_>,
    (transport, number): (&str, u16),
) -> bool {
    member.rules.permits.iter().any(|permit| {
        (permit.direction, Ok(permit.transport)) == (Direction::In, transport.parse())
            && permit.has_port(number)
            && permit.is_for(member.address)
            && permit.is_in_force(input.now_ms)
    })
}

const TITLE: &str = "an open port is unused";
const REMEDY: &str = "Ask the vendor whether the service can be switched off; otherwise block the \
    port in the firewall. Then import a new scan.";

#[cfg(test)]
mod tests {
    use super::super::testing::*;

    #[test]
    fn a_port_is_unused_only_where_a_log_covers_thirty_days() {
        let logged = |since, until| {
            [imported(|host| {
                host.scanned_ports = vec![scanned(80, "", 0), scanned(104, "", 71)];
                (host.logged_since_ms, host.logged_until_ms) = (day(since), day(until));
            })]
        };
        let found =
            "ct-1 tcp/80 low: an open port is unused: no traffic to tcp/80 since 1970-03-12";
        check(Rule::UnusedPort, logged(70, TODAY), &[found]);
        check(Rule::UnusedPort, logged(71, TODAY), &[]);
        check(Rule::UnusedPort, logged(0, 0), &[]);
    }
}
