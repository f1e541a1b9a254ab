//! DCMTK on both ends: files go to a server, and come back from another one that connects to the
//! device. The files that arrive must equal those without Ward, and the archive must equal the
//! stream.

use std::collections::BTreeMap;
use std::fs;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};

use crate::peers::dicom::{Server, TestFile, test_files};
use crate::peers::recorder::{Recorder, Transcript, assert_archived};
use crate::process::files;
use crate::process::ports::free_addresses;
use crate::stack::Plan;

#[derive(Debug, Default)]
pub struct Report {
    pub files: usize,
    /// Files that `storescu` sent to `storescp`, each arriving as it does without Ward.
    pub stored: usize,
    /// Among them those whose data set is, byte for byte, the end of the file that was sent.
    pub as_sent: usize,
    /// Files that `movescu` retrieved, each equal to the one without Ward.
    pub retrieved: usize,
    /// Connections of devices, and of servers.
    pub flows: (usize, usize),
    /// Objects by kind of message.
    pub objects: BTreeMap<String, usize>,
    /// Bytes that are the same in the archive and on the wire, to the service and to the device.
    pub bytes: (usize, usize),
}

/// Where everything is: through Ward or not.
struct Endpoints {
    /// Where a device finds `storescp`.
    store: SocketAddr,
    /// Where a device finds `dcmqrscp`.
    query: SocketAddr,
    /// Where `dcmqrscp` finds the device.
    device: SocketAddr,
    dir: PathBuf,
}

/// The addresses the peers themselves listen on.
#[derive(Clone, Copy)]
struct Peers {
    store: SocketAddr,
    query: SocketAddr,
    device: SocketAddr,
}

/// The outcome for a file: what the server stored, and what the device retrieved.
type Outcome = (Option<Vec<u8>>, Option<Vec<u8>>);

/// Runs it with at most so many files; `None` when a tool is missing.
///
/// # Panics
/// When anything differs.
pub fn run(ward: &Path, dir: &Path, files_max: usize) -> Option<Report> {
    let files = test_files()?;
    let step = files.len().div_ceil(files_max).max(1);
    let files: Vec<TestFile> = files.into_iter().step_by(step).collect();
    let [store, query, device] = free_addresses();
    let peers = Peers {
        store,
        query,
        device,
    };
    let direct = Endpoints {
        store,
        query,
        device,
        dir: dir.join("direct"),
    };
    let directly: Vec<Outcome> = files
        .iter()
        .map(|file| send(file, &direct, peers))
        .collect();

    let mut plan = Plan::new(ward, dir.join("data")).nodes(1);
    let to_store = Recorder::start(plan.route("ct-1", "dicom", store));
    let to_query = Recorder::start(plan.route("ct-1", "dicom", query));
    let to_device = Recorder::start(plan.reverse_route("ct-1", "dicom", device));
    let stack = plan.start();
    let through = Endpoints {
        store: to_store.address,
        query: to_query.address,
        device: to_device.address,
        dir: dir.join("through"),
    };
    let mut report = Report {
        files: files.len(),
        ..Report::default()
    };
    for (file, directly) in files.iter().zip(directly) {
        let outcome = send(file, &through, peers);
        assert!(
            outcome == directly,
            "{} differs through Ward",
            file.path.display()
        );
        count(&mut report, file, &outcome);
    }
    // Bytes towards the service, and towards the device.
    let forward = [to_store.transcripts(), to_query.transcripts()].concat();
    let reverse = to_device.transcripts();
    report.flows = (forward.len(), reverse.len());
    let turned = reverse.into_iter().map(Transcript::reversed);
    let transcripts: Vec<Transcript> = forward.into_iter().chain(turned).collect();
    report.objects = assert_archived(&stack, &transcripts);
    let size = |part: fn(&Transcript) -> &Vec<u8>| {
        transcripts
            .iter()
            .map(|transcripts| part(transcripts).len())
            .sum()
    };
    report.bytes = (
        size(|transcripts| &transcripts.from_client),
        size(|transcripts| &transcripts.from_server),
    );
    stack.stop();
    Some(report)
}

fn count(report: &mut Report, file: &TestFile, (stored, retrieved): &Outcome) {
    if let Some(stored) = stored {
        report.stored += 1;
        let original = fs::read(&file.path).expect("pydicom's own file");
        report.as_sent += usize::from(original.ends_with(data_set(stored)));
    }
    report.retrieved += usize::from(retrieved.is_some());
}

/// Stores a file at one server; stores it at the other and retrieves it.
fn send(file: &TestFile, endpoints: &Endpoints, peers: Peers) -> Outcome {
    if endpoints.dir.exists() {
        fs::remove_dir_all(&endpoints.dir).expect("a folder of ours");
    }
    let stored_files = endpoints.dir.join("kept");
    let back = endpoints.dir.join("back");
    fs::create_dir_all(&back).expect("a writable folder");
    let server = Server::storescp(peers.store, &stored_files);
    let stored = file
        .store(endpoints.store)
        .then(|| only_file(&stored_files))
        .flatten();
    drop(server);
    let server = Server::dcmqrscp(
        peers.query,
        &endpoints.dir.join("pacs"),
        endpoints.device,
        file,
    );
    let there = file.store(endpoints.query) && !file.study.is_empty();
    let came = there && file.retrieve(endpoints.query, peers.device.port(), &back);
    drop(server);
    (stored, came.then(|| only_file(&back)).flatten())
}

fn only_file(dir: &Path) -> Option<Vec<u8>> {
    match &files::below(dir)[..] {
        [] => None,
        [file] => Some(fs::read(file).expect("a file of ours")),
        _ => panic!("more than one file in {}", dir.display()),
    }
}

/// The data set of a file that DCMTK wrote: what follows the preamble and the meta information.
fn data_set(file: &[u8]) -> &[u8] {
    let length = file.get(140..144).and_then(|bytes| bytes.try_into().ok());
    let meta = length.map_or(0, |length| u32::from_le_bytes(length) as usize);
    file.get(144 + meta..).unwrap_or_default()
}
