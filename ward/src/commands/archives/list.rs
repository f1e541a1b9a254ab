//! `ward archive list`: JSON lines, or a table, of the objects in the archive. Needs no KMS.

use std::cell::Cell;
use std::collections::BTreeMap;

use archive::reader::ObjectInfo;
use archive_access::selection::kinds::KindFilter;
use archive_access::selection::time_ms;
use archive_access::several;
use clap::Args;
use common::text::counted;
use serde::Serialize;
use sys::terminal::visible_value;

use super::known_devices;
use super::merged::{Merged, PartialArgument};
use super::order::{self, OrderArguments};
use super::selection::{SelectionArguments, warn_of_unknown_kinds};
use crate::arguments::GlobalOptions;
use crate::error::Failure;
use crate::output::{Format, json_lines, line, table_pages, text_lines};
use crate::progress;
use crate::screen;
use crate::time::{formatted, local};

/// Which objects, and in which order.
#[derive(Args, Debug)]
pub(crate) struct ListArguments {
    #[command(flatten)]
    selection: SelectionArguments,
    #[command(flatten)]
    order: OrderArguments,
    #[command(flatten)]
    partial: PartialArgument,
}

pub(crate) fn run(global: &GlobalOptions, arguments: &ListArguments) -> Result<(), Failure> {
    let (query, period) = arguments.selection.query()?;
    let merged = Merged::open(global, &arguments.partial)?;
    let count = Cell::new(0);
    let (mut kinds, of_any_kind) = KindFilter::split(&query);
    let objects = several::objects(&merged.archives, &of_any_kind)?;
    let objects = objects.filter(|it| it.as_ref().map_or(true, |found| kinds.selects(&found.1)));
    let objects = arguments.order.apply(objects, order::objects_max())?;
    let objects = objects.map(|found| {
        let (origin, object) = found?;
        let archive = merged.name(origin);
        let view = ObjectView {
            archive,
            ..object.into()
        };
        count.set(count.get() + 1);
        progress::report(counted(count.get(), "object"));
        Ok(view)
    });
    let suffix = merged.suffix() + &period.suffix();
    match global.format_of_lists() {
        Format::Json => json_lines(objects)?,
        Format::Text if screen::get().is_some() => {
            let listed = table_pages(COLUMNS, objects.map(|object| Ok(object?.cells())));
            line(counted(count.get(), "object") + &suffix).and(listed)?;
        }
        Format::Text => {
            let total = || Ok(counted(count.get(), "object") + &suffix);
            let lines = objects.map(|object| Ok(object?.line()));
            text_lines(HEADING, lines.chain(std::iter::once_with(total)))?;
        }
    }
    warn_of_unknown_kinds(&kinds);
    if let Some(device) = query.device.filter(|_| count.get() == 0) {
        known_devices::check(&merged.archives, &device);
    }
    merged.warn_of_unread_blocking(global, period.range().start)
}

#[derive(Serialize)]
pub(super) struct ObjectView {
    /// Its location, where several were named.
    #[serde(skip_serializing_if = "Option::is_none")]
    archive: Option<String>,
    object_id: String,
    device: String,
    protocol: String,
    direction: &'static str,
    bytes: u64,
    time: String,
    #[serde(skip)]
    time_ms: u64,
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
            archive: None,
            time_ms: time_ms(&object),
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
    fn cells(&self) -> [String; 6] {
        let label = ["message", "status"]
            .iter()
            .filter_map(|name| self.label.get(name));
        let mut message: Vec<_> = label.map(String::as_str).collect();
        message.insert(0, &self.protocol);
        message.extend((!self.complete).then_some("(part)"));
        [
            self.object_id.clone(),
            local(self.time_ms),
            self.device.clone(),
            self.direction.to_owned(),
            self.bytes.to_string(),
            message.join(" "),
        ]
    }

    /// One line for a pipe; written as it comes, so the widths are guessed.
    fn line(&self) -> String {
        let whole = if self.complete { "whole" } else { "part" };
        let label_value = |name| self.label.get(name).map_or("", String::as_str);
        let message = label_value("message");
        let status = label_value("status");
        let time = formatted(self.time_ms, "%Y-%m-%dT%H:%M:%S%.3f%:z");
        let line = format!(
            "{:<32}  {:<29}  {:<16} {:<5} {:<10} {:>9}  {whole:<5}  {message} {status}",
            self.object_id, time, self.device, self.protocol, self.direction, self.bytes
        );
        visible_value(line.trim_end()).into_owned()
    }
}

const COLUMNS: [&str; 6] = [
    "OBJECT ID",
    "TIME",
    "DEVICE",
    "DIRECTION",
    "BYTES",
    "MESSAGE",
];

const HEADING: &str = "OBJECT ID                         TIME                           \
                       DEVICE           PROTO DIRECTION      BYTES  STORED MESSAGE";
