//! `ward report`: the monthly report for the board.

use std::path::{Path, PathBuf};

use clap::Args;
use findings::Findings;
use inventory::Snapshot;
use reports::board::{Month, Report, Sources};
use serde::Serialize;

use super::devices::notices::print_notices;
use crate::arguments::GlobalOptions;
use crate::client::client;
use crate::error::{Failure, Reason};
use crate::output::{Format, Output, print, print_note};

/// Which month, and where the report is written.
#[derive(Args, Debug)]
pub(crate) struct BoardReportArguments {
    /// The month, in UTC [default: the current one so far].
    #[arg(long, value_name = "YYYY-MM")]
    month: Option<Month>,
    /// The hospital's name, for the title.
    #[arg(long, value_name = "NAME")]
    organization: Option<String>,
    /// Write it as one HTML file; replaces the file.
    #[arg(long, value_name = "FILE")]
    html: Option<PathBuf>,
    /// Write it as PDF; replaces the file.
    #[arg(long, value_name = "FILE")]
    pdf: Option<PathBuf>,
}

/// Writes the files, and prints the conclusion or the figures.
pub(super) async fn run(
    global: &GlobalOptions,
    arguments: BoardReportArguments,
) -> Result<(), Failure> {
    let client = client(global)?;
    let collector = Findings::connect(&client).await?.collector;
    let snapshot = Box::pin(Snapshot::load(&client)).await?;
    print_notices(&snapshot.notices, Format::Text);
    if !snapshot.is_observed {
        let sentence = "a report needs what the collector has observed, which was not read";
        return Err(Failure::new(Reason::UNAVAILABLE, sentence));
    }
    let sources = Sources::load(&client, &collector, &snapshot, arguments.month);
    let organization = arguments.organization.unwrap_or_default();
    let report = Report::new(&Box::pin(sources).await?, &organization);
    let document = report.document();
    if let Some(path) = &arguments.html {
        write(path, document.html().as_bytes())?;
    }
    if let Some(path) = &arguments.pdf {
        write(path, &document.pdf())?;
    }
    print(global.format(), &Figures(report))?;
    if arguments.html.is_none() && arguments.pdf.is_none() && global.format() == Format::Text {
        print_note("--pdf FILE or --html FILE writes the whole report.");
    }
    Ok(())
}

fn write(path: &Path, bytes: &[u8]) -> Result<(), Failure> {
    let written = sys::private_file::write(path, bytes);
    written.map_err(|error| Failure::io(format_args!("cannot write {}", path.display()), &error))
}

#[derive(Serialize)]
struct Figures(Report);

impl Output for Figures {
    fn text(&self) -> String {
        format!("{}\n", self.0.document().summary())
    }
}
