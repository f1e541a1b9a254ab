//! Names are bounded text. They, passwords and answers are found alike in whatever pieces a stream
//! arrives.
#![no_main]

use protocols::exchange::{Awaited, ExchangeReader, Role};
use protocols::names::{Disclosure, NAME_BYTES_MAX, NameReader};
use protocols::protocol::Protocol;

fn read(protocol: Protocol, stream: &[u8], piece_bytes: usize) -> Vec<String> {
    let mut reader = NameReader::new(protocol);
    let mut all = Vec::new();
    for piece in stream.chunks(piece_bytes) {
        reader.read(piece, &mut |finding| {
            if let Disclosure::Names(names) = finding {
                for (_, name) in names {
                    assert!(name.len() <= NAME_BYTES_MAX && !name.contains(char::is_control));
                }
            }
            all.push(format!("{finding:?}"));
        });
    }
    if let Some(mut reader) = ExchangeReader::new(protocol, Role::Either) {
        let mut awaited = Awaited::Nothing;
        for piece in stream.chunks(piece_bytes) {
            reader.read(piece, &mut awaited, &mut |event| {
                all.push(format!("{event:?}"));
            });
        }
    }
    all
}

libfuzzer_sys::fuzz_target!(|bytes: &[u8]| {
    let [protocol, piece_bytes, stream @ ..] = bytes else {
        return;
    };
    let protocol = Protocol::ALL[usize::from(*protocol) % Protocol::ALL.len()];
    let in_pieces = read(protocol, stream, usize::from(*piece_bytes) + 1);
    assert_eq!(in_pieces, read(protocol, stream, usize::MAX));
});
