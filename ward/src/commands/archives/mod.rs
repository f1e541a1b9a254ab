//! `ward archive …`.

pub(crate) mod export;
pub(crate) mod gaps;
pub(crate) mod get;
pub(crate) mod hold;
pub(crate) mod known_devices;
pub(crate) mod ledger;
pub(crate) mod list;
mod lost;
mod open;
mod readable;
mod reason;
mod replay;
mod selection;
mod show;
pub(crate) mod stats;
pub(crate) mod verify;

use std::path::PathBuf;

use clap::{ArgGroup, Args, Subcommand};
use envelope::id::{ArchiveId, ObjectId};

use self::list::ListArguments;
use self::reason::ReasonArgument;
use self::replay::ReplayArguments;
use self::selection::SelectionArguments;
use crate::arguments::GlobalOptions;
use crate::client::call_kms;
use crate::error::Failure;
use crate::route::DeviceName;
use crate::runtime;

/// What to do with the archive.
#[derive(Debug, Subcommand)]
pub(crate) enum ArchiveVerb {
    /// List what was sent, by device, period and kind; also with `ward up` stopped.
    List(ListArguments),
    /// Show one object as text: HL7 a segment a line, DICOM a tag a line.
    ///
    /// Control characters are escaped, and unknown protocols are shown as a hex dump. Without the
    /// connection's CONNACK, MQTT properties and payload are printed together.
    Show(GetArguments),
    /// Write one object's bytes to standard output.
    ///
    /// Each part is written only after it is authenticated.
    Get(GetArguments),
    /// Check that everything in the archive is intact and can be decrypted.
    ///
    /// It also fails if there is nothing to verify.
    Verify(VerifyArchiveArguments),
    /// List the gaps: bytes that were forwarded and not archived.
    Gaps,
    /// Show the archive's size per device, what was deleted, and what is held.
    Stats,
    /// Copy objects into a folder: still encrypted, or decrypted with --format readable.
    ///
    /// A readable export that fails is removed. In its index.csv, a cell that a spreadsheet would
    /// compute begins with an apostrophe.
    Export(ExportArchiveArguments),
    /// Send a device's archived HL7 messages or DICOM images to a receiver again.
    ///
    /// It prints a line for each answer, with its code but never its text. The outcome is accepted,
    /// refused, sent, unconfirmed or left out. AE, AR, CE, CR and a DICOM failure stop the replay.
    Replay(Box<ReplayArguments>),
    /// Retain all data of a device, however old, until the hold is released.
    ///
    /// All holds and releases stay in the file `holds` in the archive's folder. Whoever may write
    /// there may hold.
    Hold(HoldArguments),
    /// Release a hold, so that the device's data can expire again.
    Release(HoldArguments),
}

/// Which object.
#[derive(Args, Debug)]
pub(crate) struct GetArguments {
    /// Its id, as `ward archive list` shows it.
    #[arg(value_name = "OBJECT_ID")]
    pub(crate) object: ObjectId,
    #[command(flatten)]
    reason: ReasonArgument,
}

/// How strictly to check.
#[derive(Args, Debug)]
pub(crate) struct VerifyArchiveArguments {
    /// Require that every closed segment is, byte for byte, what this KMS key signed.
    #[arg(long, value_name = "KEY")]
    pub(crate) signed_by: Option<String>,
    /// Require that this is the archive of this core gateway, and the only one that it has had.
    #[arg(long, value_name = "ID")]
    pub(crate) gateway: Option<String>,
    /// Another archive that the gateway is known to have had. May be repeated.
    #[arg(long, value_name = "ARCHIVE_ID", requires = "gateway")]
    pub(crate) former: Vec<ArchiveId>,
    /// Use no KMS: compare files with their checksums and with the ledger, and decrypt nothing.
    #[arg(long, conflicts_with_all = ["signed_by", "gateway"])]
    pub(crate) no_kms: bool,
    /// Only prove that no closed segment is missing or changed; the default for an auditor.
    ///
    /// The open segment is only compared with its checksums.
    #[arg(long, requires = "gateway")]
    pub(crate) no_decrypt: bool,
    #[command(flatten)]
    reason: ReasonArgument,
}

/// What to copy, and where to.
#[derive(Args, Debug)]
#[command(group(ArgGroup::new("folder").args(["out", "readable"]).required(true)))]
pub(crate) struct ExportArchiveArguments {
    /// The folder to create.
    #[arg(long, value_name = "DIR")]
    pub(crate) out: Option<PathBuf>,
    /// What the folder holds.
    #[arg(long, value_enum, default_value = "encrypted")]
    pub(crate) format: ExportFormat,
    /// The released spelling of `--out DIR --format readable`.
    #[arg(long, value_name = "DIR", hide = true, conflicts_with = "format")]
    pub(crate) readable: Option<PathBuf>,
    #[command(flatten)]
    selection: SelectionArguments,
    /// Have the KMS unwrap the data keys and write them to this file: anyone who has it can read
    /// the export, without Ward.
    #[arg(long, value_name = "FILE", conflicts_with = "readable")]
    pub(crate) data_keys: Option<PathBuf>,
    #[command(flatten)]
    reason: ReasonArgument,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, clap::ValueEnum)]
pub(crate) enum ExportFormat {
    /// An archive itself, for --archive-dir. Of a copy that is selected by more than the device,
    /// `verify` checks each object, but not that the objects of a connection join.
    Encrypted,
    /// Decrypted files named by time, with an index as CSV; data/ has the original bytes. Only you
    /// can read the folder, which is DIR.partial until it is complete. Damaged objects make the
    /// exit status 1.
    Readable,
}

impl ArchiveVerb {
    /// What one argument alone does not show to be wrong.
    pub(super) fn conflict(&self) -> Option<String> {
        let Self::Export(export) = self else {
            return None;
        };
        (export.format == ExportFormat::Readable && export.data_keys.is_some())
            .then(|| "--data-keys goes with --format encrypted alone".to_owned())
    }
}

/// Whose objects, and why.
#[derive(Args, Debug)]
pub(crate) struct HoldArguments {
    /// The device.
    #[arg(value_name = "DEVICE")]
    pub(crate) device: DeviceName,
    /// The reason, for the record.
    #[arg(long, value_name = "TEXT")]
    pub(crate) reason: String,
    /// Who orders it, for the record [default: the id of the current user].
    #[arg(long, value_name = "NAME", env = "SUDO_USER")]
    pub(crate) by: Option<String>,
}

pub(crate) fn run(global: &GlobalOptions, verb: ArchiveVerb) -> Result<(), Failure> {
    match verb {
        ArchiveVerb::List(arguments) => list::run(global, &arguments),
        ArchiveVerb::Gaps => gaps::run(global),
        ArchiveVerb::Get(arguments) => call_kms(global, get::run(global, &arguments)),
        ArchiveVerb::Show(arguments) => call_kms(global, show::run(global, &arguments)),
        ArchiveVerb::Replay(arguments) => call_kms(global, replay::run(global, &arguments)),
        ArchiveVerb::Verify(arguments) if arguments.no_kms => verify::without_kms(global),
        ArchiveVerb::Verify(arguments) => call_kms(global, verify::run(global, &arguments)),
        ArchiveVerb::Stats => stats::run(global),
        ArchiveVerb::Export(arguments) => match (&arguments.readable, &arguments.out) {
            (Some(dir), _) => call_kms(global, readable::run(global, &arguments, dir)),
            (None, Some(dir)) if arguments.format == ExportFormat::Readable => {
                call_kms(global, readable::run(global, &arguments, dir))
            }
            // Needs a KMS only for data keys that are asked for.
            (None, Some(dir)) => runtime::block_on(export::run(global, &arguments, dir)),
            (None, None) => unreachable!("clap demands one of the group"),
        },
        ArchiveVerb::Hold(arguments) => hold::run(global, arguments, true),
        ArchiveVerb::Release(arguments) => hold::run(global, arguments, false),
    }
}
