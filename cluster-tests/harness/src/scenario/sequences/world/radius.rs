//! The hospital's RADIUS host and switch, beside the node.

use std::collections::BTreeMap;
use std::net::Ipv4Addr;

use super::World;
use crate::peers::radius::{RadiusHost, Switch};
use crate::process::wait;
use crate::scenario::sequences::layout::{DEVICES, SEGMENT};
use crate::scenario::sequences::model::Model;
use crate::scenario::sequences::report::Inconclusive;

pub(super) struct Radius {
    host: RadiusHost,
    _switch: Switch,
}

/// The VLAN that each device gets at its real MAC address, by its id.
pub(crate) type Vlans = BTreeMap<&'static str, Option<u32>>;

impl World {
    pub(crate) fn add_radius(&mut self, model: &Model) {
        for state in model.in_service() {
            let device = state.device;
            self.run_as_operator(&format!("device edit {} --mac {}", device.id, device.mac()));
        }
        if model.segment.is_some() {
            self.run_as_operator(&format!("segment edit {SEGMENT} --vlan 20"));
        }

        let folder = self.dir.path();
        self.radius = Some(self.network.within("center", || Radius {
            host: RadiusHost::install(&self.tool, folder, HOST_ID, Ipv4Addr::LOCALHOST),
            _switch: Switch::start(folder),
        }));
    }

    /// Returns when the collector has the device's session.
    pub(crate) fn plug(&self, id: &str, port: &str) {
        let radius = self.radius.as_ref().expect("`add-radius` comes first");
        let device = DEVICES.iter().find(|device| device.id == id);
        let mac = device.expect("a device's id").mac();

        self.network
            .within("center", || radius.host.account(&mac, port, None));
        wait::until("the collector has the session", || {
            let sessions = self.read_json("vlan sessions");
            let mut sessions = sessions.as_array()?.iter();
            sessions
                .any(|it| it["mac"] == *mac && it["port"] == port)
                .then_some(())
        });
    }

    /// Authenticates every device, once the host has followed the last step. Also returns whether
    /// the host has had to retain an entry by itself.
    pub(crate) fn authenticate_all(&mut self) -> Result<Option<(Vlans, bool)>, Inconclusive> {
        if self.radius.is_none() {
            return Ok(None);
        }

        // A follower reads routes only every 30 s, and everything at its start.
        if self.host_state().is_none()
            && let Some(radius) = &mut self.radius
        {
            self.network
                .within("center", || radius.host.start_follower());
        }
        let Some(has_retained) = wait::within(wait::DEADLINE, || self.host_state()) else {
            let hosts = &self.read_json("vlan list")["hosts"];
            return Err(Inconclusive(format!(
                "the RADIUS host does not follow: {hosts}"
            )));
        };

        let vlans = self.radius.as_ref().map(|Radius { host, .. }| {
            let answers = || DEVICES.map(|device| (device.id, host.authenticate(&device.mac())));
            self.network.within("center", answers).into()
        });
        Ok(vlans.map(|vlans| (vlans, has_retained)))
    }

    /// Whether it retains an entry; `None` while it lags.
    fn host_state(&self) -> Option<bool> {
        let status = &self.read_json("vlan list")["hosts"][HOST_ID];
        let has_retained = status.to_string().contains("retains former VLANs");

        (status["state"] == "good" || has_retained).then_some(has_retained)
    }
}

const HOST_ID: &str = "radius-1";
