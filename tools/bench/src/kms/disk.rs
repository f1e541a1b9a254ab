//! The floor of an audit record: a line is appended to a file and synced.

use std::fs::File;
use std::io::Write;
use std::path::Path;

use super::load::Caller;

/// About a record of GenerateDataKey.
pub(super) const LINE_BYTES: usize = 512;

/// A client that appends to a new file in `dir`. It blocks its thread.
///
/// # Errors
/// When the file cannot be made.
pub fn caller(dir: &Path) -> Result<Caller, String> {
    let mut file = File::create(dir.join("appended")).map_err(|error| error.to_string())?;
    Ok(Box::new(move || {
        let written = file.write_all(&[b'x'; LINE_BYTES]);
        let synced = written.and_then(|()| sys::durable::sync_data(&file));
        Box::pin(std::future::ready(synced.map_err(|it| it.to_string())))
    }))
}
