//! The header of a CSV file of Qualys. Its reports have different columns, under different names.

use csv::StringRecord;

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Column {
    Address,
    Ipv6,
    Network,
    Dns,
    NetBios,
    Mac,
    Tracking,
    Qid,
    Title,
    Status,
    Type,
    Severity,
    Port,
    Protocol,
    Detected,
    Fixed,
    Cves,
    Solution,
}

/// The position of each column that the file has.
pub(super) struct Columns {
    positions: [Option<usize>; NAMES.len()],
    pub(super) count: usize,
}

impl Columns {
    /// `None` if the row is no header.
    pub(super) fn of<'a>(cells: impl Iterator<Item = &'a str> + Clone) -> Option<Self> {
        if !cells
            .clone()
            .any(|cell| cell.trim().eq_ignore_ascii_case("qid"))
        {
            return None;
        }

        let names = Vec::from_iter(cells.map(|cell| {
            let letters = cell.chars().filter(char::is_ascii_alphanumeric);
            letters.collect::<String>().to_ascii_lowercase()
        }));
        let mut positions = [None; NAMES.len()];
        for (column, known) in NAMES {
            let position = |known| names.iter().position(|name| name == known);
            positions[column as usize] = known.split(' ').find_map(position);
        }

        let count = names.len();
        positions[Column::Address as usize].map(|_| Self { positions, count })
    }

    pub(super) fn has(&self, column: Column) -> bool {
        self.positions[column as usize].is_some()
    }

    /// Empty if the file or the row lacks it.
    pub(super) fn get<'a>(&self, row: &'a StringRecord, column: Column) -> &'a str {
        let cell = self.positions[column as usize].and_then(|position| row.get(position));
        cell.unwrap_or_default().trim()
    }
}

/// The names of each column in lower case, without blanks and punctuation; the best one first.
const NAMES: [(Column, &str); 18] = [
    (Column::Address, "ip ipaddress assetipv4 ipv4 hostip ipv6"),
    (Column::Ipv6, "assetipv6 ipv6 ipv6address"),
    (Column::Network, "network networkid"),
    (Column::Dns, "dns dnsname hostname assetname"),
    (Column::NetBios, "netbios netbiosname"),
    (Column::Mac, "macaddress mac"),
    (Column::Tracking, "trackingmethod detectionsource"),
    (Column::Qid, "qid"),
    (Column::Title, "title vulntitle vulnerabilitytitle"),
    (Column::Status, "vulnstatus status"),
    (Column::Type, "type typedetected vulntype"),
    (Column::Severity, "qseverity severity severitylevel"),
    (Column::Port, "port"),
    (Column::Protocol, "protocol"),
    (
        Column::Detected,
        "lastdetected lastfounddatetime lastscan lastscandatetime scandate",
    ),
    (Column::Fixed, "datelastfixed lastfixed lastfixeddatetime"),
    (Column::Cves, "cveid cve cveids"),
    (Column::Solution, "solution"),
];
