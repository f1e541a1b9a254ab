//! Real clients that speak through every edge all the time, and their servers: python-hl7 and
//! DCMTK.

use std::fs::{self, File};
use std::io::{self, Write};
use std::net::{SocketAddr, TcpStream};
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};

use kms_client::model::RouteChanges;
use routes::Route;
use socket2::{Domain, Socket, Type};

use super::hospital::{EDGES, Hospital, address_of, at, route, service};
use crate::peers::hl7;
use crate::process::programs::{KillOnDrop, script};
use crate::process::wait;

/// The servers; they end when this is dropped.
pub(super) struct Servers {
    _processes: [KillOnDrop; 2],
}

/// A client that ends at its first failure, and prints a line for each answer.
pub(super) struct Speaker {
    process: Child,
    output: PathBuf,
    answer: &'static str,
}

impl Servers {
    /// Starts them, and makes them the services `lab` and `pacs`.
    pub(super) fn start(hospital: &Hospital<'_>, python: &Path) -> Self {
        let network = hospital.network;
        let [lab, pacs] = [6661, DICOM].map(|port| at("servers", port));
        let mut hl7 = network.on("servers", python);
        hl7.arg(script("hl7_server.py")).arg(lab.port().to_string());
        hl7.arg(&hospital.root).arg(lab.ip().to_string());
        let mut dicom = network.on("servers", "/usr/bin/storescp");
        dicom.args(["--fork", "--ignore", &pacs.port().to_string()]);
        let processes = [hl7, dicom].map(|mut server| KillOnDrop::start(&mut server));
        for server in [lab, pacs] {
            wait::until("a server listens", || TcpStream::connect(server).ok());
        }
        hospital.change(&RouteChanges {
            services: vec![service("lab", "hl7", lab), service("pacs", "dicom", pacs)],
            ..RouteChanges::default()
        });
        Self {
            _processes: processes,
        }
    }
}

impl Speaker {
    /// A monitor and a scanner at each edge, which has routes for them when this returns.
    pub(super) fn start_all(hospital: &Hospital<'_>, python: &Path, image: &Path) -> Vec<Self> {
        let from = address_of("devices");
        let mut speakers = Vec::new();
        for edge in EDGES {
            let monitor = route(&format!("monitor-{edge}"), edge, HL7, from);
            let scanner = Route {
                service: "pacs".to_owned(),
                protocol: "dicom".to_owned(),
                ..route(&format!("scanner-{edge}"), edge, DICOM, from)
            };
            hospital.put(&monitor);
            hospital.put(&scanner);
            hospital.wait_in_force(None);
            let arguments = |to: SocketAddr| [to.ip().to_string(), to.port().to_string()];
            let output = |route: &Route| hospital.root.join(format!("{}.out", route.device));
            let mut hl7 = hospital.network.on("devices", python);
            hl7.arg(script("hl7_monitor.py"))
                .args(arguments(monitor.listen));
            speakers.push(Self::start(hl7, output(&monitor), "answered"));
            let mut dicom = hospital.network.on("devices", "/usr/bin/storescu");
            dicom.args(["-v", "-R", "--repeat", "1000000"]);
            dicom.args(arguments(scanner.listen)).arg(image);
            speakers.push(Self::start(
                dicom,
                output(&scanner),
                "Store Response (Success)",
            ));
        }
        speakers
    }

    fn start(mut client: Command, output: PathBuf, answer: &'static str) -> Self {
        let file = File::create(&output).expect("a file");
        client
            .stdin(Stdio::null())
            .stdout(file.try_clone().expect("a file"));
        Self {
            process: client
                .stderr(file)
                .spawn()
                .expect("the client can be started"),
            output,
            answer,
        }
    }

    /// How many answers it has got.
    pub(super) fn answers(&self) -> usize {
        let output = fs::read_to_string(&self.output).expect("a file");
        output.matches(self.answer).count()
    }

    /// Waits for its next answer; false where it has ended instead.
    pub(super) fn continues(&mut self) -> bool {
        let before = self.answers();
        wait::until("a client gets an answer", || {
            match self.process.try_wait().expect("our own child") {
                Some(_) => Some(false),
                None => (self.answers() > before).then_some(true),
            }
        })
    }
}

impl Drop for Speaker {
    fn drop(&mut self) {
        if self.process.kill().is_ok() {
            self.process.wait().expect("our own child");
        }
    }
}

/// How many devices of these routes get an answer to a message, each at its first try.
pub(super) fn answered(hospital: &Hospital<'_>, routes: &[Route]) -> usize {
    let is_answered = |route: &&Route| exchange(route).is_ok_and(|answer| answer.is_some());
    let count = || routes.iter().filter(is_answered).count();
    hospital.network.within("devices", count)
}

fn exchange(route: &Route) -> io::Result<Option<Vec<u8>>> {
    let from = route.from[0].parse().expect("one address");
    let socket = Socket::new(Domain::IPV4, Type::STREAM, None)?;
    socket.bind(&SocketAddr::new(from, 0).into())?;
    socket.connect(&route.listen.into())?;
    let mut stream = TcpStream::from(socket);
    stream.set_read_timeout(Some(wait::DEADLINE))?;
    stream.write_all(&hl7::message("1", "TEST^PATIENT"))?;
    hl7::read_frame(&mut stream)
}

pub(super) const HL7: u16 = 2575;
const DICOM: u16 = 11112;
