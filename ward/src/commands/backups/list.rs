//! `ward backup list`.

use common::text::size;
use kms_client::model::Backup;

use crate::arguments::GlobalOptions;
use crate::client::client;
use crate::error::Failure;
use crate::output::{Output, print};
use crate::text::Table;
use crate::time::shown;

pub(crate) async fn run(global: &GlobalOptions) -> Result<(), Failure> {
    print(global.format(), &client(global)?.list_backups().await?)
}

impl Output for Vec<Backup> {
    fn text(&self) -> String {
        let mut table = Table::new(&[
            "ID",
            "CREATED",
            "INDEX",
            "INCREMENTS",
            "SIZE",
            "VERIFIED",
            "MADE",
            "SEALS",
            "LOCATION",
        ]);
        for backup in self {
            let made = if backup.scheduled {
                "by schedule"
            } else {
                "by hand"
            };
            let verified = match backup.verified_ms {
                Some(verified_ms) => shown(verified_ms),
                // It was once, but the leader has missed its files, or a restore has found it.
                None if backup.scheduled && backup.bytes.is_some() => "no longer".to_owned(),
                None => "never".to_owned(),
            };
            table.row([
                backup.id.clone(),
                shown(backup.created_ms),
                backup.through_index.to_string(),
                backup.increments.to_string(),
                backup.bytes.map_or_else(|| "incomplete".to_owned(), size),
                verified,
                made.to_owned(),
                backup.seals.join(" "),
                backup.location.clone(),
            ]);
        }
        table.text()
    }
}
