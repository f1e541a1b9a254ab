//! `ward audit readers`: who has opened data keys of a device, one line for each reading.

use std::collections::{BTreeSet, HashMap};
use std::path::PathBuf;
use std::time::Duration;

use audit_reader::search;
use clap::Args;
use common::archive_read::ArchiveRead;
use common::text::counted;
use common::time::parse_rfc3339;
use serde::{Deserialize, Serialize};
use sys::terminal::visible_value;

use crate::arguments::GlobalOptions;
use crate::audit_logs::log_source;
use crate::error::{Failure, Reason};
use crate::node_names::NodeNames;
use crate::output::{Output, print, print_note};
use crate::route::DeviceName;
use crate::time::{Period, TypedTime, formatted, local, local_or};

/// Whose archive, and when it was read.
#[derive(Args, Debug)]
pub(crate) struct ReadersArguments {
    /// The device, as device/ID or ID.
    #[arg(value_name = "DEVICE", value_parser = parse_device)]
    device: DeviceName,
    /// Only readings of this last time: 30m, 12h, 7d, 1y [default: all].
    #[arg(long, value_name = "DURATION", value_parser = parse_last)]
    #[arg(conflicts_with_all = ["from", "to"])]
    last: Option<Duration>,
    /// From this local time on: 14:00, "yesterday 14:00", 2026-12-01, 2026-12-24T14:00+01:00.
    #[arg(long, value_name = "TIME")]
    from: Option<TypedTime>,
    /// Before this time; a date alone includes that day.
    #[arg(long, value_name = "TIME", alias = "until")]
    to: Option<TypedTime>,
    /// Read the files in this node data directory, or in `audit/node-N` of a backup target,
    /// instead of querying nodes. May be repeated.
    #[arg(long, value_name = "DIR")]
    files: Vec<PathBuf>,
}

/// Shows the readings; exit code 0 means that the log of every member was read.
pub(super) async fn run(
    global: &GlobalOptions,
    arguments: &ReadersArguments,
) -> Result<(), Failure> {
    let now_ms = sys::clock::wall_ms();
    let mut period = Period::new(arguments.from.as_ref(), arguments.to.as_ref(), now_ms)?;
    if let Some(last) = arguments.last {
        period.from_ms = Some(now_ms.saturating_sub(last.as_secs() * 1_000));
    }
    let source = log_source(global, &arguments.files).await?;
    let names = NodeNames::load(&global.data_dir)?;
    let name = |node: u64| format!("node-{}", names.number_of(node).unwrap_or(node));
    let resource = format!("device/{}", arguments.device);
    let range = period.range();
    let needle = format!("\"resource\":\"{resource}\"");
    let mut readings = Vec::new();
    let mut is_known = false;
    let mut unreadable = 0;
    let searched = search(&source, &range, &needle, |node, line| {
        is_known = true;
        match serde_json::from_slice::<Call>(line) {
            Ok(call) if call.resource == resource => {
                let reading = call.reading(name(node));
                readings.extend(reading.filter(|it| range.contains(&it.first_ms)));
            }
            Ok(_) => {}
            Err(_) => unreadable += 1,
        }
    });
    let searched = Box::pin(searched).await?;
    let readings = merged(readings);
    let view = ReadersView {
        resource,
        period,
        count: readings.len() as u64,
        readings,
        nodes_read: searched.read.into_iter().map(name).collect(),
        nodes_not_reached: searched.missing.iter().map(|it| name(it.0)).collect(),
        nodes_removed: searched.removed.into_iter().map(name).collect(),
    };
    print(global.format(), &view)?;
    if let Some((node, why)) = searched.missing.into_iter().next() {
        return Err(
            Failure::from(why).of(format!("readings that {} recorded are missing", name(node)))
        );
    }
    if unreadable > 0 {
        let records = counted(unreadable, "record");
        let sentence = format!("{records} of the device cannot be read: run `ward audit verify`");
        return Err(Failure::new(Reason::AUDIT_BROKEN, sentence));
    }
    if !is_known {
        let resource = &view.resource;
        print_note(format_args!(
            "warning: no record of this time names {resource}; check the id"
        ));
    }
    Ok(())
}

/// What a reader declared: `export, 12 objects, reason: case 4711 (archived from … to …)`.
pub(super) fn describe(read: &ArchiveRead) -> String {
    let mut text = read.purpose.as_str().to_owned();
    if !read.destination.is_empty() {
        let transport = if read.plaintext {
            "in PLAINTEXT"
        } else {
            "over TLS"
        };
        text += &format!(" {transport} to {}", read.destination);
    }
    if read.objects > 0 {
        text += &format!(", {}", counted(read.objects, "object"));
    }
    text += &match read.reason.as_str() {
        "" => ", no reason".to_owned(),
        reason => format!(", reason: {reason}"),
    };
    match [read.from_ms, read.to_ms].map(local) {
        _ if read.from_ms == 0 => text,
        [from, to] if from == to => format!("{text} (archived {from})"),
        [from, to] => format!("{text} (archived {from} to {to})"),
    }
}

/// What is used of a line of the log.
#[derive(Default, Deserialize)]
#[serde(default)]
struct Call {
    time: String,
    kind: String,
    principal: String,
    action: String,
    resource: String,
    outcome: String,
    reason: Option<String>,
    count: u64,
    read: Option<ArchiveRead>,
}

impl Call {
    /// The call as a reading, if it opens what the device's key has encrypted.
    fn reading(self, node: String) -> Option<ReadingView> {
        let opens = ["UnwrapDataKey", "Decrypt", "ReEncryptFrom"].contains(&self.action.as_str());
        let ms = parse_rfc3339(&self.time).filter(|_| opens && self.kind == "call")?;
        let path = self.principal.strip_prefix("spiffe://");
        let name = path.and_then(|path| Some(path.split_once('/')?.1.replacen('/', ":", 1)));
        Some(ReadingView {
            reader: name.unwrap_or(self.principal),
            first_ms: ms,
            last_ms: ms,
            last_time: self.time.clone(),
            time: self.time,
            action: self.action,
            outcome: self.outcome,
            error: self.reason,
            count: self.count,
            read: self.read,
            nodes: [node].into(),
        })
    }
}

/// Joins the calls of one reading, oldest first. Its id is the reader's choice, so calls are joined
/// only if they declare the same and follow each other closely: none hides behind an earlier one.
fn merged(mut calls: Vec<ReadingView>) -> Vec<ReadingView> {
    calls.sort_by_key(|call| call.first_ms);
    let mut readings = Vec::<ReadingView>::new();
    let mut newest = HashMap::new();
    for call in calls {
        let key = (
            &call.reader,
            &call.action,
            &call.outcome,
            &call.error,
            &call.read,
        );
        let at = newest.entry(format!("{key:?}")).or_insert(readings.len());
        let pause_ms = match call.read {
            Some(_) => DECLARED_PAUSE_MS,
            None => UNDECLARED_PAUSE_MS,
        };
        match readings.get_mut(*at) {
            Some(reading) if call.first_ms - reading.last_ms <= pause_ms => {
                (reading.last_ms, reading.last_time) = (call.last_ms, call.last_time);
                reading.count += call.count;
                reading.nodes.extend(call.nodes);
            }
            Some(_) | None => {
                *at = readings.len();
                readings.push(call);
            }
        }
    }
    readings
}

#[derive(Serialize)]
struct ReadersView {
    resource: String,
    #[serde(skip)]
    period: Period,
    readings: Vec<ReadingView>,
    count: u64,
    nodes_read: Vec<String>,
    nodes_not_reached: Vec<String>,
    /// Former members that may have recorded readings.
    nodes_removed: Vec<String>,
}

/// A reading, or a refused attempt.
#[derive(Serialize)]
struct ReadingView {
    /// Such as `operator:alice`.
    reader: String,
    /// Of its first call.
    time: String,
    last_time: String,
    #[serde(skip)]
    first_ms: u64,
    #[serde(skip)]
    last_ms: u64,
    action: String,
    /// `allowed`, `denied` or `failed`.
    outcome: String,
    /// Why it was not allowed, such as `KEY_DISABLED`.
    error: Option<String>,
    /// Data keys or ciphertexts that were requested.
    count: u64,
    /// What the reader declared; null if nothing.
    read: Option<ArchiveRead>,
    nodes: BTreeSet<String>,
}

impl ReadingView {
    fn line(&self) -> String {
        let time = |ms| local_or(ms, formatted(ms, "%A %Y-%m-%d %H:%M %Z"));
        let mut when = time(self.first_ms);
        if self.last_ms - self.first_ms >= 60_000 {
            when += &format!(" to {}", time(self.last_ms));
        }
        let mark = match (self.outcome.as_str(), self.error.as_deref()) {
            ("allowed", _) => String::new(),
            ("denied", _) => "REFUSED: ".to_owned(),
            (_, error) => format!("FAILED ({}): ", error.unwrap_or_default()),
        };
        let what = self.read.as_ref().map(describe).unwrap_or_else(|| {
            let is_key = self.action == "UnwrapDataKey";
            let count = counted(self.count, if is_key { "data key" } else { "ciphertext" });
            format!("undeclared {}, {count}", self.action)
        });
        let line = format!("{}, {when}, {mark}{what}", self.reader);
        format!("{}\n", visible_value(&line))
    }
}

impl Output for ReadersView {
    fn text(&self) -> String {
        let mut text: String = self.readings.iter().map(ReadingView::line).collect();
        for (nodes, why) in [
            (&self.nodes_not_reached, "not reached"),
            (
                &self.nodes_removed,
                "removed from the cluster; read its log with --files",
            ),
        ] {
            text.extend(nodes.iter().map(|node| format!("without {node}: {why}\n")));
        }
        let allowed = self.readings.iter().filter(|it| it.outcome == "allowed");
        let allowed = allowed.count() as u64;
        text += &counted(allowed, "reading");
        if self.count > allowed {
            text += &format!(
                " and {}",
                counted(self.count - allowed, "unsuccessful attempt")
            );
        }
        format!("{text} of {}{}\n", self.resource, self.period.suffix())
    }
}

fn parse_device(text: &str) -> common::error::Result<DeviceName> {
    let id = ["device/", "device:"]
        .iter()
        .find_map(|it| text.strip_prefix(it));
    id.unwrap_or(text).parse()
}

fn parse_last(text: &str) -> Result<Duration, &'static str> {
    let read = crate::duration::read(text, "smhdy", Duration::from_hours(100 * 365 * 24));
    read.ok_or("write a number and m, h, d or y, such as 7d")
}

/// A slow replay needs its next data key hours later.
const DECLARED_PAUSE_MS: u64 = 12 * 3_600_000;

/// Calls without a declaration have no id; so close together, they count as one reading.
const UNDECLARED_PAUSE_MS: u64 = 60_000;
