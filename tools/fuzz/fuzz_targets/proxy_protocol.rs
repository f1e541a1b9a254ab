//! Where a PROXY header ends is known from its own bytes, and whatever it says is read or refused.
#![no_main]

use gateway_proxy::socket::proxy_protocol::{end, parse};

libfuzzer_sys::fuzz_target!(|bytes: &[u8]| {
    let Ok(Some(length)) = end(bytes) else {
        return;
    };
    let Some(header) = bytes.get(..length) else {
        return;
    };
    assert_eq!(
        end(header).ok().flatten(),
        Some(length),
        "what follows moves the end"
    );
    // Read or refused, without a panic.
    drop(parse(header));
});
