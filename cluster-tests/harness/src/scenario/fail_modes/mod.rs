//! What devices observe, and what is archived of them, during an outage: one row for each cause and
//! each combination of fail modes that applies to it (ADR 0040).
//!
//! ```text
//! all is well ─▶ a cause begins ─▶ an alarm shows it ─▶ devices look ─▶ it ends ─▶ all is well
//! ```

mod device;
mod setup;

use std::collections::BTreeSet;
use std::fmt;
use std::path::Path;
use std::time::Duration;

use device::Device;
pub use device::Outcome;
use setup::{DEVICES, Setup};

use crate::process::wait;

/// The causes of an outage.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Cause {
    /// All nodes of the KMS are paused.
    KmsPaused,
    /// All nodes of the KMS were killed.
    KmsKilled,
    /// The core gateway was killed.
    CoreKilled,
    /// The server refuses connections, and has ended those there were.
    ServerDown,
    /// The archive's disk is full to the last byte.
    DiskFull,
    /// Writes to the archive's disk hang.
    DiskSlow,
    /// The certificates of devices have expired by the core's clock.
    CertificateExpired,
}

/// One device under one cause.
#[derive(Debug)]
pub struct Row {
    pub cause: Cause,
    pub device: String,
    /// What a connection saw that there was before.
    pub live: Outcome,
    /// The outcome on a connection that was opened during the outage.
    pub new: Outcome,
    /// Messages that the server received, and how many of them the archive has.
    pub messages: (usize, usize),
    /// Why bytes of the device are missing there.
    pub gaps: BTreeSet<&'static str>,
    /// The gateway and the metric that showed it.
    pub alarm: (&'static str, &'static str),
    /// From the end of the cause until all devices were served normally.
    pub recovered_after: Duration,
}

impl Cause {
    pub const ALL: [Self; 7] = [
        Self::KmsPaused,
        Self::KmsKilled,
        Self::CoreKilled,
        Self::ServerDown,
        Self::DiskFull,
        Self::DiskSlow,
        Self::CertificateExpired,
    ];

    /// The figure that changes, and at which gateway.
    fn alarm(self) -> (&'static str, &'static str) {
        match self {
            Self::KmsPaused | Self::KmsKilled => ("core-1", "ward_archive_awaiting_key_bytes"),
            Self::CoreKilled => ("edge-1", "ward_core_up"),
            Self::ServerDown => ("core-1", "ward_flows_refused_total"),
            Self::DiskFull | Self::DiskSlow => ("core-1", STALLED),
            Self::CertificateExpired => ("core-1", "ward_flows_refused_total"),
        }
    }
}

impl fmt::Display for Cause {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.write_str(match self {
            Self::KmsPaused => "KMS paused",
            Self::KmsKilled => "KMS killed",
            Self::CoreKilled => "core killed",
            Self::ServerDown => "server down",
            Self::DiskFull => "disk full",
            Self::DiskSlow => "disk slow",
            Self::CertificateExpired => "certificate expired",
        })
    }
}

/// Runs one outage after the other. `None` where there is no disk or clock for it; the skip is
/// reported.
///
/// # Panics
/// When the site does not start, no metric shows an outage, service does not recover, or a result
/// differs from the promised one.
pub fn run(ward: &Path, dir: &Path, causes: &[Cause]) -> Option<Vec<Row>> {
    let mut setup = Setup::start(ward, dir)?;
    let mut rows = Vec::new();
    for cause in causes {
        rows.extend(run_cause(&mut setup, *cause));
    }
    setup.stop();
    rows.iter().for_each(Row::check);
    Some(rows)
}

fn run_cause(setup: &mut Setup, cause: Cause) -> Vec<Row> {
    let mut devices = setup.devices(cause);
    let (known, strange) = devices.split_at_mut(DEVICES.len());
    for device in &mut *known {
        device.connect();
        // Leaves a tunnel behind, as there is one of each device that works.
        device.is_served();
    }
    for device in &*known {
        wait::until("the archive has a data key of the device", || {
            setup.has_archived(device).then_some(())
        });
    }
    let (gateway, figure) = cause.alarm();
    let before = wait::until("the former outage is over", || {
        let now = setup.site.metric(gateway, figure)?;
        // The others only rise, or are 1 when all is well.
        (figure != STALLED || now < 1.0).then_some(now)
    });
    let fault = setup.begin(cause);
    // These have no data key at the core: nothing was ever archived of them.
    strange.iter_mut().for_each(Device::connect);
    for device in &mut devices {
        device.send();
    }
    wait::until(&format!("{figure} shows: {cause}"), || {
        // Most outages show only when a request is made.
        devices[0].is_served();
        let now = setup.site.metric(gateway, figure)?;
        // A metric that appears with the value 0 has not changed.
        ((now - before).abs() >= 1.0).then_some(())
    });
    let probes = devices.iter_mut().map(|device| {
        let (live, new, _) = expected(cause, &device.id);
        device.probe([live, new])
    });
    let probes: Vec<_> = probes.collect();
    setup.end(fault);
    let ended = sys::clock::monotonic();
    let seen: Vec<_> = probes
        .into_iter()
        .map(device::PendingProbe::finish)
        .collect();
    for device in &mut devices {
        wait::until("the device is served again", || {
            device.is_served().then_some(())
        });
    }
    let well_after = ended.elapsed();
    let rows = devices.iter().zip(seen).map(|(device, [live, new])| {
        let (messages, gaps) = setup.archived_messages(device);
        Row {
            cause,
            device: device.id.clone(),
            live,
            new,
            messages,
            gaps,
            alarm: (gateway, figure),
            recovered_after: well_after,
        }
    });
    rows.collect()
}

/// What a device sees on its connection and on a new one, and why the archive misses something.
fn expected(cause: Cause, device: &str) -> (Outcome, Outcome, Option<&'static str>) {
    let must_be_archived = setup::must_be_archived(device);
    let goes_plain = setup::may_go_plaintext(device);
    let is_strange = !DEVICES.contains(&device);
    match cause {
        Cause::KmsPaused | Cause::KmsKilled if is_strange && must_be_archived => WAITS,
        // The spool takes over from a disk that hangs.
        Cause::DiskFull if must_be_archived => WAITS,
        Cause::KmsPaused | Cause::KmsKilled | Cause::DiskFull | Cause::DiskSlow => {
            (Outcome::Answered, Outcome::Answered, None)
        }
        Cause::CoreKilled if goes_plain => {
            (Outcome::EndedLater, Outcome::Answered, Some("unclean_stop"))
        }
        Cause::CoreKilled => (Outcome::EndedLater, Outcome::Ended, Some("unclean_stop")),
        Cause::ServerDown => (Outcome::Ended, Outcome::Ended, None),
        Cause::CertificateExpired if goes_plain => (Outcome::Answered, Outcome::Answered, None),
        Cause::CertificateExpired => (Outcome::Answered, Outcome::Ended, None),
    }
}

impl Row {
    /// Compares the results with the promised ones.
    ///
    /// # Panics
    /// When it differs.
    fn check(&self) {
        let (live, new, gap) = expected(self.cause, &self.device);
        // It depends on the tunnel how soon the device's connection ends after a kill of the core.
        let is_ended = self.cause == Cause::CoreKilled && self.live == Outcome::Ended;
        let seen = if is_ended { live } else { self.live };
        assert_eq!((seen, self.new), (live, new), "{self:?}");
        assert!(self.gaps.iter().copied().eq(gap), "{self:?}");
        let (got, archived) = self.messages;
        // What goes in plain text passes no archive.
        let goes_plain = setup::may_go_plaintext(&self.device);
        let is_explained = gap.is_some() || goes_plain && self.cause == Cause::CertificateExpired;
        // The last message to a server that is down is archived, and never arrives.
        assert!(got <= archived || is_explained, "{self:?}");
    }
}

/// 1 while the archive's disk accepts no writes.
const STALLED: &str = "ward_archive_stalled";

/// The outcome for a device that must be archived while that is not possible.
const WAITS: (Outcome, Outcome, Option<&str>) =
    (Outcome::AnsweredLater, Outcome::AnsweredLater, None);
