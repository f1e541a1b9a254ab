//! One row of a file, read by a mapping.

use std::collections::BTreeSet;

use spreadsheet::{Row, cell, conversions};

use super::mapping::{Mapping, Target};
use super::meaning::Meaning;
use super::names::{normal, rank};
use super::status::Status;
use super::topic::Topic;
use crate::day::is_empty_date;
use crate::field::{
    Field, Fields, MOST_CRITICAL, Mds2Answer, check_value, correction, macs_in, needs_naming,
    normal_mac, standard_criticality,
};
use crate::search::mac_part;

/// The values of a row. An empty one means that the row says nothing of that field.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Record {
    /// The line on which it begins, from 1.
    pub line: usize,
    pub device: String,
    pub fields: Fields,
    /// Values that look damaged. They count only if they would be stored.
    pub(super) suspects: Vec<Suspect>,
    /// The cells that are not in `fields` because they cannot be used, and why.
    pub(super) unusable: Vec<(Field, String)>,
    /// The addresses in the column of [`Field::Mac`]. Any of them can become that field.
    pub(super) macs: Vec<String>,
    /// Why the whole row cannot be read.
    pub problem: Option<String>,
    /// Whether it resembles a device.
    pub(super) form: Form,
    /// How many of its cells are not empty.
    pub(super) cell_count: usize,
    /// Whether a cell such as `n/a` was read as empty.
    pub(super) has_placeholder: bool,
    pub(super) status: Status,
}

/// A cell that cannot be stored.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Suspect {
    pub(super) target: Target,
    pub(super) value: String,
    /// The column, the value, and what to do.
    pub(super) problem: String,
}

/// How a row compares with the others of its list. That matters only if it matches no device.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(super) enum Form {
    #[default]
    Device,
    /// One text, where the others have a number.
    Heading,
    SingleCell,
    /// Its id is unlike those of the others.
    Unusual,
}

impl Record {
    pub(super) fn read(mapping: &Mapping, row: &Row) -> Self {
        let columns = mapping.columns();
        let mut record = Self {
            line: row.line,
            cell_count: row.filled().count(),
            problem: row.problem.clone(),
            ..Self::default()
        };
        if row
            .cells
            .iter()
            .skip(columns.len())
            .any(|cell| !cell.is_empty())
        {
            let problem = "it has more cells than the header: name the last column, or empty it";
            record.problem.get_or_insert_with(|| problem.to_owned());
        }
        for ((column, target), text) in columns.iter().zip(&row.cells) {
            if !matches!(target, Target::Device | Target::Field(_)) || text.is_empty() {
                continue;
            }
            let mut text = value_of(*target, text);
            if is_placeholder(*target, &text) {
                record.has_placeholder = true;
                continue;
            }

            if *target == Target::Field(Field::Mac) {
                record.macs = real_macs(&text);
                text = record.macs.first().cloned().unwrap_or(text);
            } else if *target == Target::Field(Field::OtherMacs) {
                let macs = real_macs(&text);
                if !macs.is_empty() {
                    text = macs.join(", ");
                }
            }
            if let Some(problem) = damage(*target, &text).or_else(|| malformed(*target, &text)) {
                record.suspect(*target, column, &text, &problem);
            }
            record.add(*target, text);
        }

        if let Some(first) = record.macs.first().cloned() {
            record.choose_mac(&first);
        }

        // Joined columns can be too long together.
        for field in Field::ALL {
            let value = record.fields.get(field);
            if let Err(error) = check_value(field, value) {
                record.suspects.push(Suspect {
                    target: Target::Field(field),
                    value: value.to_owned(),
                    problem: error.message().to_owned(),
                });
            }
        }

        record
    }

    /// Makes one address its MAC address, and the rest its other ones.
    pub(super) fn choose_mac(&mut self, chosen: &str) {
        let mut others = BTreeSet::from_iter(macs_in(self.fields.get(Field::OtherMacs)));
        others.extend(self.macs.iter().cloned());
        others.remove(chosen);

        self.fields.set(Field::Mac, chosen);
        if !others.is_empty() {
            self.fields
                .set(Field::OtherMacs, Vec::from_iter(others).join(", "));
        }
    }

    /// Takes the meaning of a cell in place of its text.
    pub(super) fn interpret(&mut self, topic: Topic, column: &str, text: &str, meaning: Meaning) {
        let field = match topic {
            Topic::Status(_) => return self.status.add(column, text, meaning),
            Topic::LifeSupport { .. } => return self.mark(column, text, meaning),
            Topic::Criticality => Field::Criticality,
            Topic::Sensitivity => Field::DataSensitivity,
            Topic::Mds2(field) => field,
        };

        if meaning == Meaning::Unknown {
            // `Diagnostic?` would be stored as `diagnostic`.
            if topic == Topic::Criticality && self.is_uncritical() {
                self.replace(field, "");
                self.unusable.push((field, unknown_value(column, text)));
            }
        } else if meaning == Meaning::Ignore {
            self.replace(field, "");
        } else if meaning != Meaning::AsWritten {
            self.replace(field, meaning.as_str());
        }
    }

    fn mark(&mut self, column: &str, text: &str, meaning: Meaning) {
        let field = Field::Criticality;

        if meaning == Meaning::Yes {
            self.replace(field, MOST_CRITICAL);
        } else if meaning == Meaning::Unknown && self.fields.get(field) != MOST_CRITICAL {
            // To take the category would be to read the mark as no.
            self.replace(field, "");
            self.unusable.push((field, unknown_value(column, text)));
        }
    }

    /// Whether its criticality would let a command for many devices cut this one off.
    pub(super) fn is_uncritical(&self) -> bool {
        !needs_naming(self.fields.get(Field::Criticality))
    }

    pub(super) fn suspect(&mut self, target: Target, column: &str, text: &str, problem: &str) {
        self.suspects.push(Suspect {
            target,
            value: text.to_owned(),
            problem: format!("{column} is {}: {problem}", cell::quoted(text)),
        });
    }

    /// Sets a field, and forgets what was wrong with its former value.
    pub(super) fn replace(&mut self, field: Field, value: &str) {
        self.fields.set(field, value);
        self.suspects
            .retain(|suspect| suspect.target != Target::Field(field));
        self.unusable.retain(|(other, _)| *other != field);
    }

    fn add(&mut self, target: Target, cell: String) {
        let Target::Field(field) = target else {
            self.device = cell;
            return;
        };
        let value = match self.fields.get(field) {
            "" => standard(field, cell),
            before if field == Field::OperatingSystem => format!("{before} {cell}"),
            before => format!("{before}, {cell}"),
        };
        self.fields.set(field, value);
    }

    /// Its device, or else its surest key; empty if it has none.
    pub(super) fn name(&self) -> &str {
        let keys = KEYS.map(|field| self.fields.get(field));
        let mut names = [&*self.device].into_iter().chain(keys);
        names.find(|name| !name.is_empty()).unwrap_or_default()
    }

    /// The id that it would be enrolled with.
    pub(super) fn new_id(&self) -> Option<String> {
        let name = self.name().to_lowercase();
        let is_allowed = |letter: char| letter.is_ascii_alphanumeric() || "-._".contains(letter);
        let letters = name.chars().map(|letter| {
            if is_allowed(letter) {
                letter.to_string()
            } else if "äöüß".contains(letter) {
                normal(&letter.to_string())
            } else {
                " ".to_owned()
            }
        });
        let letters: String = letters.collect();
        let id = letters.split_whitespace().collect::<Vec<_>>().join("-");
        let id = id.trim_start_matches(['-', '.', '_']);
        common::ids::is_id(id, ID_BYTES_MAX).then(|| id.to_owned())
    }
}

/// The fields by which a row is matched after its id, the surest first.
pub(super) const KEYS: [Field; 3] = [Field::AssetNumber, Field::Serial, Field::Mac];

pub(super) fn comparable(field: Field, value: &str) -> String {
    standard(field, one_line(value))
}

/// A key as it is compared: in any case, and a number also as a spreadsheet writes it, without
/// leading zeros and in groups of three digits.
#[must_use]
pub fn key_text(field: Field, value: &str) -> String {
    let text = comparable(field, cell::whole_number(value)).to_lowercase();
    let groups: Vec<_> = text.split(['.', ',', ' ']).collect();
    let is_digits = |group: &&str| !group.is_empty() && group.bytes().all(|it| it.is_ascii_digit());
    let is_number = groups.iter().all(is_digits) && groups[1..].iter().all(|it| it.len() == 3);
    if is_number {
        groups.concat().trim_start_matches('0').to_owned()
    } else {
        text
    }
}

fn unknown_value(column: &str, text: &str) -> String {
    let value = cell::quoted(text);

    format!("{column} is {value}, which Ward does not know: say what it means with --value")
}

/// The addresses in a cell, without placeholders.
fn real_macs(text: &str) -> Vec<String> {
    // A single address may have blanks between its bytes.
    let mut macs = normal_mac(text).map_or_else(|| macs_in(text).collect(), |mac| vec![mac]);

    macs.retain(|mac| !is_placeholder(Target::Field(Field::Mac), mac));
    macs
}

fn one_line(cell: &str) -> String {
    cell.split_whitespace().collect::<Vec<_>>().join(" ")
}

/// Locations and the names of people retain their full-width letters.
fn value_of(target: Target, text: &str) -> String {
    let text = one_line(text);
    let matched = [
        Field::Vendor,
        Field::Model,
        Field::OtherNames,
        Field::OperatingSystem,
        Field::SoftwareVersion,
        Field::Criticality,
    ];
    match target {
        Target::Field(Field::Mac | Field::OtherMacs)
            if text.split(':').filter(|byte| !byte.is_empty()).count() == 6 =>
        {
            mac_part(&text).unwrap_or(text)
        }
        Target::Field(field) if matched.contains(&field) => cell::half_width(&text),
        _ if is_id(target) => cell::whole_number(&cell::half_width(&text)).to_owned(),
        Target::Device
        | Target::Field(_)
        | Target::LifeSupport
        | Target::Status
        | Target::Ignored => text,
    }
}

/// The spelling that Ward uses.
fn standard(field: Field, value: String) -> String {
    if field == Field::Mac {
        normal_mac(&value).unwrap_or(value)
    } else if field == Field::Criticality {
        standard_criticality(&value).to_owned()
    } else {
        value
    }
}

fn is_id(target: Target) -> bool {
    target == Target::Device || KEYS.map(Target::Field).contains(&target)
}

/// Whether a cell is what people type for a value that they do not have.
pub(super) fn is_placeholder(target: Target, text: &str) -> bool {
    const OF_NUMBERS: &str = "none na nil unk nsn nosn noserial noserialnumber notag missing \
        pending various illegible unreadable notfound notlisted notspecified defaultstring \
        tobefilledbyoem ohne keine fehlt entfaellt nichtvorhanden nichtlesbar unleserlich \
        true false wahr falsch";
    const OF_NAMES: &str = "none other generic various misc miscellaneous sonstige diverse \
        seeabove asabove ditto dito";
    let name = normal(text);
    if target == Target::Device {
        return name.is_empty();
    }
    if target == Target::Field(Field::OtherMacs) {
        return is_placeholder(Target::Field(Field::Mac), text);
    }
    if target == Target::Field(Field::Mac)
        && normal_mac(text).is_some_and(|mac| SHARED_MACS.contains(&&*mac))
    {
        return true;
    }
    if matches!(target, Target::Field(field) if Mds2Answer::FIELDS.contains(&field)) {
        // Here `N/A` is an answer.
        let is_blank = name == "na" || text.chars().all(|letter| "_ ".contains(letter));
        return Mds2Answer::parse(text).is_none() && (is_blank || cell::is_placeholder(text));
    }
    let is_run = |letter: char| name.chars().all(|other| other == letter);
    let is_filler = is_run('0') || is_run('x') || (name.len() > 5 && (is_run('9') || is_run('f')));
    let is_number = is_id(target) || target == Target::Field(Field::SoftwareVersion);
    let is_name = matches!(
        target,
        Target::Field(Field::Vendor | Field::Model | Field::OtherNames)
    );
    // "Same as above", "see note"
    let is_reference = text.split_once(' ').is_some_and(|(first, _)| {
        !cell::has_digit(text) && rank("see same siehe wie", &normal(first)).is_some()
    });
    cell::is_placeholder(text)
        || (target == Target::Field(Field::EndOfSupport) && is_empty_date(text))
        || (is_name && (is_reference || is_run('0') || rank(OF_NAMES, &name).is_some()))
        || (is_id(target) && is_filler && name.len() <= ID_BYTES_MAX)
        || (is_number && OF_NUMBERS.split(' ').any(|known| known == name))
}

/// What a spreadsheet or another program seems to have done to a cell.
fn damage(target: Target, text: &str) -> Option<String> {
    if text.contains(|letter: char| letter.is_control() || letter == char::REPLACEMENT_CHARACTER) {
        Some("it has a control character, or has lost a letter: type the value again".to_owned())
    } else if is_id(target) {
        conversions::of_id(text)
    } else if target == Target::Field(Field::SoftwareVersion) {
        conversions::of_version(text)
    } else {
        conversions::of_text(text)
    }
}

fn malformed(target: Target, cell: &str) -> Option<String> {
    let Target::Field(field) = target else {
        return None;
    };
    if field == Field::Mac && normal_mac(cell).is_none() {
        return Some("write one MAC address, such as 00:a0:37:07:76:96".to_owned());
    }
    correction(field, cell).map(str::to_owned)
}

const ID_BYTES_MAX: usize = 64;

/// Virtual adapters that have the same address on every computer.
const SHARED_MACS: &[&str] = &[
    // Windows: RAS, PPTP, PPPoE and loopback
    "20:41:53:59:4e:ff",
    "50:50:54:50:30:30",
    "33:50:6f:45:30:30",
    "02:00:4c:4f:4f:50",
    // The hosts of VMware and VirtualBox
    "00:50:56:c0:00:01",
    "00:50:56:c0:00:08",
    "0a:00:27:00:00:00",
    // The VPN clients of Cisco and Fortinet
    "00:05:9a:3c:7a:00",
    "00:09:0f:fe:00:01",
];

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_value_of_a_check_box_is_no_version() {
        let is_empty = |text| is_placeholder(Target::Field(Field::SoftwareVersion), text);
        for text in ["true", "FALSE", "WAHR"] {
            assert!(is_empty(text), "{text}");
        }
        assert!(!is_empty("TrueX 2"));
    }

    #[test]
    fn references_and_what_programs_write_for_nothing_are_no_model() {
        let is_empty = |text| is_placeholder(Target::Field(Field::Model), text);
        for text in ["same as above", "See note", "siehe oben", "<NA>", "&nbsp;"] {
            assert!(is_empty(text), "{text}");
        }
        for text in ["SEE 300", "Seer Light", "Samenta"] {
            assert!(!is_empty(text), "{text}");
        }
    }
}
