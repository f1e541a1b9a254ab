//! What the scripts of the backstop have in common.

use gateway_proxy::config::Inline;
use ring::digest::{SHA256, digest};

use super::program::{Pattern, Verdict, programs};

/// Commands that set `uplinks`, and define the functions of `filters.sh`.
pub(super) fn prelude(inline: &Inline) -> String {
    let bridge = &inline.bridge;
    let port = &inline.device_port;

    format!(
        "uplinks=$(ip -br link show master {bridge} 2> /dev/null |\n    \
         awk -F '[@ ]' '$1 != \"{port}\" {{ print $1 }}')\n\
         uplinks=${{WARD_NEW_UPLINK:-$uplinks}}\n\n{}",
        include_str!("filters.sh")
    )
}

/// A line for each program: its priority, its handle, and its code.
///
/// A handle is 0x57, a hash of all programs, and an index. So new programs are loaded next to the
/// former ones, and no frame passes between the two.
pub(super) fn filters(priority: u8, patterns: &[Pattern], verdict: Verdict) -> String {
    let programs = programs(patterns, verdict);
    let hash = hash(&programs.concat());

    let line = |(index, code)| format!("{priority} 0x57{hash:.3}{index:03x} {code}\n");
    programs.iter().enumerate().map(line).collect()
}

/// In hexadecimal digits.
pub(super) fn hash(code: &str) -> String {
    hex::encode(digest(&SHA256, code.as_bytes()))
}
