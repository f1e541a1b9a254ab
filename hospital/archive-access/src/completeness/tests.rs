//! Statements about the archive of a release, and about exports of it.

use std::fs;
use std::path::{Path, PathBuf};

use archive::reader::{Archive, Query, scan, segments_in};
use envelope::segment::segment_name;

use super::*;
use crate::encrypted;
use crate::export_folder::{MISSING, NewFolder, Origin};
use crate::manifest::{MANIFEST, Manifest, SIGNATURE, SUMS};
use crate::selection::Subset;

fn released() -> Archive {
    let folder = "../../cluster-tests/released/741cdddd/site/core/archive";
    Archive::open(Path::new(env!("CARGO_MANIFEST_DIR")).join(folder)).unwrap()
}

fn select(archive: Archive, device: Option<&str>) -> Selection {
    let mut query = Query::default();
    query.device = device.map(str::to_owned);
    Selection::new(&[archive], query).unwrap()
}

fn statement_of(dir: &Path) -> Statement {
    let selection = select(Archive::open(dir).unwrap(), None);
    Statement::read(&selection, &UnreadArchives::default()).unwrap()
}

fn export(parent: &Path, unread: &UnreadArchives) -> PathBuf {
    export_part(parent, &select(released(), None), unread, [1, 1])
}

fn export_part(
    parent: &Path,
    selection: &Selection,
    unread: &UnreadArchives,
    [part, parts]: [usize; 2],
) -> PathBuf {
    let mut statement = Statement::read(selection, unread).unwrap();
    let origin = Origin {
        part,
        parts,
        followed_merges: Vec::new(),
        signer: None,
    };

    let dir = parent.join(part.to_string());
    let folder = NewFolder::create(&dir).unwrap();
    encrypted::export(
        &released(),
        selection,
        &mut statement,
        folder,
        &origin,
        |_| (),
    )
    .unwrap();
    dir
}

#[test]
fn an_export_passes_on_what_it_lacks_and_that_it_is_unsigned() {
    let parent = tempfile::tempdir().unwrap();
    let mut unread = UnreadArchives::default();
    unread.add_unopened("core-2", "it is not mounted");
    let dir = export(parent.path(), &unread);

    let table = fs::read_to_string(dir.join(MISSING)).unwrap();
    assert!(
        table.contains("\narchive,,,,core-2 was not read"),
        "{table}"
    );
    let manifest = Manifest::read(&dir).unwrap().unwrap();
    assert!(!manifest.is_complete && !manifest.is_signed());

    let statement = statement_of(&dir);
    assert!(statement.failure().is_none() && !statement.is_complete());
    assert!(statement.warnings().any(|it| it.contains("lacks: core-2")));
}

#[test]
fn an_export_that_has_lost_its_end_or_its_manifest_fails() {
    type Change = fn(&Path, &Path);
    let changes: [(Change, &str); 10] = [
        (
            |dir, _| std::os::unix::fs::symlink("elsewhere", dir.join("notes")).unwrap(),
            "is a link",
        ),
        (
            |dir, _| {
                fs::write(dir.join("incomplete"), "").unwrap();
                let manifest = Manifest::read(dir).unwrap().unwrap();
                let refusal = manifest.check_files(dir).unwrap_err();
                assert!(refusal.message().contains("incomplete is not in"));
            },
            "incomplete",
        ),
        (
            |_, last| fs::remove_file(last.with_extension("keys")).unwrap(),
            "is missing",
        ),
        (
            |_, last| fs::write(last, &fs::read(last).unwrap()[..32]).unwrap(),
            "was cut",
        ),
        (
            |dir, last| drop(fs::copy(last, dir.join(segment_name(1 << 32 | 1)))),
            "is not in",
        ),
        (
            |_, last| fs::write(last.with_extension("idx"), "").unwrap(),
            "is not in",
        ),
        (
            |dir, _| fs::write(dir.join("deletions"), "").unwrap(),
            "is not in",
        ),
        (
            |dir, _| fs::remove_file(dir.join(SUMS)).unwrap(),
            "is missing",
        ),
        (
            |dir, _| fs::write(dir.join(SIGNATURE), "").unwrap(),
            "changed to unsigned",
        ),
        (
            |dir, _| fs::rename(dir.join(MANIFEST), dir.join(SIGNATURE)).unwrap(),
            "cannot be read",
        ),
    ];
    for (change, expected) in changes {
        let parent = tempfile::tempdir().unwrap();
        let dir = export(parent.path(), &UnreadArchives::default());
        assert!(statement_of(&dir).failure().is_none());

        let last = segments_in(&dir).unwrap().pop().unwrap();
        change(&dir, &dir.join(segment_name(last)));
        let failure = statement_of(&dir).failure().unwrap();
        assert!(failure.message().contains(expected), "{failure}");
    }
}

#[test]
fn without_a_ledger_or_a_manifest_nothing_is_known_to_be_whole() {
    assert_eq!(
        statement_of(released().dir().unwrap()).count(Cause::Ledger),
        0
    );

    let parent = tempfile::tempdir().unwrap();
    let dir = export(parent.path(), &UnreadArchives::default());
    assert_eq!(statement_of(&dir).count(Cause::Ledger), 0);

    // Files of these names that another tool has written are no damage.
    fs::write(dir.join(MANIFEST), r#"{"case": 4711}"#).unwrap();
    let statement = statement_of(&dir);
    assert_eq!(Vec::from_iter(statement.counts()), [(Cause::Ledger, 1)]);
}

#[test]
fn a_folder_without_a_gateway_has_a_warning_only_with_a_sign_of_a_lost_end() {
    type Change = fn(&Path);
    let changes: [(Change, &str); 3] = [
        (
            |last| fs::write(last.with_file_name("running"), "1").unwrap(),
            "nothing proves the end",
        ),
        (
            |last| {
                // A stop stores the index, and only the next start enters it into the ledger.
                let scanned = scan(last.parent().unwrap(), 1, None).unwrap();
                fs::write(last.with_extension("idx"), scanned.index.unwrap()).unwrap();

                let bytes = fs::read(last).unwrap();
                fs::write(last, &bytes[..bytes.len() - 400]).unwrap();
            },
            "1.seg is cut",
        ),
        (
            |last| fs::write(last.with_file_name("0000000000000002.keys"), "").unwrap(),
            "2.seg is missing",
        ),
    ];
    for (change, expected) in changes {
        let copy = tempfile::tempdir().unwrap();
        let dir = copy.path();
        for entry in fs::read_dir(released().dir().unwrap()).unwrap() {
            let entry = entry.unwrap();
            fs::copy(entry.path(), dir.join(entry.file_name())).unwrap();
        }
        assert_eq!(statement_of(dir).count(Cause::OpenSegment), 0);

        change(&dir.join(segment_name(1)));
        let statement = statement_of(dir);
        assert!(
            statement.warnings().any(|it| it.contains(expected)),
            "{statement:?}"
        );
        assert!(statement.failure().is_none() && !statement.is_complete());

        let mut earlier = Query::default();
        earlier.period = Some(0..1);
        let snapshot = Archive::open(dir).unwrap().snapshot().unwrap();
        assert_eq!(open_end::warning(&snapshot, &earlier), None);

        let _gateway = sys::file::Lock::acquire(&dir.join("lock")).unwrap();
        assert_eq!(statement_of(dir).count(Cause::OpenSegment), 0);
    }
}

/// The warnings about what is outside of these folders.
fn outside(dirs: &[&Path], query: &Query) -> String {
    let archives = Vec::from_iter(dirs.iter().map(|dir| Archive::open(dir).unwrap()));
    let mut unread = UnreadArchives::default();
    unread.add_outside(&archives, query, &query.device.iter().cloned().collect());
    Vec::from_iter(unread.sentences()).join("\n")
}

#[test]
fn an_export_is_complete_only_for_what_it_has_selected() {
    let object = released().query(Query::default()).unwrap().next();
    let object = object.unwrap().unwrap();
    let time_ms = object.time_ms();
    let mut exported = Query::default();
    exported.device = Some(object.device.clone());
    exported.protocol = Some(object.protocol.clone());
    exported.period = Some(time_ms..time_ms + 9);

    let parent = tempfile::tempdir().unwrap();
    let mut selection = Selection::new(&[released()], exported.clone()).unwrap();
    let unread = UnreadArchives::default();
    let first = export_part(parent.path(), &selection, &unread, [1, 2]);
    let second = export_part(parent.path(), &selection, &unread, [2, 2]);
    assert_eq!(outside(&[&first, &second], &exported), "");
    assert!(outside(&[&first, &first], &exported).contains("is folder 1 of 2"));
    let of_all = Archive::open(parent.path()).unwrap_err();
    assert!(of_all.message().contains("each of its numbered folders"));

    let check = |change: &dyn Fn(&mut Query), expected: &str| {
        let mut query = exported.clone();
        change(&mut query);
        let warnings = outside(&[&first, &second], &query);
        assert!(warnings.contains(expected), "{warnings}");
    };
    check(&|it| it.device = None, "has only the device");
    check(&|it| it.protocol = None, "has only the protocol");
    check(&|it| it.period = Some(0..time_ms), "has only the time from");
    check(
        &|it| it.period = Some(time_ms..u64::MAX),
        "has only the time until",
    );

    let mut subset = Subset::default();
    subset.insert(&object).unwrap();
    selection.restrict(subset);
    let parent = tempfile::tempdir().unwrap();
    let patient = export_part(parent.path(), &selection, &unread, [1, 1]);
    assert!(outside(&[&patient], &exported).ends_with("has only one patient"));
}

#[test]
fn a_period_begins_before_the_archives_only_if_it_does_before_each() {
    let begun_ms = released().stats().unwrap().held.from_ms.unwrap();
    let older = released();
    let older = older.dir().unwrap();
    let newer = PathBuf::from(older.to_str().unwrap().replace("741cdddd", "a86ed214"));
    let from = |start_ms| {
        let mut query = Query::default();
        query.period = Some(start_ms..u64::MAX);
        query
    };

    assert!(outside(&[&newer], &from(begun_ms)).contains("nothing is archived before"));
    assert_eq!(outside(&[&newer, older], &from(begun_ms)), "");

    let selection = Selection::new(&[released()], from(begun_ms / 2)).unwrap();
    let statement = Statement::read(&selection, &UnreadArchives::default()).unwrap();
    assert_eq!(statement.count(Cause::BeforeArchive), 1);
}

#[test]
fn an_archive_begins_with_an_object_that_is_older_than_its_segment() {
    let archive = released();
    let objects = archive.query(Query::default()).unwrap();
    let first = objects.map(|it| it.unwrap().time).min().unwrap();
    let begun_ms = archive.stats().unwrap().held.from_ms.unwrap();
    assert!(common::time::parse_rfc3339(&first).unwrap() < begun_ms);

    let mut query = Query::default();
    query.period = Some(1..u64::MAX);
    let sentence = outside(&[archive.dir().unwrap()], &query);
    assert!(
        sentence.ends_with(&format!("nothing is archived before {first}")),
        "{sentence}"
    );
}

#[test]
fn a_mistyped_device_makes_a_statement_incomplete() {
    let selection = select(released(), Some("no-such-device"));
    let statement = Statement::read(&selection, &UnreadArchives::default()).unwrap();
    assert_eq!(statement.count(Cause::UnknownDevice), 1);
    assert!(statement.failure().is_none());
}

#[test]
fn a_destroyed_key_is_a_failure_only_for_a_reader_who_named_its_device() {
    let object = released().query(Query::default()).unwrap().next();
    let object = object.unwrap().unwrap();
    let destroyed = Some(ErrorDetail::KeyDestroyed);

    for (device, detail, cause) in [
        (None, destroyed, Cause::KeyDestroyed),
        (Some(object.device.as_str()), destroyed, Cause::KeyUnusable),
        (None, None, Cause::KeyUnusable),
    ] {
        let refusal = Error::new(Reason::KeyDisabled, "refused").with_detail(detail);
        let mut statement = Statement::default();
        let selection = select(released(), device);
        statement
            .add_unopened(&selection, &object, refusal)
            .unwrap();

        assert_eq!(Vec::from_iter(statement.counts()), [(cause, 1)]);
        assert_eq!(statement.failure().is_some(), cause == Cause::KeyUnusable);
        assert_eq!(statement.rows().len(), 1);
    }
}
