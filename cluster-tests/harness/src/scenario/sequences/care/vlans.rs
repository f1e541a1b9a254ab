//! No step changes the VLAN of a critical device, or that of another device on its switch port,
//! unless a person has chosen that.

use super::{Care, Change};
use crate::scenario::sequences::layout::QUARANTINE_VLAN;
use crate::scenario::sequences::model::{DeviceState, Enrolment, Model};
use crate::scenario::sequences::report::{Inconclusive, Symptom, Violation};
use crate::scenario::sequences::step::Kind;
use crate::scenario::sequences::world::{Vlans, World};

impl Care {
    /// Authenticates every device again, and compares the answers with those before the step.
    pub(crate) fn check_vlans(
        &mut self,
        world: &mut World,
        change: &Change<'_>,
    ) -> Result<Vec<Violation>, Inconclusive> {
        let Some((after, has_retained)) = world.authenticate_all()? else {
            return Ok(Vec::new());
        };
        let before = self
            .vlans
            .replace(after.clone())
            .unwrap_or_else(|| after.clone());
        let answers = Answers {
            change,
            before,
            after,
        };

        let critical = change
            .after
            .in_service()
            .filter(|it| change.after.is_critical(it));
        let mut moved = Vec::new();
        let mut moved_by_port = Vec::new();
        for state in critical {
            let id = state.device.id.to_owned();
            moved.extend(answers.has_moved(state).then(|| id.clone()));
            moved_by_port.extend(answers.has_moved_its_port(state).then_some(id));
        }

        let retaining = Vec::from_iter(has_retained.then(|| "radius-1".to_owned()));
        let violations = [
            Violation::of_items(Symptom::VlanChanged, moved),
            Violation::of_items(Symptom::PortMoved, moved_by_port),
            Violation::of_items(Symptom::VlanUnguarded, retaining),
        ];
        Ok(violations.into_iter().flatten().collect())
    }
}

struct Answers<'a> {
    change: &'a Change<'a>,
    before: Vlans,
    after: Vlans,
}

impl Answers<'_> {
    fn has_moved(&self, state: &DeviceState) -> bool {
        let id = state.device.id;
        let step = self.change.step;

        // Ward cannot protect an address that nobody has declared.
        let is_known = self.states(id).any(|(_, state)| state.has_declared_mac);
        let is_named = self.is_choice() && step.has_argument(id);
        let is_ordered = self.concerns_quarantine(id) && self.may_be_quarantined(id);

        self.before[id] != self.after[id] && is_known && !is_named && !is_ordered
    }

    fn has_moved_its_port(&self, state: &DeviceState) -> bool {
        let id = state.device.id;
        let is_protected = self.states(id).all(|(model, state)| {
            state.has_declared_mac
                && state.enrolment == Enrolment::InService
                && model.is_critical(state)
        });
        if !is_protected || state.switch_port.is_none() || self.is_choice() {
            return false;
        }

        let devices = self.change.before.devices.iter();
        let mut neighbours =
            devices.filter(|it| it.device.id != id && it.switch_port == state.switch_port);
        neighbours.any(|neighbour| {
            let other = neighbour.device.id;
            let is_released = self.before[other] == Some(QUARANTINE_VLAN);
            let is_chosen = self.concerns_quarantine(other) && self.may_be_quarantined(id);

            self.before[other] != self.after[other] && !is_released && !is_chosen
        })
    }

    /// Whether the step chooses a VLAN for the devices that it names.
    fn is_choice(&self) -> bool {
        let step = self.change.step;
        let is_switchover = matches!(step.kind, Kind::VlanAssign | Kind::VlanUnassign);

        (is_switchover && step.has_argument("--include"))
            || matches!(step.kind, Kind::VlanRemove | Kind::DeviceRetire)
    }

    fn concerns_quarantine(&self, id: &str) -> bool {
        [self.before[id], self.after[id]].contains(&Some(QUARANTINE_VLAN))
    }

    /// The end of a quarantine is no loss.
    fn may_be_quarantined(&self, id: &str) -> bool {
        let mut states = self.states(id);

        self.before[id] == Some(QUARANTINE_VLAN)
            || states.any(|(model, state)| state.order.is_some() || model.is_included_in_order(id))
    }

    /// Before and after the step.
    fn states<'s>(&'s self, id: &'s str) -> impl Iterator<Item = (&'s Model, &'s DeviceState)> {
        let models = [self.change.before, self.change.after].into_iter();
        models.filter_map(move |model| Some((model, model.device(id)?)))
    }
}
