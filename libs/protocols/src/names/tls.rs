//! The version in a server's hello (RFC 8446 §4.1.3 and §4.2.1), for TLS that passes unchanged.

use super::disclosure::{Disclosure, Grammar};
use crate::cursor::Step;

/// The first record of a server.
pub(super) struct Tls;

impl Grammar for Tls {
    fn step(&mut self, bytes: &[u8], found: &mut dyn FnMut(Disclosure<'_>)) -> Step {
        let Some(([kind, major, _, length @ ..], rest)) = bytes.split_first_chunk::<5>() else {
            return Step::Short;
        };
        let length = usize::from(u16::from_be_bytes(*length));
        match (*kind, *major, rest.get(..length)) {
            (HANDSHAKE | ALERT, 3, None) => return Step::Short,
            (HANDSHAKE, 3, Some(record)) => {
                if let Some(version) = version(record) {
                    found(Disclosure::TlsVersion(version));
                }
            }
            // A warning may precede the hello.
            (ALERT, 3, Some(_)) => return Step::pass(5 + length),
            _ => found(Disclosure::TlsVersion("none")),
        }
        Step::End
    }
}

fn version(record: &[u8]) -> Option<&'static str> {
    let ([SERVER_HELLO, 0, length @ ..], rest) = record.split_first_chunk::<4>()? else {
        return None;
    };
    let hello = rest.get(..u16::from_be_bytes(*length).into())?;
    match selected_version(hello).or(hello.get(..2))? {
        [3, 0] => Some("SSL 3"),
        [3, 1] => Some("TLS 1.0"),
        [3, 2] => Some("TLS 1.1"),
        [3, 3] => Some("TLS 1.2"),
        [3, 4] => Some("TLS 1.3"),
        _ => None,
    }
}

/// The value of the extension `supported_versions`.
fn selected_version(hello: &[u8]) -> Option<&[u8]> {
    // Behind the version and the random bytes.
    let (session_bytes, rest) = hello.get(34..)?.split_first()?;
    // Behind the session, the cipher suite, the compression and the length of the extensions.
    let mut extensions = rest.get(usize::from(*session_bytes) + 5..)?;
    loop {
        let ([high, low, length @ ..], rest) = extensions.split_first_chunk::<4>()?;
        let (value, rest) = rest.split_at_checked(u16::from_be_bytes(*length).into())?;
        if [*high, *low] == SUPPORTED_VERSIONS {
            return Some(value);
        }
        extensions = rest;
    }
}

const ALERT: u8 = 21;
const HANDSHAKE: u8 = 22;
const SERVER_HELLO: u8 = 2;
const SUPPORTED_VERSIONS: [u8; 2] = [0, 43];
