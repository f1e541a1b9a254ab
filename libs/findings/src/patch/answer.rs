//! A row that comes back from the maintenance system: the names of its columns and of its states.

use common::error::Error;
use spreadsheet::cell::{half_width, is_placeholder, whole_number};

use super::document::PatchState;

/// What somebody reports of one advisory on one device. `None` changes nothing.
#[derive(Debug, Clone, Default)]
pub struct Answer {
    /// Its line in the file.
    pub line: usize,
    /// The device id; if empty, `asset_number` identifies the device.
    pub device: String,
    /// The device's number in the maintenance system.
    pub asset_number: String,
    /// Its serial number, which only confirms the device.
    pub serial: String,
    /// The advisory's id, or the finding's number.
    pub advisory: String,
    /// The exported cell that shows what has changed since.
    pub reference: Option<String>,
    /// The exported version; used where there is no reference.
    pub version: Option<String>,
    /// A name of [`Reported`].
    pub state: Option<String>,
    /// The planned day, as it was typed.
    pub due: Option<String>,
    /// Its number in the maintenance system.
    pub work_order: Option<String>,
    pub note: Option<String>,
    /// The version that was installed.
    pub new_version: Option<String>,
    /// Whether that may be older than the device's, as after a rollback. Never so in a file.
    pub allows_any_version: bool,
}

/// What the column `state` can say.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Reported {
    /// The device still has its version.
    State(PatchState),
    /// The device has a new version.
    Installed,
}

/// The positions of the columns of a file.
#[derive(Debug)]
pub struct Columns([Option<usize>; NAMES.len()]);

impl Columns {
    /// Whether a cell names a column that is read.
    #[must_use]
    pub fn is_known(cell: &str) -> bool {
        let cell = normal(cell);
        NAMES.iter().any(|it| it.split(' ').any(|it| it == cell))
    }

    /// Finds the columns. Of two with the same meaning, that with the name of the export counts.
    ///
    /// # Errors
    ///
    /// Which column is missing.
    pub fn new(header: &[String]) -> Result<Self, Error> {
        let header: Vec<_> = header.iter().map(|it| normal(it)).collect();
        let positions = NAMES.map(|names| {
            let mut names = names.split(' ');
            names.find_map(|name| header.iter().position(|it| it == name))
        });
        let is_doubled = |column: &&usize| header[**column + 1..].contains(&header[**column]);
        if let Some(column) = positions.iter().flatten().find(is_doubled) {
            return Err(Error::invalid(format!(
                "it has two columns `{}`: remove one",
                header[*column]
            )));
        }
        let [device, asset, _, advisory, reference, version, state, ..] = positions;
        let needed = [
            (device.or(asset), "`device` or `asset_number`"),
            (advisory, "`advisory` or `finding`"),
            (state, "`state`"),
            (reference.or(version), "`reference` or `version`"),
        ];
        match needed.iter().find(|(position, _)| position.is_none()) {
            Some((_, names)) => Err(Error::invalid(format!(
                "it has no column {names}: retain the columns of `ward patch export`"
            ))),
            None => Ok(Self(positions)),
        }
    }

    /// As what a column is read.
    pub(super) fn field(&self, column: usize) -> Option<&'static str> {
        let index = self
            .0
            .iter()
            .position(|position| *position == Some(column))?;
        FIELDS.split(' ').nth(index)
    }

    /// Each column of an answer that is read, with each further column of the same meaning.
    pub(super) fn doubles(&self, header: &[String]) -> Vec<(usize, usize)> {
        let double = |(column, cell): (usize, &String)| {
            let cell = normal(cell);
            let mut answered = NAMES.iter().zip(self.0).skip(IDENTIFYING_COLUMNS);
            let (_, read) =
                answered.find(|(names, _)| names.split(' ').any(|name| name == cell))?;
            Some((read.filter(|read| *read != column)?, column))
        };
        header.iter().enumerate().filter_map(double).collect()
    }

    /// The column of the state.
    pub(super) fn state(&self) -> Option<usize> {
        self.0[IDENTIFYING_COLUMNS]
    }

    /// The column of the new version.
    pub(super) fn new_version(&self) -> Option<usize> {
        let [.., column] = self.0;
        column
    }

    /// Reads a row. An empty cell erases nothing.
    #[must_use]
    pub fn answer(&self, line: usize, cells: &[String]) -> Answer {
        let cells = self
            .0
            .map(|at| Some(cells.get(at?).cloned().unwrap_or_default()));
        let [
            device,
            asset,
            serial,
            advisory,
            reference,
            version,
            answered @ ..,
        ] = cells;
        let given = |cell: Option<String>| cell.filter(|it| !it.is_empty());
        let [state, due, work_order, note, new_version] = answered.map(given);
        let id = |cell: String| whole_number(&half_width(&cell)).to_owned();
        let value = |cell: Option<String>| {
            cell.filter(|text| !is_placeholder(text))
                .as_deref()
                .map(half_width)
        };
        Answer {
            line,
            device: device.map(id).unwrap_or_default().to_lowercase(),
            asset_number: asset.map(id).unwrap_or_default(),
            serial: serial.map(id).unwrap_or_default(),
            advisory: advisory.unwrap_or_default(),
            reference: given(reference),
            version,
            state,
            due: value(due),
            work_order: work_order.map(id),
            note,
            new_version: value(new_version),
            allows_any_version: false,
        }
    }
}

impl Reported {
    /// Reads the name of a state, or a usual other name for it.
    ///
    /// # Errors
    ///
    /// What to write instead.
    pub fn parse(text: &str) -> Result<Self, Error> {
        let name = normal(text);
        let mut states = STATES.iter();
        let found = states.find(|(_, names)| names.split(' ').any(|it| it == name));
        // A sign such as `?` or `✗` may question or deny the word.
        let is_plain = |sign: char| sign.is_alphanumeric() || " _-.!✓✔✅☑\u{fe0f}".contains(sign);
        let found = found.filter(|_| text.chars().all(is_plain));
        found.map(|(state, _)| *state).ok_or_else(|| {
            Error::invalid(format!(
                "{text:?} is no state: write available, planned, forbidden, mitigated, installed \
                 or none"
            ))
        })
    }
}

fn normal(name: &str) -> String {
    let letters = name.chars().filter(|it| it.is_alphanumeric());
    letters.flat_map(char::to_lowercase).collect()
}

/// So many fields say what a row is about; the others are the answer.
const IDENTIFYING_COLUMNS: usize = 6;
const FIELDS: &str =
    "device asset_number serial advisory reference version state due work_order note new_version";

/// In the order of the fields of [`Answer`]; the better name first.
const NAMES: [&str; 11] = [
    "device deviceid gerät",
    "assetnumber asset assetno assetid assettag controlnumber controlno equipmentnumber \
     equipmentno inventarnummer inventarnr",
    "serial serialnumber serialno sn seriennummer",
    "advisory advisoryid finding",
    "reference wardreference",
    "version softwareversion currentversion",
    "state patchstate patchstatus status answer",
    "due duedate planned planneddate scheduled scheduleddate targetdate termin",
    "workorder workordernumber workorderno wo wonumber ticket auftrag auftragsnummer",
    "note notes comment comments remark remarks bemerkung",
    "newversion installedversion versioninstalled neueversion",
];

/// Not `closed` or `cancelled`: they do not say what was done.
const STATES: [(Reported, &str); 6] = [
    (Reported::State(PatchState::None), "none nofix nopatch"),
    (
        Reported::State(PatchState::Available),
        "available verfügbar",
    ),
    (
        Reported::State(PatchState::Forbidden),
        "forbidden forbiddenbyvendor forbiddenbythevendor vendorforbids prohibited verboten",
    ),
    (
        Reported::State(PatchState::Planned),
        "planned scheduled geplant",
    ),
    (
        Reported::State(PatchState::Mitigated),
        "mitigated workaround compensated",
    ),
    (
        Reported::Installed,
        "installed patched updated upgraded done completed installiert erledigt",
    ),
];

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_state_that_a_sign_questions_or_denies_is_refused() {
        for text in ["Installed.", "✔ done"] {
            assert_eq!(Reported::parse(text).unwrap(), Reported::Installed);
        }
        for text in ["installed?", "☐ installed", "✗ done", "(patched)", "~done"] {
            assert!(Reported::parse(text).is_err(), "{text}");
        }
    }
}
