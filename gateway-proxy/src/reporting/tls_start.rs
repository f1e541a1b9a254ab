//! Recognises a client that begins with TLS where the gateway expects none.

/// The first bytes of a client, until they decide it.
#[derive(Default)]
pub(super) struct TlsStart {
    bytes: [u8; HEADER_BYTES],
    length: u8,
}

impl TlsStart {
    /// Takes the next bytes. True once, when they complete the header of a hello.
    pub(super) fn read(&mut self, bytes: &[u8]) -> bool {
        let missing = &mut self.bytes[usize::from(self.length)..];
        let count = missing.len().min(bytes.len());
        missing[..count].copy_from_slice(&bytes[..count]);
        self.length += count as u8;

        let is_complete = count > 0 && usize::from(self.length) == HEADER_BYTES;
        is_complete && is_hello(self.bytes)
    }
}

/// RFC 8446 §5.1, or the form of SSL 2 with which old clients begin (RFC 5246, appendix E.2).
fn is_hello(header: [u8; HEADER_BYTES]) -> bool {
    matches!(
        header,
        [HANDSHAKE, 3, 0..=4, _, _, CLIENT_HELLO] | [0x80..=0xff, _, CLIENT_HELLO, 3, 0..=3, _]
    )
}

const HEADER_BYTES: usize = 6;
const HANDSHAKE: u8 = 22;
const CLIENT_HELLO: u8 = 1;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_hello_at_the_start_is_found_however_it_is_cut() {
        for (bytes, expected) in [
            (&b"\x16\x03\x01\x02\x00\x01\x00\x01\xfc"[..], 1),
            (b"\x80\x2e\x01\x03\x01\x00\x15", 1),
            (b"\x01\x00\x00\x00\x00\xcd\x16\x03\x01\x02\x00\x01", 0),
            (b"\x0bMSH|^~\\&|", 0),
        ] {
            for size in 1..=bytes.len() {
                let mut start = TlsStart::default();
                let found = bytes.chunks(size).filter(|part| start.read(part));
                assert_eq!(found.count(), expected, "{bytes:?} in parts of {size}");
            }
        }
    }
}
