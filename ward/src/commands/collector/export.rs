//! `ward collector export`: one stream as a SIEM would get it, the oldest record first.

use clap::{Args, ValueEnum};
use collector::{Format, Record};
use collector_api::{CollectorClient, v1};

use crate::arguments::GlobalOptions;
use crate::audit_logs::{bound_to, members};
use crate::error::Failure;
use crate::out_file::{OutArguments, OutFile};
use crate::output::{self, line_at_once};

/// Which records, and how.
#[derive(Args, Debug)]
pub(crate) struct ExportArguments {
    /// With `--output json`, each line of CEF or ATNA is a JSON string.
    #[arg(long, value_enum, default_value = "ocsf")]
    format: FormatName,
    /// `audit` is the log of each node in turn, or that of --node.
    #[arg(long, value_enum, default_value = "events")]
    stream: StreamName,
    /// Only records with a greater number.
    #[arg(long, value_name = "N", default_value_t = 0)]
    after: u64,
    #[command(flatten)]
    out: OutArguments,
}

#[derive(Clone, Copy, Debug, ValueEnum)]
enum FormatName {
    Ocsf,
    Cef,
    Atna,
}

#[derive(Clone, Copy, Debug, ValueEnum)]
enum StreamName {
    Events,
    Findings,
    Audit,
}

struct Printer {
    format: Format,
    is_quoted: bool,
    file: Option<OutFile>,
    after: u64,
}

/// Prints what the stream has now. It moves no cursor.
pub(super) async fn run(
    global: &GlobalOptions,
    collector: impl Future<Output = Result<CollectorClient, Failure>>,
    arguments: ExportArguments,
) -> Result<(), Failure> {
    let format = match arguments.format {
        FormatName::Ocsf => Format::Ocsf,
        FormatName::Cef => Format::Cef,
        FormatName::Atna => Format::Atna,
    };
    let mut printer = Printer {
        format,
        is_quoted: format != Format::Ocsf && matches!(global.format(), output::Format::Json),
        after: arguments.after,
        file: arguments.out.path().map(OutFile::create).transpose()?,
    };
    match arguments.stream {
        StreamName::Events => printer.stored(&collector.await?, false).await,
        StreamName::Findings => printer.stored(&collector.await?, true).await,
        StreamName::Audit => printer.audit(global).await,
    }?;
    printer.file.map_or(Ok(()), OutFile::finish)
}

impl Printer {
    /// The collector lists the newest first, so this requests one range of numbers after the other.
    async fn stored(&mut self, from: &CollectorClient, of_findings: bool) -> Result<(), Failure> {
        let newest = page(from, of_findings, 0, 1).await?;
        let mut done = self.after;
        let last = newest.first().map_or(0, Record::number);
        while done < last {
            let end = last.min(done + u64::from(PAGE));
            let mut records = Vec::new();
            let mut before = end + 1;
            // A page of large records is shorter than its limit.
            while before > done + 1 {
                let more = page(from, of_findings, before, PAGE).await?;
                before = more.last().map_or(0, Record::number);
                records.extend(more.into_iter().filter(|it| it.number() > done));
            }
            if !self.print(records.into_iter().rev())? {
                break;
            }
            done = end;
        }
        Ok(())
    }

    async fn audit(&mut self, global: &GlobalOptions) -> Result<(), Failure> {
        for node in members(global).await? {
            let client = bound_to(global, node)?;
            for file in client.audit_files().await? {
                let mut offset = 0;
                while offset < file.bytes {
                    let data = client.read_audit_file(&file.name, offset).await?;
                    let Some(end) = data.iter().rposition(|byte| *byte == b'\n') else {
                        break;
                    };
                    let lines = data[..end].split(|byte| *byte == b'\n');
                    if !self.print(lines.filter_map(|line| Record::audit(node, line)))? {
                        return Ok(());
                    }
                    offset += end as u64 + 1;
                }
            }
        }
        Ok(())
    }

    /// Answers whether standard output is still open.
    fn print(&mut self, records: impl Iterator<Item = Record>) -> Result<bool, Failure> {
        for record in records.filter(|it| it.number() > self.after) {
            let line = self.format.render(&record);
            let line = if self.is_quoted {
                output::json(&line)?
            } else {
                line
            };
            if let Some(file) = &mut self.file {
                file.append(&(line + "\n"))?;
            } else if !line_at_once(&line)? {
                return Ok(false);
            }
        }
        Ok(true)
    }
}

/// Records before a number, the newest first.
async fn page(
    collector: &CollectorClient,
    of_findings: bool,
    before_id: u64,
    limit: u32,
) -> Result<Vec<Record>, Failure> {
    if of_findings {
        let request = v1::ListFindingChangesRequest {
            before_id,
            limit,
            ..Default::default()
        };
        let changes = collector.list_finding_changes(request).await?.changes;
        return Ok(changes.into_iter().map(Record::change).collect());
    }
    let request = v1::ListEventsRequest {
        before_id,
        limit,
        ..Default::default()
    };
    let events = collector.list_events(request).await?.events;
    Ok(events.into_iter().map(Record::event).collect())
}

const PAGE: u32 = 1_000;
