//! `ward archive export`: copies a part of the archive into a folder that is an archive itself.

use std::path::Path;

use archive::reader::{Archive, DataKeySource, Query};
use archive_access::encrypted;
use archive_access::patients::{Search, Searched};
use archive_access::reading::Reading;
use archive_access::selection::Selection;
use archive_access::selection::absent::WithoutPayloads;
use common::archive_read::Purpose;
use envelope::segment::SideCarKey;
use serde::Serialize;
use serde_json::{Map, Value, json};

use super::arguments::ExportArchiveArguments;
use super::each;
use super::known_devices;
use super::open::{archive, locations};
use super::search;
use super::selection::{warn_of_expiry, warn_of_payloads, warn_of_unknown_kinds};
use crate::archive_location;
use crate::arguments::GlobalOptions;
use crate::client::client;
use crate::error::Failure;
use crate::output::Output;

/// Exports the chosen objects; exit code 0 means that none is missing.
pub(crate) async fn run(
    global: &GlobalOptions,
    arguments: &ExportArchiveArguments,
    search: Option<&Search>,
    dir: &Path,
) -> Result<(), Failure> {
    let (query, _) = arguments.selection.query()?;
    let archive = archive(global)?;
    let archives = std::slice::from_ref(&archive);
    // Before hours of copying.
    let needs_kms = arguments.data_keys.is_some() || search.is_some();
    let client = needs_kms.then(|| client(global)).transpose()?;

    warn_of_expiry(archives, &query);
    let mut selection = Selection::new(archives, query.clone())?;
    let kinds = selection.kinds()?;
    warn_of_unknown_kinds(&kinds);
    kinds.require_match()?;
    let mut searched = Searched::default();
    if let (Some(search), Some(client)) = (search, &client) {
        let reading = Reading::new(client, Purpose::Export, arguments.reason.text());
        let found = search::restrict(&mut selection, search, &arguments.people, reading).await;
        searched = found.map_err(|failure| failure.of("nothing was exported"))?;
    }

    let without_payloads = WithoutPayloads::read(archives, &query)?;

    // A year's archive has millions of data keys, so they are only counted unless they are wanted.
    let mut key_count = 0;
    let mut keys_to_open = Vec::new();
    let exported = encrypted::export(&archive, &selection, dir, |key| {
        key_count += 1;
        if arguments.data_keys.is_some() {
            keys_to_open.push(key.clone());
        }
    })?;

    if let (Some(path), Some(client)) = (&arguments.data_keys, client) {
        let reading = Reading::new(&client, Purpose::Export, arguments.reason.text());
        let reading = match exported.objects {
            // Without a segment the folder is no archive.
            0 => reading,
            _ => reading.of(Archive::open(dir)?.tally(&Query::default())?),
        };
        let written = write_data_keys(&reading, &keys_to_open, path).await;
        let remedy = format!("remove {} before you export again", dir.display());
        written.map_err(|failure| failure.and(remedy))?;
    }

    let view = ExportView {
        objects: exported.objects,
        bytes: exported.bytes,
        data_keys: key_count,
        damaged: exported.damaged,
        without_payloads,
    };
    each::print(global, &view)?;
    warn_of_payloads(&view.without_payloads);
    if let Some(device) = query.device.filter(|_| view.objects == 0) {
        known_devices::check(archives, &device);
    }
    match exported.damage {
        Some(why) => Err(Failure::from(why).of(format!(
            "the export omits {} damaged ranges of the archive",
            exported.damaged
        ))),
        None => search::require_opened(&searched),
    }
}

/// Searches several archives as one before any is exported, in either format: each alone may have
/// just one of the people who share an identifier.
pub(super) async fn check_people_of_all_archives(
    global: &GlobalOptions,
    arguments: &ExportArchiveArguments,
    search: &Search,
) -> Result<(), Failure> {
    let (query, _) = arguments.selection.query()?;
    let opened = locations(global).into_iter().map(archive_location::open);
    let archives = opened.collect::<Result<Vec<_>, _>>()?;
    let selection = Selection::new(&archives, query)?;

    let client = client(global)?;
    let reading = Reading::new(&client, Purpose::Export, arguments.reason.text());
    let searching = search.run(&selection, reading, search::report_progress, |_, _| Ok(()));
    arguments.people.check(&Box::pin(searching).await?)
}

/// Writes the opened data keys as the reader in Python takes them.
async fn write_data_keys(
    reading: &Reading<'_>,
    keys: &[SideCarKey],
    path: &Path,
) -> Result<(), Failure> {
    let mut opened = Map::new();
    for key in keys {
        let id = key.data_key_id;
        let unwrapped = reading.unwrap_data_key(&key.wrapped, &key.context).await;
        let unwrapped = unwrapped.map_err(|error| {
            Failure::from(error).of(format!(
                "the data key {id} is not opened, and no file written"
            ))
        })?;
        let secret = hex::encode(unwrapped.expose());
        opened.insert(id.to_string(), Value::String(secret));
    }
    let text = json!({ "data_keys": opened }).to_string();
    sys::file::write_atomic(path, text.as_bytes(), 0o600)
        .map_err(|error| Failure::io("the data keys", &error))
}

/// What was exported, as shown.
#[derive(Serialize)]
struct ExportView {
    objects: u64,
    /// Sealed.
    bytes: u64,
    data_keys: u64,
    /// Places of the archive that could not be read.
    damaged: u64,
    without_payloads: WithoutPayloads,
}

impl Output for ExportView {
    fn text(&self) -> String {
        let Self {
            objects,
            bytes,
            data_keys,
            ..
        } = self;
        format!("{objects} objects exported, {bytes} bytes under {data_keys} data keys\n")
    }
}
