//! `ward test-message`: its sender and receiver, with each other and with other peers.

use std::fs::File;
use std::io::Write;
use std::net::{SocketAddr, TcpListener, TcpStream};
use std::process::{Command, Output};

use serde_json::Value;
use tempfile::NamedTempFile;

use crate::harness::{WAIT_MAX, WARD, free_address};
use crate::replay::Peer;
use crate::servers::{mllp, read_mllp};
use crate::typing::{assert_prints, assert_refused};

/// A `ward test-message receive` that runs until this is dropped.
pub(crate) struct Receiver {
    pub(crate) address: SocketAddr,
    printed: NamedTempFile,
    _process: Peer,
}

impl Receiver {
    pub(crate) fn start() -> Self {
        let address = free_address();
        let printed = NamedTempFile::new().unwrap();
        let mut command = Command::new("sh");
        let line = format!("exec \"$0\" test-message receive {address} >\"$1\" 2>&1");
        command.args(["-c", &line, WARD]).arg(printed.path());

        Self {
            address,
            _process: Peer::start(&mut command, address),
            printed,
        }
    }

    pub(crate) fn printed(&self) -> String {
        std::io::read_to_string(File::open(self.printed.path()).unwrap()).unwrap()
    }
}

/// Runs `ward test-message` with arguments that have no blanks.
pub(crate) fn test_message(line: &str) -> Output {
    let mut command = Command::new(WARD);
    command.arg("test-message").args(line.split(' '));
    command.output().unwrap()
}

#[test]
fn the_receiver_accepts_only_test_messages_and_prints_no_content() {
    let receiver = Receiver::start();
    let send = format!("send {} --output json", receiver.address);
    let sent = [(); 2].map(|()| assert_prints(test_message(&send), &[r#""code":"AA""#]));
    let ids = sent.map(|json| serde_json::from_str::<Value>(&json).unwrap()["control_id"].clone());
    assert_ne!(ids[0], ids[1]);

    let mut device = TcpStream::connect(receiver.address).unwrap();
    device.set_read_timeout(Some(WAIT_MAX)).unwrap();
    for (processing_id, expected) in [("P", "MSA|AR|7|"), ("", "MSA|AR|7|"), ("T", "MSA|AA|7\r")] {
        let header = format!("MSH|^~\\&|MON||||2027||ADT^A01|7|{processing_id}|2.5");
        device
            .write_all(&mllp(&format!("{header}\rPID|1||4711||Canary\r")))
            .unwrap();
        let answer = String::from_utf8(read_mllp(&mut device).unwrap()).unwrap();
        assert!(answer.contains(expected), "{answer:?}");
    }
    device.write_all(b"GET /Canary HTTP/1.1\r\n\r\n").unwrap();
    assert_eq!(read_mllp(&mut device), None);

    let printed = receiver.printed();
    for expected in [
        "discarded",
        ids[0].as_str().unwrap(),
        "ADT^A01  7",
        "no HL7",
    ] {
        assert!(printed.contains(expected), "{expected}: {printed}");
    }
    assert!(!printed.contains("Canary") && !printed.contains("PATIENT"));

    let again = test_message(&format!("receive {}", receiver.address));
    assert_refused(&again, "PORT_IN_USE", "choose another port");
}

#[test]
fn the_receiver_refuses_an_address_that_devices_could_reach() {
    // No host has it, so nothing would be bound without the check either.
    let output = test_message("receive 192.0.2.7:2575");
    assert_refused(&output, "INVALID_ARGUMENT", "is no loopback address");
}

#[test]
fn the_sender_fails_unless_the_answer_accepts_its_message() {
    let closed = test_message(&format!("send {}", free_address()));
    assert_refused(&closed, "UNAVAILABLE", "nothing listens there");

    for (answer, reason, expected) in [
        ("MSA|AE|ID", "CHECK_FAILED", "answered AE"),
        ("MSA|AA|other", "CHECK_FAILED", "does not name this message"),
        ("PID|1", "CHECK_FAILED", "no HL7 acknowledgement"),
        ("unframed", "CHECK_FAILED", "without complete MLLP framing"),
        ("close", "UNAVAILABLE", "closed the connection"),
        ("reset", "UNAVAILABLE", "reset the connection"),
        ("silent", "DEADLINE", "did not answer within 1 s"),
    ] {
        assert_refused(&send_to(answer), reason, expected);
    }
    assert_prints(send_to("MSA|CA|ID"), &["answer: CA (accepted)"]);
}

/// Sends to a server that answers with this segment, or behaves so.
fn send_to(answer: &'static str) -> Output {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let port = listener.local_addr().unwrap().port();

    let server = std::thread::spawn(move || {
        let (mut stream, _) = listener.accept().unwrap();
        if answer == "reset" {
            // A socket that is closed with unread bytes sends a reset.
            stream.peek(&mut [0]).unwrap();
            return;
        }

        let message = String::from_utf8(read_mllp(&mut stream).unwrap()).unwrap();
        let fields: Vec<_> = message.split('|').collect();
        assert!(fields[10] == "T" && message.contains("|TEST-1||TEST^PATIENT"));
        if answer == "silent" {
            read_mllp(&mut stream);
        } else if answer == "unframed" {
            stream
                .write_all(b"MSH|^~\\&|||||2027||ACK|1|T|2.5\rMSA|AA|1\r")
                .unwrap();
        } else if answer != "close" {
            let segment = answer.replace("|ID", &format!("|{}", fields[9]));
            let text = format!("MSH|^~\\&|||||2027||ACK|1|T|2.5\r{segment}\r");
            stream.write_all(&mllp(&text)).unwrap();
        }
    });

    let timeout = if answer == "silent" { 1 } else { 60 };
    let output = test_message(&format!("send {port} --timeout {timeout}"));
    server.join().unwrap();
    output
}
