//! The arguments of steps about VLANs. They need a RADIUS host.

use super::{Arguments, file, repeated};
use crate::scenario::sequences::layout::{DEVICES, QUARANTINE_VLAN, SEGMENT};
use crate::scenario::sequences::model::DeviceState;
use crate::scenario::sequences::step::Kind;

impl Arguments<'_> {
    /// Every second edit and import of devices is about MAC addresses.
    pub(super) fn with_macs(&mut self, kind: Kind) -> Option<String> {
        let is_edit = matches!(kind, Kind::DeviceEdit | Kind::DeviceImport);
        if !self.model.has_radius || !is_edit || self.one_in(2) {
            return None;
        }

        if kind == Kind::DeviceEdit {
            let state = self.one_of(self.model.in_service())?;
            return Some(format!("{} --mac {}", state.device.id, self.mac(state)?));
        }

        let mut rows = Vec::new();
        for state in self.some_of(self.model.in_service(), 3) {
            rows.push(format!("{},{}", state.device.id, self.mac(state)?));
        }
        Some(format!("--yes --no-enroll {}", file("Device,MAC", &rows)?))
    }

    pub(super) fn plug(&mut self) -> Option<String> {
        let has_radius = self.model.has_radius;
        Some(format!(
            "{} {}",
            self.id(|_| has_radius)?,
            self.one_of([1, 2])?
        ))
    }

    pub(super) fn vlan_assign(&mut self) -> Option<String> {
        let model = self.model;
        model.segment.as_ref().filter(|_| model.has_radius)?;

        let included = self
            .id(|state| model.is_critical(state))
            .filter(|_| !self.one_in(3));
        Some(format!("{SEGMENT}{}", repeated("--include", included)))
    }

    pub(super) fn vlan_quarantine(&mut self) -> Option<String> {
        let vlan = self.one_of([QUARANTINE_VLAN, QUARANTINE_VLAN, QUARANTINE_VLAN, 0])?;
        self.model.has_radius.then(|| vlan.to_string())
    }

    /// Its own, or by mistake that of any device.
    fn mac(&mut self, state: &DeviceState) -> Option<String> {
        let device = if self.one_in(2) {
            state.device
        } else {
            self.one_of(DEVICES)?
        };
        Some(device.mac())
    }
}
