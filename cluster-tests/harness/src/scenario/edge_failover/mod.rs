//! Cuts the active edge's host off the network, again and again, while a monitor sends HL7 and a
//! scanner DICOM. keepalived moves the address. Measures the time until a new connection is
//! answered, and accounts for every message.

mod hosts;

use std::collections::HashMap;
use std::time::Duration;

pub use hosts::{EDGES, EdgeGroup, FLOATING, REVERSE, TOOLS};

use crate::process::wait;

#[derive(Debug)]
pub struct Report {
    /// From each cut until a device's new connection was answered, the shortest first.
    pub outages: Vec<Duration>,
    /// How long a server's first connection to a device then took, where it was answered; likewise.
    pub reverse: Vec<Duration>,
    /// In the order of [`PROTOCOLS`].
    pub messages: [Messages; 2],
}

/// What became of the messages of one device.
#[derive(Debug, Default, PartialEq, Eq)]
pub struct Messages {
    pub acknowledged: usize,
    /// Acknowledged, and not received by the server.
    pub missing: usize,
    /// Copies that the server received beyond those that the device sent.
    pub repeated_by_ward: usize,
    /// Copies that the device sent after the first, because it got no answer.
    pub sent_again: usize,
    /// Copies that the server received after the first.
    pub received_again: usize,
}

pub const PROTOCOLS: [&str; 2] = ["hl7", "dicom"];

/// Starts keepalived and the devices, and cuts so many times. keepalived runs on afterwards.
///
/// # Panics
/// When the devices are not served again.
pub fn run(group: &mut EdgeGroup, cuts: usize) -> Report {
    group.start_keepalived();
    group.start_peers("devices", "devices", "10.20.0.4");
    let mut outages = Vec::new();
    let mut reverse = Vec::new();
    for _ in 0..cuts {
        let active = group.wait_for_active();
        wait_for_traffic(group);
        let cut = sys::clock::monotonic();
        group.network.shell(active, "ip link set eth0 down");
        group.wait_for_answer("devices");
        outages.push(cut.elapsed());
        let begun = sys::clock::monotonic();
        if group.is_answered("center", REVERSE, REVERSE_TIMEOUT) {
            reverse.push(begun.elapsed());
        }
        wait_for_traffic(group);
        // What the host still holds of its flows may now reach the server.
        group.network.shell(active, "ip link set eth0 up");
    }
    group.wait_for_active();
    wait_for_traffic(group);
    group.processes.remove("devices");
    outages.sort_unstable();
    reverse.sort_unstable();
    Report {
        outages,
        reverse,
        messages: messages(group),
    }
}

/// Waits until each device has two more acknowledgements: the first may be of an earlier moment.
fn wait_for_traffic(group: &EdgeGroup) {
    let before = messages(group);
    wait::until("both devices are acknowledged", || {
        let now = messages(group);
        let mut both = now.iter().zip(&before);
        both.all(|(now, before)| now.acknowledged > before.acknowledged + 1)
            .then_some(())
    });
}

fn messages(group: &EdgeGroup) -> [Messages; 2] {
    let journal = std::fs::read_to_string(group.journal()).expect("the servers have made it");
    PROTOCOLS.map(|protocol| account(&journal, protocol))
}

fn account(journal: &str, protocol: &str) -> Messages {
    let mut counts = HashMap::<u64, [usize; 3]>::new();
    for line in journal.lines() {
        for (at, event) in ["sent", "received", "acknowledged"].into_iter().enumerate() {
            let rest = line.strip_prefix(event);
            let rest = rest.and_then(|it| it.trim_start().strip_prefix(protocol));
            // Probes have no number.
            if let Some(number) = rest.and_then(|it| it.trim_start().parse().ok()) {
                counts.entry(number).or_default()[at] += 1;
            }
        }
    }
    let mut all = Messages::default();
    for [sent, received, acknowledged] in counts.into_values() {
        all.acknowledged += acknowledged;
        all.missing += usize::from(acknowledged > 0 && received == 0);
        all.repeated_by_ward += received.saturating_sub(sent);
        all.sent_again += sent.saturating_sub(1);
        all.received_again += received.saturating_sub(1);
    }
    all
}

/// Less than a core waits for the answer of an edge.
const REVERSE_TIMEOUT: Duration = Duration::from_secs(9);

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn missing_and_repeated_messages_are_found() {
        let journal = "sent hl7 1\nacknowledged hl7 1\n\
                       sent hl7 2\nreceived hl7 2\nreceived hl7 2\nacknowledged hl7 2\n\
                       sent hl7 3\nreceived hl7 3\nsent hl7 3\nreceived hl7 3\n\
                       received hl7 probe\nreceived dicom 1\n";
        let expected = Messages {
            acknowledged: 2,
            missing: 1,
            repeated_by_ward: 1,
            sent_again: 1,
            received_again: 2,
        };
        assert_eq!(account(journal, "hl7"), expected);
    }
}
