//! The JSON of models, as `ward --output json` prints them. Programs read it: released fields keep
//! their names, types and order.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use common::time::rfc3339_or_unknown;
use serde::Serialize;
use serde::ser::{SerializeStruct, Serializer};

use super::{
    Alias, Approval, Backup, BackupStatus, Census, Containment, Destruction,
    DestructionCertificate, GatewayRewrap, ImportParameters, Inventory, Key, KeyCensus,
    KeyRingStatus, KeyRotation, KeyVersionInfo, KnownArchive, LostVersion, ManualSeal,
    PendingGateway, Policy, Quota, QuotaLimit, Quotas, Rewrap, RotationStage, Seal, Seals,
    VersionCensus,
};

/// Serializes a type as an object with these fields.
macro_rules! object {
    ($type:ty, |$model:ident| { $($name:ident: $value:expr,)+ }) => {
        impl Serialize for $type {
            fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
                let $model = self;
                let fields = [$(stringify!($name)),+].len();
                let mut object = serializer.serialize_struct(stringify!($type), fields)?;
                $(object.serialize_field(stringify!($name), &$value)?;)+
                object.end()
            }
        }
    };
}

object!(Key, |key| {
    key_id: key.id.to_string(),
    name: key.name,
    key_type: key.key_type.as_str(),
    origin: key.origin(),
    state: key.state.as_str(),
    primary_version: key.primary_version.0,
    minimum_encrypt: key.minimum_encrypt.0,
    minimum_decrypt: key.minimum_decrypt.0,
    labels: key.labels,
    aliases: key.aliases,
    rotation: key.rotation.as_ref().map(|rotation| RotationOf(key, rotation)),
    versions: key.versions,
});

object!(KeyVersionInfo, |version| {
    version: version.version.0,
    state: version.state.as_str(),
    created: rfc3339_or_unknown(version.created_ms),
});

/// The rotation of a key at this moment.
struct RotationOf<'a>(&'a Key, &'a KeyRotation);

object!(RotationOf<'_>, |rotation| {
    every_s: rotation.1.period.as_secs(),
    next: rfc3339_or_unknown(rotation.1.due_ms),
    overdue: rotation.0.is_rotation_overdue(sys::clock::wall_ms()),
    last: rotation.0.last_rotation_ms().map(rfc3339_or_unknown),
});

object!(Alias, |alias| {
    alias: alias.name,
    key: alias.key_name,
    key_id: alias.key_id.to_string(),
    revision: alias.revision,
});

object!(ImportParameters, |parameters| {
    import_id: hex::encode(parameters.import_id),
    name: parameters.name,
    key_type: parameters.key_type.as_str(),
    suite: ImportParameters::SUITE,
    public_key: hex::encode(parameters.public_key),
    info: hex::encode(parameters.info()),
    expires: rfc3339_or_unknown(parameters.expires_ms),
});

object!(Inventory, |inventory| {
    vendor: inventory.vendor,
    model: inventory.model,
    serial: inventory.serial,
    software_version: inventory.software_version,
    mac: inventory.mac,
    location: inventory.location,
    owner: inventory.owner,
    criticality: inventory.criticality,
    data_sensitivity: inventory.data_sensitivity,
});

object!(Containment, |order| {
    level: order.level.as_str(),
    services: order.services,
    epoch: order.epoch,
    // Empty when nothing was ever ordered.
    ordered: if order.ordered_ms == 0 {
        String::new()
    } else {
        rfc3339_or_unknown(order.ordered_ms)
    },
    by: order.by,
    case_id: order.case_id,
});

object!(PendingGateway, |gateway| {
    gateway: gateway.gateway_id,
    remaining_ms: u64::try_from(gateway.remaining.as_millis()).unwrap_or(u64::MAX),
});

// The text, which lists leave out, is not a part of it.
object!(Policy, |policy| {
    id: policy.id,
    revision: policy.revision,
    ends_ms: policy.ends_ms,
});

object!(Approval, |approval| {
    id: hex::encode(approval.id),
    proposer: approval.proposer,
    request: approval.request_name(),
    resource: approval.resource,
    expires_ms: approval.expires_ms,
    approver: approval.approver,
});

object!(Quotas, |quotas| {
    quotas: quotas.quotas,
    nodes: quotas.nodes,
});

object!(Quota, |quota| {
    whose: quota.subject(),
    revision: quota.revision,
    limits: quota.limits,
});

object!(QuotaLimit, |limit| {
    class: limit.class.as_str(),
    amount: limit.amount,
    window_s: limit.window.as_secs(),
});

object!(Rewrap, |rewrap| {
    number: rewrap.number,
    target_version: rewrap.target.0,
    rate: rewrap.rate,
    state: rewrap.state.as_str(),
    started: rfc3339_or_unknown(rewrap.started_ms),
    ended: rewrap.ended_ms.map(rfc3339_or_unknown),
    by: rewrap.by,
    done: rewrap.done(),
    left: rewrap.left(),
    gateways: rewrap.gateways,
});

object!(GatewayRewrap, |gateway| {
    gateway: gateway.gateway_id,
    heard: gateway.heard,
    done: gateway.done,
    left: gateway.left,
    leased: gateway.leased,
    segment: gateway.cursor,
    failed: gateway.failed,
    reason: gateway.reason,
});

object!(Census, |census| {
    keys: census.keys,
    archives: archives(census),
});

object!(KeyCensus, |key| {
    name: key.name,
    key_id: key.key_id.to_string(),
    primary_version: key.primary_version.0,
    versions: key.versions,
    rewrap: key.rewrap,
});

object!(VersionCensus, |version| {
    version: version.version.0,
    state: version.state.as_str(),
    term: version.term,
    data_keys: version.data_keys,
    at_most: version.at_most,
    gateways: version.gateways.iter().map(GatewayDataKeys).collect::<Vec<_>>(),
});

object!(LostVersion, |lost| {
    name: lost.name,
    version: lost.version.0,
    data_keys: lost.data_keys,
});

struct GatewayDataKeys<'a>(&'a (String, u64));

object!(GatewayDataKeys<'_>, |gateway| {
    gateway: gateway.0.0,
    data_keys: gateway.0.1,
});

/// An archive at the time of its census.
struct ArchiveAt<'a>(&'a KnownArchive, u64);

object!(ArchiveAt<'_>, |archive| {
    gateway: archive.0.gateway_id,
    serves: archive.0.serves,
    reported: archive.0.reported_ms.map(rfc3339_or_unknown),
    age_s: archive.0.age(archive.1).map(|age| age.as_secs()),
    known: archive.0.is_current(archive.1),
    damaged_side_cars: archive.0.damaged,
});

object!(Seals, |seals| {
    seals: seals.seals,
    key_ring: seals.key_ring,
    unreachable: seals.unreachable,
});

object!(Seal, |seal| {
    name: seal.name,
    kind: seal.kind.as_str(),
    threshold: seal.threshold,
    count: seal.count,
    key_label: seal.key_label,
    added: rfc3339_or_unknown(seal.added_ms),
    proved: seal.proved_ms.map(rfc3339_or_unknown),
    pending: seal.pending,
    opens_at: seal.opens_at,
});

object!(KeyRingStatus, |ring| {
    root_version: ring.root_version,
    term: ring.term,
    stage: ring.stage.map(RotationStage::as_str),
    rewrapped: ring.rewrapped,
    records: ring.records,
    erasure_pending: ring.erasure_pending,
});

object!(ManualSeal, |seal| {
    by: seal.by,
    sealed: rfc3339_or_unknown(seal.sealed_ms),
});

object!(Backup, |backup| {
    backup_id: backup.id,
    index: backup.index,
    created: rfc3339_or_unknown(backup.created_ms),
    location: backup.location,
    scheduled: backup.scheduled,
    bytes: backup.bytes,
    seals: backup.seals,
    verified: backup.verified_ms.map(rfc3339_or_unknown),
    increments: backup.increments,
    through_index: backup.through_index,
});

object!(BackupStatus, |status| {
    verified_through: status.verified_through_ms.map(rfc3339_or_unknown),
    verified_age_s: status.verified_age(sys::clock::wall_ms()).map(|age| age.as_secs()),
    unsaved_changes: status.unsaved_changes,
    unsaved_keys: status.unsaved_keys,
    unsaved_keys_count: status.unsaved_keys_count,
    target: status.target,
    failure: status.failure,
    archives_without_store: status.archives_without_store,
});

object!(Destruction, |destruction| {
    key_id: destruction.key_id.to_string(),
    name: destruction.key_name,
    version: destruction.version.map(|version| version.0),
    stage: destruction.stage.as_str(),
    scheduled_by: destruction.scheduled_by,
    due: rfc3339_or_unknown(destruction.due_ms),
    deleted: destruction.deleted_ms.map(rfc3339_or_unknown),
    pending_nodes: destruction.pending_nodes,
    unconfirmed_nodes: destruction.unconfirmed_nodes,
    backups: destruction.backups,
    predates_erase_keys: destruction.predates_erase_keys,
    irrecoverable: destruction.irrecoverable,
    certificate: destruction.certificate,
    postponed: destruction.postponed,
});

// The document stays a string: the signature is over its exact bytes.
object!(DestructionCertificate, |certificate| {
    document: certificate.document,
    signature: STANDARD.encode(&certificate.signature),
});

fn archives(census: &Census) -> Vec<ArchiveAt<'_>> {
    let archives = census.archives.iter();
    archives.map(|it| ArchiveAt(it, census.now_ms)).collect()
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use common::signature::KeyType;
    use envelope::id::{KeyId, KeyVersion};

    use super::*;
    use crate::model::KeyState;

    #[test]
    fn a_key_has_the_json_of_the_first_release() {
        let version = |version| KeyVersionInfo {
            version: KeyVersion(version),
            state: KeyState::Enabled,
            created_ms: u64::from(version) * 1_000,
        };
        let key = Key {
            id: KeyId::from_bytes([1; 16]),
            name: "k".to_owned(),
            key_type: KeyType::default(),
            state: KeyState::Disabled,
            primary_version: KeyVersion(2),
            minimum_encrypt: KeyVersion(2),
            minimum_decrypt: KeyVersion(1),
            labels: [("site".to_owned(), "north".to_owned())].into(),
            aliases: vec!["alias/a".to_owned()],
            imported: false,
            rotation: Some(KeyRotation {
                period: Duration::from_secs(3_600),
                due_ms: 9_000,
            }),
            versions: vec![version(1), version(2)],
            revision: 1,
            epoch: 0,
        };
        let id = key.id;
        let json = serde_json::to_string(&key).unwrap();
        let expected = format!(
            "{{\"key_id\":\"{id}\",\"name\":\"k\",\"key_type\":\"aes-256-gcm\",\
             \"origin\":\"made\",\"state\":\"disabled\",\"primary_version\":2,\
             \"minimum_encrypt\":2,\"minimum_decrypt\":1,\"labels\":{{\"site\":\"north\"}},\
             \"aliases\":[\"alias/a\"],\"rotation\":{{\"every_s\":3600,\
             \"next\":\"1970-01-01T00:00:09.000Z\",\"overdue\":false,\
             \"last\":\"1970-01-01T00:00:02.000Z\"}},\"versions\":[\
             {{\"version\":1,\"state\":\"enabled\",\"created\":\"1970-01-01T00:00:01.000Z\"}},\
             {{\"version\":2,\"state\":\"enabled\",\"created\":\"1970-01-01T00:00:02.000Z\"}}]}}"
        );
        assert_eq!(json, expected);
    }
}
