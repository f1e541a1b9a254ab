//! `ward archive …`.

mod arguments;
mod completeness;
mod each;
pub(crate) mod export;
pub(crate) mod gaps;
pub(crate) mod get;
pub(crate) mod hold;
pub(crate) mod known_devices;
pub(crate) mod ledger;
pub(crate) mod list;
mod lost;
mod manifest;
mod merged;
mod open;
mod order;
mod patients;
mod reason;
mod register;
mod release;
mod replay;
mod search;
mod selection;
mod show;
pub(crate) mod stats;
mod unarchived;
pub(crate) mod verify;

use clap::Subcommand;

use self::arguments::{ExportArchiveArguments, ExportFormat, VerifyArchiveArguments};
use self::get::GetArguments;
use self::hold::HoldArguments;
use self::list::ListArguments;
use self::merged::PartialArgument;
use self::patients::PatientsArguments;
use self::register::{ArchiveArgument, DeclareLostArguments};
use self::release::ReleaseArguments;
use self::replay::arguments::ReplayArguments;
use crate::arguments::GlobalOptions;
use crate::client::call_kms;
use crate::error::Failure;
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
    /// Bytes are written only after they are authenticated. An object that is no whole message gets
    /// a warning.
    Get(GetArguments),
    /// Check that everything in the archive is intact and can be decrypted.
    ///
    /// It also fails if there is nothing to verify: no object, no gap and no ledger.
    Verify(VerifyArchiveArguments),
    /// List the gaps: bytes that were forwarded and not archived.
    Gaps(PartialArgument),
    /// Show the archive's size per device, what was deleted, and what is held.
    Stats,
    /// Copy objects into a folder: still encrypted, or decrypted with --format readable.
    ///
    /// A readable export that fails is removed. In its index.csv, a cell that a spreadsheet would
    /// compute begins with an apostrophe. What an export lacks is in missing.csv and in
    /// manifest.json, which your identity signs.
    Export(ExportArchiveArguments),
    /// Count the patients in the HL7, DICOM and ASTM messages of devices.
    ///
    /// It prints only numbers; identifiers go to --out. The identifiers of one PID-3 are one
    /// patient. A number without an authority counts as the same number with one, unless several
    /// authorities have it. If something was not read or went past Ward, or a patient has no
    /// identifier of their own, it says "at least" and the exit status is 1. It also says "at most"
    /// if all was read.
    Patients(PatientsArguments),
    /// Send a device's archived HL7 messages or DICOM images to a receiver again.
    ///
    /// It prints a line for each answer, with its code but never its text. The outcome is accepted,
    /// refused, sent, unconfirmed or left out. AE, AR, CE, CR and a DICOM failure stop the replay.
    Replay(Box<ReplayArguments>),
    /// Retain all data of a device, however old, until the hold is released.
    ///
    /// It applies at every core gateway, and to the device's key. Several cases can hold a device.
    /// Without an identity or the KMS, whoever may write to the archive's folder can hold there.
    /// The exit status is 1 if a core gateway cannot follow it.
    Hold(HoldArguments),
    /// Release a hold, so that the device's data can expire again.
    ///
    /// If several cases hold the device, --reason must be the reason of the one that ends.
    Release(ReleaseArguments),
    /// Show the archives that the cluster knows, their retention, and the holds in force.
    Register,
    /// Give up a former archive, so that no key version is retained for it.
    DeclareLost(DeclareLostArguments),
    /// Put a shorter keep_days into force now, and not after seven days.
    ApplyRetention(ArchiveArgument),
}

impl ArchiveVerb {
    /// What one argument alone does not show to be wrong.
    pub(super) fn conflict(&self) -> Option<String> {
        let Self::Export(export) = self else {
            return None;
        };
        if export.search.is_given() && export.data_keys.is_some() {
            let sentence = "--data-keys does not go with --patient, since the keys also open other \
                            patients' messages: use --format readable instead of --data-keys";
            return Some(sentence.to_owned());
        }
        (export.format == ExportFormat::Readable && export.data_keys.is_some())
            .then(|| "--data-keys goes with --format encrypted alone".to_owned())
    }
}

pub(crate) fn run(global: &GlobalOptions, verb: ArchiveVerb) -> Result<(), Failure> {
    match verb {
        ArchiveVerb::List(arguments) => list::run(global, &arguments),
        ArchiveVerb::Gaps(partial) => gaps::run(global, &partial),
        ArchiveVerb::Get(arguments) => call_kms(global, get::run(global, &arguments)),
        ArchiveVerb::Show(arguments) => call_kms(global, show::run(global, &arguments)),
        ArchiveVerb::Patients(arguments) => call_kms(global, patients::run(global, &arguments)),
        ArchiveVerb::Replay(arguments) => call_kms(global, replay::run(global, &arguments)),
        ArchiveVerb::Verify(arguments) => verify_each(global, &arguments),
        ArchiveVerb::Stats => each::run(global, stats::run),
        ArchiveVerb::Export(arguments) => export::run(global, &arguments),
        ArchiveVerb::Hold(arguments) => runtime::block_on(hold::run(global, arguments)),
        ArchiveVerb::Release(arguments) => runtime::block_on(release::run(global, arguments)),
        ArchiveVerb::Register => call_kms(global, register::show(global)),
        ArchiveVerb::DeclareLost(lost) => call_kms(global, register::declare_lost(global, lost)),
        ArchiveVerb::ApplyRetention(archive) => {
            call_kms(global, register::apply_retention(global, archive))
        }
    }
}

fn verify_each(global: &GlobalOptions, arguments: &VerifyArchiveArguments) -> Result<(), Failure> {
    if arguments.no_kms {
        return each::run(global, verify::without_kms);
    }
    if arguments.gateway.is_some() {
        each::refuse_several(global, "--gateway")?;
    }
    each::run(global, |one| call_kms(one, verify::run(one, arguments)))
}
