//! A clone of a gateway stops no flow, and the status shows it until a person confirms it as off.

use super::{Care, GATEWAY_PERIOD, confirm_losses, wait_for_good_status};
use crate::process::wait;
use crate::scenario::sequences::layout::{Edge, Traffic};
use crate::scenario::sequences::report::{Inconclusive, Symptom, Violation};
use crate::scenario::sequences::world::World;

impl Care {
    /// Clones the single edge, checks, and removes the clone as the manual says.
    pub(crate) fn check_clone(&self, world: &mut World) -> Result<Vec<Violation>, Inconclusive> {
        let mut flows = self.arriving.clone();
        flows.retain(|flow| flow.traffic.is_routed());
        flows.extend(Traffic::ROUTED.map(|traffic| Edge::Single.control(traffic)));

        wait_for_good_status(world)?;
        world.start_clone();
        let is_noticed = eventually(|| world.is_clone_shown());
        let lost = confirm_losses(world, &flows, |_| Edge::Pair, GATEWAY_PERIOD)?;
        let mut violations = Vec::from_iter(Violation::of(&lost, |_| Symptom::CloneStopsFlow));

        // Ward cannot know which of the two hosts has stopped, whatever the other reports next.
        world.remove_clone();
        let turns_good = wait::within(GATEWAY_PERIOD, || world.is_status_good().then_some(()));
        let stays_shown =
            is_noticed && turns_good.is_none() && eventually(|| world.is_clone_shown());
        if !stays_shown {
            violations.extend(of_single_edge(Symptom::CloneNotShown));
            return Ok(violations);
        }

        world.confirm_clone_off();
        if !eventually(|| world.is_status_good()) {
            violations.extend(of_single_edge(Symptom::CloneRemains));
        }
        Ok(violations)
    }
}

fn eventually(condition: impl Fn() -> bool) -> bool {
    wait::within(wait::DEADLINE, || condition().then_some(())).is_some()
}

fn of_single_edge(symptom: Symptom) -> Option<Violation> {
    Violation::of(&[Edge::Single.control(Traffic::Lab)], |_| symptom)
}
