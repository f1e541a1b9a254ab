//! The two RADIUS requests that Ward sends, and their answers: RFC 2865, RFC 3579 §3.2, RFC 5176.
//!
//! ```text
//! code (1) | identifier (1) | length (2) | authenticator (16) | attributes
//! attribute: type (1) | length (1) | value
//! ```

use hmac::{Hmac, KeyInit, Mac};
use md5::{Digest, Md5};

use super::settings::Secret;

pub(super) mod code {
    pub(crate) const ACCESS_REQUEST: u8 = 1;
    pub(crate) const ACCESS_ACCEPT: u8 = 2;
    pub(crate) const DISCONNECT_REQUEST: u8 = 40;
    pub(crate) const DISCONNECT_ACK: u8 = 41;
}

pub(super) mod attribute {
    pub(crate) const USER_NAME: u8 = 1;
    pub(crate) const USER_PASSWORD: u8 = 2;
    pub(crate) const NAS_IP_ADDRESS: u8 = 4;
    pub(crate) const SERVICE_TYPE: u8 = 6;
    pub(crate) const REPLY_MESSAGE: u8 = 18;
    pub(crate) const CALLING_STATION_ID: u8 = 31;
    pub(crate) const NAS_IDENTIFIER: u8 = 32;
    pub(crate) const ACCT_SESSION_ID: u8 = 44;
    pub(crate) const EVENT_TIMESTAMP: u8 = 55;
    pub(crate) const NAS_PORT_TYPE: u8 = 61;
    pub(crate) const MESSAGE_AUTHENTICATOR: u8 = 80;
    pub(crate) const TUNNEL_PRIVATE_GROUP_ID: u8 = 81;
    pub(crate) const NAS_IPV6_ADDRESS: u8 = 95;
    pub(crate) const ERROR_CAUSE: u8 = 101;
}

/// A request or an answer. A password is in plain text here.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Packet {
    pub(super) code: u8,
    pub(super) attributes: Vec<(u8, Vec<u8>)>,
}

impl Packet {
    pub(super) fn new(code: u8) -> Self {
        Self {
            code,
            attributes: Vec::new(),
        }
    }

    /// The value has at most 253 bytes.
    pub(super) fn with(mut self, kind: u8, value: impl AsRef<[u8]>) -> Self {
        self.attributes.push((kind, value.as_ref().to_vec()));
        self
    }

    pub(super) fn values(&self, kind: u8) -> impl Iterator<Item = &[u8]> {
        let own = self.attributes.iter().filter(move |(own, _)| *own == kind);
        own.map(|(_, value)| value.as_slice())
    }

    /// `random` gives the identifier, and the authenticator of an Access-Request.
    pub(super) fn encode(&self, secret: &Secret, random: [u8; 17]) -> Vec<u8> {
        let [identifier, nonce @ ..] = random;
        let is_access = self.code == code::ACCESS_REQUEST;
        let authenticator = if is_access { nonce } else { [0; 16] };

        // Servers that guard against forged requests want the Message-Authenticator first.
        let mut bytes = vec![self.code, identifier, 0, 0];
        bytes.extend(authenticator);
        append(&mut bytes, attribute::MESSAGE_AUTHENTICATOR, &[0; 16]);
        for (kind, value) in &self.attributes {
            if *kind == attribute::USER_PASSWORD {
                append(&mut bytes, *kind, &hide(value, secret, &authenticator));
            } else {
                append(&mut bytes, *kind, value);
            }
        }

        let length = u16::try_from(bytes.len()).expect("a request has a few attributes");
        bytes[2..4].copy_from_slice(&length.to_be_bytes());

        let tag = message_authenticator(secret, &bytes)
            .finalize()
            .into_bytes();
        bytes[HEADER_BYTES + 2..HEADER_BYTES + 18].copy_from_slice(&tag);
        if !is_access {
            let digest = md5(&[&bytes, secret.expose()]);
            bytes[4..HEADER_BYTES].copy_from_slice(&digest);
        }
        bytes
    }

    /// `None` unless `datagram` is a well-formed answer to `request` from a holder of the secret.
    pub(super) fn decode(datagram: &[u8], request: &[u8], secret: &Secret) -> Option<Self> {
        let [code, identifier, high, low] = *datagram.first_chunk()?;
        let length = usize::from(u16::from_be_bytes([high, low]));
        if identifier != request[1] || length < HEADER_BYTES {
            return None;
        }

        // Both authenticators are computed with that of the request in the header.
        let mut signed = datagram.get(..length)?.to_vec();
        signed[4..HEADER_BYTES].copy_from_slice(&request[4..HEADER_BYTES]);
        if md5(&[&signed, secret.expose()]) != datagram[4..HEADER_BYTES] {
            return None;
        }

        let mut answer = Self::new(code);
        let mut at = HEADER_BYTES;
        while at < length {
            let kind = signed[at];
            let end = at + usize::from(*signed.get(at + 1)?);
            answer
                .attributes
                .push((kind, signed.get(at + 2..end)?.to_vec()));

            if kind == attribute::MESSAGE_AUTHENTICATOR {
                signed[at + 2..end].fill(0);
            }
            at = end;
        }

        // Older switches send none.
        if let Some(tag) = answer.values(attribute::MESSAGE_AUTHENTICATOR).next() {
            message_authenticator(secret, &signed)
                .verify_slice(tag)
                .ok()?;
        }
        Some(answer)
    }
}

fn append(bytes: &mut Vec<u8>, kind: u8, value: &[u8]) {
    let length = u8::try_from(value.len() + 2).expect("the values are addresses and short names");

    bytes.extend([kind, length]);
    bytes.extend(value);
}

/// RFC 2865 §5.2.
fn hide(password: &[u8], secret: &Secret, authenticator: &[u8; 16]) -> Vec<u8> {
    let mut hidden = Vec::new();
    let mut previous = *authenticator;

    for block in password.chunks(16) {
        previous = md5(&[secret.expose(), &previous]);
        for (masked, byte) in previous.iter_mut().zip(block) {
            *masked ^= byte;
        }
        hidden.extend(previous);
    }
    hidden
}

fn message_authenticator(secret: &Secret, packet: &[u8]) -> Hmac<Md5> {
    let mac = Hmac::<Md5>::new_from_slice(secret.expose()).expect("HMAC takes a key of any length");
    mac.chain_update(packet)
}

fn md5(parts: &[&[u8]]) -> [u8; 16] {
    let digest = parts.iter().fold(Md5::new(), Md5::chain_update);
    digest.finalize().into()
}

const HEADER_BYTES: usize = 20;

#[cfg(test)]
mod tests {
    use super::*;

    fn secret(text: &str) -> Secret {
        Secret::from(text.to_owned())
    }

    fn request() -> Vec<u8> {
        Packet::new(code::DISCONNECT_REQUEST).encode(&secret("right"), [7; 17])
    }

    /// An acknowledgement of [`request`] with these bytes as attributes.
    fn answer(attributes: &[u8], key: &str) -> Vec<u8> {
        let length = u8::try_from(HEADER_BYTES + attributes.len()).unwrap();
        let header = [code::DISCONNECT_ACK, 7, 0, length];

        let digest = md5(&[&header, &request()[4..20], attributes, key.as_bytes()]);
        [&header[..], &digest, attributes].concat()
    }

    fn decode(datagram: &[u8]) -> Option<Packet> {
        Packet::decode(datagram, &request(), &secret("right"))
    }

    #[test]
    fn only_a_holder_of_the_secret_can_answer() {
        let expected = Packet::new(code::DISCONNECT_ACK).with(attribute::REPLY_MESSAGE, "ok");

        assert_eq!(decode(&answer(b"\x12\x04ok", "right")), Some(expected));
        assert_eq!(decode(&answer(b"\x12\x04ok", "wrong")), None);
    }

    #[test]
    fn a_changed_or_cut_answer_is_ignored() {
        let whole = answer(b"\x12\x04ok", "right");

        for at in 0..whole.len() {
            let mut changed = whole.clone();
            changed[at] ^= 1;
            assert_eq!(decode(&changed), None, "byte {at}");
            assert_eq!(decode(&whole[..at]), None, "{at} bytes");
        }
    }

    #[test]
    fn malformed_attributes_and_a_wrong_message_authenticator_are_ignored() {
        let forged = [&[attribute::MESSAGE_AUTHENTICATOR, 18][..], &[1; 16]].concat();

        for attributes in [
            &b"\x12"[..],
            b"\x12\x00",
            b"\x12\x01",
            b"\x12\x09ok",
            &forged,
        ] {
            assert_eq!(decode(&answer(attributes, "right")), None, "{attributes:?}");
        }
    }
}
