//! python-hl7 on both ends: every message answered in order, and the archive equal to the stream.

use std::collections::BTreeMap;
use std::fs;
use std::path::Path;

use crate::peers::hl7::{self, PythonServer};
use crate::peers::recorder::{Transcript, assert_archived};
use crate::process::programs::python_with;
use crate::stack::Plan;

pub struct Report {
    /// Messages sent, and answers received.
    pub messages: (usize, usize),
    /// Objects by kind of message.
    pub objects: BTreeMap<String, usize>,
    /// Bytes of each direction, equal on the wire and in the archive.
    pub bytes: (usize, usize),
}

/// Runs it; `None` when no Python has python-hl7.
///
/// # Panics
/// When anything differs.
pub fn run(ward: &Path, dir: &Path, messages: usize) -> Option<Report> {
    let python = python_with("hl7.client, hl7.mllp")?;
    let record = dir.join("record");
    fs::create_dir_all(&record).expect("a writable folder");
    let server = PythonServer::start(&python, &record);
    let mut plan = Plan::new(ward, dir.join("data"));
    let device = plan.route("mon-1", "hl7", server.address);
    let stack = plan.start();

    let answered = hl7::python_client(&python, device, messages, &record);
    assert!(answered, "python-hl7's client ended with an error");
    let read = |name: &str| fs::read(record.join(name)).expect("the peers recorded it");
    let sent = read("client-sent.bin");
    let received = read("client-received.bin");
    assert_eq!(
        sent,
        read("server-received.bin"),
        "what the device sent is what the server read"
    );
    assert_eq!(
        received,
        read("server-sent.bin"),
        "what the server sent is what the device read"
    );

    let transcript = Transcript {
        from_client: sent.clone(),
        from_server: received.clone(),
    };
    let objects = assert_archived(&stack, &[transcript]);
    assert!(
        stack.objects().iter().all(|it| it["complete"] == true),
        "every message is complete"
    );
    stack.stop();
    Some(Report {
        messages: (frames(&sent), frames(&received)),
        objects,
        bytes: (sent.len(), received.len()),
    })
}

/// How many messages a stream of MLLP holds.
fn frames(stream: &[u8]) -> usize {
    stream.windows(2).filter(|two| *two == hl7::END).count()
}
