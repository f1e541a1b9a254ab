//! What the switches have made of containment orders. As with firewalls, it is read after the order
//! is given, and no part of its being complete.

use std::time::{Duration, Instant};

use kms_client::Client;
use kms_client::model::Device;
use segments::vlan::{
    RadiusSettings, SwitchEffect, SwitchState, lasting_switch_effect, load_settings, switch_effect,
};
use tokio::sync::OnceCell;
use tokio::time::{sleep, timeout};

use super::firewalls::Firewalls;
use super::order::CLUSTER_WAIT;

/// Shared by all devices of one command.
pub(crate) struct Switches<'a> {
    client: &'a Client,
    /// It reads the collector's status, which has the RADIUS hosts too.
    firewalls: &'a Firewalls<'a>,
    /// With the time at which they were read.
    settings: OnceCell<(Option<RadiusSettings>, Instant)>,
    /// Whether the command names further devices, of which RADIUS hosts learn after the order.
    has_included: bool,
}

impl<'a> Switches<'a> {
    pub(crate) fn new(
        client: &'a Client,
        firewalls: &'a Firewalls<'a>,
        included: &[String],
    ) -> Self {
        Self {
            client,
            firewalls,
            settings: OnceCell::new(),
            has_included: !included.is_empty(),
        }
    }

    /// Waits some seconds for RADIUS hosts and switches. `None` if the order concerns no switch.
    pub(crate) async fn effect(&self, device: &Device) -> Option<SwitchEffect> {
        let (settings, began) = self.settings().await?;
        let mut requested_at = None;

        loop {
            let reports = self.firewalls.radius_hosts(settings).await;
            let effect = switch_effect(
                settings,
                reports.as_deref(),
                &device.id,
                &device.containment,
            )?;

            let is_settled = match effect.state {
                SwitchState::Pending => false,
                SwitchState::NotApplied => !(self.has_included && effect.is_left_out),
                SwitchState::Requested => {
                    let at = *requested_at.get_or_insert_with(sys::clock::monotonic);
                    at.elapsed() >= SESSION_WAIT
                }
                SwitchState::Unknown | SwitchState::Quarantined | SwitchState::Released => true,
            };
            if is_settled || began.elapsed() >= SWITCH_WAIT {
                return Some(effect);
            }
            sleep(POLL_INTERVAL).await;
        }
    }

    /// What is known now, of an order that may be old.
    pub(crate) async fn present_effect(&self, device: &Device) -> Option<SwitchEffect> {
        let (settings, _) = self.settings().await?;
        let reports = self.firewalls.radius_hosts(settings).await;

        lasting_switch_effect(
            settings,
            reports.as_deref(),
            &device.id,
            &device.containment,
        )
    }

    /// Whether a released device may still be in the quarantine VLAN although Ward should have
    /// moved it.
    pub(crate) async fn is_unconfirmed(&self, effect: &SwitchEffect) -> bool {
        let settings = self.settings().await;
        let has_hosts = settings.is_some_and(|(settings, _)| !settings.hosts.is_empty());

        has_hosts && effect.state < SwitchState::Requested && !effect.is_unplugged
    }

    async fn settings(&self) -> Option<(&RadiusSettings, Instant)> {
        let read = async || {
            let read = timeout(CLUSTER_WAIT, Box::pin(load_settings(self.client))).await;
            let settings = read.ok().and_then(Result::ok).map(|stored| stored.value);
            (settings, sys::clock::monotonic())
        };

        let (settings, read_at) = self.settings.get_or_init(read).await;
        Some((settings.as_ref()?, *read_at))
    }
}

const POLL_INTERVAL: Duration = Duration::from_millis(200);
/// FreeRADIUS may take two reloads, and a silent switch three requests.
const SWITCH_WAIT: Duration = Duration::from_secs(15);
/// A device that is disconnected often authenticates again at once, but may take minutes.
const SESSION_WAIT: Duration = Duration::from_secs(3);
