//! The load of a soak: messages, KMS calls, queries and rotations, each at its own fixed rate.

use std::error::Error;
use std::net::SocketAddr;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::mpsc::Sender;
use std::time::{Duration, Instant};

use envelope::context::EncryptionContext;
use kms_client::Client;
use sys::clock::monotonic;

use super::clients::Clients;
use crate::peers::hl7::{self, Hl7Client};
use crate::process::wait;
use crate::stack::Stack;

/// A call that is repeated. It gets the number of the repetition.
pub(super) struct Load<'a> {
    name: &'static str,
    period: Duration,
    call: Box<dyn FnMut(usize) -> CallResult + Send + 'a>,
}

/// The name of a load, and the latency or the error of one call.
pub(super) type Outcome = (&'static str, Result<Duration, String>);

type CallResult = Result<(), Box<dyn Error>>;

/// The answered messages of all devices.
#[derive(Default)]
pub(super) struct Traffic {
    pub(super) messages: AtomicU64,
    pub(super) bytes_sent: AtomicU64,
    pub(super) bytes_answered: AtomicU64,
}

/// Messages, KMS calls, queries and rotations. `ports` are those of [`DEVICES`].
pub(super) fn mixed<'a>(
    stack: &'a Stack,
    ports: [SocketAddr; 4],
    traffic: &'a Traffic,
) -> Vec<Load<'a>> {
    stack.json(&["key", "create", KEY]);

    let mut loads = messages(ports, traffic, CALL_PERIOD);
    loads.extend([
        encrypt_and_decrypt(stack),
        Load::new("collector-query", QUERY_PERIOD, move |_| {
            command(stack, &["device", "list"])?;
            command(stack, &["finding", "list"])
        }),
        Load::new("key-rotation", KEY_PERIOD, move |number| {
            let key = format!("device/{}", DEVICES[number % DEVICES.len()]);
            command(stack, &["key", "rotate", &key])?;
            command(stack, &["key", "rotate", KEY])
        }),
        Load::new("root-key-rotation", ROOT_KEY_PERIOD, move |_| {
            command(stack, &["seal", "rotate", "root"])
        }),
    ]);
    loads
}

/// Messages, an application's calls and an open console. Nothing here causes a snapshot.
pub(super) fn constant<'a>(
    clients: &'a Clients,
    ports: [SocketAddr; 4],
    traffic: &'a Traffic,
) -> Vec<Load<'a>> {
    let encryption = Load::new("agent-encrypt", CONSTANT_PERIOD, move |_| {
        let response = clients.agent.encrypt();
        if !response.starts_with("HTTP/1.1 200") {
            return Err(response.into());
        }
        Ok(())
    });

    let overview = Load::new("console-overview", QUERY_PERIOD, move |_| {
        let overview = clients.console.get("overview");
        if overview["totals"]["devices"] != DEVICES.len() {
            return Err(overview.to_string().into());
        }
        Ok(())
    });

    let mut loads = messages(ports, traffic, CONSTANT_PERIOD);
    loads.extend([encryption, overview]);
    loads
}

fn messages(ports: [SocketAddr; 4], traffic: &Traffic, period: Duration) -> Vec<Load<'_>> {
    let lasting = |port: SocketAddr| {
        let mut open = None;
        Load::new("lasting-connection", period, move |number| {
            // A connection that failed is not put back, so the next message opens another.
            let mut client = open.take().map_or_else(|| Hl7Client::open(port), Ok)?;
            traffic.exchange(&mut client, number)?;
            open = Some(client);
            Ok(())
        })
    };
    let reconnecting = |port: SocketAddr| {
        Load::new("new-connection", period, move |number| {
            traffic.exchange(&mut Hl7Client::open(port)?, number)
        })
    };
    vec![
        lasting(ports[0]),
        lasting(ports[1]),
        reconnecting(ports[2]),
        reconnecting(ports[3]),
    ]
}

impl<'a> Load<'a> {
    fn new(
        name: &'static str,
        period: Duration,
        call: impl FnMut(usize) -> CallResult + Send + 'a,
    ) -> Self {
        Self {
            name,
            period,
            call: Box::new(call),
        }
    }

    /// Calls at once, and then once a period until `end` or until nobody receives the outcomes.
    pub(super) fn repeat(mut self, end: Instant, outcomes: &Sender<Outcome>) {
        for number in 0.. {
            let begun = monotonic();
            let outcome = match (self.call)(number) {
                Ok(()) => Ok(begun.elapsed()),
                Err(error) => Err(error.to_string()),
            };
            if outcomes.send((self.name, outcome)).is_err() {
                return;
            }
            let next = end.min(begun + self.period);
            std::thread::sleep(next.saturating_duration_since(monotonic()));
            if monotonic() >= end {
                return;
            }
        }
    }
}

impl Traffic {
    fn exchange(&self, client: &mut Hl7Client, number: usize) -> CallResult {
        let message = hl7::message(&number.to_string(), "SOAK^TEST");
        let answer = client.exchange(&message, wait::DEADLINE)?;
        if !String::from_utf8_lossy(&answer).contains(&format!("MSA|AA|{number}\r")) {
            return Err(format!("message {number} got the answer to another").into());
        }
        self.messages.fetch_add(1, Ordering::Relaxed);
        self.bytes_sent
            .fetch_add(message.len() as u64, Ordering::Relaxed);
        self.bytes_answered
            .fetch_add(answer.len() as u64, Ordering::Relaxed);
        Ok(())
    }
}

fn encrypt_and_decrypt<'a>(stack: &Stack) -> Load<'a> {
    let runtime = tokio::runtime::Runtime::new().expect("a runtime");
    let client = runtime.block_on(async { Client::open(stack.dir().join("operator")) });
    let client = client.expect("the operator's identity");
    Load::new("encrypt-decrypt", CALL_PERIOD, move |number| {
        let plaintext = number.to_be_bytes();
        let context = EncryptionContext::new();
        let encrypted = runtime.block_on(client.encrypt(KEY, &plaintext, &context))?;
        let decrypted = runtime.block_on(client.decrypt(&encrypted.blob, &context))?;
        if decrypted.plaintext.expose() != plaintext.as_slice() {
            return Err("another plaintext came back".into());
        }
        Ok(())
    })
}

fn command(stack: &Stack, arguments: &[&str]) -> CallResult {
    let output = stack.ward(arguments);
    if output.status.success() {
        return Ok(());
    }
    Err(String::from_utf8_lossy(&output.stderr).into_owned().into())
}

pub(super) const DEVICES: [&str; 4] = ["mon-1", "mon-2", "lab-1", "lab-2"];
const KEY: &str = "soak";
const CALL_PERIOD: Duration = Duration::from_millis(200);
const CONSTANT_PERIOD: Duration = Duration::from_secs(1);
const QUERY_PERIOD: Duration = Duration::from_secs(15);
const KEY_PERIOD: Duration = Duration::from_mins(1);
const ROOT_KEY_PERIOD: Duration = Duration::from_mins(10);
