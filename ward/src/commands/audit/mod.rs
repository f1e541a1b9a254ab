//! `ward audit …`.

pub(crate) mod export;
mod filter;
mod readers;
pub(crate) mod tail;
pub(crate) mod verify;

use std::path::PathBuf;

use clap::{Args, Subcommand};

use self::readers::ReadersArguments;
use self::tail::TailArguments;
use super::keys::sha256::Sha256;
use crate::arguments::GlobalOptions;
use crate::client::call_kms;
use crate::error::Failure;
use crate::runtime;

/// What to do with the audit logs.
#[derive(Debug, Subcommand)]
pub(crate) enum AuditVerb {
    /// Show the newest records of every node, or of --node: all, or by device, person and action.
    ///
    /// Text leaves out your own readings of the log; `--action ReadAudit` and JSON have them.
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

/// Which logs.
#[derive(Args, Debug)]
pub(crate) struct VerifyArguments {
    /// Check the files in this node data directory, or in `audit/node-N` of a backup target,
    /// instead of querying nodes. May be repeated.
    #[arg(long, value_name = "DIR", conflicts_with = "export")]
    pub(crate) files: Vec<PathBuf>,
    /// Check an export; with --node N one that holds the log of that node alone.
    #[arg(long, value_name = "FILE")]
    pub(crate) export: Option<PathBuf>,
    /// Also require the anchors in this copy of a node's anchors.json. May be repeated. A forged
    /// export has forged anchors; anchors copied earlier, or from elsewhere, are independent of it.
    #[arg(long, value_name = "FILE")]
    pub(crate) anchors: Vec<PathBuf>,
    /// Trust only this authority: SHA-256 of its public key, hex [default: that of the
    /// identity in the data directory, or what the evidence itself names].
    #[arg(long, value_name = "HEX")]
    pub(crate) ca_sha256: Option<Sha256>,
}

#[derive(Args, Debug)]
pub(crate) struct ExportArguments {
    /// The file to write, or `-` for standard output.
    #[arg(long, value_name = "FILE")]
    pub(crate) out: PathBuf,
    /// Export the files in this node data directory instead of querying nodes. May be repeated.
    #[arg(long, value_name = "DIR")]
    pub(crate) files: Vec<PathBuf>,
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
