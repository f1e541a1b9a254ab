//! A relay that records what connections transfer, and the comparison of that with the archive.

use std::collections::BTreeMap;
use std::io::{Read, Write};
use std::net::{Ipv4Addr, Shutdown, SocketAddr, TcpListener, TcpStream};
use std::path::Path;
use std::sync::{Arc, Mutex, Weak};
use std::{fs, thread};

use crate::network::capture::contains;
use crate::process::{files, wait};
use crate::stack::Stack;

/// The bytes of one connection.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct Transcript {
    pub from_client: Vec<u8>,
    pub from_server: Vec<u8>,
}

impl Transcript {
    /// The same as the other end calls it.
    #[must_use]
    pub fn reversed(self) -> Self {
        Self {
            from_client: self.from_server,
            from_server: self.from_client,
        }
    }
}

/// Passes connections on and records them.
pub struct Recorder {
    pub address: SocketAddr,
    transcripts: Arc<Mutex<Vec<Transcript>>>,
    /// Each direction that may still transfer something holds a reference.
    open: Weak<()>,
}

impl Recorder {
    /// Passes on to `target`; its threads end with the process.
    ///
    /// # Panics
    /// When loopback has no port left.
    pub fn start(target: SocketAddr) -> Self {
        let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).expect("a free port");
        let address = listener.local_addr().expect("it is bound");
        let transcripts = Arc::<Mutex<Vec<Transcript>>>::default();
        let record = Arc::clone(&transcripts);
        let listens = Arc::new(());
        let open = Arc::downgrade(&listens);
        thread::spawn(move || {
            for near in listener.incoming().flatten() {
                let Ok(far) = TcpStream::connect(target) else {
                    continue;
                };
                let number = {
                    let mut all = record.lock().expect("no thread panicked");
                    all.push(Transcript::default());
                    all.len() - 1
                };
                let ends = [(near.try_clone(), far.try_clone()), (Ok(far), Ok(near))];
                for (there, (from, to)) in [true, false].into_iter().zip(ends) {
                    let (Ok(from), Ok(to)) = (from, to) else {
                        continue;
                    };
                    let record = Arc::clone(&record);
                    let open = Arc::clone(&listens);
                    thread::spawn(move || {
                        copy(from, to, &record, number, there);
                        drop(open);
                    });
                }
            }
        });
        Self {
            address,
            transcripts,
            open,
        }
    }

    /// Waits until both ends have closed all connections.
    ///
    /// # Panics
    /// When one does not end.
    pub fn wait_for_ends(&self) {
        let have_ended = || (self.open.strong_count() == 1).then_some(());
        wait::until("all connections have ended", have_ended);
    }

    /// Everything recorded, once all connections have ended: a closed connection may have unread
    /// data.
    ///
    /// # Panics
    /// When one does not end.
    pub fn transcripts(&self) -> Vec<Transcript> {
        self.wait_for_ends();
        self.transcripts.lock().expect("no thread panicked").clone()
    }
}

fn copy(
    mut from: TcpStream,
    mut to: TcpStream,
    all: &Mutex<Vec<Transcript>>,
    number: usize,
    there: bool,
) {
    let mut buffer = vec![0; 64 * 1024];
    while let Ok(count @ 1..) = from.read(&mut buffer) {
        let bytes = &buffer[..count];
        let mut transcripts = all.lock().expect("no thread panicked");
        if there {
            transcripts[number].from_client.extend_from_slice(bytes)
        } else {
            transcripts[number].from_server.extend_from_slice(bytes)
        }
        drop(transcripts);
        if to.write_all(bytes).is_err() {
            return;
        }
    }
    // The other direction may have ended the connection already.
    to.shutdown(Shutdown::Write).unwrap_or_default();
}

/// Checks that the objects of each flow and direction, joined, equal the bytes of its connection;
/// `from_client` is towards the service. Returns the number of objects for each kind of message,
/// with the status of an answer.
///
/// # Panics
/// When they differ, or an object does not open.
pub fn assert_archived(stack: &Stack, transcripts: &[Transcript]) -> BTreeMap<String, usize> {
    // Ward refuses nothing here, so that an empty connection is the test's own probe.
    let transcripts = transcripts
        .iter()
        .filter(|it| **it != Transcript::default());
    let mut transcripts: Vec<Transcript> = transcripts.cloned().collect();
    let bytes = transcripts
        .iter()
        .map(|it| it.from_client.len() + it.from_server.len());
    let bytes: usize = bytes.sum();
    let objects = wait::within(wait::DEADLINE, || {
        let objects = stack.objects();
        let sizes = objects.iter().filter_map(|object| object["bytes"].as_u64());
        (sizes.sum::<u64>() == bytes as u64).then_some(objects)
    })
    .unwrap_or_else(|| stack.objects());
    let mut flows = BTreeMap::<String, Transcript>::new();
    let mut kinds = BTreeMap::new();
    for object in &objects {
        let text = |name: &str| object[name].as_str().unwrap_or_default().to_owned();
        let kind = format!("{} {}", text("message"), text("status"));
        *kinds.entry(kind.trim().to_owned()).or_default() += 1;
        let output = stack.ward(&["archive", "get", &text("object_id")]);
        assert!(
            output.status.success(),
            "{}",
            String::from_utf8_lossy(&output.stderr)
        );
        let flow = flows.entry(text("flow")).or_default();
        match text("direction").as_str() {
            "to-service" => flow.from_client.extend(output.stdout),
            _ => flow.from_server.extend(output.stdout),
        }
    }
    let mut archived: Vec<Transcript> = flows.into_values().collect();
    archived.sort();
    transcripts.sort();
    assert_eq!(
        archived.len(),
        transcripts.len(),
        "flows in the archive and on the wire"
    );
    for (archived, recorded) in archived.iter().zip(&transcripts) {
        let sizes = [archived, recorded].map(|it| (it.from_client.len(), it.from_server.len()));
        assert!(
            archived == recorded,
            "the archive differs from the connection: {sizes:?}"
        );
    }
    kinds
}

/// Checks that texts which connections transferred in clear are in no file below `dir`.
///
/// # Panics
/// When one is, or was not transferred.
pub fn assert_encrypted(dir: &Path, transcripts: &[Transcript], texts: &[&str]) {
    for text in texts {
        let contains_text = |transcript: &Transcript| {
            let both = [&transcript.from_client, &transcript.from_server];
            both.iter().any(|bytes| contains(bytes, text.as_bytes()))
        };
        assert!(
            transcripts.iter().any(contains_text),
            "no connection transferred {text}"
        );
    }
    for path in files::below(dir) {
        let bytes = fs::read(&path).expect("a file of ours");
        for text in texts {
            let found = contains(&bytes, text.as_bytes());
            assert!(!found, "{text} is in clear in {}", path.display());
        }
    }
}
