//! The PROXY protocol, versions 1 and 2 (haproxy's `proxy-protocol.txt`): a header in front of a
//! connection's first byte that names the real client, and where it connected to. The edge removes
//! one where a route expects it; the core writes one where a service needs it.
//!
//! Nothing is guessed: an expected header must be there, and no header is searched for otherwise.
//! What a header of version 2 contains besides addresses is skipped, and takes no memory.

#[cfg(test)]
mod tests;

use std::io;
use std::net::SocketAddr;
use std::time::Duration;

use ppp::{HeaderResult, v1, v2};
use tokio::net::TcpStream;

use crate::config::file::ProxyVersion;

/// Who has connected, and where to.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Addresses {
    pub source: SocketAddr,
    pub destination: SocketAddr,
}

/// Why there is no header. The connection is reset.
#[derive(Debug, thiserror::Error)]
pub enum HeaderError {
    #[error("the connection begins with something else: check that the proxy sends the header")]
    Missing,
    /// It is longer than a header of version 1 can be.
    #[error("the header's line has more than {LINE_BYTES_MAX} bytes: check what the proxy sends")]
    TooLong,
    #[error("the header is malformed")]
    Malformed,
    #[error("the connection ended inside of the header")]
    Cut,
    #[error("the header did not arrive within {0:?}")]
    Late(Duration),
    #[error("the connection has failed")]
    Lost(#[from] io::Error),
}

/// Takes the header off a connection, and not a byte behind it. `None` when the connection is the
/// sender's own, as for a health check: it sends no addresses, or nothing at all.
pub(crate) async fn read_header(
    tcp: &TcpStream,
    timeout: Duration,
) -> Result<Option<Addresses>, HeaderError> {
    match tokio::time::timeout(timeout, read(tcp)).await {
        Ok(read) => read,
        Err(_) => Err(HeaderError::Late(timeout)),
    }
}

async fn read(tcp: &TcpStream) -> Result<Option<Addresses>, HeaderError> {
    let mut buffer = [0; HEADER_BUFFER_BYTES];
    let mut held = 0;
    let whole = loop {
        // Looked at first, since what is behind the header is the device's.
        let seen = match tcp.peek(&mut buffer[held..]).await {
            // A port check connects and closes.
            Ok(0) if held == 0 => return Ok(None),
            Err(error) if held == 0 && error.kind() == io::ErrorKind::ConnectionReset => {
                return Ok(None);
            }
            Ok(0) => return Err(HeaderError::Cut),
            seen => held + seen?,
        };
        let end = end(&buffer[..seen])?;
        let upto = end.map_or(seen, |end| end.min(seen));
        held += tcp.try_read(&mut buffer[held..upto])?;
        if let Some(end) = end {
            break end;
        }
    };
    // What follows the addresses is dropped piece by piece.
    while held < whole {
        tcp.readable().await?;
        let stored = held.min(ADDRESSES_END);
        let capacity = (whole - held).min(buffer.len() - stored);
        match tcp.try_read(&mut buffer[stored..stored + capacity]) {
            Ok(0) => return Err(HeaderError::Cut),
            Ok(count) => held += count,
            Err(error) if error.kind() == io::ErrorKind::WouldBlock => {}
            Err(error) => return Err(error.into()),
        }
    }
    parse(without_more(&mut buffer, whole))
}

/// A whole header, without what one of version 2 says besides addresses.
fn without_more(buffer: &mut [u8; HEADER_BUFFER_BYTES], whole: usize) -> &[u8] {
    if !buffer.starts_with(v2::PROTOCOL_PREFIX) {
        return &buffer[..whole];
    }
    let addresses = match buffer[13] >> 4 {
        1 => 12,
        2 => 36,
        3 => 216,
        _ => 0,
    };
    let stored = addresses.min(whole - FIXED_BYTES);
    buffer[14..FIXED_BYTES].copy_from_slice(&(stored as u16).to_be_bytes());
    &buffer[..FIXED_BYTES + stored]
}

/// Where the header ends that these bytes begin, also when it is not complete; `None` when they are
/// too few to know.
///
/// # Errors
/// They begin none, or a line that is too long.
pub fn end(bytes: &[u8]) -> Result<Option<usize>, HeaderError> {
    let begin = |mark: &[u8]| bytes.iter().zip(mark).all(|(byte, mark)| byte == mark);
    if begin(v2::PROTOCOL_PREFIX) {
        let Some(&[high, low]) = bytes.get(14..16) else {
            return Ok(None);
        };
        return Ok(Some(
            FIXED_BYTES + usize::from(u16::from_be_bytes([high, low])),
        ));
    }
    if !begin(b"PROXY ") {
        return Err(HeaderError::Missing);
    }
    let line = &bytes[..bytes.len().min(LINE_BYTES_MAX)];
    match line.windows(2).position(|two| two == b"\r\n") {
        Some(at) => Ok(Some(at + 2)),
        None if line.len() == LINE_BYTES_MAX => Err(HeaderError::TooLong),
        None => Ok(None),
    }
}

/// Reads a whole header.
pub fn parse(header: &[u8]) -> Result<Option<Addresses>, HeaderError> {
    let (source, destination) = match HeaderResult::parse(header) {
        HeaderResult::V1(Ok(header)) => match header.addresses {
            v1::Addresses::Unknown => return Ok(None),
            v1::Addresses::Tcp4(ip) => tcp4(ip),
            v1::Addresses::Tcp6(ip) => tcp6(ip),
        },
        HeaderResult::V2(Ok(header)) => match (header.command, header.protocol, header.addresses) {
            (v2::Command::Local, _, _) => return Ok(None),
            (v2::Command::Proxy, _, v2::Addresses::Unspecified) => return Ok(None),
            (v2::Command::Proxy, v2::Protocol::Stream, v2::Addresses::IPv4(ip)) => tcp4(ip),
            (v2::Command::Proxy, v2::Protocol::Stream, v2::Addresses::IPv6(ip)) => tcp6(ip),
            // Of another kind than the connection that it precedes.
            (v2::Command::Proxy, _, _) => return Err(HeaderError::Malformed),
        },
        HeaderResult::V1(Err(_)) | HeaderResult::V2(Err(_)) => return Err(HeaderError::Malformed),
    };
    Ok(Some(Addresses {
        source,
        destination,
    }))
}

/// The header with these addresses; with none where one of them is not known.
pub(crate) fn header(
    version: ProxyVersion,
    source: Option<SocketAddr>,
    destination: Option<SocketAddr>,
) -> Vec<u8> {
    let addresses = source.zip(destination);
    match version {
        ProxyVersion::V1 => {
            let addresses = addresses.map_or(v1::Addresses::Unknown, v1::Addresses::from);
            addresses.to_string().into_bytes()
        }
        ProxyVersion::V2 => {
            let addresses = addresses.map_or(v2::Addresses::Unspecified, v2::Addresses::from);
            let protocol = if addresses.is_empty() {
                v2::Protocol::Unspecified
            } else {
                v2::Protocol::Stream
            };
            let command = v2::Version::Two | v2::Command::Proxy;
            let header = v2::Builder::with_addresses(command, protocol, addresses);
            header.build().expect("two addresses are short")
        }
    }
}

fn tcp4(ip: v1::IPv4) -> (SocketAddr, SocketAddr) {
    (
        (ip.source_address, ip.source_port).into(),
        (ip.destination_address, ip.destination_port).into(),
    )
}

/// A proxy that listens for both families writes addresses of IPv4 as IPv6.
fn tcp6(ip: v1::IPv6) -> (SocketAddr, SocketAddr) {
    (
        (ip.source_address.to_canonical(), ip.source_port).into(),
        (ip.destination_address.to_canonical(), ip.destination_port).into(),
    )
}

/// The longest line of version 1, its end included.
const LINE_BYTES_MAX: usize = 107;

/// What each header of version 2 begins with: the mark, its kind and its length.
const FIXED_BYTES: usize = 16;

/// Where the longest addresses of version 2 end.
const ADDRESSES_END: usize = FIXED_BYTES + 216;

/// What is held of a header, however long it is.
const HEADER_BUFFER_BYTES: usize = 512;
const _: () = assert!(LINE_BYTES_MAX <= HEADER_BUFFER_BYTES && ADDRESSES_END < HEADER_BUFFER_BYTES);
