//! Turns the state of a backup into the first state of a new generation.

use common::offline_allowance::NO_LIMIT_S;
use common::time::{is_future, is_set};

use crate::commands::console_links;
use crate::commands::{Command, FirstIdentity, SetTimeBack, kmip_deletion, secret_expiry};
use crate::{
    BackupRecord, DESTRUCTION_WAIT_MIN_S, DepartedNode, FORMAT_VERSION, IdentityRecord,
    IdentityState, Index, KeyRingRecord, NodeRecord, Proposal, Record, RecordId, Renewal, Role,
    VersionFloor, apply,
};

/// What the new generation has that the backup had not.
pub struct NewGeneration {
    pub node: NodeRecord,
    /// That node's identity, and an operator's.
    pub identities: Vec<FirstIdentity>,
    /// The backup's, perhaps with one more seal.
    pub key_ring: KeyRingRecord,
    /// The backups that were found, the restored one among them.
    pub backups: Vec<BackupRecord>,
    /// The highest count of changes in the backups that were found, with their increments.
    pub changes_found: u64,
    /// By how much its number is above that of the backup's generation.
    pub generations_after: u32,
    /// Milliseconds since 1970-01-01 UTC.
    pub now_ms: u64,
}

impl NewGeneration {
    /// Changes the state of a backup.
    pub fn apply(mut self, index: &mut Index) {
        restart_unused_periods(index, self.now_ms);
        let mut counters = index.counters();
        counters.time_ms = counters.time_ms.max(self.now_ms);
        counters.identity_epoch += 1;
        counters.next_node_id = self.node.node_id.0 + 1;
        remove_nodes(index, &self.key_ring);
        postpone_destructions(index, counters.time_ms);
        postpone_erasures(index, counters.time_ms);
        mark_as_saved(index);
        await_orders(index);
        assume_no_limit(index);
        withdraw_sessions(index);
        skip_lost_versions(index, self.generations_after);
        if let Some(mut cluster) = index.cluster().cloned() {
            cluster.format_version = FORMAT_VERSION;
            index.put(RecordId::Cluster, Some(Record::Cluster(Box::new(cluster))));
        }
        // The restore is a change that no backup has, and increments must not follow the old one.
        let changes = self.changes_found.max(index.changes()) + 1;
        // A newer backup has the same keys under terms that this generation will number again.
        for backup in &mut self.backups {
            backup.oldest_term = backup.oldest_term.min(self.key_ring.oldest_term);
        }
        self.key_ring.revision += 1;
        self.key_ring.erased_by.clear();
        // Gateways may know revisions that the backup lacks; none of them is given again.
        let routes_revision = (index.routes_revision() + 1).max(self.now_ms);
        raise_group_revisions(index, routes_revision);
        // Whoever restores is an administrator, whatever that id was before.
        for identity in self
            .identities
            .iter()
            .filter(|it| it.role == Role::Operator)
        {
            let inviters = RecordId::Inviters(Role::Operator, identity.id.clone());
            index.put(inviters, None);
            index.put(RecordId::Binding(Role::Operator, identity.id.clone()), None);
            index.put(RecordId::OperatorRoles(identity.id.clone()), None);
            index.put(RecordId::OperatorKey(identity.id.clone()), None);
            mark_as_former_inviter(index, &identity.id);
        }
        record_renewals(index, &self.identities);
        let mut put = |id, record| drop(index.put(id, Some(record)));
        put(RecordId::Counters, Record::Counters(counters));
        put(RecordId::Changes, Record::Changes(changes));
        put(
            RecordId::RoutesRevision,
            Record::RoutesRevision(routes_revision),
        );
        put(RecordId::KeyRing, Record::KeyRing(Box::new(self.key_ring)));
        put(
            RecordId::Node(self.node.node_id),
            Record::Node(Box::new(self.node)),
        );
        for identity in &self.identities {
            let id = RecordId::Identity(identity.role, identity.id.clone());
            put(id, Record::Identity(identity.to_record()));
        }
        for backup in self.backups {
            put(
                RecordId::Backup(backup.backup_id),
                Record::Backup(Box::new(backup)),
            );
        }
        set_time_back(index, self.now_ms);
    }
}

/// Empties the list of backups, for a practice cluster. They are the real cluster's, and a command
/// that deletes listed backups must not find them.
pub fn forget_backups(index: &mut Index) {
    let ids = index.backups().map(|it| RecordId::Backup(it.backup_id));
    let writes = ids.map(|id| (id, None)).collect();
    index.put_all(writes);
}

/// The key that a restore gives to `restored` has invited and listed nobody. Otherwise nobody could
/// approve for it where the first operator invited everybody. The entries are renamed and not
/// removed, since the first of a list is who made the invitation.
fn mark_as_former_inviter(index: &mut Index, restored: &str) {
    let rename = |inviters: &mut Vec<String>| {
        for inviter in inviters.iter_mut().filter(|it| *it == restored) {
            // No id has a colon.
            *inviter = format!("former:{restored}");
        }
    };

    let mut writes = Vec::new();
    for operator in index.identities(Role::Operator) {
        let id = RecordId::Inviters(Role::Operator, operator.id.clone());
        if let Some(Record::Inviters(mut inviters)) = index.get(&id).cloned() {
            rename(&mut inviters);
            writes.push((id, Some(Record::Inviters(inviters))));
        }
    }

    if let Some(mut provider) = index.login_provider().cloned() {
        provider.listed_by.values_mut().for_each(rename);
        let record = Record::LoginProvider(Box::new(provider));
        writes.push((RecordId::LoginProvider, Some(record)));
    }
    index.put_all(writes);
}

/// The backup lacks the logouts and dropped groups since it was saved.
fn withdraw_sessions(index: &mut Index) {
    let people: Vec<_> = index.people().cloned().collect();
    for mut person in people {
        person.withdraw_sessions();
        let id = RecordId::Person(person.operator.clone());
        index.put(id, Some(Record::Person(Box::new(person))));
    }

    let ended = |(operator, links): (&str, _)| {
        let record = Record::ConsoleLinks(console_links::withdrawn(links));
        (RecordId::ConsoleLinks(operator.to_owned()), Some(record))
    };
    let writes: Vec<_> = index.all_console_links().map(ended).collect();
    index.put_all(writes);
}

/// The backup lacks the uses of operators' keys since it was saved. Keys that had ended stay so.
fn restart_unused_periods(index: &mut Index, now_ms: u64) {
    let saved_ms = index.counters().time_ms;
    let mut writes = Vec::new();
    for operator in index.identities(Role::Operator) {
        let mut key = index.operator_key(&operator.id).clone();
        let limit_ms = key.own_unused_ms.unwrap_or_else(|| index.unused_limit_ms());
        let restarted_ms = now_ms.saturating_add(limit_ms);
        if restarted_ms > key.unused_ends_ms && !index.has_key_ended(&operator.id, saved_ms) {
            key.unused_ends_ms = restarted_ms;
            let id = RecordId::OperatorKey(operator.id.clone());
            writes.push((id, Some(Record::OperatorKey(Box::new(key)))));
        }
    }
    index.put_all(writes);
}

/// Corrects the time of a backup that is from the future, before the first request is dated by it.
fn set_time_back(index: &mut Index, now_ms: u64) {
    let counters = index.counters();
    if is_set(now_ms) && is_future(counters.time_ms, now_ms) {
        let command = Command::SetTimeBack(SetTimeBack {
            to_ms: now_ms,
            policy_epoch: counters.policy_epoch,
            measured: false,
        });
        let effect = apply(index, 0, &Proposal::internal(now_ms, command));
        index.put_all(effect.writes.into_vec());
    }
}

/// The first certificates are from the authority that signs for nodes, and come with that one
/// alone. They lack only the steps of a rotation that is under way.
fn record_renewals(index: &mut Index, identities: &[FirstIdentity]) {
    let steps = index.authorities().completed_steps();
    for identity in identities.iter().filter(|_| steps > 0) {
        let spki_sha256 = identity.spki_sha256;
        let renewals = Record::Renewals(vec![Renewal { spki_sha256, steps }]);
        let id = RecordId::Renewals(identity.role, identity.id.clone());
        index.put(id, Some(renewals));
    }
}

/// Removes all nodes, as `RemoveNode` does.
fn remove_nodes(index: &mut Index, ring: &KeyRingRecord) {
    let nodes: Vec<_> = index.nodes().map(|node| node.node_id).collect();
    for node_id in nodes {
        let id = node_id.to_string();
        let identity = IdentityRecord {
            role: Role::Node,
            id: id.clone(),
            state: IdentityState::Revoked,
            keys: Vec::new(),
        };
        let departed = DepartedNode::new(node_id, ring);
        index.put_all(vec![
            (RecordId::Node(node_id), None),
            (
                RecordId::Identity(Role::Node, id),
                Some(Record::Identity(identity)),
            ),
            (
                RecordId::DepartedNode(node_id),
                Some(Record::DepartedNode(departed)),
            ),
        ]);
    }
}

/// Gives every waiting destruction at least the shortest waiting period again: its cancellation may
/// be among the writes that were lost.
fn postpone_destructions(index: &mut Index, now_ms: u64) {
    let earliest_ms = now_ms.saturating_add(u64::from(DESTRUCTION_WAIT_MIN_S) * 1_000);
    let waiting = index.destructions().filter(|it| it.deletion.is_none());
    let early: Vec<_> = waiting
        .filter(|it| it.due_ms < earliest_ms)
        .cloned()
        .collect();
    for mut destruction in early {
        let key_id = destruction.key_id;
        let version = destruction.version;
        let due = |due_ms| RecordId::DestructionDue(due_ms, key_id, version);
        index.put(due(destruction.due_ms), None);
        index.put(due(earliest_ms), Some(Record::DestructionDue));
        destruction.due_ms = earliest_ms;
        let record = Record::Destruction(Box::new(destruction));
        index.put(RecordId::Destruction(key_id, version), Some(record));
    }
}

/// The same for hidden versions of secrets and KMIP objects, which may have been brought back.
fn postpone_erasures(index: &mut Index, now_ms: u64) {
    let writes = secret_expiry::restart_periods(index, now_ms, |_| true);
    index.put_all(writes.into_vec());

    let writes = kmip_deletion::restart_waits(index, now_ms, |_| true);
    index.put_all(writes.into_vec());
}

/// The backup has all its KMIP objects, although its state was saved before that was recorded.
fn mark_as_saved(index: &mut Index) {
    if index.kmip_scopes().next().is_some() {
        let changes = Record::Changes(index.changes());
        index.put(RecordId::EverSavedChanges, Some(changes));
    }
}

/// Members, too, may know revisions that the backup lacks.
fn raise_group_revisions(index: &mut Index, revision: u64) {
    let groups = index.groups().into_iter();
    let ids = groups.map(|group| RecordId::GroupRevision(group.to_owned()));
    let writes = ids
        .map(|id| (id, Some(Record::RoutesRevision(revision))))
        .collect();
    index.put_all(writes);
}

/// Lets each accepted gateway report its orders once.
fn await_orders(index: &mut Index) {
    let gateways = index.identities(Role::Gateway);
    let accepted = gateways.filter(|gateway| gateway.state == IdentityState::Active);
    let awaited = accepted.map(|gateway| RecordId::AwaitedOrders(gateway.id.clone()));
    let writes = awaited
        .map(|id| (id, Some(Record::AwaitedOrders)))
        .collect();
    index.put_all(writes);
}

/// A limit may have been lifted since the backup. So no order completes by time, until every host
/// has confirmed one and thereby the restored allowance.
fn assume_no_limit(index: &mut Index) {
    let mut writes = Vec::new();
    for device in index.devices("") {
        let mut order = index.containment(&device.device_id);
        if order.allowance_held_s != NO_LIMIT_S {
            order.allowance_held_s = NO_LIMIT_S;
            let id = RecordId::Containment(device.device_id.clone());
            writes.push((id, Some(Record::Containment(Box::new(order)))));
        }
    }
    index.put_all(writes);
}

/// Lets versions of keys and secrets continue above every number that may have been lost.
fn skip_lost_versions(index: &mut Index, generations_after: u32) {
    let mut floor = index.version_floor();
    for (_, record) in index.range_after(None) {
        if let Record::Key(key) = record {
            floor.version = floor.version.max(key.primary);
            floor.newest_key_ms = floor.newest_key_ms.max(key.created_ms);
        } else if let Record::Secret(secret) = record {
            floor.version = floor.version.max(secret.last_version);
        }
    }
    let version = floor_above(floor.version, generations_after);
    let floor = Record::VersionFloor(VersionFloor { version, ..floor });
    index.put(RecordId::VersionFloor, Some(floor));
}

/// A round number at least half a step above `highest`, and one step more for each generation in
/// between, which may have been restored from the same backup.
fn floor_above(highest: u32, generations_after: u32) -> u32 {
    let steps = highest.saturating_add(VERSIONS_STEP / 2) / VERSIONS_STEP;
    let steps = steps + generations_after.min(GENERATIONS_COUNTED_MAX);
    steps.saturating_mul(VERSIONS_STEP)
}

/// Half of it is 200 days of rotations at the shortest period.
const VERSIONS_STEP: u32 = 10_000;
/// A very high `--generation` must not use up the numbers.
const GENERATIONS_COUNTED_MAX: u32 = 10_000;

#[cfg(test)]
mod tests {
    use super::floor_above;

    #[test]
    fn each_restore_skips_the_numbers_of_all_generations_before_it() {
        for (highest, generations_after, floor) in [
            (0, 1, 10_000),
            (3, 1, 10_000),
            (3, 2, 20_000),
            (9_999, 1, 20_000),
            (10_000, 1, 20_000),
            (10_002, 1, 20_000),
            (3, u32::MAX, 100_000_000),
        ] {
            assert_eq!(floor_above(highest, generations_after), floor, "{highest}");
        }
    }
}
