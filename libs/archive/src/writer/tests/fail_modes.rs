//! What a device's flows do while the archive cannot store them: continue with a gap, or block.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::task::{Context, Wake, Waker};

use envelope::segment::GapCause;
use protocols::protocol::Protocol;
use tokio::runtime::Builder;
use tokio::time::timeout;

use super::TestArchive;
use super::fixture::{TestFlow, message, until};
use crate::writer::limits::QUEUE_POLL_INTERVAL;
use crate::writer::{FailMode, Lack, RetentionRule, RetentionRules, WriterConfig};

/// `ct-1` and `mr-1` are blocked, all others continue.
fn rules(settings: &mut WriterConfig) {
    let stops = |device: &str| {
        let rule = RetentionRule {
            fail_mode: FailMode::Stop,
            ..RetentionRule::default()
        };
        (device.to_owned(), rule)
    };
    settings.rules = RetentionRules {
        devices: ["ct-1", "mr-1"].map(stops).into(),
        ..RetentionRules::default()
    };
}

fn rig() -> TestArchive {
    TestArchive::start_with(rules)
}

/// A queue that a few messages fill.
fn small_rig() -> TestArchive {
    TestArchive::start_with(|settings| {
        rules(settings);
        settings.queue_bytes = 10_000;
    })
}

/// Whether bytes of the flow would be read now, in both directions alike.
fn continues(flow: &mut TestFlow) -> bool {
    let mut context = Context::from_waker(Waker::noop());
    until("a state that lasts for both directions", || {
        let to_service = flow.taps.to_service.poll_ready(&mut context).is_ready();
        let to_device = flow.taps.to_device.poll_ready(&mut context).is_ready();
        let again = flow.taps.to_service.poll_ready(&mut context).is_ready();
        (again == to_service).then(|| {
            assert_eq!(to_service, to_device);
            to_service
        })
    })
}

// Mutation: `ArchivedFlow::retry` gives up a blocked flow as it does any other, or only the flow
// that waits is blocked: a device that connects for each message would never be blocked.
#[test]
fn without_a_data_key_a_device_is_blocked_or_has_a_gap_as_configured() {
    let rig = rig();
    rig.keys.refuse();
    let mut scanner = rig.open_of("ct-1", Protocol::Hl7);
    let mut monitor = rig.open(Protocol::Hl7);
    assert!(continues(&mut scanner), "a data key may take a moment");
    scanner.taps.to_service.record(&message(1));
    monitor.taps.to_service.record(&message(2));
    until("the scanner to stand still", || {
        assert!(continues(&mut monitor), "it never waits");
        (!continues(&mut scanner)).then_some(())
    });
    let mut next = rig.open_of("ct-1", Protocol::Hl7);
    assert!(!continues(&mut next), "so do its further flows");
    rig.close(scanner);
    let gap = until("the gap", || rig.gaps().pop()).gap;
    assert_eq!(
        (gap.device.as_str(), gap.cause),
        ("mon-1", GapCause::NoDataKey)
    );
    assert!(
        !continues(&mut next),
        "what its first flow sent still waits"
    );
    rig.keys.withhold(false);
    until("the scanner to go on", || {
        continues(&mut next).then_some(())
    });
    rig.flush();
    assert_eq!(
        (rig.objects()[0].device.as_str(), rig.gaps().len()),
        ("ct-1", 1)
    );
}

// Mutation: only a blocked device is reported to lack a data key; or one that sends nothing any
// more lacks it for ever.
#[test]
fn a_device_that_is_not_archived_lacks_a_data_key_until_there_is_one() {
    let rig = rig();
    let segments = rig.running().segments();
    let lack = || {
        // The first look is at once.
        let check = async { timeout(QUEUE_POLL_INTERVAL, rig.running().watch(|_| false)).await };
        let time = Builder::new_current_thread().enable_time().build();
        time.unwrap().block_on(check).unwrap_err();
        segments.backpressure().lack(&"mon-1".parse().unwrap())
    };
    rig.keys.refuse();
    let mut monitor = rig.open(Protocol::Hl7);
    assert_eq!(lack(), None);
    monitor.taps.to_service.record(&message(1));
    until("the gap", || rig.gaps().pop());
    assert_eq!(lack(), Some((Lack::DataKey, false)));
    rig.keys.withhold(false);
    assert_eq!(lack(), None);
}

// Mutation: the archive's thread says that it keeps up although the disk takes nothing.
#[test]
fn without_a_disk_a_device_is_blocked_or_continues_as_configured() {
    let rig = rig();
    let mut scanner = rig.open_of("ct-1", Protocol::Hl7);
    let mut monitor = rig.open(Protocol::Hl7);
    rig.flush();
    let renamed = rig.path().with_extension("aside");
    std::fs::rename(rig.path(), &renamed).unwrap();
    rig.keys.renew();
    scanner.taps.to_service.record(&message(1));
    until("the scanner to stand still", || {
        assert!(continues(&mut monitor), "it never waits");
        (!continues(&mut scanner)).then_some(())
    });
    monitor.taps.to_service.record(&message(2));
    std::fs::rename(&renamed, rig.path()).unwrap();
    until("the scanner to go on", || {
        continues(&mut scanner).then_some(())
    });
    rig.flush();
    assert_eq!((rig.objects().len(), rig.gaps().len()), (2, 0));
}

#[derive(Default)]
struct Woken(AtomicBool);

impl Wake for Woken {
    fn wake(self: Arc<Self>) {
        self.0.store(true, Ordering::SeqCst);
    }
}

// Mutation: nobody is woken while half of the queue waits, whatever that waits for.
#[test]
fn a_device_without_a_data_key_blocks_no_other() {
    let rig = small_rig();
    rig.keys.withhold_from("ct-1");
    let [mut keyless, mut scanner] = ["ct-1", "mr-1"].map(|it| rig.open_of(it, Protocol::Tcp));
    keyless.taps.to_service.record(&[7; 6_000]);
    let hangs = rig.keys.hang();
    scanner.taps.to_service.record(b"an image");
    until("the scanner to stand still", || {
        (!continues(&mut scanner)).then_some(())
    });
    let woken = Arc::new(Woken::default());
    let waker = Waker::from(Arc::clone(&woken));
    let mut context = Context::from_waker(&waker);
    assert!(
        scanner
            .taps
            .to_service
            .poll_ready(&mut context)
            .is_pending()
    );
    drop(hangs);
    until("the scanner to be woken", || {
        woken.0.load(Ordering::SeqCst).then_some(())
    });
    until("it to go on", || continues(&mut scanner).then_some(()));
}

// Mutation: only a disk that answers with an error is at fault.
#[test]
fn bytes_lost_to_a_hanging_disk_are_recorded_with_that_cause() {
    let rig = small_rig();
    let mut scanner = rig.open_of("ct-1", Protocol::Hl7);
    let mut monitor = rig.open(Protocol::Hl7);
    let hangs = rig.keys.hang();
    monitor.taps.to_service.record(&message(1));
    rig.keys.wait_requested();
    until("the scanner to stand still", || {
        (!continues(&mut scanner)).then_some(())
    });
    monitor.taps.to_service.record(&[7; 9_000]);
    monitor.taps.to_service.record(&message(2));
    drop(hangs);
    let gap = until("the gap", || rig.gaps().pop()).gap;
    assert_eq!(gap.cause, GapCause::Storage);
}

// Mutation: it is asked for at each turn of the archive's thread for hours.
#[test]
fn a_missing_data_key_is_requested_again_from_time_to_time() {
    let rig = rig();
    rig.keys.withhold(true);
    let mut scanner = rig.open_of("ct-1", Protocol::Hl7);
    scanner.taps.to_service.record(&message(1));
    until("the scanner to stand still", || {
        (!continues(&mut scanner)).then_some(())
    });
    let before = rig.keys.requests();
    let begun = sys::clock::monotonic();
    until("ten tries", || {
        (rig.keys.requests() >= before + 10).then_some(())
    });
    assert!(begun.elapsed() >= 8 * QUEUE_POLL_INTERVAL);
}
