//! Data keys move, and nothing else changes.

use envelope::context::EncryptionContext;
use envelope::secret::SecretKey;

use super::*;
use crate::reader::{DataKeySource, Direction, Filter};
use crate::writer::tests::fixture::{block_on, until};

// Mutation: side-cars of segments that are still written are replaced too, and written over later.
#[test]
fn all_data_keys_are_moved_also_those_of_the_open_segment() {
    let (rig, mut flow, mut sent) = archived();
    // Version 3 is the newest by now; what is open is wrapped under 2.
    let kms = kms(&rig);
    kms.script().jobs = vec![job(3, 1_000)];
    let mut work = work(rig.running().segments(), &kms);
    work.run_once();
    assert_eq!(census(&kms), [(1, 3), (2, 1)]);
    rig.keys.rotate();
    until("nothing is left", || {
        rig.flush();
        work.run_once();
        let last_progress = last_progress(&kms);
        (last_progress.left == 0 && !last_progress.leased).then_some(())
    });
    assert_eq!(census(&kms), [(3, 4)]);
    for sequence in 1..=4 {
        let counts: Vec<_> = counted(&rig, sequence).into_iter().collect();
        assert_eq!(counts, [((KEY, KeyVersion(3)), 1)], "{sequence}");
    }
    rig.keys.disable_below(3);
    // The archive continues in another segment.
    flow.taps.to_service.record(&message(9));
    sent.extend(message(9));
    rig.close(flow);
    rig.flush();
    assert_eq!(rig.joined(&rig.objects(), Direction::ToService), sent);
    assert!(rig.reader().verify_structure().unwrap().is_sound());
    let moved = kms.script().moved;
    work.run_once();
    assert_eq!(
        kms.script().moved,
        moved,
        "what is there already is skipped"
    );
}

#[test]
fn a_job_ends_without_the_data_keys_of_a_lost_version_and_counts_them() {
    let (rig, _flow, _sent) = archived();
    let kms = kms(&rig);
    kms.script().jobs = vec![job(3, 1_000)];
    kms.script().lost = Some(KeyVersion(1));
    rig.keys.rotate();
    let mut work = work(rig.running().segments(), &kms);
    work.run_once();
    let last = until("nothing is left", || {
        rig.flush();
        work.run_once();
        Some(last_progress(&kms)).filter(|it| it.left == 0)
    });
    assert_eq!((last.failed, last.reason), (3, Some(Reason::KeyNotFound)));
    assert_eq!(census(&kms), [(1, 3), (3, 1)]);
}

#[test]
fn a_job_resumes_after_a_restart() {
    let (rig, _flow, _sent) = archived();
    let kms = kms(&rig);
    kms.script().jobs = vec![job(2, 1_000)];
    // The thread ends after each side-car.
    for moved in 1..=3 {
        kms.script().stop_after = Some(moved);
        work(rig.running().segments(), &kms).run_once();
        assert_eq!(kms.script().moved, moved);
    }
    kms.script().stop_after = None;
    let mut last = work(rig.running().segments(), &kms);
    last.run_once();
    last.run_once();
    assert_eq!(
        (last_progress(&kms).left, kms.script().moved),
        (0, 3),
        "each once"
    );
}

// Mutation: without the pause behind each request.
#[test]
fn the_rate_of_a_job_is_kept() {
    let (rig, _flow, _sent) = archived();
    let kms = kms(&rig);
    kms.script().jobs = vec![job(2, 2)];
    let mut work = work(rig.running().segments(), &kms);
    let begun = sys::clock::monotonic();
    for _ in 0..3 {
        work.run_once();
    }
    let worked = begun.elapsed();

    let script = kms.script();
    assert_eq!(script.moved, 3);
    // Three data keys at two a second. Pauses are only counted here, and the time that the requests
    // took is taken off them.
    let due = Duration::from_millis(1_500);
    let waited = script.paused;
    assert!(waited + worked >= due, "{waited:?} and {worked:?}");
    assert!(waited <= due, "{waited:?}");
}

#[test]
fn a_job_is_not_done_while_objects_may_begin_under_an_older_version() {
    let (rig, _flow, _sent) = archived();
    let kms = kms(&rig);
    {
        let mut script = kms.script();
        (script.jobs, script.holds_older) = (vec![job(2, 1_000)], true);
    }
    let mut work = work(rig.running().segments(), &kms);
    for _ in 0..4 {
        work.run_once();
    }
    assert_eq!(
        (last_progress(&kms).left, last_progress(&kms).leased),
        (0, true)
    );
    kms.script().holds_older = false;
    work.delays.settle = Duration::from_secs(3_600);
    work.run_once();
    assert!(
        last_progress(&kms).leased,
        "what began under the lease may not be written yet"
    );
    work.delays.settle = Duration::ZERO;
    work.run_once();
    assert!(!last_progress(&kms).leased);
}

/// A KMS at which the data keys are moved, and the old version is disabled, during a request.
struct Racing {
    keys: Arc<TestKeys>,
    first: Mutex<Option<RewrapWorker<TestKms>>>,
}

impl DataKeySource for Racing {
    async fn unwrap_data_key(
        &self,
        wrapped: &[u8],
        context: &EncryptionContext,
    ) -> common::error::Result<SecretKey> {
        if let Some(mut work) = self.first.lock().unwrap().take() {
            for _ in 0..3 {
                work.run_once();
            }
            self.keys.disable_below(2);
        }
        DataKeySource::unwrap_data_key(&*self.keys, wrapped, context).await
    }
}

fn racing(rig: &TestArchive) -> Racing {
    let kms = kms(rig);
    kms.script().jobs = vec![job(2, 1_000)];
    Racing {
        keys: rig.keys.clone(),
        first: Mutex::new(Some(work(rig.running().segments(), &kms))),
    }
}

// Mutation: a reader that does not read a cached side-car again.
#[test]
fn a_reader_continues_after_its_data_key_was_moved_and_the_old_version_disabled() {
    let (rig, _flow, _sent) = archived();
    let first = &rig.objects()[0];
    let mut out = Vec::new();
    block_on(rig.reader().get(first.object_id, &racing(&rig), &mut out)).unwrap();
    assert_eq!(out, message(0));

    let (rig, _flow, _sent) = archived();
    let checked = block_on(rig.reader().verify(Filter::default(), &racing(&rig)));
    let report = checked.unwrap();
    assert_eq!((report.opened, report.withheld), (4, 0), "{report:?}");
}
