//! A list of devices in a file, with the mapping of its columns.

use common::error::Error;
use common::reason::Reason;
use kms_client::Client;
use spreadsheet::{Options, Origin, Sheet};

use super::list::DeviceList;
use super::mapping::{Mapping, StoredMappings, Target};
use super::names::is_known_column;
use crate::declared::Declared;
use crate::field::Field;
use crate::limits::IMPORT_ROWS_MAX;

#[derive(Debug)]
pub struct MappedFile {
    pub(super) sheet: Sheet,
    stored: StoredMappings,
    pub mapping: Mapping,
    /// Whether a person has stated the mapping, or there is nothing to decide.
    pub is_confirmed: bool,
    /// Whether the mapping is neither the stored one nor that of Ward's own export.
    pub has_new_mapping: bool,
}

impl MappedFile {
    /// Reads CSV or a workbook. `corrections` give columns another target than the proposed one.
    ///
    /// # Errors
    ///
    /// `INVALID_ARGUMENT` for a file without a table, and a correction of a column that it lacks.
    pub fn read(
        bytes: &[u8],
        options: &Options,
        stored: StoredMappings,
        corrections: &[(String, Target)],
    ) -> Result<Self, Error> {
        let is_column = |cell: &str| {
            let is_given = |(column, _): &(String, _)| Mapping::is_same_column(column, cell);
            is_known_column(cell) || stored.knows(cell) || corrections.iter().any(is_given)
        };
        let invalid = |error: spreadsheet::Error| Error::invalid(error.to_string());
        let sheet = Sheet::read(bytes, options, Origin::Foreign, &is_column, IMPORT_ROWS_MAX);
        let sheet = sheet
            .map_err(invalid)?
            .ok_or_else(|| Error::invalid("no line names two or more columns"))?;
        sheet.check_not_empty().map_err(invalid)?;
        let mut mapping = Mapping::of_sheet(&sheet)?;
        let is_settled = stored.restore(&mut mapping) || mapping.is_literal();
        let before = mapping.clone();
        for (column, target) in corrections {
            mapping.set(column, *target)?;
        }
        mapping.propose_further(&sheet);
        Ok(Self {
            is_confirmed: is_settled || !corrections.is_empty(),
            has_new_mapping: !is_settled || mapping != before,
            sheet,
            stored,
            mapping,
        })
    }

    /// The beginning of the first value in a column.
    #[must_use]
    pub fn example(&self, column: usize) -> String {
        let rows = self.sheet.rows.iter();
        let mut cells = rows.filter_map(|row| row.cells.get(column));
        let example = cells.find(|cell| !cell.is_empty()).map_or("", |cell| cell);
        example.chars().take(EXAMPLE_LETTERS_MAX).collect()
    }

    /// Its rows, as the mapping reads them.
    ///
    /// # Errors
    ///
    /// As [`Mapping::check`] and [`Mapping::check_doubles`], and for a version that is in
    /// doubt.
    pub fn list(&self) -> Result<DeviceList<'_>, Error> {
        self.mapping.check()?;
        self.mapping.check_doubles(&self.sheet)?;
        self.mapping.check_versions(&self.sheet)?;
        self.mapping.check_version_after_system(&self.sheet)?;
        Ok(DeviceList::read(&self.sheet, &self.mapping))
    }

    /// Refuses to match rows by asset numbers that are not known: all would seem new.
    ///
    /// # Errors
    ///
    /// `UNAVAILABLE`.
    pub fn check_readable(&self, declared: &Declared) -> Result<(), Error> {
        let has = |field| self.mapping.has(Target::Field(field));
        let mut in_document = Field::ALL.into_iter().filter(|it| it.is_in_document());
        if declared.lacks_documents && in_document.any(has) {
            let sentence = "nothing was changed: the devices' asset numbers and contacts could not \
                            be read; leave those columns out with --map 'COLUMN=ignore'";
            return Err(Error::new(Reason::Unavailable, sentence));
        }
        Ok(())
    }

    /// Stores the mapping for the next file with this header.
    ///
    /// # Errors
    ///
    /// As [`StoredMappings::store`].
    pub async fn store_mapping(&self, client: &Client) -> Result<(), Error> {
        self.stored.store(client, &self.mapping).await
    }
}

const EXAMPLE_LETTERS_MAX: usize = 40;
