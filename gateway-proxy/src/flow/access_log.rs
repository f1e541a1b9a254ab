//! The log lines and metrics of each flow: opened, still open, ended. Written by the registry.

use std::net::{IpAddr, SocketAddr};

use archive::tap::FlowInfo;
use common::error::with_causes;
use common::ids::{DeviceId, ServiceName};
use metrics::{counter, gauge};
use serde::{Deserialize, Serialize};
use sys::log::{Line, REPEATED_LINE_PERIOD, Repeats};

use crate::flow::{FlowEnd, FlowResult};
use crate::limits::UDP_SESSION_LINES_MAX;
use net::address::HostPort;

/// A flow that is forwarded, as the admin socket shows it.
#[derive(Clone, Debug, Deserialize, Serialize)]
pub struct FlowState {
    /// The flow's id, the same at both halves and in the archive.
    pub flow: String,
    pub device: String,
    pub service: String,
    pub protocol: String,
    /// Edge: the core gateway that forwards it.
    #[serde(default)]
    pub core: Option<String>,
    /// Of an edge: whether it goes in plain text, past every core.
    #[serde(default)]
    pub plain: bool,
    /// Which TLS this gateway's device or server speaks with it, if any.
    #[serde(rename = "leg_tls")]
    pub local_tls: Option<String>,
    /// Who has connected, where that is known.
    pub source: Option<SocketAddr>,
    pub lasted_s: u64,
    pub to_service: u64,
    pub to_device: u64,
}

/// A flow that is being forwarded.
pub(crate) struct OpenFlowGauge(());

impl OpenFlowGauge {
    pub(crate) fn new() -> Self {
        counter!("ward_flows_opened_total").increment(1);
        gauge!("ward_flows").increment(1);
        Self(())
    }

    pub(crate) fn ended(self, report: &FlowResult) {
        flow_ended(&report.ending);
        counter!("ward_flow_bytes_total", "direction" => "to_tunnel").increment(report.sent);
        counter!("ward_flow_bytes_total", "direction" => "from_tunnel").increment(report.delivered);
    }
}

/// A flow that goes in plain text, past every core.
pub(crate) struct PlaintextGauge(OpenFlowGauge);

impl PlaintextGauge {
    /// Each one is a warning: plain text must stay an exception.
    pub(crate) fn new(info: &FlowInfo, server: &HostPort) -> Self {
        tracing::warn!(flow = %info.flow, device = %info.device, service = %info.service, %server,
            "flow forwarded in plain text: no core can forward it, and an order permits that");
        counter!("ward_plain_flows_total").increment(1);
        gauge!("ward_plain_flows").increment(1);
        Self(OpenFlowGauge::new())
    }
}

impl Drop for PlaintextGauge {
    fn drop(&mut self) {
        gauge!("ward_plain_flows").decrement(1);
    }
}

/// Counts how a flow ended, also one that was not opened any more.
pub(crate) fn flow_ended(how: &FlowEnd) {
    counter!("ward_flows_ended_total", "ending" => ending(how)).increment(1);
    if let FlowEnd::Revoked(denied) = how {
        counter!("ward_flows_cut_total", "reason" => denied.as_str()).increment(1);
    }
}

impl Drop for OpenFlowGauge {
    fn drop(&mut self) {
        gauge!("ward_flows").decrement(1);
    }
}

/// The first line of a flow.
pub(crate) fn log_flow_opened(info: &FlowInfo, state: &FlowState) {
    let Some(Line { left_out }) = flow_line(info) else {
        return;
    };
    tracing::info!(
        flow = %info.flow,
        device = %info.device,
        service = %info.service,
        protocol = %info.protocol,
        core = state.core,
        plain = state.plain.then_some(true),
        leg_tls = state.local_tls,
        source = state.source.map(tracing::field::display),
        left_out,
        "flow opened"
    );
}

/// A periodic line for a long flow, which would otherwise appear only at its end.
pub(crate) fn log_flow_lasts(info: &FlowInfo, state: &FlowState) {
    tracing::info!(
        flow = %info.flow,
        device = %info.device,
        service = %info.service,
        protocol = %info.protocol,
        core = state.core,
        plain = state.plain.then_some(true),
        leg_tls = state.local_tls,
        source = state.source.map(tracing::field::display),
        lasted_s = state.lasted_s,
        to_service = state.to_service,
        to_device = state.to_device,
        "flow still open"
    );
}

/// Whether the opening or the end of a flow is logged. Anybody who can forge the source of a
/// datagram can open UDP sessions, so their lines are limited.
pub(super) fn flow_line(info: &FlowInfo) -> Option<Line> {
    static SESSIONS: Repeats<(DeviceId, ServiceName)> =
        Repeats::new(UDP_SESSION_LINES_MAX, REPEATED_LINE_PERIOD);
    if info.protocol.is_udp() {
        SESSIONS.next((info.device.clone(), info.service.clone()))
    } else {
        Some(Line { left_out: None })
    }
}

/// Whether a short flow without a byte is logged: a load balancer checks the port every second.
pub(super) fn empty_flow_line(info: &FlowInfo, state: &FlowState, how: &FlowEnd) -> Option<Line> {
    type Key = (DeviceId, ServiceName, Option<IpAddr>, Option<String>);
    static EMPTY: Repeats<Key> = Repeats::new(1, REPEATED_LINE_PERIOD);
    let source = state.source.map(|source| source.ip());
    EMPTY.next((
        info.device.clone(),
        info.service.clone(),
        source,
        cause(how),
    ))
}

/// The last line of a flow; without a report, of one that the gateway dropped.
pub(crate) fn log_flow_ended(
    info: &FlowInfo,
    state: &FlowState,
    report: Option<&FlowResult>,
    left_out: Option<u64>,
) {
    let how = report.map(|report| &report.ending);
    tracing::info!(
        flow = %info.flow,
        device = %info.device,
        service = %info.service,
        protocol = %info.protocol,
        core = state.core,
        plain = state.plain.then_some(true),
        leg_tls = state.local_tls,
        source = state.source.map(tracing::field::display),
        ending = how.map_or("dropped", ending),
        cause = how.and_then(cause).map(tracing::field::display),
        lasted_s = state.lasted_s,
        to_service = state.to_service,
        to_device = state.to_device,
        left_out,
        "flow ended"
    );
}

fn ending(ending: &FlowEnd) -> &'static str {
    match ending {
        FlowEnd::Finished => "finished",
        FlowEnd::Rejected { .. } => "rejected",
        FlowEnd::LocalLost(_) => "leg_reset",
        FlowEnd::Refused(_) => "refused",
        FlowEnd::Aborted(_) => "peer_reset",
        FlowEnd::TunnelLost(_) => "tunnel_lost",
        FlowEnd::NoAnswer => "no_answer",
        FlowEnd::Revoked(_) => "cut",
    }
}

fn cause(ending: &FlowEnd) -> Option<String> {
    match ending {
        FlowEnd::Finished | FlowEnd::NoAnswer => None,
        FlowEnd::Rejected { reason, .. } | FlowEnd::Aborted(reason) => Some(reason.clone()),
        FlowEnd::LocalLost(error) => Some(error.to_string()),
        FlowEnd::Refused(refused) => Some(refused.to_string()),
        FlowEnd::Revoked(denied) => Some(denied.as_str().to_owned()),
        FlowEnd::TunnelLost(error) => Some(with_causes(error)),
    }
}
