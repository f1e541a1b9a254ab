//! A finding on one device or host that its rule no longer detects.

use std::collections::HashMap;
use std::net::SocketAddr;

use collector_api::v1::Occurrence;
use common::status::Status;
use inventory::Row;

use crate::evaluation::detection::Input;
use crate::evaluation::own_addresses::OwnAddresses;
use crate::host::{StoredHost, Transport};

/// Only its subject and the text of its evidence are stored, so the port, address
/// or device that it was about is read from those.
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

    /// The destination that the evidence ends with.
    pub(super) fn destination(&self) -> Option<SocketAddr> {
        self.former.why.rsplit(' ').next()?.parse().ok()
    }
}

/// The port that the evidence names, such as `tcp/23`.
pub(super) fn port_of(occurrence: &Occurrence) -> Option<(Transport, u16)> {
    occurrence.why.split(' ').find_map(|term| {
        let (transport, number) = term.split_once('/')?;
        Some((Transport::parse(transport)?, number.parse().ok()?))
    })
}

/// Good if there is a reason.
pub(super) fn ended(reason: Option<String>, missing: impl Into<String>) -> Status {
    reason.map_or_else(|| Status::unknown(missing), Status::observed_now)
}
