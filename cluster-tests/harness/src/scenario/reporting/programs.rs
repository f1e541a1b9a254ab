//! Real programs as devices, with a patient's name in everything that they send except their own
//! names. Each gets a fingerprint, and the patient's name is nowhere in what is reported.

use std::collections::BTreeMap;
use std::io::Write;
use std::net::{SocketAddr, TcpStream};
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::{fs, thread};

use dicom_ul::ClientAssociationOptions;

use super::observed::Observed;
use crate::network::capture::contains;
use crate::peers::dicom::{self, dcmtk};
use crate::peers::hl7::{self, AckServer};
use crate::peers::recorder::{Recorder, Transcript};
use crate::peers::sink::sink_server;
use crate::process::ports::free_address;
use crate::process::programs::{KillOnDrop, python_with};
use crate::process::{files, wait};
use crate::stack::{Plan, Stack};

pub const TOOLS: &str = "DCMTK, mosquitto, curl, and pip's pynetdicom and hl7";

#[derive(Debug)]
pub struct Report {
    /// By device; empty for one that gives itself no name.
    pub fingerprints: BTreeMap<&'static str, String>,
    /// By device: the server's port by convention, and what has passed.
    pub transcripts: BTreeMap<&'static str, (u16, Transcript)>,
    /// Where the names were searched.
    pub searched: Vec<Searched>,
}

/// The event log, the store, or the answers.
#[derive(Debug)]
pub struct Searched {
    pub name: &'static str,
    /// Whether the patient's name is in it.
    pub has_canary: bool,
    /// Whether a device's own name is: that shows that the search would have found the other.
    pub has_control: bool,
}

/// The patient's name.
pub const CANARY: &str = "CANARY";
const CONTROL: &str = "CONTROL_N_SERIES";

/// Each device, its protocol, the usual port, and the kind of message that it sends last.
const DEVICES: [(&str, &str, u16, Option<&str>); 9] = [
    ("dcmtk-1", "dicom", 104, Some("C-STORE")),
    ("dcmtk-2", "dicom", 104, Some("C-ECHO")),
    ("pynetdicom", "dicom", 104, Some("C-STORE")),
    ("dicom-rs", "dicom", 104, None),
    ("python-hl7", "hl7", 2575, Some("ORU^R01")),
    ("monitor", "hl7", 2575, Some("ORU^R40")),
    ("analyser", "astm", 4000, None),
    ("mosquitto", "mqtt", 1883, Some("PUBLISH")),
    ("curl", "http", 80, Some("POST")),
];

/// Runs it; `None` when a tool is missing.
///
/// # Panics
/// When a program fails, or a device is not reported.
pub fn run(ward: &Path, dir: &Path) -> Option<Report> {
    let python = python_with("hl7, pynetdicom")?;
    for mut tool in [
        dcmtk("storescu"),
        Command::new("mosquitto_pub"),
        Command::new("curl"),
    ] {
        tool.arg("--help").output().ok()?;
    }
    let [pacs, broker] = [free_address(), free_address()];
    let _servers = (
        dicom::Server::storescp(pacs, &dir.join("images")),
        mosquitto(dir, broker),
    );
    let lab = AckServer::start();
    let (sink, _) = sink_server().expect("a free port");
    let mut plan = Plan::new(ward, dir.join("data")).nodes(1);
    plan.archive = false;
    let recorders = DEVICES.map(|(device, protocol, ..)| {
        let server = match protocol {
            "dicom" => pacs,
            "hl7" => lab.address,
            "mqtt" => broker,
            "http" => http_server(),
            _ => sink,
        };
        (
            device,
            Recorder::start(plan.route(device, protocol, server)),
        )
    });
    let recorders = BTreeMap::from(recorders);
    let stack = plan.start();
    let route = |device: &str| recorders[device].address;
    send_dicom(dir, &python, route);
    send_others(dir, &python, route);
    let observed = Observed::of(&stack);
    let fingerprints = DEVICES.map(|(device, protocol, _, kind)| {
        let found = wait::until(device, || {
            // A conversation can be reported before the first bytes of its flow.
            let is_nameless = matches!(protocol, "mqtt" | "http");
            let found = observed.device(device).device;
            let found = found.filter(|it| is_nameless || !it.fingerprint.is_empty())?;
            let kinds = &found.conversations.first()?.message_kinds;
            kind.is_none_or(|kind| kinds.iter().any(|it| it == kind))
                .then_some(found)
        });
        (device, found.fingerprint)
    });
    let transcripts = DEVICES
        .map(|(device, _, port, _)| (device, (port, recorders[device].transcripts().remove(0))));
    Some(Report {
        fingerprints: fingerprints.into(),
        transcripts: transcripts.into(),
        searched: search(stack, &observed),
    })
}

fn send_dicom(dir: &Path, python: &Path, route: impl Fn(&str) -> SocketAddr) {
    let [dump, image] = ["image.txt", "image.dcm"].map(|name| dir.join(name));
    let elements = format!(
        "(0008,0016) UI =SecondaryCaptureImageStorage\n(0008,0018) UI [1.2.3.4.5]\n\
         (0010,0010) PN [{CANARY}^JANE]\n"
    );
    fs::write(&dump, elements).expect("a writable folder");
    succeed(dcmtk("dump2dcm").arg("+te").args([&dump, &image]));
    let at = |device| ["127.0.0.1".to_owned(), route(device).port().to_string()];
    let identity = ["-R", "--user", CANARY, "--password", CANARY];
    succeed(
        dcmtk("storescu")
            .args(identity)
            .args(at("dcmtk-1"))
            .arg(&image),
    );
    succeed(dcmtk("echoscu").args(["-aet", "CT-2"]).args(at("dcmtk-2")));
    let mut pynetdicom = Command::new(python);
    succeed(
        pynetdicom
            .args(["-m", "pynetdicom", "storescu", "-cx"])
            .args(at("pynetdicom"))
            .arg(&image),
    );
    let options = ClientAssociationOptions::new().with_abstract_syntax("1.2.840.10008.1.1");
    let association = options
        .username_password(CANARY, CANARY)
        .establish(route("dicom-rs"));
    association
        .expect("it is accepted")
        .release()
        .expect("it is released");
}

fn send_others(dir: &Path, python: &Path, route: impl Fn(&str) -> SocketAddr) {
    assert!(hl7::python_client(python, route("python-hl7"), 2, dir));
    let posing =
        format!("MSH|^~\\&|{CANARY}|{CANARY}|||||ADT^A01|1|P|2.5\rSFT|{CANARY}|1|{CANARY}");
    let header = format!(
        "\x0bMSH|^~\\&|{CONTROL}^00A037009B077696^EUI-64|ICU|||19700101|{CANARY}|ORU^R40|{CANARY}|P|\
         2.6\rSFT|Acme^L|1.2|N22|{CANARY}\rPID|1||||{CANARY}\rOBX|1|TX|||"
    );
    let mut monitor = hl7::Hl7Client::open(route("monitor")).expect("the edge listens");
    let message = format!("{header}MSH|{CANARY} SFT|{CANARY}\r\x1c\r");
    monitor
        .exchange(message.as_bytes(), wait::DEADLINE)
        .expect("an answer");
    // Apart: tshark, with which the first connection is compared, takes this text for segments.
    let message = format!("{header}\x0b{posing}\r{posing}\r\x1c\r");
    hl7::exchange(route("monitor"), message.as_bytes()).expect("an answer");
    let session = format!(
        "\x05\x021H|\\^&||{CANARY}|cobas^2.1\r\x0300\r\n\x022P|1||||{CANARY}\r\x0300\r\n\x04"
    );
    let analyser = TcpStream::connect(route("analyser"));
    analyser
        .and_then(|mut it| it.write_all(session.as_bytes()))
        .expect("the edge listens");
    let mut publish = Command::new("mosquitto_pub");
    publish.args([
        "-h",
        "127.0.0.1",
        "-p",
        &route("mosquitto").port().to_string(),
    ]);
    succeed(
        publish.args(
            ["-i", "-u", "-P", "-t", "-m"]
                .map(|flag| [flag, CANARY])
                .concat(),
        ),
    );
    let url = format!("http://{}/Patient/{CANARY}?name={CANARY}", route("curl"));
    succeed(Command::new("curl").args(["-sS", "--noproxy", "*", "-A", CANARY, "-d", CANARY, &url]));
}

/// After a clean stop, so that counters and all of the store are in the files, too.
fn search(stack: Stack, observed: &Observed) -> Vec<Searched> {
    let mut answers = Vec::new();
    for (device, ..) in DEVICES {
        answers.extend(format!("{:?}", observed.device(device)).into_bytes());
    }
    let commands = [
        "collector events",
        "device list --output json",
        "device export",
    ];
    for command in commands
        .into_iter()
        .chain(["device export --format cyclonedx"])
    {
        let output = stack.ward(&command.split(' ').collect::<Vec<_>>());
        assert!(output.status.success(), "{command}: {output:?}");
        answers.extend(output.stdout);
    }
    let dir = stack.stop().dir;
    let read = |folders: &[&str]| -> Vec<u8> {
        let files = folders
            .iter()
            .flat_map(|folder| files::below(&dir.join(folder)));
        files
            .flat_map(|file: PathBuf| fs::read(file).expect("our own file"))
            .collect()
    };
    let all = [
        ("event logs", read(&["edge/events", "core/events"])),
        ("store", read(&["collector"])),
        ("answers", answers),
    ];
    let searched = all.map(|(name, bytes)| Searched {
        name,
        has_canary: contains(&bytes, CANARY.as_bytes()),
        has_control: contains(&bytes, CONTROL.as_bytes()),
    });
    searched.into()
}

fn mosquitto(dir: &Path, address: SocketAddr) -> KillOnDrop {
    let config = dir.join("mosquitto.conf");
    let port = address.port();
    let text = format!("listener {port} 127.0.0.1\nallow_anonymous true\npersistence false\n");
    fs::write(&config, text).expect("a writable folder");
    let broker = KillOnDrop::start(Command::new("mosquitto").arg("-c").arg(&config));
    wait::until("the broker listens", || TcpStream::connect(address).ok());
    broker
}

fn http_server() -> SocketAddr {
    let listener = std::net::TcpListener::bind("127.0.0.1:0").expect("a free port");
    let address = listener.local_addr().expect("it is bound");
    thread::spawn(move || {
        let (mut stream, _) = listener.accept()?;
        stream.peek(&mut [0])?;
        stream.write_all(b"HTTP/1.1 204 No Content\r\n\r\n")?;
        std::io::copy(&mut stream, &mut std::io::sink())
    });
    address
}

fn succeed(command: &mut Command) {
    let output = command
        .stdin(Stdio::null())
        .output()
        .expect("it is installed");
    assert!(output.status.success(), "{command:?}: {output:?}");
}
