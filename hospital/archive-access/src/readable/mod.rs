//! A readable export: decrypted files named by time, and their index.
//!
//! ```text
//! DIR/index.csv      a row for each object
//! DIR/TIME_….txt     the object as `ward archive show` prints it
//! DIR/data/TIME_….*  its bytes; an image as a DICOM file
//! DIR/missing.csv    gaps, damage, and what `--message` could not decide, if there are any
//! ```

mod folder;

use std::collections::HashMap;
use std::io::{self, Write};
use std::path::PathBuf;

use archive::reader::{Archive, ObjectInfo};
use common::error::Error;
use common::local_time::formatted;
use envelope::id::FlowId;
use protocols::dicom::dimse::DimseMessage;
use protocols::mqtt::packet::Version;
use spreadsheet::write::{BYTE_ORDER_MARK, table};
use sys::terminal::{chain, visible_value};

pub use self::folder::NewFolder;
use crate::associations::{Associations, is_image};
use crate::reading::{Decryptor, Reading};
use crate::render;
use crate::selection::{Selection, cause_name, handshakes, is_damage, label, time_ms};

pub struct Export<'a> {
    selection: Selection,
    decryptor: Decryptor<'a>,
    associations: Associations,
    /// Of the flows of MQTT.
    versions: HashMap<FlowId, Version>,
    summary: Summary,
}

#[derive(Debug, Default)]
pub struct Summary {
    pub objects: u64,
    /// Decrypted.
    pub bytes: u64,
    pub gaps: u64,
    /// The parts of the archive that could not be read.
    pub damage: Vec<Error>,
}

/// Why nothing was exported.
#[derive(Debug, thiserror::Error)]
pub enum ExportError {
    /// The archive, the KMS or the name of the folder is at fault.
    #[error(transparent)]
    Failed(#[from] Error),
    #[error("cannot write {}: {error}", path.display())]
    Unwritable { path: PathBuf, error: io::Error },
}

impl<'a> Export<'a> {
    /// Finds the handshakes of the selected flows; decrypts and writes nothing.
    pub fn new(
        archive: &'a Archive,
        reading: &'a Reading<'a>,
        mut selection: Selection,
    ) -> Result<Self, Error> {
        let device = selection.device.as_deref();
        let objects = &selection.objects;
        Ok(Self {
            decryptor: Decryptor::new(archive, reading),
            associations: Associations::find(archive, device, objects)?,
            versions: handshakes::mqtt_versions(archive, device, objects)?,
            summary: Summary {
                gaps: selection.gaps.len() as u64,
                damage: std::mem::take(&mut selection.damage),
                ..Summary::default()
            },
            selection,
        })
    }

    /// Writes the folder. After an error, or if the future is dropped, no decrypted file is left.
    pub async fn write(mut self, mut folder: NewFolder) -> Result<Summary, ExportError> {
        folder.create_dir(DATA)?;
        let mut index = vec![cells(&INDEX_COLUMNS)];
        for object in std::mem::take(&mut self.selection.objects) {
            // Lets the caller see a signal.
            tokio::task::yield_now().await;
            let (bytes, opened) = self.decryptor.decrypt(&object).await;
            // What an unclean stop has cut ends as it is listed.
            let is_as_listed = object.truncated && bytes.len() as u64 == object.bytes;
            match opened {
                Err(error) if !is_damage(&error) => return Err(error.into()),
                Err(error) if !is_as_listed => self.summary.damage.push(error),
                Ok(_) | Err(_) => {
                    let row = self.write_object(&mut folder, &object, &bytes).await?;
                    index.push(cells(&row));
                }
            }
        }
        let mut missing = self.missing();
        if !missing.is_empty() {
            missing.insert(0, cells(&["what", "device", "from", "to", "cause"]));
            folder.write(MISSING, |out| write_csv(missing, out))?;
        }
        folder.write("index.csv", |out| write_csv(index, out))?;
        folder.finish()?;
        Ok(self.summary)
    }

    /// The rows of [`MISSING`].
    fn missing(&self) -> Vec<Vec<String>> {
        let mut rows = Vec::new();
        for gap in self.selection.gaps.iter().map(|it| &it.gap) {
            let from = formatted(gap.from_ms, TIME_IN_INDEX);
            let to = formatted(gap.to_ms, TIME_IN_INDEX);
            rows.push(cells(&[
                "gap",
                &gap.device,
                &from,
                &to,
                cause_name(gap.cause),
            ]));
        }
        for damage in &self.summary.damage {
            rows.push(cells(&["damage", "", "", "", &chain(damage)]));
        }
        if let Some(omission) = self.selection.kinds.omission() {
            rows.push(cells(&["unknown kind", "", "", "", &omission]));
        }
        rows
    }

    /// Writes the two files of an object, and answers its row of the index.
    async fn write_object(
        &mut self,
        folder: &mut NewFolder,
        object: &ObjectInfo,
        bytes: &[u8],
    ) -> Result<[String; INDEX_COLUMNS.len()], ExportError> {
        self.summary.objects += 1;
        self.summary.bytes += bytes.len() as u64;
        let stem = file_stem(object, self.summary.objects);
        let text_file = format!("{stem}.txt");
        let version = self.versions.get(&object.flow).copied();
        folder.write(&text_file, |out| {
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
        folder.write(&data_file, |out| out.write_all(data))?;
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
    ) -> Result<Option<Vec<u8>>, Error> {
        let messages = is_image(object).then(|| DimseMessage::parse_all(bytes));
        let Some(Some([message])) = messages.as_ref().map(Option::as_deref) else {
            return Ok(None);
        };
        let agreed = match self.associations.agreed(object, &mut self.decryptor).await {
            Err(error) if is_damage(&error) => None,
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
    let device = &object.device;
    let direction = object.direction;
    let kind = label(object, "message");
    let names = format!("{device}_{direction}_{kind}");
    let names = names.trim_end_matches('_').chars().take(NAMES_CHARS_MAX);
    let is_allowed = |letter: char| letter.is_ascii_alphanumeric() || letter == '_';
    let names: String = names
        .map(|it| if is_allowed(it) { it } else { '-' })
        .collect();
    format!("{time}_{number:06}_{names}")
}

/// A row without characters that a terminal would obey.
fn cells(row: &[impl AsRef<str>]) -> Vec<String> {
    let visible = row.iter().map(|cell| visible_value(cell.as_ref()));
    visible.map(String::from).collect()
}

fn write_csv(rows: Vec<Vec<String>>, out: &mut impl Write) -> io::Result<()> {
    let text = table(rows.into_iter());
    if !text.is_ascii() {
        out.write_all(BYTE_ORDER_MARK.as_bytes())?;
    }
    out.write_all(text.as_bytes())
}

const DATA: &str = "data";

/// The file that lists gaps and damage.
pub const MISSING: &str = "missing.csv";

pub(crate) const TIME_IN_INDEX: &str = "%Y-%m-%d %H:%M:%S%.3f %:z";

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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn no_cell_is_a_formula_or_controls_a_terminal() {
        for (cell, expected) in [
            ("ORU^R01", "ORU^R01\n"),
            ("=1;+2", "\"'=1;'+2\"\n"),
            ("Süd\x1b", "\u{feff}Süd\\u{1b}\n"),
        ] {
            let mut written = Vec::new();
            write_csv(vec![cells(&[cell])], &mut written).unwrap();
            assert_eq!(String::from_utf8(written).unwrap(), expected);
        }
    }
}
