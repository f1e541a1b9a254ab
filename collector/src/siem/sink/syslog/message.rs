//! A record as a syslog message (RFC 5424) in its frame (RFC 6587).

use crate::siem::config::{DestinationConfig, Framing};
use crate::siem::format::Format;
use crate::siem::limits::RECORD_BYTES_MAX;
use crate::siem::record::{Record, Severity};

pub(super) struct Encoder {
    format: Format,
    framing: Framing,
    bytes_max: Option<usize>,
    host_name: String,
}

impl Encoder {
    pub(super) fn new(config: &DestinationConfig, framing: Framing) -> Self {
        let system = rustix::system::uname();
        let name = system.nodename().to_string_lossy();
        let name: String = name.chars().filter(char::is_ascii_graphic).collect();
        Self {
            format: config.format,
            framing,
            bytes_max: config.message_bytes_max,
            host_name: if name.is_empty() { "-".into() } else { name },
        }
    }

    /// It has no byte order mark, which JSON forbids. A counted frame ends with a line feed too,
    /// so that a receiver of lines never joins records.
    pub(super) fn frame(&self, record: &Record) -> String {
        let header = self.header(record);
        let bytes_max = self
            .bytes_max
            .map(|it| it - header.len() - FRAMING_BYTES_MAX);
        let body = self
            .format
            .render_within(record, bytes_max.unwrap_or(RECORD_BYTES_MAX));
        match self.framing {
            Framing::OctetCounting => format!("{} {header}{body}\n", header.len() + body.len() + 1),
            Framing::Lines => format!("{header}{body}\n"),
        }
    }

    fn header(&self, record: &Record) -> String {
        let severity: u8 = match record.severity() {
            Severity::Informational => 6,
            Severity::Low => 5,
            Severity::Medium => 4,
            Severity::High => 3,
            Severity::Critical => 2,
        };
        let (priority, id) = match self.format {
            // IHE's transaction ITI-20 has the facility `authpriv`, with `warning` or `notice`.
            Format::Atna => (10 * 8 + severity.clamp(4, 5), "IHE+RFC-3881".to_owned()),
            // The facility `log audit`.
            Format::Ocsf | Format::Cef => (13 * 8 + severity, record.stream.to_string()),
        };
        let time = common::time::rfc3339(record.time_ms);
        let time = time.as_deref().unwrap_or("-");
        let host = &self.host_name;
        format!("<{priority}>1 {time} {host} ward - {id} - ")
    }
}

const FRAMING_BYTES_MAX: usize = "65536 \n".len();
