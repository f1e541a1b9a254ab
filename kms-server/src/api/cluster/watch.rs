//! Watch: sends changes of keys and devices as this node applies them, and a heartbeat every
//! second.
//!
//! Only the bounded channel of changes queues for a slow watcher. One that falls behind gets a
//! resync: it drops all that it has cached, which is always safe.
//!
//! A stream must not miss a change that another node has confirmed. So its beginning and each
//! heartbeat follow a read barrier. A node that is cut off ends its streams, and caches connect to
//! another. A heartbeat has the index of its barrier: the stream has sent every change up to there
//! before it.
//!
//! Every watcher gets the changes of every key, since it may hold data keys of any. It gets the
//! names of keys only if it may list them; caches find their entries by id.
//!
//! A member of an edge group gets only what concerns its devices, and a resync when it gains or
//! loses one, since its policies change with them. Heartbeats alone take it to its lease's index.

use std::collections::{BTreeMap, BTreeSet};
use std::pin::Pin;
use std::sync::Arc;

use bytes::Bytes;
use common::reason::Reason;
use futures::FutureExt;
use futures::future::BoxFuture;
use futures::stream::{self, Stream, StreamExt};
use tokio::sync::broadcast::Receiver;
use tokio::sync::broadcast::error::{RecvError, TryRecvError};
use tokio::time::Interval;
use tonic::{Request, Response, Status};
use ward_proto::v1::watch_event::Event as Message;
use ward_proto::v1::watch_service_server::WatchService;
use ward_proto::v1::{
    FlowPolicies, FormerIncarnation, Heartbeat, KeyChanged, Resync, WatchEvent, WatchRequest,
};

use crate::api::caller::Caller;
use crate::api::context::{Api, NodeContext};
use crate::api::error::ApiError;
use crate::api::port_rules;
use crate::api::request::{RequestContext, check_caller, finish_public};
use crate::api::{convert, devices, member_pace, member_scope, policy_refresh};
use crate::policy::{Action, RequestAttributes, Resource};
use crate::state::{Change, Event, Index, Role};
use net::limiter::{KeyedPermit, LimitReached};

type WatchStream = Pin<Box<dyn Stream<Item = Result<WatchEvent, Status>> + Send>>;

#[tonic::async_trait]
impl WatchService for Api {
    type WatchStream = WatchStream;

    async fn watch(&self, request: Request<WatchRequest>) -> Result<Response<WatchStream>, Status> {
        let call = RequestContext::begin(&self.node, &request)?;
        Ok(Response::new(watch(&self.node, &call).await?))
    }
}

async fn watch(node: &Arc<NodeContext>, call: &RequestContext) -> Result<WatchStream, ApiError> {
    let mut record = call.record(Action::Watch.name(), "cluster");
    let permitted = call.authorize_recorded(
        &mut record,
        Action::Watch,
        Resource::Cluster,
        RequestAttributes::None,
    );
    // Caches must learn of revocations, also while the audit log is full.
    let _authorized = finish_public(node, record, permitted).await?;
    let permit = node.watches.try_acquire(call.audit_name());
    let permit = permit.map_err(watch_refusal)?;
    let watcher = Watcher::new(call, permit);
    // After the watcher has subscribed, so that it gets every change that comes after the barrier.
    call.barrier().await?;
    Ok(stream::unfold(watcher, Watcher::next).boxed())
}

pub(crate) fn watch_refusal(full: LimitReached) -> ApiError {
    match full {
        LimitReached::Own => ApiError::new(
            Reason::Quota,
            "this identity has reached its limit of watches on this node; end one",
        ),
        LimitReached::All => ApiError::new(
            Reason::Overloaded,
            "this node has reached its limit of watches; use another node",
        ),
    }
}

struct Watcher {
    node: Arc<NodeContext>,
    caller: Caller,
    changes: Receiver<Change>,
    heartbeat: Interval,
    /// Runs when a heartbeat is due; changes are sent meanwhile.
    barrier: Option<BoxFuture<'static, Result<u64, ApiError>>>,
    /// The index of the barrier; changes up to there are sent before the heartbeat.
    barrier_index: Option<u64>,
    /// A change after that index, which follows the heartbeat.
    next_change: Option<Change>,
    /// The greatest index of a sent change.
    sent_index: u64,
    /// Gateways and devices whose identity has changed since the last heartbeat; only for watchers
    /// that are gateways.
    changed_identities: BTreeSet<(Role, String)>,
    /// Whether this watcher gets changes of devices; checked again when policies change.
    sees_devices: bool,
    /// Whether it gets the names of keys; checked again when policies change.
    sees_names: bool,
    /// For a member of a group: the devices of its last resync, and whether it served each.
    own_devices: Option<BTreeMap<String, bool>>,
    begun: bool,
    ended: bool,
    _permit: KeyedPermit<String>,
}

impl Watcher {
    /// Subscribes to changes before the first message leaves, so that none is missed.
    fn new(call: &RequestContext, permit: KeyedPermit<String>) -> Self {
        let node = &call.node;
        let heartbeat = member_pace::heartbeats(node, &call.caller);
        Self {
            node: Arc::clone(node),
            caller: call.caller.clone(),
            changes: if call.caller.role == Role::Gateway {
                node.replica.changes_of(call.caller.id.id())
            } else {
                node.replica.changes()
            },
            heartbeat,
            barrier: None,
            barrier_index: None,
            next_change: None,
            sent_index: 0,
            changed_identities: BTreeSet::new(),
            sees_devices: may(call, Action::ListDevices),
            sees_names: may(call, Action::ListKeys),
            own_devices: None,
            begun: false,
            ended: false,
            _permit: permit,
        }
    }

    async fn next(mut self) -> Option<(Result<WatchEvent, Status>, Self)> {
        if self.ended {
            return None;
        }
        let message = self.next_message().await;
        // Checked for every message, not only for the first.
        let mut accepted = check_caller(&self.node, &self.caller);
        // The resync that sealing causes is still sent: caches then mark their keys as stale.
        if !matches!(message, Ok(Message::Resync(_))) {
            accepted = accepted.and_then(|()| self.node.check_manual_seal());
        }
        let message = message.and_then(|message| accepted.map(|()| message));
        // A change is sent right before its index is published.
        let applied_index = self.node.replica.applied_index().max(self.sent_index);
        // Read after the index, so that they are at least as new.
        let message = message.and_then(|message| self.with_policies(message));
        self.ended = message.is_err();
        let event = message.map(|event| WatchEvent {
            applied_index,
            event: Some(event),
        });
        Some((event.map_err(Status::from), self))
    }

    async fn next_message(&mut self) -> Result<Message, ApiError> {
        if !self.begun {
            self.begun = true;
            return Ok(resync());
        }
        loop {
            let change = match self.barrier_index {
                Some(through_index) => match self.next_until(through_index)? {
                    Some(change) => change,
                    None if self.has_other_devices() => return Ok(resync()),
                    None => {
                        self.barrier_index = None;
                        let former = self.ended_incarnations();
                        return Ok(Message::Heartbeat(Heartbeat {
                            through_index,
                            former,
                        }));
                    }
                },
                None => match self.next_change.take() {
                    Some(change) => change,
                    None => tokio::select! {
                        () = self.node.draining.cancelled() => return Err(stops()),
                        change = self.changes.recv() => match change {
                            Ok(change) => change,
                            Err(RecvError::Lagged(_)) => lagged(),
                            Err(RecvError::Closed) => return Err(stops()),
                        },
                        _ = self.heartbeat.tick(), if self.barrier.is_none() => {
                            self.barrier = Some(barrier(Arc::clone(&self.node)).boxed());
                            continue;
                        }
                        index = passed(&mut self.barrier) => {
                            self.barrier = None;
                            self.barrier_index = Some(index?);
                            continue;
                        }
                    },
                },
            };
            self.sent_index = self.sent_index.max(change.index);
            if let Some(message) = self.message_of(&change.event) {
                return Ok(message);
            }
        }
    }

    /// The next change up to an applied index. Changes enter the channel before their index is
    /// published, so an empty channel has no more of them.
    fn next_until(&mut self, index: u64) -> Result<Option<Change>, ApiError> {
        let next = match self.next_change.take() {
            Some(change) => change,
            None => match self.changes.try_recv() {
                Ok(change) => change,
                Err(TryRecvError::Lagged(_)) => lagged(),
                Err(TryRecvError::Empty) => return Ok(None),
                Err(TryRecvError::Closed) => return Err(stops()),
            },
        };
        if next.index > index {
            self.next_change = Some(next);
            return Ok(None);
        }
        Ok(Some(next))
    }

    /// The message about a change; none if no cache depends on it.
    fn message_of(&mut self, event: &Event) -> Option<Message> {
        match event {
            Event::Key(key_id) => self.node.replica.read(|index| {
                let key = index.key(key_id)?;
                Some(Message::KeyChanged(KeyChanged {
                    key_id: Bytes::copy_from_slice(key_id.as_bytes()),
                    name: if self.sees_names {
                        key.name.clone()
                    } else {
                        String::new()
                    },
                    state: convert::key_state(key.state).into(),
                    primary_version: key.primary,
                    epoch: key.epoch,
                }))
            }),
            Event::Device(device_id) if self.is_moved(device_id) => Some(resync()),
            Event::Device(device_id) if self.sees_devices && self.sees(device_id) => {
                let replica = &self.node.replica;
                let device = replica.read(|index| index.device(device_id).cloned())?;
                let change = devices::device_changed(&self.node, &device, self.caller.role);
                Some(Message::DeviceChanged(change))
            }
            Event::PortRules(key) => {
                port_rules::depend_on(&self.node, &self.caller, key).then(resync)
            }
            // The watcher may have fewer permissions now, or anything may have changed.
            Event::Policy | Event::Everything => {
                let call = self.call();
                self.sees_devices = may(&call, Action::ListDevices);
                self.sees_names = may(&call, Action::ListKeys);
                Some(resync())
            }
            Event::Identity(role @ (Role::Gateway | Role::Device), id)
                if self.caller.role == Role::Gateway =>
            {
                self.changed_identities.insert((*role, id.clone()));
                // An edge gateway that gets the device's route back must not use its former key.
                if self
                    .node
                    .replica
                    .read(|index| index.ended_incarnation(*role, id))
                    > 0
                {
                    self.heartbeat.reset_immediately();
                }
                None
            }
            Event::Device(_)
            | Event::Acknowledged(_)
            | Event::Gateway(_)
            | Event::Routes
            | Event::GroupRoutes(_)
            | Event::FormerGateway(_)
            | Event::Identity(..) => None,
        }
    }

    /// Whether a member has gained or lost any device since its last resync.
    fn has_other_devices(&self) -> bool {
        let present = |index: &Index| member_scope::devices(index, &self.caller);
        self.own_devices.is_some() && self.own_devices != self.node.replica.read(present)
    }

    /// Whether a member has begun or ceased to serve this device since its last resync.
    fn is_moved(&self, device_id: &str) -> bool {
        let Some(own) = &self.own_devices else {
            return false;
        };
        let is_served = self.node.replica.read(|index| {
            let device = index.device(device_id);
            device.is_some_and(|device| index.serves(self.caller.id.id(), &device.gateway))
        });
        is_served != (own.get(device_id) == Some(&true))
    }

    fn sees(&self, device_id: &str) -> bool {
        let own = self.own_devices.as_ref();
        own.is_none_or(|own| own.contains_key(device_id))
    }

    /// The incarnations that have ended since the last heartbeat.
    fn ended_incarnations(&mut self) -> Vec<FormerIncarnation> {
        let changed = std::mem::take(&mut self.changed_identities);
        self.node.replica.read(|index| {
            let ended = changed.iter().filter_map(|(role, id)| {
                let ended = index.ended_incarnation(*role, id);
                (ended > 0).then(|| former(*role, id, ended))
            });
            ended.collect()
        })
    }

    /// Adds to a resync for gateways the policies on flows, since a change of policies causes a
    /// resync, and the identities whose certificates are refused.
    fn with_policies(&mut self, mut message: Message) -> Result<Message, ApiError> {
        if let Message::Resync(resync) = &mut message
            && self.caller.role == Role::Gateway
        {
            policy_refresh::refresh(&self.node)?;
            let replica = &self.node.replica;
            let policies = &self.node.policies;
            let own = replica.read(|index| member_scope::devices(index, &self.caller));
            let texts = match &own {
                Some(own) => policies.with_current(|set| set.flows_of_member(own)),
                None => policies.flow_policies().to_vec(),
            };
            let now_ms = replica.agreed_ms();
            resync.flow_policies = Some(FlowPolicies { texts, now_ms });
            resync.former = replica.read(|index| match &own {
                Some(own) => former_of_member(index, self.caller.id.id(), own),
                None => {
                    let ended = index.ended_incarnations();
                    ended
                        .map(|(role, id, last)| former(role, id, last))
                        .collect()
                }
            });
            self.own_devices = own;
        }
        Ok(message)
    }

    fn call(&self) -> RequestContext {
        RequestContext::on_behalf(&self.node, self.caller.clone(), None)
    }
}

/// A resync without policies on flows.
fn resync() -> Message {
    Message::Resync(Resync::default())
}

fn former(role: Role, id: &str, through: u32) -> FormerIncarnation {
    let role: net::identity::Role = role.into();
    FormerIncarnation {
        identity: format!("{role}/{id}"),
        through,
    }
}

/// The ended incarnations of a member's devices, of its group, and of all that may be cores.
fn former_of_member(
    index: &Index,
    gateway_id: &str,
    devices: &BTreeMap<String, bool>,
) -> Vec<FormerIncarnation> {
    let group = index.group_of(gateway_id).unwrap_or(gateway_id);
    let gateways = index.ungrouped_gateways().chain(index.members_named(group));
    let gateways = gateways.map(|id| (Role::Gateway, id));
    let devices = devices.keys().map(|id| (Role::Device, id.as_str()));
    let unknown = index
        .ended_unknown_gateways()
        .map(|(role, id, _)| (role, id));
    let ended = gateways
        .chain(unknown)
        .chain(devices)
        .filter_map(|(role, id)| {
            let last = index.ended_incarnation(role, id);
            (last > 0).then(|| former(role, id, last))
        });
    ended.collect()
}

/// Stands for missed changes: anything may have changed.
fn lagged() -> Change {
    Change {
        index: 0,
        event: Event::Everything,
    }
}

fn stops() -> ApiError {
    ApiError::new(
        Reason::Unavailable,
        "this node is stopping; use another node",
    )
}

fn may(call: &RequestContext, action: Action) -> bool {
    call.authorize_on_cluster(action).is_ok()
}

async fn barrier(node: Arc<NodeContext>) -> Result<u64, ApiError> {
    Ok(node.replica.read_barrier().await?.index())
}

/// Waits for the barrier that runs, or for ever if none does.
async fn passed(
    barrier: &mut Option<BoxFuture<'static, Result<u64, ApiError>>>,
) -> Result<u64, ApiError> {
    match barrier {
        Some(running) => running.await,
        None => std::future::pending().await,
    }
}
