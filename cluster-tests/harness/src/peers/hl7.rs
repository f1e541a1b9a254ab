//! The devices and servers around the stack: MLLP in Rust, and python-hl7 where it is installed.

use std::io::{self, Read, Write};
use std::net::{Ipv4Addr, SocketAddr, TcpListener, TcpStream};
use std::path::Path;
use std::process::{Child, Command};
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Mutex};
use std::thread;
use std::time::Duration;

use crate::process::programs::script;

const START: u8 = 0x0b;
/// What ends a frame of MLLP.
pub const END: [u8; 2] = [0x1c, 0x0d];
const TIMEOUT: Duration = Duration::from_secs(5);

/// An HL7 server that answers each message with an AA and remembers its bytes.
pub struct AckServer {
    pub address: SocketAddr,
    received: Arc<Mutex<Vec<u8>>>,
    connections: Arc<AtomicUsize>,
}

impl AckServer {
    /// Starts one on a free port; its threads end with the process.
    ///
    /// # Panics
    /// When loopback has no port left.
    pub fn start() -> Self {
        let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).expect("a free port");
        let address = listener.local_addr().expect("it is bound");
        let received = Arc::new(Mutex::new(Vec::new()));
        let connections = Arc::new(AtomicUsize::new(0));
        let server = Self {
            address,
            received: received.clone(),
            connections: connections.clone(),
        };
        thread::spawn(move || {
            for stream in listener.incoming().flatten() {
                connections.fetch_add(1, Ordering::Relaxed);
                let received = received.clone();
                // A cut flow ends its thread; the client checks the answers.
                thread::spawn(move || drop(answer(stream, &received)));
            }
        });
        server
    }

    /// All bytes received so far.
    ///
    /// # Panics
    /// When a connection's thread panicked.
    pub fn received(&self) -> Vec<u8> {
        self.received.lock().expect("no thread panicked").clone()
    }

    /// How many connections it accepted.
    pub fn connections(&self) -> usize {
        self.connections.load(Ordering::Relaxed)
    }
}

/// Answers each message of a connection, after it has added the message to `received`.
pub(crate) fn answer(mut stream: TcpStream, received: &Mutex<Vec<u8>>) -> io::Result<()> {
    stream.set_nodelay(true)?;
    while let Some(message) = read_frame(&mut stream)? {
        received
            .lock()
            .expect("no thread panicked")
            .extend_from_slice(&message);
        let ack = ack_for(&control_id(&message));
        stream.write_all(&ack)?;
    }
    Ok(())
}

/// Reads one frame from SB to EB CR; `None` at a clean end between frames.
///
/// # Errors
/// When the connection fails or ends inside a frame.
pub fn read_frame(stream: &mut TcpStream) -> io::Result<Option<Vec<u8>>> {
    let mut frame = Vec::new();
    let mut byte = [0];
    while !frame.ends_with(&END) {
        match stream.read(&mut byte)? {
            0 if frame.is_empty() => return Ok(None),
            0 => return Err(io::ErrorKind::UnexpectedEof.into()),
            _ => frame.push(byte[0]),
        }
    }
    Ok(Some(frame))
}

/// A result message with a control id and a patient's name, framed.
pub fn message(control_id: &str, person_name: &str) -> Vec<u8> {
    message_from("MON", control_id, person_name)
}

/// As [`message`], with the sending application, which decides a device's class.
pub fn message_from(application: &str, control_id: &str, person_name: &str) -> Vec<u8> {
    message_about(4711, application, control_id, person_name)
}

/// As [`message_from`], with the patient's id.
pub(crate) fn message_about(
    person_id: usize,
    application: &str,
    control_id: &str,
    person_name: &str,
) -> Vec<u8> {
    let text = format!(
        "MSH|^~\\&|{application}|ICU|EHR|HOSP|20261124120000||ORU^R01|{control_id}|P|2.5\r\
         PID|1||{person_id}||{person_name}\r\
         OBX|1|NM|8867-4^HR||72|/min\r"
    );
    framed(text.as_bytes())
}

/// The framed `message` with one more segment, which embeds a document of this many bytes.
pub(crate) fn with_document(message: &[u8], bytes: usize) -> Vec<u8> {
    let segments = &message[1..message.len() - END.len()];
    let document = format!("OBX|2|ED|PDF||^AP^PDF^Base64^{}\r", "A".repeat(bytes));

    framed(&[segments, document.as_bytes()].concat())
}

pub(crate) fn ack_for(control_id: &str) -> Vec<u8> {
    let text = format!(
        "MSH|^~\\&|EHR|HOSP|MON|ICU|20261124120001||ACK|A{control_id}|P|2.5\r\
         MSA|AA|{control_id}\r"
    );
    framed(text.as_bytes())
}

fn framed(text: &[u8]) -> Vec<u8> {
    let mut frame = vec![START];
    frame.extend_from_slice(text);
    frame.extend_from_slice(&END);
    frame
}

pub(crate) fn control_id(frame: &[u8]) -> String {
    let text = String::from_utf8_lossy(frame);
    text.split('|').nth(9).unwrap_or_default().to_owned()
}

/// Sends one message over its own connection and returns the answer.
///
/// # Errors
/// When the flow is refused or cut, or no answer comes within five seconds.
pub fn exchange(address: SocketAddr, message: &[u8]) -> io::Result<Vec<u8>> {
    Hl7Client::open(address)?.exchange(message, TIMEOUT)
}

/// A device's connection, on which it sends HL7 message after message.
pub struct Hl7Client {
    stream: TcpStream,
    /// Messages without an answer so far.
    unanswered: usize,
}

impl Hl7Client {
    /// Connects.
    ///
    /// # Errors
    /// When that fails, or takes more than five seconds.
    pub fn open(address: SocketAddr) -> io::Result<Self> {
        let stream = TcpStream::connect_timeout(&address, TIMEOUT)?;
        stream.set_nodelay(true)?;
        Ok(Self {
            stream,
            unanswered: 0,
        })
    }

    /// Sends a message and returns its answer, after those to earlier messages.
    ///
    /// # Errors
    /// As [`receive`](Self::receive), and when the message cannot be sent.
    pub fn exchange(&mut self, message: &[u8], timeout: Duration) -> io::Result<Vec<u8>> {
        self.stream.write_all(message)?;
        self.unanswered += 1;
        self.receive(timeout)
    }

    /// Waits until nothing is unanswered; the last answer.
    ///
    /// # Errors
    /// When the connection ends, or nothing arrives for so long: see [`is_timeout`].
    pub fn receive(&mut self, timeout: Duration) -> io::Result<Vec<u8>> {
        self.stream.set_read_timeout(Some(timeout))?;
        let mut answer = Vec::new();
        while self.unanswered > 0 {
            answer = read_frame(&mut self.stream)?.ok_or(io::ErrorKind::UnexpectedEof)?;
            self.unanswered -= 1;
        }
        Ok(answer)
    }
}

/// Whether the error is a timeout.
pub fn is_timeout(error: &io::Error) -> bool {
    [io::ErrorKind::WouldBlock, io::ErrorKind::TimedOut].contains(&error.kind())
}

/// python-hl7's server, which answers each message with its own ACK.
pub struct PythonServer {
    pub address: SocketAddr,
    child: Child,
}

impl PythonServer {
    /// Starts it; it writes what it read and wrote under `dir`.
    ///
    /// # Panics
    /// When it does not start.
    pub fn start(python: &Path, dir: &Path) -> Self {
        let address = crate::process::ports::free_address();
        let child = Command::new(python)
            .arg(script("hl7_server.py"))
            .args([&address.port().to_string(), &dir.display().to_string()])
            .spawn()
            .expect("python can be started");
        crate::process::wait::until("the python-hl7 server listens", || {
            dir.join("listening").exists().then_some(())
        });
        Self { address, child }
    }
}

impl Drop for PythonServer {
    fn drop(&mut self) {
        if self.child.kill().is_ok() {
            self.child.wait().expect("our own child");
        }
    }
}

/// Runs python-hl7's client: `count` messages over one connection; its record goes under `dir`.
/// Whether each was answered: it reads once an answer, and checks the control id.
///
/// # Panics
/// When it cannot be started.
pub fn python_client(python: &Path, address: SocketAddr, count: usize, dir: &Path) -> bool {
    let status = Command::new(python)
        .arg(script("hl7_client.py"))
        .args([
            &address.port().to_string(),
            &count.to_string(),
            &dir.display().to_string(),
        ])
        .status()
        .expect("python can be started");
    status.success()
}
