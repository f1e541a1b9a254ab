//! The first message of TLS, as far as it shows which version a client speaks (RFC 8446 §4.1.2, RFC
//! 5246 §7.4.1.2 and appendix E.2). Pure. The edge reads it before it decides where a device's TLS
//! ends, and counts what passes through it.

#[cfg(test)]
mod tests;

use crate::limits::{HELLO_BYTES_MAX, RECORD_PLAINTEXT_BYTES};

/// The best TLS that a client offers.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum OfferedVersion {
    Tls13,
    /// TLS 1.2 with a cipher suite that BCP 195 recommends.
    Tls12,
    /// TLS 1.2 with none of them: no forward secrecy, or encryption that proves nothing. Also with
    /// some that are for certificates of another kind than the gateway has.
    Tls12Weak,
    Tls11,
    Tls10,
    Ssl3,
    Ssl2,
}

/// What a connection begins with.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FirstRecord {
    Unfinished,
    Hello(OfferedVersion),
    Other,
}

impl OfferedVersion {
    /// Whether the gateway does not end such TLS: it can only be forwarded as it is.
    pub fn is_weak(self) -> bool {
        match self {
            Self::Tls13 | Self::Tls12 => false,
            Self::Tls12Weak | Self::Tls11 | Self::Tls10 | Self::Ssl3 | Self::Ssl2 => true,
        }
    }

    /// As metrics and logs say it.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Tls13 => "1.3",
            Self::Tls12 => "1.2",
            Self::Tls12Weak => "1.2-weak",
            Self::Tls11 => "1.1",
            Self::Tls10 => "1.0",
            Self::Ssl3 => "ssl3",
            Self::Ssl2 => "ssl2",
        }
    }

    /// By the version field of a hello without extensions.
    fn of(version: u16, suites: &[u8]) -> Option<Self> {
        Some(match version {
            0x0002 => Self::Ssl2,
            0x0300 => Self::Ssl3,
            0x0301 => Self::Tls10,
            0x0302 => Self::Tls11,
            0x0303..=0x03ff if has_recommended(suites) => Self::Tls12,
            0x0303..=0x03ff => Self::Tls12Weak,
            _ => return None,
        })
    }
}

/// Looks at the first bytes of a connection, all that have come so far.
pub fn parse(bytes: &[u8]) -> FirstRecord {
    let hello = match bytes.first() {
        None => Err(Missing::Bytes),
        Some(&HANDSHAKE) => message(bytes).and_then(|hello| offer(&hello).ok_or(Missing::Hello)),
        Some(0x80..) => in_old_form(bytes),
        Some(_) => Err(Missing::Hello),
    };
    match hello {
        Ok(offer) => FirstRecord::Hello(offer),
        Err(Missing::Bytes) if bytes.len() < HELLO_BYTES_MAX => FirstRecord::Unfinished,
        Err(Missing::Bytes | Missing::Hello) => FirstRecord::Other,
    }
}

/// Why there is no hello.
enum Missing {
    Bytes,
    Hello,
}

/// The hello's body, put together from its records.
fn message(bytes: &[u8]) -> Result<Vec<u8>, Missing> {
    let mut records = Reader(bytes);
    let mut message = Vec::new();
    loop {
        let header = records.take(5).ok_or(Missing::Bytes)?;
        let length = usize::from(u16::from_be_bytes([header[3], header[4]]));
        let is_record = header[0] == HANDSHAKE && header[1] == 3;
        if !is_record || !(1..=RECORD_PLAINTEXT_BYTES).contains(&length) {
            return Err(Missing::Hello);
        }
        let there = length.min(records.0.len());
        message.extend_from_slice(records.take(there).unwrap_or_default());
        if message.first().is_some_and(|kind| *kind != CLIENT_HELLO) {
            return Err(Missing::Hello);
        }
        if let Some(&[_, high, middle, low]) = message.get(..4) {
            let length = u32::from_be_bytes([0, high, middle, low]) as usize;
            if length > HELLO_BYTES_MAX {
                return Err(Missing::Hello);
            }
            if let Some(body) = message.get(4..4 + length) {
                return Ok(body.to_vec());
            }
        }
        if there < length {
            return Err(Missing::Bytes);
        }
    }
}

fn offer(hello: &[u8]) -> Option<OfferedVersion> {
    let mut hello = Reader(hello);
    let version = hello.u16()?;
    hello.take(RANDOM_BYTES)?;
    let _session_id = hello.short()?;
    let suites = hello.long()?;
    let _compression = hello.short()?;
    let mut extensions = Reader(match hello.0 {
        [] => &[],
        _ => hello.long()?,
    });
    while !extensions.0.is_empty() {
        let kind = extensions.u16()?;
        let body = extensions.long()?;
        if kind == SUPPORTED_VERSIONS {
            let versions = Reader(body).short()?;
            if versions.as_chunks().0.contains(&[3, 4]) {
                return Some(OfferedVersion::Tls13);
            }
        }
    }
    OfferedVersion::of(version, suites)
}

/// A hello in the form of SSL 2, by which old clients begin whatever they offer. Nothing that is
/// offered so is strong.
fn in_old_form(bytes: &[u8]) -> Result<OfferedVersion, Missing> {
    let Some(&[_, _, kind, major, minor]) = bytes.get(..5) else {
        return Err(Missing::Bytes);
    };
    let offer = OfferedVersion::of(u16::from_be_bytes([major, minor]), &[]);
    offer.filter(|_| kind == CLIENT_HELLO).ok_or(Missing::Hello)
}

fn has_recommended(suites: &[u8]) -> bool {
    let (suites, _) = suites.as_chunks();
    suites
        .iter()
        .any(|suite| RECOMMENDED.contains(&u16::from_be_bytes(*suite)))
}

/// Takes bytes off the front.
struct Reader<'a>(&'a [u8]);

impl<'a> Reader<'a> {
    fn take(&mut self, count: usize) -> Option<&'a [u8]> {
        let (taken, rest) = self.0.split_at_checked(count)?;
        self.0 = rest;
        Some(taken)
    }

    fn u16(&mut self) -> Option<u16> {
        let bytes = self.take(2)?;
        Some(u16::from_be_bytes([bytes[0], bytes[1]]))
    }

    /// What follows a length of one byte.
    fn short(&mut self) -> Option<&'a [u8]> {
        let length = self.take(1)?[0];
        self.take(length.into())
    }

    /// What follows a length of two bytes.
    fn long(&mut self) -> Option<&'a [u8]> {
        let length = self.u16()?;
        self.take(length.into())
    }
}

const HANDSHAKE: u8 = 22;
const CLIENT_HELLO: u8 = 1;
const RANDOM_BYTES: usize = 32;
const SUPPORTED_VERSIONS: u16 = 43;

/// ECDHE with AES-GCM or ChaCha20-Poly1305 (RFC 9325 §4.2): all of TLS 1.2 that gateways speak.
const RECOMMENDED: [u16; 6] = [0xc02b, 0xc02c, 0xc02f, 0xc030, 0xcca8, 0xcca9];
