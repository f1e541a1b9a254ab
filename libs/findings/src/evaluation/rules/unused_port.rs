//! A port that a scan found open, and that carried no data in 30 days of Zeek's logs.

use common::time::date;

use super::evidence::{detection, hosts};
use crate::evaluation::detection::{Detection, Input};
use crate::limits::UNUSED_MS;
use crate::severity::Severity;

pub(super) fn detect<'a>(input: &Input<'a>) -> Vec<Detection<'a>> {
    let mut detections = Vec::new();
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
                subject,
                ..detection(row, Severity::Low, (TITLE, REMEDY), why)
            });
        }
    }
    detections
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
