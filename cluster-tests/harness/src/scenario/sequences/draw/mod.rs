//! Draws the steps of one sequence from a seed.
//!
//! Each sequence uses a random subset of the kinds (swarm testing). With all kinds at once, those
//! that undo a state would seldom let it last until another step meets it.

mod arguments;

use fastrand::Rng;

use self::arguments::Arguments;
use super::access_action::{self, AccessAction};
use super::inline::Action;
use super::key_action::{Command, Event, KeyAction, Kmip, Request};
use super::model::Model;
use super::sequence::State;
use super::step::{Kind, Step, Topic};

pub(super) struct Generator {
    random: Rng,
    /// Each enabled kind, as often as its weight.
    kinds: Vec<Kind>,
    /// The kinds with which the sequence begins, from the last to the first.
    first_kinds: Vec<Kind>,
}

impl Generator {
    pub(super) fn new(topic: Topic, seed: u64) -> Self {
        let mut random = Rng::with_seed(seed);

        let is_enabled = |kind: &Kind| is_prerequisite(*kind) || random.u8(..100) < ENABLED_PERCENT;
        let possible = topic
            .kinds()
            .filter(|kind| has_box(seed) || !kind.is_inline())
            .filter(|kind| is_prerequisite(*kind) || !is_left_out_for_records(*kind, seed))
            .filter(|kind| seed >= FIRST_SEED_WITH_LATER_KINDS || !is_later(*kind))
            .filter(|kind| seed >= FIRST_SEED_WITH_HANGS || *kind != HANG);
        let enabled = possible.filter(is_enabled);
        let kinds = enabled.flat_map(|kind| vec![kind; weight(kind)]).collect();

        Self {
            random,
            kinds,
            first_kinds: first_kinds(topic, seed),
        }
    }

    /// The next step. `suggested` are those that Ward has printed after the last one.
    pub(super) fn draw(&mut self, model: &impl State, suggested: &[Step]) -> Step {
        // A generator for each step, so that one more suggestion does not change all later steps.
        let mut random = self.random.fork();

        let follows_suggestion = random.usize(..SUGGESTION_ODDS) == 0;
        if follows_suggestion && let Some(step) = random.choice(suggested) {
            return step.clone();
        }

        if let Some(kind) = self.first_kinds.pop()
            && let Some(arguments) = model.draw_arguments(kind, &mut random)
        {
            return Step::new(kind, &arguments);
        }

        // This ends, since each device can either be added or be in a case, and each failure
        // can be repaired.
        loop {
            let kind = self.kinds[random.usize(..self.kinds.len())];

            if let Some(arguments) = model.draw_arguments(kind, &mut random) {
                return Step::new(kind, &arguments);
            }
        }
    }
}

impl State for Model {
    fn draw_arguments(&self, kind: Kind, random: &mut Rng) -> Option<String> {
        // A command would wait for a gateway that cannot apply it, and end undecided.
        if !self.inline.is_intact() && !kind.without_prefix().is_inline() {
            return None;
        }

        Arguments::new(random, self).draw(kind)
    }
}

/// Without traffic, data or people nothing can be lost or leak, so a sequence begins with some.
fn first_kinds(topic: Topic, seed: u64) -> Vec<Kind> {
    match topic {
        Topic::Traffic => {
            let mut kinds = vec![Kind::RouteImport; FIRST_IMPORTS];
            if has_box(seed) {
                kinds.extend([Kind::Inline(Action::RouteAdd); FIRST_INLINE_ROUTES]);
            }
            kinds
        }
        Topic::Keys => FIRST_DATA.map(Kind::Keys).into(),
        Topic::Access => FIRST_STAFF.map(Kind::Access).into(),
    }
}

fn is_later(kind: Kind) -> bool {
    LATER_KINDS.contains(&kind) || matches!(kind, Kind::Keys(KeyAction::Kmip(_)))
}

fn is_prerequisite(kind: Kind) -> bool {
    if let Kind::Access(action) = kind {
        return action.is_prerequisite();
    }

    PREREQUISITES.contains(&kind)
}

/// Each second sequence of keys leaves the application alone. A fault of the archives takes five
/// or six steps, which would otherwise seldom meet.
fn is_left_out_for_records(kind: Kind, seed: u64) -> bool {
    matches!(kind, Kind::Keys(action) if action.is_of_application()) && seed.is_multiple_of(2)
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
        Kind::SegmentRemove | Kind::SegmentAudit | Kind::CloneGateway => 1,
        Kind::Forbid | Kind::IsolateLocally => 3,
        Kind::ReplaceGateway | Kind::ReplaceCore | Kind::Firewall | Kind::ServerAway => 1,
        Kind::AddCore => 8,
        Kind::AddRadius => 24,
        Kind::VlanAssign => 10,
        Kind::Plug | Kind::VlanQuarantine => 5,
        Kind::VlanUnassign | Kind::VlanRemove => 2,
        Kind::FailCore => 3,
        Kind::Inline(action) => INLINE_FACTOR * inline_weight(action),
        Kind::Keys(KeyAction::Command(command)) => command_weight(command),
        Kind::Keys(KeyAction::Request(request)) => request_weight(request),
        Kind::Keys(KeyAction::Event(event)) => event_weight(event),
        Kind::Keys(KeyAction::Kmip(kmip)) => kmip_weight(kmip),
        Kind::Access(action) => action.weight(),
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
        Action::LoadSavedTables => 3,
        Action::Unplug | Action::End => 1,
    }
}

fn command_weight(command: Command) -> usize {
    match command {
        Command::ConfirmTime => 16,
        Command::KeyRotate | Command::KeyEnable | Command::SecretUndelete => 6,
        Command::KeyRewrap | Command::KeyDestroy | Command::ArchiveHold => 4,
        Command::KeyDisable | Command::SecretRotate | Command::SecretRemove => 2,
        Command::BackupRestore | Command::SecretErase | Command::StoreAccept => 2,
        Command::ArchiveRelease | Command::ApplyRetention => 3,
        Command::KeyAdd | Command::KeyEdit | Command::DeclareLost => 1,
        Command::SecretAdd | Command::SecretConfirm | Command::SecretEdit => 1,
        Command::BackupSave | Command::BackupRemove | Command::ArchiveFormat => 1,
    }
}

fn request_weight(request: Request) -> usize {
    match request {
        Request::Rewrap => 8,
        Request::Put | Request::Undelete => 5,
        Request::Rotate | Request::Encrypt | Request::Delete => 3,
        Request::Create | Request::DataKey => 1,
        Request::Destroy | Request::Configure | Request::Remove => 1,
    }
}

fn kmip_weight(kmip: Kmip) -> usize {
    match kmip {
        Kmip::AddArray => 24,
        Kmip::Create | Kmip::Register | Kmip::Rekey => 8,
        Kmip::Destroy | Kmip::UndeleteAll | Kmip::EraseAll => 5,
        Kmip::DestroyAll => 1,
    }
}

fn event_weight(event: Event) -> usize {
    match event {
        Event::Send | Event::Start => 10,
        Event::Unmount | Event::Free => 6,
        Event::Days | Event::Stop | Event::Hang | Event::Mount => 4,
        Event::EnrolCore => 12,
        Event::RevertHost | Event::Adopt | Event::Set => 4,
        Event::Wait | Event::LoseCore => 3,
        Event::Fill | Event::Practise | Event::CopyHost => 2,
    }
}

/// Where there is a box, about four in five steps concern it.
const INLINE_FACTOR: usize = 4;

/// Always enabled, since most other kinds need what these create or repair.
const PREREQUISITES: &[Kind] = &[
    Kind::DeviceAdd,
    Kind::RouteAdd,
    Kind::SegmentAdd,
    Kind::CaseOpen,
    Kind::VlanAssign,
    Kind::Inline(Action::RouteAdd),
    Kind::Inline(Action::Begin),
    Kind::Inline(Action::Release),
    Kind::Inline(Action::Start),
    Kind::Inline(Action::UnloadFirewall),
    Kind::Keys(KeyAction::Command(Command::ConfirmTime)),
    Kind::Keys(KeyAction::Request(Request::Put)),
    Kind::Keys(KeyAction::Event(Event::Send)),
    Kind::Keys(KeyAction::Event(Event::Start)),
    Kind::Keys(KeyAction::Event(Event::Mount)),
    Kind::Keys(KeyAction::Event(Event::Free)),
    Kind::Keys(KeyAction::Event(Event::EnrolCore)),
];

const LATER_KINDS: [Kind; 15] = [
    Kind::CloneGateway,
    Kind::Forbid,
    Kind::ReplaceGateway,
    Kind::IsolateLocally,
    Kind::AddCore,
    Kind::ReplaceCore,
    Kind::FailCore,
    Kind::Firewall,
    Kind::ServerAway,
    Kind::AddRadius,
    Kind::Plug,
    Kind::VlanAssign,
    Kind::VlanUnassign,
    Kind::VlanRemove,
    Kind::VlanQuarantine,
];

/// CI runs lower seeds for the steps that they draw, and one more kind would change all of those.
const FIRST_SEED_WITH_LATER_KINDS: u64 = 15;
const FIRST_SEED_WITH_HANGS: u64 = 2;
const HANG: Kind = Kind::Keys(KeyAction::Event(Event::Hang));

/// More than half, because a fault often needs three or four kinds together.
const ENABLED_PERCENT: u8 = 65;

const FIRST_DATA: [KeyAction; 4] = [
    KeyAction::Event(Event::Send),
    KeyAction::Request(Request::Put),
    KeyAction::Request(Request::Encrypt),
    KeyAction::Request(Request::Create),
];
const FIRST_STAFF: [AccessAction; 4] = [
    AccessAction::Command(access_action::Command::TokenAdd),
    AccessAction::Command(access_action::Command::TokenAdd),
    AccessAction::Command(access_action::Command::TokenAdd),
    AccessAction::Event(access_action::Event::Install),
];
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
        let mut generator = Generator::new(Topic::Traffic, seed);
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
        let all: BTreeSet<_> = Topic::Traffic.kinds().collect();
        let mut drawn = BTreeSet::new();

        for seed in 0..100 {
            assert_ne!(
                BTreeSet::from_iter(Generator::new(Topic::Traffic, seed).kinds),
                all
            );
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
