//! What the switches have made of containment orders. As with firewalls, it is read after the order
//! is given, and no part of its being complete.

use std::time::{Duration, Instant};

use inventory::containment::at_once;
use kms_client::Client;
use kms_client::model::{ContainLevel, Device};
use segments::vlan::{
    RadiusSettings, SwitchEffect, SwitchState, lasting_switch_effect, load_settings,
    may_concern_switches, switch_effect, unread_switch_effect,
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
    /// `None` if the cluster has not answered. With the time at which they were read.
    settings: OnceCell<Option<(RadiusSettings, Instant)>>,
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
        if !may_concern_switches(&device.containment) {
            return None;
        }
        let Some((settings, began)) = self.settings(SWITCH_WAIT).await else {
            return unread_switch_effect(&device.containment);
        };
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

    /// As [`Switches::effect`], for those of these devices whose orders concern a switch.
    pub(crate) async fn effects<'d>(
        &self,
        devices: &[&'d Device],
    ) -> Vec<(&'d Device, SwitchEffect)> {
        let calls = devices.iter().map(|device| Box::pin(self.effect(device)));
        let effects = at_once(calls.collect()).await;

        let all = devices.iter().zip(effects);
        all.filter_map(|(device, effect)| Some((*device, effect?)))
            .collect()
    }

    /// What is known now, of an order that may be old.
    pub(crate) async fn present_effect(&self, device: &Device) -> Option<SwitchEffect> {
        let Some((settings, _)) = self.settings(CLUSTER_WAIT).await else {
            let is_isolated = device.containment.level >= ContainLevel::Isolate;
            return unread_switch_effect(&device.containment).filter(|_| is_isolated);
        };
        let reports = self.firewalls.radius_hosts(settings).await;

        lasting_switch_effect(
            settings,
            reports.as_deref(),
            &device.id,
            &device.containment,
        )
    }

    async fn settings(&self, wait: Duration) -> Option<&(RadiusSettings, Instant)> {
        let read = async || {
            let settings = match timeout(wait, Box::pin(load_settings(self.client)))
                .await
                .ok()?
            {
                Ok(stored) => stored.value,
                Err(error) if error.reason().may_pass() => return None,
                // Older nodes have none, and an application need not be permitted to read them.
                Err(_) => RadiusSettings::default(),
            };
            Some((settings, sys::clock::monotonic()))
        };

        self.settings.get_or_init(read).await.as_ref()
    }
}

const POLL_INTERVAL: Duration = Duration::from_millis(200);
/// FreeRADIUS may take two reloads, and a silent switch three requests.
const SWITCH_WAIT: Duration = Duration::from_secs(15);
/// A device that is disconnected often authenticates again at once, but may take minutes.
const SESSION_WAIT: Duration = Duration::from_secs(3);
