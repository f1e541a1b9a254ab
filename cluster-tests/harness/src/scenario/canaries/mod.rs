//! Canaries in every input that takes a secret or a patient's data, with everything logged: none
//! may appear in a log, an answer, an audit record, a metric or on a disk.
//!
//! What an output may contain: payloads, plaintexts, data keys, tokens, seal and private keys are
//! only in the file that is made for them. Encryption contexts and the inventory are not secret and
//! are stored on disks, but may name a patient or a ward: they are in no log, audit record, metric
//! or error. Names of keys are identifiers: audit records, lists and answers have them; logs and
//! metrics do not.

mod inputs;
mod invalid_inputs;
pub mod log_copier;
mod outputs;
pub mod search;

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::path::Path;

use kms_client::Client;
use net::identity::{Endpoint, IdentityDir};

use self::log_copier::LogCopier;
use self::search::{Canaries, Kind};
use crate::peers::hl7::AckServer;
use crate::peers::raw_http::Answer;
use crate::process::ports::free_address;
use crate::process::tool::{reason, refusal};
use crate::process::wait;
use crate::stack::{Plan, Stack};

/// A canary where none may be.
#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Leak {
    /// The log, verb, answer or file.
    pub source: String,
    pub what: String,
    /// As what it was written.
    pub form: &'static str,
    pub count: usize,
}

#[derive(Debug, Default)]
pub struct Report {
    /// Canaries, and the forms they were searched in.
    pub planted: (usize, usize),
    /// Kinds of outputs, with their number and bytes.
    pub searched: Vec<(&'static str, usize, usize)>,
    pub leaks: Vec<Leak>,
    pub controls: Controls,
}

#[derive(Debug, Default)]
pub struct Controls {
    pub logs: usize,
    /// Beginnings and ends of them without a line of level TRACE; at the beginning, of a library.
    pub without_trace: Vec<String>,
    /// How often a log reports dropped lines.
    pub dropped_lines: usize,
    /// Whether a key's name is in the audit log: in the files, in `ward audit tail`, in the export.
    pub audited: (bool, bool, bool),
    /// Whether `ward key list` shows it.
    pub listed: bool,
    /// Calls that the client library would not make, and those with an HTTP status.
    pub malformed_calls: (usize, usize),
    /// Listeners that received plain text.
    pub listeners: usize,
    /// Connections with plain text.
    pub plain: usize,
    /// Those of them without an answer, be it of HTTP or an alert of TLS.
    pub unanswered: Vec<String>,
    /// Payload canaries, and those that the servers behind the core received.
    pub received: (usize, usize),
    /// Payload canaries that `ward archive get` returned.
    pub archived: usize,
    /// Whether what was encrypted was decrypted by the client and by the tool.
    pub decrypted: (bool, bool),
    /// Whether `ward device show` shows the inventory.
    pub inventory: bool,
    /// By name, files made to hold a secret, and those in which the search found it.
    pub secret_files: BTreeMap<&'static str, (usize, usize)>,
}

/// The content of one output.
struct Output {
    kind: &'static str,
    source: String,
    bytes: Vec<u8>,
}

/// How the tool has to end.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum ExpectedExit {
    Success,
    /// With this `error[REASON]`.
    Refused(&'static str),
    UsageError,
}

/// What is at hand while canaries are planted.
struct Setup {
    stack: Stack,
    canaries: Canaries,
    outputs: Vec<Output>,
    controls: Controls,
    endpoints: Vec<Endpoint>,
    device_listeners: DeviceListeners,
}

struct DeviceListeners {
    hl7: SocketAddr,
    dicom: SocketAddr,
    tcp: SocketAddr,
    /// Behind this one there is no server.
    without_server: SocketAddr,
}

impl Setup {
    fn add_output(&mut self, kind: &'static str, source: impl Into<String>, bytes: Vec<u8>) {
        self.outputs.push(Output {
            kind,
            source: source.into(),
            bytes,
        });
    }

    /// Runs the tool; its standard error must contain no canary. Returns its standard output.
    fn ward(&mut self, end: ExpectedExit, args: &[&str], input: &[u8]) -> Vec<u8> {
        // On a machine that does much else, nodes may lose sight of each other for a moment.
        let mut passed = Vec::new();
        let output = wait::until("the tool is answered", || {
            let output = self.stack.ward_with_input(args, input);
            let reason = reason(&output).filter(|reason| reason.may_pass());
            match (reason, end) {
                (None, _) | (_, ExpectedExit::Refused(_)) => Some(output),
                (Some(_), ExpectedExit::Success | ExpectedExit::UsageError) => {
                    passed.extend(output.stderr);
                    None
                }
            }
        });
        let reason = refusal(&output);
        let ended = match (output.status.code(), reason.as_deref()) {
            (Some(0), _) => end == ExpectedExit::Success,
            (Some(1), Some(it)) => matches!(end, ExpectedExit::Refused(known) if known == it),
            (Some(2), _) => end == ExpectedExit::UsageError,
            _ => false,
        };
        let errors = String::from_utf8_lossy(&output.stderr);
        assert!(
            ended,
            "not {end:?}: ward {args:?}: {}, {errors}",
            output.status
        );
        let source = format!(
            "ward {}, standard error",
            args[..args.len().min(2)].join(" ")
        );
        self.add_output("verbs", source, [passed, output.stderr].concat());
        output.stdout
    }

    /// Runs the tool; none of its output may contain a canary.
    fn ward_all(&mut self, end: ExpectedExit, args: &[&str], input: &[u8]) -> Vec<u8> {
        let stdout = self.ward(end, args, input);
        let source = format!(
            "ward {}, standard output",
            args[..args.len().min(2)].join(" ")
        );
        self.add_output("verbs", source, stdout.clone());
        stdout
    }

    /// Keeps the answer to a call that the client library would not make.
    fn add_answer(&mut self, source: String, answer: Answer) {
        self.controls.malformed_calls.0 += 1;
        self.controls.malformed_calls.1 += usize::from(answer.status.is_some());
        self.add_output("answers", source, answer.text);
    }

    /// Adds the texts of an error of the client library.
    fn add_error<T>(&mut self, what: &str, answer: Result<T, common::error::Error>) {
        let Err(error) = answer else {
            panic!("{what} was not refused");
        };
        let mut text = format!("{error}\n{error:?}\n");
        let mut source = std::error::Error::source(&error);
        while let Some(cause) = source {
            text.push_str(&format!("{cause}\n{cause:?}\n"));
            source = cause.source();
        }
        self.add_output("answers", format!("the error of {what}"), text.into_bytes());
    }
}

/// Runs it.
///
/// # Panics
/// When the stack does not start, or a verb fails unexpectedly.
pub fn run(ward: &Path, dir: &Path) -> Report {
    let server = AckServer::start();
    let images = inputs::Sink::start();
    let sink = inputs::Sink::start();
    let mut plan = Plan::new(ward, dir.join("data")).log("trace");
    let doors = DeviceListeners {
        hl7: plan.route("mon-1", "hl7", server.address),
        dicom: plan.route("ct-1", "dicom", images.address),
        tcp: plan.route("pump-1", "tcp", sink.address),
        without_server: plan.route("pump-2", "tcp", free_address()),
    };
    let follower = LogCopier::start(&dir.join("data").join("log"), &dir.join("logs"));
    let stack = plan.start();
    let operator = IdentityDir::new(stack.dir().join("operator"));
    let mut field = Setup {
        stack,
        canaries: Canaries::default(),
        outputs: Vec::new(),
        controls: Controls::default(),
        endpoints: operator.load_endpoints().expect("written by ward up"),
        device_listeners: doors,
    };
    // Every call that names a key names this one; the controls search for it where it may be.
    let key = field.canaries.text("key", Kind::Key);
    let runtime = tokio::runtime::Runtime::new().expect("a runtime");
    let client = Client::open(field.stack.dir()).expect("the operator's identity");
    runtime
        .block_on(client.create_key(&key))
        .expect("a new key");

    runtime.block_on(inputs::keys(&mut field, &client, &key));
    inputs::verbs(&mut field, &key);
    runtime.block_on(inputs::tokens(&mut field, &client));
    let payloads = inputs::flows(&mut field);
    inputs::archive(&mut field, &payloads);
    runtime.block_on(invalid_inputs::calls(&mut field, &operator, &key));
    invalid_inputs::sockets(&mut field);
    invalid_inputs::frames(&mut field);
    invalid_inputs::arguments(&mut field, &key);

    let received = [server.received(), images.received(), sink.received()].concat();
    field.controls.received = (payloads.len(), inputs::count(&payloads, &received));
    outputs::running(&mut field, &key);
    outputs::stopped(field, follower, &key)
}
