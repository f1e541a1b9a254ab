//! Both ways between this implementation and the one in Python,
//! `libs/envelope/python/ward_formats.py`: what one seals, the other opens, and what was changed
//! neither does.

use std::io::Write;
use std::path::{Path, PathBuf};
use std::process::{Command, Output, Stdio};

use envelope::blob::{self, Purpose};
use envelope::context::{EncryptionContext, reserved};
use envelope::id::{FlowId, KeyId, KeyVersion, SegmentId};
use envelope::object::{self, Prologue, Sealer};
use envelope::secret::SecretKey;
use envelope::segment::{
    self, CommitMark, Entry, EntryBuffer, RECORD_BYTES_MAX, RecordFields, RootHash, RunSealer,
    SegmentFormat, SegmentHeader, Series, SideCar, SideCarAppender, SideCarKey,
};
use envelope::stream::StreamHeader;
use serde_json::{Value, json};

use crate::{Sealed, plaintext, prologue, seal_object};

/// Around every edge of a chunk, and of a mebibyte.
const SIZES: [usize; 8] = [
    0, 1, 16_383, 16_384, 16_385, 1_048_575, 1_048_576, 1_048_577,
];

#[test]
#[ignore = "ci: needs another program"]
fn python_opens_the_objects_sealed_here() {
    let Some(python) = Python::find() else { return };
    for size in SIZES {
        let Sealed {
            data_key,
            mut bytes,
            ..
        } = seal_object(None, &plaintext(size));
        let keys = python.data_keys(&data_key, &bytes);
        let opened = python.run(&["open-object", &keys], &bytes);
        assert!(opened.status.success(), "{size}: {opened:?}");
        assert!(opened.stdout == plaintext(size), "{size} bytes");

        *bytes.last_mut().unwrap() ^= 1;
        python.refuses(&["open-object", &keys], &bytes);
    }
}

#[test]
#[ignore = "ci: needs another program"]
fn objects_sealed_by_python_open_here() {
    let Some(python) = Python::find() else { return };
    for size in SIZES {
        let data_key = SecretKey::generate();
        let written = prologue().encode();
        let keys = python.data_keys(&data_key, &written);
        let prologue = hex::encode(&written);
        let sealed = python.run(&["seal-object", &keys, &prologue], &plaintext(size));
        assert!(sealed.status.success(), "{size}: {sealed:?}");
        let (_, opened) = object::open(&data_key, &sealed.stdout).unwrap();
        assert!(opened.expose() == plaintext(size), "{size} bytes");

        let mut changed = sealed.stdout;
        *changed.last_mut().unwrap() ^= 1;
        assert!(object::open(&data_key, &changed).is_err(), "{size} bytes");
    }
}

#[test]
#[ignore = "ci: needs another program"]
fn python_opens_the_streams_sealed_here_under_their_context_only() {
    let Some(python) = Python::find() else { return };
    for size in SIZES {
        let (key, keys) = python.key_version();
        let stream = seal_stream(&key, &plaintext(size));
        let opened = python.run(&["open-stream", &keys, "purpose=test"], &stream);
        assert!(opened.status.success(), "{size}: {opened:?}");
        assert!(opened.stdout == plaintext(size), "{size} bytes");

        for other in ["purpose=other", "ward=3"] {
            python.refuses(&["open-stream", &keys, other], &stream);
        }
        python.refuses(
            &["open-stream", &keys, "purpose=test"],
            &stream[..stream.len() - 1],
        );
    }
}

#[test]
#[ignore = "ci: needs another program"]
fn streams_sealed_by_python_open_here() {
    let Some(python) = Python::find() else { return };
    for size in SIZES {
        let (key, keys) = python.key_version();
        let sealed = python.run(&["seal-stream", &keys, "purpose=test"], &plaintext(size));
        assert!(sealed.status.success(), "{size}: {sealed:?}");
        let (header, used) = StreamHeader::parse(&sealed.stdout).unwrap().unwrap();
        let sealed = &sealed.stdout[used..];
        let (prologue, _) = Prologue::parse(sealed).unwrap().unwrap();
        assert_eq!(prologue.context.get("purpose"), Some("test"));

        let wrapped = &header.wrapped;
        let data_key = blob::open(
            &key.secret,
            Purpose::WrappedDataKey,
            &prologue.context,
            wrapped,
        );
        let data_key = SecretKey::from_slice(data_key.unwrap().expose()).unwrap();
        let (_, opened) = object::open(&data_key, sealed).unwrap();
        assert!(opened.expose() == plaintext(size), "{size} bytes");
    }
}

#[test]
#[ignore = "ci: needs another program"]
fn python_opens_the_records_sealed_here() {
    let Some(python) = Python::find() else { return };
    let data_key = SecretKey::generate();
    let prologue = prologue();
    let messages = [0, 1, 220, RECORD_BYTES_MAX].map(plaintext);
    let folder = python.folder.path();
    write_segment(
        folder,
        &seal_run(&data_key, &prologue, &messages),
        &prologue,
    );

    let keys = python.data_keys(&data_key, &prologue.encode());
    let path = folder.to_str().unwrap();
    let output = python.run(&["open-archive", &keys, path, path], &[]);
    assert!(output.status.success(), "{output:?}");

    let listing = String::from_utf8(output.stdout).unwrap();
    let opened = listing.lines().map(|line| {
        let line: Value = serde_json::from_str(line).unwrap();
        std::fs::read(folder.join(line["object_id"].as_str().unwrap())).unwrap()
    });
    assert!(opened.eq(messages), "{listing}");
}

const FORMAT: SegmentFormat = SegmentFormat::V2(RootHash::Blake3);

/// Returns the entries of a run under the data key that `prologue` names, with marks between them.
fn seal_run(data_key: &SecretKey, prologue: &Prologue, messages: &[Vec<u8>]) -> Vec<u8> {
    let mut context = prologue.context.clone();
    context
        .insert_reserved(reserved::DIRECTION, "to-service")
        .unwrap();
    context.insert_reserved(reserved::PROTOCOL, "hl7").unwrap();
    let mut run = RunSealer::new(data_key, prologue.data_key_id, context, 258).unwrap();
    let mut buffer = EntryBuffer::new(FORMAT);
    for message in messages {
        let fields = RecordFields {
            flow: FlowId::random(),
            offset: 0,
            at_ms: 7,
            complete: true,
        };
        buffer.append_record(&mut run, &fields, message);
        buffer.append(&Entry::Mark(CommitMark { at_ms: 7 }));
    }
    buffer.sealed().to_vec()
}

/// Writes the first segment of a series, and a side-car for the data key that `prologue` names.
fn write_segment(folder: &Path, entries: &[u8], prologue: &Prologue) {
    let sequence = Series::new(Some(7), false).first();
    let segment_id = SegmentId::random();
    let header = SegmentHeader {
        segment_id,
        created_ms: 7,
    };
    let file = [&header.encode_as(FORMAT), entries].concat();
    std::fs::write(folder.join(segment::segment_name(sequence)), file).unwrap();

    let keys = vec![SideCarKey {
        data_key_id: prologue.data_key_id,
        wrapped: Vec::new(),
        context: prologue.context.clone(),
    }];
    let (_, file) = SideCarAppender::new(&SideCar { segment_id, keys });
    std::fs::write(folder.join(segment::side_car_name(sequence)), file).unwrap();
}

const KEY_VERSION: KeyVersion = KeyVersion(3);

struct KeyOfStreams {
    secret: SecretKey,
    id: KeyId,
}

fn seal_stream(key: &KeyOfStreams, plaintext: &[u8]) -> Vec<u8> {
    let data_key = SecretKey::generate();
    let mut prologue = prologue();
    let mut context = EncryptionContext::new();
    let id = prologue.data_key_id.to_string();
    context.insert_reserved(reserved::DATA_KEY, id).unwrap();
    context.insert_reserved(reserved::KIND, "stream").unwrap();
    context.insert("purpose", "test").unwrap();
    prologue.context = context.clone();
    let secret = &key.secret;
    let id = key.id;
    let version = KEY_VERSION;
    let purpose = Purpose::WrappedDataKey;
    let wrapped = blob::seal(secret, id, version, purpose, &context, data_key.expose());
    let wrapped = wrapped.unwrap();
    let mut out = StreamHeader { wrapped }.write().unwrap();
    let mut sealer = Sealer::new(&data_key, &prologue).unwrap();
    out.extend_from_slice(sealer.header());
    sealer.update(plaintext, &mut out).unwrap();
    sealer.finish(&mut out).unwrap();
    out
}

/// Runs the second implementation; its keys are files in a folder of its own.
struct Python {
    folder: tempfile::TempDir,
}

impl Python {
    /// None, and a line that says so, where it cannot run; a failure where the result counts.
    fn find() -> Option<Self> {
        let probe = ["-c", "import cryptography.hazmat.primitives.ciphers.aead"];
        let found = Command::new("python3").args(probe).output();
        if found.is_ok_and(|output| output.status.success()) {
            let folder = tempfile::tempdir().unwrap();
            return Some(Self { folder });
        }
        testkit::skip("the formats in Python (install python3 and its package cryptography)");
        None
    }

    /// A file with the data key of an object, of which at least the prologue is given.
    fn data_keys(&self, key: &SecretKey, object: &[u8]) -> String {
        let (prologue, _) = Prologue::parse(object).unwrap().unwrap();
        let id = prologue.data_key_id.to_string();
        self.keys(&json!({ "data_keys": { id: hex::encode(key.expose()) } }))
    }

    fn key_version(&self) -> (KeyOfStreams, String) {
        let key = KeyOfStreams {
            secret: SecretKey::generate(),
            id: KeyId::random(),
        };
        let keys = self.keys(&json!({
            "key_id": key.id.to_string(),
            "key_version": KEY_VERSION.0,
            "key_version_secret": hex::encode(key.secret.expose()),
        }));
        (key, keys)
    }

    fn keys(&self, keys: &Value) -> String {
        let path = self.folder.path().join("keys.json");
        std::fs::write(&path, keys.to_string()).unwrap();
        path.to_str().unwrap().to_owned()
    }

    fn refuses(&self, arguments: &[&str], input: &[u8]) {
        let refused = self.run(arguments, input);
        assert_eq!(refused.status.code(), Some(1), "{refused:?}");
        assert_eq!(refused.stderr, b"OPEN_FAILED\n", "{refused:?}");
        assert!(refused.stdout.is_empty(), "nothing unproven is written");
    }

    fn run(&self, arguments: &[&str], input: &[u8]) -> Output {
        let script: PathBuf = [env!("CARGO_MANIFEST_DIR"), "python", "ward_formats.py"]
            .iter()
            .collect();
        let mut child = Command::new("python3")
            .arg(script)
            .args(arguments)
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .stderr(Stdio::piped())
            .spawn()
            .unwrap();
        // It reads everything before it writes anything, so the two cannot wait for each other.
        child.stdin.take().unwrap().write_all(input).unwrap();
        child.wait_with_output().unwrap()
    }
}
