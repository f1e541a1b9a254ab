//! What a check of an archive requests, reads and counts.

use std::sync::atomic::{AtomicUsize, Ordering};

use envelope::context::EncryptionContext;
use envelope::id::DataKeyId;
use envelope::secret::SecretKey;
use envelope::segment::{CHECKSUM_BYTES, IndexHeader, checksum, index_name, segment_name};
use protocols::protocol::Protocol;

use super::TestArchive;
use super::fixture::{block_on, message};
use crate::reader::{DataKeySource, Filter, ObjectInfo, scan};

/// Calls a function before each data key is opened.
struct Observed<'a, F>(&'a TestArchive, F);

impl<F: Fn()> DataKeySource for Observed<'_, F> {
    fn unwrap_data_key(
        &self,
        wrapped: &[u8],
        context: &EncryptionContext,
    ) -> impl Future<Output = common::error::Result<SecretKey>> + Send {
        (self.1)();
        let opened = self.0.keys.opened(wrapped, context);
        std::future::ready(opened.map(|key| SecretKey::from_slice(key.expose()).unwrap()))
    }
}

/// Archives a message of each of so many devices.
fn send(rig: &TestArchive, devices: usize) {
    for number in 0..devices {
        let mut flow = rig.open_of(&format!("mon-{number}"), Protocol::Hl7);
        flow.taps.to_service.record(&message(number));
        rig.close(flow);
    }
    rig.flush();
}

#[test]
fn each_data_key_is_requested_once_also_if_it_is_refused() {
    let rig = TestArchive::start();
    send(&rig, 100);
    send(&rig, 100);
    let requests = AtomicUsize::new(0);
    let keys = Observed(&rig, || {
        requests.fetch_add(1, Ordering::SeqCst);
    });
    let verify = || {
        let report = block_on(rig.reader().verify(Filter::default(), &keys)).unwrap();
        let requests = requests.swap(0, Ordering::SeqCst);
        (report.opened, report.withheld, requests)
    };
    assert_eq!(verify(), (200, 0, 100));
    rig.keys.disable_below(2);
    assert_eq!(verify(), (0, 200, 100));
}

#[test]
fn a_snapshot_is_checked_up_to_its_end_while_the_archive_grows() {
    let rig = TestArchive::start();
    send(&rig, 3);
    let snapshot = rig.reader().snapshot().unwrap();
    let (sequence, bytes) = snapshot.snapshot_end().unwrap();
    let keys = Observed(&rig, || {
        // A flush blocks, which a runtime's thread must not.
        std::thread::scope(|scope| {
            scope.spawn(|| {
                send(&rig, 2);
                rig.end_segment();
            });
        });
    });
    let (structure, report) = block_on(snapshot.verify_all(&keys, |_, _| false)).unwrap();
    assert_eq!((report.opened, report.is_sound()), (3, true), "{report:?}");
    assert_eq!((structure.objects, structure.is_sound()), (3, true));
    let file = std::fs::metadata(rig.path().join(segment_name(sequence))).unwrap();
    assert!(file.len() > bytes);
    assert_eq!(rig.objects().len(), 9);
}

/// Three long messages whose fragments interleave in one segment. Returns its path too.
fn interleaved() -> (TestArchive, std::path::PathBuf) {
    let mut rig = TestArchive::start();
    let mut flows = ["mon-1", "mon-2", "mon-3"].map(|it| rig.open_of(it, Protocol::Hl7));
    let body = [&b"\x0b"[..], &[b'x'; 99_997], b"\x1c\r"].concat();
    for piece in body.chunks(40_000) {
        for flow in &mut flows {
            flow.taps.to_service.record(piece);
        }
        rig.flush();
    }
    for flow in flows {
        rig.close(flow);
    }
    rig.flush();
    rig.stop();
    let path = rig.path().join(segment_name(1));
    (rig, path)
}

// Mutation: the pass confirms nothing, and each object is read again.
#[test]
fn interleaved_objects_open_without_opening_their_segment_again() {
    let (rig, path) = interleaved();
    let keys = Observed(&rig, || {
        if path.exists() {
            std::fs::rename(&path, path.with_extension("moved")).unwrap();
        }
    });
    let (structure, report) = block_on(rig.reader().verify_all(&keys, |_, _| false)).unwrap();
    assert!(structure.is_sound() && report.is_sound(), "{report:?}");
    assert_eq!((report.opened, report.bytes), (3, 300_000));
}

#[test]
fn one_pass_finds_a_change_in_any_fragment_although_its_checksum_fits() {
    let (rig, path) = interleaved();
    let whole = std::fs::read(&path).unwrap();
    let fragments = super::damage::fragments(&path);
    let long: Vec<_> = fragments
        .into_iter()
        .filter(|it| it.len() > 10_000)
        .collect();
    assert!(long.len() > 3);
    for fragment in long {
        let mut bytes = whole.clone();
        bytes[fragment.end - 1_000] ^= 1;
        let sum = checksum(&bytes[fragment.start..fragment.end - 4]);
        bytes[fragment.end - 4..fragment.end].copy_from_slice(&sum.to_be_bytes());
        std::fs::write(&path, &bytes).unwrap();
        let (_, report) = block_on(rig.reader().verify_all(&*rig.keys, |_, _| false)).unwrap();
        assert_eq!((report.opened, report.failed), (2, 1), "{fragment:?}");
    }
}

/// Checks three objects whose index was changed, with a checksum that fits. `change` gets the index
/// and the first object. Returns how many opened and how many failed.
fn verify_with_index(change: impl Fn(&mut [u8], &ObjectInfo)) -> (u64, u64) {
    let mut rig = TestArchive::start();
    send(&rig, 3);
    rig.stop();
    let mut index = scan(&rig.path(), 1, None).unwrap().index.unwrap();
    change(&mut index, &rig.objects()[0]);
    let header = IndexHeader::parse(index.first_chunk().unwrap()).unwrap();
    let end = index.len() - CHECKSUM_BYTES;
    let sum = checksum(&index[header.front_bytes()..end]);
    index[end..].copy_from_slice(&sum.to_be_bytes());
    std::fs::write(rig.path().join(index_name(1)), index).unwrap();
    let snapshot = rig.reader().snapshot().unwrap();
    let (_, report) = block_on(snapshot.verify_all(&*rig.keys, |_, _| false)).unwrap();
    (report.opened, report.failed)
}

fn last_position(bytes: &[u8], part: &[u8]) -> usize {
    let found = bytes.windows(part.len()).rposition(|it| it == part);
    found.unwrap()
}

// Mutation: an object counts as opened although its index names another data key.
#[test]
fn an_index_that_names_another_data_key_is_found() {
    let counts = verify_with_index(|index, object| {
        let old = object.data_key_id;
        let new = DataKeyId::random();
        let at = last_position(index, old.as_bytes());
        index[at..at + 16].copy_from_slice(new.as_bytes());
        let at = last_position(index, old.to_string().as_bytes());
        index[at..at + 32].copy_from_slice(new.to_string().as_bytes());
    });
    assert_eq!(counts, (2, 1));
}

// Mutation: the list takes such an entry for one that was archived after the snapshot.
#[test]
fn an_index_with_an_offset_behind_its_segment_is_found() {
    let counts = verify_with_index(|index, object| {
        let id = object.object_id.as_bytes();
        let in_prologue = last_position(index, id);
        let in_header = last_position(&index[..in_prologue], id);
        // The offset and the rest of the entry's header, 8 bytes each, precede the id.
        index[in_header - 16] = 1;
    });
    assert_eq!(counts, (2, 1));
}
