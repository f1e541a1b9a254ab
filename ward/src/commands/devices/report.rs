//! `ward device reconcile`.

use std::collections::BTreeMap;
use std::path::PathBuf;

use clap::Args;
use common::error::Error;
use inventory::import::{Overwrite, Plan};
use inventory::{Snapshot, collector_client};
use kms_client::Client;
use reports::difference::{self, History, Kind, Report, SignedReport};
use serde::Serialize;
use spreadsheet::Account;
use sys::terminal::visible_value;

use super::import::check_any_device;
use super::import::file::{DeviceFile, MapArguments};
use crate::confirm;
use crate::error::{Failure, Reason};
use crate::notices::{print_notices, print_plain};
use crate::output::{self, Format, Output, print, print_note, prompt};
use crate::table_file::{DateArguments, ReadArguments, account_text};
use crate::text::{Table, shown_identity};
use crate::time::shown_again;

/// Which report, and what is done with it.
#[derive(Args, Debug)]
#[command(mut_group("MapArguments", |group| group.requires("against")))]
#[command(mut_group("ReadArguments", |group| group.requires("against")))]
#[command(mut_group("DateArguments", |group| group.requires("against")))]
pub(crate) struct ReportArguments {
    /// Also compare with the list of a maintenance system, as `import` reads it.
    #[arg(long = "file", alias = "against", value_name = "FILE")]
    against: Option<PathBuf>,
    #[command(flatten)]
    map: MapArguments,
    #[command(flatten)]
    read: ReadArguments,
    #[command(flatten)]
    dates: DateArguments,
    /// Sign it with your own key, and keep it in the cluster; the next report begins where it ends.
    #[arg(long)]
    sign: bool,
    /// A remark that is signed with it.
    #[arg(
        long = "reason",
        alias = "comment",
        value_name = "TEXT",
        requires = "sign"
    )]
    comment: Option<String>,
    /// Sign without a question.
    #[arg(long, requires = "sign")]
    yes: bool,
    /// The format: html is a page to print.
    #[arg(long, value_enum, default_value = "text")]
    format: ReportFormat,
    /// The released spelling of `--format html`.
    #[arg(long, hide = true, conflicts_with = "format")]
    html: bool,
    /// List the signed reports, and verify each.
    #[arg(long, conflicts_with_all = ["against", "sign", "format", "html", "show"])]
    list: bool,
    /// Verify and show a signed report: its name, or `latest`.
    #[arg(long, value_name = "NAME", conflicts_with_all = ["against", "sign"])]
    show: Option<String>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, clap::ValueEnum)]
enum ReportFormat {
    Text,
    Html,
}

/// The kept reports by name, the oldest first.
type StoredReports = BTreeMap<String, Result<SignedReport, Error>>;

pub(super) async fn run(
    client: &Client,
    format: Format,
    arguments: &ReportArguments,
) -> Result<(), Failure> {
    let stored = difference::list(client).await?;
    if arguments.list {
        return list(format, &stored);
    }
    let show = |report: &Report, signed: Option<&SignedReport>, account: Option<Account>| {
        if arguments.html || arguments.format == ReportFormat::Html {
            return output::stored(&report.document(signed).html());
        }
        print(
            format,
            &ReportView {
                report: ReportText { report, signed },
                account,
            },
        )
    };
    if let Some(name) = &arguments.show {
        let signed = find(stored, name)?;
        return show(&signed.report, Some(&signed), None);
    }
    let (mut report, account) = Box::pin(make(client, arguments, &stored)).await?;
    if !arguments.sign {
        return show(&report, None, account);
    }
    report.comment = arguments.comment.clone().unwrap_or_default();
    // A second report within a second, or after the clock was set back.
    if let Some(last) = stored
        .keys()
        .next_back()
        .filter(|last| **last >= report.name)
    {
        report.name = format!("{last}a");
    }
    if !arguments.yes && confirm::is_at_terminal() {
        confirm_signature(client, &report)?;
    }
    let signed = SignedReport::sign(report, &client.identity())?;
    difference::store(client, &signed).await?;
    show(&signed.report, Some(&signed), account)
}

async fn make(
    client: &Client,
    arguments: &ReportArguments,
    stored: &StoredReports,
) -> Result<(Report, Option<Account>), Failure> {
    let (declared, observed) = Snapshot::load_halves(client).await?;
    let snapshot = Snapshot::join(&declared, &observed);
    let previous = stored.values().rev().find_map(|it| it.as_ref().ok());
    let history = match &declared.collector {
        Some(endpoint) if snapshot.is_observed => {
            let since_ms = Report::history_since_ms(previous, snapshot.now_ms);
            let collector = collector_client(client, endpoint)?;
            History::load(&collector, since_ms, observed.status.created_ms).await?
        }
        _ if arguments.sign || arguments.against.is_none() => {
            print_notices(&snapshot.notices, Format::Text);
            let sentence = "a report needs what the collector has observed, which was not read";
            return Err(Failure::new(Reason::UNAVAILABLE, sentence));
        }
        _ => History::default(),
    };
    let mut against = None;
    let mut account = None;
    if let Some(path) = &arguments.against {
        let dates = &arguments.dates;
        let file = DeviceFile::read(client, path, &arguments.map, &arguments.read, dates).await?;
        file.mapped.check_readable(&declared)?;
        let name = path
            .file_name()
            .unwrap_or(path.as_os_str())
            .to_string_lossy();
        let list = file.list()?;
        let plan = Plan::new(&snapshot, &list.records, Overwrite::ALL);
        // Before a person signs, and apart from a page of HTML.
        let account = account.insert(list.account(&plan, true));
        print_note(account_text(account, |_| false).trim_end());
        check_any_device(&plan)?;
        against = Some((name, plan));
    }
    let against = against.as_ref().map(|(name, plan)| (&**name, plan));
    let mut report = Report::new(&snapshot, &history, previous, against);
    let is_later = |name: &&String| **name > report.previous;
    let broken = stored.keys().filter(is_later);
    let broken: Vec<_> = broken
        .map(|name| format!("the signature of report {name} is not valid"))
        .collect();
    report.caveats.extend(broken);
    Ok((report, account))
}

fn confirm_signature(client: &Client, report: &Report) -> Result<(), Failure> {
    let signed = None;
    print_note(ReportText { report, signed }.text());
    let answer = prompt(&format!("Sign this report as {}? [y/N] ", client.id().id()))?;
    match &*answer.trim().to_lowercase() {
        "y" | "yes" => Ok(()),
        _ => Err(Failure::new(Reason::INTERRUPTED, "nothing was signed")),
    }
}

fn find(mut stored: StoredReports, name: &str) -> Result<SignedReport, Failure> {
    let found = match name {
        "latest" => stored.pop_last().map(|(_, report)| report),
        _ => stored.remove(name),
    };
    let sentence = "there is no such report; `ward device reconcile --list` shows the signed ones";
    Ok(found.ok_or_else(|| Failure::new(Reason::INVALID_ARGUMENT, sentence))??)
}

/// Fails if a signature is not valid, or a report that a later one names is gone.
fn list(format: Format, stored: &StoredReports) -> Result<(), Failure> {
    let entries = stored.iter().map(|(name, opened)| {
        let signed = opened.as_ref().ok();
        let problem = match opened {
            Err(error) => error.to_string(),
            Ok(signed) if follows(&signed.report, stored) => String::new(),
            Ok(signed) => format!(
                "the report before it, {}, is gone or changed",
                signed.report.previous
            ),
        };
        Entry {
            name,
            signed_by: signed.map(|it| &*it.signed_by),
            findings: signed.map(|it| it.report.differences.len()),
            valid: problem.is_empty(),
            problem,
        }
    });
    let entries = Entries(entries.collect());
    print(format, &entries)?;
    match entries.0.iter().find(|entry| !entry.valid) {
        Some(entry) => Err(Failure::new(Reason::CHECK_FAILED, &entry.problem).of(entry.name)),
        None if stored.is_empty() && format == Format::Text => {
            print_plain("no report was signed yet: `ward device reconcile --sign`");
            Ok(())
        }
        None => Ok(()),
    }
}

fn follows(report: &Report, stored: &StoredReports) -> bool {
    let previous = stored.get(&report.previous).and_then(|it| it.as_ref().ok());
    report.previous.is_empty() || previous.is_some_and(|it| it.sha256 == report.previous_sha256)
}

#[derive(Serialize)]
#[serde(transparent)]
struct Entries<'a>(Vec<Entry<'a>>);

#[derive(Serialize)]
struct Entry<'a> {
    name: &'a str,
    signed_by: Option<&'a str>,
    findings: Option<usize>,
    valid: bool,
    problem: String,
}

impl Output for Entries<'_> {
    fn text(&self) -> String {
        let mut table = Table::new(&["REPORT", "SIGNED BY", "FINDINGS", "SIGNATURE"]);
        for entry in &self.0 {
            table.row([
                entry.name.to_owned(),
                entry.signed_by.unwrap_or_default().to_owned(),
                entry.findings.map(|it| it.to_string()).unwrap_or_default(),
                if entry.valid { "valid" } else { &entry.problem }.to_owned(),
            ]);
        }
        table.text()
    }
}

#[derive(Serialize)]
struct ReportView<'a> {
    #[serde(flatten)]
    report: ReportText<'a>,
    /// Of the file that it was compared with; no part of what is signed.
    #[serde(skip_serializing_if = "Option::is_none")]
    account: Option<Account>,
}

impl Output for ReportView<'_> {
    fn text(&self) -> String {
        self.report.text()
    }
}

struct ReportText<'a> {
    report: &'a Report,
    signed: Option<&'a SignedReport>,
}

impl Serialize for ReportText<'_> {
    fn serialize<S: serde::Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        match self.signed {
            Some(signed) => signed.serialize(serializer),
            None => self.report.serialize(serializer),
        }
    }
}

impl Output for ReportText<'_> {
    fn text(&self) -> String {
        let heading = self
            .report
            .heading(self.signed, shown_again, shown_identity);
        let mut text = String::new();
        for (label, value) in heading {
            text += &format!("{label:<14} {}\n", visible_value(&value));
        }

        for kind in Kind::ALL {
            let mut findings = self.report.of(kind).peekable();
            if findings.peek().is_some() {
                let mut table =
                    Table::new(&[&kind.title().to_uppercase(), "WHAT IT IS", "FINDING"]);
                findings
                    .for_each(|it| table.row([&it.id, &it.what, &it.detail].map(String::clone)));
                text += &format!("\n{}", table.text());
            }
        }
        text
    }
}
