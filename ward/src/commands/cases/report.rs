//! `ward case timeline`, `report` and `verify`.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use cases::Overview;
use cases::timeline::{Source, Timeline, Times};
use clap::Args;
use common::text::counted;
use kms_client::Client;
use kms_client::documents::ReportSignature;
use reports::incident::{self, Report, Signed};
use serde::Serialize;
use sys::terminal::visible_value;

use crate::arguments::GlobalOptions;
use crate::client::client;
use crate::error::{Failure, Reason};
use crate::out_file::file_name;
use crate::output::{Format, Output, json, print, print_note, table_pages};
use crate::report_file::{self, FileFormat};
use crate::screen;
use crate::time::{shown, with_shown_times};

#[derive(Args, Debug)]
pub(crate) struct TimelineArguments {
    /// The case, such as 2027-003.
    case: String,
    /// Only the lines of this device, and the case's notes and answers.
    #[arg(long, value_name = "ID")]
    device: Option<String>,
    /// Only the last N lines [default: all].
    #[arg(long, value_name = "N")]
    limit: Option<usize>,
}

#[derive(Args, Debug)]
pub(crate) struct ReportArguments {
    /// The case, such as 2027-003.
    case: String,
    /// The file to write, which is replaced and which only you can read. Its signature goes to
    /// FILE.sig.json.
    #[arg(long, value_name = "FILE", value_parser = file_name())]
    out: Option<PathBuf>,
    /// `--out FILE --format pdf`, as `ward report` accepts it.
    #[arg(long, hide = true, value_parser = file_name())]
    pdf: Option<PathBuf>,
    /// The same for HTML.
    #[arg(long, hide = true, value_parser = file_name())]
    html: Option<PathBuf>,
    /// The format of --out [default: by its extension, .pdf, .html or .htm; pdf without one].
    #[arg(long, value_enum, requires = "out")]
    format: Option<FileFormat>,
    /// The hospital's name, for the title.
    #[arg(long, value_name = "NAME")]
    organization: Option<String>,
}

#[derive(Args, Debug)]
pub(crate) struct VerifyArguments {
    /// The report, as PDF or HTML.
    file: PathBuf,
    /// Its case [default: the one that FILE.sig.json names].
    #[arg(long, value_name = "CASE")]
    case: Option<String>,
}

pub(super) async fn timeline(
    global: &GlobalOptions,
    arguments: TimelineArguments,
) -> Result<(), Failure> {
    let client = client(global)?;
    let overview = Box::pin(Overview::load(&client, &arguments.case)).await?;
    let case = overview.case;
    let mut timeline = Box::pin(Timeline::load(&client, &case)).await;
    let lines = &mut timeline.lines;
    if let Some(id) = &arguments.device {
        if !lines.iter().any(|line| line.device == *id) {
            let sentence = format!(
                "case {0} has no device {id}; see `ward case show {0}`",
                case.id
            );
            return Err(Failure::new(Reason::INVALID_ARGUMENT, sentence));
        }
        lines.retain(|it| it.device == *id || (it.device.is_empty() && it.source == Source::Case));
    }
    let earlier = lines
        .len()
        .saturating_sub(arguments.limit.unwrap_or(usize::MAX));
    lines.drain(..earlier);
    if global.format() == Format::Text {
        let rows = std::mem::take(lines).into_iter().map(|line| {
            let source = line.source.as_str().to_owned();
            Ok([
                shown(line.time_ms),
                source,
                line.who,
                line.device,
                with_shown_times(&line.text),
            ])
        });
        table_pages(["TIME", "SOURCE", "WHO", "DEVICE", "WHAT"], rows)?;
    }
    print(global.format(), &TimelineView(timeline))?;
    if earlier > 0 {
        print_note(format_args!(
            "--limit leaves out {}",
            counted(earlier as u64, "earlier line")
        ));
    }
    Ok(())
}

/// Writes all files before it signs one, so that they exist also if the cluster takes no entry.
pub(super) async fn report(
    global: &GlobalOptions,
    arguments: ReportArguments,
) -> Result<(), Failure> {
    let usage =
        |sentence: String| Failure::new(Reason::INVALID_ARGUMENT, sentence).into_wrong_usage();
    if let Some(problem) = report_file::conflict(arguments.out.as_deref(), arguments.format) {
        return Err(usage(problem));
    }
    let files = report_file::files(
        [arguments.out, arguments.html, arguments.pdf],
        arguments.format,
    );
    let distinct = files
        .iter()
        .map(|file| &file.0)
        .collect::<BTreeSet<_>>()
        .len();
    if files.is_empty() || distinct < files.len() {
        return Err(usage(
            "name the file to write: --out FILE.pdf or --out FILE.html".into(),
        ));
    }
    let client = client(global)?;
    let report = Box::pin(Report::load(&client, &arguments.case)).await?;
    let document = report.document(&arguments.organization.unwrap_or_default());
    let mut written = Vec::new();
    for (path, format) in files {
        let bytes = format.bytes(&document);
        report_file::write(&path, &bytes)?;
        let signed = Signed::new(&client.identity(), &report.overview.case.id, &bytes);
        let signed = signed.map_err(|error| unrecorded(&path, error.into()))?;
        report_file::write(
            &proof_path(&path),
            format!("{}\n", json(&signed.proof)?).as_bytes(),
        )?;
        written.push(SignedFile::new(&path, signed));
    }
    for gap in &report.timeline.gaps {
        print_note(format_args!("gap: {}", visible_value(gap)));
    }
    for file in &written {
        Box::pin(record(&client, file)).await?;
    }
    print(global.format(), &SignedFiles { files: written })
}

pub(super) async fn verify(
    global: &GlobalOptions,
    arguments: VerifyArguments,
) -> Result<(), Failure> {
    let path = &arguments.file;
    let bytes = read(path)?;
    let id = match arguments.case {
        Some(id) => id,
        None => case_in(&proof_path(path)).map_err(|it| it.and("name the case with --case"))?,
    };
    let client = client(global)?;
    let case = Box::pin(cases::load(&client, &id)).await?;
    let own = client.identity_with_all_authorities().await?;
    let signed = incident::verify(&own, &case, &bytes)?;
    print(global.format(), &SignedFile::new(path, signed))
}

async fn record(client: &Client, file: &SignedFile) -> Result<(), Failure> {
    let path = Path::new(&file.file);
    let signed = &file.signed;
    let name = path.file_name().unwrap_or_default().to_string_lossy();
    let Err(error) = signed.record(client, &name).await else {
        return Ok(());
    };
    // The entry may be stored although the summary after it is not.
    if let Ok(case) = cases::load(client, &signed.case).await
        && case
            .entries
            .iter()
            .any(|it| it.body.signature.as_ref() == Some(&signed.proof))
    {
        return Err(Failure::from(error).of(format!("{} is written and recorded", file.file)));
    }
    Err(unrecorded(path, error.into()))
}

fn unrecorded(path: &Path, failure: Failure) -> Failure {
    failure.of(format!(
        "{} is written, but the cluster has no record of it, so `ward case verify` refuses it",
        path.display()
    ))
}

fn case_in(path: &Path) -> Result<String, Failure> {
    let proof = serde_json::from_slice::<ReportSignature>(&read(path)?).unwrap_or_default();
    incident::case_of(&proof).map(str::to_owned).ok_or_else(|| {
        let sentence = format!("{} is not the signature of a report", path.display());
        Failure::new(Reason::INVALID_ARGUMENT, sentence)
    })
}

fn read(path: &Path) -> Result<Vec<u8>, Failure> {
    let read = std::fs::read(path);
    read.map_err(|error| Failure::io(format_args!("cannot read {}", path.display()), &error))
}

fn proof_path(report: &Path) -> PathBuf {
    let mut name = report.as_os_str().to_owned();
    name.push(".sig.json");
    name.into()
}

/// Its text is what follows the table of lines.
#[derive(Serialize)]
struct TimelineView(Timeline);

impl Output for TimelineView {
    fn text(&self) -> String {
        let mut text = "\n".to_owned();
        for (label, value) in self.0.times.labelled() {
            let label = match label {
                Times::TO_RETURN => screen::choose(label, "to recover"),
                _ => label,
            };
            text += &format!("{label:<11} {value}\n");
        }
        text.extend(
            self.0
                .gaps
                .iter()
                .map(|it| format!("gap: {}\n", visible_value(it))),
        );
        text
    }
}

#[derive(Serialize)]
struct SignedFile {
    file: String,
    #[serde(flatten)]
    signed: Signed,
}

impl SignedFile {
    fn new(path: &Path, signed: Signed) -> Self {
        let file = path.display().to_string();
        Self { file, signed }
    }
}

impl Output for SignedFile {
    fn text(&self) -> String {
        let Signed {
            case,
            signed_by,
            sha256,
            ..
        } = &self.signed;
        let file = visible_value(&self.file);
        format!("{file} is signed by {signed_by} and recorded in case {case}\nSHA-256 {sha256}\n")
    }
}

#[derive(Serialize)]
struct SignedFiles {
    files: Vec<SignedFile>,
}

impl Output for SignedFiles {
    fn text(&self) -> String {
        self.files.iter().map(Output::text).collect()
    }
}
