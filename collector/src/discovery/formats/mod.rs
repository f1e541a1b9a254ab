//! Recognises and reads the files of nftables, nmap and Zeek.

mod nftables;
mod nmap;
#[cfg(test)]
mod tests;
mod values;
mod zeek;

use common::error::Error;
use common::reason::Reason;

use self::values::Problems;
use crate::model::Sighting;

/// Passes each sighting of a file to `found`; returns the format's name and what was unreadable.
///
/// # Errors
/// `INVALID_ARGUMENT` when the format is unknown.
pub(crate) fn read(
    content: &[u8],
    now_ms: u64,
    found: &mut dyn FnMut(Sighting),
) -> Result<(&'static str, Problems), Error> {
    let invalid = |message: &str| Error::new(Reason::InvalidArgument, message);
    if content.starts_with(GZIP) {
        return Err(invalid(
            "the file is compressed: zcat FILE | ward discovery import -",
        ));
    }
    let content = content
        .strip_prefix(BOM)
        .unwrap_or(content)
        .trim_ascii_start();
    let head = String::from_utf8_lossy(&content[..content.len().min(HEAD_BYTES)]);
    let mut problems = Problems::default();
    let format = if head.starts_with('{') && head.contains("\"nftables\"") {
        nftables::read(content, now_ms, found, &mut problems).map_err(invalid)?;
        "nftables"
    } else if head.starts_with('<') && head.contains("<nmaprun") {
        nmap::read(content, now_ms, found, &mut problems);
        "nmap"
    } else if head.starts_with(['{', '#']) && head.contains("id.orig_h") {
        zeek::read(content, found, &mut problems);
        "zeek"
    } else {
        return Err(invalid(
            "the format is unknown: import the output of `nft -j list table inet ward_discovery` \
             or of `nmap -oX`, or Zeek's conn.log",
        ));
    };
    Ok((format, problems))
}

const GZIP: &[u8] = &[0x1f, 0x8b];
const BOM: &[u8] = &[0xef, 0xbb, 0xbf];
/// nmap's comment with its command line comes before its root element.
const HEAD_BYTES: usize = 64 << 10;
