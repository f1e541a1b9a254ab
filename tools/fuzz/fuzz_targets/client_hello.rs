//! What a connection begins with is read alike, whatever follows it, and never panics.
#![no_main]

use gateway_proxy::socket::tls::client_hello::{FirstRecord, parse};

libfuzzer_sys::fuzz_target!(|bytes: &[u8]| {
    let whole = parse(bytes);
    for end in 0..bytes.len().min(256) {
        match parse(&bytes[..end]) {
            FirstRecord::Unfinished => {}
            first => assert_eq!(first, whole, "{end} bytes were read differently"),
        }
    }
});
