//! The tables of feeds and of their files.

use common::error::Error;
use rusqlite::{Transaction, params};

use super::Reader;
use super::sql::{from_json, json};
use crate::model::{Feed, FeedChange, FeedFile};

impl Reader {
    pub(crate) fn feeds(&mut self) -> Result<Vec<Feed>, Error> {
        self.read(|transaction| {
            let mut select = transaction.prepare("SELECT feed FROM feeds")?;
            select.query_map([], |row| from_json(row, 0))?.collect()
        })
    }

    /// Passes the files of a feed to `each`, so that only one is in memory at a time.
    pub(crate) fn feed_files(
        &mut self,
        feed: &str,
        mut each: impl FnMut(FeedFile),
    ) -> Result<(), Error> {
        self.read(|transaction| {
            let select = "SELECT key, name, validators, content FROM feed_files WHERE feed = ?";
            let mut select = transaction.prepare(select)?;
            let mut rows = select.query([feed])?;
            while let Some(row) = rows.next()? {
                each(FeedFile {
                    key: row.get(0)?,
                    name: row.get(1)?,
                    validators: from_json(row, 2)?,
                    content: row.get(3)?,
                });
            }
            Ok(())
        })
    }
}

pub(super) fn save(transaction: &Transaction<'_>, change: &FeedChange) -> rusqlite::Result<()> {
    let name = &change.name;
    let Some(feed) = &change.feed else {
        transaction.execute("DELETE FROM feed_files WHERE feed = ?", [name])?;
        transaction.execute("DELETE FROM feeds WHERE name = ?", [name])?;
        return Ok(());
    };
    let replace = "REPLACE INTO feeds VALUES (?, ?)";
    transaction.execute(replace, params![name, json(feed)?])?;
    let mut replace = transaction.prepare("REPLACE INTO feed_files VALUES (?, ?, ?, ?, ?)")?;
    for file in &change.files {
        let validators = json(&file.validators)?;
        replace.execute(params![name, file.key, file.name, validators, file.content])?;
    }
    for key in &change.removed_keys {
        let delete = "DELETE FROM feed_files WHERE feed = ? AND key = ?";
        transaction.execute(delete, [name, key])?;
    }
    Ok(())
}
