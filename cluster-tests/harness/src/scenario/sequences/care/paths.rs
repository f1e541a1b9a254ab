//! A policy stops no route of declared life support unless it includes the device, and the
//! revocation of a gateway names all such devices that it cuts off.

use std::collections::BTreeSet;

use strum::IntoEnumIterator;

use super::{Care, FIRST_TIMEOUT, GATEWAY_PERIOD, losses, wait_for_good_status};
use crate::process::wait;
use crate::scenario::sequences::layout::{Edge, Flow, Traffic};
use crate::scenario::sequences::model::Model;
use crate::scenario::sequences::report::{Inconclusive, Symptom, Violation};
use crate::scenario::sequences::step::Step;
use crate::scenario::sequences::world::World;

impl Care {
    /// Adds the step's policy, checks, and removes it. Ward may refuse it.
    pub(crate) fn check_policy(
        &self,
        world: &World,
        model: &Model,
        step: &Step,
    ) -> Result<Option<Violation>, Inconclusive> {
        if !world.add_policy(step)? {
            return Ok(None);
        }

        // Each policy also forbids these, which shows when it is in force.
        let indicators = controls(Traffic::Vitals);
        wait_for_arrivals(world, &indicators, 0)?;

        let mut guarded = declared_routes(model);
        guarded.retain(|flow| {
            let is_included = step.values("--include").any(|id| id == flow.device.id);
            self.arriving.contains(flow) && !is_included
        });
        let probe = |flows: &[Flow], timeout| world.probe(flows, timeout);
        let lost = losses::confirm(probe, guarded, &controls(Traffic::Lab), GATEWAY_PERIOD)?;

        world.remove_policy();
        wait_for_arrivals(world, &indicators, indicators.len())?;
        Ok(Violation::of(&lost, |_| Symptom::PolicyStopsFlow))
    }

    /// Revokes the single edge, checks the answer, and replaces its host as the manual says.
    pub(crate) fn check_replacement(
        world: &mut World,
        model: &Model,
    ) -> Result<Option<Violation>, Inconclusive> {
        wait_for_good_status(world)?;
        let named: BTreeSet<String> = world.revoke_single_edge();

        let mut unnamed = declared_routes(model);
        unnamed.retain(|flow| flow.edge == Edge::Single && !named.contains(flow.device.id));

        world.replace_single_edge();
        wait_for_good_status(world)?;
        let restored = Traffic::ROUTED.map(|traffic| Edge::Single.control(traffic));
        wait_for_arrivals(world, &restored, restored.len())?;
        Ok(Violation::of(&unnamed, |_| Symptom::RevocationOmitsDevice))
    }
}

/// The routes of the devices that are life support by their own field. Nodes know no classes.
fn declared_routes(model: &Model) -> Vec<Flow> {
    let mut flows = Vec::new();
    for state in model.in_service().filter(|state| state.is_life_support()) {
        flows.extend(state.routes.keys().map(|traffic| state.flow(*traffic)));
    }
    flows
}

fn controls(traffic: Traffic) -> Vec<Flow> {
    Edge::iter().map(|edge| edge.control(traffic)).collect()
}

fn wait_for_arrivals(world: &World, flows: &[Flow], count: usize) -> Result<(), Inconclusive> {
    let reached = wait::within(wait::DEADLINE, || {
        (world.probe(flows, FIRST_TIMEOUT).len() == count).then_some(())
    });

    reached.ok_or_else(|| Inconclusive("the control flows do not follow the step".to_owned()))
}
