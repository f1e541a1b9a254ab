//! The columns of a file of answers, and the answer that a row has.

use common::error::Error;
use spreadsheet::cell::{half_width, is_placeholder, whole_number};
use spreadsheet::{Columns, Row};

use super::answer::{Answer, normal};

/// A field of [`Answer`].
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Field {
    Device,
    AssetNumber,
    Serial,
    Advisory,
    Reference,
    Version,
    State,
    Due,
    WorkOrder,
    Note,
    NewVersion,
}

/// Whether a cell names a column that is read.
pub(super) fn is_known(cell: &str) -> bool {
    Field::named(cell).is_some()
}

/// Finds the columns. Of two with the same meaning, that with the name of the export counts.
pub(super) fn find(header: &Row) -> Result<Columns<Field>, Error> {
    let names: Vec<_> = header.cells.iter().map(|it| normal(it)).collect();
    let columns = Columns::find(&names, NAMES).map_err(|it| Error::invalid(it.to_string()))?;
    for (fields, names) in REQUIRED {
        if !fields.iter().any(|field| columns.has(*field)) {
            return Err(Error::invalid(format!(
                "it has no column {names}: retain the columns of `ward patch export`"
            )));
        }
    }
    Ok(columns)
}

/// Each answered column that is read, with each further column of the same meaning.
pub(super) fn doubles(columns: &Columns<Field>, header: &Row) -> Vec<(usize, usize)> {
    let double = |(column, cell): (usize, &String)| {
        let field = Field::named(cell).filter(|field| ANSWERED.contains(field))?;
        let read = columns.position(field)?;
        (read != column).then_some((read, column))
    };
    header.cells.iter().enumerate().filter_map(double).collect()
}

/// Reads a row. An empty cell erases nothing.
pub(super) fn answer(columns: &Columns<Field>, row: &Row) -> Answer {
    let cell = |field| columns.cell(row, field);
    let given = |field| cell(field).filter(|text| !text.is_empty());
    let value = |field| given(field).filter(|text| !is_placeholder(text));
    let id = |text: &str| whole_number(&half_width(text)).to_owned();
    Answer {
        line: row.line,
        device: cell(Field::Device)
            .map(id)
            .unwrap_or_default()
            .to_lowercase(),
        asset_number: cell(Field::AssetNumber).map(id).unwrap_or_default(),
        serial: cell(Field::Serial).map(id).unwrap_or_default(),
        advisory: cell(Field::Advisory).unwrap_or_default().to_owned(),
        reference: given(Field::Reference).map(str::to_owned),
        version: cell(Field::Version).map(str::to_owned),
        state: given(Field::State).map(str::to_owned),
        due: value(Field::Due).map(half_width),
        work_order: given(Field::WorkOrder).map(id),
        note: given(Field::Note).map(str::to_owned),
        new_version: value(Field::NewVersion).map(half_width),
        allows_any_version: false,
    }
}

impl Field {
    pub(super) fn as_str(self) -> &'static str {
        match self {
            Self::Device => "device",
            Self::AssetNumber => "asset_number",
            Self::Serial => "serial",
            Self::Advisory => "advisory",
            Self::Reference => "reference",
            Self::Version => "version",
            Self::State => "state",
            Self::Due => "due",
            Self::WorkOrder => "work_order",
            Self::Note => "note",
            Self::NewVersion => "new_version",
        }
    }

    fn named(cell: &str) -> Option<Self> {
        let cell = normal(cell);
        let mut all = NAMES.into_iter();
        let found = all.find(|(_, names)| names.split(' ').any(|name| name == cell));
        found.map(|(field, _)| field)
    }
}

/// What people answer; the other fields say what a row is about.
const ANSWERED: [Field; 5] = [
    Field::State,
    Field::Due,
    Field::WorkOrder,
    Field::Note,
    Field::NewVersion,
];

/// A file needs one field of each group.
const REQUIRED: [(&[Field], &str); 4] = [
    (
        &[Field::Device, Field::AssetNumber],
        "`device` or `asset_number`",
    ),
    (&[Field::Advisory], "`advisory` or `finding`"),
    (&[Field::State], "`state`"),
    (
        &[Field::Reference, Field::Version],
        "`reference` or `version`",
    ),
];

/// The better name first.
const NAMES: [(Field, &str); 11] = [
    (Field::Device, "device deviceid gerät"),
    (
        Field::AssetNumber,
        "assetnumber asset assetno assetid assettag controlnumber controlno equipmentnumber \
         equipmentno inventarnummer inventarnr",
    ),
    (
        Field::Serial,
        "serial serialnumber serialno sn seriennummer",
    ),
    (Field::Advisory, "advisory advisoryid finding"),
    (Field::Reference, "reference wardreference"),
    (Field::Version, "version softwareversion currentversion"),
    (Field::State, "state patchstate patchstatus status answer"),
    (
        Field::Due,
        "due duedate planned planneddate scheduled scheduleddate targetdate termin",
    ),
    (
        Field::WorkOrder,
        "workorder workordernumber workorderno wo wonumber ticket auftrag auftragsnummer",
    ),
    (
        Field::Note,
        "note notes comment comments remark remarks bemerkung",
    ),
    (
        Field::NewVersion,
        "newversion installedversion versioninstalled neueversion",
    ),
];
