//! One order without any fault: how long it takes, and that other devices are unaffected.

use std::time::Duration;

use super::setup::Setup;
use crate::process::wait;

pub struct Round {
    /// From the order to the last byte of the device at either end; zero when none came after it.
    pub last_byte: Duration,
    /// From the order to the answer that it is complete.
    pub complete: Duration,
    /// Bytes of the device that arrived at either end after that answer. What arrives between the
    /// answer and the read of the sockets right after it counts as before.
    pub late_bytes: u64,
}

/// Isolates one device and releases it again; each round takes the next device.
pub(super) fn round(setup: &mut Setup, number: usize) -> Round {
    let at = number % setup.devices.len();
    let device = &setup.devices[at];
    device.wait_streaming();
    let id = device.id.clone();
    let count = device.flows.len();
    let begun = sys::clock::monotonic();
    let mut report = setup.isolate(&id);
    wait::until("the order is complete", || {
        if !report.is_complete() {
            report = setup.progress(&id, Duration::from_secs(1));
        }
        report.is_complete().then_some(())
    });
    let answered = sys::clock::monotonic();
    let device = &setup.devices[at];
    let arrived = device.arrived();
    device.wait_ended();
    let round = Round {
        last_byte: device.last_received_at().saturating_duration_since(begun),
        complete: answered - begun,
        late_bytes: device.received_since(&arrived).iter().sum(),
    };
    setup.wait_others_streaming(Some(&id), answered);
    setup.release(&id);
    setup.devices[at].flows = setup.open(&setup.devices[at], count);
    round
}
