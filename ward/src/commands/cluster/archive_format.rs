//! `ward cluster archive-format`.

use clap::{Args, value_parser};
use serde::Serialize;

use crate::arguments::GlobalOptions;
use crate::client::client;
use crate::dialog::Dialog;
use crate::error::{Failure, Reason};
use crate::output::{Output, print, print_note};

/// Whether to switch.
#[derive(Args, Debug)]
pub(crate) struct ArchiveFormatArguments {
    /// The format to switch to, which must be 2 [default: only show the format].
    #[arg(value_name = "FORMAT", value_parser = value_parser!(u32).range(1..=2))]
    new_format: Option<u32>,
    /// Do not ask for confirmation.
    #[arg(long)]
    yes: bool,
}

pub(crate) async fn run(
    global: &GlobalOptions,
    arguments: ArchiveFormatArguments,
) -> Result<(), Failure> {
    let client = client(global)?;
    let mut view = FormatView {
        archive_format: client.archive_format().await?,
        changed: false,
    };

    if let Some(format) = arguments.new_format {
        view.changed = format > view.archive_format;
        if view.changed {
            confirm(arguments.yes)?;
        }
        client.set_archive_format(format).await?;
        view.archive_format = format;
    }
    print(global.format(), &view)
}

/// Scripts get the warning too, but are not asked.
fn confirm(yes: bool) -> Result<(), Failure> {
    let warning = "warning: after the switch, a `ward`, an agent or an application's kms-client \
                   from before 0.4.0 can no longer read the archives. It cannot be undone.";
    print_note(warning);

    let Some(dialog) = Dialog::open().filter(|_| !yes) else {
        return Ok(());
    };
    dialog.repeat(warning);
    if dialog.prompt("If all readers are upgraded, type yes: ")? != "yes" {
        let sentence = "the archive format was not changed";
        return Err(Failure::new(Reason::INVALID_ARGUMENT, sentence));
    }
    Ok(())
}

#[derive(Serialize)]
struct FormatView {
    archive_format: u32,
    changed: bool,
}

impl Output for FormatView {
    fn text(&self) -> String {
        let remark = if self.changed {
            "upgraded core gateways follow within seconds of reaching the cluster"
        } else if self.archive_format == 1 {
            "once all readers are upgraded, `ward cluster archive-format 2` saves space"
        } else {
            "its readers need version 0.4.0 or later"
        };
        format!("the archive format is {}; {remark}\n", self.archive_format)
    }
}
