//! The bodies of the cluster's documents about devices. Readers ignore fields that they lack.

use serde::{Deserialize, Serialize};

/// What all devices with one fingerprint are: a document of the kind `class`.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Class {
    /// What people call them, such as `Mindray N Series`.
    pub name: String,
    /// Their manufacturer, or empty.
    pub vendor: String,
    /// The criticality of those that have none declared, or empty.
    pub criticality: String,
    /// The kind of those that have none declared, or empty.
    pub kind: String,
    /// When the class was first written, if it was changed since. `edit::set_class` sets it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub first_written_ms: Option<u64>,
    /// It was made when fingerprints told the models of one maker apart, so it is not meant for
    /// those. `edit::set_class` sets it.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub is_exact: bool,
}

/// What is declared of a device beyond its inventory: a document of the kind `device`.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct DeviceDocument {
    /// When its device was enrolled. It does not apply to another one with the same id.
    pub enrolled_ms: u64,
    /// Whom to call before it is contained.
    pub contact: String,
    /// Its number in the maintenance system.
    pub asset_number: String,
    /// Such as `monitor`.
    pub kind: String,
}
