//! Recognises and reads the files of nftables, nmap, Zeek and Suricata.
//!
//! `reader` divides a file into records and recognises each by itself, so files may be joined, cut
//! off or wrapped. The reader of each format passes its rows to the `sink`.

mod nftables;
mod nmap;
mod nmap_scripts;
mod reader;
mod sink;
mod suricata;
#[cfg(test)]
mod tests;
mod values;
mod zeek;
mod zeek_alerts;
mod zeek_table;

use common::error::Error;
use common::reason::Reason;

pub(crate) use self::sink::Format;
pub(super) use self::sink::{Sink, Summary};
pub(super) use self::values::is_hostname;

/// Passes each row to the sink. `line_offset` is added to the numbers of lines.
///
/// # Errors
/// `INVALID_ARGUMENT` when no part of it has a known format.
pub(super) fn read(content: &[u8], line_offset: u64, mut sink: Sink<'_>) -> Result<Summary, Error> {
    let first_line = line_offset.saturating_add(1);
    if let Ok(text) = str::from_utf8(content) {
        reader::read(text, first_line, &mut sink);
    } else {
        sink.assume("bytes that are no UTF-8 are read as `?`");
        let chunks = content.utf8_chunks();
        let text = chunks.flat_map(|chunk| {
            [
                chunk.valid(),
                if chunk.invalid().is_empty() { "" } else { "?" },
            ]
        });
        reader::read(&text.collect::<String>(), first_line, &mut sink);
    }
    if sink.summary.formats.is_empty() {
        let message = format!(
            "{}: import the output of `nft -j list table inet ward_discovery` or of `nmap -oX`, \
             Zeek's conn.log or notice.log, Suricata's eve.json, or with `ward discovery import` a \
             report of Nessus (.nessus), Greenbone (XML) or Qualys (CSV)",
            why_unknown(content)
        );
        return Err(Error::new(Reason::InvalidArgument, message));
    }
    Ok(sink.summary)
}

/// Whether it is a listing of nft with no scan joined to it.
pub(crate) fn is_kernel_sets(content: &[u8]) -> bool {
    str::from_utf8(content).is_ok_and(|text| nftables::is_listing(text) && !text.contains('<'))
}

fn why_unknown(content: &[u8]) -> &'static str {
    let head = String::from_utf8_lossy(&content[..content.len().min(HEAD_BYTES)]);
    match content.trim_ascii() {
        [] => "the file is empty",
        [0x1f, 0x8b, ..] => "the file is compressed with gzip, so unpack it with zcat",
        [b'P', b'K', 3, 4, ..] => "the file is a ZIP archive, so unpack it first",
        [b'B', b'Z', b'h', ..] | [0xfd, b'7', b'z', ..] | [0x28, 0xb5, 0x2f, 0xfd, ..] => {
            "the file is compressed with bzip2, xz or zstd, so unpack it first"
        }
        [0xff, 0xfe, ..] | [0xfe, 0xff, ..] => "the file is in UTF-16, so convert it to UTF-8",
        [0xd4, 0xc3, 0xb2, 0xa1, ..] => "the file is a packet capture, so run `zeek -r` on it",
        _ if head.contains("Nmap ") => "the file is nmap's text output",
        _ if head.contains("[**]") => "the file is Suricata's fast.log",
        _ if head.contains("table inet ") => "the file is nft's output without -j",
        _ if head.contains("#fields") => "the file is another log of Zeek",
        _ => "the format is unknown",
    }
}

const HEAD_BYTES: usize = 4 << 10;
