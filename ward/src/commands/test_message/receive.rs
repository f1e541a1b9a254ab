//! `ward test-message receive`: acknowledges test messages, and discards them.
//!
//! A device deletes a message that was acknowledged. So this receiver listens only on loopback, and
//! since a route can still lead a device to it, it accepts only what is marked as a test.

use std::io;
use std::net::{SocketAddr, ToSocketAddrs};
use std::pin::pin;
use std::time::Duration;

use archive_access::replay::Connection;
use clap::Args;
use common::text::counted;
use common::time::rfc3339_or_unknown;
use futures::StreamExt;
use futures::stream::FuturesUnordered;
use net::address::HostPort;
use net::limiter::KeyedLimiter;
use net::listener::{Accepted, Listener};
use protocols::hl7::message::{Message, frame_length};
use protocols::hl7::received::{ReceivedHeader, Reply};
use serde::Serialize;
use sys::terminal::visible_value;
use tokio::net::TcpListener;

use super::values;
use crate::error::{Failure, Reason};
use crate::output::{Format, Output, print, print_note};
use crate::time::shown_again;

/// Where to listen.
#[derive(Args, Debug)]
pub(crate) struct ReceiveArguments {
    /// A loopback address as HOST:PORT, or a port of 127.0.0.1.
    #[arg(value_name = "ADDRESS", value_parser = values::address)]
    address: HostPort,
}

/// Serves until SIGINT or SIGTERM.
pub(super) async fn run(format: Format, arguments: &ReceiveArguments) -> Result<(), Failure> {
    let mut stop = pin!(sys::shutdown::requested(false));
    let address = loopback(&arguments.address)?;
    let failed = |error| not_bound(address, &error);
    let tcp = TcpListener::bind(address).await.map_err(failed)?;
    let bound = tcp.local_addr().map_err(failed)?;

    print_note(format_args!(
        "Listening on {bound} for HL7 test messages. Each is acknowledged and then discarded."
    ));
    print_note("Production messages are rejected. Ctrl-C stops it.");

    let listener = Listener::new("test messages", tcp);
    let limiter = KeyedLimiter::new(CONNECTIONS_MAX, CONNECTIONS_MAX);
    let mut connections = FuturesUnordered::new();
    loop {
        tokio::select! {
            accepted = listener.accept(&limiter) => match accepted {
                Ok(accepted) => connections.push(serve(format, accepted)),
                Err(error) => print_note(error),
            },
            Some(served) = connections.next() => served?,
            stopped = &mut stop => {
                return stopped.map_err(|error| Failure::io("the signals", &error));
            }
        }
    }
}

/// Resolves the address, and refuses one that other hosts can reach.
fn loopback(typed: &HostPort) -> Result<SocketAddr, Failure> {
    let found = typed.to_string().to_socket_addrs().into_iter().flatten();
    let found = found.filter(|address| address.ip().is_loopback());

    // `localhost` has both families, and a sender's bare port means IPv4.
    found.min_by_key(SocketAddr::is_ipv6).ok_or_else(|| {
        let sentence = format!(
            "{typed} is no loopback address. A real device that reached this receiver could have \
             its messages acknowledged and discarded: listen on 127.0.0.1:{}",
            typed.port()
        );
        Failure::new(Reason::INVALID_ARGUMENT, sentence)
    })
}

fn not_bound(address: SocketAddr, error: &io::Error) -> Failure {
    if error.kind() == io::ErrorKind::AddrInUse {
        let sentence = format!(
            "{address} is in use by another program: stop it (see `ss -ltnp`), or choose another \
             port. Behind a route, the receiver takes the server's address, not the listener's"
        );
        return Failure::new(Reason::PORT_IN_USE, sentence);
    }

    let sentence =
        format!("cannot listen on {address}: {error}; try a port above 1023 of 127.0.0.1");
    Failure::new(Reason::INVALID_ARGUMENT, sentence)
}

/// Answers the messages of one connection. It fails only for what concerns all connections.
async fn serve(format: Format, accepted: Accepted) -> Result<(), Failure> {
    let _permit = accepted.permit;
    let mut connection = Connection::accepted(accepted.tcp, WRITE_TIMEOUT);

    while let Ok(frame) = connection.receive(frame_or_other).await {
        let message = Message::in_frame(&frame);
        let headers = message.as_ref().map(ReceivedHeader::all_in);
        let Some(headers) = headers.filter(|all| !all.is_empty()) else {
            print_note(
                "A connection was closed: it sent no HL7 in MLLP, but perhaps TLS or DICOM.",
            );
            return Ok(());
        };

        // Some senders take one answer for a whole batch.
        let is_test = headers.iter().all(ReceivedHeader::is_test);
        let (code, text) = if is_test {
            ("AA", "")
        } else {
            ("AR", REJECTION)
        };

        for header in &headers {
            print(format, &ReceivedView::new(header, &frame, code))?;
            let answer = header.acknowledgement(&Reply {
                time: &values::now(),
                control_id: &values::new_control_id()?,
                code,
                text,
            });
            if connection.send(&answer).await.is_err() {
                return Ok(());
            }
        }
    }

    if connection.has_unread_text() {
        print_note("A connection ended within a message, or its message has more than 4 MiB.");
    }
    Ok(())
}

/// The length of the next frame. Bytes that begin no frame count as one, so that their sender does
/// not wait in vain.
fn frame_or_other(bytes: &[u8]) -> Option<usize> {
    match bytes.trim_ascii_start() {
        [] => None,
        [START_OF_BLOCK, ..] => frame_length(bytes),
        _ => Some(bytes.len()),
    }
}

/// A message without its content.
#[derive(Serialize)]
struct ReceivedView {
    time: String,
    /// Such as `ORU^R01`; null if MSH-9 has none.
    #[serde(rename = "type")]
    kind: Option<String>,
    control_id: String,
    /// Of its frame, from the first mark to the last.
    bytes: usize,
    /// Of the answer.
    code: &'static str,
}

impl ReceivedView {
    fn new(header: &ReceivedHeader<'_>, frame: &[u8], code: &'static str) -> Self {
        let control_id = String::from_utf8_lossy(header.control_id());

        Self {
            time: rfc3339_or_unknown(sys::clock::wall_ms()),
            kind: header.kind(),
            control_id: control_id.chars().take(CONTROL_ID_SHOWN_MAX).collect(),
            bytes: Message::in_frame(frame).map_or(frame.len(), |it| it.framed().len()),
            code,
        }
    }
}

impl Output for ReceivedView {
    fn text(&self) -> String {
        let remark = if self.code == "AA" {
            ""
        } else {
            " (not a test message)"
        };

        format!(
            "{}  {}  {}  {}  answered {}{remark}\n",
            shown_again(&self.time),
            self.kind.as_deref().unwrap_or("-"),
            visible_value(&self.control_id),
            counted(self.bytes as u64, "byte"),
            self.code
        )
    }
}

/// MSA-3 has at most 80 characters.
const REJECTION: &str = "This test receiver discards messages and takes none for production";

const START_OF_BLOCK: u8 = 0x0b;

/// Enough for a UUID. A malformed header may have other text in that field.
const CONTROL_ID_SHOWN_MAX: usize = 40;
const CONNECTIONS_MAX: usize = 64;
const WRITE_TIMEOUT: Duration = Duration::from_secs(30);
