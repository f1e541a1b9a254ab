//! `ward archive list`: JSON lines, or a table, of the objects in the archive. Needs no KMS.

use std::collections::BTreeMap;

use archive::reader::{Archive, Filter, ObjectInfo};
use serde::Serialize;
use sys::talk::visible_value;

use super::ListArguments;
use super::known_devices;
use super::open::archive;
use crate::arguments::GlobalOptions;
use crate::error::Failure;
use crate::output::{Format, json_lines, text_lines};

/// Lists what was archived, oldest first.
pub(crate) fn run(global: &GlobalOptions, arguments: &ListArguments) -> Result<(), Failure> {
    let device = arguments.device.as_ref().map(ToString::to_string);
    let archive: Archive = archive(global)?;
    let objects = archive.list(Filter {
        device: device.clone(),
    })?;
    let mut is_empty = true;
    let objects = objects.inspect(|_| is_empty = false);
    let objects = objects.map(|object| Ok(ObjectView::from(object?)));
    match global.format_of_lists() {
        Format::Json => json_lines(objects)?,
        Format::Text => text_lines(HEADING, objects.map(|object| Ok(object?.line())))?,
    }
    if let Some(device) = device.filter(|_| is_empty) {
        known_devices::check(&archive, &device);
    }
    Ok(())
}

/// An object, as shown.
#[derive(Serialize)]
struct ObjectView {
    object_id: String,
    device: String,
    protocol: String,
    direction: &'static str,
    bytes: u64,
    time: String,
    /// Null when the side-car with the wrapped key is gone.
    key_version: Option<u32>,
    complete: bool,
    flow: String,
    offset: u64,
    /// What the gateway read of it: `message`, `status` of an answer, and names of applications.
    #[serde(flatten)]
    label: BTreeMap<&'static str, String>,
}

impl From<ObjectInfo> for ObjectView {
    fn from(object: ObjectInfo) -> Self {
        Self {
            object_id: object.object_id.to_string(),
            device: object.device,
            protocol: object.protocol,
            direction: object.direction.as_str(),
            bytes: object.bytes,
            time: object.time,
            key_version: object.key_version.map(|version| version.0),
            complete: object.complete,
            flow: object.flow.to_string(),
            offset: object.offset,
            label: object.label,
        }
    }
}

impl ObjectView {
    /// One line for people; written as it comes, so the widths are guessed.
    fn line(&self) -> String {
        let whole = if self.complete { "whole" } else { "part" };
        let label_value = |name| self.label.get(name).map_or("", String::as_str);
        let (message, status) = (label_value("message"), label_value("status"));
        let line = format!(
            "{:<32}  {:<24}  {:<16} {:<5} {:<10} {:>9}  {whole:<5}  {message} {status}",
            self.object_id, self.time, self.device, self.protocol, self.direction, self.bytes
        );
        visible_value(line.trim_end()).into_owned()
    }
}

const HEADING: &str = "OBJECT ID                         TIME                      DEVICE           \
                       PROTO DIRECTION      BYTES         \
                       MESSAGE";
