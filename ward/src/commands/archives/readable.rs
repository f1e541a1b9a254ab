//! `ward archive export --format readable`: decrypted files named by time, and their index.

use std::path::Path;

use archive_access::readable::{Export, ExportError, MISSING, NewFolder};
use archive_access::reading::Reading;
use archive_access::selection::Selection;
use common::archive_read::Purpose;
use common::text::counted;
use serde::Serialize;

use super::arguments::ExportArchiveArguments;
use super::each;
use super::known_devices;
use super::open::archive;
use super::selection::warn_of_unknown_kinds;
use crate::arguments::GlobalOptions;
use crate::client::client;
use crate::error::{Failure, Reason};
use crate::output::{Output, print_note};

/// Writes the folder; exit code 0 means that it has all that the archive has of the selection.
pub(super) async fn run(
    global: &GlobalOptions,
    arguments: &ExportArchiveArguments,
    dir: &Path,
) -> Result<(), Failure> {
    let (query, period) = arguments.selection.query()?;
    let archive = archive(global)?;
    let client = client(global)?;
    let selection = Selection::read(std::slice::from_ref(&archive), &query)?;
    warn_of_unknown_kinds(&selection.kinds);
    selection.kinds.require_match()?;
    let is_empty = selection.objects.is_empty();
    let reading = Reading::new(&client, Purpose::Export, arguments.reason.text());
    let reading = reading.of(&selection.objects);
    let export = Export::new(&archive, &reading, selection)?;
    // From here on a signal leaves no decrypted file behind.
    let interrupted = sys::shutdown::requested(false);
    let folder = NewFolder::create(dir)?;
    let written = tokio::select! {
        written = export.write(folder) => written.map_err(Failure::from),
        _ = interrupted => Err(Failure::new(Reason::INTERRUPTED, "stopped by a signal")),
    };
    let summary = written.map_err(|failure| failure.of("nothing was exported"))?;
    let view = ReadableView {
        folder: dir.display().to_string(),
        period: period.suffix(),
        objects: summary.objects,
        bytes: summary.bytes,
        gaps: summary.gaps,
        damaged: summary.damage.len() as u64,
    };
    each::print(global, &view)?;
    if summary.gaps > 0 {
        let gaps = counted(summary.gaps, "gap");
        print_note(format_args!(
            "warning: the archive has {gaps} in this period; see {MISSING}"
        ));
    }
    if let Some(device) = query.device.filter(|_| is_empty) {
        known_devices::check(std::slice::from_ref(&archive), &device);
    }
    let Some(first) = summary.damage.into_iter().next() else {
        return Ok(());
    };
    let omitted = format!("the export omits the damaged parts that {MISSING} lists");
    Err(Failure::from(first).of(omitted))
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
}

impl Output for ReadableView {
    fn text(&self) -> String {
        let objects = counted(self.objects, "object");
        let period = &self.period;
        let folder = &self.folder;
        format!("{objects}{period} exported to {folder}, NOT encrypted; index.csv lists them\n")
    }
}
