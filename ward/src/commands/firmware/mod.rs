//! `ward firmware …`: the keys of vendors, approved images, and the check before an installation.

mod add;
mod check;
mod copy;
mod feeds;
mod list;

use clap::Subcommand;
use firmware::Approved;

use crate::arguments::GlobalOptions;
use crate::client::client;
use crate::error::Failure;
use crate::output::print_note;

/// What to do with firmware.
#[derive(Debug, Subcommand)]
pub(crate) enum FirmwareVerb {
    /// List the approved images, and the keys of vendors.
    List,
    /// Show one image or key, or the firmware of one device.
    Show(list::ShowArguments),
    /// Approve an image, or a version that is installed already.
    ///
    /// It takes a second operator, except under `ward up`: repeat the command after the approval.
    /// The file itself is not stored.
    #[command(disable_version_flag = true)]
    Add(Box<add::AddArguments>),
    /// Withdraw an image, or a vendor's key with all images that it has signed.
    ///
    /// It takes one operator. Copies that `ward firmware check --copy-to` made are not deleted.
    #[command(alias = "withdraw")]
    Remove(list::RemoveArguments),
    /// Trust a vendor's key to sign the images of that vendor's models.
    ///
    /// It takes a second operator, except under `ward up`: repeat the command after the approval.
    Trust(add::TrustArguments),
    /// Check a file before it is installed; exits with 1 unless it is approved and in no feed.
    Check(check::CheckArguments),
}

pub(super) async fn run(global: &GlobalOptions, verb: FirmwareVerb) -> Result<(), Failure> {
    let client = &client(global)?;
    let format = global.format();
    let approved = &Approved::load(client).await?;
    if approved.unreadable > 0 {
        let count = approved.unreadable;
        print_note(format_args!(
            "warning: this version cannot read {count} of the keys and images, and ignores them"
        ));
    }
    if matches!(verb, FirmwareVerb::List | FirmwareVerb::Show(_)) {
        let digests: Vec<_> = approved.images().into_iter().map(|it| it.id).collect();
        feeds::warn_of_listed(client, &digests).await;
    }
    match verb {
        FirmwareVerb::List => list::list(format, approved),
        FirmwareVerb::Show(which) => Box::pin(list::show(client, format, approved, which)).await,
        FirmwareVerb::Add(image) => Box::pin(add::add(client, format, approved, *image)).await,
        FirmwareVerb::Remove(which) => {
            Box::pin(list::remove(client, format, approved, which)).await
        }
        FirmwareVerb::Trust(key) => Box::pin(add::trust(client, format, approved, key)).await,
        FirmwareVerb::Check(file) => Box::pin(check::check(client, format, approved, file)).await,
    }
}
