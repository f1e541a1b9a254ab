//! The tables of feeds and of their files.

use common::error::Error;
use rusqlite::{Transaction, named_params, params};

use super::Reader;
use super::sql::{from_json, json};
use crate::model::{Feed, FeedChange, FeedFile};

impl Reader {
    pub(crate) fn feeds(&mut self) -> Result<Vec<Feed>, Error> {
        self.read(|transaction| {
            let mut select = transaction.prepare("SELECT feed FROM feeds")?;
            select
                .query_map([], |row| from_json(row, "feed"))?
                .collect()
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
                    key: row.get("key")?,
                    name: row.get("name")?,
                    validators: from_json(row, "validators")?,
                    content: row.get("content")?,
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
    let replace = "REPLACE INTO feeds (name, feed) VALUES (?, ?)";
    transaction.execute(replace, params![name, json(feed)?])?;
    let mut replace = transaction.prepare(
        "REPLACE INTO feed_files
             (feed, key, name, validators, content)
         VALUES
             (:feed, :key, :name, :validators, :content)",
    )?;
    for file in &change.files {
        replace.execute(named_params! {
            ":feed": name,
            ":key": file.key,
            ":name": file.name,
            ":validators": json(&file.validators)?,
            ":content": file.content,
        })?;
    }
    for key in &change.removed_keys {
        let delete = "DELETE FROM feed_files WHERE feed = ? AND key = ?";
        transaction.execute(delete, [name, key])?;
    }
    Ok(())
}
