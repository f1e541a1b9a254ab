//! Time and memory of the commands that read a large archive, and a long audit log. Each command
//! starts with the archive's files out of the page cache.

use std::fs::{self, File};
use std::io::{self, Write};
use std::net::{SocketAddr, TcpStream};
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use common::time::{HOUR_MS, rfc3339_or_unknown};
use rustix::fs::{Advice, fadvise};

use crate::peers::hl7;
use crate::peers::sink::sink_server;
use crate::process::{files, wait};
use crate::stack::{Plan, Stack};

/// How large the archive and the log are.
#[derive(Clone, Copy, Debug)]
pub struct Size {
    /// HL7 messages; each is an object.
    pub objects: usize,
    /// Bytes that are added to each message of about 120.
    pub padding_bytes: usize,
    /// Devices that send in turns.
    pub devices: usize,
    /// Audit files of an hour each.
    pub audit_hours: u64,
    /// After this time a command is ended.
    pub timeout: Duration,
}

/// What one command took.
#[derive(Debug)]
pub struct Measured {
    /// What was run.
    pub name: String,
    /// From its start to its end.
    pub took: Duration,
    /// Resident memory, as last seen before its end.
    pub peak_kib: u64,
    /// `None` if it was ended.
    pub exit_code: Option<i32>,
}

/// Runs it, and passes each result to `show`.
///
/// # Panics
/// When the archive cannot be made.
pub fn run(ward: &Path, dir: &Path, size: Size, show: impl Fn(&Measured)) {
    let (sink, _) = sink_server().expect("a port");
    let mut plan = Plan::new(ward, dir.join("data")).nodes(1);
    plan.collector = false;
    let routes: Vec<SocketAddr> = (0..size.devices)
        .map(|number| plan.route(&format!("mon-{number}"), "hl7", sink))
        .collect();
    let stack = plan.start();
    let folder = stack.dir().join("core/archive");
    let objects = fill(&stack, &routes, size);
    let newest = newest_object(&stack);

    show(&read_segments(&folder, objects));
    let run = |command: &str| show(&measure(&plan, command, size.timeout));
    for command in [
        "archive stats",
        "archive list",
        "archive list --device mon-0",
        "archive list --sort bytes",
        &format!("archive get {newest}"),
    ] {
        evict(&folder);
        run(command);
    }

    evict(&folder);
    show(&search(&plan, size.timeout));

    for command in ["archive verify --no-kms", "archive verify"] {
        evict(&folder);
        let mut measured = measure(&plan, command, size.timeout);
        let each_us = measured.took.as_secs_f64() * 1e6 / objects as f64;
        measured.name = format!("{command}: {each_us:.2} µs an object");
        show(&measured);
    }

    let is_over = AtomicBool::new(false);
    let short = Size {
        padding_bytes: 0,
        ..size
    };
    std::thread::scope(|scope| {
        scope.spawn(|| send(&routes, short, |_| pause_unless(&is_over)));
        let mut live = measure(&plan, "archive verify", size.timeout);
        is_over.store(true, Ordering::SeqCst);
        live.name.push_str(", while it grows");
        show(&live);
    });
    stack.stop();
    let first_ms = write_audit_files(&plan.dir.join("node-1/audit"), size.audit_hours);
    let [from, to] = [first_ms, first_ms + 24 * HOUR_MS].map(rfc3339_or_unknown);
    run("audit readers mon-0 --last 1d");
    run(&format!("audit readers mon-0 --from {from} --to {to}"));
    run("audit readers mon-0");
}

/// The id of the first device's last object.
fn newest_object(stack: &Stack) -> String {
    let listed = stack.ward(&["archive", "list", "--device", "mon-0", "--output", "json"]);
    let text = String::from_utf8_lossy(&listed.stdout);
    let id_of = |line: &str| {
        let entry: serde_json::Value = serde_json::from_str(line).expect("a JSON line");
        entry["object_id"].as_str().map(str::to_owned)
    };
    text.lines().rev().find_map(id_of).expect("an object")
}

/// Lists one patient's messages and counts them. Releases refuse the option.
fn search(plan: &Plan, timeout: Duration) -> Measured {
    let path = plan.dir.with_extension("found");
    let output = File::create(&path).expect("a file");
    let command =
        format!("archive list --patient {FIRST_PERSON_ID} --reason benchmark --output json");
    let mut measured = measure_into(plan, &command, timeout, output.into());

    let found = fs::read_to_string(path).expect("a file").lines().count();
    measured.name = format!("{command}: {found} found");
    measured
}

/// Sends one message after the other, while `continues` says so for the number that were sent.
fn send(routes: &[SocketAddr], size: Size, continues: impl Fn(usize) -> bool) {
    let name = "X".repeat(size.padding_bytes);
    let connect = |route: &SocketAddr| TcpStream::connect(route).expect("a route");
    let streams: Vec<TcpStream> = routes.iter().map(connect).collect();
    let turns = streams.iter().cycle().enumerate();
    for (sent, mut stream) in turns.take_while(|(sent, _)| continues(*sent)) {
        let stay = sent / size.devices / MESSAGES_PER_STAY;
        let person_id = FIRST_PERSON_ID + stay * size.devices + sent % size.devices;
        let message = hl7::message_about(person_id, "MON", "M1", &name);
        stream.write_all(&message).expect("an open connection");
    }
}

/// Limits a sender to a thousand messages a second; false once it is to stop.
fn pause_unless(is_over: &AtomicBool) -> bool {
    std::thread::sleep(Duration::from_millis(1));
    !is_over.load(Ordering::SeqCst)
}

/// Sends until the archive has all objects. The senders wait for no answer, so they outrun the
/// archive, which records gaps in place of some messages. Returns the number of objects.
fn fill(stack: &Stack, routes: &[SocketAddr], size: Size) -> usize {
    let mut held = 0;
    loop {
        send(routes, size, |sent| held + sent < size.objects);
        let before = held;
        wait::until("the archive has grown and then stopped", || {
            std::thread::sleep(Duration::from_secs(1));
            let stats = stack.json(&["archive", "stats"]);
            let objects = stats["objects"].as_u64().expect("a number") as usize;
            (std::mem::replace(&mut held, objects) == objects && objects > before).then_some(())
        });
        if held >= size.objects {
            return held;
        }
    }
}

/// The rate of the disk: reads the segments, and does nothing with them.
fn read_segments(folder: &Path, objects: usize) -> Measured {
    evict(folder);
    let is_segment = |path: &PathBuf| path.extension().is_some_and(|it| it == "seg");
    let begun = sys::clock::monotonic();
    let mut bytes = 0;
    for path in files::below(folder).into_iter().filter(is_segment) {
        let mut file = io::BufReader::with_capacity(1 << 20, File::open(path).expect("a file"));
        bytes += io::copy(&mut file, &mut io::sink()).expect("a readable file");
    }
    Measured {
        name: format!("reading {} MB with {objects} objects", bytes / 1_000_000),
        took: begun.elapsed(),
        peak_kib: 0,
        exit_code: Some(0),
    }
}

/// Drops the files from the page cache.
fn evict(folder: &Path) {
    // The gateway may rename a temporary file meanwhile.
    for file in files::below(folder).iter().flat_map(File::open) {
        fadvise(&file, 0, None, Advice::DontNeed).expect("a regular file");
    }
}

/// Runs a command whose arguments have no blanks, and discards its standard output.
///
/// # Panics
/// When the tool cannot be started.
pub fn measure(plan: &Plan, command: &str, timeout: Duration) -> Measured {
    measure_into(plan, command, timeout, Stdio::null())
}

fn measure_into(plan: &Plan, command: &str, timeout: Duration, output: Stdio) -> Measured {
    let mut ward = Command::new(&plan.ward);
    ward.arg("--data-dir")
        .arg(&plan.dir)
        .args(command.split(' '));
    ward.stdin(Stdio::null()).stdout(output);
    let begun = sys::clock::monotonic();
    let mut child = ward.spawn().expect("the tool can be started");
    let mut peak_kib = 0;
    let ended = wait::within(timeout, || {
        peak_kib = peak_kib_of(child.id()).unwrap_or(peak_kib);
        child.try_wait().expect("our own child")
    });
    if ended.is_none() {
        child.kill().expect("our own child");
    }
    let exit_code = child.wait().expect("our own child").code();
    Measured {
        name: command.to_owned(),
        took: begun.elapsed(),
        peak_kib,
        exit_code,
    }
}

fn peak_kib_of(pid: u32) -> Option<u64> {
    let status = fs::read_to_string(format!("/proc/{pid}/status")).ok()?;
    let line = status.lines().find(|line| line.starts_with("VmHWM:"))?;
    line.split_whitespace().nth(1)?.parse().ok()
}

/// Adds unsigned files of 300 calls for each past hour, one of them a reading of mon-0. Returns the
/// time of the first.
fn write_audit_files(folder: &Path, hours: u64) -> u64 {
    let first_ms = sys::clock::wall_ms() - hours * HOUR_MS;
    for hour in 0..hours {
        let line = |number: u64| {
            let record = serde_json::json!({
                "time": rfc3339_or_unknown(first_ms + hour * HOUR_MS + number * 12_000),
                "kind": "call",
                "principal": "spiffe://ward.local/operator/alice",
                "action": "UnwrapDataKey",
                "resource": format!("device/mon-{number}"),
                "outcome": "allowed",
                "count": 1,
            });
            format!("{record}\n")
        };
        let name = format!("audit-{:016x}.jsonl", (1_u64 << 40) + hour);
        let text: String = (0..300).map(line).collect();
        fs::write(folder.join(name), text).expect("a file");
    }
    first_ms
}

/// After so many messages a device has another patient.
const MESSAGES_PER_STAY: usize = 1_000;

const FIRST_PERSON_ID: usize = 100_000;
