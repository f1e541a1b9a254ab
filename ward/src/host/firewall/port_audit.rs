//! Adds what the kernel has counted on a box's port to its audit, which outlasts a boot.

use std::collections::BTreeMap;

use collector_api::v1::{PortAudit, PortFlow};
use common::time::DAY_MS;
use segments::limits::{PORT_FLOWS_MAX, SENSOR_PAUSE_MAX_MS};
use serde_json::Value;

pub(super) struct Auditor {
    audit: PortAudit,
    read_ms: u64,
    saved_ms: u64,
}

/// Direction, transport, peer and port.
type FlowKey = (String, String, String, u32);

impl Auditor {
    pub(super) fn new(audit: PortAudit) -> Self {
        Self {
            audit,
            read_ms: 0,
            saved_ms: 0,
        }
    }

    /// Reads the JSON of the table. Returns the audit if it is to be saved: with a new flow, and
    /// otherwise seldom, since a box may have a memory card.
    pub(super) fn add(
        &mut self,
        json: &[u8],
        devices: &[String],
        now_ms: u64,
    ) -> Option<&PortAudit> {
        let (sent, counts) = parse(json)?;
        let audit = &mut self.audit;
        let before = (audit.sent_ms == 0, seen_flows(audit), audit.devices.clone());
        if audit.devices != devices {
            // What another device did is no evidence. The kernel still has its counts.
            audit.flows.iter_mut().for_each(|flow| flow.packets = 0);
            (audit.observed_ms, audit.sent_ms, audit.overflow_ms) = (0, 0, 0);
            audit.devices = devices.to_vec();
        }
        if increase(&mut audit.kernel_packets, sent) > 0 {
            audit.sent_ms = now_ms;
        }
        let elapsed_ms = now_ms.saturating_sub(std::mem::replace(&mut self.read_ms, now_ms));
        if elapsed_ms <= SAVE_INTERVAL_MS && audit.sent_ms + SENSOR_PAUSE_MAX_MS >= now_ms {
            audit.observed_ms += elapsed_ms;
        }
        add_flows(audit, counts, now_ms);
        let is_new = before != (audit.sent_ms == 0, seen_flows(audit), audit.devices.clone());
        if !is_new && now_ms.abs_diff(self.saved_ms) < SAVE_INTERVAL_MS {
            return None;
        }
        self.saved_ms = now_ms;
        Some(&self.audit)
    }
}

fn add_flows(audit: &mut PortAudit, mut counts: BTreeMap<FlowKey, u64>, now_ms: u64) {
    audit.flows.retain_mut(|flow| {
        let [direction, transport, peer] =
            [&flow.direction, &flow.transport, &flow.peer].map(String::clone);
        let count = counts.remove(&(direction, transport, peer, flow.port));
        let added = increase(&mut flow.kernel_packets, count.unwrap_or(0));
        if added > 0 {
            (flow.packets, flow.last_seen_ms) = (flow.packets + added, now_ms);
        }
        count.is_some() || (flow.packets > 0 && flow.last_seen_ms + RETENTION_MS >= now_ms)
    });
    for ((direction, transport, peer, port), packets) in counts {
        let same = audit.flows.iter().filter(|it| it.direction == direction);
        if same.count() >= PORT_FLOWS_MAX {
            audit.overflow_ms = now_ms;
            continue;
        }
        audit.flows.push(PortFlow {
            direction,
            transport,
            peer,
            port,
            packets,
            last_seen_ms: now_ms,
            kernel_packets: packets,
        });
    }
}

fn seen_flows(audit: &PortAudit) -> usize {
    audit.flows.iter().filter(|flow| flow.packets > 0).count()
}

/// A lower count than the last has begun again at 0.
fn increase(last: &mut u64, count: u64) -> u64 {
    let last = std::mem::replace(last, count);
    count.checked_sub(last).unwrap_or(count)
}

/// The packets that the device has sent, and those of each flow.
fn parse(json: &[u8]) -> Option<(u64, BTreeMap<FlowKey, u64>)> {
    let listing: Value = serde_json::from_slice(json).ok()?;
    let mut sent = 0;
    let mut counts = BTreeMap::new();
    for object in listing["nftables"].as_array()? {
        sent += object["counter"]["packets"].as_u64().unwrap_or(0);
        let name = object["set"]["name"].as_str().unwrap_or_default();
        let direction = name.split('_').next().unwrap_or_default();
        for element in object["set"]["elem"].as_array().into_iter().flatten() {
            let element = &element["elem"];
            let packets = element["counter"]["packets"].as_u64()?;
            counts.insert(flow_key(direction, &element["val"]), packets);
        }
    }
    Some((sent, counts))
}

fn flow_key(direction: &str, value: &Value) -> FlowKey {
    let parts = &value["concat"];
    let transport = match (parts[1].as_u64(), value.as_u64()) {
        (Some(6), _) => "tcp".to_owned(),
        (Some(17), _) => "udp".to_owned(),
        (Some(1 | 58), _) => "icmp".to_owned(),
        (Some(number), _) => format!("protocol {number}"),
        (None, Some(number)) => format!("ethertype {number:#06x}"),
        (None, None) => format!("ethertype {}", value.as_str().unwrap_or_default()),
    };
    let peer = parts[0].as_str().unwrap_or_default().to_owned();
    let port = parts[2].as_u64().and_then(|it| it.try_into().ok());
    (direction.to_owned(), transport, peer, port.unwrap_or(0))
}

const SAVE_INTERVAL_MS: u64 = 60_000;
const RETENTION_MS: u64 = 30 * DAY_MS;

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn add(auditor: &mut Auditor, device: &str, packets: u64, after_ms: u64) -> (u64, u64) {
        let counter = json!({"packets": packets});
        let element = json!({"val": {"concat": ["10.20.0.9", 17, 24105]}, "counter": counter});
        let set = json!({"name": "out_ports4", "elem": [{"elem": element}]});
        let listing = json!({"nftables": [{"counter": counter}, {"set": set}]}).to_string();
        let now_ms = 100 * DAY_MS + after_ms;
        auditor.add(listing.as_bytes(), &[device.to_owned()], now_ms);
        (auditor.audit.flows[0].packets, auditor.audit.observed_ms)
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
