//! The events of a watch.

use std::sync::Arc;
use std::time::Duration;

use common::error::Error;
use envelope::id::{KeyId, KeyVersion};
use net::identity::Incarnation;
use ward_proto::v1;

use super::device::{
    DeviceChange, containment_from_wire, state_from_wire as device_state_from_wire,
};
use super::key::{KeyState, state_from_wire};
use super::{DeviceTraits, id_from_wire, malformed_answer, traits_from_wire};

/// One event of a watch.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct WatchEvent {
    /// The serving node has applied this much.
    pub applied_index: u64,
    /// The kind of event, with its details.
    pub kind: WatchEventKind,
    /// With a resync, and for gateways alone: the policies that decide flows now, in Cedar.
    pub flow_policies: Option<Arc<[String]>>,
}

/// What an event has for gateways alone. Nodes before 0.5.0 send none of it.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct WatchDetails {
    /// With the change of a device.
    pub traits: Option<DeviceTraits>,
    /// With policies on flows: the cluster's time, in milliseconds since 1970-01-01 UTC.
    pub now_ms: Option<u64>,
}

/// What a watch event reports: a change, a heartbeat or a need to resync.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum WatchEventKind {
    /// A key's state or versions changed.
    KeyChanged(KeyChange),
    /// A device was enrolled, updated, contained, released or revoked, or its allowance changed.
    /// Only for callers that may list devices.
    DeviceChanged(DeviceChange),
    /// Reports no change; it shows that the stream is still alive.
    Heartbeat {
        /// Every event up to this index was sent.
        through_index: u64,
    },
    /// Events may have been missed: drop every cached answer. Also the first event after each
    /// reconnection. Answers of at least this event's applied index include what was missed.
    Resync,
}

/// A key as it is now: data keys got before are not to be used for new objects.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct KeyChange {
    /// The id of the key that changed.
    pub key_id: KeyId,
    /// Its name; empty for callers that may not list keys.
    pub name: String,
    /// Whether the key is enabled or disabled after the change.
    pub state: KeyState,
    /// The version that encrypts now.
    pub primary_version: KeyVersion,
    /// The key's epoch, which changes whenever an allowed use becomes refused.
    pub epoch: u64,
}

/// The incarnations that are refused from this event on.
pub(crate) fn former_from_wire(event: &v1::WatchEvent) -> Result<Vec<Incarnation>, Error> {
    let former = match &event.event {
        Some(v1::watch_event::Event::Heartbeat(heartbeat)) => heartbeat.former.as_slice(),
        Some(v1::watch_event::Event::Resync(resync)) => resync.former.as_slice(),
        Some(_) | None => &[],
    };
    let read = |former: &v1::FormerIncarnation| {
        let text = format!("{}#{}", former.identity, former.through);
        text.parse().map_err(|_| malformed_answer("incarnation"))
    };
    former.iter().map(read).collect()
}

pub(crate) fn details_from_wire(event: &v1::WatchEvent) -> WatchDetails {
    let mut details = WatchDetails::default();
    match &event.event {
        Some(v1::watch_event::Event::DeviceChanged(change)) => {
            details.traits = change.traits.map(traits_from_wire);
        }
        Some(v1::watch_event::Event::Resync(resync)) => {
            let now_ms = resync.flow_policies.as_ref().map(|it| it.now_ms);
            details.now_ms = now_ms.filter(|ms| *ms > 0);
        }
        Some(_) | None => {}
    }
    details
}

pub(crate) fn event_from_wire(event: v1::WatchEvent) -> Result<WatchEvent, Error> {
    let mut flow_policies = None;
    let kind = match event.event.ok_or_else(|| malformed_answer("watch event"))? {
        v1::watch_event::Event::KeyChanged(change) => WatchEventKind::KeyChanged(KeyChange {
            key_id: id_from_wire("key id", &change.key_id)?,
            name: change.name,
            state: state_from_wire(change.state)?,
            primary_version: KeyVersion(change.primary_version),
            epoch: change.epoch,
        }),
        v1::watch_event::Event::DeviceChanged(change) => {
            WatchEventKind::DeviceChanged(DeviceChange {
                device_id: change.device_id,
                state: device_state_from_wire(change.state)?,
                containment: containment_from_wire(change.containment)?,
                offline_allowance: Duration::from_secs(change.offline_allowance_s.into()),
                revision: change.revision,
                gateway: Some(change.gateway).filter(|gateway| !gateway.is_empty()),
            })
        }
        v1::watch_event::Event::Heartbeat(heartbeat) => WatchEventKind::Heartbeat {
            through_index: heartbeat.through_index,
        },
        v1::watch_event::Event::Resync(resync) => {
            flow_policies = resync.flow_policies.map(|policies| policies.texts.into());
            WatchEventKind::Resync
        }
    };
    Ok(WatchEvent {
        applied_index: event.applied_index,
        kind,
        flow_policies,
    })
}
