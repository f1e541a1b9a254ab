//! One row of a file, read by a mapping.

use super::mapping::{Mapping, Target};
use super::names::normal;
use crate::field::{Field, Fields, MOST_CRITICAL, check_length, normal_mac};

/// The values of a row. An empty one means that the row says nothing of that field.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Record {
    /// The line on which it begins, from 1.
    pub line: usize,
    /// The device's id as it is written.
    pub device: String,
    /// Its fields.
    pub fields: Fields,
    /// Values that look damaged, and why. They count only if they would be stored.
    pub suspects: Vec<(Target, String)>,
    /// Why the whole row cannot be read.
    pub problem: Option<String>,
    /// Whether it has only one cell, like a heading or a sum.
    pub is_single_cell: bool,
}

impl Record {
    /// Reads the cells of a row. `damage` says what a spreadsheet seems to have done to a cell.
    #[must_use]
    pub fn read(
        mapping: &Mapping,
        line: usize,
        cells: &[String],
        damage: impl Fn(Target, &str) -> Option<String>,
    ) -> Self {
        let columns = mapping.columns();
        let filled = cells.iter().filter(|cell| !cell.is_empty()).count();
        let mut record = Self {
            line,
            is_single_cell: filled == 1,
            ..Self::default()
        };
        if cells.iter().skip(columns.len()).any(|it| !it.is_empty()) {
            let problem = "it has more cells than the header: put quotation marks around a cell \
                           that has the separator";
            record.problem = Some(problem.to_owned());
        }
        for ((column, target), cell) in columns.iter().zip(cells) {
            let cell = one_line(cell);
            if *target == Target::Ignored || is_placeholder(*target, &cell) {
                continue;
            }
            let suspect = damage(*target, &cell).or_else(|| malformed(*target, &cell));
            if let Some(suspect) = suspect {
                let shown: String = cell.chars().take(SHOWN_LETTERS_MAX).collect();
                let suspect = format!("{column} is \"{shown}\": {suspect}");
                record.suspects.push((*target, suspect));
            }
            record.add(*target, cell);
        }
        for field in Field::ALL {
            if let Err(error) = check_length(field.as_str(), record.fields.get(field)) {
                record.problem = Some(error.message().to_owned());
            }
        }
        record
    }

    fn add(&mut self, target: Target, cell: String) {
        let Target::Field(field) = target else {
            self.device = cell;
            return;
        };
        let value = match self.fields.get(field) {
            "" => standard(field, cell),
            before => format!("{before}, {cell}"),
        };
        self.fields.set(field, value);
    }

    /// The id that it would be enrolled with: its device's, or else made of another key.
    pub(super) fn new_id(&self) -> Option<String> {
        let keys = KEYS.map(|field| self.fields.get(field));
        let mut names = [&*self.device].into_iter().chain(keys);
        let name = names.find(|name| !name.is_empty())?.to_lowercase();
        let is_allowed = |letter: char| letter.is_ascii_alphanumeric() || "-._".contains(letter);
        let letters = name.chars().map(|letter| match is_allowed(letter) {
            true => letter.to_string(),
            false if "äöüß".contains(letter) => normal(&letter.to_string()),
            false => " ".to_owned(),
        });
        let letters: String = letters.collect();
        let id = letters.split_whitespace().collect::<Vec<_>>().join("-");
        let id = id.trim_start_matches(['-', '.', '_']);
        common::ids::is_id(id, ID_BYTES_MAX).then(|| id.to_owned())
    }
}

/// The fields by which a row is matched after its id, the surest first.
pub(super) const KEYS: [Field; 3] = [Field::AssetNumber, Field::Serial, Field::Mac];

/// A value as it is compared.
pub(super) fn comparable(field: Field, value: &str) -> String {
    standard(field, one_line(value))
}

/// A key as it is compared: in any case, and a number also as a spreadsheet writes it, without
/// leading zeros and in groups of three digits.
pub(super) fn key_text(field: Field, value: &str) -> String {
    let text = comparable(field, value).to_lowercase();
    let groups: Vec<_> = text.split(['.', ',', ' ']).collect();
    let is_digits = |group: &&str| !group.is_empty() && group.bytes().all(|it| it.is_ascii_digit());
    let is_number = groups.iter().all(is_digits) && groups[1..].iter().all(|it| it.len() == 3);
    match is_number {
        true => groups.concat().trim_start_matches('0').to_owned(),
        false => text,
    }
}

fn one_line(cell: &str) -> String {
    cell.split_whitespace().collect::<Vec<_>>().join(" ")
}

/// The spelling that Ward uses.
fn standard(field: Field, value: String) -> String {
    let standard = match (field, &*normal(&value)) {
        (Field::Mac, _) => return normal_mac(&value).unwrap_or(value),
        (Field::Criticality, "lifesupport" | "lifesustaining" | "lebenserhaltend") => MOST_CRITICAL,
        (Field::Criticality, "diagnostic" | "diagnostisch" | "diagnostik") => "diagnostic",
        (Field::Criticality, "administrative" | "administrativ") => "administrative",
        _ => return value,
    };
    standard.to_owned()
}

/// Whether a cell is what people type for a value that they do not have.
fn is_placeholder(target: Target, cell: &str) -> bool {
    const ANYWHERE: [&str; 8] = [
        "n/a",
        "n.a.",
        "k.a.",
        "k. a.",
        "null",
        "nan",
        "unknown",
        "unbekannt",
    ];
    const OF_KEYS: [&str; 6] = ["none", "na", "ohne", "keine", "tbd", "0"];
    let cell = cell.to_lowercase();
    let is_key = KEYS.map(Target::Field).contains(&target);
    let is_listed = ANYWHERE.contains(&&*cell) || (is_key && OF_KEYS.contains(&&*cell));
    (is_listed && target != Target::Device) || cell.chars().all(|it| "-–—?./".contains(it))
}

fn malformed(target: Target, cell: &str) -> Option<String> {
    let is_malformed = target == Target::Field(Field::Mac) && normal_mac(cell).is_none();
    is_malformed.then(|| "write one MAC address, such as 00:a0:37:07:76:96".to_owned())
}

/// Of a cell in a message.
const SHOWN_LETTERS_MAX: usize = 40;

/// Of a device's id.
const ID_BYTES_MAX: usize = 64;
