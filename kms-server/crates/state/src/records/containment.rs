//! How far devices are contained, and what gateways have acknowledged.

use common::offline_allowance::NO_LIMIT_S;
use serde::{Deserialize, Serialize};

/// How far a device is contained; a higher level permits less.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum ContainLevel {
    #[default]
    None,
    /// Its flows continue and are reported.
    Observe,
    /// Only flows to the named services continue.
    Restrict,
    /// No flow continues, until it is released.
    Isolate,
    /// All flows are stopped permanently.
    Revoke,
}

/// The order for a device. It is not in the device's record, so that it does not change the
/// revision of the inventory. A device without one was never contained, and has the allowance
/// [`ALLOWANCE_DEFAULT_S`].
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ContainmentRecord {
    pub device_id: String,
    pub level: ContainLevel,
    /// At level restrict: the services that its flows may still reach.
    pub services: Vec<String>,
    /// Previous plus one with each order, release, new offline limit and end of plain text.
    pub epoch: u64,
    /// By the state's clock; 0 before the first order.
    pub ordered_ms: u64,
    /// The SPIFFE URI of who ordered.
    pub by: String,
    /// The case it belongs to, or empty.
    pub case_id: String,
    /// The newest epoch that no longer waits for gateways.
    pub settled_epoch: u64,
    /// How long a gateway without the KMS continues to forward for this device, or [`NO_LIMIT_S`].
    pub allowance_s: u32,
    /// The largest allowance that a gateway may still use.
    pub allowance_held_s: u32,
    /// Previous plus one at each change.
    pub revision: u64,
}

impl ContainmentRecord {
    /// The state of a device that was never contained.
    pub fn initial(device_id: &str, allowance_s: u32) -> Self {
        Self {
            device_id: device_id.to_owned(),
            level: ContainLevel::None,
            services: Vec::new(),
            epoch: 0,
            ordered_ms: 0,
            by: String::new(),
            case_id: String::new(),
            settled_epoch: 0,
            allowance_s,
            allowance_held_s: allowance_s,
            revision: 0,
        }
    }

    /// Whether gateways without the KMS stop serving the device at some time.
    pub fn has_limit(&self) -> bool {
        self.allowance_s != NO_LIMIT_S
    }

    pub fn is_settled(&self) -> bool {
        self.settled_epoch == self.epoch
    }
}

/// A gateway that is no longer accepted, under the key that it had: it may continue until its last
/// lease and the allowances have expired, and for ever with a device that has none.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RevokedGateway {
    pub gateway_id: String,
    /// How often this id was revoked.
    pub epoch: u64,
}

/// A group that a device has left. Its members may forward for the device until they learn that.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct FormerGroup {
    pub name: String,
    /// Of the device's containment when it left; a later one proves that the move is known.
    pub epoch: u64,
}

/// Operators who have stated that former hosts of gateways are off.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Statement {
    /// Of the [`RevokedGateway`] or the containment that this is about.
    pub epoch: u64,
    /// SPIFFE URIs.
    pub by: Vec<String>,
}

/// The default allowance of a cluster that was created before 0.5.0, until another one is set.
pub const ALLOWANCE_DEFAULT_S: u32 = 3_600;

/// In place of the seconds in a command: the device follows the cluster's default.
pub const ALLOWANCE_OF_CLUSTER: u32 = NO_LIMIT_S - 1;
