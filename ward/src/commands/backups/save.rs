//! `ward backup save`.

use std::path::Path;

use clap::Args;
use kms_client::{BackupStream, Client};
use kms_server::backup::Backup;
use serde::Serialize;

use super::inspect::FileView;
use super::new_file::NewFile;
use crate::arguments::GlobalOptions;
use crate::client::client;
use crate::error::{Failure, Reason};
use crate::out_file::BackupFileArguments;
use crate::output::{Output, print, print_note};

/// Where to save, and from which node.
#[derive(Args, Debug)]
pub(crate) struct SaveArguments {
    #[command(flatten)]
    out: BackupFileArguments,
    /// For a cluster without a quorum: save what any node has, or that of --node. The backup may
    /// lack the newest writes, and the cluster does not list it.
    #[arg(long)]
    stale: bool,
}

pub(crate) async fn run(global: &GlobalOptions, arguments: SaveArguments) -> Result<(), Failure> {
    let client = client(global)?;
    let begun = sys::clock::monotonic();
    let typed = arguments.out.path();
    let path = std::path::absolute(typed)
        .map_err(|error| Failure::io(format!("cannot use {}", typed.display()), &error))?;
    // From here on a signal does not leave the temporary file behind.
    let interrupted = sys::shutdown::requested(false);
    let mut beginning = Vec::new();
    let saved = tokio::select! {
        saved = save(&client, &path, arguments.stale, &mut beginning) => saved,
        _ = interrupted => Err(Failure::new(Reason::INTERRUPTED, "stopped by a signal")),
    };
    let file = match saved {
        Ok(file) => file,
        Err(failure) => {
            if !arguments.stale && !beginning.is_empty() {
                forget(&client, &beginning).await;
            }
            return Err(failure.of("nothing was saved"));
        }
    };
    let duration_ms = begun.elapsed().as_millis();
    let report = client.cluster_report().await.ok();
    let status = report.and_then(|report| report.backups);
    let view = SavedView {
        file,
        duration_ms,
        stale: arguments.stale,
        archives_without_store: status.map(|status| status.archives_without_store),
    };
    print(global.format(), &view)
}

/// `HOST:PATH`, as the cluster lists it.
fn location_of(path: &Path) -> String {
    let system = rustix::system::uname();
    let host = system.nodename().to_string_lossy();
    let mut location = format!("{host}:{}", path.display());
    location.truncate(location.floor_char_boundary(LOCATION_BYTES_MAX));
    location
}

/// Stores the first bytes that arrive in `beginning`, also when it fails.
async fn save(
    client: &Client,
    path: &Path,
    stale: bool,
    beginning: &mut Vec<u8>,
) -> Result<FileView, Failure> {
    let mut file = NewFile::create(path)?;
    let mut stream: BackupStream = if stale {
        client.save_stale_backup().await?
    } else {
        client.save_backup(&location_of(path)).await?
    };
    while let Some(chunk) = stream.next().await? {
        beginning.extend(chunk.iter().take(BEGINNING_BYTES - beginning.len()));
        file.write(&chunk)?;
    }
    let mut view = FileView::of(&Backup::inspect(file.sync()?)?)?;
    file.persist()?;
    path.clone_into(&mut view.file);
    Ok(view)
}

/// Removes a backup that has no file from the list: the cluster would count on it, and destructions
/// would wait for it. Its id is in its header, in clear.
async fn forget(client: &Client, beginning: &[u8]) {
    let forgotten = async {
        for backup in client.list_backups().await? {
            if memchr::memmem::find(beginning, backup.id.as_bytes()).is_some() {
                client.forget_backup(&backup.id).await?;
            }
        }
        Ok::<_, kms_client::Error>(())
    };
    if let Err(error) = forgotten.await {
        print_note(format_args!(
            "warning: the cluster still lists this backup ({error}); find it with `ward backup \
             list`, and run `ward backup remove ID --forget`"
        ));
    }
}

/// A backup that was saved.
#[derive(Serialize)]
struct SavedView {
    #[serde(flatten)]
    file: FileView,
    duration_ms: u128,
    stale: bool,
    /// Core gateways whose segments are only on their own disks; null if no node has reported them.
    archives_without_store: Option<Vec<String>>,
}

impl Output for SavedView {
    fn text(&self) -> String {
        let contents = self.file.contents();
        let opens_with = self.file.opens_with();
        let seconds = self.duration_ms / 1_000;
        let tenths = self.duration_ms % 1_000 / 100;
        let mut text = format!(
            "{contents}, {seconds}.{tenths} s; {opens_with}\n\
             Archive segments are not included. Check the backup with `ward backup verify`.\n"
        );
        if let Some(gateways @ [_, ..]) = self.archives_without_store.as_deref() {
            text += &format!(
                "warning: no store holds the archive of {}: its segments are only on that disk\n",
                gateways.join(", ")
            );
        }
        if self.stale {
            text += "warning: it may lack the newest writes. The cluster does not list it, so no \
                     destruction of a key waits for it.\n";
        }
        text
    }
}

/// What the cluster accepts.
const LOCATION_BYTES_MAX: usize = 512;
/// Enough for the first fields of a header.
const BEGINNING_BYTES: usize = 256;
