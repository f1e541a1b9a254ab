//! The upload job in the folder of a real archive, with a store in memory that fails as a test sets
//! it.

mod beginning;
mod crashes;
mod damaged;
mod deleting;
mod folder;
mod moving;
mod reading;
mod real;
mod series;
mod uploading;
mod vanishing;

use std::collections::BTreeMap;
use std::fs::File;
use std::ops::Range;
use std::os::unix::fs::FileExt;
use std::sync::{Arc, Mutex};
use std::time::Duration;
use std::{fmt, io};

use common::reason::Reason;
use common::time::DAY_MS;

use super::UploadTarget;
use super::work::UploadWorker;
use crate::maintenance::retention::tests::{archived, expire_after_days, files, run_retention};
use crate::maintenance::upload_record::FileKind;
use crate::reader::{Archive, Filter, Part, Store, StoreSettings, StructureReport};
use crate::writer::tests::fixture::{TestArchive, block_on};
use crate::writer::{RetentionRules, StoreLocation, UploadSettings};

const URL: &str = "s3://ward/core-1";

/// How the store takes a file.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Answer {
    Done,
    /// It does nothing and returns an error.
    Refused,
    /// It does it, and the answer is lost.
    Lost,
    /// It hides the file and retains it.
    Hidden,
}

/// Decides how a file of this name is taken.
type Script = Box<dyn FnMut(&str) -> Answer + Send>;

/// Decides whether the store answers reads.
type Reads = Box<dyn FnMut() -> bool + Send>;

struct Memory {
    url: &'static str,
    files: Mutex<BTreeMap<String, Vec<u8>>>,
    /// What was written or removed, in order.
    changed: Mutex<Vec<String>>,
    script: Mutex<Script>,
    reads: Mutex<Reads>,
}

impl Memory {
    fn new() -> Arc<Self> {
        Self::at(URL)
    }

    fn at(url: &'static str) -> Arc<Self> {
        Arc::new(Self {
            url,
            files: Mutex::default(),
            changed: Mutex::default(),
            script: Mutex::new(Box::new(|_| Answer::Done)),
            reads: Mutex::new(Box::new(|| true)),
        })
    }

    /// Fails unless the store answers reads.
    fn check_available(&self) -> io::Result<()> {
        if (self.reads.lock().unwrap())() {
            return Ok(());
        }
        let error = common::error::Error::new(Reason::Unavailable, "as the test has it");
        Err(io::Error::other(error))
    }

    fn answers_reads(&self, reads: impl FnMut() -> bool + Send + 'static) {
        *self.reads.lock().unwrap() = Box::new(reads);
    }

    fn answers(&self, script: impl FnMut(&str) -> Answer + Send + 'static) {
        *self.script.lock().unwrap() = Box::new(script);
    }

    fn change(&self, name: &str, bytes: Option<Vec<u8>>) -> io::Result<()> {
        let answer = (self.script.lock().unwrap())(name);
        if answer != Answer::Refused {
            self.changed.lock().unwrap().push(name.to_owned());
            let mut files = self.files.lock().unwrap();
            match bytes {
                Some(bytes) => files.insert(name.to_owned(), bytes),
                None => files.remove(name),
            };
        }
        match answer {
            Answer::Done => Ok(()),
            Answer::Refused | Answer::Lost => Err(io::Error::other("as the test has it")),
            Answer::Hidden => Err(io::ErrorKind::ReadOnlyFilesystem.into()),
        }
    }

    /// Changes what is there behind the uploader's back.
    fn set(&self, name: &str, bytes: Option<Vec<u8>>) {
        let mut files = self.files.lock().unwrap();
        files.remove(name);
        files.extend(bytes.map(|bytes| (name.to_owned(), bytes)));
    }

    fn get(&self, name: &str) -> Option<Vec<u8>> {
        self.files.lock().unwrap().get(name).cloned()
    }

    fn segments(&self) -> usize {
        self.names(".seg").unwrap().len()
    }
}

impl Store for Memory {
    fn names(&self, suffix: &str) -> io::Result<Vec<String>> {
        self.check_available()?;
        let files = self.files.lock().unwrap();
        let names = files.keys().filter(|name| name.ends_with(suffix));
        Ok(names.cloned().collect())
    }

    fn read(&self, name: &str, range: Range<u64>) -> io::Result<Part> {
        self.check_available()?;
        let Some(file) = self.get(name) else {
            return Err(io::ErrorKind::NotFound.into());
        };
        let end = file.len().min(range.end as usize);
        let bytes = file.get(range.start as usize..end).unwrap_or_default();
        Ok(Part {
            bytes: bytes.to_vec(),
            file_bytes: file.len() as u64,
        })
    }
}

impl UploadTarget for Memory {
    fn create(&self, name: &str, bytes: Vec<u8>) -> io::Result<()> {
        if self.get(name).is_some() {
            return Err(io::ErrorKind::AlreadyExists.into());
        }
        self.change(name, Some(bytes))
    }

    fn put_file(&self, name: &str, file: &File, length: u64) -> io::Result<()> {
        let mut bytes = vec![0; length as usize];
        file.read_exact_at(&mut bytes, 0)?;
        self.change(name, Some(bytes))
    }

    fn remove(&self, name: &str) -> io::Result<()> {
        self.change(name, None)
    }

    fn replaces(&self) -> io::Result<bool> {
        Ok(false)
    }

    fn end(&self) {}
}

impl fmt::Display for Memory {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.url)
    }
}

impl fmt::Debug for Memory {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Memory")
    }
}

/// The upload job of an archive, with local copies for so many days.
fn worker(rig: &TestArchive, store: &Arc<Memory>, local_days: Option<u64>) -> UploadWorker {
    worker_with_clock(rig, store, local_days, true)
}

fn worker_with_clock(
    rig: &TestArchive,
    store: &Arc<Memory>,
    days: Option<u64>,
    right_clock: bool,
) -> UploadWorker {
    let settings = StoreSettings {
        url: store.url.to_owned(),
        ..StoreSettings::default()
    };
    let settings = UploadSettings {
        store: StoreLocation::S3(settings),
        local_retention: days.map(|days| Duration::from_millis(days * DAY_MS)),
    };
    let segments = rig.running().segments();
    UploadWorker::new(
        segments,
        settings,
        store.clone(),
        Box::new(move |_| right_clock),
    )
}

/// An upload job with a store of its own. Each call does all that is due.
pub(crate) fn uploader(rig: &TestArchive) -> impl FnMut() {
    let mut work = worker(rig, &Memory::new(), None);
    move || while work.run_at(sys::clock::wall_ms()).is_zero() {}
}

/// Passes over all segments, or up to what fails, so many days from now.
fn run_pass(work: &mut UploadWorker, days: u64) {
    (work.next_pass, work.next_removal) = (None, None);
    let now_ms = sys::clock::wall_ms() + days * DAY_MS;
    while work.run_at(now_ms).is_zero() {}
}

/// The devices of the objects that can be opened, oldest first.
fn devices(rig: &TestArchive, archive: &Archive) -> Vec<String> {
    let objects = archive.list(Filter::default()).unwrap();
    let objects = objects.map(|object| {
        let object = object.unwrap();
        let mut bytes = Vec::new();
        block_on(archive.get(object.object_id, &*rig.keys, &mut bytes)).unwrap();
        assert!(!bytes.is_empty());
        object.device
    });
    objects.collect()
}

/// The archive as a reader of the store alone finds it.
fn stored(store: &Arc<Memory>) -> Archive {
    Archive::in_store(store.clone()).unwrap()
}

/// The archive as it is read on the gateway's host.
fn both(rig: &TestArchive, store: &Arc<Memory>) -> Archive {
    rig.reader().with_store(store.clone())
}

fn verified_structure(archive: &Archive) -> StructureReport {
    let found = archive.verify_structure().unwrap();
    assert!(found.is_sound(), "{found:?}");
    found
}
