//! The holders of the prefixes of MAC addresses and EUI-64s, from IEEE's lists.

use std::collections::HashMap;
use std::fs::File;
use std::io::Read;
use std::path::Path;

use common::error::Error;
use common::reason::Reason;
use sys::store_thread::StoreThread;

use crate::limits::VENDOR_FILE_BYTES_MAX;

/// Names of organisations by prefix, in upper-case hex digits.
#[derive(Debug, Default)]
pub struct Vendors(HashMap<Box<str>, Box<str>>);

impl Vendors {
    /// Reads `oui_file`, or else the system's list if there is one; and the lists of longer
    /// prefixes that are in the same folder.
    ///
    /// # Errors
    ///
    /// `INVALID_ARGUMENT` when `oui_file` cannot be read or has no prefix.
    pub fn load(oui_file: Option<&Path>) -> Result<Self, Error> {
        let path = oui_file.unwrap_or(Path::new(SYSTEM_FILE));
        let mut vendors = Self::default();
        let problem = match vendors.read(path) {
            Err(error) => Some(format!("cannot be read ({error})")),
            Ok(()) => vendors.is_empty().then(|| "has no prefixes".to_owned()),
        };
        if let (Some(_), Some(problem)) = (oui_file, problem) {
            let path = path.display();
            let message = format!("{path} {problem}: `oui_file` must name IEEE's oui.csv");
            return Err(Error::new(Reason::InvalidArgument, message));
        }
        for name in LONGER_PREFIXES {
            // They are optional.
            drop(vendors.read(&path.with_file_name(name)));
        }
        Ok(vendors)
    }

    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// The holder of the longest known prefix of a MAC address or EUI-64.
    #[must_use]
    pub fn of(&self, address: &str) -> Option<&str> {
        let digits = address.chars().filter(char::is_ascii_hexdigit).take(9);
        let digits: String = digits.map(|digit| digit.to_ascii_uppercase()).collect();
        let holder = |length| self.0.get(digits.get(..length)?);
        let holder = PREFIX_DIGITS.into_iter().find_map(holder)?;
        Some(&**holder).filter(|name| !NO_HOLDER.contains(name))
    }

    fn read(&mut self, path: &Path) -> std::io::Result<()> {
        // The settings may name a file on a share.
        let path = path.to_owned();
        let content = StoreThread::default().call(move || {
            let mut content = Vec::new();
            let mut file = File::open(path)?.take(VENDOR_FILE_BYTES_MAX);
            file.read_to_end(&mut content).map(|_| content)
        })?;

        let file = content.as_slice();
        let mut reader = csv::ReaderBuilder::new().flexible(true).from_reader(file);
        for row in reader.byte_records() {
            let row = row?;
            let cell = |column| String::from_utf8_lossy(row.get(column).unwrap_or_default());
            let prefix = cell(1).to_ascii_uppercase();
            let name = cell(2);
            if PREFIX_DIGITS.contains(&prefix.len()) && hex_only(&prefix) {
                let name = name.trim().chars().filter(|it| !it.is_control());
                self.0.insert(prefix.into(), name.take(100).collect());
            }
        }
        Ok(())
    }
}

fn hex_only(text: &str) -> bool {
    text.bytes().all(|byte| byte.is_ascii_hexdigit())
}

const SYSTEM_FILE: &str = "/usr/share/ieee-data/oui.csv";
const LONGER_PREFIXES: [&str; 3] = ["mam.csv", "oui36.csv", "iab.csv"];
/// MA-S, MA-M and MA-L.
const PREFIX_DIGITS: [usize; 3] = [9, 7, 6];
/// What the lists have for a block that is divided further, or whose holder is not published.
const NO_HOLDER: [&str; 3] = ["IEEE Registration Authority", "Private", ""];
