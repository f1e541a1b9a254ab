//! Passes the state of a box's uplink on to its device, for `firewall-rules --follow`.
//!
//! Hosts request a new lease when their link returns. Behind a box, the device's link stays up when
//! the wall socket's cable is pulled, and so does the bridge. This module interrupts both:
//! `phase.rs` decides when, and `lease.rs` bridges the time until a DHCP server answers.

mod lease;
mod phase;

use std::io::ErrorKind;
use std::net::{SocketAddr, TcpStream};
use std::time::Duration;

use gateway_proxy::config::Config;

use self::lease::LastLease;
use self::phase::{Carrier, Phase};
use super::kernel::shell;
use crate::error::{Failure, Reason};
use crate::host::interfaces::{Link, Route};

#[derive(Default)]
pub(crate) struct UplinkMonitor {
    phase: Phase,
    /// The kernel's count at the last check. It shows a loss between two checks.
    carrier_changes: Option<u64>,
    lease: LastLease,
    is_settled: bool,
}

impl UplinkMonitor {
    /// Whether nothing is to be done until a link, an address or a route changes.
    pub(crate) fn is_settled(&self) -> bool {
        self.is_settled
    }

    /// To be called after such a change, and then every second until it succeeds and is settled.
    /// Does nothing on a host that is no box.
    pub(crate) fn check(&mut self, config: &Config) -> Result<(), Failure> {
        self.is_settled = true;
        let Some(inline) = &config.inline else {
            return Ok(());
        };
        let links = Link::all()?;
        let named = |name: &str| links.iter().find(|link| link.ifname == name);
        let (Some(bridge), Some(port)) = (named(&inline.bridge), named(&inline.device_port)) else {
            return Ok(());
        };

        let is_uplink = |link: &&Link| link.is_in(&inline.bridge) && link.ifname != port.ifname;
        let uplinks: Vec<_> = links.iter().filter(is_uplink).collect();
        let mut commands = Vec::new();
        if let [uplink] = uplinks[..] {
            commands = self.follow(config, bridge, uplink)?;
            if port.mtu < uplink.mtu {
                commands.push(format!(
                    "ip link set dev {} mtu {}",
                    port.ifname, uplink.mtu
                ));
            }
        } else {
            // In a bridge that was built by hand, no single port stands for the network.
            self.phase = Phase::Connected;
        }

        // Only the script of the rules switches on a port that is not in the bridge.
        let must_be_up = !self.phase.is_interrupted();
        if port.is_in(&inline.bridge) && port.is_up() != must_be_up {
            let state = if must_be_up { "up" } else { "down" };
            tracing::info!(state, "the device's port follows the uplink");
            commands.push(format!("ip link set dev {} {state}", port.ifname));
        }

        self.is_settled &= commands.is_empty();

        // One that fails must not leave the device's port off.
        let results: Vec<_> = commands.iter().map(|command| execute(command)).collect();
        results.into_iter().collect()
    }

    /// Advances the phase, and returns the commands for the uplink and the bridge.
    fn follow(
        &mut self,
        config: &Config,
        bridge: &Link,
        uplink: &Link,
    ) -> Result<Vec<String>, Failure> {
        let now = sys::clock::boottime();
        let mut routes = Route::ipv4()?;
        routes.retain(|route| route.dev == bridge.ifname);

        let carrier = self.carrier(uplink);
        self.phase = self
            .phase
            .next(carrier, now, || is_answered(config, &routes));
        let awaits_cable = self.phase.is_interrupted() && carrier == Carrier::Absent;
        self.is_settled = self.phase == Phase::Connected || awaits_cable;

        if carrier != Carrier::Present || self.phase.is_interrupted() {
            self.lease.expect_loss(now);
        }
        if carrier == Carrier::Absent {
            return Ok(Vec::new());
        }

        // Without a port in use, the bridge loses its carrier. The uplink itself stays on, since
        // the switch would begin its spanning tree and 802.1X again.
        let set_state = |state| {
            let name = &uplink.ifname;
            vec![format!("bridge link set dev '{name}' state {state}")]
        };
        Ok(match (self.phase.is_interrupted(), uplink.is_disabled()) {
            (true, _) => set_state(DISABLED),
            (false, true) => set_state(FORWARDING),
            (false, false) => self.lease.commands(bridge, &routes, now),
        })
    }

    fn carrier(&mut self, uplink: &Link) -> Carrier {
        let former = std::mem::replace(&mut self.carrier_changes, uplink.carrier_changes());
        if !uplink.has_carrier() {
            Carrier::Absent
        } else if former.is_some() && former != self.carrier_changes {
            Carrier::Returned
        } else {
            Carrier::Present
        }
    }
}

/// Whether the router or a core accepts or refuses a connection. Either answer is sent to the box's
/// address, so that address is valid here. ARP would not show that: a router may answer for all its
/// subnets.
fn is_answered(config: &Config, routes: &[Route]) -> bool {
    let default = routes.iter().find(|route| route.is_default());
    let router = default.and_then(|route| Some(SocketAddr::new(route.gateway?, DISCARD_PORT)));
    let mut hosts = router
        .into_iter()
        .chain(config.core_addresses())
        .take(PROBES_MAX);

    let answering = hosts.find(
        |host| match TcpStream::connect_timeout(host, PROBE_TIMEOUT) {
            Ok(_) => true,
            Err(error) => error.kind() == ErrorKind::ConnectionRefused,
        },
    );
    if let Some(host) = answering {
        tracing::info!(%host, "the uplink has returned in the same subnet");
    }
    answering.is_some()
}

fn execute(command: &str) -> Result<(), Failure> {
    let output = shell(&format!("{command}\n"))?;
    if output.status.success() {
        return Ok(());
    }

    let why = String::from_utf8_lossy(&output.stderr);
    let sentence = format!(
        "`{command}` has failed ({}); check that interface",
        why.trim()
    );
    Err(Failure::new(Reason::NOT_APPLIED, sentence))
}

/// The states of a bridge's port.
const DISABLED: u8 = 0;
const FORWARDING: u8 = 3;
const DISCARD_PORT: u16 = 9;
/// All probes together fit between two checks of the rules.
const PROBES_MAX: usize = 3;
const PROBE_TIMEOUT: Duration = Duration::from_millis(150);
