//! `ward discovery import`. A file is only unpacked and passed on: the collector reads it, in a
//! process that has no keys and can change nothing. The exception is a scanner's `report`.

use std::fs::File;
use std::io::{self, Read};
use std::path::{Path, PathBuf};

use clap::Args;
use collector_api::CollectorClient;
use collector_api::limits::IMPORT_BYTES_MAX;
use collector_api::outcome::REFUSED;
use collector_api::v1::{
    ImportAccount, ImportRows, ImportSightingsRequest, ImportSightingsResponse,
};
use common::networks::parse_network;
use ipnet::IpNet;
use scanners::limits::{HEAD_BYTES, REPORT_BYTES_MAX};

use super::parts::{LINE_BYTES_MAX, Parts};
use super::summary::{Summary, counts};
use super::{destination, follow, report};
use crate::arguments::GlobalOptions;
use crate::client::call_kms;
use crate::error::{Failure, Reason};
use crate::output::{self, Format, print, print_note};
use crate::progress;
use crate::runtime;
use crate::time::TypedTime;

/// Which files.
#[derive(Args, Debug)]
pub(crate) struct ImportArguments {
    /// A report of Nessus (.nessus), Greenbone (XML) or Qualys (CSV), the output of `nmap -oX` or
    /// `nft -j list table inet ward_discovery`, Zeek's conn.log or notice.log, or Suricata's
    /// eve.json, also with gzip; `-` is standard input.
    #[arg(value_name = "FILE", required = true)]
    files: Vec<PathBuf>,
    /// Store only hosts of this network; may be repeated [default: all; of logs, private ones
    /// and devices].
    #[arg(long, value_name = "NETWORK", value_parser = parse_network)]
    network: Vec<IpNet>,
    /// Send it under the identity of the gateway with these settings, to its collector.
    #[arg(long, value_name = "FILE")]
    config: Option<PathBuf>,
    /// Continue with the lines that Suricata or Zeek appends, also after a rotation, until Ctrl-C.
    #[arg(long)]
    follow: bool,
    /// When the scan was made, for a scanner's report that has no times.
    #[arg(long, value_name = "TIME", conflicts_with = "follow")]
    scanned_at: Option<TypedTime>,
}

impl ImportArguments {
    fn networks(&self) -> Vec<String> {
        self.network.iter().map(ToString::to_string).collect()
    }
}

pub(crate) fn run(global: &GlobalOptions, arguments: &ImportArguments) -> Result<(), Failure> {
    match &arguments.config {
        Some(_) => runtime::block_on(send_files(global, arguments)),
        None => call_kms(global, send_files(global, arguments)),
    }
}

/// Sends the files, and prints what each has given. One that fails does not stop the others.
pub(crate) async fn send_files(
    global: &GlobalOptions,
    arguments: &ImportArguments,
) -> Result<(), Failure> {
    let config = arguments.config.as_deref();
    if arguments.follow {
        let followed = follow::run(global, config, arguments.networks(), &arguments.files);
        return Box::pin(followed).await;
    }
    let collector = destination::connect(global, config).await?;
    let mut import = Import {
        collector,
        arguments,
        format: global.format(),
        accounts: Vec::new(),
    };
    let mut failures = Vec::new();
    for path in &arguments.files {
        let sent = import.send(path).await;
        failures.extend(sent.err().map(|failure| failure.of(path.display())));
    }
    if import.accounts.len() > 1 && import.format == Format::Text {
        output::line(format!("In all, {}", counts(&sum(&import.accounts))))?;
    }
    let last = failures.pop();
    for failure in failures {
        print_note(failure.sentence());
    }
    last.map_or(Ok(()), Err)
}

struct Import<'a> {
    collector: CollectorClient,
    arguments: &'a ImportArguments,
    format: Format,
    /// Of each part that was sent.
    accounts: Vec<ImportAccount>,
}

impl Import<'_> {
    async fn send(&mut self, path: &Path) -> Result<(), Failure> {
        progress::report(format!("reading {}", path.display()));
        let mut file_bytes = 0;
        let input: Box<dyn Read> = if path == Path::new("-") {
            progress::stop();
            Box::new(io::stdin())
        } else {
            let file = File::open(path).map_err(unreadable)?;
            file_bytes = file.metadata().map_err(unreadable)?.len();
            Box::new(file)
        };
        let mut parts = Parts::open(input).map_err(unreadable)?;

        match scanners::report::Format::of(&parts.head(HEAD_BYTES))? {
            Some(_) if file_bytes > REPORT_BYTES_MAX => Err(scanners::report::too_large().into()),
            Some(format) => self.send_reports(path, parts, format).await,
            None => self.send_parts(path, parts).await,
        }
    }

    async fn send_reports(
        &mut self,
        path: &Path,
        parts: Parts,
        format: scanners::report::Format,
    ) -> Result<(), Failure> {
        let mut outcome = Ok(());
        for mut report in report::read(parts, format, self.arguments.scanned_at.as_ref())? {
            report.request.networks = self.arguments.networks();
            let answer = report.send(&self.collector).await?;
            print(self.format, &self.summary(path, &answer))?;

            outcome = outcome.and(report::check_taken(&answer));
            self.accounts.extend(answer.account);
        }
        outcome
    }

    fn summary<'s>(&self, path: &Path, answer: &'s ImportSightingsResponse) -> Summary<'s> {
        Summary {
            file: path.display().to_string(),
            answer,
            is_one_of_several: self.arguments.files.len() > 1,
        }
    }

    async fn send_parts(&mut self, path: &Path, mut parts: Parts) -> Result<(), Failure> {
        let first = self.accounts.len();
        loop {
            let part = parts.read(PART_BYTES).map_err(unreadable)?;
            if !part.is_last && !part.ends_with_entry() {
                let sentence = "the file has more than 58 MiB, and not a line for each entry: \
                    import smaller scans or single sets, or divide an array with `jq -c '.[]'`";
                return Err(Failure::new(Reason::INVALID_ARGUMENT, sentence));
            }
            let request = ImportSightingsRequest {
                content: part.content,
                networks: self.arguments.networks(),
                line_offset: part.line_offset,
                is_followed: false,
            };
            let mut answer = self.collector.import_sightings(request).await?;
            add_unpacking(&mut answer, &parts);
            print(self.format, &self.summary(path, &answer))?;
            // An older collector sends no account, and counts hosts instead of rows.
            if answer.account.is_none() && answer.hosts == 0 && answer.unreadable > 0 {
                return Err(Failure::new(Reason::INVALID_ARGUMENT, "no row was taken"));
            }
            self.accounts.extend(answer.account);
            if part.is_last {
                return check_readable(&self.accounts[first..]);
            }
        }
    }
}

fn unreadable(error: io::Error) -> Failure {
    Failure::io("cannot read the file", &error)
}

/// Adds what the collector cannot know.
fn add_unpacking(answer: &mut ImportSightingsResponse, parts: &Parts) {
    const CUT_OFF: &str = "the gzip file is cut off here, and its rest is missing";
    if parts.is_cut_off {
        answer.unreadable += 1;
        answer.row_warnings.push(answer.warnings.len() as u64);
        answer
            .warnings
            .push(format!("line {}: {CUT_OFF}", parts.lines + 1));
    }
    let Some(account) = &mut answer.account else {
        return;
    };
    let assumed = account.assumed.get_or_insert_default();
    parts.charset.name().clone_into(&mut assumed.charset);
    assumed
        .notes
        .extend(parts.is_gzip.then(|| "compressed with gzip".to_owned()));
    if parts.is_cut_off {
        account.read += 1;
        account.refused += 1;
        account.rows.push(ImportRows {
            line: parts.lines + 1,
            outcome: REFUSED.to_owned(),
            reason: CUT_OFF.to_owned(),
            last_line: parts.lines + 1,
            count: 1,
            host: String::new(),
        });
    }
}

/// Fails if rows were refused and none was taken. An empty set or a quiet log is no failure, even
/// if its last line is still being written.
fn check_readable(accounts: &[ImportAccount]) -> Result<(), Failure> {
    let mut rows = accounts.iter().flat_map(|account| &account.rows);
    let all = sum(accounts);
    let is_quiet = all.skipped > 0
        && all.refused == 1
        && rows
            .clone()
            .next_back()
            .is_some_and(|row| row.outcome == REFUSED);
    match rows.find(|row| row.outcome == REFUSED) {
        Some(row) if all.taken == 0 && !is_quiet => {
            let sentence = format!("no row was taken; line {}: {}", row.line, row.reason);
            Err(Failure::new(Reason::INVALID_ARGUMENT, sentence))
        }
        Some(_) | None => Ok(()),
    }
}

fn sum(accounts: &[ImportAccount]) -> ImportAccount {
    let mut all = ImportAccount::default();
    for account in accounts {
        all.read += account.read;
        all.taken += account.taken;
        all.skipped += account.skipped;
        all.refused += account.refused;
    }
    all
}

const PART_BYTES: u64 = IMPORT_BYTES_MAX as u64 - 2 * LINE_BYTES_MAX;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_last_line_of_a_quiet_log_may_be_unreadable() {
        let account = |outcome: &str| ImportAccount {
            skipped: u64::from(outcome != REFUSED),
            refused: u64::from(outcome == REFUSED),
            rows: vec![ImportRows {
                outcome: outcome.to_owned(),
                ..ImportRows::default()
            }],
            ..ImportAccount::default()
        };
        assert!(check_readable(&["skipped", REFUSED].map(account)).is_ok());
        assert!(check_readable(&[REFUSED, "skipped"].map(account)).is_err());
        assert!(check_readable(&["skipped", REFUSED, REFUSED].map(account)).is_err());
        assert!(check_readable(&[account(REFUSED)]).is_err());
    }
}
