//! The keys and secrets that no backup has yet, as the status names them (ADR 0070).

use common::time::is_future;
use ward_proto::v1::BackupStatus;

use crate::api::request::RequestContext;
use crate::policy::Action;
use crate::state::{Index, Record, RecordId, Role};

/// Adds to a status the keys and secrets whose newest version is younger than the newest backup.
pub(crate) async fn name_keys(call: &RequestContext, status: &mut BackupStatus) {
    let replica = &call.node.replica;
    let saved = replica.read(Index::saved_through);
    let has_backups = saved.is_some() || call.node.backups.schedule.is_some();
    // Every client reads the status, and only people need this scan.
    if call.caller.role != Role::Operator || status.unsaved_changes == 0 || !has_backups {
        return;
    }
    let may = |action| call.authorize_on_cluster(action).is_ok();
    let scan = Scan {
        saved_ms: saved.map(|point| point.time_ms),
        now_ms: replica.read(|index| index.counters().time_ms),
        changed: saved.and_then(|point| replica.changed_after(point.index)),
        keys: may(Action::ListKeys),
        secrets: may(Action::ListSecrets),
    };
    let mut after = None;
    while let Some(last) = replica.read(|index| scan.step(index, after.as_ref(), status)) {
        after = Some(last);
        tokio::task::yield_now().await;
    }
    status.unsaved_keys.sort();
}

/// What is searched, in steps so that no writer waits long.
struct Scan {
    /// The date of the newest backup.
    saved_ms: Option<u64>,
    now_ms: u64,
    /// The records that have changed after that backup, sorted; none if that is not known.
    changed: Option<Vec<RecordId>>,
    keys: bool,
    secrets: bool,
}

impl Scan {
    /// Returns the last record that it read; none at the end.
    fn step(
        &self,
        index: &Index,
        after: Option<&RecordId>,
        status: &mut BackupStatus,
    ) -> Option<RecordId> {
        let mut last = None;
        for (id, record) in index.range_after(after).take(STEP_RECORDS) {
            if let Some(name) = self.unsaved_name(index, id, record) {
                status.unsaved_keys_count += 1;
                status.unsaved_keys.push(name);
                status.unsaved_keys.truncate(NAMES_MAX);
            }
            last = Some(id);
        }
        last.cloned()
    }

    fn unsaved_name(&self, index: &Index, id: &RecordId, record: &Record) -> Option<String> {
        match (id, record) {
            (RecordId::KeyVersion(key_id, number), Record::KeyVersion(version))
                if self.keys && self.is_newer(id, version.created_ms) =>
            {
                let key = index.key(key_id)?;
                (key.primary == *number).then(|| key.name.clone())
            }
            (RecordId::Secret(name), Record::Secret(secret)) if self.secrets => {
                let is_newer = self.is_newer(id, secret.versions.last()?.written_ms);
                is_newer.then(|| format!("secret/{name}"))
            }
            _ => None,
        }
    }

    /// Whether a record with this date was written after the newest backup. Dates decide only
    /// where the changes are not known, since a wrong clock can reverse their order.
    fn is_newer(&self, id: &RecordId, date_ms: u64) -> bool {
        let Some(saved_ms) = self.saved_ms else {
            return true;
        };
        if let Some(changed) = &self.changed {
            return changed.binary_search(id).is_ok();
        }
        let is_ahead = is_future(date_ms, self.now_ms);
        if is_ahead == is_future(saved_ms, self.now_ms) {
            return date_ms > saved_ms;
        }
        !is_ahead
    }
}

const NAMES_MAX: usize = 20;
const STEP_RECORDS: usize = 4_096;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn dates_show_what_a_backup_lacks_only_where_the_changes_are_unknown() {
        let now_ms = 1_000;
        let ahead_ms = 400 * 86_400_000;
        let id = RecordId::Secret("pin".to_owned());
        for (saved_ms, date_ms, is_changed, expected) in [
            (Some(500), 400, Some(true), true),
            (Some(500), 600, Some(false), false),
            (Some(500), 400, None, false),
            (Some(500), 600, None, true),
            (Some(500), ahead_ms, None, false),
            (Some(ahead_ms), 600, None, true),
            (Some(ahead_ms), ahead_ms + 1, None, true),
            (None, ahead_ms, None, true),
        ] {
            let scan = Scan {
                saved_ms,
                now_ms,
                changed: is_changed.map(|it| Vec::from_iter(it.then(|| id.clone()))),
                keys: true,
                secrets: true,
            };
            let is_newer = scan.is_newer(&id, date_ms);
            assert_eq!(is_newer, expected, "{saved_ms:?} {date_ms} {is_changed:?}");
        }
    }
}
