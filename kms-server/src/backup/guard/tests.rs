//! Generated sequences in a model of three nodes, judged by what a restore would open.

use super::BackupPolicy::{Refuse, Unscheduled, Warn};
use super::*;
use crate::state::commands::testing::{begin, create_key};

/// One key, rows under its versions, and a backup target that comes and goes.
struct Model {
    settings: [BackupPolicy; 3],
    /// What each node has received from each other one since its start.
    reports: [[Option<BackupPolicy>; 3]; 3],
    leader: usize,
    is_target_up: bool,
    primary: u32,
    /// The newest version in the backup.
    saved: u32,
    rows: [u32; 3],
    moved: u32,
}

impl Model {
    /// The first node has written a backup of version 1.
    fn new(settings: [BackupPolicy; 3]) -> Self {
        Self {
            settings,
            reports: [[None; 3]; 3],
            leader: 0,
            is_target_up: true,
            primary: 1,
            saved: 1,
            rows: [1; 3],
            moved: 0,
        }
    }

    fn permits(&self, node: usize, change: Change, has_evidence: bool) -> bool {
        let mut members = self.reports[node];
        members[node] = Some(self.settings[node]);
        has_evidence || !BackupPolicy::of_cluster(members, true).demands_backup(change)
    }

    fn can_save(&self) -> bool {
        self.is_target_up && self.settings[self.leader] != Unscheduled
    }

    fn step(&mut self, kind: u8, node: usize, other: usize) {
        match kind {
            0 => self.leader = node,
            1 => self.reports[node] = [None; 3],
            2 | 3 => self.reports[node][other] = Some(self.settings[other]),
            4 => self.is_target_up = !self.is_target_up,
            5 if self.can_save() => self.saved = self.primary,
            6 => self.rotate(Role::Operator),
            7 => self.rotate(Role::App),
            _ => self.rewrap(node, other),
        }
    }

    fn rotate(&mut self, by: Role) {
        let is_permitted = self.permits(self.leader, Change::Rotation { by }, self.can_save());
        if by == Role::Operator || !self.settings.contains(&Refuse) {
            assert!(is_permitted);
        } else if self.reports[self.leader].contains(&Some(Refuse)) {
            assert_eq!(is_permitted, self.can_save());
        }
        self.primary += u32::from(is_permitted);
    }

    fn rewrap(&mut self, node: usize, row: usize) {
        if self.permits(node, Change::Rewrap, self.saved == self.primary) {
            self.moved += u32::from(self.rows[row] != self.primary);
            self.rows[row] = self.primary;
        }
    }
}

#[test]
fn after_any_sequence_a_restore_opens_every_row() {
    let mut random = testkit::random::generator();
    let mut moved = 0;
    for _ in 0..10_000 {
        let settings = [1, 0, 0].map(|least| [Unscheduled, Warn, Refuse][random.usize(least..3)]);
        let mut model = Model::new(settings);
        for _ in 0..60 {
            model.step(random.u8(0..10), random.usize(0..3), random.usize(0..3));
            assert!(
                model.rows.iter().all(|row| *row <= model.saved),
                "{settings:?}"
            );
        }
        moved += model.moved;
    }
    assert!(moved > 1_000, "{moved}");
}

#[test]
fn nothing_is_demanded_without_a_schedule() {
    let never_had_one = BackupPolicy::of_cluster([Some(Unscheduled), None], false);
    let removed_everywhere = BackupPolicy::of_cluster([Some(Unscheduled); 3], true);

    for policy in [never_had_one, removed_everywhere] {
        assert!(!policy.demands_backup(Change::Rewrap));
        assert!(!policy.demands_backup(Change::Creation));
    }
}

#[test]
fn a_request_for_a_name_that_exists_makes_no_key() {
    let mut index = Index::default();
    for (at, command, expected) in [
        (1, begin(), None),
        (2, create_key("lab", 1), Some(Change::Creation)),
        (3, create_key("lab", 2), None),
    ] {
        let proposal = Proposal::internal(1, command);
        assert_eq!(Change::of_proposal(&index, &proposal, Role::App), expected);
        index.put_all(apply(&index, at, &proposal).writes.into_vec());
    }
}
