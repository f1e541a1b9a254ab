//! Hellos as clients write them, whole and in parts, and what is none.

use super::*;

/// A hello with these extensions behind it.
fn hello(version: u16, suites: &[u16], extensions: &[u8]) -> Vec<u8> {
    let mut body = version.to_be_bytes().to_vec();
    body.extend([7; RANDOM_BYTES]);
    body.push(0);
    body.extend((suites.len() as u16 * 2).to_be_bytes());
    body.extend(suites.iter().flat_map(|suite| suite.to_be_bytes()));
    body.extend([1, 0]);
    if !extensions.is_empty() {
        body.extend((extensions.len() as u16).to_be_bytes());
        body.extend(extensions);
    }
    let mut message = vec![CLIENT_HELLO, 0];
    message.extend((body.len() as u16).to_be_bytes());
    message.extend(body);
    message
}

/// In records of so many bytes each.
fn records(message: &[u8], size: usize) -> Vec<u8> {
    let record = |part: &[u8]| {
        let header = [HANDSHAKE, 3, 1, 0, part.len() as u8];
        [&header[..], part].concat()
    };
    message.chunks(size).flat_map(record).collect()
}

const OLD_SUITES: [u16; 2] = [0x002f, 0x000a];

#[test]
fn each_version_is_known() {
    let both = [0x002f, 0xc02f];
    // GREASE, 1.3, 1.2.
    let versions = [0, 43, 0, 7, 6, 0x1a, 0x1a, 3, 4, 3, 3];
    for (offered, expected) in [
        (hello(0x0303, &both, &versions), OfferedVersion::Tls13),
        (hello(0x0303, &both, &[]), OfferedVersion::Tls12),
        (
            hello(0x0303, &OLD_SUITES, &[0, 23, 0, 0]),
            OfferedVersion::Tls12Weak,
        ),
        (hello(0x0302, &both, &[]), OfferedVersion::Tls11),
        (hello(0x0301, &OLD_SUITES, &[]), OfferedVersion::Tls10),
        (hello(0x0300, &OLD_SUITES, &[]), OfferedVersion::Ssl3),
    ] {
        for size in [200, 3] {
            let bytes = records(&offered, size);
            assert_eq!(parse(&bytes), FirstRecord::Hello(expected), "{size}");
            // Mutation: a hello that is judged before it is whole.
            for end in 0..bytes.len() {
                assert_eq!(parse(&bytes[..end]), FirstRecord::Unfinished, "{end}");
            }
        }
    }
}

#[test]
fn old_clients_begin_in_the_form_of_ssl_2() {
    for (version, expected) in [
        ([0, 2], OfferedVersion::Ssl2),
        ([3, 0], OfferedVersion::Ssl3),
        ([3, 1], OfferedVersion::Tls10),
        ([3, 3], OfferedVersion::Tls12Weak),
    ] {
        let bytes = [&[0x80, 46, CLIENT_HELLO][..], &version, &[0; 41]].concat();
        assert_eq!(parse(&bytes), FirstRecord::Hello(expected));
        assert!(expected.is_weak());
    }
}

#[test]
fn plaintext_of_devices_is_no_client_hello() {
    let truncated = &hello(0x0303, &OLD_SUITES, &[])[..20];
    let mut cut = truncated.to_vec();
    cut[3] = 16;
    for other in [
        &b"\x0bMSH|"[..],
        b"GET / HTTP/1.1\r\n",
        b"\x01\x00\x00\x00\x00\xcd\x00\x01",
        b"\x10\x0c\x00\x04MQTT",
        b"\x05",
        // A server's hello, a record of version 4, one that is empty, and a body that ends early.
        &[HANDSHAKE, 3, 3, 0, 4, 2, 0, 0, 0],
        &[HANDSHAKE, 4, 3, 0, 4],
        &[HANDSHAKE, 3, 3, 0, 0],
        &records(&cut, 200),
        &[0x80, 46, 2, 3, 1],
    ] {
        assert_eq!(parse(other), FirstRecord::Other, "{other:?}");
    }
}

#[test]
fn a_client_hello_has_a_maximum_length() {
    let announced = [HANDSHAKE, 3, 1, 0x40, 0, CLIENT_HELLO, 0xff, 0xff, 0xff];
    assert_eq!(parse(&announced), FirstRecord::Other);
    let mut endless = records(&[CLIENT_HELLO, 0, 0x3f, 0xff], 4);
    while endless.len() < HELLO_BYTES_MAX {
        endless.extend(records(&[0], 1));
    }
    assert_eq!(parse(&endless), FirstRecord::Other, "no more is waited for");
}

#[test]
fn version_labels_are_a_fixed_set() {
    for (offer, name, weak) in [
        (OfferedVersion::Tls13, "1.3", false),
        (OfferedVersion::Tls12, "1.2", false),
        (OfferedVersion::Tls12Weak, "1.2-weak", true),
        (OfferedVersion::Tls11, "1.1", true),
        (OfferedVersion::Tls10, "1.0", true),
        (OfferedVersion::Ssl3, "ssl3", true),
        (OfferedVersion::Ssl2, "ssl2", true),
    ] {
        assert_eq!((offer.as_str(), offer.is_weak()), (name, weak));
    }
}
