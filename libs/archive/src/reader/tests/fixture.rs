//! Archives that are made entry by entry, with real encryption, and so can have any fault.

use std::collections::HashMap;
use std::fs;
use std::path::{Path, PathBuf};
use std::sync::Mutex;

use common::error::{Error, Result};
use common::reason::Reason;
use envelope::blob::{self, Purpose};
use envelope::context::{EncryptionContext, reserved};
use envelope::id::{ArchiveId, DataKeyId, FlowId, KeyId, KeyVersion, ObjectId, SegmentId};
use envelope::object::{Prologue, Sealer};
use envelope::secret::SecretKey;
use envelope::segment::{
    Entry, EntryBuffer, FlowOpened, Fragment, Gap, GapCause, Item, LedgerChain, LedgerEntry,
    LedgerEvent, Range, RecordFields, RootHash, RunSealer, SegmentFormat, SegmentHeader, SideCar,
    SideCarAppender, SideCarKey, Trailer, checksum, index_name, ledger_header, segment_name,
    side_car_name,
};

use crate::reader::{Archive, DataKeySource, LEDGER, Ledger, ObjectInfo, Query, scan};

pub(super) const V2: SegmentFormat = SegmentFormat::V2(RootHash::Blake3);

/// The first segment of a series of images.
pub(super) const IMAGES: u64 = 0x0000_000f_0000_0001;

/// An archive's folder.
pub(super) struct Folder(tempfile::TempDir);

impl Folder {
    pub(super) fn new() -> Self {
        Self(tempfile::tempdir().unwrap())
    }

    pub(super) fn dir(&self) -> &Path {
        self.0.path()
    }

    pub(super) fn path(&self, name: &str) -> PathBuf {
        self.dir().join(name)
    }

    pub(super) fn archive(&self) -> Archive {
        Archive::open(self.dir()).unwrap()
    }

    /// Writes a segment and its side-car.
    pub(super) fn write(&self, sequence: u64, draft: &Draft) {
        let mut bytes = draft.header.encode_as(draft.format).to_vec();
        bytes.extend(draft.entries.concat());
        fs::write(self.path(&segment_name(sequence)), bytes).unwrap();

        let (_, side_car) = SideCarAppender::new(&SideCar {
            segment_id: draft.header.segment_id,
            keys: draft.keys.clone(),
        });
        fs::write(self.path(&side_car_name(sequence)), side_car).unwrap();
    }

    /// Also writes the index, and enters the segment in the ledger.
    pub(super) fn close(&self, sequence: u64, draft: &Draft) {
        self.write(sequence, draft);
        let found = scan(self.dir(), sequence, None).unwrap();
        fs::write(self.path(&index_name(sequence)), found.index.unwrap()).unwrap();

        let closed = LedgerEntry {
            event: LedgerEvent::Closed,
            sequence,
            segment_id: found.summary.segment_id,
            root: found.summary.root,
        };
        let id = ArchiveId::from_bytes([7; 16]);
        let mut chain = LedgerChain::begin(id);
        let mut ledger = ledger_header(id).to_vec();
        let earlier = Ledger::open(self.dir()).unwrap().into_iter().flatten();
        for entry in earlier.map(Result::unwrap).chain([closed]) {
            chain.push(&entry.encode());
            ledger.extend(entry.encode());
            ledger.extend(chain.head);
        }
        fs::write(self.path(LEDGER), ledger).unwrap();
    }

    pub(super) fn edit(&self, name: &str, change: impl FnOnce(&mut Vec<u8>)) {
        let mut bytes = fs::read(self.path(name)).unwrap();
        change(&mut bytes);
        fs::write(self.path(name), bytes).unwrap();
    }

    /// Removes the files of a closed segment.
    pub(super) fn remove(&self, sequence: u64) {
        for name in [segment_name, side_car_name, index_name] {
            fs::remove_file(self.path(&name(sequence))).unwrap();
        }
    }
}

/// A segment in memory.
pub(super) struct Draft {
    header: SegmentHeader,
    format: SegmentFormat,
    pub(super) entries: Vec<Vec<u8>>,
    pub(super) keys: Vec<SideCarKey>,
    /// The run of each device, and the fields of its next record.
    runs: HashMap<String, (RunSealer, RecordFields)>,
}

impl Draft {
    pub(super) fn new(format: SegmentFormat, created_ms: u64) -> Self {
        let segment_id = SegmentId::random();
        Self {
            header: SegmentHeader {
                segment_id,
                created_ms,
            },
            format,
            entries: Vec::new(),
            keys: Vec::new(),
            runs: HashMap::new(),
        }
    }

    /// The entries are a flow, a run, and a record for each time.
    pub(super) fn of_records(device: &str, times: &[u64]) -> Self {
        let mut draft = Self::new(V2, times[0]);
        for at_ms in times {
            draft.record(device, *at_ms);
        }
        draft
    }

    /// Adds a record with the [`payload`] of its time; before a device's first, its flow and run.
    pub(super) fn record(&mut self, device: &str, at_ms: u64) {
        if !self.runs.contains_key(device) {
            self.begin_run(device, at_ms);
        }

        let (run, fields) = self.runs.get_mut(device).unwrap();
        let plaintext = payload(at_ms);
        let mut buffer = EntryBuffer::new(self.format);
        fields.at_ms = at_ms;
        buffer.append_record(run, fields, &plaintext);
        fields.offset += plaintext.len() as u64;

        let mut sealed = buffer.sealed();
        while let Some(length) = Item::measure(self.format, sealed).unwrap() {
            self.entries.push(sealed[..length].to_vec());
            sealed = &sealed[length..];
        }
    }

    /// Adds an object in two fragments.
    pub(super) fn object(&mut self, device: &str, at_ms: u64, plaintext: &[u8]) {
        let (secret, data_key_id, mut context) = self.add_key(device);
        for (key, value) in [
            (reserved::FLOW, FlowId::random().to_string()),
            (reserved::OFFSET, "0".to_owned()),
            (reserved::TIME, common::time::rfc3339(at_ms).unwrap()),
        ] {
            context.insert_reserved(key, value).unwrap();
        }
        let object = ObjectId::random();
        let prologue = Prologue {
            object_id: object,
            data_key_id,
            context,
        };

        let mut sealer = Sealer::new(&secret, &prologue).unwrap();
        let header = sealer.header().to_vec();
        let mut chunks = Vec::new();
        sealer.update(plaintext, &mut chunks).unwrap();
        let trailer = Trailer {
            plaintext_bytes: sealer.finish(&mut chunks).unwrap(),
            ended_ms: at_ms,
            complete: true,
        };

        for (bytes, trailer) in [(&header, None), (&chunks, Some(trailer))] {
            let first = trailer.is_none();
            self.push(Entry::Fragment(Fragment {
                object,
                first,
                bytes,
                trailer,
            }));
        }
    }

    /// Adds a gap of 100 bytes.
    pub(super) fn gap(&mut self, device: &str, at_ms: u64, is_omission: bool) {
        let gap = Gap {
            cause: GapCause::NoDataKey,
            from_ms: at_ms,
            to_ms: at_ms,
            ranges: [Range { from: 0, to: 100 }, Range::EMPTY],
            flows: u32::from(is_omission),
            device: device.to_owned(),
        };
        self.push(Entry::Gap(FlowId::random(), gap));
    }

    fn push(&mut self, entry: Entry<'_>) {
        let mut bytes = Vec::new();
        Item::Entry(entry).append(self.format, &mut bytes);
        self.entries.push(bytes);
    }

    fn begin_run(&mut self, device: &str, at_ms: u64) {
        let flow = FlowId::random();
        let opened = FlowOpened {
            continued: false,
            at_ms,
            covered: [0; 2],
            open: [None; 2],
            device: device.to_owned(),
            protocol: "hl7".to_owned(),
            service: "emr".to_owned(),
        };
        self.push(Entry::FlowOpened(flow, opened));

        let (secret, id, context) = self.add_key(device);
        let run = RunSealer::new(&secret, id, context, self.runs.len() as u16).unwrap();
        let fields = RecordFields {
            flow,
            offset: 0,
            at_ms,
            complete: true,
        };
        self.runs.insert(device.to_owned(), (run, fields));
    }

    /// Returns a new data key with the context of a run.
    fn add_key(&mut self, device: &str) -> (SecretKey, DataKeyId, EncryptionContext) {
        let secret = SecretKey::generate();
        let data_key_id = DataKeyId::random();
        let mut context = EncryptionContext::new();
        for (key, value) in [
            (reserved::DATA_KEY, data_key_id.to_string().as_str()),
            (reserved::DEVICE, device),
            (reserved::PROTOCOL, "hl7"),
            (reserved::DIRECTION, "to-service"),
            (reserved::MESSAGE, "ORU^R01"),
        ] {
            context.insert_reserved(key, value).unwrap();
        }

        let wrapped = blob::seal(
            &master_key(),
            KeyId::from_bytes([7; 16]),
            KeyVersion(3),
            Purpose::WrappedDataKey,
            &context,
            secret.expose(),
        );
        self.keys.push(SideCarKey {
            data_key_id,
            wrapped: wrapped.unwrap(),
            context: context.clone(),
        });
        (secret, data_key_id, context)
    }
}

/// Opens the data keys of all drafts.
#[derive(Default)]
pub(super) struct Kms {
    /// A device whose keys are refused, and why.
    refuses: Option<(&'static str, Reason)>,
    /// The number of keys in each request.
    requests: Mutex<Vec<usize>>,
}

impl Kms {
    pub(super) fn refusing(device: &'static str, reason: Reason) -> Self {
        Self {
            refuses: Some((device, reason)),
            ..Self::default()
        }
    }

    pub(super) fn take_requests(&self) -> Vec<usize> {
        std::mem::take(&mut *self.requests.lock().unwrap())
    }

    fn open(&self, wrapped: &[u8], context: &EncryptionContext) -> Result<SecretKey> {
        if let Some((device, reason)) = self.refuses
            && context.get(reserved::DEVICE) == Some(device)
        {
            return Err(Error::new(reason, "refused"));
        }
        let secret = blob::open(&master_key(), Purpose::WrappedDataKey, context, wrapped)?;
        Ok(SecretKey::from_slice(secret.expose())?)
    }
}

impl DataKeySource for Kms {
    async fn unwrap_data_key(
        &self,
        wrapped: &[u8],
        context: &EncryptionContext,
    ) -> Result<SecretKey> {
        self.requests.lock().unwrap().push(1);
        self.open(wrapped, context)
    }

    async fn unwrap_data_keys(&self, keys: &[SideCarKey]) -> Result<Vec<Result<SecretKey>>> {
        self.requests.lock().unwrap().push(keys.len());
        let secrets = keys.iter().map(|key| self.open(&key.wrapped, &key.context));
        Ok(secrets.collect())
    }
}

fn master_key() -> SecretKey {
    SecretKey::from_slice(&[9; 32]).unwrap()
}

pub(super) fn payload(at_ms: u64) -> Vec<u8> {
    format!("message of {at_ms}").into_bytes()
}

pub(super) fn objects(archive: &Archive) -> Vec<ObjectInfo> {
    let listed = archive.query(Query::default()).unwrap();
    listed.map(Result::unwrap).collect()
}

/// The times of the selected objects, and the number of errors among them.
pub(super) fn times(archive: &Archive, query: Query) -> (Vec<u64>, usize) {
    let listed: Vec<_> = archive.query(query).unwrap().collect();
    let errors = listed.iter().filter(|it| it.is_err()).count();
    let times = listed.iter().flatten().map(ObjectInfo::time_ms).collect();
    (times, errors)
}

pub(super) async fn get(archive: &Archive, id: ObjectId) -> Result<Vec<u8>> {
    let mut bytes = Vec::new();
    archive.get(id, &Kms::default(), &mut bytes).await?;
    Ok(bytes)
}

/// Asserts that nothing is damaged, and returns how many objects have opened.
pub(super) async fn verified(archive: &Archive) -> u64 {
    let kms = Kms::default();
    let (structure, report) = archive.verify_all(&kms, |_, _| false).await.unwrap();
    assert!(structure.is_sound(), "{structure:?}");
    assert!(report.is_sound(), "{report:?}");
    assert_eq!(structure.objects, report.opened);
    report.opened
}

/// Makes the checksum at the end of `bytes` fit the rest.
pub(super) fn fix_checksum(bytes: &mut [u8]) {
    let (covered, sum) = bytes.split_last_chunk_mut().unwrap();
    *sum = checksum(covered).to_be_bytes();
}
