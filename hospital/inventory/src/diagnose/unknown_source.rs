//! An unknown address that a device's listener has refused since the device last talked there.
//!
//! It may be the device with a new address, or a scanner that visits every listener. So only the
//! device's MAC address makes it a failure. Otherwise an overdue device becomes unknown.

use collector_api::v1;
use common::status::Status;
use common::time::DAY_MS;

use super::advice::Advice;
use super::diagnosis::{Cause, Diagnosis};
use super::refusal;
use crate::refusals::{Refusals, UnknownSources};
use crate::row::Row;

/// The refusal that is most likely the device's.
pub(super) struct UnknownSource<'a> {
    owner: Owner,
    event: &'a v1::Event,
    refused: &'a v1::Refused,
    listener: &'a UnknownSources,
}

/// Whose address it is, by its MAC address.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Owner {
    OtherHost,
    NotKnown,
    Device,
}

impl<'a> UnknownSource<'a> {
    pub(super) fn find(row: &Row, refusals: &'a Refusals) -> Option<Self> {
        let routed = row
            .routes
            .iter()
            .flat_map(|route| route.edges().map(move |edge| (edge, &route.listen)));
        let used = row
            .peers
            .iter()
            .filter_map(|peer| peer.conversation.as_ref());
        let listeners = routed.chain(used.map(|used| (&used.edge, &used.listen)));
        let found = listeners.flat_map(|(edge, listen)| {
            let all = refusals
                .at_listener(row, edge, listen)
                .into_iter()
                .flatten();
            all.filter_map(|it| Self::at_listener(row, it, last_talked_ms(row, edge, listen)))
        });
        found.max_by_key(|source| (source.owner, source.event.time_ms))
    }

    fn at_listener(row: &Row, listener: &'a UnknownSources, since_ms: u64) -> Option<Self> {
        let macs = row.macs();
        let with_mac = |mac: &str, owner| Some((owner, listener.latest_by_mac.get(mac)?));
        let owner_of_rest = if macs.is_empty() {
            Owner::NotKnown
        } else {
            Owner::OtherHost
        };
        let (owner, event) = macs
            .iter()
            .filter_map(|mac| with_mac(mac, Owner::Device))
            .chain(with_mac("", Owner::NotKnown))
            .chain([(owner_of_rest, &listener.latest)])
            .filter(|(_, event)| event.time_ms > since_ms)
            .max_by_key(|(owner, event)| (*owner, event.time_ms))?;
        Some(Self {
            owner,
            event,
            refused: event.refused.as_ref()?,
            listener,
        })
    }

    /// Names the address. `known` is the diagnosis without it.
    pub(super) fn diagnose(
        &self,
        row: &Row,
        known: Diagnosis,
        is_overdue: bool,
        now_ms: u64,
    ) -> Diagnosis {
        let as_own = || {
            let of_address = self.listener.by_address.get(&self.refused.source)?;
            refusal::describe(row, self.event, of_address, now_ms)
        };
        let lacks_cause = matches!(
            known.cause,
            Cause::None
                | Cause::Unconfirmed
                | Cause::Idle
                | Cause::Silent
                | Cause::Quiet
                | Cause::NeverSeen
        );
        let is_recent = self.event.time_ms + DAY_MS > now_ms;
        let replacement = match self.owner {
            Owner::Device => as_own(),
            Owner::NotKnown if is_overdue && lacks_cause && is_recent => {
                as_own().map(|refused| probably(refused, &known))
            }
            Owner::NotKnown | Owner::OtherHost => None,
        };
        replacement.unwrap_or_else(|| self.add_note(known))
    }

    fn add_note(&self, known: Diagnosis) -> Diagnosis {
        let mut note = format!(
            "Since it last sent, its listener has refused the unknown address {}",
            self.refused.source
        );
        if self.owner == Owner::OtherHost {
            note += ", which has another MAC address";
        }
        let advice = "Check whose address that is (ward device list --unknown).";
        known.with_note(&(note + "."), advice)
    }
}

/// A guess neither makes a failure nor ends one.
fn probably(refused: Diagnosis, known: &Diagnosis) -> Diagnosis {
    let why = format!(
        "probably {} Other devices use that listener too.",
        refused.why
    );
    let check = "First check that this address is the device's (ward device list --unknown).";
    let advice = Advice::from(check).then(refused.advice);
    let status = if known.status.is_bad() {
        Status::bad(&why, advice.to_string())
    } else {
        Status::unknown(&why)
    };
    Diagnosis {
        why,
        advice,
        status,
        ..refused
    }
}

/// When the device last talked at this listener, or 0.
fn last_talked_ms(row: &Row, edge: &str, listen: &str) -> u64 {
    let mut routes = row.routes.iter();
    let route = routes.find(|route| route.listen == listen && route.edges().any(|id| id == edge));
    let peers = row.peers.iter().filter(|peer| {
        let used = peer.conversation.as_ref();
        route.is_some_and(|route| route.service == peer.name)
            || used.is_some_and(|used| used.listen == listen && used.edge == edge)
    });
    peers.map(|peer| peer.last_seen_ms).max().unwrap_or(0)
}
