//! Texts with several MAC addresses.

use std::collections::BTreeSet;

use collector_api::fact::normal_mac;

/// The addresses in a text such as `LAN 02:00:00:11:22:02, WLAN 02:00:00:11:22:03`.
pub(crate) fn macs_in(text: &str) -> impl Iterator<Item = String> {
    parts(text).filter_map(normal_mac)
}

/// Ward's spelling and order of a list; `None` if a part of it is no MAC address.
pub(super) fn normal_macs(text: &str) -> Option<String> {
    let macs: Option<BTreeSet<_>> = parts(text).map(normal_mac).collect();

    Some(Vec::from_iter(macs?).join(", "))
}

/// Exports of web applications have `<br>` between the addresses.
fn parts(text: &str) -> impl Iterator<Item = &str> {
    text.split(|letter: char| letter.is_whitespace() || ",;/|()[]=<>&\"'".contains(letter))
        .filter(|part| !part.is_empty())
}
