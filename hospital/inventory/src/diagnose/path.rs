//! What became known of a conversation's gateways and server after its last answer. A device
//! between two transmissions has not noticed their failure yet.

use common::time::age;
use routes::{ADDRESS_LOST, ADDRESS_UNASSIGNED};

use super::advice::Advice;
use super::answers::Exchange;
use super::diagnosis::{Cause, Diagnosis};
use super::refusal;
use crate::gateway_row::GatewayRow;
use crate::phrases::clock;
use crate::refusals::Refusals;

/// One conversation, and what is known of its path.
pub(super) struct Path<'a> {
    pub(super) exchange: &'a Exchange<'a>,
    pub(super) edge: Option<&'a GatewayRow>,
    pub(super) cores: &'a [&'a GatewayRow],
    pub(super) refusals: &'a Refusals,
}

impl Path<'_> {
    /// The diagnosis of the conversation, unless newer evidence contradicts it.
    pub(super) fn diagnose(&self) -> Diagnosis {
        let edge_failure = || self.failure(self.edge?);
        if let Some(failure) = self.failure_of_all_cores().or_else(edge_failure) {
            return failure;
        }
        let own = self.exchange.diagnose();
        if !own.status.is_good() {
            return own;
        }
        let Some((fault, advice)) = self.lost_address().or_else(|| self.later_refusal()) else {
            return self.with_later_rejection(own);
        };
        let why = format!("not confirmed: {fault}. Before that, {}.", own.status);
        Diagnosis::unknown(Cause::Unconfirmed, why, advice)
    }

    /// A core that fails stops nothing while another one can carry the traffic.
    fn failure_of_all_cores(&self) -> Option<Diagnosis> {
        let cores = self.cores.iter().copied();
        let outages: Option<Vec<_>> = cores.map(|core| Some((core.outage()?.0, core))).collect();
        let (_, last) = outages?.into_iter().min_by_key(|(lasts_ms, _)| *lasts_ms)?;
        self.failure(last)
    }

    fn failure(&self, row: &GatewayRow) -> Option<Diagnosis> {
        let (lasts_ms, what) = row.outage()?;
        let id = &row.gateway.id;
        let role = row.gateway.role;
        let since = self.start(lasts_ms)?;
        Some(Diagnosis::bad(
            Cause::GatewayFailed,
            format!("its {role} gateway {id} {what} since {since}."),
            Advice::check_gateway_runs(id),
        ))
    }

    /// No connection arrives at such an address, so no route has a failure to report.
    fn lost_address(&self) -> Option<(String, Advice)> {
        let edge = &self.edge?.gateway;
        let (what, since) = edge.condition.faults.iter().find_map(|fault| {
            let what = match &*fault.reason {
                ADDRESS_LOST => "has lost the address of",
                ADDRESS_UNASSIGNED => "and the rest of its group lack the floating address of",
                _ => return None,
            };
            Some((what, self.start(fault.lasts.as_millis() as u64)?))
        })?;
        let id = &edge.id;
        Some((
            format!("since {since}, {id} {what} some of its routes"),
            Advice::check_gateway_status(id),
        ))
    }

    /// When a gateway's fault began; `None` if bytes have come back through the gateways since.
    fn start(&self, lasts_ms: u64) -> Option<String> {
        let Exchange {
            conversation,
            peer,
            now_ms,
            ..
        } = *self.exchange;
        let answers = conversation.answers.as_ref();
        let passed_ms = match answers.map(|answers| answers.received_ms.max(answers.accepted_ms)) {
            // One-way traffic.
            None | Some(0) => peer.last_seen_ms,
            Some(time_ms) => time_ms,
        };
        let start_ms = now_ms.saturating_sub(lasts_ms);
        (passed_ms < start_ms).then(|| clock(start_ms, now_ms))
    }

    /// The server may be back, so this is no failure of the device.
    fn later_refusal(&self) -> Option<(String, Advice)> {
        let Exchange {
            row, peer, now_ms, ..
        } = *self.exchange;
        let accepted_ms = self.accepted_ms()?;
        let event = self.refusals.by_server_of(&peer.name);
        let event = event.filter(|event| event.time_ms > accepted_ms)?;
        let (why, advice) = refusal::explain(row, self.exchange.route(), event.refused.as_ref()?);
        let other = &event.device_id;
        let ago = age(event.time_ms, now_ms);
        Some((
            format!("{other} was refused on the same path {ago} ago: {why}"),
            advice,
        ))
    }

    /// A rejection may be due to its sender, so it is only named.
    fn with_later_rejection(&self, own: Diagnosis) -> Diagnosis {
        let Exchange {
            row, peer, now_ms, ..
        } = *self.exchange;
        let event = self.refusals.rejection_by(&peer.name).filter(|event| {
            let is_later = self
                .accepted_ms()
                .is_some_and(|accepted_ms| event.time_ms > accepted_ms);
            is_later && event.device_id != row.id
        });
        let Some(event) = event else {
            return own;
        };
        let other = &event.device_id;
        let ago = age(event.time_ms, now_ms);
        let code = &event.after;
        own.with_note(
            &format!("But that server has rejected a message of {other} {ago} ago ({code})."),
            "Check in the server's log whether that concerns all devices.",
        )
    }

    /// `None` where the server connects to the device, and so need not accept connections.
    fn accepted_ms(&self) -> Option<u64> {
        let conversation = self.exchange.conversation;
        (!conversation.id.as_ref()?.reverse).then_some(conversation.answers.as_ref()?.accepted_ms)
    }
}
