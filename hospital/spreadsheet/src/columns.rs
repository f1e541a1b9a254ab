//! Finds the column of each field by the names that an import accepts for it.

use crate::row::Row;

/// The fields that a header has, each with its column.
#[derive(Debug)]
pub struct Columns<F>(Vec<(F, usize)>);

/// The name by which a field is read is that of two columns.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
#[error("it has two columns `{name}`: remove one")]
pub struct DoubledColumn {
    pub name: String,
}

impl<F: Copy + PartialEq> Columns<F> {
    /// `header` has the names in the import's normal form. Each field comes with its accepted
    /// names, separated by blanks; the first of them that the header has counts.
    pub fn find(
        header: &[String],
        fields: impl IntoIterator<Item = (F, impl AsRef<str>)>,
    ) -> Result<Self, DoubledColumn> {
        let mut found = Vec::new();
        for (field, accepted) in fields {
            let mut accepted = accepted.as_ref().split(' ');
            let position = |name| header.iter().position(|it| it == name);
            let Some(column) = accepted.find_map(position) else {
                continue;
            };
            let name = header[column].clone();
            if header[column + 1..].contains(&name) {
                return Err(DoubledColumn { name });
            }
            found.push((field, column));
        }
        Ok(Self(found))
    }

    pub fn position(&self, field: F) -> Option<usize> {
        self.0.iter().find(|it| it.0 == field).map(|it| it.1)
    }

    pub fn has(&self, field: F) -> bool {
        self.position(field).is_some()
    }

    pub fn field(&self, column: usize) -> Option<F> {
        self.0.iter().find(|it| it.1 == column).map(|it| it.0)
    }

    /// `None` if the header has no such column.
    pub fn cell<'a>(&self, row: &'a Row, field: F) -> Option<&'a str> {
        self.position(field).map(|column| row.cell(column))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn find(header: &str) -> Result<Columns<char>, DoubledColumn> {
        let header: Vec<_> = header.split('|').map(str::to_owned).collect();
        Columns::find(&header, [('d', "device id"), ('s', "state")])
    }

    #[test]
    fn the_better_name_counts_wherever_it_is() {
        let columns = find("id||device").unwrap();
        assert_eq!((columns.position('d'), columns.has('s')), (Some(2), false));
        assert_eq!((columns.field(0), columns.field(2)), (None, Some('d')));
    }

    #[test]
    fn only_a_name_that_is_read_must_not_be_doubled() {
        assert_eq!(find("state|device|state").unwrap_err().name, "state");
        assert!(find("id|id|device|note|note").is_ok());
    }

    #[test]
    fn a_short_row_has_empty_cells_and_a_missing_column_none() {
        let columns = find("device").unwrap();
        let row = Row::default();
        assert_eq!(columns.cell(&row, 'd'), Some(""));
        assert_eq!(columns.cell(&row, 's'), None);
    }
}
