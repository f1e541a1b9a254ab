//! Gives the guard in `paths/` its states: to refuse a write, to name the life support that a
//! revocation or a seal cuts off, and for the status.

use std::collections::BTreeSet;

use common::criticality::Criticality;
use common::status::Status;
use common::text::{counted, first_of};
use routes::{EntryError, EntryName};
use ward_proto::v1::{self, WriteOptions};

use crate::api::context::NodeContext;
use crate::api::criticality;
use crate::api::error::ApiError;
use crate::api::policy_refresh::{policies_after, refresh};
use crate::paths::{MissingPath, Site, lost_by_change, lost_by_seal, missing_now, path_records};
use crate::policy::Action;
use crate::state::commands::{Command, RevokeGateway};
use crate::state::{DeviceRecord, DeviceState, Index, Proposal, Role, apply, is_id};

/// The devices of life support that a caller accepts to cut off.
#[derive(Clone, Debug, Default)]
pub(super) struct Included {
    device_ids: BTreeSet<String>,
    /// All of them, if they are exactly so many.
    count: u32,
}

impl Included {
    pub(super) fn of(write: Option<&WriteOptions>) -> Self {
        let Some(write) = write else {
            return Self::default();
        };

        // Anything else names no device, and must not reach the audit log.
        let ids = write.include_devices.iter().filter(|id| is_id(id));
        Self {
            device_ids: ids.cloned().collect(),
            count: write.include_count,
        }
    }

    /// For the audit record; none if nothing is included.
    pub(super) fn note(&self) -> Option<String> {
        if self.count > 0 {
            return Some(format!("include_count={}", self.count));
        }

        let ids = Vec::from_iter(&self.device_ids);
        (!ids.is_empty()).then(|| format!("include={}", first_of(&ids, NAMES_SHOWN)))
    }
}

/// Whether a write is refused if life support loses a path by it. The others cannot cause that, or
/// name the device as the one to cut off, or are a revocation or a seal.
pub(super) fn is_guarded(action: Action, command: &Command) -> bool {
    let command = command.effective();

    // Orders for plain text are policies with actions of their own, and forbid no flow.
    let is_policy = matches!(action, Action::PutPolicy | Action::DeletePolicy);
    (is_policy && command.policy_id().is_some())
        || matches!(
            command,
            Command::ChangeRoutes(_) | Command::ChangeReverseRoute(_) | Command::MoveDevice(_)
        )
}

/// # Errors
/// INVALID_ARGUMENT if a device that is not included would lose a path.
pub(super) fn check(
    node: &NodeContext,
    proposal: &Proposal,
    included: &Included,
) -> Result<(), ApiError> {
    let mut lost = lost_by(node, proposal)?;
    let count = device_ids(&lost).len();
    if u32::try_from(count) == Ok(included.count) {
        return Ok(());
    }

    lost.retain(|it| !included.device_ids.contains(&it.route.device_id));
    let option = match &device_ids(&lost)[..] {
        [] => return Ok(()),
        [only] => format!("--include {only}"),
        _ => format!("--include DEVICE for each, or --include-count {count}"),
    };
    Err(ApiError::invalid(format!(
        "nothing was changed: it would cut off {} of life support: {}. If you intend this, add \
         {option}",
        counted(device_ids(&lost).len() as u64, "device"),
        listed(&lost)
    )))
}

/// What [`check`] would refuse if no device were included: an error for each device, whose entry
/// names no service. By that a client knows which errors its included devices remove.
pub(super) fn refusals(node: &NodeContext, command: Command) -> Result<Vec<EntryError>, ApiError> {
    let proposal = Proposal::internal(node.replica.now_ms(), command);
    let lost = lost_by(node, &proposal)?;

    let by_device = lost.chunk_by(|one, next| one.route.device_id == next.route.device_id);
    let refusals = by_device.map(|paths| {
        let device = paths[0].route.device_id.clone();
        let message = format!(
            "it would cut off life support: {}. If you intend this, add --include {device}",
            listed(paths)
        );

        let service = String::new();
        let entry = EntryName::Route { device, service };
        EntryError { entry, message }
    });
    Ok(refusals.collect())
}

/// What revoking a gateway cuts off. Once it is revoked, that is all life support without a path,
/// so that a repeated request does not look harmless. None if it cannot be told.
pub(super) fn revocation(node: &NodeContext, gateway_id: &str) -> Option<v1::MissingPaths> {
    let gateway_id = gateway_id.to_owned();
    let is_revoked = node.replica.read(|index| {
        let identity = index.identity(Role::Gateway, &gateway_id);
        identity.is_some() && !index.is_active_gateway(&gateway_id)
    });
    if is_revoked {
        return missing(node).ok().map(to_wire);
    }

    let command = Command::RevokeGateway(RevokeGateway { gateway_id });
    let proposal = Proposal::internal(node.replica.now_ms(), command);
    lost_by(node, &proposal).ok().map(to_wire)
}

/// What sealing the cluster cuts off. None if it cannot be told.
pub(super) fn seal(node: &NodeContext) -> Option<v1::MissingPaths> {
    let ids = life_support(node);
    let (records, orders) = node.replica.read(|index| {
        let orders: Vec<_> = ids.iter().map(|id| index.containment(id)).collect();
        (path_records(index, &ids), orders)
    });

    let site = Site::of(&records, &node.policies, node.replica.agreed_ms())?;
    Some(to_wire(lost_by_seal(&site, &orders)))
}

/// None while every route of life support has a path, and on a node that cannot open inventories.
pub(super) fn status(node: &NodeContext) -> Option<Status> {
    if node.crypto.is_sealed() {
        return None;
    }
    let Ok(missing) = missing(node) else {
        let unread = "the paths of life support cannot be judged; see the node's log";
        return Some(Status::unknown(unread));
    };

    let cause = format!("life support has no path: {}", listed(&missing));
    (!missing.is_empty()).then(|| Status::bad(cause, REMEDY))
}

fn missing(node: &NodeContext) -> Result<Vec<MissingPath>, ApiError> {
    let ids = life_support(node);
    if ids.is_empty() {
        return Ok(Vec::new());
    }

    refresh(node)?;
    let records = node.replica.read(|index| path_records(index, &ids));
    let site = Site::of(&records, &node.policies, node.replica.agreed_ms());
    Ok(missing_now(&site.ok_or_else(unreadable)?))
}

/// Tries a proposal with the state machine's own `apply`. One that it refuses changes nothing.
fn lost_by(node: &NodeContext, proposal: &Proposal) -> Result<Vec<MissingPath>, ApiError> {
    let ids = life_support(node);
    if ids.is_empty() {
        return Ok(Vec::new());
    }

    let copy = |index: &Index| path_records(index, &ids);
    let (effect, before, mut after) = node
        .replica
        .read(|index| (apply(index, 0, proposal), copy(index), copy(index)));
    if effect.answer.is_err() {
        return Ok(Vec::new());
    }
    after.put_all(effect.writes.into_vec());

    refresh(node)?;
    let policy_id = proposal.command.effective().policy_id();
    let changed = policy_id.map(|id| policies_after(node, &after, id));
    let changed = changed.transpose()?;

    let now_ms = node.replica.agreed_ms();
    let before = Site::of(&before, &node.policies, now_ms);
    let after = Site::of(&after, changed.as_ref().unwrap_or(&node.policies), now_ms);
    let (before, after) = before.zip(after).ok_or_else(unreadable)?;
    Ok(lost_by_change(&before, &after))
}

/// The devices in service that are declared life support.
fn life_support(node: &NodeContext) -> Vec<String> {
    let in_service: Vec<DeviceRecord> = node.replica.read(|index| {
        let active = index
            .devices("")
            .filter(|it| it.state == DeviceState::Active);
        active.cloned().collect()
    });

    let is_life_support =
        |device: &DeviceRecord| criticality::of(node, device) == Criticality::LifeSupport;
    let declared = in_service.into_iter().filter(is_life_support);
    declared.map(|device| device.device_id).collect()
}

/// Each once; `missing` is ordered by device.
fn device_ids(missing: &[MissingPath]) -> Vec<&str> {
    let mut ids: Vec<_> = missing.iter().map(|it| &*it.route.device_id).collect();
    ids.dedup();
    ids
}

fn listed(missing: &[MissingPath]) -> String {
    let texts: Vec<_> = missing.iter().map(ToString::to_string).collect();
    first_of(&texts, NAMES_SHOWN)
}

fn to_wire(missing: Vec<MissingPath>) -> v1::MissingPaths {
    let paths = missing.into_iter().map(Into::into).collect();
    v1::MissingPaths { paths }
}

fn unreadable() -> ApiError {
    ApiError::internal("a stored route, report or policy of life support cannot be read")
}

const REMEDY: &str = "enrol and start the gateway, correct its settings or the policy (`ward \
                      policy explain`), move the device, or remove the route";

/// An error travels in a header of gRPC, which is small.
const NAMES_SHOWN: usize = 10;
