//! `ward seal …` and `ward unseal`: the arguments, and which file does what.

mod change;
mod manual;
mod old_backups;
mod rotation;
mod status;
pub(super) mod unseal;

use clap::{Args, Subcommand};
use kms_client::model::NewSeal;

use self::change::{ProveArguments, RemoveArguments, RotationOptions};
use crate::arguments::GlobalOptions;
use crate::client::client;
use crate::error::Failure;

/// Seals by hand without a verb.
#[derive(Args, Debug)]
pub(crate) struct SealArguments {
    #[command(subcommand)]
    verb: Option<SealVerb>,
    /// Seal without asking for confirmation.
    // With the id `yes`, it would also be set by that option of a subcommand.
    #[arg(id = "seal_unasked", long = "yes")]
    yes: bool,
}

/// What to do with seals.
#[derive(Debug, Subcommand)]
enum SealVerb {
    /// Show the seals, which nodes open each, and the progress of a rotation.
    Status,
    /// Add a seal: one more secret that opens the cluster, and the backups made from now on.
    #[command(subcommand)]
    Add(SealKindArguments),
    /// Prove that a seal still opens the cluster, or complete a pending one.
    Prove(ProveArguments),
    /// Remove a seal, and rotate the root key and the term key.
    Remove(RemoveArguments),
    /// Rotate the root key or the term key, or replace the seals of one kind.
    Rotate(RotateArguments),
}

/// Which new seal.
#[derive(Debug, Subcommand)]
enum SealKindArguments {
    /// New shares, any K of which open the cluster; each is shown once and typed back.
    ///
    /// If standard input is no terminal, each share is a line of standard output, and is read back
    /// from standard input before the next is printed.
    Shares {
        /// How many shares there are: at most 16.
        #[arg(long, value_name = "N", value_parser = share_count())]
        count: u32,
        /// How many of them are needed: at least 2.
        #[arg(long, value_name = "K", value_parser = share_count())]
        threshold: u32,
    },
    /// The nodes' seal file, or the file with `.new` appended to its path if that exists.
    ///
    /// To replace the secret, first put the same 32 random bytes at PATH.new on every node, mode
    /// 600. Afterwards move PATH.new to PATH on every node.
    File,
    /// An AES key in the token that the nodes' [seal.pkcs11] names.
    Pkcs11 {
        /// The key's label; the key is generated in the token if it is missing.
        #[arg(long, value_name = "LABEL")]
        key_label: String,
    },
}

/// What to rotate.
#[derive(Args, Debug)]
struct RotateArguments {
    #[command(subcommand)]
    subject: RotationSubject,
    #[command(flatten)]
    options: RotationOptions,
}

/// A key of the key ring, or the seals of one kind.
#[derive(Debug, Subcommand)]
enum RotationSubject {
    /// A new root key and a new term key, under the same seals.
    Root,
    /// A new term key; all records are rewrapped, and former term keys are erased.
    Term,
    #[command(flatten)]
    Seal(SealKindArguments),
}

impl SealArguments {
    /// What one argument alone does not show.
    pub(crate) fn conflict(&self) -> Option<String> {
        if self.yes && self.verb.is_some() {
            return Some("write --yes at the end of the command".to_owned());
        }

        let (SealVerb::Add(kind)
        | SealVerb::Rotate(RotateArguments {
            subject: RotationSubject::Seal(kind),
            ..
        })) = self.verb.as_ref()?
        else {
            return None;
        };
        matches!(kind, SealKindArguments::Shares { count, threshold } if threshold > count)
            .then(|| "--threshold cannot be more than --count".to_owned())
    }
}

impl From<SealKindArguments> for NewSeal {
    fn from(arguments: SealKindArguments) -> Self {
        match arguments {
            SealKindArguments::Shares { count, threshold } => Self::Shares { threshold, count },
            SealKindArguments::File => Self::File,
            SealKindArguments::Pkcs11 { key_label } => Self::Pkcs11 { key_label },
        }
    }
}

pub(super) async fn run(global: &GlobalOptions, arguments: SealArguments) -> Result<(), Failure> {
    let client = &client(global)?;
    match arguments.verb {
        None => manual::seal(global, client, arguments.yes).await,
        Some(SealVerb::Status) => status::run(global, client).await,
        Some(SealVerb::Add(kind)) => change::add(global, client, kind.into()).await,
        Some(SealVerb::Prove(arguments)) => change::prove(global, client, arguments).await,
        Some(SealVerb::Remove(arguments)) => change::remove(global, client, arguments).await,
        Some(SealVerb::Rotate(RotateArguments { subject, options })) => match subject {
            RotationSubject::Root => {
                change::rotate(global, client, "root", client.rotate_root(), options).await
            }
            RotationSubject::Term => {
                change::rotate(global, client, "term", client.rotate_term(), options).await
            }
            RotationSubject::Seal(kind) => {
                change::replace(global, client, kind.into(), options).await
            }
        },
    }
}

fn share_count() -> clap::builder::RangedI64ValueParser<u32> {
    clap::value_parser!(u32).range(2..=16)
}
