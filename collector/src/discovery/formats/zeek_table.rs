//! Zeek's logs as tables: a `#fields` line, then a line for each entry.

use super::sink::{Format, Sink};
use super::values::SCOPE_SEPARATORS;
use super::zeek;

/// The header that is in force.
pub(super) struct Table {
    separator: char,
    columns: Vec<String>,
    /// The name of the log.
    path: Option<String>,
    /// `#path` precedes the `#fields` that it belongs to.
    next_path: Option<String>,
}

impl Default for Table {
    fn default() -> Self {
        Self {
            separator: '\t',
            columns: Vec::new(),
            path: None,
            next_path: None,
        }
    }
}

impl Table {
    /// Whether a text is the beginning of a row. Fluentd's prefix has two tabs.
    pub(super) fn has_cells(&self, text: &str) -> bool {
        let separators = text.matches(self.separator).count() + text.matches(SYSLOG_TAB).count();
        separators > if self.columns.is_empty() { 2 } else { 0 }
    }

    /// Reads a line that is neither JSON nor XML.
    pub(super) fn read(&mut self, line: &str, sink: &mut Sink<'_>) {
        if line.len() > LINE_BYTES_MAX {
            return sink.refuse("the line has more than 64 KiB");
        }
        let mut line = line.trim_end_matches('\r').to_owned();
        if !line.contains(self.separator) {
            line = line.replace(SYSLOG_TAB, "\t");
        }
        if self.read_header(&line, sink) {
            return;
        }
        let mut cells: Vec<_> = line.split(self.separator).collect();
        if let Some((_, time)) = cells[0].rsplit_once(' ')
            && (is_seconds(time) || time.parse::<jiff::Timestamp>().is_ok())
        {
            sink.assume("text before a record is a prefix, as of syslog");
            cells[0] = time;
        }
        if cells.len() == self.columns.len() {
            let field = |name: &str| match name {
                "_path" if self.path.is_some() => self.path.clone(),
                _ => cell(&self.columns, &cells, name),
            };
            zeek::read(&field, sink);
        } else if self.columns.is_empty() && is_standard_connection(&cells) {
            sink.assume("lines without a #fields line have the standard columns of conn.log");
            zeek::read(&|name| cell(&CONN_COLUMNS, &cells, name), sink);
        } else if self.columns.is_empty() {
            sink.refuse("it is cut off, lacks its #fields line, or is no record");
        } else {
            sink.refuse("it has more or fewer columns than its #fields line");
        }
    }

    /// Returns whether it is a line of the header or the footer.
    fn read_header(&mut self, line: &str, sink: &mut Sink<'_>) -> bool {
        let directive = line.split_once('#').filter(|(prefix, _)| {
            prefix.is_empty() || (prefix.ends_with(' ') && !prefix.contains(self.separator))
        });
        let Some((_, directive)) = directive else {
            // As `zeek-cut -m` prints it.
            let is_header = line.starts_with("ts\t");
            if is_header {
                self.set_columns(line, '\t', sink);
            }
            return is_header;
        };
        let rest = directive.trim_start_matches(|letter| matches!(letter, 'a'..='z' | '_'));
        let mut value = rest.chars();
        match (&directive[..directive.len() - rest.len()], value.next()) {
            ("fields", Some(separator)) => self.set_columns(value.as_str(), separator, sink),
            ("path", _) => self.next_path = Some(value.collect()),
            ("separator" | "set_separator" | "empty_field" | "unset_field", _)
            | ("open" | "types" | "close", _) => {}
            _ => return false,
        }
        true
    }

    fn set_columns(&mut self, names: &str, separator: char, sink: &mut Sink<'_>) {
        let dotted = |name: &str| {
            let member = SCOPE_SEPARATORS
                .iter()
                .find_map(|separator| name.strip_prefix("id")?.strip_prefix(separator));
            member.map_or_else(|| name.to_owned(), |member| format!("id.{member}"))
        };
        self.columns = names.split(separator).map(dotted).collect();
        (self.separator, self.path) = (separator, self.next_path.take());
        // The log of a quiet hour has no entries.
        if self
            .columns
            .iter()
            .any(|name| name == "conn_state" || name == "note")
        {
            sink.recognise(Format::Zeek);
        }
    }
}

fn cell(columns: &[impl AsRef<str>], cells: &[&str], name: &str) -> Option<String> {
    let at = columns.iter().position(|column| column.as_ref() == name)?;
    Some((*cells.get(at)?).to_owned())
}

/// Whether it is a whole line of conn.log, as `tail` or `grep` leave it.
fn is_standard_connection(cells: &[&str]) -> bool {
    let has = |name, values: &[&str]| {
        cell(&CONN_COLUMNS, cells, name).is_some_and(|value| values.contains(&&*value))
    };
    cells.len() >= CONN_COLUMNS_MIN
        && is_seconds(cells[0])
        && (has("conn_state", &zeek::ESTABLISHED) || has("conn_state", &NOT_ESTABLISHED))
}

/// Whether it is a time since 1970 that has lost no digit.
fn is_seconds(text: &str) -> bool {
    text.parse::<f64>().is_ok_and(|seconds| seconds >= 1e9)
}

/// The first columns, which are the same in all versions.
const CONN_COLUMNS: [&str; 12] = [
    "ts",
    "uid",
    "id.orig_h",
    "id.orig_p",
    "id.resp_h",
    "id.resp_p",
    "proto",
    "service",
    "duration",
    "orig_bytes",
    "resp_bytes",
    "conn_state",
];
const CONN_COLUMNS_MIN: usize = 20;
const NOT_ESTABLISHED: [&str; 7] = ["S0", "REJ", "RSTOS0", "RSTRH", "SH", "SHR", "OTH"];
/// How rsyslog writes a tab.
const SYSLOG_TAB: &str = "#011";
/// Parsed, a line takes many times its size.
const LINE_BYTES_MAX: usize = 64 << 10;
