//! `ward advisory …`: feeds of advisories, and the advisories that they contain.

mod add;
mod address;
mod check;
mod feeds;
mod indicators;
mod list;
mod summary;
mod upload;

use clap::Subcommand;

use self::add::AddArguments;
use self::check::CheckArguments;
use self::feeds::RemoveArguments;
use self::indicators::IndicatorsArguments;
use self::list::ListArguments;
use crate::arguments::GlobalOptions;
use crate::client::{call_kms, connect};
use crate::error::Failure;

/// What to do.
#[derive(Debug, Subcommand)]
pub(crate) enum AdvisoryVerb {
    /// Add a folder, a file or an address with advisories, KEV, EPSS or indicators.
    ///
    /// Advisories are CSAF, OSV or CVE records; indicators are STIX 2.0, STIX 2.1 or MISP events.
    /// Of the CVE records in a folder, those are taken that name a maker of your devices.
    ///
    /// The collector stores the files and matches them with all devices. It requests an address
    /// again at intervals, and follows a folder that is on its own host. Unreadable files are left
    /// out, and the exit status is then 1.
    Add(AddArguments),
    /// Check a product against advisories in files, as before a purchase; needs no cluster.
    ///
    /// Each answer is affected, not_affected or ask, with the entry that decided. Without --model
    /// it lists every product entry with how it is read. The exit status is 0 whatever the answers.
    ///
    /// If no advisory could be read, it is 1.
    #[command(disable_version_flag = true)]
    Check(CheckArguments),
    /// List advisories, first those that concern devices.
    List(ListArguments),
    /// Show one advisory, or those of one vulnerability, with the devices that are concerned.
    Show {
        /// Such as ICSMA-20-049-01 or CVE-2019-0708.
        #[arg(value_parser = clap::builder::NonEmptyStringValueParser::new())]
        id: String,
    },
    /// List the addresses and file hashes that STIX and MISP feeds report as malicious.
    ///
    /// A match opens a finding, and blocks nothing.
    Indicators(IndicatorsArguments),
    /// List the feeds: when each was read, when it is read next, and what fails.
    ///
    /// A feed is ok if it was read whole and recently, failing if the last attempt failed or a file
    /// is refused, and otherwise unknown.
    Feeds,
    /// Remove a feed with its advisories and indicators; their findings are resolved.
    Remove(RemoveArguments),
}

pub(crate) fn run(global: &GlobalOptions, verb: AdvisoryVerb) -> Result<(), Failure> {
    let format = global.format();
    match verb {
        AdvisoryVerb::Add(arguments) => call_kms(global, async {
            add::run(format, &connect(global).await?, &arguments).await
        }),
        AdvisoryVerb::Check(arguments) => check::run(format, arguments),
        AdvisoryVerb::List(arguments) => call_kms(global, async {
            list::run(format, &connect(global).await?, &arguments).await
        }),
        AdvisoryVerb::Show { id } => call_kms(global, async {
            list::show(format, &connect(global).await?, &id).await
        }),
        AdvisoryVerb::Indicators(arguments) => call_kms(global, async {
            indicators::list(format, &connect(global).await?, arguments).await
        }),
        AdvisoryVerb::Feeds => call_kms(global, async {
            feeds::list(format, &connect(global).await?).await
        }),
        AdvisoryVerb::Remove(arguments) => call_kms(global, async {
            feeds::remove(format, &connect(global).await?, arguments).await
        }),
    }
}
