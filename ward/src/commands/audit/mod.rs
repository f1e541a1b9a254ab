//! `ward audit …`.

pub(crate) mod export;
mod filter;
mod readers;
pub(crate) mod tail;
pub(crate) mod verify;

use clap::Subcommand;

use self::export::ExportArguments;
use self::readers::ReadersArguments;
use self::tail::TailArguments;
use self::verify::VerifyArguments;
use crate::arguments::GlobalOptions;
use crate::client::call_kms;
use crate::error::Failure;
use crate::runtime;

/// What to do with the audit logs.
#[derive(Debug, Subcommand)]
pub(crate) enum AuditVerb {
    /// Show the newest records of every node, or of --node: all, or by device, person and action.
    ///
    /// At a terminal it leaves out your own readings of the log; `--action ReadAudit`, a pipe and
    /// JSON have them.
    Tail(TailArguments),
    /// Show who read a device's archive, when, and why; also with `ward up` stopped.
    ///
    /// A line is one command; undeclared calls less than a minute apart are one line. The exit
    /// status is 1 if a node is not reached.
    Readers(ReadersArguments),
    /// Check every node's log: chain, signatures, anchors; also with `ward up` stopped.
    Verify(VerifyArguments),
    /// Write everything that an auditor needs into one file.
    Export(ExportArguments),
}

pub(crate) fn run(global: &GlobalOptions, verb: AuditVerb) -> Result<(), Failure> {
    match verb {
        AuditVerb::Tail(arguments) => call_kms(global, tail::run(global, arguments)),
        // These read the files of a stack that does not run.
        AuditVerb::Readers(arguments) => runtime::block_on(readers::run(global, &arguments)),
        AuditVerb::Verify(arguments) => runtime::block_on(verify::run(global, arguments)),
        AuditVerb::Export(arguments) => runtime::block_on(export::run(global, arguments)),
    }
}
