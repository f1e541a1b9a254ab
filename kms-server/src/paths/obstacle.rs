//! Why a route has no path, as a fact and as a sentence.

use std::fmt;
use std::time::Duration;

use common::time::{rfc3339_or_unknown, rounded};
use ward_proto::v1;

use crate::state::RouteKey;

/// A route without a path. An empty service stands for all routes of the device.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct MissingPath {
    pub(crate) route: RouteKey,
    pub(super) obstacle: Obstacle,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Obstacle {
    NoEdge,
    NoCore,
    /// On each path, a gateway has reported that it cannot apply the route.
    NotApplied,
    /// On each path, the policies deny a gateway the device's certificate.
    GatewayDenied,
    /// The policies forbid the flows: now, or first at a later time.
    Forbidden {
        from_ms: Option<u64>,
    },
    /// Of a seal.
    AllowanceEnds {
        after_s: u32,
    },
    /// Of a seal: a core makes the device wait when its archive has no key.
    ArchiveBlocks,
}

impl Obstacle {
    /// Its name in the contract and in JSON.
    fn as_str(self) -> &'static str {
        match self {
            Self::NoEdge => "no_edge",
            Self::NoCore => "no_core",
            Self::NotApplied => "not_applied",
            Self::GatewayDenied => "gateway_denied",
            Self::Forbidden { .. } => "forbidden",
            Self::AllowanceEnds { .. } => "offline_allowance",
            Self::ArchiveBlocks => "archive",
        }
    }
}

impl fmt::Display for Obstacle {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        let text: &str = match self {
            Self::NoEdge => "no edge gateway serves it",
            Self::NoCore => "no core gateway that its edge knows serves it",
            Self::NotApplied => "its gateways cannot apply it",
            Self::GatewayDenied => "a policy denies its edge the device's certificate",
            Self::Forbidden { from_ms: None } => "a policy forbids it",
            Self::Forbidden { from_ms: Some(ms) } => {
                &format!("a policy forbids it at {}", rfc3339_or_unknown(*ms))
            }
            Self::AllowanceEnds { after_s } => &format!(
                "its offline allowance ends after {}",
                rounded(Duration::from_secs((*after_s).into()))
            ),
            Self::ArchiveBlocks => "it waits once its core has no key for the archive",
        };
        out.write_str(text)
    }
}

impl fmt::Display for MissingPath {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        let RouteKey { device_id, service } = &self.route;
        let obstacle = self.obstacle;

        if service.is_empty() {
            write!(out, "{device_id} ({obstacle})")
        } else {
            write!(out, "{device_id} with {service} ({obstacle})")
        }
    }
}

impl From<MissingPath> for v1::MissingPath {
    fn from(missing: MissingPath) -> Self {
        Self {
            cause: missing.obstacle.as_str().to_owned(),
            message: missing.to_string(),
            device_id: missing.route.device_id,
            service: missing.route.service,
        }
    }
}
