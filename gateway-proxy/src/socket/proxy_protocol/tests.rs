//! Headers as they come: whole, in pieces, and none.

use tokio::io::AsyncWriteExt;
use tokio::net::TcpListener;

use super::*;

const VERSIONS: [ProxyVersion; 2] = [ProxyVersion::V1, ProxyVersion::V2];

fn addresses(source: &str, destination: &str) -> Addresses {
    Addresses {
        source: source.parse().unwrap(),
        destination: destination.parse().unwrap(),
    }
}

fn written(version: ProxyVersion, original: Addresses) -> Vec<u8> {
    header(version, Some(original.source), Some(original.destination))
}

#[test]
fn written_headers_are_read_back_and_end_where_their_bytes_say() {
    for original in [
        addresses("192.0.2.7:50000", "10.3.0.7:2575"),
        addresses("[2001:db8::7]:1", "[::1]:65535"),
    ] {
        for version in VERSIONS {
            let mut bytes = written(version, original);
            let whole = bytes.len();
            bytes.extend_from_slice(b"\r\nPROXY \r\n");
            for upto in 0..=bytes.len() {
                let found = end(&bytes[..upto]).unwrap();
                let known = found.is_none_or(|found| found == whole);
                assert!(known, "{version:?}, {upto} bytes: {found:?}");
                assert!(upto < whole || found == Some(whole), "{version:?} {upto}");
            }
            assert_eq!(parse(&bytes[..whole]).unwrap(), Some(original));
        }
    }
}

/// Mutation: `to_canonical` left out, so that no network of IPv4 has the address.
#[test]
fn mapped_ipv4_addresses_are_accepted() {
    let original = addresses("[::ffff:192.0.2.7]:50000", "[::ffff:10.3.0.7]:2575");
    let plain = addresses("192.0.2.7:50000", "10.3.0.7:2575");
    for version in VERSIONS {
        assert_eq!(parse(&written(version, original)).unwrap(), Some(plain));
    }
}

#[test]
fn a_proxy_may_connect_for_itself() {
    let mut local = b"\r\n\r\n\0\r\nQUIT\n\x20\x11\0\x0c".to_vec();
    local.extend_from_slice(&[1; 12]);
    let unknown = VERSIONS.map(|version| header(version, None, None));
    let more = b"PROXY UNKNOWN ffff:: ::1 1 2\r\n".to_vec();
    for bytes in unknown.into_iter().chain([local, more]) {
        assert_eq!(end(&bytes).unwrap(), Some(bytes.len()));
        assert_eq!(parse(&bytes).unwrap(), None, "{bytes:?}");
    }
}

#[test]
fn an_invalid_header_is_refused_at_its_first_wrong_byte() {
    for (bytes, refused) in [
        (&b"M"[..], "something else"),
        (b"\x0bMSH|", "something else"),
        (b"PROXY\t", "something else"),
        (b"proxy TCP4", "something else"),
        (b"\r\n\r\n\0\r\nQUIZ", "something else"),
        (&[b"PROXY ", [b'1'; 101].as_slice()].concat(), "more than"),
    ] {
        let error = end(bytes).unwrap_err().to_string();
        assert!(error.contains(refused), "{bytes:?}: {error}");
    }
}

#[test]
fn a_malformed_header_is_refused() {
    let binary = |rest: &[u8]| [v2::PROTOCOL_PREFIX, rest].concat();
    for bytes in [
        b"PROXY TCP4 1.2.3.4 5.6.7.8 1\r\n".to_vec(),
        b"PROXY TCP4 1.2.3.4 5.6.7.8 1 65536\r\n".to_vec(),
        b"PROXY TCP4 ::1 ::1 1 2\r\n".to_vec(),
        b"PROXY TCP4 1.2.3.4 5.6.7.8 1 2 3\r\n".to_vec(),
        b"PROXY UDP4 1.2.3.4 5.6.7.8 1 2\r\n".to_vec(),
        b"PROXY TCP4 1.2.3.4 5.6.7.8 1 2\rx\r\n".to_vec(),
        // Another version, another command, another family, too few bytes, datagrams.
        binary(&[0x31, 0x11, 0, 0]),
        binary(&[0x22, 0x11, 0, 0]),
        binary(&[0x21, 0x41, 0, 0]),
        binary(&[0x21, 0x11, 0, 4, 1, 2, 3, 4]),
        binary(&[&[0x21, 0x12, 0, 12][..], &[1; 12]].concat()),
    ] {
        assert_eq!(end(&bytes).unwrap(), Some(bytes.len()), "{bytes:?}");
        let refused = parse(&bytes);
        assert!(
            matches!(refused, Err(HeaderError::Malformed)),
            "{bytes:?}: {refused:?}"
        );
    }
}

/// Mutation: `peek` and `try_read` in one read, which loses what came with the header.
#[tokio::test]
async fn nothing_after_the_header_is_consumed() {
    for version in VERSIONS {
        let original = addresses("192.0.2.7:50000", "10.3.0.7:2575");
        let header = written(version, original);
        for first in [1, 14, header.len() - 1, header.len()] {
            let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
            let address = listener.local_addr().unwrap();
            let (sender, accepted) = tokio::join!(TcpStream::connect(address), listener.accept());
            let mut sender = sender.unwrap();
            let tcp = accepted.unwrap().0;
            let (begin, rest) = header.split_at(first);
            sender.write_all(begin).await.unwrap();
            let more = [rest, b"first words"].concat();
            let send = async {
                // Until the first piece was taken by itself.
                while crate::socket::unread(&tcp) > 0 && !rest.is_empty() {
                    tokio::task::yield_now().await;
                }
                sender.write_all(&more).await.unwrap();
            };
            let (taken, ()) = tokio::join!(read_header(&tcp, Duration::from_secs(3_600)), send);
            assert_eq!(taken.unwrap(), Some(original));
            let mut left = [0; 64];
            tcp.readable().await.unwrap();
            let count = tcp.try_read(&mut left).unwrap();
            assert_eq!(&left[..count], b"first words", "{version:?} {first}");
        }
    }
}
