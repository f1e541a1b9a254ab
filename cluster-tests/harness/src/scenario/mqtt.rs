//! mosquitto's broker and clients on both ends of an `mqtt` route, in both versions and all
//! qualities of service. The archive must equal the stream, and have none of it in clear.

use std::collections::BTreeMap;
use std::fs;
use std::net::{SocketAddr, TcpStream};
use std::path::Path;
use std::process::{Command, Stdio};

use crate::peers::recorder::{Recorder, assert_archived, assert_encrypted};
use crate::process::ports::free_address;
use crate::process::programs::KillOnDrop;
use crate::process::wait;
use crate::stack::Plan;

/// What has to be installed.
pub const TOOLS: &str = "mosquitto (install mosquitto and mosquitto-clients)";

#[derive(Debug)]
pub struct Report {
    /// Messages that were published, and that a subscriber received.
    pub messages: (usize, usize),
    /// Objects by packet.
    pub objects: BTreeMap<String, usize>,
}

/// Runs it with so many messages; `None` when a tool is missing.
///
/// # Panics
/// When anything differs.
pub fn run(ward: &Path, dir: &Path, messages: usize) -> Option<Report> {
    for tool in ["mosquitto", "mosquitto_pub", "mosquitto_sub"] {
        // They answer help with different codes.
        let mut help = Command::new(tool);
        let help = help.arg("--help").stdout(Stdio::null());
        help.stderr(Stdio::null()).status().ok()?;
    }
    let broker = free_address();
    let config = dir.join("mosquitto.conf");
    let port = broker.port();
    let text = format!("listener {port} 127.0.0.1\nallow_anonymous true\npersistence false\n");
    fs::write(&config, text).expect("a writable folder");
    let mut serve = Command::new("mosquitto");
    let _broker = KillOnDrop::start(serve.arg("-c").arg(&config));
    wait::until("the broker listens", || TcpStream::connect(broker).ok());

    let mut plan = Plan::new(ward, dir.join("data")).nodes(1);
    let recorder = Recorder::start(plan.route("mon-1", "mqtt", broker));
    let stack = plan.start();
    let mut sent = Vec::new();
    for number in 0..messages {
        let topic = format!("{TOPIC}/{number}/hr");
        let text = format!("{number} /min");
        publish(recorder.address, number, &topic, &text);
        // With quality 0 the client ends before the broker has read its message. The broker drops
        // what is unread of a connection when the next client with the same name arrives.
        recorder.wait_for_ends();
        sent.push(format!("{topic} {text}"));
    }
    // The broker retains each one for later subscribers.
    let mut got = subscribe(recorder.address, messages);
    got.sort();
    sent.sort();
    assert_eq!(got, sent, "what was published is what the subscriber got");

    let transcripts = recorder.transcripts();
    let objects = assert_archived(&stack, &transcripts);
    assert_encrypted(
        &stack.stop().dir,
        &transcripts,
        &[TOPIC, CLIENT, USER, PASSWORD],
    );
    let messages = (sent.len(), got.len());
    Some(Report { messages, objects })
}

fn publish(to: SocketAddr, number: usize, topic: &str, text: &str) {
    let mut publish = client("mosquitto_pub", to, number);
    publish.args(["--retain", "--topic", topic, "--message", text]);
    let status = publish.status().expect("the tool can be started");
    assert!(status.success(), "mosquitto_pub ended with {status}");
}

fn subscribe(to: SocketAddr, messages: usize) -> Vec<String> {
    // It closes after the last message, and resets the connection where the broker would still
    // answer, as with the highest quality.
    let mut subscribe = client("mosquitto_sub", to, 1);
    subscribe.args(["--topic", &format!("{TOPIC}/#")]);
    subscribe.args(["-F", "%t %p", "-W", "60"]);
    let output = subscribe.args(["-C", &messages.to_string()]).output();
    let output = output.expect("the tool can be started");
    let text = String::from_utf8(output.stdout).expect("text");
    text.lines().map(str::to_owned).collect()
}

/// A client with a name and a password, whose version and quality of service go by a number.
fn client(tool: &str, to: SocketAddr, number: usize) -> Command {
    let version = ["mqttv311", "mqttv5"][number / 3 % 2];
    let quality = (number % 3).to_string();
    let mut client = Command::new(tool);
    client.args(["-h", "127.0.0.1", "-p", &to.port().to_string()]);
    client.args(["-V", version, "-q", &quality, "-i", CLIENT]);
    client.args(["-u", USER, "-P", PASSWORD]);
    client
}

/// Texts that each client sends and no file may contain.
const TOPIC: &str = "ward-3/patient";
const CLIENT: &str = "doe-monitor";
const USER: &str = "anna-doe";
const PASSWORD: &str = "annas-password";
