//! The topic *access*: also after a restart of everything, the device is served, two people can
//! make a change, and whoever was revoked is refused. The device is served without the KMS too, and
//! one that is isolated never.
//!
//! `world` runs a step, and `model` notes whom people have admitted, revoked or given up. It does
//! not know who may approve for whom: `check` lets them try.

mod arguments;
mod check;
mod layout;
mod model;
mod outage;
#[cfg(test)]
mod tests;
mod world;

use self::check::Check;
use self::model::{Answer, Model};
use self::world::World;
use super::report::{Inconclusive, Record, Report};
use super::sequence::Sequence;
use super::step::{Kind, Step, Topic};
use super::world::Setup;

pub(super) struct AccessSequence {
    world: World,
    model: Model,
    check: Check,
}

impl Sequence for AccessSequence {
    const TOPIC: Topic = Topic::Access;
    type Model = Model;

    fn start(setup: &Setup) -> Self {
        Self {
            world: World::new(setup),
            model: Model::default(),
            check: Check::default(),
        }
    }

    fn model(&self) -> &Model {
        &self.model
    }

    fn advance(&mut self, step: &Step) -> Result<Record, Inconclusive> {
        let Kind::Access(action) = step.kind else {
            return Err(Inconclusive("it has another topic".to_owned()));
        };
        let mut answer = Answer::default();

        // A suggestion, or a step of a shortened list, may lack what it needs.
        if self.model.is_possible(action, step) {
            self.check.before(action, step, &self.world, &self.model);
            answer = self.world.execute(action, step, &self.model)?;
            self.model.note_request(step, &answer);

            if answer.is_done {
                self.model.apply(action, step, &answer);
                self.check.after(action, &mut self.world, &mut self.model);
            }
            self.check.answer(action, step, &answer, &mut self.model);
        }

        Ok(Record {
            step: step.clone(),
            is_done: answer.is_done,
            output: answer.text,
            violations: self.check.violations.take(),
        })
    }

    fn add_evidence(&self, report: &mut Report) {
        report.attempts = self.check.attempts;
    }
}
