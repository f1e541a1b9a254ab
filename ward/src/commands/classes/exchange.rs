//! `ward class export` and `ward class import`.

use std::fs::File;
use std::io::Read;
use std::path::PathBuf;

use cases::share::{FILE_BYTES_MAX, Knowledge, Proposal, Site, proposals};
use clap::Args;
use common::text::first_of;
use kms_client::Client;
use serde::Serialize;
use sys::terminal::visible_value;

use crate::allowed_texts::AllowArguments;
use crate::error::{Failure, Reason};
use crate::notices::{print_plain, print_warnings};
use crate::out_file::OutArguments;
use crate::output::{Format, Output, print, print_note};
use crate::text::Table;

/// Where to, and with which texts.
#[derive(Args, Debug)]
pub(crate) struct ExportArguments {
    #[command(flatten)]
    out: OutArguments,
    #[command(flatten)]
    allowed: AllowArguments,
}

/// Which file, and which of its proposals.
#[derive(Args, Debug)]
pub(crate) struct ImportArguments {
    /// What `ward class export` wrote in another hospital.
    file: PathBuf,
    /// Accept the proposals with these numbers.
    #[arg(long, value_name = "N", num_args = 1.., value_delimiter = ',')]
    accept: Vec<usize>,
    /// Accept all that cannot lower the protection of a device.
    #[arg(long)]
    accept_all: bool,
}

#[derive(Serialize)]
struct Imported<'a> {
    proposals: Vec<Proposal<'a>>,
    accepted: Vec<usize>,
    /// How many entries of the file concern no device or question of this hospital.
    unrelated: usize,
}

pub(super) async fn export(client: &Client, arguments: ExportArguments) -> Result<(), Failure> {
    let site = Box::pin(Site::load(client)).await?;
    let mut guard = arguments.allowed.guard(&site);
    let file = Knowledge::of(&site, &mut guard);
    guard.notes.iter().for_each(print_plain);
    arguments
        .out
        .write(&format!("{:#}\n", serde_json::json!(file)))?;
    let classes = file.classes.len();
    let answers = file.answers.len();
    print_note(format_args!("classes: {classes}, answers: {answers}"));
    Ok(())
}

pub(super) async fn import(
    client: &Client,
    format: Format,
    arguments: ImportArguments,
) -> Result<(), Failure> {
    let path = &arguments.file;
    let mut bytes = Vec::new();
    let limit = FILE_BYTES_MAX as u64 + 1;
    let read = File::open(path).and_then(|file| file.take(limit).read_to_end(&mut bytes));
    read.map_err(|error| Failure::io(format!("cannot read {}", path.display()), &error))?;
    let file = Knowledge::parse(&bytes).map_err(|error| {
        Failure::new(Reason::INVALID_ARGUMENT, visible_value(error.message())).of(path.display())
    })?;
    let site = Box::pin(Site::load(client)).await?;
    let proposals = proposals(&site, &file);
    let open: Vec<_> = proposals.iter().filter(|it| it.own.is_empty()).collect();
    let is_unknown = |number: &&usize| open.iter().all(|it| it.number != **number);
    if let Some(number) = arguments.accept.iter().find(is_unknown) {
        let sentence = format!(
            "{number} is no proposal, or this hospital has decided it; nothing was changed, and \
             without --accept they are listed"
        );
        return Err(Failure::new(Reason::INVALID_ARGUMENT, sentence));
    }
    let mut accepted = Vec::new();
    let mut result = Ok(());
    for proposal in open {
        let number = proposal.number;
        let is_included = arguments.accept_all && proposal.caution.is_empty();
        if !is_included && !arguments.accept.contains(&number) {
            continue;
        }
        // Each is tried, so that a second operator can approve all at once.
        match Box::pin(proposal.accept(client, &site, &bytes)).await {
            Ok(warnings) => {
                print_warnings(warnings);
                accepted.push(number);
            }
            Err(error) => result = Err(Failure::from(error).of(format!("proposal {number}"))),
        }
    }
    let imported = Imported {
        unrelated: file.classes.len() + file.answers.len() - proposals.len(),
        proposals,
        accepted,
    };
    print(format, &imported).and(result)
}

impl Output for Imported<'_> {
    fn text(&self) -> String {
        let mut table = Table::new(&["N", "PROPOSAL", "DEVICES", "STATE"]);
        for proposal in &self.proposals {
            let state = if self.accepted.contains(&proposal.number) {
                "accepted".to_owned()
            } else if !proposal.own.is_empty() {
                format!("yours stays: {}", proposal.own)
            } else if proposal.caution.is_empty() {
                "open".to_owned()
            } else {
                format!("only by number: {}", proposal.caution)
            };
            let number = proposal.number.to_string();
            let devices = first_of(&proposal.devices, 3);
            table.row([number, proposal.proposed.clone(), devices, state]);
        }
        let table = table.text();
        let accepted = self.accepted.len();
        let unrelated = self.unrelated;
        format!(
            "{table}Accepted: {accepted}. Not about your devices: {unrelated}. --accept N or \
             --accept-all stores proposals.\n"
        )
    }
}
