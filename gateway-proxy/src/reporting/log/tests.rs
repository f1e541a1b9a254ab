//! An event log under damage, failing syncs and its limit.

use std::path::PathBuf;

use proptest::prelude::*;
use prost::Message;

use super::*;

const BYTES_MAX: u64 = 16_000;

fn append(log: &mut EventLog, count: u64) -> io::Result<()> {
    let event = |_| v1::Record {
        device_id: "WEVT".repeat(10),
        ..v1::Record::default()
    };
    log.append(&mut (0..count).map(event).collect())
}

/// Sends everything. Returns the records, and what is named as lost.
fn send(log: &mut EventLog) -> (Vec<Vec<u8>>, Vec<v1::EventsLost>) {
    let mut records = Vec::new();
    let mut lost = Vec::new();
    while log.backlog() > 0 {
        let batch = log.next_batch().unwrap();
        log.acknowledge(&batch);
        records.extend(batch.records);
        lost.extend(batch.lost);
    }
    (records, lost)
}

fn decode(record: &[u8]) -> v1::Record {
    v1::Record::decode(record).unwrap()
}

fn files(dir: &Path) -> Vec<PathBuf> {
    let all = std::fs::read_dir(dir).unwrap().map(|it| it.unwrap().path());
    let mut files: Vec<_> = all.filter(|it| it.extension().is_some()).collect();
    files.sort();
    files
}

#[track_caller]
fn assert_chain(records: &[Vec<u8>]) {
    for pair in records.windows(2) {
        let [before, next] = [decode(&pair[0]), decode(&pair[1])];
        assert_eq!(
            (next.log_id, next.sequence),
            (before.log_id, before.sequence + 1)
        );
        assert_eq!(next.previous_sha256, frame::sha256(&pair[0]));
    }
}

#[test]
fn the_chain_continues_after_restarts_and_acknowledged_files_are_deleted() {
    let dir = tempfile::tempdir().unwrap();
    let mut records = Vec::new();
    for round in 0..6 {
        let mut log = EventLog::open(dir.path(), BYTES_MAX).unwrap();
        let second = EventLog::open(dir.path(), BYTES_MAX).map(drop);
        assert_eq!(second.unwrap_err().kind(), io::ErrorKind::WouldBlock);
        append(&mut log, 50).unwrap();
        if round % 2 == 1 {
            records.extend(send(&mut log).0);
            assert_eq!(files(dir.path()).len(), 1);
        }
    }
    assert_eq!((records.len(), decode(&records[0]).sequence), (300, 1));
    assert_chain(&records);
}

#[test]
fn a_full_log_drops_its_oldest_records_and_names_them_after_a_restart() {
    let dir = tempfile::tempdir().unwrap();
    append(&mut EventLog::open(dir.path(), BYTES_MAX).unwrap(), 1_000).unwrap();
    let sizes = files(dir.path()).into_iter();
    assert!(sizes.map(|it| it.metadata().unwrap().len()).sum::<u64>() <= BYTES_MAX);
    let (records, lost) = send(&mut EventLog::open(dir.path(), BYTES_MAX).unwrap());
    assert_chain(&records);
    let count = 1_000 - records.len() as u64;
    let expected = v1::EventsLost {
        count,
        reason: "log-full".into(),
        first_sequence: 1,
        last_sequence: count,
    };
    assert_eq!(lost, [expected]);
}

#[test]
fn a_record_that_was_not_synced_is_never_read() {
    let dir = tempfile::tempdir().unwrap();
    let syncs = testkit::Syncs::of(dir.path());
    let mut log = EventLog::open(dir.path(), BYTES_MAX).unwrap();
    for _ in 0..5 {
        syncs.fail("");
        append(&mut log, 30).unwrap_err();
        syncs.mend();
        append(&mut log, 7).unwrap();
    }
    drop(log);
    let mut log = EventLog::open(dir.path(), BYTES_MAX).unwrap();
    let (records, lost) = send(&mut log);
    assert_eq!((records.len(), lost.len(), log.was_torn), (35, 0, false));
    assert_chain(&records);
}

#[test]
fn a_torn_tail_is_cut_off_and_acknowledged_numbers_are_not_used_again() {
    for was_sent in [false, true] {
        let dir = tempfile::tempdir().unwrap();
        let mut log = EventLog::open(dir.path(), BYTES_MAX).unwrap();
        append(&mut log, 3).unwrap();
        let former_id = log.head.log_id;
        if was_sent {
            send(&mut log);
        }
        drop(log);
        let bytes = std::fs::read(&files(dir.path())[0]).unwrap();
        std::fs::write(&files(dir.path())[0], &bytes[..bytes.len() - 1]).unwrap();
        let mut log = EventLog::open(dir.path(), BYTES_MAX).unwrap();
        assert_eq!(
            (log.was_torn, log.head.log_id == former_id),
            (!was_sent, !was_sent)
        );
        append(&mut log, 1).unwrap();
        let (records, _) = send(&mut log);
        assert_eq!(records.len(), if was_sent { 1 } else { 3 });
        assert_chain(&records);
    }
}

proptest! {
    #![proptest_config(testkit::random::cases(32))]

    #[test]
    fn each_number_of_a_damaged_log_is_sent_or_named_once(
        damage in prop::collection::vec(any::<(prop::sample::Index, prop::sample::Index)>(), 1..6),
        removed in any::<Option<prop::sample::Index>>(),
    ) {
        let dir = tempfile::tempdir().unwrap();
        let mut log = EventLog::open(dir.path(), BYTES_MAX).unwrap();
        append(&mut log, 100).unwrap();
        let files = files(dir.path());
        for (file, at) in damage {
            let mut bytes = std::fs::read(file.get(&files)).unwrap();
            *at.get_mut(&mut bytes) ^= 0x10;
            std::fs::write(file.get(&files), bytes).unwrap();
        }
        if let Some(file) = removed {
            std::fs::remove_file(file.get(&files)).unwrap();
        }
        let (records, lost) = send(&mut log);
        let mut numbers: Vec<_> = records.iter().map(|it| decode(it).sequence).collect();
        prop_assert!(numbers.len() >= 100 - 5 - 20);
        numbers.extend(lost.iter().flat_map(|it| it.first_sequence..=it.last_sequence));
        numbers.sort_unstable();
        prop_assert_eq!(numbers, (1..=100).collect::<Vec<u64>>());
    }
}
