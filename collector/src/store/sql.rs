//! Conversions between values and columns, conditions of queries, and SQLite's errors.

use std::net::IpAddr;

use common::error::Error;
use common::reason::Reason;
use prost::Message;
use rusqlite::types::{Type, Value};
use rusqlite::{ErrorCode, Row, RowIndex};
use serde::Serialize;
use serde::de::DeserializeOwned;

/// The `WHERE` clause of a query whose fields are optional, and the values that it binds.
#[derive(Default)]
pub(super) struct Filter {
    conditions: Vec<String>,
    pub(super) values: Vec<Value>,
}

impl Filter {
    /// Adds a condition with one `?`, unless the number is 0.
    pub(super) fn number(&mut self, condition: &str, number: u64) {
        if number != 0 {
            self.conditions.push(condition.to_owned());
            self.values.push(Value::Integer(int(number)));
        }
    }

    /// Adds a condition with one `?`, unless the text is empty.
    pub(super) fn text(&mut self, condition: &str, text: &str) {
        if !text.is_empty() {
            self.conditions.push(condition.to_owned());
            self.values.push(Value::Text(text.to_owned()));
        }
    }

    /// Adds that a column has one of these values, unless there are none.
    pub(super) fn one_of(&mut self, column: &str, texts: &[String]) {
        if !texts.is_empty() {
            let marks = vec!["?"; texts.len()].join(", ");
            self.conditions.push(format!("{column} IN ({marks})"));
            self.values.extend(texts.iter().cloned().map(Value::Text));
        }
    }

    pub(super) fn condition(&self) -> String {
        if self.conditions.is_empty() {
            return "TRUE".to_owned();
        }
        self.conditions.join(" AND ")
    }
}

/// SQLite's integers are signed.
pub(super) fn int(value: u64) -> i64 {
    i64::try_from(value).unwrap_or(i64::MAX)
}

/// Reads a column that [`int`] wrote.
pub(super) fn uint(row: &Row<'_>, column: impl RowIndex) -> rusqlite::Result<u64> {
    Ok(u64::try_from(row.get::<_, i64>(column)?).unwrap_or(0))
}

pub(super) fn address(row: &Row<'_>, column: &str) -> rusqlite::Result<IpAddr> {
    let address = row.get::<_, String>(column)?.parse::<IpAddr>();
    address.map_err(|error| rusqlite::Error::FromSqlConversionFailure(0, Type::Text, error.into()))
}

pub(super) fn json(value: &impl Serialize) -> rusqlite::Result<String> {
    serde_json::to_string(value).map_err(|it| rusqlite::Error::ToSqlConversionFailure(it.into()))
}

/// Reads a column that [`json`] wrote.
pub(super) fn from_json<T: DeserializeOwned>(row: &Row<'_>, column: &str) -> rusqlite::Result<T> {
    let column = column.idx(row.as_ref())?;
    serde_json::from_str(&row.get::<_, String>(column)?)
        .map_err(|it| rusqlite::Error::FromSqlConversionFailure(column, Type::Text, it.into()))
}

/// Reads a column that is null or an encoded message.
pub(super) fn message<T: Message + Default>(
    row: &Row<'_>,
    column: &str,
) -> rusqlite::Result<Option<T>> {
    let column = column.idx(row.as_ref())?;
    let bytes: Option<Vec<u8>> = row.get(column)?;
    let decoded = bytes.map(|bytes| T::decode(bytes.as_slice())).transpose();
    decoded.map_err(|it| rusqlite::Error::FromSqlConversionFailure(column, Type::Blob, it.into()))
}

/// The error for callers. It has SQLite's text, which never has a bound value.
pub(super) fn failed(error: rusqlite::Error) -> Error {
    let code = error.sqlite_error_code();
    let is_damaged = matches!(
        code,
        None | Some(ErrorCode::DatabaseCorrupt | ErrorCode::NotADatabase)
    );
    let (reason, remedy) = if code == Some(ErrorCode::DiskFull) {
        (Reason::StorageFull, "free some space on its disk")
    } else if is_damaged {
        (Reason::Storage, "restore a backup, or move the file away")
    } else {
        (Reason::Storage, "check its disk, and the file's owner")
    };
    let message = format!("the collector's store has failed ({error}): {remedy}");
    Error::new(reason, message)
}
