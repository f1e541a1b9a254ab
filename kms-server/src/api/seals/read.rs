//! ListSeals, and the messages that describe seals and terms.

use ward_proto::admin::v1::{self as proto, ListSealsRequest, ListSealsResponse, RotationStage};
use ward_proto::peer::v1::GetKeyStatusResponse;

use crate::api::error::ApiError;
use crate::api::request::RequestContext;
use crate::api::{convert, key_peers};
use crate::policy::Action;
use crate::state::{Index, KeyRingRecord, NodeId, Refusal, SealKind};

/// What the members that answered can open.
pub(super) type Trials = [(NodeId, GetKeyStatusResponse)];

pub(crate) async fn list(
    call: &RequestContext,
    _: ListSealsRequest,
) -> Result<ListSealsResponse, ApiError> {
    let node = &call.node;
    let action = Action::ReadSeals;
    call.authorize_read(call.record(action.name(), "cluster"), action)
        .await?;
    let trials = key_peers::statuses(node, true).await;
    let members = node
        .replica
        .status()
        .members
        .into_iter()
        .map(|member| member.node_id);
    let unreachable = members.filter(|member| trials.iter().all(|(id, _)| id != member));
    let (ring, key_ring) = node
        .replica
        .read(|index| (index.key_ring(), key_ring_status(index)));
    Ok(ListSealsResponse {
        seals: seals(&ring.ok_or(Refusal::NotBegun)?, &trials),
        key_ring,
        unreachable: unreachable.map(|id| id.0).collect(),
        applied: convert::applied(node.replica.applied_index()),
    })
}

/// The seal with this name as it is now.
pub(super) fn seal(call: &RequestContext, name: &str, trials: &Trials) -> Option<proto::Seal> {
    let ring = call.node.replica.read(Index::key_ring)?;
    seals(&ring, trials)
        .into_iter()
        .find(|seal| seal.name == name)
}

/// The members that can open a seal by themselves.
fn opened_by<'a>(trials: &'a Trials, name: &'a str) -> impl Iterator<Item = NodeId> + 'a {
    let able = trials
        .iter()
        .filter(move |(_, status)| status.seals.iter().any(|it| it == name));
    able.map(|(id, _)| *id)
}

pub(super) fn key_ring_status(index: &Index) -> Option<proto::KeyRingStatus> {
    let ring = index.key_ring()?;
    let stage = if ring.staged_term.is_some() || ring.erase_through >= ring.active_term {
        RotationStage::Distributing
    } else if ring.oldest_term < ring.active_term {
        RotationStage::Rewrapping
    } else if ring.erased_below < ring.oldest_term {
        RotationStage::Erasing
    } else {
        RotationStage::Unspecified
    };
    let pending = index.nodes_with_term(&ring, ring.oldest_term - 1);
    Some(proto::KeyRingStatus {
        root_version: ring.root_version,
        term: ring.newest_term(),
        stage: stage.into(),
        rewrapped: ring.rewrapped,
        records: ring.records,
        erasure_pending: pending.into_iter().map(|id| id.0).collect(),
    })
}

fn seals(ring: &KeyRingRecord, trials: &Trials) -> Vec<proto::Seal> {
    let proved = ring.seals.iter().map(|seal| proto::Seal {
        added_ms: seal.added_ms,
        proved_ms: seal.proved_ms,
        ..message(&seal.name, &seal.kind, trials)
    });
    let pending = ring.pending_seal.iter().map(|seal| proto::Seal {
        added_ms: seal.added_ms,
        pending: true,
        ..message(&seal.name, &seal.kind, trials)
    });
    proved.chain(pending).collect()
}

fn message(name: &str, kind: &SealKind, trials: &Trials) -> proto::Seal {
    let mut seal = proto::Seal {
        name: name.to_owned(),
        opens_at: opened_by(trials, name).map(|id| id.0).collect(),
        ..proto::Seal::default()
    };
    match kind {
        SealKind::File => seal.set_kind(proto::SealKind::File),
        SealKind::Shares { threshold, count } => {
            seal.set_kind(proto::SealKind::Shares);
            (seal.threshold, seal.count) = ((*threshold).into(), (*count).into());
        }
        SealKind::Pkcs11 { key_label, .. } => {
            seal.set_kind(proto::SealKind::Pkcs11);
            seal.key_label.clone_from(key_label);
        }
    }
    seal
}
