//! What changed, sent to caches and watchers as this node applies it.

use envelope::id::KeyId;

use crate::{DocumentKey, Role};

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Change {
    /// The log index that made it.
    pub index: u64,
    pub event: Event,
}

/// What changed; the index already holds it when this arrives.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Event {
    /// A key's state or versions.
    Key(KeyId),
    /// A device: its record or its containment.
    Device(String),
    Policy,
    Gateway(String),
    /// An identity: joined, renewed or revoked.
    Identity(Role, String),
    /// A gateway acknowledged the containment of this device.
    Acknowledged(String),
    /// A gateway was revoked, can no longer forward, or has other runs.
    FormerGateway(String),
    /// A route or a service.
    Routes,
    /// The routes of this group, or of this member. Only its members get this.
    GroupRoutes(String),
    /// A document that boxes follow: of a segment, or of a port.
    PortRules(DocumentKey),
    /// Everything may have: a snapshot was installed.
    Everything,
}
