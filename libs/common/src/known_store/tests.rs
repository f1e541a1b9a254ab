//! A store whose data is one file that only grows.

use super::*;

fn store(home: &Path) -> KnownStore {
    KnownStore {
        kind: StoreKind::Archive,
        home: home.to_owned(),
        dir: home.join("disk"),
        survey: |dir, _| {
            let bytes = fs::metadata(dir.join("data"))?.len();
            Ok(Found {
                has_data: true,
                ids: Vec::new(),
                counts: [("bytes".to_owned(), bytes)].into(),
            })
        },
        has_traces: false,
    }
}

fn fill(store: &KnownStore, data: &str) {
    fs::create_dir_all(&store.dir).unwrap();
    fs::write(store.dir.join("data"), data).unwrap();
}

#[test]
fn only_the_first_store_is_created_and_it_may_move() {
    let home = tempfile::tempdir().unwrap();
    let mut store = store(home.path());
    store.update().unwrap();

    let moved = home.path().join("moved");
    fs::rename(&store.dir, &moved).unwrap();
    assert_eq!(store.update(), Err(StoreFault::Missing));
    assert!(!store.dir.exists());

    fill(&store, "foreign");
    assert_eq!(store.update(), Err(StoreFault::Other));

    store.dir = moved.clone();
    assert_eq!(store.update().unwrap().dir, moved);
}

#[test]
fn once_an_older_copy_is_accepted_its_original_is_another_store() {
    let home = tempfile::tempdir().unwrap();
    let store = store(home.path());
    fill(&store, "12");
    let original = store.update().unwrap().known.id.unwrap();

    fill(&store, "1");
    assert_eq!(store.update(), Err(StoreFault::Older("bytes".into())));
    store.accept().unwrap();
    assert!(store.update().unwrap().is_accepted);

    fill(&store, "12");
    fs::write(store.dir.join("archive.id"), original).unwrap();
    assert_eq!(store.update(), Err(StoreFault::Other));
}

#[test]
fn an_upgraded_process_waits_for_a_store_with_data() {
    let home = tempfile::tempdir().unwrap();
    let mut store = store(home.path());
    store.has_traces = true;
    assert_eq!(store.update(), Err(StoreFault::Missing));

    fill(&store, "released");
    assert!(store.update().unwrap().known.id.is_some());
}

#[test]
fn a_damaged_record_is_no_first_start() {
    let home = tempfile::tempdir().unwrap();
    let store = store(home.path());
    fs::write(home.path().join("known-archive.toml"), "").unwrap();
    assert!(matches!(store.update(), Err(StoreFault::Unreadable(_))));

    store.accept().unwrap();
    store.update().unwrap();
}
