//! Kinds and limits of the cluster's documents.

use std::fmt;
use std::str::FromStr;

use crate::error::Error;
use crate::reason::Reason;

/// What a document is about. Policies see it as `context.kind`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, strum::IntoStaticStr)]
#[non_exhaustive]
#[strum(serialize_all = "snake_case")]
pub enum DocumentKind {
    /// What all devices with one fingerprint are; named by the fingerprint.
    Class,
    /// What is declared of a device beyond its inventory; named by the device id.
    Device,
    /// When a device is expected to be silent; named by the device id.
    Absence,
    /// Which columns of a CSV file are which fields.
    Mapping,
    /// A signed difference report.
    Report,
    /// The collector's address and the id of its identity.
    Collector,
    /// An acceptance of a finding, or an answer to a question about an advisory.
    Decision,
    /// The state of an advisory's fix on devices.
    Patch,
    /// The time that an operator has confirmed.
    Clock,
    /// A subnet, and what may cross its boundary; named by the segment's name.
    Segment,
    /// An approved firmware image, or a key with which a vendor signs images.
    Firmware,
    /// The team that responds to incidents, its steps and its deadlines.
    Plan,
    /// The summary of an incident, without free text; named by the case's id.
    Case,
    /// One event of a case, such as a note. It is never replaced.
    #[strum(serialize = "case-entry")]
    CaseEntry,
    /// A STIX bundle that two operators have agreed to share.
    Share,
    /// The copy of an edge gateway's settings, as TOML; named by its id, and written only by it.
    Gateway,
    /// That a box filters its device's port; named as the device's edge.
    Port,
    /// The addresses at which firewalls apply a containment order; named by the device id.
    Order,
    /// What all devices of one model have in common; named by a digest of vendor and model.
    Model,
    /// Who works on a finding, and by when; named by a digest of its rule and subject.
    Assignment,
    /// Which VLANs the hospital's RADIUS servers assign; named `default`.
    Radius,
    /// The VLAN of a device that must be named to change it; named by its MAC address.
    Vlan,
}

impl DocumentKind {
    /// All document kinds.
    pub const ALL: &[Self] = &[
        Self::Class,
        Self::Device,
        Self::Absence,
        Self::Mapping,
        Self::Report,
        Self::Collector,
        Self::Decision,
        Self::Patch,
        Self::Clock,
        Self::Segment,
        Self::Firmware,
        Self::Plan,
        Self::Case,
        Self::CaseEntry,
        Self::Share,
        Self::Gateway,
        Self::Port,
        Self::Order,
        Self::Model,
        Self::Assignment,
        Self::Radius,
        Self::Vlan,
    ];

    /// Its name in requests.
    #[must_use]
    pub fn as_str(self) -> &'static str {
        self.into()
    }

    /// Its name in policies. VLANs and the addresses of orders count as segments, models as
    /// classes, and assignments as patches, so that the stored policies of routers and collectors
    /// permit them.
    #[must_use]
    pub fn policy_name(self) -> &'static str {
        if matches!(self, Self::Order | Self::Radius | Self::Vlan) {
            return Self::Segment.as_str();
        }
        if self == Self::Model {
            return Self::Class.as_str();
        }
        if self == Self::Assignment {
            return Self::Patch.as_str();
        }
        self.as_str()
    }
}

impl fmt::Display for DocumentKind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.as_str())
    }
}

impl FromStr for DocumentKind {
    type Err = Error;

    fn from_str(text: &str) -> Result<Self, Error> {
        let found = Self::ALL.iter().copied().find(|it| it.as_str() == text);
        found.ok_or_else(|| {
            let names: Vec<_> = Self::ALL.iter().map(|kind| kind.as_str()).collect();
            let message = format!("unknown kind of document; use one of {}", names.join(", "));
            Error::new(Reason::InvalidArgument, message)
        })
    }
}

/// The body of a document.
pub const DOCUMENT_BYTES_MAX: usize = 48 << 10;
