//! Why the next step of the authority's rotation would refuse a connection, or lock somebody out.

use common::text::first_of;
use common::time::{DAY_MS, in_utc};

use crate::state::{AuthorityStage, BackupRecord, Index, Role};

/// A sentence for each obstacle; none where no rotation is under way.
pub(super) fn of_next_step(index: &Index, now_ms: u64) -> Vec<String> {
    let record = index.authorities();
    let (last, is_retirement) = match record.stage() {
        AuthorityStage::Single => return Vec::new(),
        AuthorityStage::Prepared => ("prepare", false),
        AuthorityStage::Activated => ("activate", true),
    };
    let mut obstacles = Vec::new();
    let due_ms = record.step_ms.saturating_add(WAIT_MS);
    if now_ms < due_ms {
        let due = in_utc(due_ms, "%Y-%m-%d %H:%M:%S UTC");
        obstacles.push(format!(
            "certificates from before `{last}` may be in use until {due}"
        ));
    }
    // An expired certificate can be renewed until its authority is retired.
    let mut pending = index.pending_identities(now_ms);
    pending.retain(|it| !it.must_enroll && (is_retirement || it.not_after_ms > now_ms));
    if !pending.is_empty() {
        let names: Vec<_> = pending
            .iter()
            .map(|it| format!("{}/{}", it.role, it.id))
            .collect();
        let names = first_of(&names, NAMES_MAX);
        obstacles.push(format!("not renewed since `{last}`: {names}"));
    }
    if is_retirement
        && pending
            .iter()
            .any(|it| ![Role::Node, Role::Device].contains(&it.role))
    {
        let remedy = "start or revoke those, or they must enrol again after `retire`";
        obstacles.push(remedy.to_owned());
    }
    let has_step = |backup: &BackupRecord| {
        backup.is_usable()
            && backup.verified_ms >= record.step_ms.max(1)
            && backup.through.changes >= record.step_changes
    };
    if is_retirement && !index.backups().any(has_step) {
        let sentence = "no verified backup is newer than `activate`: run `ward backup save` and \
                        `ward backup verify`";
        obstacles.push(sentence.to_owned());
    }
    obstacles
}

/// The lifetime of a client's certificate. The state knows which certificates were issued, but not
/// which process uses them: several may share one folder.
const WAIT_MS: u64 = DAY_MS;
const NAMES_MAX: usize = 5;

#[cfg(test)]
mod tests {
    use super::*;
    use crate::state::{
        AuthoritiesRecord, BackupPoint, IdentityKey, IdentityRecord, IdentityState, Record,
        RecordId,
    };

    /// After so many steps at time 0, with a box whose certificate ends then and is older.
    fn state(steps: u64, box_ends_ms: Option<u64>) -> Index {
        let mut index = Index::default();
        let record = Record::Authorities(Box::new(AuthoritiesRecord {
            steps,
            step_changes: 7,
            ..AuthoritiesRecord::default()
        }));
        index.put(RecordId::Authorities, Some(record));
        let identity = box_ends_ms.map(|not_after_ms| {
            Record::Identity(IdentityRecord {
                role: Role::Gateway,
                id: "box".to_owned(),
                state: IdentityState::Active,
                keys: vec![IdentityKey {
                    spki_sha256: [1; 32],
                    not_after_ms,
                }],
            })
        });
        index.put(
            RecordId::Identity(Role::Gateway, "box".to_owned()),
            identity,
        );
        index
    }

    fn with_backup(mut index: Index, changes: u64, verified_ms: u64) -> Index {
        let point = BackupPoint {
            index: 1,
            time_ms: 1,
            changes,
        };
        let backup = Record::Backup(Box::new(BackupRecord {
            backup_id: [1; 8],
            location: String::new(),
            name: None,
            snapshot: point,
            through: point,
            increments: 0,
            bytes: 1,
            seals: Vec::new(),
            key_ring_revision: 0,
            oldest_term: 1,
            verified_ms,
        }));
        index.put(RecordId::Backup([1; 8]), Some(backup));
        index
    }

    #[track_caller]
    fn check(index: &Index, now_ms: u64, expected: &[&str]) {
        let found = of_next_step(index, now_ms);
        assert_eq!(found.len(), expected.len(), "{found:?}");
        for (sentence, part) in found.iter().zip(expected) {
            assert!(sentence.contains(part), "{sentence}");
        }
    }

    #[test]
    fn activation_waits_for_a_day_and_for_older_certificates_that_are_still_valid() {
        check(&state(1, None), DAY_MS - 1, &["may be in use until"]);
        check(&state(1, None), DAY_MS, &[]);
        check(&state(1, Some(DAY_MS)), DAY_MS, &[]);
        check(&state(1, Some(30 * DAY_MS)), DAY_MS, &["gateway/box"]);
    }

    #[test]
    fn retirement_waits_for_a_box_that_is_off_and_for_a_verified_backup() {
        check(&with_backup(state(2, None), 7, 1), DAY_MS, &[]);
        check(&with_backup(state(2, None), 6, 1), DAY_MS, &["backup"]);
        check(&with_backup(state(2, None), 7, 0), DAY_MS, &["backup"]);
        let off = with_backup(state(2, Some(1)), 7, 1);
        check(&off, DAY_MS, &["gateway/box", "must enrol again"]);
    }

    #[test]
    fn a_verification_before_the_step_does_not_cover_later_increments() {
        for (verified_ms, expected) in [(4, &["backup"][..]), (5, &[][..])] {
            let mut index = with_backup(state(2, None), 7, verified_ms);
            let mut record = Box::new(index.authorities());
            record.step_ms = 5;
            index.put(RecordId::Authorities, Some(Record::Authorities(record)));
            check(&index, 2 * DAY_MS, expected);
        }
    }

    #[test]
    fn who_was_locked_out_by_one_rotation_does_not_delay_the_next() {
        check(&with_backup(state(5, Some(1)), 7, 1), DAY_MS, &[]);
    }
}
