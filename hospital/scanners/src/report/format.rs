//! Recognises a report by its beginning.

use common::error::Error;
use quick_xml::Reader;
use quick_xml::events::Event;

use super::qualys_columns::Columns;
use super::{greenbone, nessus};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Format {
    /// Of Nessus or Greenbone.
    Xml,
    /// Of Qualys.
    Csv { separator: u8 },
}

impl Format {
    /// `None` for a file that is from no vulnerability scanner.
    ///
    /// # Errors
    /// `INVALID_ARGUMENT` for another export of a scanner, with the one to choose.
    pub fn of(head: &str) -> Result<Option<Self>, Error> {
        let head = head.trim_start_matches(['\u{feff}', ' ', '\t', '\r', '\n']);
        if head.starts_with('<') {
            return of_xml(head);
        }

        for line in head.split(['\r', '\n']).take(HEADER_LINE_MAX) {
            for separator in SEPARATORS {
                let cells = line.split(char::from(separator));
                let cells = Vec::from_iter(cells.map(|cell| cell.trim().trim_matches('"')));

                if Columns::of(cells.iter().copied()).is_some() {
                    return Ok(Some(Self::Csv { separator }));
                }
                if cells.contains(&"NVT Name") {
                    return Err(other_export("Greenbone's CSV", AS_XML));
                }
                if NESSUS_COLUMNS.iter().any(|name| cells.contains(name)) {
                    return Err(other_export("Nessus's CSV", AS_NESSUS));
                }
            }
        }
        Ok(None)
    }
}

fn of_xml(head: &str) -> Result<Option<Format>, Error> {
    let mut reader = Reader::from_str(head);
    let root = loop {
        match reader.read_event() {
            Ok(Event::Start(tag) | Event::Empty(tag)) => break tag,
            Ok(Event::Eof) | Err(_) => return Ok(None),
            Ok(_) => {}
        }
    };

    match root.local_name().as_ref() {
        name if name == nessus::ROOT || greenbone::ROOTS.contains(&name) => Ok(Some(Format::Xml)),
        "NessusClientData" => Err(other_export("in Nessus's first format", AS_NESSUS)),
        "ASSET_DATA_REPORT" | "SCAN" | "HOST_LIST_VM_DETECTION_OUTPUT" => {
            Err(other_export("Qualys's XML", "download the report as CSV"))
        }
        _ => Ok(None),
    }
}

fn other_export(what: &str, advice: &str) -> Error {
    Error::invalid(format!("the file is {what}, which is not read: {advice}"))
}

const SEPARATORS: [u8; 4] = *b",;\t|";
const NESSUS_COLUMNS: [&str; 3] = ["Plugin ID", "Plugin Name", "definition.id"];
const HEADER_LINE_MAX: usize = 2_000;
const AS_NESSUS: &str = "export the scan in the format Nessus (.nessus)";
const AS_XML: &str = "download the report in the format XML";
