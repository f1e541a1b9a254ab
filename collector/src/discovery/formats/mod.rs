//! Recognises and reads the files of nftables, nmap, Zeek and Suricata.

mod nftables;
mod nmap;
mod nmap_scripts;
mod suricata;
#[cfg(test)]
mod tests;
mod values;
mod zeek;
mod zeek_alerts;

use common::error::Error;
use common::reason::Reason;

use self::values::{Found, Problems};

/// The tool that has written a file.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Format {
    Nftables,
    Nmap,
    Zeek,
    Suricata,
}

impl Format {
    /// Recognises a file by its beginning.
    ///
    /// # Errors
    /// `INVALID_ARGUMENT` when the format is unknown.
    pub(crate) fn of(content: &[u8]) -> Result<Self, Error> {
        if content.starts_with(GZIP) {
            return Err(invalid(
                "the file is compressed: zcat FILE | ward discovery import -",
            ));
        }
        let content = trimmed(content);
        let head = String::from_utf8_lossy(&content[..content.len().min(HEAD_BYTES)]);
        let has_key = |key: &str| head.starts_with('{') && head.contains(&format!("\"{key}\""));
        if has_key("event_type") && has_key("timestamp") {
            Ok(Self::Suricata)
        } else if head.starts_with(['{', '#']) && head.contains("id.orig_h") {
            Ok(Self::Zeek)
        } else if has_key("nftables") {
            Ok(Self::Nftables)
        } else if has_key("ts") && has_key("note") {
            Ok(Self::Zeek)
        } else if head.starts_with('<') && head.contains("<nmaprun") {
            Ok(Self::Nmap)
        } else {
            Err(invalid(
                "the format is unknown: import the output of `nft -j list table inet \
                 ward_discovery` or of `nmap -oX`, Zeek's conn.log or notice.log, or Suricata's \
                 eve.json",
            ))
        }
    }

    /// Passes the sightings of each entry to `found`; returns what was unreadable.
    ///
    /// # Errors
    /// `INVALID_ARGUMENT` when none of it can be read.
    pub(crate) fn read(
        self,
        content: &[u8],
        now_ms: u64,
        found: Found<'_>,
    ) -> Result<Problems, Error> {
        let (content, mut problems) = (trimmed(content), Problems::default());
        match self {
            Self::Nftables => {
                nftables::read(content, now_ms, found, &mut problems).map_err(invalid)?;
            }
            Self::Nmap => nmap::read(content, now_ms, found, &mut problems),
            Self::Zeek => zeek::read(content, found, &mut problems),
            Self::Suricata => suricata::read(content, found, &mut problems),
        }
        Ok(problems)
    }

    pub(crate) fn as_str(self) -> &'static str {
        match self {
            Self::Nftables => "nftables",
            Self::Nmap => "nmap",
            Self::Zeek => "zeek",
            Self::Suricata => "suricata",
        }
    }
}

fn trimmed(content: &[u8]) -> &[u8] {
    let content = content.strip_prefix(BOM).unwrap_or(content);
    content.trim_ascii_start()
}

fn invalid(message: &str) -> Error {
    Error::new(Reason::InvalidArgument, message)
}

const GZIP: &[u8] = &[0x1f, 0x8b];
const BOM: &[u8] = &[0xef, 0xbb, 0xbf];
/// nmap's comment with its command line comes before its root element.
const HEAD_BYTES: usize = 64 << 10;
