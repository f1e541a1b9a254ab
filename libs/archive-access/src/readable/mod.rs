//! `ward archive export --readable`: decrypted files named by time, and their index.
//!
//! ```text
//! DIR/index.csv      a row for each object
//! DIR/TIME_….txt     the object as `ward archive show` prints it
//! DIR/data/TIME_….*  its bytes; an image as a DICOM file
//! DIR/missing.csv    gaps, damage, and what `--message` could not decide, if there are any
//! ```

mod folder;

use std::collections::HashMap;
use std::io::Write;
use std::path::Path;

use archive::reader::ObjectInfo;
use common::archive_read::Purpose;
use common::text::counted;
use envelope::id::FlowId;
use protocols::dicom::dimse::DimseMessage;
use protocols::mqtt::packet::Version;
use serde::Serialize;

use self::folder::NewFolder;
use super::associations::{Associations, is_image};
use super::gaps::cause_name;
use super::open::archive;
use super::reading::{Decryptor, Reading};
use super::selection::{Selection, handshakes, is_damage, label, time_ms};
use super::{ExportArchiveArguments, known_devices, render};
use crate::arguments::GlobalOptions;
use crate::client::client;
use crate::error::{Failure, Reason};
use crate::output::{Output, print, print_note};
use crate::time::formatted;

/// Writes the folder; exit code 0 means that it has all that the archive has of the selection.
pub(super) async fn run(
    global: &GlobalOptions,
    arguments: &ExportArchiveArguments,
    dir: &Path,
) -> Result<(), Failure> {
    let (query, period) = arguments.selection.query()?;
    let (archive, client) = (archive(global)?, client(global)?);
    let selection = Selection::read(&archive, &query)?;
    selection.kinds.require_match()?;
    let reading = Reading::new(&client, Purpose::Export, &arguments.reason).of(&selection.objects);
    let associations = Associations::find(&archive, query.device.as_deref(), &selection.objects)?;
    let versions =
        handshakes::mqtt_versions(&archive, query.device.as_deref(), &selection.objects)?;
    // From here on a signal leaves no decrypted file behind.
    let interrupted = sys::shutdown::requested(false);
    let mut export = Export {
        folder: NewFolder::create(dir)?,
        decryptor: Decryptor::new(&archive, &reading),
        associations,
        versions,
        damage: selection.damage.clone(),
        view: ReadableView {
            folder: dir.display().to_string(),
            period: period.suffix(),
            gaps: selection.gaps.len() as u64,
            ..ReadableView::default()
        },
    };
    let written = tokio::select! {
        written = export.write_all(&selection) => written,
        _ = interrupted => Err(Failure::new(Reason::INTERRUPTED, "stopped by a signal")),
    };
    let finished = written.and_then(|()| export.folder.finish());
    finished.map_err(|failure| failure.of("nothing was exported"))?;
    print(global.format(), &export.view)?;
    if export.view.gaps > 0 {
        let gaps = counted(export.view.gaps, "gap");
        print_note(format_args!(
            "warning: the archive has {gaps} in this period; see {MISSING}"
        ));
    }
    if let Some(device) = query.device.filter(|_| selection.objects.is_empty()) {
        known_devices::check(&archive, &device);
    }
    export.damage.into_iter().next().map_or(Ok(()), |first| {
        Err(first.of(format!(
            "the export omits the damaged parts that {MISSING} lists"
        )))
    })
}

struct Export<'a> {
    folder: NewFolder,
    decryptor: Decryptor<'a>,
    associations: Associations,
    /// Of the flows of MQTT.
    versions: HashMap<FlowId, Version>,
    damage: Vec<Failure>,
    view: ReadableView,
}

impl Export<'_> {
    async fn write_all(&mut self, selection: &Selection) -> Result<(), Failure> {
        self.folder.create_dir(DATA)?;
        let mut index = Csv::new(&INDEX_COLUMNS);
        for object in &selection.objects {
            // Lets a signal be seen.
            tokio::task::yield_now().await;
            let (bytes, opened) = self.decryptor.decrypt(object).await;
            // What an unclean stop has cut ends as it is listed.
            let is_as_listed = object.truncated && bytes.len() as u64 == object.bytes;
            match opened {
                Err(failure) if !is_damage(&failure) => return Err(failure),
                Err(failure) if !is_as_listed => self.damage.push(failure),
                Ok(_) | Err(_) => index.row(&self.write_object(object, &bytes).await?),
            }
        }
        self.view.damaged = self.damage.len() as u64;
        let mut missing = Csv::new(&["what", "device", "from", "to", "cause"]);
        for gap in selection.gaps.iter().map(|it| &it.gap) {
            let [from, to] = [gap.from_ms, gap.to_ms].map(|ms| formatted(ms, TIME_IN_INDEX));
            missing.row(&["gap", &gap.device, &from, &to, cause_name(gap.cause)]);
        }
        for damage in &self.damage {
            missing.row(&["damage", "", "", "", damage.sentence()]);
        }
        let omission = selection.kinds.omission();
        if let Some(omission) = &omission {
            missing.row(&["unknown kind", "", "", "", omission]);
        }
        if self.view.gaps + self.view.damaged > 0 || omission.is_some() {
            self.folder.write(MISSING, |out| missing.write(out))?;
        }
        self.folder.write("index.csv", |out| index.write(out))
    }

    /// Writes the two files of an object, and answers its row of the index.
    async fn write_object(
        &mut self,
        object: &ObjectInfo,
        bytes: &[u8],
    ) -> Result<[String; INDEX_COLUMNS.len()], Failure> {
        self.view.objects += 1;
        self.view.bytes += bytes.len() as u64;
        let stem = file_stem(object, self.view.objects);
        let text_file = format!("{stem}.txt");
        let version = self.versions.get(&object.flow).copied();
        self.folder.write(&text_file, |out| {
            writeln!(out, "{}", render::heading(object, bytes.len()))?;
            render::lines(&object.protocol, bytes, version)
                .try_for_each(|line| writeln!(out, "{line}"))
        })?;
        let dicom_file = self.dicom_file(object, bytes).await?;
        let (data, extension) = match (&dicom_file, object.protocol.as_str()) {
            (Some(file), _) => (file.as_slice(), "dcm"),
            (None, protocol @ ("hl7" | "http" | "mqtt" | "astm")) => (bytes, protocol),
            (None, _) => (bytes, "bin"),
        };
        let data_file = format!("{DATA}/{stem}.{extension}");
        self.folder.write(&data_file, |out| out.write_all(data))?;
        Ok([
            formatted(time_ms(object), TIME_IN_INDEX),
            object.device.clone(),
            object.direction.to_string(),
            object.protocol.clone(),
            label(object, "message").to_owned(),
            label(object, "status").to_owned(),
            [
                label(object, "sending_application"),
                label(object, "calling_ae"),
            ]
            .concat(),
            bytes.len().to_string(),
            if object.complete { "yes" } else { "no" }.to_owned(),
            text_file,
            data_file,
            hex::encode(ring::digest::digest(&ring::digest::SHA256, data)),
            object.object_id.to_string(),
        ])
    }

    /// An image as a file that viewers open; `None` for other objects, and where the association is
    /// not in the archive.
    async fn dicom_file(
        &mut self,
        object: &ObjectInfo,
        bytes: &[u8],
    ) -> Result<Option<Vec<u8>>, Failure> {
        let messages = is_image(object).then(|| DimseMessage::parse_all(bytes));
        let Some(Some([message])) = messages.as_ref().map(Option::as_deref) else {
            return Ok(None);
        };
        let agreed = match self.associations.agreed(object, &mut self.decryptor).await {
            Err(failure) if is_damage(&failure) => None,
            agreed => agreed?,
        };
        let syntax = agreed.as_ref().and_then(|it| it.accepted(message.context));
        let header = syntax.and_then(|syntax| message.file_header(syntax));
        Ok(header.map(|header| [header.as_slice(), &message.data_set].concat()))
    }
}

/// Time, number, device, direction and kind, in characters that every file system takes.
fn file_stem(object: &ObjectInfo, number: u64) -> String {
    let time = formatted(time_ms(object), "%Y-%m-%d_%H-%M-%S%.3f%z");
    let (device, direction, kind) = (&object.device, object.direction, label(object, "message"));
    let names = format!("{device}_{direction}_{kind}");
    let names = names.trim_end_matches('_').chars().take(NAMES_CHARS_MAX);
    let is_allowed = |letter: char| letter.is_ascii_alphanumeric() || letter == '_';
    let names: String = names
        .map(|it| if is_allowed(it) { it } else { '-' })
        .collect();
    format!("{time}_{number:06}_{names}")
}

/// A table in which no cell is a formula for a spreadsheet.
struct Csv(csv::Writer<Vec<u8>>);

impl Csv {
    fn new(columns: &[&str]) -> Self {
        let mut table = Self(csv::Writer::from_writer(Vec::new()));
        table.row(columns);
        table
    }

    fn row(&mut self, cells: &[impl AsRef<str>]) {
        let cells = cells.iter().map(|cell| as_text(cell.as_ref()));
        let written = self.0.write_record(cells);
        written.expect("rows of one length are written to memory");
    }

    fn write(&mut self, out: &mut impl Write) -> std::io::Result<()> {
        self.0.flush()?;
        if !self.0.get_ref().is_ascii() {
            out.write_all(spreadsheet::write::BYTE_ORDER_MARK.as_bytes())?;
        }
        out.write_all(self.0.get_ref())
    }
}

fn as_text(cell: &str) -> String {
    inventory::export::mark_as_text(&sys::terminal::visible_value(cell))
}

/// What was exported, as shown.
#[derive(Default, Serialize)]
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
        let (objects, period, folder) =
            (counted(self.objects, "object"), &self.period, &self.folder);
        format!("{objects}{period} exported to {folder}, NOT encrypted; index.csv lists them\n")
    }
}

const DATA: &str = "data";
const MISSING: &str = "missing.csv";
const TIME_IN_INDEX: &str = "%Y-%m-%d %H:%M:%S%.3f %:z";

/// File systems take 255 bytes of a name.
const NAMES_CHARS_MAX: usize = 120;

const INDEX_COLUMNS: [&str; 13] = [
    "time",
    "device",
    "direction",
    "protocol",
    "message",
    "status",
    "application",
    "bytes",
    "complete",
    "file",
    "data_file",
    "data_sha256",
    "object_id",
];
