//! What a topic provides, so that `draw` can make its steps and `run` can run them.

use fastrand::Rng;

use super::report::{Inconclusive, Record, Report};
use super::step::{Kind, Step, Topic};
use super::world::Setup;

/// The running processes of one sequence, with its model and its checks.
pub(super) trait Sequence {
    const TOPIC: Topic;
    type Model: State;

    fn start(setup: &Setup) -> Self;

    fn model(&self) -> &Self::Model;

    /// Runs a step, and then the checks.
    fn advance(&mut self, step: &Step) -> Result<Record, Inconclusive>;

    /// Notes how much the checks have tested.
    fn add_evidence(&self, report: &mut Report);
}

/// What the steps so far have left behind.
pub(super) trait State {
    /// What follows the kind in a step's line; `None` if the kind has nothing to act on.
    fn draw_arguments(&self, kind: Kind, random: &mut Rng) -> Option<String>;

    /// Whether drawing further steps is useless.
    fn is_stuck(&self) -> bool {
        false
    }

    /// What follows the drawn steps, so that the checks can see all their effects.
    fn final_steps(&self) -> Vec<Step> {
        Vec::new()
    }
}
