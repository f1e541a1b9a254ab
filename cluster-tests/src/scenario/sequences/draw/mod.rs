//! Draws the steps of one sequence from a seed.
//!
//! Each sequence uses a random subset of the kinds (swarm testing). With all kinds at once, those
//! that undo a state would seldom let it last until another step meets it.

mod arguments;

use fastrand::Rng;

use self::arguments::Arguments;
use super::inline::Action;
use super::model::Model;
use super::step::{Kind, Step};

pub(super) struct Generator {
    random: Rng,
    /// Each enabled kind, as often as its weight.
    kinds: Vec<Kind>,
    /// Without traffic nothing can be lost or leak, so a sequence begins with some routes.
    first_kinds: Vec<Kind>,
}

impl Generator {
    pub(super) fn new(seed: u64) -> Self {
        let mut random = Rng::with_seed(seed);

        let is_enabled =
            |kind: &Kind| PREREQUISITES.contains(kind) || random.u8(..100) < ENABLED_PERCENT;
        let possible = Kind::all().filter(|kind| has_box(seed) || !kind.is_inline());
        let enabled = possible.filter(is_enabled);
        let kinds = enabled.flat_map(|kind| vec![kind; weight(kind)]).collect();

        let mut first_kinds = vec![Kind::RouteImport; FIRST_IMPORTS];
        if has_box(seed) {
            first_kinds.extend([Kind::Inline(Action::RouteAdd); FIRST_INLINE_ROUTES]);
        }

        Self {
            random,
            kinds,
            first_kinds,
        }
    }

    /// The next step. `suggested` are those that Ward has printed after the last one.
    pub(super) fn draw(&mut self, model: &Model, suggested: &[Step]) -> Step {
        // A generator for each step, so that one more suggestion does not change all later steps.
        let mut random = self.random.fork();

        let follows_suggestion = random.usize(..SUGGESTION_ODDS) == 0;
        if follows_suggestion && let Some(step) = random.choice(suggested) {
            return step.clone();
        }

        if let Some(kind) = self.first_kinds.pop()
            && let Some(arguments) = Arguments::new(&mut random, model).draw(kind)
        {
            return Step::new(kind, &arguments);
        }

        // This ends, since each device can either be added or be in a case, and each failure at
        // the box can be repaired.
        loop {
            let kind = self.kinds[random.usize(..self.kinds.len())];

            // A command would wait for a gateway that cannot apply it, and end undecided.
            if !model.inline.is_intact() && !kind.without_prefix().is_inline() {
                continue;
            }

            if let Some(arguments) = Arguments::new(&mut random, model).draw(kind) {
                return Step::new(kind, &arguments);
            }
        }
    }
}

/// Whether the sequence of this seed has the bed with a box. Each second one does.
pub fn has_box(seed: u64) -> bool {
    seed % 2 == 1
}

/// Kinds that decide about traffic are frequent. Those that undo much or take long are rare.
fn weight(kind: Kind) -> usize {
    match kind {
        Kind::RouteAdd | Kind::RouteImport | Kind::RouteEdit | Kind::RouteRemove => 4,
        Kind::DeviceEdit | Kind::DeviceImport | Kind::ClassEdit | Kind::Address => 4,
        Kind::DeviceContain | Kind::CaseContain | Kind::CaseRelease => 6,
        Kind::SegmentAdd => 12,
        Kind::SegmentAllow | Kind::SegmentDisallow | Kind::SegmentEnforce => 5,
        Kind::DeviceMove | Kind::DeviceRelease | Kind::ClassRemove | Kind::SegmentEdit => 2,
        Kind::CaseOpen | Kind::CaseEdit | Kind::DiscoveryImport | Kind::Outage => 2,
        Kind::ServiceAdd | Kind::ServiceEdit | Kind::ServiceRemove => 1,
        Kind::DeviceAdd | Kind::DeviceRevoke | Kind::DeviceRetire => 1,
        Kind::SegmentRemove | Kind::SegmentAudit => 1,
        Kind::Inline(action) => INLINE_FACTOR * inline_weight(action),
    }
}

fn inline_weight(action: Action) -> usize {
    match action {
        Action::Start => 10,
        Action::Stop | Action::Begin | Action::Allow | Action::Release => 6,
        Action::Flush | Action::DeleteTable | Action::UnloadFirewall | Action::Enforce => 4,
        Action::RouteAdd | Action::Restart | Action::Addresses | Action::Answers => 3,
        Action::DeleteRoutingRule | Action::LoadFirewall | Action::Upgrade | Action::Prune => 2,
        Action::RouteEdit | Action::RouteRemove | Action::Contain | Action::Audit => 2,
        Action::Unplug | Action::End => 1,
    }
}

/// Where there is a box, about four in five steps concern it.
const INLINE_FACTOR: usize = 4;

/// Always enabled, since most other kinds need what these create or repair.
const PREREQUISITES: [Kind; 9] = [
    Kind::DeviceAdd,
    Kind::RouteAdd,
    Kind::SegmentAdd,
    Kind::CaseOpen,
    Kind::Inline(Action::RouteAdd),
    Kind::Inline(Action::Begin),
    Kind::Inline(Action::Release),
    Kind::Inline(Action::Start),
    Kind::Inline(Action::UnloadFirewall),
];

/// More than half, because a fault often needs three or four kinds together.
const ENABLED_PERCENT: u8 = 65;

const FIRST_IMPORTS: usize = 2;
const FIRST_INLINE_ROUTES: usize = 4;

/// One in so many suggestions is followed.
const SUGGESTION_ODDS: usize = 5;

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    /// The steps of a seed if Ward accepts each, and always suggests the same.
    fn sequence(seed: u64, suggested: &[Step]) -> Vec<Step> {
        let mut generator = Generator::new(seed);
        let mut model = Model::new();

        let next = |_| {
            let step = generator.draw(&model, suggested);
            model.apply(&step);
            step
        };
        (0..60).map(next).collect()
    }

    #[test]
    fn the_seed_decides_the_steps() {
        assert_eq!(sequence(1, &[]), sequence(1, &[]));
        assert_ne!(sequence(1, &[]), sequence(2, &[]));
    }

    #[test]
    fn each_sequence_disables_some_kinds_and_together_they_draw_all() {
        let all: BTreeSet<_> = Kind::all().collect();
        let mut drawn = BTreeSet::new();

        for seed in 0..100 {
            assert_ne!(BTreeSet::from_iter(Generator::new(seed).kinds), all);
            drawn.extend(sequence(seed, &[]).iter().map(|step| step.kind));
        }

        assert_eq!(drawn, all);
    }

    #[test]
    fn only_a_sequence_with_a_box_has_steps_there() {
        for seed in 0..10 {
            let has_step = sequence(seed, &[]).iter().any(|step| step.kind.is_inline());
            assert_eq!(has_step, has_box(seed));
        }
    }

    #[test]
    fn each_step_is_read_back_from_its_text() {
        for step in (0..100).flat_map(|seed| sequence(seed, &[])) {
            assert_eq!(step.to_string().parse(), Ok(step));
        }
    }

    #[test]
    fn a_suggestion_is_sometimes_followed() {
        let suggested = [Step::new(Kind::ServiceRemove, "suggested")];
        let steps = sequence(1, &suggested);

        let followed = steps.iter().filter(|step| suggested.contains(step)).count();
        assert!((1..steps.len() / 2).contains(&followed), "{followed}");
    }
}
