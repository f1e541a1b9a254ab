//! HTTP/2 frame by frame (RFC 9113), for what no client library would send.

use std::io;
use std::sync::Arc;

use net::tls::server_name;
use rustls::ClientConfig;
use tokio::io::{AsyncReadExt, AsyncWriteExt, ReadHalf, WriteHalf};
use tokio::net::TcpStream;
use tokio::task::JoinHandle;
use tokio_rustls::TlsConnector;
use tokio_rustls::client::TlsStream;

type Stream = TlsStream<TcpStream>;

/// A connection on which frames are sent as they are.
pub struct FrameConnection {
    sending: WriteHalf<Stream>,
    reading: Replies,
}

/// What is done with what the other side sends.
enum Replies {
    /// They are read and counted.
    Counted(JoinHandle<u64>),
    /// They are not read, so that they fill every buffer on the way.
    Unread(ReadHalf<Stream>),
}

impl FrameConnection {
    /// Connects, and sends the HTTP/2 preface. With `reads_replies`, what comes back is read.
    ///
    /// # Panics
    /// When the connection or the handshake fails.
    pub async fn connect(address: &str, config: ClientConfig, takes_answers: bool) -> Self {
        let stream = TcpStream::connect(address).await.expect("it listens");
        stream.set_nodelay(true).expect("a socket");
        let tls = TlsConnector::from(Arc::new(config));
        let stream = tls.connect(server_name(), stream).await;
        let (reading, sending) = tokio::io::split(stream.expect("a handshake"));
        let reading = if takes_answers {
            Replies::Counted(sys::task::spawn("answers", count(reading)))
        } else {
            Replies::Unread(reading)
        };
        let mut frames = Self { sending, reading };
        let greeting = [PREFACE, &frame(SETTINGS, 0, 0, &[])[..]].concat();
        frames.send(&greeting).await.expect("a fresh connection");
        frames
    }

    /// Sends bytes.
    ///
    /// # Errors
    /// When the other side has ended the connection.
    pub async fn send(&mut self, bytes: &[u8]) -> io::Result<()> {
        self.sending.write_all(bytes).await?;
        self.sending.flush().await
    }

    /// Closes the connection; returns how many bytes came back, where they were read.
    ///
    /// # Panics
    /// When the reading panicked.
    pub async fn end(mut self) -> u64 {
        // The other side may have ended it before.
        drop(self.sending.shutdown().await);
        match self.reading {
            Replies::Counted(counting) => counting.await.expect("counting does not panic"),
            Replies::Unread(unread) => {
                drop(unread);
                0
            }
        }
    }
}

async fn count(mut reading: ReadHalf<Stream>) -> u64 {
    let mut bytes = 0;
    let mut buffer = vec![0; 16 * 1024];
    // Any end will do: being cut off is one of the answers.
    while let Ok(read @ 1..) = reading.read(&mut buffer).await {
        bytes += read as u64;
    }
    bytes
}

/// One frame.
///
/// # Panics
/// When the payload is longer than a frame can be.
#[must_use]
pub fn frame(kind: u8, flags: u8, stream: u32, payload: &[u8]) -> Vec<u8> {
    let length = u32::try_from(payload.len()).expect("short enough");
    assert!(length < 1 << 24, "short enough");
    let mut frame = length.to_be_bytes()[1..].to_vec();
    frame.extend([kind, flags]);
    frame.extend(stream.to_be_bytes());
    frame.extend_from_slice(payload);
    frame
}

/// The header block of a gRPC call, without any table (RFC 7541): every byte as it is.
///
/// # Panics
/// When the path is longer than 126 bytes.
#[must_use]
pub fn request_headers(path: &str) -> Vec<u8> {
    let text = |text: &str| {
        let length = u8::try_from(text.len()).ok().filter(|length| *length < 127);
        [&[length.expect("a short text")], text.as_bytes()].concat()
    };
    // `:method: POST` and `:scheme: https` of the static table, then literals.
    let mut block = vec![0x83, 0x87];
    for (name, value) in [(1, "node.test"), (4, path)] {
        block.push(name);
        block.extend(text(value));
    }
    for (name, value) in [("content-type", "application/grpc"), ("te", "trailers")] {
        block.push(0);
        block.extend(text(name));
        block.extend(text(value));
    }
    block
}

/// What a client begins with.
const PREFACE: &[u8] = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n";

/// Types of frames.
pub const DATA: u8 = 0;
pub const HEADERS: u8 = 1;
pub const RST_STREAM: u8 = 3;
pub const SETTINGS: u8 = 4;
pub const PING: u8 = 6;
pub const WINDOW_UPDATE: u8 = 8;
pub const CONTINUATION: u8 = 9;

/// The flag of the last frame with headers.
pub const END_HEADERS: u8 = 4;
