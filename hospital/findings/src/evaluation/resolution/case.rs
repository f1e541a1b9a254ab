//! A finding on one device or host that its rule no longer detects.

use std::collections::HashMap;
use std::net::SocketAddr;

use collector_api::v1::{Evidence, Occurrence};
use common::status::Status;
use inventory::Row;

use crate::evaluation::detection::Input;
use crate::evaluation::own_addresses::OwnAddresses;
use crate::host::{StoredHost, Transport};

/// Its subject and its stored evidence say which port, address or device it was about.
pub(in crate::evaluation) struct Case<'a> {
    pub(in crate::evaluation) input: &'a Input<'a>,
    pub(in crate::evaluation) rows: &'a HashMap<&'a str, &'a Row>,
    pub(in crate::evaluation) own: &'a OwnAddresses,
    pub(in crate::evaluation) subject: &'a str,
    pub(in crate::evaluation) former: &'a Occurrence,
}

impl Case<'_> {
    pub(super) fn hosts(&self) -> Vec<&StoredHost> {
        self.input.hosts.of_row(&self.former.device_id)
    }

    pub(super) fn evidence(&self) -> Option<&Evidence> {
        self.former.evidence.as_deref()
    }

    /// The start of the day that the evidence names.
    pub(super) fn day_ms(&self) -> Option<u64> {
        self.evidence()?.day_ms
    }

    /// What it has connected to without a route.
    pub(super) fn destination(&self) -> Option<SocketAddr> {
        self.evidence()?.destination.parse().ok()
    }
}

/// The port that was found open.
pub(super) fn port_of(occurrence: &Occurrence) -> Option<(Transport, u16)> {
    let evidence = occurrence.evidence.as_ref()?;
    let transport = Transport::parse(&evidence.transport)?;
    let number = u16::try_from(evidence.open_port).ok()?;
    (number != 0).then_some((transport, number))
}

/// Good if there is a reason.
pub(super) fn ended(reason: Option<String>, missing: impl Into<String>) -> Status {
    reason.map_or_else(|| Status::unknown(missing), Status::observed_now)
}

pub(super) const NO_EVIDENCE: &str = "what it was about is not stored";
