//! Conversions between values and columns, and of SQLite's errors.

use common::error::Error;
use common::reason::Reason;
use prost::Message;
use rusqlite::types::Type;
use rusqlite::{ErrorCode, Row};
use serde::Serialize;
use serde::de::DeserializeOwned;

/// SQLite's integers are signed.
pub(super) fn int(value: u64) -> i64 {
    i64::try_from(value).unwrap_or(i64::MAX)
}

/// Reads a column that [`int`] wrote.
pub(super) fn uint(row: &Row<'_>, column: usize) -> rusqlite::Result<u64> {
    Ok(u64::try_from(row.get::<_, i64>(column)?).unwrap_or(0))
}

pub(super) fn json(value: &impl Serialize) -> rusqlite::Result<String> {
    serde_json::to_string(value).map_err(|it| rusqlite::Error::ToSqlConversionFailure(it.into()))
}

/// Reads a column that [`json`] wrote.
pub(super) fn from_json<T: DeserializeOwned>(row: &Row<'_>, column: usize) -> rusqlite::Result<T> {
    serde_json::from_str(&row.get::<_, String>(column)?)
        .map_err(|it| rusqlite::Error::FromSqlConversionFailure(column, Type::Text, it.into()))
}

/// Reads a column that is null or an encoded message.
pub(super) fn message<T: Message + Default>(
    row: &Row<'_>,
    column: usize,
) -> rusqlite::Result<Option<T>> {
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
