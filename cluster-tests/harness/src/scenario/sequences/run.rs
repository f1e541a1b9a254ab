//! Runs one sequence in a new hospital: each step, and then the checks.

use std::collections::BTreeMap;
use std::net::Ipv4Addr;
use std::time::Duration;

use super::access::AccessSequence;
use super::care::{Care, Change, wait_for_good_status};
use super::draw::Generator;
use super::fault::Fault;
use super::keys::KeySequence;
use super::layout::{Device, Traffic};
use super::model::Model;
use super::plain_text::PlainText;
use super::report::{Inconclusive, Record, Report, Violation};
use super::sequence::{Sequence, State};
use super::step::{Kind, Step, Topic};
use super::world::{Outcome, Setup, World};
use crate::process::wait;

/// Draws and runs `length` steps, and shows each to `observer`. It continues after a violation,
/// since a further step costs much less than a further hospital.
///
/// # Panics
/// When a host or process does not start.
pub fn generate(
    setup: &Setup,
    topic: Topic,
    seed: u64,
    length: usize,
    observer: &dyn Fn(&Record),
) -> Report {
    let generator = Generator::new(topic, seed);

    match topic {
        Topic::Traffic => run_drawn::<TrafficSequence>(setup, generator, length, observer),
        Topic::Access => run_drawn::<AccessSequence>(setup, generator, length, observer),
        Topic::Keys => run_drawn::<KeySequence>(setup, generator, length, observer),
    }
}

/// As [`generate`], with given steps.
///
/// # Panics
/// Also when a step of the surroundings names something that the hospital lacks.
pub fn replay(setup: &Setup, steps: &[Step], observer: &dyn Fn(&Record)) -> Report {
    let next_step = |records: &[Record]| steps.get(records.len()).cloned();

    match Topic::of(steps) {
        Topic::Traffic => run::<TrafficSequence>(setup, observer, |_, records| next_step(records)),
        Topic::Access => run::<AccessSequence>(setup, observer, |_, records| next_step(records)),
        Topic::Keys => run::<KeySequence>(setup, observer, |_, records| next_step(records)),
    }
}

fn run_drawn<S: Sequence>(
    setup: &Setup,
    mut generator: Generator,
    length: usize,
    observer: &dyn Fn(&Record),
) -> Report {
    let mut final_steps = None;

    run::<S>(setup, observer, |model, records| {
        if records.len() >= length || model.is_stuck() || final_steps.is_some() {
            return final_steps
                .get_or_insert_with(|| model.final_steps().into_iter())
                .next();
        }

        let output = records.last().map_or("", |record| &record.output);
        let mut suggested = Step::suggested_in(output);
        suggested.retain(|step| step.kind.topic() == S::TOPIC);

        Some(generator.draw(model, &suggested))
    })
}

fn run<S: Sequence>(
    setup: &Setup,
    observer: &dyn Fn(&Record),
    mut next_step: impl FnMut(&S::Model, &[Record]) -> Option<Step>,
) -> Report {
    let mut report = Report::default();
    let mut sequence = S::start(setup);

    while let Some(step) = next_step(sequence.model(), &report.records) {
        match sequence.advance(&step) {
            Ok(record) => {
                observer(&record);
                report.records.push(record);
            }
            Err(Inconclusive(reason)) => {
                report.inconclusive = Some(Inconclusive(format!("at `{step}`: {reason}")));
                break;
            }
        }
    }

    sequence.add_evidence(&mut report);
    report
}

struct TrafficSequence {
    world: World,
    model: Model,
    care: Care,
    plain_text: PlainText,
    /// The address at which the report of each flow was last awaited.
    awaited: BTreeMap<(Device, Traffic), Ipv4Addr>,
}

impl Sequence for TrafficSequence {
    const TOPIC: Topic = Topic::Traffic;
    type Model = Model;

    fn start(setup: &Setup) -> Self {
        Self {
            world: World::start(setup),
            model: Model::new(),
            care: Care::default(),
            plain_text: PlainText::default(),
            awaited: BTreeMap::new(),
        }
    }

    fn model(&self) -> &Model {
        &self.model
    }

    fn advance(&mut self, step: &Step) -> Result<Record, Inconclusive> {
        let mut violations = Vec::new();
        let mut outcome = Outcome::DONE;

        if step.kind.is_inline() && !self.world.has_box() {
            self.world.add_box();
            wait_for_good_status(&self.world)?;
        }

        // A new address needs no action here: each probe takes its source from the model.
        if step.kind.is_command() {
            outcome = self.world.execute(step)?;
        } else if let Kind::Inline(action) = step.kind {
            outcome = self.world.act(action, step)?;
        } else if step.kind == Kind::Outage {
            violations = self.care.check_outage(&mut self.world, step)?;
        } else if step.kind == Kind::CloneGateway {
            violations = self.care.check_clone(&mut self.world)?;
        } else if step.kind == Kind::Forbid {
            violations.extend(self.care.check_policy(&self.world, &self.model, step)?);
        } else if step.kind == Kind::ReplaceGateway {
            violations.extend(Care::check_replacement(&mut self.world, &self.model)?);
        } else if step.kind == Kind::IsolateLocally {
            violations = self.care.check_local_order(&self.world, step)?;
        } else if step.kind == Kind::AddRadius {
            self.world.add_radius(&self.model);
        } else if step.kind == Kind::Plug {
            self.world.plug(step.argument(0), step.argument(1));
        } else if let Some(fault) = Fault::of(step) {
            violations = self
                .care
                .check_fault(&mut self.world, &self.model, step, &fault);
        }

        let before = self.model.clone();
        if outcome.is_done {
            self.model.apply(step);
        } else {
            self.model.apply_refused(step);
        }

        if self.world.has_box() {
            violations.extend(self.check_box()?);
        }

        let change = Change {
            before: &before,
            step,
            after: &self.model,
        };
        violations.extend(self.care.check(&self.world, &change)?);
        violations.extend(self.care.check_vlans(&mut self.world, &change)?);
        self.wait_for_observations();

        Ok(Record {
            step: step.clone(),
            is_done: outcome.is_done,
            output: outcome.text,
            violations,
        })
    }

    fn add_evidence(&self, report: &mut Report) {
        report.required_flows = self.care.required_count;
        report.plain_text = self.plain_text.evidence;
    }
}

impl TrafficSequence {
    fn check_box(&mut self) -> Result<Vec<Violation>, Inconclusive> {
        let state = &self.model.inline;
        self.world.streams().begin_epoch(state);

        let mut violations = self.care.check_inline(&self.world, state)?;
        violations.extend(self.plain_text.check(&self.world, state)?);
        Ok(violations)
    }

    /// People are slower than gateways' reports. Without this wait, the speed of the machine would
    /// decide whether the next command knows a device's address and class.
    fn wait_for_observations(&mut self) {
        for flow in &self.care.arriving {
            let is_reported = matches!(flow.traffic, Traffic::Lab | Traffic::Vitals);
            let key = (flow.device, flow.traffic);
            if !is_reported || self.awaited.insert(key, flow.address) == Some(flow.address) {
                continue;
            }

            let observed = wait::within(OBSERVATION_TIMEOUT, || {
                self.world.has_observed(flow).then_some(())
            });
            self.model.update(flow.device.id, |state| {
                state.is_observed = observed.is_some()
            });
        }
    }
}

/// A gateway delays its report of an address that changes back and forth, so this may pass.
const OBSERVATION_TIMEOUT: Duration = Duration::from_secs(10);
