//! An operator's jobs under `ward up`, with many devices and a full archive: each command as it is
//! typed, with its output and its time.

use std::fmt::Write as _;
use std::fs;
use std::io::Write;
use std::net::{SocketAddr, TcpStream};
use std::path::{Path, PathBuf};
use std::time::Duration;

use socket2::{Domain, Socket, Type};

use crate::peers::hl7::{self, AckServer};
use crate::process::ports::free_address;
use crate::process::service::{Running, Service};
use crate::process::tool::{Tool, path_text};
use crate::process::{files, wait};
use crate::site::{settings, source_address};
use crate::stack::{Plan, Stack};

/// How large the hospital is.
#[derive(Clone, Copy, Debug)]
pub struct Size {
    /// Devices, ten at least. A fifth of them comes with the import that is shown.
    pub devices: usize,
    /// HL7 messages that they have sent; each has an answer in the archive, too.
    pub messages: usize,
}

#[derive(Debug)]
pub struct Step {
    /// As it is typed, after `ward`.
    pub command: String,
    /// Its standard error, and then its standard output.
    pub output: String,
    /// From its start to its end.
    pub took: Duration,
    /// Whether it ended with 0.
    pub succeeded: bool,
}

#[derive(Debug)]
pub struct Report {
    /// Objects in the archive when the queries ran.
    pub objects: usize,
    pub steps: Vec<Step>,
    /// Whether the replay's receiver got the bytes that the device had sent.
    pub replay_is_equal: bool,
}

struct Terminal {
    tool: Tool,
    dir: PathBuf,
    steps: Vec<Step>,
}

/// Runs it.
///
/// # Panics
/// When the hospital cannot be set up.
pub fn run(ward: &Path, dir: &Path, size: Size) -> Report {
    let ward = std::path::absolute(ward).expect("a path");
    let stack = Plan::new(&ward, dir.join("data")).start();
    let tool = Tool {
        program: ward,
        operator: stack.dir().join("operator"),
    };
    let mut terminal = Terminal {
        tool,
        dir: dir.to_owned(),
        steps: Vec::new(),
    };
    let lab = AckServer::start();
    let engine = AckServer::start();
    let listeners: Vec<_> = (0..size.devices.div_ceil(DEVICES_PER_LISTENER))
        .map(|_| free_address())
        .collect();
    let listener_of = |device: usize| listeners[device / DEVICES_PER_LISTENER];
    terminal.run(&format!(
        "service add lab --protocol hl7 --upstream {}",
        lab.address
    ));
    connect_devices(&mut terminal, size.devices, listener_of);
    let from = now();
    send_messages(size, listener_of);
    let objects = wait_archived(&stack, 2 * size.messages);
    read_archive(&mut terminal, &format!("--from {from}"), engine.address);
    let _second_edge = start_second_edge(&terminal.tool, &stack, dir);
    manage(&mut terminal);
    let sent = (READ_DEVICE..size.messages)
        .step_by(size.devices)
        .flat_map(message);
    Report {
        objects,
        steps: terminal.steps,
        replay_is_equal: engine.received().into_iter().eq(sent),
    }
}

impl Terminal {
    /// Runs a command whose arguments have no blanks, and returns its standard output.
    fn run(&mut self, command: &str) -> String {
        let mut ward = std::process::Command::new(&self.tool.program);
        ward.args(command.split(' ')).current_dir(&self.dir);
        ward.env("WARD_HOME", self.dir.join("data"));
        let begun = sys::clock::monotonic();
        let output = ward.output().expect("the tool can be started");
        let took = begun.elapsed();
        let [stderr, stdout] =
            [&output.stderr, &output.stdout].map(|it| String::from_utf8_lossy(it));
        self.steps.push(Step {
            command: command.to_owned(),
            output: format!("{stderr}{stdout}"),
            took,
            succeeded: output.status.success(),
        });
        stdout.into_owned()
    }
}

fn connect_devices(
    terminal: &mut Terminal,
    devices: usize,
    listener_of: impl Fn(usize) -> SocketAddr,
) {
    let earlier = devices - devices / 5 - 1;
    let last = devices - 1;
    for (name, numbers) in [("earlier.csv", 0..earlier), ("devices.csv", earlier..last)] {
        let mut csv = "device,protocol,edge,listen,from,service\n".to_owned();
        for number in numbers {
            let listen = listener_of(number);
            let from = source_address(number);
            writeln!(csv, "mon-{number},hl7,edge,{listen},{from},lab").expect("a string");
        }
        fs::write(terminal.dir.join(name), csv).expect("a file");
    }
    terminal.run("route import earlier.csv --wait=600");
    terminal.run("route import devices.csv --dry-run");
    terminal.run("route import devices.csv --wait=600");
    let listen = listener_of(last);
    let from = source_address(last);
    terminal.run(&format!(
        "route add mon-{last} --protocol hl7 --edge edge --listen {listen} --from {from} \
         --service lab --wait=60"
    ));
}

fn read_archive(terminal: &mut Terminal, period: &str, engine: SocketAddr) {
    let selection = format!("--device mon-{READ_DEVICE} {period}");
    let query = format!("archive list {selection} --to {} --message ORU^R01", now());
    terminal.run(&format!("{query} --output text"));
    let listed = terminal.run(&query);
    let first = listed.lines().next().unwrap_or("{}");
    let first: serde_json::Value = serde_json::from_str(first).expect("a JSON line");
    let id = first["object_id"].as_str().unwrap_or("none");
    terminal.run(&format!("archive show {id} --reason case-4711"));
    terminal.run(&format!(
        "archive export {selection} --readable case-4711 --reason case-4711"
    ));
    terminal.run(&format!(
        "archive replay {selection} --to {engine} --plaintext --rate 200 --yes --reason lab-restored"
    ));
    terminal.run(&format!("audit readers device/mon-{READ_DEVICE} --last 7d"));
}

fn manage(terminal: &mut Terminal) {
    let portal = path_text(&terminal.dir.join("portal"));
    terminal
        .tool
        .enroll(&["--role", "app", "--id", "portal"], &["--out", &portal]);
    let elsewhere = free_address();
    for command in [
        "device update mon-1 --location ICU-2 --software-version 4.1",
        "device list --location ICU-2",
        "device list",
        "route list",
        &format!("device move mon-1 --gateway edge-2 --listen {elsewhere} --wait=60"),
        "device retire mon-8 --yes",
        "identity list",
        "identity revoke app:portal --yes",
        "key list",
        "key rotate --older-than 90d",
    ] {
        terminal.run(command);
    }
}

/// Each device sends its share on one connection.
fn send_messages(size: Size, listener_of: impl Fn(usize) -> SocketAddr + Sync) {
    let send = |device: usize| -> std::io::Result<()> {
        let socket = Socket::new(Domain::IPV4, Type::STREAM, None)?;
        socket.bind(&SocketAddr::from((source_address(device), 0)).into())?;
        socket.connect(&listener_of(device).into())?;
        let mut stream = TcpStream::from(socket);
        stream.set_read_timeout(Some(wait::DEADLINE))?;
        for number in (device..size.messages).step_by(size.devices) {
            stream.write_all(&message(number))?;
            hl7::read_frame(&mut stream)?;
        }
        Ok(())
    };
    std::thread::scope(|scope| {
        for first in 0..SENDERS {
            let mut devices = (first..size.devices).step_by(SENDERS);
            scope.spawn(move || {
                devices
                    .try_for_each(send)
                    .expect("every message is answered")
            });
        }
    });
}

/// Returns how many objects there are, once there are all or the deadline has passed.
fn wait_archived(stack: &Stack, expected: usize) -> usize {
    let count = || {
        stack
            .ward(&["archive", "list"])
            .stdout
            .split(|it| *it == b'\n')
            .count()
            - 1
    };
    let all = wait::within(wait::DEADLINE, || {
        Some(count()).filter(|it| *it >= expected)
    });
    all.unwrap_or_else(count)
}

/// For a device to move to.
fn start_second_edge(tool: &Tool, stack: &Stack, dir: &Path) -> Running {
    let first = fs::read_to_string(stack.dir().join("edge/gateway.toml")).expect("a file");
    let cores = &first[first.find("[[core]]").expect("an edge has a core")..];
    let home = dir.join("edge-2");
    files::create_private_folder(&home);
    let config = path_text(&home.join("gateway.toml"));
    let home = path_text(&home);
    let settings = settings::gateway(&home, "edge-2", "edge", free_address(), cores);
    fs::write(&config, settings).expect("a file");
    tool.enroll(
        &["--role", "edge", "--id", "edge-2"],
        &["--role", "edge", "--out", &home],
    );
    let service = Service {
        name: "edge-2".to_owned(),
        program: tool.program.clone(),
        arguments: ["gateway", "--config", &config, "--one-machine"]
            .map(String::from)
            .into(),
        environment: Vec::new(),
        folder: dir.to_owned(),
    };
    let mut running = service.start();
    running.wait_ready();
    running
}

fn message(number: usize) -> Vec<u8> {
    hl7::message(&format!("M{number}"), "TEST^PATIENT")
}

fn now() -> String {
    common::time::rfc3339(sys::clock::wall_ms()).expect("a date of our time")
}

/// The device whose messages are asked for.
const READ_DEVICE: usize = 3;
const DEVICES_PER_LISTENER: usize = 50;
const SENDERS: usize = 8;
