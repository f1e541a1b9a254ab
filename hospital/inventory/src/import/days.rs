//! The column with the end of support, whose dates show something about each other's order.

use spreadsheet::{Account, Row, Sheet};

use super::mapping::Mapping;
use super::record::Record;
use crate::day::Dates;
use crate::field::Field;

#[derive(Debug)]
pub(super) struct DayColumn<'a> {
    sheet: &'a Sheet,
    index: usize,
    dates: Dates,
}

impl<'a> DayColumn<'a> {
    /// `None` if the list has no such column.
    pub(super) fn read(sheet: &'a Sheet, mapping: &Mapping) -> Option<Self> {
        let index = mapping.column_of(Field::EndOfSupport)?;
        let texts = sheet.rows.iter().map(|row| row.cell(index));
        let dates = Dates::new(texts, mapping.date_order);

        Some(Self {
            sheet,
            index,
            dates,
        })
    }

    /// Gives a record the day of its row's cell, or the reason why it has none.
    pub(super) fn apply(&self, row: &Row, record: &mut Record) {
        let field = Field::EndOfSupport;
        if record.fields.get(field).is_empty() {
            return;
        }

        match self.dates.parse(row.cell(self.index), "") {
            Ok(day) => record.replace(field, &day),
            Err(error) => {
                record.replace(field, "");
                record.unusable.push((field, error.message().to_owned()));
            }
        }
    }

    /// States in an account how the days were read.
    pub(super) fn add_to(&self, account: &mut Account) {
        let cells = self
            .sheet
            .rows
            .iter()
            .map(|row| (row.line, row.cell(self.index)));
        let taken = cells.filter(|(_, text)| self.dates.parse(text, "").is_ok());
        self.dates.add_to(account, taken);
    }
}
