//! What a box lets pass on its device's port, and what boxes report of a containment order.
//!
//! A box needs no address of its device. Unlike a router, it also decides within the subnet.

use std::net::IpAddr;

use collector_api::v1::{PortFlow, PortStatus, Reporter};
use kms_client::documents::{PortRules, Segment, SegmentEntry};
use kms_client::model::{ContainLevel, Containment};

use crate::entry::Permit;
use crate::firewall::{FirewallEffect, FirewallState};
use crate::rules::{Connection, Rules};
use inventory::{PortMode, release_warning};

/// Made of declared data only.
#[derive(Clone, Debug)]
pub struct PortFilter {
    pub mode: PortMode,
    /// Only gateways and permits.
    pub(super) rules: Rules,
}

impl PortFilter {
    #[must_use]
    pub fn new(port: &PortRules) -> Self {
        let segment = port.segment.as_ref();
        let rules = segment.and_then(|it| parse(it, &port.devices));
        let mode = if !port.is_enforced {
            PortMode::Audit
        } else if port.is_isolated {
            PortMode::Isolate
        } else if rules.is_some() && (port.is_restricted || !port.is_left_out) {
            PortMode::Enforce
        } else {
            PortMode::LeftOut
        };
        let rules = rules.unwrap_or_default();
        Self { mode, rules }
    }

    /// The hosts that are open to the device while the port is enforced.
    pub fn gateways(&self) -> impl Iterator<Item = IpAddr> {
        self.rules.gateways.iter().copied()
    }

    /// The entries that apply to the device.
    #[must_use]
    pub fn entries(&self) -> &[Permit] {
        &self.rules.permits
    }

    /// Whether enforcing lets all packets of this flow pass.
    #[must_use]
    pub fn permits(&self, flow: &PortFlow, time_ms: u64) -> bool {
        let Ok(peer) = flow.peer.parse::<IpAddr>() else {
            return false;
        };
        let connection = || {
            Some(Connection {
                direction: flow.direction.parse().ok()?,
                transport: flow.transport.parse().ok()?,
                // No entry names members, so any address that is no gateway's serves.
                member: peer,
                peer,
                port: flow.port.try_into().ok()?,
            })
        };
        self.rules.gateways.contains(&peer)
            || connection().is_some_and(|it| self.rules.permits(&it, time_ms))
    }
}

/// `None` if any part is not valid: without it, traffic that was permitted would be dropped.
fn parse(segment: &Segment, devices: &[String]) -> Option<Rules> {
    let is_own = |entry: &&SegmentEntry| {
        entry.devices.is_empty() || entry.devices.iter().any(|id| devices.contains(id))
    };
    let permits = segment.entries.iter().filter(is_own).map(|entry| {
        Some(Permit {
            members: None,
            ..Permit::parse(entry, Vec::new()).ok()?
        })
    });
    let gateways = segment.gateways.iter().map(|it| it.parse::<IpAddr>().ok());
    Some(Rules {
        gateways: gateways.collect::<Option<_>>()?,
        permits: permits.collect::<Option<_>>()?,
        ..Rules::default()
    })
}

/// The boxes that report a device as theirs, without those that were replaced.
pub struct Boxes<'a>(pub Vec<(&'a Reporter, &'a PortStatus)>);

impl<'a> Boxes<'a> {
    pub fn of(reporters: impl IntoIterator<Item = &'a Reporter>, device_id: &str) -> Self {
        let all = reporters.into_iter();
        let boxes = all.filter_map(|reporter| Some((reporter, reporter.port.as_ref()?)));
        let own = boxes.filter(|(_, port)| port.devices.iter().any(|id| id == device_id));
        let mut own: Vec<_> = own.collect();
        // The collector keeps the last report of a revoked box. Its successor does not name it.
        let confirming = own.iter().filter(|(it, port)| confirms(it, port));
        let members: Vec<_> = confirming
            .flat_map(|(_, port)| port.members.clone())
            .collect();
        if !members.is_empty() {
            own.retain(|(it, port)| confirms(it, port) || members.contains(&it.gateway));
        }
        Self(own)
    }

    /// Why the port is not known to have the rules of these boxes; for people.
    #[must_use]
    pub fn problem(&self) -> Option<String> {
        let mut boxes = self.0.iter();
        if let Some((reporter, _)) = boxes.find(|(it, port)| !confirms(it, port)) {
            let id = &reporter.gateway;
            return Some(format!(
                "{id} does not confirm the rules of its port; check that its gateway and \
                 ward-gateway-rules-follow run"
            ));
        }
        let mut members = self.0.iter().flat_map(|(_, port)| &port.members);
        let other = members.find(|id| self.0.iter().all(|(it, _)| it.gateway != **id));
        other.map(|id| format!("{id} serves the device too, and has not reported as a box"))
    }

    /// `None` without a box, and for a release at a box in audit mode.
    #[must_use]
    pub fn effect(&self, order: &Containment) -> Option<FirewallEffect> {
        let is_cut = order.level >= ContainLevel::Restrict;
        let effect = |state, message| Some(FirewallEffect::new(state, message));
        if let Some(problem) = self.problem() {
            if is_cut {
                return effect(FirewallState::Unknown, format!("not known: {problem}"));
            }
            let mut filtering = self
                .0
                .iter()
                .filter(|(_, port)| port.mode.parse() != Ok(PortMode::Audit));
            let (late, _) =
                filtering.find(|(_, port)| order.ordered_ms > 0 && port.epoch != order.epoch)?;
            return Some(unconfirmed_release(&late.gateway, FirewallState::Unknown));
        }
        let mut applied = None;
        for (reporter, port) in &self.0 {
            let id = &reporter.gateway;
            let mode = port.mode.parse().unwrap_or(PortMode::Audit);
            let action = match mode {
                PortMode::Audit => {
                    let message = format!(
                        "its other traffic passes {id}, which does not filter its port; see \
                         `ward segment enforce --help`"
                    );
                    return effect(FirewallState::NotApplied, message).filter(|_| is_cut);
                }
                _ if port.epoch != order.epoch && !is_cut => {
                    return Some(unconfirmed_release(id, FirewallState::Pending));
                }
                _ if port.epoch != order.epoch => {
                    let message = format!("{id} has not confirmed it yet");
                    return effect(FirewallState::Pending, message);
                }
                _ if !is_cut => "has no order for it",
                PortMode::LeftOut => {
                    let message = format!("its other traffic passes {id}, which lacks its segment");
                    return effect(FirewallState::NotApplied, message);
                }
                PortMode::Enforce => "drops on its port what its segment does not permit",
                PortMode::Isolate => "drops all its traffic, also within its subnet",
            };
            applied = Some(FirewallEffect {
                state: FirewallState::Applied,
                message: format!("{id} {action}"),
                is_port_isolated: is_cut && mode == PortMode::Isolate,
            });
        }
        applied
    }
}

fn confirms(reporter: &Reporter, port: &PortStatus) -> bool {
    reporter.reporting && !port.mode.is_empty()
}

/// The effect of a release that this box or group has not confirmed.
#[must_use]
pub fn unconfirmed_release(edge: &str, state: FirewallState) -> FirewallEffect {
    let message = release_warning(edge);
    FirewallEffect::new(state, message)
}

/// One answer from those of a device's box and of the routers. It is not applied while the box is
/// pending or unknown.
#[must_use]
pub fn combined(
    port: Option<FirewallEffect>,
    routers: Option<FirewallEffect>,
) -> Option<FirewallEffect> {
    match (port, routers) {
        (Some(port), Some(routers)) if port.state != FirewallState::Applied => {
            let is_open = matches!(port.state, FirewallState::Pending | FirewallState::Unknown);
            Some(FirewallEffect {
                state: if is_open { port.state } else { routers.state },
                message: format!("{}; {}", routers.message, port.message),
                is_port_isolated: false,
            })
        }
        (port, routers) => port.or(routers),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn rules(peer: &str) -> PortRules {
        let entry = |port: &str, device: &str| SegmentEntry {
            direction: "out".to_owned(),
            transport: "udp".to_owned(),
            peer: peer.to_owned(),
            ports: vec![port.to_owned()],
            devices: vec![device.to_owned()],
            ..SegmentEntry::default()
        };
        PortRules {
            devices: vec!["mon-1".to_owned()],
            is_enforced: true,
            segment: Some(Segment {
                networks: vec!["10.20.0.0/24".to_owned()],
                entries: vec![entry("24105", "mon-1"), entry("161", "mon-2")],
                ..Segment::default()
            }),
            ..PortRules::default()
        }
    }

    #[test]
    fn a_peer_in_the_subnet_needs_an_entry_for_this_device() {
        let filter = PortFilter::new(&rules("10.20.0.9"));
        for (peer, port, is_permitted) in [
            ("10.20.0.9", 24105, true),
            ("10.20.0.9", 161, false),
            ("10.20.0.8", 24105, false),
            ("", 0, false),
        ] {
            let flow = PortFlow {
                direction: "out".to_owned(),
                transport: "udp".to_owned(),
                peer: peer.to_owned(),
                port,
                ..PortFlow::default()
            };
            assert_eq!(filter.permits(&flow, 1), is_permitted, "{flow:?}");
        }
    }

    #[test]
    fn orders_apply_also_where_the_segment_does_not() {
        for (peer, is_left_out, is_restricted, is_isolated, mode) in [
            ("10.20.0.9", true, false, false, PortMode::LeftOut),
            ("10.20.0.9", true, true, false, PortMode::Enforce),
            ("; flush ruleset", false, false, false, PortMode::LeftOut),
            ("; flush ruleset", false, false, true, PortMode::Isolate),
        ] {
            let port = PortRules {
                is_left_out,
                is_restricted,
                is_isolated,
                ..rules(peer)
            };
            assert_eq!(PortFilter::new(&port).mode, mode);
        }
    }

    #[test]
    fn a_router_does_not_confirm_for_a_box() {
        use FirewallState::{Applied, Pending, Unknown};
        let effect = |state| {
            let message = String::new();
            Some(FirewallEffect::new(state, message))
        };
        for (port, routers) in [(Pending, Applied), (Unknown, Applied), (Applied, Unknown)] {
            assert_eq!(combined(effect(port), effect(routers)).unwrap().state, port);
        }
    }

    #[test]
    fn an_order_is_applied_only_if_every_member_confirms_it() {
        let order = Containment {
            level: ContainLevel::Isolate,
            epoch: 2,
            ..Containment::default()
        };
        for (mode, epoch, member, state) in [
            ("isolate", 2, "box-1", FirewallState::Applied),
            ("enforce", 2, "box-1", FirewallState::Applied),
            ("isolate", 2, "edge-1", FirewallState::Unknown),
            ("isolate", 1, "box-1", FirewallState::Pending),
            ("audit", 0, "box-1", FirewallState::NotApplied),
            ("", 2, "box-1", FirewallState::Unknown),
        ] {
            let reporter = Reporter {
                gateway: "box-1".to_owned(),
                reporting: true,
                port: Some(PortStatus {
                    devices: vec!["mon-1".to_owned()],
                    members: vec!["box-1".to_owned(), member.to_owned()],
                    mode: mode.to_owned(),
                    epoch,
                    ..PortStatus::default()
                }),
                ..Reporter::default()
            };
            let effect = Boxes::of([&reporter], "mon-1").effect(&order).unwrap();
            let is_isolated = mode == "isolate" && state == FirewallState::Applied;
            assert_eq!(effect.state, state, "{reporter:?}");
            assert_eq!(effect.is_port_isolated, is_isolated, "{reporter:?}");
            assert_eq!(Boxes::of([&reporter], "mon-2").effect(&order), None);

            let release = Containment {
                epoch: 3,
                ordered_ms: 1,
                ..Containment::default()
            };
            let effect = Boxes::of([&reporter], "mon-1").effect(&release);
            let is_reported = effect.is_some_and(|it| it.message.contains("alarms included"));
            assert_eq!(is_reported, mode != "audit", "{reporter:?}");

            let former = Reporter {
                gateway: "box-0".to_owned(),
                reporting: false,
                ..reporter.clone()
            };
            let effect = Boxes::of([&former, &reporter], "mon-1").effect(&order);
            assert_eq!(effect.unwrap().state, state, "{reporter:?}");
        }
    }
}
