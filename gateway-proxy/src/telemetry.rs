//! The gateway's metrics, in one place, so that their names and labels stay few: no label has a
//! device, a peer's address or a flow in it. Called all over the crate; served by
//! [`crate::process::pages`].

use std::net::IpAddr;
use std::time::Duration;

use archive::tap::FlowInfo;
use common::ids::{DeviceId, ServiceName};
use kms_client::model::ContainLevel;
use metrics::{counter, gauge};
use protocols::filter::FilterViolation;

use crate::memory;

pub(crate) fn tunnel_opened() {
    counter!("ward_tunnels_opened_total").increment(1);
    gauge!("ward_tunnels").increment(1);
}

pub(crate) fn tunnel_closed() {
    gauge!("ward_tunnels").decrement(1);
}

pub(crate) fn tunnel_refused(reason: &'static str) {
    counter!("ward_tunnels_refused_total", "reason" => reason).increment(1);
}

/// A device has sent a message that its route's rules refuse. Only the kind of message is logged:
/// its content, a topic or a path may identify a patient.
pub(crate) fn unit_refused(flow: &FlowInfo, refused: &FilterViolation) {
    let protocol = flow.protocol.as_str();
    let reason = refused.reason.as_str();
    counter!("ward_messages_refused_total", "protocol" => protocol, "reason" => reason)
        .increment(1);
    tracing::warn!(
        flow = %flow.flow,
        device = %flow.device,
        service = %flow.service,
        protocol,
        reason,
        message = refused.class,
        "message of the device refused by the rules of its route"
    );
}

/// Rules in audit mode would have refused so many messages.
pub(crate) fn units_audited(flow: &FlowInfo, reason: &'static str, count: u64) {
    let protocol = flow.protocol.as_str();
    counter!("ward_messages_audited_total", "protocol" => protocol, "reason" => reason)
        .increment(count);
}

/// The first such message of a flow, logged as by [`unit_refused`].
pub(crate) fn first_unit_audited(flow: &FlowInfo, violation: &FilterViolation) {
    tracing::info!(
        flow = %flow.flow,
        device = %flow.device,
        service = %flow.service,
        reason = violation.reason.as_str(),
        kind = violation.class,
        "message of the device forwarded in audit mode; the rules of its route would refuse it"
    );
}

/// Which TLS a device speaks, and whether it ended here or passed as it is.
pub(crate) fn device_tls(version: &'static str, outcome: &'static str) {
    counter!("ward_device_tls_total", "tls" => version, "outcome" => outcome).increment(1);
}

pub(crate) fn service_tls(version: &'static str) {
    counter!("ward_service_tls_total", "tls" => version).increment(1);
}

/// A DICOM device was rejected, and may try again.
pub(crate) fn association_rejected() {
    counter!("ward_associations_rejected_total").increment(1);
}

/// A device at level observe has opened or ended a flow: the event that level is for.
pub(crate) fn observed_flow(device: &DeviceId, service: &ServiceName, event: &'static str) {
    counter!("ward_observed_flows_total", "event" => event).increment(1);
    tracing::info!(%device, %service, event, "flow of an observed device");
}

pub(crate) fn devices(level: ContainLevel, count: u32) {
    gauge!("ward_devices", "level" => level.as_str()).set(count);
}

pub(crate) fn ready(is_ready: bool) {
    gauge!("ward_ready").set(u8::from(is_ready));
}

pub(crate) fn floating_address(address: IpAddr, is_present: bool) {
    gauge!("ward_floating_address_present", "address" => address.to_string())
        .set(u8::from(is_present));
}

/// For how many devices something is not done that should be.
pub(crate) fn devices_with_fault(reason: &'static str, effect: &'static str, devices: usize) {
    gauge!("ward_devices_with_fault", "reason" => reason, "effect" => effect).set(devices as f64);
}

/// The periods without firewall rules so far, and the sum of their lengths.
pub(crate) fn firewall_gaps(count: u64, total_ms: u64) {
    counter!("ward_firewall_gaps_total").absolute(count);
    counter!("ward_firewall_gap_seconds_total").absolute(total_ms.div_ceil(1_000));
}

/// How many lines of the log found no room so far.
pub(crate) fn log_lines_dropped(count: u64) {
    counter!("ward_log_lines_dropped_total").absolute(count);
}

pub(crate) fn lease_requested(outcome: &'static str) {
    counter!("ward_leases_total", "outcome" => outcome).increment(1);
}

/// Whether flows are held to the newest policies, or to former ones: this version cannot decide
/// with the newest.
pub(crate) fn policies_applied(taken: bool) {
    gauge!("ward_flow_policies_unreadable").set(u8::from(!taken));
}

/// How long the lease still lasts; 0 when it has expired and only offline allowances are left.
pub(crate) fn lease_left(left: Duration) {
    gauge!("ward_lease_seconds").set(left.as_secs_f64());
}

/// How long it would take until the next device is cut, if the KMS answered no more.
pub(crate) fn offline_time_left(seconds: u64) {
    gauge!("ward_offline_time_left_seconds").set(seconds as f64);
}

pub(crate) fn disks(reports: &[common::disk::DiskReport]) {
    for disk in reports {
        for (name, value) in disk.gauges() {
            gauge!(name, "folder" => disk.folder.clone()).set(value);
        }
    }
}

pub(crate) fn order_acknowledged(outcome: &'static str) {
    counter!("ward_containment_acknowledgements_total", "outcome" => outcome).increment(1);
}

/// The edge has used a tunnel for a flow.
pub(crate) fn tunnel_used(reused: bool) {
    let tunnel = if reused { "reused" } else { "fresh" };
    counter!("ward_tunnels_used_total", "tunnel" => tunnel).increment(1);
}

/// How much memory all flows have, and may have.
pub(crate) fn memory() {
    gauge!("ward_flow_memory_bytes").set(memory::taken() as f64);
    gauge!("ward_flow_memory_max_bytes").set(memory::limit() as f64);
}

/// A flow reads nothing for lack of memory.
pub(crate) fn memory_short() {
    counter!("ward_flow_memory_pauses_total").increment(1);
}

/// What came of asking a core whether it is there.
pub(crate) fn ping(outcome: &'static str) {
    counter!("ward_pings_total", "outcome" => outcome).increment(1);
}

/// Frames of flows that were over.
pub(crate) fn stale_frames(count: u64) {
    counter!("ward_stale_frames_total").increment(count);
}

pub(crate) fn datagrams_dropped(reason: &'static str, count: u64) {
    counter!("ward_datagrams_dropped_total", "reason" => reason).increment(count);
}

pub(crate) fn accept_failed() {
    counter!("ward_accept_failures_total").increment(1);
}

/// When the certificate that expires first does so, in ms since 1970.
pub(crate) fn certificate_expires(not_after_ms: u64) {
    gauge!("ward_certificate_expires_seconds").set(not_after_ms as f64 / 1000.0);
}

pub(crate) fn leased_devices(count: usize) {
    gauge!("ward_archive_leased_devices").set(count as f64);
}

pub(crate) fn reloaded(taken: bool) {
    let outcome = if taken { "taken" } else { "refused" };
    counter!("ward_reloads_total", "outcome" => outcome).increment(1);
    gauge!("ward_reload_refused").set(u8::from(!taken));
}

/// How many routes and services of the cluster are in force, and how many cannot be applied.
pub(crate) fn cluster_routes(in_force: usize, errors: usize) {
    gauge!("ward_route_entries").set(in_force as f64);
    gauge!("ward_route_errors").set(errors as f64);
}

/// The host name of a service of the cluster has led outside the bounds.
pub(crate) fn connect_out_of_bounds() {
    counter!("ward_connects_out_of_bounds_total").increment(1);
}

/// When the first of a segment's certificates ends, in ms since 1970. The label is a name out of
/// the settings.
pub(crate) fn segment_certificate_expires(segment: &str, not_after_ms: u64) {
    gauge!("ward_tls_profile_certificate_expires_seconds", "segment" => segment.to_owned())
        .set(not_after_ms as f64 / 1000.0);
}
