//! `ward archive export --format readable`: decrypted files named by time, and their index.

use std::path::Path;

use archive_access::patients::{Search, Searched};
use archive_access::readable::{Export, ExportError, MISSING, NewFolder, Remark, Summary};
use archive_access::reading::Reading;
use archive_access::selection::Selection;
use archive_access::selection::absent::WithoutPayloads;
use archive_access::selection::kinds::KindFilter;
use common::archive_read::Purpose;
use common::text::counted;
use serde::Serialize;

use super::arguments::ExportArchiveArguments;
use super::each;
use super::known_devices;
use super::open::archive;
use super::search;
use super::selection::{warn_of_expiry, warn_of_payloads, warn_of_unknown_kinds};
use crate::arguments::GlobalOptions;
use crate::client::client;
use crate::error::{Failure, Reason};
use crate::output::{Output, print_note};

/// Writes the folder; exit code 0 means that it has all that the archive has of the selection.
pub(super) async fn run(
    global: &GlobalOptions,
    arguments: &ExportArchiveArguments,
    search: Option<&Search>,
    dir: &Path,
) -> Result<(), Failure> {
    let (query, period) = arguments.selection.query()?;
    let archives = [archive(global)?];
    let client = client(global)?;
    let reading = || Reading::new(&client, Purpose::Export, arguments.reason.text());

    warn_of_expiry(&archives, &query);
    let mut selection = Selection::new(&archives, query.clone())?;
    let kinds = selection.kinds()?;
    warn_of_unknown_kinds(&kinds);
    kinds.require_match()?;
    let searched = match search {
        Some(search) => search::restrict(&mut selection, search, &arguments.people, reading())
            .await
            .map_err(|failure| failure.of("nothing was exported"))?,
        None => Searched::default(),
    };

    let summary = write(&selection, reading(), &remarks(&kinds, &searched), dir).await?;
    let raw_images = summary.raw_images();
    let absent = summary.absent;
    let view = ReadableView {
        folder: dir.display().to_string(),
        period: period.suffix(),
        objects: summary.objects,
        bytes: summary.bytes,
        gaps: absent.gaps,
        damaged: absent.damage.count,
        without_payloads: absent.without_payloads,
    };
    each::print(global, &view)?;

    warn_of_payloads(&view.without_payloads);
    if absent.gaps > 0 {
        let gaps = counted(absent.gaps, "gap");
        print_note(format_args!(
            "warning: the archive has {gaps} in this period; see {MISSING}"
        ));
    }
    if raw_images > 0 {
        let images = counted(raw_images, "image");
        print_note(format_args!(
            "warning: no DICOM file could be made of {images}; see {MISSING}"
        ));
    }
    if let Some(device) = query.device.filter(|_| view.objects == 0) {
        known_devices::check(&archives, &device);
    }
    let Some(first) = absent.damage.errors.into_iter().next() else {
        return search::require_opened(&searched);
    };
    let omitted = format!("the export omits the damaged parts that {MISSING} lists");
    Err(Failure::from(first).of(omitted))
}

async fn write(
    selection: &Selection,
    reading: Reading<'_>,
    remarks: &[Remark],
    dir: &Path,
) -> Result<Summary, Failure> {
    let reading = reading.of(selection.tallies()?);
    let export = Export::new(selection, &reading);

    // From here on a signal leaves no decrypted file behind.
    let interrupted = sys::shutdown::requested(false);
    let folder = NewFolder::create(dir)?;
    let written = tokio::select! {
        written = Box::pin(export.write(folder, remarks)) => written.map_err(Failure::from),
        _ = interrupted => Err(Failure::new(Reason::INTERRUPTED, "stopped by a signal")),
    };
    written.map_err(|failure| failure.of("nothing was exported"))
}

/// What `--message` and `--patient` could not decide.
fn remarks(kinds: &KindFilter, searched: &Searched) -> Vec<Remark> {
    let unknown = kinds.omission().map(|cause| ("unknown kind", cause));
    let unread = searched.omissions().map(|cause| ("search", cause));
    let all = unknown.into_iter().chain(unread);
    all.map(|(what, cause)| Remark { what, cause }).collect()
}

impl From<ExportError> for Failure {
    fn from(error: ExportError) -> Self {
        match error {
            ExportError::Failed(error) => error.into(),
            ExportError::Unwritable { path, error } => {
                Self::io(format!("cannot write {}", path.display()), &error)
            }
        }
    }
}

/// What was exported, as shown.
#[derive(Serialize)]
struct ReadableView {
    folder: String,
    #[serde(skip)]
    period: String,
    objects: u64,
    /// Decrypted.
    bytes: u64,
    gaps: u64,
    /// Parts of the archive that could not be read.
    damaged: u64,
    without_payloads: WithoutPayloads,
}

impl Output for ReadableView {
    fn text(&self) -> String {
        let objects = counted(self.objects, "object");
        let period = &self.period;
        let folder = &self.folder;
        format!("{objects}{period} exported to {folder}, NOT encrypted; index.csv lists them\n")
    }
}
