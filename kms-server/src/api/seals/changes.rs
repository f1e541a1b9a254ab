//! AddSeal, ProveSeal, RemoveSeal and RotateKeyRing.

use common::reason::Reason;
use ward_proto::admin::v1::{
    self as proto, AddSealRequest, AddSealResponse, ProveSealRequest, ProveSealResponse,
    RemoveSealRequest, RemoveSealResponse, RotateKeyRingRequest, RotateKeyRingResponse,
};

use super::read::{self, Trials, key_ring_status};
use crate::api::error::ApiError;
use crate::api::propose::{OnConflict, WriteIntent, propose};
use crate::api::request::RequestContext;
use crate::api::write_tasks::blocking;
use crate::api::{convert, key_peers, key_ring_change};
use crate::limits::TOKEN_TIMEOUT_IN_REQUEST;
use crate::policy::{Action, Resource};
use crate::seal::{KeyRingChange, RootKey, SealSecret, Share, ShareError, ShareSet};
use crate::state::{PendingSeal, SealKind, SealRecord, is_id};

/// Serves AddSeal. Shares leave only after the audit record is durable.
pub(crate) async fn add(
    call: &RequestContext,
    request: AddSealRequest,
) -> Result<AddSealResponse, ApiError> {
    let intent = WriteIntent::repeatable_request(&request);
    let action = Action::AddSeal;
    let new = match call
        .check_permitted_or_approvable(action, Resource::Cluster)
        .await
    {
        Ok(()) => new_seal(call, &request).await,
        Err(refused) => Err(refused),
    };
    let name = new
        .as_ref()
        .map(|new| new.secret.name())
        .unwrap_or_default();
    let replacement = request.replace.then_some(Action::RemoveSeal);
    let index = change(call, &intent, (action, &name), replacement, |change| {
        let new = new.as_ref().map_err(Clone::clone)?;
        if change.stored.seal(&name).is_some() {
            return Err(ApiError::new(Reason::IdExists, EXISTS));
        }
        change.command.pending_seal = Some(PendingSeal {
            name: name.clone(),
            kind: new.kind.clone(),
            replaces: request.replace,
            added_ms: sys::clock::wall_ms(),
        });
        Ok(())
    });
    let applied = convert::applied(index.await?);
    Ok(AddSealResponse {
        seal: read::seal(call, &name, &[]),
        shares: new?
            .shares
            .iter()
            .map(|share| share.text().to_string())
            .collect(),
        applied,
    })
}

struct NewSeal {
    secret: SealSecret,
    kind: SealKind,
    shares: Vec<Share>,
}

async fn new_seal(call: &RequestContext, request: &AddSealRequest) -> Result<NewSeal, ApiError> {
    let seals = call.node.keys.seals.with_timeout(TOKEN_TIMEOUT_IN_REQUEST);
    let label = request.key_label.clone();
    let (secret, kind, shares) = match request.kind() {
        proto::SealKind::Shares => {
            let small = |number: u32| u8::try_from(number).map_err(|_| ShareError::Counts);
            let threshold = small(request.threshold)?;
            let count = small(request.count)?;
            let (secret, shares) = Share::split(call.node.cluster_id, threshold, count)?;
            (secret, SealKind::Shares { threshold, count }, shares)
        }
        proto::SealKind::File => (
            blocking(move || seals.new_file_secret()).await?,
            SealKind::File,
            Vec::new(),
        ),
        proto::SealKind::Pkcs11 if is_key_label(&label) => {
            let (secret, kind) = blocking(move || seals.new_token_secret(&label)).await?;
            (secret, kind, Vec::new())
        }
        proto::SealKind::Pkcs11 => {
            return Err(ApiError::invalid(
                "a key label has 1 to 128 bytes and no control characters",
            ));
        }
        proto::SealKind::Unspecified => return Err(ApiError::invalid("name the kind of the seal")),
    };
    Ok(NewSeal {
        secret,
        kind,
        shares,
    })
}

/// The key may have been made with the vendor's tool, so its label need not be an id of Ward.
fn is_key_label(label: &str) -> bool {
    (1..=128).contains(&label.len()) && !label.contains(sys::terminal::is_obeyed)
}

/// Serves ProveSeal. Repeated for a seal that counts already, it only proves it again.
pub(crate) async fn prove(
    call: &RequestContext,
    request: ProveSealRequest,
) -> Result<ProveSealResponse, ApiError> {
    let action = Action::ProveSeal;
    let name = checked_name(&request.name);
    let (secret, trials) = match call
        .check_permitted_or_approvable(action, Resource::Cluster)
        .await
    {
        Ok(()) => tokio::join!(
            secret_of(call, &request),
            key_peers::statuses(&call.node, true)
        ),
        Err(refused) => (Err(refused), Vec::new()),
    };
    let mut removed = Vec::new();
    let intent = WriteIntent::repeatable();
    let index = change(call, &intent, (action, name), None, |change| {
        let secret = secret.as_ref().map_err(Clone::clone)?;
        match change
            .command
            .pending_seal
            .take_if(|pending| pending.name == name)
        {
            Some(pending) => removed = activate(change, pending, secret, &trials)?,
            None => prove_again(change, secret)?,
        }
        Ok(())
    });
    let applied = convert::applied(index.await?);
    let seal = read::seal(call, name, &trials);
    Ok(ProveSealResponse {
        seal,
        removed,
        applied,
    })
}

/// Gets the secret as an unsealing would: from the shares, or from this node's file or token.
async fn secret_of(
    call: &RequestContext,
    request: &ProveSealRequest,
) -> Result<SealSecret, ApiError> {
    let ring = call
        .node
        .replica
        .read(|index| index.key_ring())
        .ok_or_else(no_such_seal)?;
    let name = request.name.clone();
    let pending = ring
        .pending_seal
        .as_ref()
        .filter(|pending| pending.name == name);
    let kind = pending
        .map(|it| &it.kind)
        .or(ring.seal(&name).map(|it| &it.kind));
    let kind = kind.ok_or_else(no_such_seal)?.clone();
    let SealKind::Shares { threshold, count } = kind else {
        let seals = call.node.keys.seals.with_timeout(TOKEN_TIMEOUT_IN_REQUEST);
        return Ok(blocking(move || seals.secret(&name, &kind)).await?);
    };
    let mut shares = ShareSet::default();
    for text in &request.shares {
        let share = Share::parse(text)?;
        share.check_belongs(call.node.cluster_id, [name.as_str()])?;
        shares.add(share)?;
    }
    // A share of a new set that nobody has read back may not exist.
    let found = shares.shares().len();
    let needed = if pending.is_some() { count } else { threshold };
    if found < needed.into() {
        return Err(ShareError::TooFew { found, needed }.into());
    }
    Ok(shares.combine()?)
}

/// Lets a pending seal wrap the root; returns the names of those that it replaces.
fn activate(
    change: &mut KeyRingChange,
    pending: PendingSeal,
    secret: &SealSecret,
    trials: &Trials,
) -> Result<Vec<String>, ApiError> {
    let now_ms = sys::clock::wall_ms();
    let is_replaced =
        |seal: &mut SealRecord| pending.replaces && seal.kind.as_str() == pending.kind.as_str();
    let removed = change.command.seals.extract_if(.., is_replaced);
    let removed: Vec<_> = removed.map(|seal| seal.name).collect();
    let wrap = change.root().wrap(secret)?;
    change.command.seals.push(SealRecord {
        name: pending.name,
        kind: pending.kind,
        wrap,
        added_ms: now_ms,
        proved_ms: now_ms,
    });
    if !removed.is_empty() {
        check_unattended(change, trials, "put the new seal there first")?;
        change.rotate(true, now_ms)?;
    }
    Ok(removed)
}

/// Checks that the secret opens the root that is in use, and notes the time.
fn prove_again(change: &mut KeyRingChange, secret: &SealSecret) -> Result<(), ApiError> {
    let root = RootKey::unwrap(change.root().cluster(), &change.stored.seals, secret)?;
    if !root.is_same(change.root()) {
        return Err(ApiError::internal(
            "a seal wraps another root than the one in use",
        ));
    }
    let seals = change.command.seals.iter_mut();
    for seal in seals.filter(|seal| seal.name == secret.name()) {
        seal.proved_ms = sys::clock::wall_ms();
    }
    Ok(())
}

pub(crate) async fn remove(
    call: &RequestContext,
    request: RemoveSealRequest,
) -> Result<RemoveSealResponse, ApiError> {
    let action = Action::RemoveSeal;
    let name = checked_name(&request.name);
    let intent = WriteIntent::new(call, action.name(), &request, request.write.as_ref())?;
    let trials = match call
        .check_permitted_or_approvable(action, Resource::Cluster)
        .await
    {
        Ok(()) if !request.force => key_peers::statuses(&call.node, true).await,
        Ok(()) | Err(_) => Vec::new(),
    };
    let index = change(call, &intent, (action, name), None, |change| {
        if change
            .command
            .pending_seal
            .take_if(|pending| pending.name == name)
            .is_some()
        {
            return Ok(());
        }
        change.stored.seal(name).ok_or_else(no_such_seal)?;
        change.command.seals.retain(|seal| seal.name != name);
        if change.command.seals.is_empty() {
            return Err(ApiError::invalid(
                "the last seal cannot be removed; add another one first",
            ));
        }
        check_unattended(
            change,
            &trials,
            "add another seal there first, or use --force",
        )?;
        Ok(change.rotate(true, sys::clock::wall_ms())?)
    });
    let applied = convert::applied(index.await?);
    let key_ring = call.node.replica.read(key_ring_status);
    Ok(RemoveSealResponse { key_ring, applied })
}

/// Refuses a change after which a member that starts by itself now would need a person.
fn check_unattended(change: &KeyRingChange, trials: &Trials, remedy: &str) -> Result<(), ApiError> {
    for (node_id, status) in trials {
        let opens =
            |seals: &[SealRecord]| seals.iter().any(|seal| status.seals.contains(&seal.name));
        if opens(&change.stored.seals) && !opens(&change.command.seals) {
            let message =
                format!("node-{node_id} could not start without a person afterwards; {remedy}");
            return Err(ApiError::new(Reason::Conflict, message));
        }
    }
    Ok(())
}

pub(crate) async fn rotate(
    call: &RequestContext,
    request: RotateKeyRingRequest,
) -> Result<RotateKeyRingResponse, ApiError> {
    let action = Action::RotateKeyRing;
    let intent = WriteIntent::new(call, action.name(), &request, request.write.as_ref())?;
    let what = if request.root { "root" } else { "term" };
    let index = change(call, &intent, (action, what), None, |change| {
        Ok(change.rotate(request.root, sys::clock::wall_ms())?)
    });
    let applied = convert::applied(index.await?);
    let key_ring = call.node.replica.read(key_ring_status);
    Ok(RotateKeyRingResponse { key_ring, applied })
}

/// Decides, proposes and audits one change; returns its index. The policies must permit `implied`
/// too.
async fn change(
    call: &RequestContext,
    intent: &WriteIntent,
    (action, resource): (Action, &str),
    implied: Option<Action>,
    decide: impl FnOnce(&mut KeyRingChange) -> Result<(), ApiError>,
) -> Result<u64, ApiError> {
    let node = &call.node;
    let mut record = call.record(action.name(), resource);
    if let Err(refused) = call
        .check_permitted_or_approvable(action, Resource::Cluster)
        .await
    {
        return Ok(call.finish(record, Err(refused)).await?.0);
    }
    let changing = node.keys.changing.lock().await;
    let begun = key_ring_change::begin(node).await;
    let decided = begun.and_then(|mut change| decide(&mut change).map(|()| change));
    let command = match &decided {
        Ok(change) => key_ring_change::command(node, change).await,
        Err(refused) => Err(refused.clone()),
    };
    let authorize = |action| call.authorize_on_cluster(action);
    let made = propose(call, intent, OnConflict::Refuse, &mut record, |_barrier| {
        implied.map(authorize).transpose()?;
        Ok((authorize(action)?, command.clone()?))
    })
    .await;
    if let Ok(change) = decided {
        key_ring_change::finish(node, change).await;
    }
    drop(changing);
    Ok(call.finish(record, made).await?.0.index)
}

/// The name if it has the form of one: what else a caller sends may be a secret.
fn checked_name(name: &str) -> &str {
    let fingerprint = name
        .split_once(':')
        .filter(|(kind, _)| kind.len() <= 8 && is_id(kind));
    let is_name = fingerprint.is_some_and(|(_, it)| it.len() == 16 && hex::decode(it).is_ok());
    if is_name { name } else { "" }
}

fn no_such_seal() -> ApiError {
    ApiError::invalid("no such seal; `ward seal status` lists them")
}

const EXISTS: &str = "this file is a seal already; put a new secret next to it, with `.new` \
                      appended to its name, on every node";
