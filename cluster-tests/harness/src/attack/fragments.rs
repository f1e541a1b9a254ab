//! A ClientHello in the smallest pieces (RUSTSEC-2024-0399): TLS allows a handshake message to be
//! spread over records, and TCP a record over segments.

use std::io::{Read, Write};
use std::net::{SocketAddr, TcpStream};
use std::sync::Arc;

use net::tls::server_name;
use rustls::{ClientConfig, ClientConnection};

use crate::process::wait::DEADLINE;

/// How the hello is cut.
#[derive(Clone, Copy, Debug)]
pub enum Cut {
    /// Into TLS records with this many bytes of it each.
    Records(usize),
    /// Into TCP segments of this many bytes.
    Segments(usize),
}

/// What the server sent first.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FirstReply {
    /// A handshake record: its hello.
    Hello,
    Alert,
    Closed,
}

/// Sends a ClientHello in pieces; returns how the server responded.
///
/// # Panics
/// When the port is closed, or nothing comes back.
pub fn send_client_hello(address: SocketAddr, config: &ClientConfig, cut: Cut) -> FirstReply {
    let hello = client_hello(config);
    let pieces: Vec<Vec<u8>> = match cut {
        Cut::Segments(size) => hello.chunks(size).map(<[u8]>::to_vec).collect(),
        Cut::Records(size) => hello[RECORD_HEAD..].chunks(size).map(record).collect(),
    };
    let mut stream = TcpStream::connect(address).expect("it listens");
    stream.set_nodelay(true).expect("a socket");
    stream.set_read_timeout(Some(DEADLINE)).expect("a socket");
    for piece in pieces {
        if stream.write_all(&piece).is_err() {
            break;
        }
    }
    let mut first = [0];
    match stream.read(&mut first) {
        Ok(1) if first[0] == HANDSHAKE => FirstReply::Hello,
        Ok(1) => FirstReply::Alert,
        Ok(_) => FirstReply::Closed,
        Err(error) if error.kind() == std::io::ErrorKind::WouldBlock => {
            panic!("no answer to a hello cut as {cut:?}")
        }
        Err(_) => FirstReply::Closed,
    }
}

/// The first record of a client.
fn client_hello(config: &ClientConfig) -> Vec<u8> {
    let config = Arc::new(config.clone());
    let mut connection = ClientConnection::new(config, server_name()).expect("a name");
    let mut hello = Vec::new();
    connection.write_tls(&mut hello).expect("memory takes it");
    hello
}

fn record(part: &[u8]) -> Vec<u8> {
    let length = u16::try_from(part.len()).expect("one record");
    let mut record = vec![HANDSHAKE, 3, 1];
    record.extend(length.to_be_bytes());
    record.extend_from_slice(part);
    record
}

const RECORD_HEAD: usize = 5;
/// The type of a record that contains a handshake message.
const HANDSHAKE: u8 = 22;
