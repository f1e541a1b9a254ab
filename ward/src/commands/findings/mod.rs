//! `ward finding …`: what is wrong, and what was decided about it.

mod assign;
mod decide;
mod decisions;
mod each;
mod filter;
mod history;
mod list;
mod show;
mod simulate;
mod standing;
mod values;

use clap::Subcommand;
use findings::Findings;

use self::assign::AssignArguments;
use self::decide::{AcceptArguments, AnswerArguments, ReopenArguments};
use self::decisions::DecisionsArguments;
use self::history::HistoryArguments;
use self::list::{ExportArguments, ListArguments};
use self::simulate::SimulateArguments;
use self::standing::StandingVerb;
use self::values::FindingNumber;
use crate::arguments::GlobalOptions;
use crate::client::client;
use crate::error::Failure;
use crate::notices::print_plain;
use crate::sightings::import::{self, ImportArguments};

/// What to do with findings.
#[derive(Debug, Subcommand)]
pub(crate) enum FindingVerb {
    /// List what is wrong, the worst first.
    List(ListArguments),
    /// Show a finding: its evidence, what to do, its devices and their decisions.
    Show(FindingNumber),
    /// Give findings to somebody, with a day by which they are due.
    Assign(AssignArguments),
    /// Write a CSV file with one row for each finding and device.
    Export(ExportArguments),
    /// Accept a finding until a date, for the software version that each device has now.
    Accept(AcceptArguments),
    /// Say whether an advisory affects the devices of a finding.
    ///
    /// A question lists the models that its advisory may mean. The answer is for those that have
    /// none yet, or for those of --model, and for later devices of the same model and version.
    Answer(AnswerArguments),
    /// List and withdraw standing answers, which say that a product is not the hospital's.
    #[command(subcommand)]
    Standing(StandingVerb),
    /// Withdraw an acceptance or an answer.
    Reopen(ReopenArguments),
    /// List how findings have changed, the newest first.
    History(HistoryArguments),
    /// List every decision that the cluster has, the newest first; needs no collector.
    Decisions(DecisionsArguments),
    /// Add the findings of a scanner, nmap, Zeek or Suricata; the same as `ward discovery import`.
    Import(ImportArguments),
    /// List the alarms of unusual volume that a table of traffic would raise; needs no cluster.
    Simulate(SimulateArguments),
}

pub(super) async fn run(global: &GlobalOptions, verb: FindingVerb) -> Result<(), Failure> {
    // Before the client, which needs an identity.
    if let FindingVerb::Simulate(arguments) = &verb {
        return simulate::run(global.format(), arguments);
    }
    let client = &client(global)?;
    let format = global.format();
    let collector = || Findings::connect(client);
    match verb {
        FindingVerb::List(arguments) => {
            let warnings = list::run(client, &collector().await?, format, &arguments).await?;
            warnings.iter().for_each(print_plain);
            Ok(())
        }
        FindingVerb::Show(which) => show::run(&collector().await?, format, which.number).await,
        FindingVerb::Assign(arguments) => assign::run(client, format, arguments).await,
        FindingVerb::Export(arguments) => list::export(client, &arguments).await,
        FindingVerb::Accept(arguments) => decide::run(client, format, arguments.entered()?).await,
        FindingVerb::Answer(arguments) => decide::run(client, format, arguments.entered()).await,
        FindingVerb::Standing(verb) => standing::run(client, format, verb).await,
        FindingVerb::Reopen(arguments) => decide::run(client, format, arguments.entered()).await,
        FindingVerb::History(arguments) => {
            history::run(&collector().await?, format, arguments).await
        }
        FindingVerb::Decisions(arguments) => decisions::run(client, format, &arguments).await,
        FindingVerb::Import(arguments) => import::send_files(global, &arguments).await,
        FindingVerb::Simulate(arguments) => simulate::run(format, &arguments),
    }
}
