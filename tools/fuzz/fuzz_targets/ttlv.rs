//! TTLV, as a KMIP listener reads it from any client.
#![no_main]

use kmip::ttlv::Item;

libfuzzer_sys::fuzz_target!(|bytes: &[u8]| {
    if let Ok(item) = Item::decode(bytes) {
        // Padding and Booleans may change, and nothing else.
        let written = item.encode();
        assert_eq!(written.len(), bytes.len());
        assert!(Item::decode(&written) == Ok(item));
    }
});
