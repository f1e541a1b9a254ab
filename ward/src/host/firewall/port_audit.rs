//! Adds what the kernel has counted on a box's port to its audit, which outlasts a boot.

use std::collections::BTreeMap;

use collector_api::v1::{PortAudit, PortFlow};
use common::time::DAY_MS;
use inventory::PortMode;
use kms_client::documents::PortRules;
use segments::limits::{PORT_FLOWS_MAX, SENSOR_PAUSE_MAX_MS};
use segments::port::PortFilter;
use segments::port_nft::TIMEOUT_MS;

use super::netlink::message::field;
use super::netlink::nftables::Element;
use super::netlink::routing::ip;

pub(super) struct Auditor {
    audit: PortAudit,
    read_ms: u64,
    reported_ms: u64,
    saved_ms: u64,
}

/// What the table of the port has counted.
pub(super) struct Reading {
    /// The packets of the device.
    pub(super) sent: u64,
    pub(super) elements: Vec<Element>,
}

/// An audit for the gateway to report.
pub(super) struct Update<'a> {
    pub(super) audit: &'a PortAudit,
    /// With a new flow, and otherwise seldom, since a box may have a memory card.
    pub(super) must_be_saved: bool,
}

/// Direction, transport, peer and port.
type FlowKey = (String, String, String, u32);

struct Count {
    packets: u64,
    /// Of the last one.
    age_ms: u64,
}

impl Auditor {
    pub(super) fn new(mut audit: PortAudit) -> Self {
        if audit.transfers_read_ms == 0 {
            derive_transfers(&mut audit);
        }

        Self {
            audit,
            read_ms: 0,
            reported_ms: 0,
            saved_ms: 0,
        }
    }

    /// Returns the audit with a new flow, soon after data has passed, and otherwise once a minute.
    pub(super) fn add(
        &mut self,
        reading: &Reading,
        rules: &PortRules,
        now_ms: u64,
    ) -> Option<Update<'_>> {
        let audit = &mut self.audit;
        let before = summary(audit);
        if audit.devices != rules.devices {
            restart(audit, &rules.devices);
        }

        if increase(&mut audit.kernel_packets, reading.sent) > 0 {
            audit.sent_ms = now_ms;
        }
        let elapsed_ms = now_ms.saturating_sub(std::mem::replace(&mut self.read_ms, now_ms));
        if elapsed_ms <= REPORT_INTERVAL_MS && audit.sent_ms + SENSOR_PAUSE_MAX_MS >= now_ms {
            audit.observed_ms += elapsed_ms;
        }

        add_elements(audit, &reading.elements, now_ms);
        mark_forbidden(audit, &PortFilter::new(rules), now_ms);

        let is_new = before != summary(audit);
        let has_data = audit
            .transfers
            .iter()
            .any(|flow| flow.last_seen_ms > self.reported_ms);
        let interval_ms = if has_data {
            DATA_REPORT_INTERVAL_MS
        } else {
            REPORT_INTERVAL_MS
        };
        if !is_new && now_ms.abs_diff(self.reported_ms) < interval_ms {
            return None;
        }
        self.reported_ms = now_ms;

        let must_be_saved = is_new || now_ms.abs_diff(self.saved_ms) >= SAVE_INTERVAL_MS;
        if must_be_saved {
            self.saved_ms = now_ms;
        }
        Some(Update {
            audit,
            must_be_saved,
        })
    }
}

/// Releases have no transfers. Each of their flows that may have had data counts as one.
fn derive_transfers(audit: &mut PortAudit) {
    let may_have_data = |flow: &&PortFlow| {
        let is_attempt = flow.direction == "in"
            && flow.transport == "tcp"
            && flow.packets <= ATTEMPT_PACKETS_MAX;
        flow.port != 0 && !is_attempt
    };

    // What exceeds the limit was not stored, and may have had data too.
    audit.transfers_overflow_ms = audit.overflow_ms;
    for direction in ["out", "in"] {
        let flows = audit.flows.iter().filter(may_have_data);
        for (index, flow) in flows.filter(|it| it.direction == direction).enumerate() {
            if index < TRANSFERS_MAX {
                audit.transfers.push(PortFlow {
                    kernel_packets: 0,
                    ..flow.clone()
                });
            } else {
                audit.transfers_overflow_ms = audit.transfers_overflow_ms.max(flow.last_seen_ms);
            }
        }
    }
}

/// What another device did is no evidence. The kernel still has its counts.
fn restart(audit: &mut PortAudit, devices: &[String]) {
    for flow in audit.flows.iter_mut().chain(&mut audit.transfers) {
        flow.packets = 0;
    }
    (audit.observed_ms, audit.sent_ms) = (0, 0);
    (audit.overflow_ms, audit.transfers_overflow_ms) = (0, 0);
    audit.devices = devices.to_vec();
}

fn add_elements(audit: &mut PortAudit, elements: &[Element], now_ms: u64) {
    let (data, all): (Vec<_>, Vec<_>) = elements.iter().partition(|it| it.set.contains("_data"));

    if !add_flows(&mut audit.flows, counts(all), PORT_FLOWS_MAX, now_ms) {
        audit.overflow_ms = now_ms;
    }
    if !add_flows(&mut audit.transfers, counts(data), TRANSFERS_MAX, now_ms) {
        audit.transfers_overflow_ms = now_ms;
    }
    audit.transfers_read_ms = now_ms;
}

/// Returns whether all have fitted, with `max` in each direction.
fn add_flows(
    flows: &mut Vec<PortFlow>,
    mut counts: BTreeMap<FlowKey, Count>,
    max: usize,
    now_ms: u64,
) -> bool {
    flows.retain_mut(|flow| {
        let [direction, transport, peer] =
            [&flow.direction, &flow.transport, &flow.peer].map(String::clone);
        let Some(count) = counts.remove(&(direction, transport, peer, flow.port)) else {
            flow.kernel_packets = 0;
            return flow.packets > 0 && flow.last_seen_ms + RETENTION_MS >= now_ms;
        };

        let added = increase(&mut flow.kernel_packets, count.packets);
        if added > 0 {
            flow.packets += added;
            flow.last_seen_ms = now_ms.saturating_sub(count.age_ms);
        }
        true
    });

    let mut have_fitted = true;
    for ((direction, transport, peer, port), count) in counts {
        let same = flows.iter().filter(|it| it.direction == direction);
        if same.count() >= max {
            have_fitted = false;
            continue;
        }

        flows.push(PortFlow {
            direction,
            transport,
            peer,
            port,
            packets: count.packets,
            last_seen_ms: now_ms.saturating_sub(count.age_ms),
            kernel_packets: count.packets,
            forbidden_ms: 0,
        });
    }
    have_fitted
}

/// An isolation ends, so only the segment counts.
fn mark_forbidden(audit: &mut PortAudit, filter: &PortFilter, now_ms: u64) {
    let is_filtered = matches!(filter.mode, PortMode::Enforce | PortMode::Isolate);

    for flow in audit.flows.iter_mut().chain(&mut audit.transfers) {
        if !is_filtered || filter.permits(flow, now_ms) {
            flow.forbidden_ms = 0;
        } else if flow.forbidden_ms == 0 {
            flow.forbidden_ms = now_ms.max(flow.last_seen_ms);
        }
    }
}

/// A change of this is reported at once.
fn summary(audit: &PortAudit) -> (Vec<String>, [bool; 2], [usize; 2]) {
    let flows = audit.flows.iter().chain(&audit.transfers);
    let seen = flows.clone().filter(|flow| flow.packets > 0).count();
    let forbidden = flows.filter(|flow| flow.forbidden_ms != 0).count();

    let has_happened = [audit.sent_ms != 0, audit.transfers_overflow_ms != 0];
    (audit.devices.clone(), has_happened, [seen, forbidden])
}

/// A lower count than the last has begun again at 0.
fn increase(last: &mut u64, count: u64) -> u64 {
    let last = std::mem::replace(last, count);
    count.checked_sub(last).unwrap_or(count)
}

/// The packets of each flow.
fn counts<'a>(elements: impl IntoIterator<Item = &'a Element>) -> BTreeMap<FlowKey, Count> {
    let count = |element: &Element| {
        let count = Count {
            packets: element.packets,
            age_ms: TIMEOUT_MS.saturating_sub(element.expires_in_ms.unwrap_or(TIMEOUT_MS)),
        };
        Some((flow_key(element)?, count))
    };
    elements.into_iter().filter_map(count).collect()
}

/// A key is an Ethernet type; or an address, a protocol and perhaps a port, each padded.
fn flow_key(element: &Element) -> Option<FlowKey> {
    let direction = element.set.split('_').next()?.to_owned();
    if let [high, low] = element.key[..] {
        let transport = match u16::from_be_bytes([high, low]) {
            0x8100 => "ethertype 8021q".to_owned(),
            0x88a8 => "ethertype 8021ad".to_owned(),
            number => format!("ethertype {number:#06x}"),
        };
        return Some((direction, transport, String::new(), 0));
    }

    let address_bytes = if element.set.ends_with('6') { 16 } else { 4 };
    let (peer, rest) = element.key.split_at_checked(address_bytes)?;
    let transport = match rest.first()? {
        6 => "tcp".to_owned(),
        17 => "udp".to_owned(),
        1 | 58 => "icmp".to_owned(),
        number => format!("protocol {number}"),
    };
    let port = field(rest, 4).map_or(0, u16::from_be_bytes);
    Some((direction, transport, ip(peer)?.to_string(), port.into()))
}

const REPORT_INTERVAL_MS: u64 = 60_000;
const SAVE_INTERVAL_MS: u64 = 15 * 60_000;
/// Shorter, since a route replaces a direct connection only if that has had no later data.
const DATA_REPORT_INTERVAL_MS: u64 = 3_000;
/// In each direction. Apart from the flows, which one port scan fills.
const TRANSFERS_MAX: usize = 200;
/// TCP's handshake and a reset, as in a port scan.
const ATTEMPT_PACKETS_MAX: u64 = 4;
const RETENTION_MS: u64 = 30 * DAY_MS;

#[cfg(test)]
mod tests {
    use super::*;

    fn add(auditor: &mut Auditor, device: &str, packets: u64, after_ms: u64) -> (u64, u64) {
        let element = Element {
            set: "out_ports4".to_owned(),
            key: vec![10, 20, 0, 9, 17, 0, 0, 0, 0x5e, 0x29, 0, 0],
            packets,
            expires_in_ms: None,
        };
        let reading = Reading {
            sent: packets,
            elements: vec![element],
        };
        let now_ms = 100 * DAY_MS + after_ms;
        let rules = PortRules {
            devices: vec![device.to_owned()],
            ..PortRules::default()
        };
        auditor.add(&reading, &rules, now_ms);
        (auditor.audit.flows[0].packets, auditor.audit.observed_ms)
    }

    #[test]
    fn a_scan_that_fills_the_flows_hides_no_data_and_the_filter_forbids_that() {
        let element = |set: &str, port: u16| Element {
            set: set.to_owned(),
            key: [&[10, 30, 0, 7, 6, 0, 0, 0][..], &port.to_be_bytes()].concat(),
            packets: 1,
            expires_in_ms: Some(TIMEOUT_MS - 500),
        };
        let scan = (1..1000).map(|port| element("in_ports4", port));
        let elements = scan.chain([element("in_data4", 4001)]).collect();
        let reading = Reading { sent: 1, elements };

        let mut auditor = Auditor::new(PortAudit::default());
        for (now_ms, is_enforced, forbidden_ms) in
            [(1_000, false, 0), (2_000, true, 2_000), (3_000, false, 0)]
        {
            let rules = PortRules {
                is_enforced,
                segment: Some(Default::default()),
                ..PortRules::default()
            };
            let audit = auditor.add(&reading, &rules, now_ms).unwrap().audit;
            assert_eq!(
                (audit.overflow_ms, audit.transfers_overflow_ms),
                (now_ms, 0)
            );

            let transfers = audit.transfers.iter();
            let transfers = transfers.map(|it| (it.port, it.last_seen_ms, it.forbidden_ms));
            assert_eq!(Vec::from_iter(transfers), [(4001, 500, forbidden_ms)]);
        }
    }

    #[test]
    fn an_upgrade_forgets_no_flow_that_may_have_had_data() {
        for (direction, transport, packets, transfers) in [
            ("out", "tcp", 1, 1),
            ("in", "tcp", 9, 1),
            ("in", "udp", 1, 1),
            ("in", "tcp", 2, 0),
        ] {
            let flow = PortFlow {
                direction: direction.into(),
                transport: transport.into(),
                port: 4001,
                packets,
                ..PortFlow::default()
            };
            let released = PortAudit {
                flows: vec![flow],
                overflow_ms: 7,
                ..PortAudit::default()
            };

            let audit = Auditor::new(released).audit;
            assert_eq!(audit.transfers.len(), transfers);
            assert_eq!(audit.transfers_overflow_ms, 7);
        }
    }

    #[test]
    fn an_audit_continues_after_a_boot_and_begins_again_with_another_device() {
        let mut auditor = Auditor::new(PortAudit::default());
        assert_eq!(add(&mut auditor, "mon-1", 5, 0), (5, 0));
        assert_eq!(add(&mut auditor, "mon-1", 7, 2_000), (7, 2_000));
        // The time in which the box was off does not count.
        let mut auditor = Auditor::new(auditor.audit);
        assert_eq!(add(&mut auditor, "mon-1", 3, DAY_MS), (10, 2_000));
        assert_eq!(add(&mut auditor, "mon-2", 3, DAY_MS + 2_000), (0, 0));
        assert_eq!(auditor.audit.sent_ms, 0);
    }
}
