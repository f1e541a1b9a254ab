//! `ward audit tail`: the newest records of running nodes, and those that follow.

use std::collections::{HashMap, VecDeque};
use std::time::Duration;

use clap::Args;
use common::archive_read::ArchiveRead;
use common::text::{counted, size};
use kms_client::Client;
use kms_client::model::AuditFile;
use serde::Deserialize;
use serde_json::Value;
use sys::terminal::visible_value;

use super::filter::{Filter, FilterArguments, Matched};
use super::readers::describe;
use crate::arguments::GlobalOptions;
use crate::audit_logs::{bound_to, members};
use crate::client::client;
use crate::error::Failure;
use crate::node_names::NodeNames;
use crate::output::{Format, json, line_at_once, print_note};
use crate::text::identity;
use crate::time::shown_again;
use crate::{progress, screen};

#[derive(Args, Debug)]
pub(crate) struct TailArguments {
    #[command(flatten)]
    filter: FilterArguments,
    /// How many of the selected records of each node.
    #[arg(long, alias = "lines", value_name = "N", default_value_t = 20)]
    limit: usize,
    /// Keep printing new records, until Ctrl-C.
    #[arg(long)]
    follow: bool,
}

/// Shows existing records, then new ones.
pub(crate) async fn run(global: &GlobalOptions, arguments: TailArguments) -> Result<(), Failure> {
    let names = NodeNames::load(&global.data_dir)?;
    let reader = match screen::get() {
        Some(_) => Some(client(global)?.id().to_string()),
        None => None,
    };
    let mut filter = Filter::new(arguments.filter, reader);
    let mut tails = Vec::new();
    let mut shown = Vec::new();
    let mut extents = Vec::new();
    let mut missing = Ok(());
    for node in members(global).await? {
        let number = names.number_of(node).unwrap_or(node);
        let opened = async {
            Tail::open(
                bound_to(global, node)?,
                number,
                arguments.limit,
                &mut filter,
            )
            .await
        };
        match opened.await {
            Ok((tail, found, extent)) => {
                extents.push(format!("node-{number} {extent}"));
                shown.extend(found);
                tails.push(tail);
            }
            Err(failure) => missing = missing.and(Err(failure.of(format!("node-{number}")))),
        }
    }
    progress::stop();
    shown.sort_by(|one, other| one.time.cmp(&other.time));
    for line in &shown {
        if !line.write(global.format())? {
            return missing;
        }
    }
    if filter.is_set() && arguments.limit > 0 && !extents.is_empty() {
        let found = counted(shown.len() as u64, "record");
        print_note(format_args!("{found}; searched {}", extents.join(", ")));
        for hint in filter.hints() {
            print_note(visible_value(&hint));
        }
    }
    if !arguments.follow {
        return missing;
    }
    if let Err(failure) = missing {
        print_note(failure);
    }
    follow(global.format(), &mut tails, &mut filter).await
}

/// Continues until the reader or the process ends.
async fn follow(format: Format, tails: &mut [Tail], filter: &mut Filter) -> Result<(), Failure> {
    loop {
        for tail in &mut *tails {
            let mut found = Vec::new();
            let mut requests = std::mem::take(&mut tail.requests);
            let read = tail
                .read(|record| found.extend(requests.select(filter, record)))
                .await;
            tail.requests = requests;
            for record in found {
                if !record.write(format)? {
                    return Ok(());
                }
            }
            match read {
                Ok(()) => tail.silent = false,
                Err(failure) if failure.may_pass() => tail.complain(failure),
                Err(failure) => return Err(failure),
            }
        }
        tokio::time::sleep(POLL).await;
    }
}

/// The end of one node's log.
struct Tail {
    client: Client,
    number: u64,
    file: String,
    offset: u64,
    /// A line whose end has not been read yet.
    pending: Vec<u8>,
    /// Whether it was already printed that the node does not answer.
    silent: bool,
    requests: Requests,
}

impl Tail {
    /// Returns it with the last `count` selected records, and words for how far back it has read.
    async fn open(
        client: Client,
        number: u64,
        count: usize,
        filter: &mut Filter,
    ) -> Result<(Self, VecDeque<Shown>, String), Failure> {
        let files = client.audit_files().await?;
        let all_bytes: u64 = files.iter().map(|file| file.bytes).sum();
        let mut tail = Self {
            client,
            number,
            file: String::new(),
            offset: 0,
            pending: Vec::new(),
            silent: false,
            requests: Requests::default(),
        };
        let mut back_bytes = (count.max(1) as u64).saturating_mul(LINE_BYTES);
        loop {
            (tail.file, tail.offset) = position(&files, back_bytes);
            tail.pending.clear();
            let searched = size(back_bytes.min(all_bytes));
            progress::report(format!("searching {searched} of the log of node-{number}"));
            // Reading may begin in the middle of a line.
            let mut is_cut = tail.offset > 0;
            let mut found = VecDeque::new();
            let mut oldest = None;
            let mut requests = Requests::default();
            let examine = |record: Shown| {
                if std::mem::take(&mut is_cut) {
                    return;
                }
                oldest.get_or_insert_with(|| record.time.clone());
                found.extend(requests.select(filter, record));
                while found.len() > count {
                    found.pop_front();
                }
            };
            tail.read(examine).await?;
            tail.requests = requests;
            let is_full = found.len() == count;
            let oldest = found
                .front()
                .filter(|_| is_full)
                .map(|it| it.time.clone())
                .or(oldest);
            let since = shown_again(&oldest.unwrap_or_default());
            let extent = if is_full {
                format!("back to {since} (--limit shows more)")
            } else if back_bytes >= all_bytes {
                format!("from its beginning, {since}")
            } else if filter.is_set() && back_bytes >= SEARCH_BYTES_MAX {
                format!("only back to {since} (`ward audit export` has older records)")
            } else {
                back_bytes = back_bytes.saturating_mul(4);
                continue;
            };
            return Ok((tail, found, extent));
        }
    }

    /// Passes each record that was not read yet to `each`.
    async fn read(&mut self, mut each: impl FnMut(Shown)) -> Result<(), Failure> {
        // Queried before the file is read: a file that is created later is read next time.
        let files = self.client.audit_files().await?;
        loop {
            loop {
                let data = self.client.read_audit_file(&self.file, self.offset).await?;
                if data.is_empty() {
                    break;
                }
                self.offset += data.len() as u64;
                self.take(&data, &mut each);
            }
            let Some(next) = files.iter().find(|file| file.name > self.file) else {
                return Ok(());
            };
            self.file.clone_from(&next.name);
            self.offset = 0;
            self.pending.clear();
        }
    }

    fn take(&mut self, data: &[u8], each: &mut impl FnMut(Shown)) {
        let mut pieces = data.split(|byte| *byte == b'\n');
        self.pending
            .extend_from_slice(pieces.next().unwrap_or_default());
        for piece in pieces {
            let line = std::mem::replace(&mut self.pending, piece.to_vec());
            each(Shown::new(self.number, &line));
        }
    }

    fn complain(&mut self, failure: Failure) {
        if !std::mem::replace(&mut self.silent, true) {
            print_note(failure.of(format!("node-{}", self.number)));
        }
    }
}

/// The file and the offset that are so many bytes before the end of a log, or its beginning.
fn position(files: &[AuditFile], mut back_bytes: u64) -> (String, u64) {
    for file in files.iter().rev() {
        if back_bytes <= file.bytes {
            return (file.name.clone(), file.bytes - back_bytes);
        }
        back_bytes -= file.bytes;
    }
    let first = files.first().map(|file| file.name.clone());
    (first.unwrap_or_default(), 0)
}

/// The requests whose `text` records were read and whose call was not, by principal, action and
/// resource. Only the texts may name a device, and only the call names a person and the outcome.
#[derive(Default)]
struct Requests(HashMap<[String; 3], Request>);

#[derive(Default)]
struct Request {
    matched: Matched,
    unshown: Vec<Shown>,
}

impl Requests {
    /// The records to show next: all of a request, once they meet the filter together.
    fn select(&mut self, filter: &mut Filter, record: Shown) -> Vec<Shown> {
        let matched = filter.examine(&record.json);
        let is_text = record.json["kind"] == "text";
        if !is_text && (self.0.is_empty() || record.json["kind"] != "call") {
            return Vec::from_iter(matched.is_selected().then_some(record));
        }
        let key = ["principal", "action", "resource"].map(|name| record.json[name].to_string());
        let mut request = self.0.remove(&key).unwrap_or_default();
        request.matched.add(matched);
        request.unshown.push(record);
        let shown = if request.matched.is_selected() {
            std::mem::take(&mut request.unshown)
        } else {
            Vec::new()
        };
        if is_text {
            self.0.insert(key, request);
        }
        shown
    }
}

struct Shown {
    time: String,
    json: Value,
}

impl Shown {
    fn new(node: u64, line: &[u8]) -> Self {
        let mut json = serde_json::from_slice(line)
            .unwrap_or_else(|_| serde_json::json!({ "kind": "unreadable" }));
        json["node"] = format!("node-{node}").into();
        let time = json["time"].as_str().unwrap_or_default().to_owned();
        Self { time, json }
    }

    /// Answers whether standard output is still open.
    fn write(&self, format: Format) -> Result<bool, Failure> {
        line_at_once(&match format {
            Format::Json => json(&self.json)?,
            Format::Text => self.text(),
        })
    }

    fn text(&self) -> String {
        let field = |name: &str| match &self.json[name] {
            Value::String(text) => text.clone(),
            Value::Number(number) => number.to_string(),
            Value::Null | Value::Bool(_) | Value::Array(_) | Value::Object(_) => String::new(),
        };
        let call = [
            "action",
            "resource",
            "outcome",
            "reason",
            "principal",
            "peer",
        ];
        let event = ["kind", "why", "bytes"];
        let text = ["action", "resource", screen::choose("principal", "text")];
        let names: &[&str] = match self.json["kind"].as_str() {
            Some("call") => &call,
            Some("text") => &text,
            Some(_) | None => &event,
        };
        let mut text = format!(
            "{} {} {}",
            shown_again(&self.time),
            field("node"),
            field("seq")
        );
        for value in names.iter().map(|name| field(name)) {
            let value = screen::choose(identity(&value), value);
            if !value.is_empty() {
                text.push(' ');
                text += &visible_value(&value);
            }
        }
        if let Ok(read) = ArchiveRead::deserialize(&self.json["read"]) {
            text += &format!(" read: {}", visible_value(&describe(&read)));
        }
        for name in ["incarnation", "count"] {
            if let Some(number @ 2..) = self.json[name].as_u64() {
                text += &format!(" {name}={number}");
            }
        }
        for (label, name) in [
            ("", "order"),
            ("person: ", "subject"),
            ("account: ", "account"),
        ] {
            if !field(name).is_empty() {
                text += &format!(" {label}{}", visible_value(&field(name)));
            }
        }
        if screen::get().is_some() {
            text += &indented(&field("text"));
        }
        text
    }
}

/// The lines of a policy, or of changed routes with their JSON as `name=value`, below a record.
fn indented(text: &str) -> String {
    let readable = |line: &str| {
        let (start, json) = line.split_at(line.find('{')?);
        let fields: serde_json::Map<String, Value> = serde_json::from_str(json).ok()?;
        let fields = fields.iter().map(|(name, value)| match value.as_str() {
            Some(text) if !text.contains(' ') => format!("{name}={text}"),
            Some(_) | None => format!("{name}={value}"),
        });
        Some(format!("{start}{}", fields.collect::<Vec<_>>().join(" ")))
    };
    let mut shown = String::new();
    for line in text.lines() {
        let line = readable(line).unwrap_or_else(|| line.to_owned());
        shown += &format!("\n    {}", visible_value(&line));
    }
    shown
}

/// More than most lines have.
const LINE_BYTES: u64 = 1_024;
/// A search for a filter goes back no further once it has read so much of one log.
const SEARCH_BYTES_MAX: u64 = 128 << 20;
const POLL: Duration = Duration::from_millis(300);

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn reading_begins_in_an_older_file_when_the_newest_is_short() {
        let files = [("a", 100), ("b", 50), ("c", 10)].map(|(name, bytes)| AuditFile {
            name: name.to_owned(),
            bytes,
        });
        for (back_bytes, name, offset) in [(4, "c", 6), (60, "b", 0), (61, "a", 99), (999, "a", 0)]
        {
            assert_eq!(position(&files, back_bytes), (name.to_owned(), offset));
        }
    }

    #[test]
    fn control_characters_from_callers_are_escaped() {
        let line = br#"{"seq":3,"kind":"call","action":"Encrypt","resource":"\u001b[2Jx\n"}"#;
        let text = Shown::new(1, line).text();
        assert!(
            text.contains("Encrypt") && !text.contains(['\u{1b}', '\n']),
            "{text}"
        );
    }

    #[test]
    fn a_line_has_the_details_of_its_record() {
        for (field, expected) in [
            (r#""order":"roles=administrator""#, "roles=administrator"),
            (r#""order":"isolate case=7\n""#, "isolate case=7"),
            (
                r#""order":"approval/0a by operator/bob""#,
                "by operator/bob",
            ),
            (
                r#""subject":"ada@example.org\n""#,
                "person: ada@example.org",
            ),
            (r#""account":"Ada L.""#, "account: Ada L."),
            (r#""count":490,"incarnation":2"#, "incarnation=2 count=490"),
        ] {
            let line = format!(r#"{{"kind":"call","resource":"mon-1",{field}}}"#);
            let text = Shown::new(1, line.as_bytes()).text();
            assert!(text.contains(expected) && !text.contains('\n'), "{text}");
        }
    }

    #[test]
    fn the_records_of_a_request_are_selected_together() {
        #[derive(clap::Parser)]
        struct Line {
            #[command(flatten)]
            filter: FilterArguments,
        }
        let records = [
            r#""kind":"text","principal":"a","text":"first part""#,
            r#""kind":"text","principal":"a","text":"\"mon-1\"""#,
            r#""kind":"call","principal":"b""#,
            r#""kind":"call","principal":"a","subject":"ada""#,
            r#""kind":"call","principal":"a""#,
        ];
        for option in ["--device=mon-1", "--by=ada", "--device=mon-1 --by=ada"] {
            let line = <Line as clap::Parser>::parse_from(format!("tail {option}").split(' '));
            let mut filter = Filter::new(line.filter, None);
            let mut requests = Requests::default();
            let mut selected = Vec::new();
            for (seq, fields) in records.iter().enumerate() {
                let record = Shown::new(1, format!(r#"{{"seq":{seq},{fields}}}"#).as_bytes());
                selected.extend(requests.select(&mut filter, record));
            }
            let numbers: Vec<_> = selected.iter().map(|it| it.json["seq"].clone()).collect();
            assert_eq!(numbers, [0, 1, 3], "{option}");
        }
    }

    #[test]
    fn a_change_of_routes_has_a_line_for_each_route() {
        assert_eq!(
            indented("- route {\"device\":\"mon-1\"}\n+ route {\"dev\u{1b}"),
            "\n    - route device=mon-1\n    + route {\"dev\\u{1b}"
        );
    }
}
