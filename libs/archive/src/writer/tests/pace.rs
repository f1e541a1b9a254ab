//! What a device with fail mode `gap` loses to an archive that is behind.

use std::future::poll_fn;
use std::time::Duration;

use metrics::with_local_recorder;
use metrics_exporter_prometheus::PrometheusBuilder;
use protocols::protocol::Protocol;
use tokio::runtime::{Builder, Runtime};
use tokio::time::timeout;

use super::TestArchive;
use super::fixture::{TestFlow, message, until};
use crate::reader::Direction;
use crate::writer::limits::PACE_TIMEOUT;

fn runtime() -> Runtime {
    Builder::new_current_thread().enable_time().build().unwrap()
}

/// Whether bytes of the flow would be read within this time.
fn is_read(runtime: &Runtime, flow: &mut TestFlow, time: Duration) -> bool {
    let tap = &mut flow.taps.to_service;
    let ready = async { timeout(time, poll_fn(|context| tap.poll_ready(context))).await };
    runtime.block_on(ready).is_ok()
}

/// Sends as much as is read at once; answers how much that was.
fn flood(runtime: &Runtime, flow: &mut TestFlow) -> usize {
    let mut sent = 0;
    while is_read(runtime, flow, SOON) {
        flow.taps.to_service.record(&[7; 5_000]);
        sent += 5_000;
        assert!(sent < QUEUE_BYTES, "nobody slows it");
    }
    sent
}

fn rig() -> TestArchive {
    TestArchive::start_with(|settings| settings.queue_bytes = QUEUE_BYTES)
}

// Mutations: it is read on, and what finds no room is a gap; or everybody waits for it.
#[test]
fn a_device_that_is_ahead_of_the_archive_is_slowed_and_loses_nothing() {
    let rig = rig();
    let runtime = runtime();
    let [mut scanner, mut monitor] = ["ct-1", "mon-1"].map(|it| rig.open_of(it, Protocol::Tcp));
    let hangs = rig.keys.hang();
    let mut sent = flood(&runtime, &mut scanner);
    for number in 0..20 {
        assert!(is_read(&runtime, &mut monitor, SOON), "it sends little");
        monitor.taps.to_service.record(&message(number));
    }
    drop(hangs);
    for _ in 0..100 {
        assert!(is_read(&runtime, &mut scanner, PACE_TIMEOUT));
        scanner.taps.to_service.record(&[7; 5_000]);
        sent += 5_000;
    }
    [scanner, monitor]
        .into_iter()
        .for_each(|flow| rig.close(flow));
    rig.flush();
    sent += (0..20).map(|number| message(number).len()).sum::<usize>();
    let archived_bytes = rig.joined(&rig.objects(), Direction::ToService).len();
    assert_eq!((archived_bytes, rig.gaps().len()), (sent, 0));
}

// Mutation: it waits as long as the archive does.
#[test]
fn flows_do_not_wait_long_for_a_stalled_archive() {
    let rig = rig();
    let runtime = runtime();
    let mut scanner = rig.open_of("ct-1", Protocol::Tcp);
    let hangs = rig.keys.hang();
    scanner.taps.to_service.record(&[7; 5_000]);
    rig.keys.wait_requested();
    flood(&runtime, &mut scanner);
    assert!(is_read(&runtime, &mut scanner, PACE_TIMEOUT + SOON * 10));
    let mut next = rig.open_of("ct-1", Protocol::Tcp);
    for _ in 0..20 {
        scanner.taps.to_service.record(&[7; 5_000]);
        assert!(is_read(&runtime, &mut scanner, SOON), "it has waited");
        assert!(is_read(&runtime, &mut next, SOON * 4), "nor does the next");
    }
    drop(hangs);
    until("the gap", || {
        scanner.taps.to_service.record(b"more");
        rig.gaps().pop()
    });
}

// Mutation: it counts among those that must lose nothing, whose number is to be 0.
#[test]
fn slowed_flows_are_counted_apart_from_blocked_ones() {
    let rig = rig();
    let runtime = runtime();
    let recorder = PrometheusBuilder::new().build_recorder();
    let page = with_local_recorder(&recorder, || {
        let mut scanner = rig.open_of("ct-1", Protocol::Tcp);
        let _hangs = rig.keys.hang();
        flood(&runtime, &mut scanner);
        recorder.handle().render()
    });
    assert!(page.contains("ward_archive_slowed 1"), "{page}");
    assert!(!page.contains("ward_archive_blocked_flows"), "{page}");
}

const QUEUE_BYTES: usize = 100_000;
const SOON: Duration = Duration::from_millis(50);
