//! The topic *keys*: whatever Ward has acknowledged opens, also after a restore, unless it was
//! destroyed on purpose, or Ward had warned of it and names the loss.
//!
//! `world` runs a step, `model` notes what was acknowledged and what people have given up, and
//! `check` reads the rest back.

mod arguments;
mod check;
mod layout;
mod model;
mod world;

use self::check::Check;
use self::model::Model;
use self::world::World;
use super::key_action::{Command, Event, KeyAction};
use super::report::{Inconclusive, Record, Report};
use super::sequence::Sequence;
use super::step::{Kind, Step, Topic};
use super::world::Setup;

pub(super) struct KeySequence {
    world: World,
    model: Model,
    check: Check,
}

impl Sequence for KeySequence {
    const TOPIC: Topic = Topic::Keys;
    type Model = Model;

    fn start(setup: &Setup) -> Self {
        Self {
            world: World::start(setup),
            model: Model::new(),
            check: Check::default(),
        }
    }

    fn model(&self) -> &Model {
        &self.model
    }

    fn advance(&mut self, step: &Step) -> Result<Record, Inconclusive> {
        let Kind::Keys(action) = step.kind else {
            return Err(Inconclusive("it has another topic".to_owned()));
        };

        // A restore may lose the last seconds. People are slower than that.
        if MAY_END_BACKUPS.contains(&action) && self.model.hosts.can_back_up() {
            self.check.wait_for_backup(&self.world);
        }

        // A core's last census stays in the register, so it must count its messages.
        if action == KeyAction::Event(Event::LoseCore) {
            self.check
                .wait_for_census(&self.world, &mut self.model, step.parsed(0));
        }

        let answer = self.world.execute(action, step, &self.model)?;

        let before = self.model.clone();
        self.model.apply(action, step, &answer);
        self.check
            .answer(action, step, &answer, &before, &self.model);

        if self.model.hosts.has_node() {
            self.world.wait_until_connected()?;
            self.check.state(&self.world, &mut self.model);
        } else if before.hosts.has_node() {
            self.check.outage(&self.world, &self.model);
        }

        Ok(Record {
            step: step.clone(),
            is_done: answer.is_done,
            output: answer.text,
            violations: self.check.violations.take(),
        })
    }

    fn add_evidence(&self, report: &mut Report) {
        report.opened = self.check.opened;
    }
}

const MAY_END_BACKUPS: [KeyAction; 5] = [
    KeyAction::Event(Event::Stop),
    KeyAction::Event(Event::Unmount),
    KeyAction::Event(Event::Hang),
    KeyAction::Event(Event::Practise),
    KeyAction::Command(Command::BackupRestore),
];
