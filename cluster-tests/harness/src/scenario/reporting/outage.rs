//! The collector does not answer while a device sends a message for each day and both gateways are
//! killed after each. One logged record is damaged meanwhile, and afterwards the edge's event log
//! is restored from an old copy.

use std::fs;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};

use collector_api::event::EventKind;
use collector_api::v1;
use collector_api::v1::record::Event;
use prost::Message;
use rustix::process::Signal;

use super::observed::Observed;
use crate::peers::hl7::{self, AckServer};
use crate::process::service::signal;
use crate::process::{files, wait};
use crate::stack::{Plan, Stack};

/// What the collector has afterwards.
#[derive(Debug)]
pub struct Report {
    /// Flows, bytes sent and bytes received, as the device has counted them.
    pub sent: [u64; 3],
    /// The same by the collector.
    pub counted: [u64; 3],
    /// The edge, when its backlog had arrived.
    pub edge: v1::Reporter,
    /// The number of the record that was damaged.
    pub damaged: u64,
    /// The events about gaps and losses.
    pub gaps: Vec<v1::Event>,
    /// The events that say that a log was restored.
    pub restores: Vec<v1::Event>,
    /// How many starts after a crash were reported, of both gateways.
    pub crashes: usize,
}

/// Runs it for so many days, at least two.
///
/// # Panics
/// When the backlog does not arrive.
pub fn run(ward: &Path, dir: &Path, days: usize) -> Report {
    let lab = AckServer::start();
    let mut plan = Plan::new(ward, dir.join("data")).nodes(1);
    plan.archive = false;
    let route = plan.route("mon-1", "hl7", lab.address);
    let stack = plan.start();
    let observed = Observed::of(&stack);
    observed.reporter("edge");
    let mut device = Device {
        stack: &stack,
        route,
        sent: [0; 3],
    };
    signal(stack.pid("collector"), Signal::STOP);
    let mut copy = Vec::new();
    let mut damaged = 0;
    for day in 0..days {
        device.send(&format!("DAY-{day}"));
        wait::until("its counters are logged", || {
            (logged_traffic(&stack) == device.sent).then_some(())
        });
        restart(&stack, "core", || {});
        restart(&stack, "edge", || match day {
            0 => copy = read_log(&stack),
            1 => damaged = damage(&stack, b"DAY-1"),
            _ => {}
        });
    }
    signal(stack.pid("collector"), Signal::CONT);
    let edge = wait::until("the backlog has arrived", || {
        let is_named = !observed.events(EventKind::EventsLost).is_empty();
        let edge = observed.reporter("edge");
        (is_named && edge.backlog == 0).then_some(edge)
    });
    restart(&stack, "edge", || {
        fs::remove_dir_all(stack.dir().join(LOG)).expect("our own folder");
        files::create_private_folder(&stack.dir().join(LOG));
        copy.iter()
            .for_each(|(path, bytes)| fs::write(path, bytes).expect("our own file"));
    });
    device.send("RESTORED");
    wait::within(wait::DEADLINE, || {
        let counted = observed.traffic("mon-1");
        (0..3)
            .all(|at| counted[at] >= device.sent[at])
            .then_some(())
    });
    let counted = observed.traffic("mon-1");
    let starts = observed.events(EventKind::GatewayStarted).into_iter();
    Report {
        sent: device.sent,
        counted,
        edge,
        damaged,
        gaps: [EventKind::SequenceGap, EventKind::EventsLost]
            .map(|it| observed.events(it))
            .concat(),
        restores: observed.events(EventKind::LogRestored),
        crashes: starts.filter(|it| it.message.contains("crash")).count(),
    }
}

struct Device<'a> {
    stack: &'a Stack,
    route: SocketAddr,
    sent: [u64; 3],
}

impl Device<'_> {
    /// One message of this application, once both gateways are ready.
    fn send(&mut self, application: &str) {
        for gateway in ["core", "edge"] {
            wait::until("the gateway is ready", || {
                (status(self.stack, gateway)?["state"] == "ready").then_some(())
            });
        }
        count_each_second(self.stack);
        let message = format!("\x0bMSH|^~\\&|{application}||||||ORU^R01|1|P|2.5\r\x1c\r");
        let answer = hl7::exchange(self.route, message.as_bytes()).expect("an answer");
        let more = [1, message.len() as u64, answer.len() as u64];
        self.sent = [0, 1, 2].map(|at| self.sent[at] + more[at]);
    }
}

fn status(stack: &Stack, gateway: &str) -> Option<serde_json::Value> {
    let config = stack.dir().join(gateway).join("gateway.toml");
    let arguments = [
        "gateway",
        "status",
        "--output",
        "json",
        "--config",
        config.to_str()?,
    ];
    serde_json::from_slice(&stack.ward(&arguments).stdout).ok()
}

/// `ward up` writes the settings again at each start of the edge.
fn count_each_second(stack: &Stack) {
    let path = stack.dir().join("edge/gateway.toml");
    let text = fs::read_to_string(&path).expect("the edge's settings");
    let text = text.replace("[collector]", "[collector]\ncounters_seconds = 1");
    fs::write(&path, text).expect("our own file");
    stack.json(&["gateway", "reload", "--config", &path.display().to_string()]);
}

/// Kills a gateway, which `ward up` starts again. It does nothing from `meanwhile` to its end.
fn restart(stack: &Stack, gateway: &str, meanwhile: impl FnOnce()) {
    let former = stack.pid(gateway);
    signal(former, Signal::STOP);
    meanwhile();
    signal(former, Signal::KILL);
    wait::until("it has started again", || {
        let status = status(stack, gateway)?;
        let is_new = status["process"] != former.as_raw_nonzero().get();
        (is_new && status["reporting"]["log_bytes"].as_u64()? > 0).then_some(())
    });
}

fn read_log(stack: &Stack) -> Vec<(PathBuf, Vec<u8>)> {
    let files = files::below(&stack.dir().join(LOG)).into_iter();
    files
        .filter_map(|path| Some((path.clone(), fs::read(path).ok()?)))
        .collect()
}

/// The records in a file of the log, with where each begins.
fn records(bytes: &[u8]) -> impl Iterator<Item = (usize, &[u8], v1::Record)> {
    let mut at = 0;
    std::iter::from_fn(move || {
        let length = u32::from_le_bytes(*bytes.get(at..)?.strip_prefix(b"WEVT")?.first_chunk()?);
        let begin = at + 16;
        let end = at + 16 + length as usize;
        at = end;
        let encoded = bytes.get(begin..end)?;
        Some((begin, encoded, v1::Record::decode(encoded).ok()?))
    })
}

fn logged_traffic(stack: &Stack) -> [u64; 3] {
    let mut all = Vec::new();
    for (_, bytes) in read_log(stack) {
        for (_, _, record) in records(&bytes) {
            if let Some(Event::Counters(counters)) = record.event {
                all.extend(counters.conversations);
            }
        }
    }
    let all = all
        .iter()
        .map(|it| [it.flows, it.bytes_sent, it.bytes_received]);
    all.fold([0; 3], |sum, more| [0, 1, 2].map(|at| sum[at] + more[at]))
}

/// Changes a bit in the record that has this text. Returns its number.
fn damage(stack: &Stack, text: &[u8]) -> u64 {
    for (path, mut bytes) in read_log(stack) {
        let found = records(&bytes).find(|it| crate::network::capture::contains(it.1, text));
        if let Some((begin, sequence)) = found.map(|(begin, _, record)| (begin, record.sequence)) {
            bytes[begin + 1] ^= 1;
            fs::write(path, bytes).expect("our own file");
            return sequence;
        }
    }
    panic!("no record has the text");
}

const LOG: &str = "edge/events/0";
