//! `ward audit export`: everything that an auditor needs, in one file or stream.

use std::path::{Path, PathBuf};

use audit_reader::Exporter;
use clap::Args;

use crate::arguments::GlobalOptions;
use crate::audit_logs::log_source;
use crate::error::Failure;
use crate::node_names::NodeNames;
use crate::out_file::OutFile;
use crate::output::Stdout;

#[derive(Args, Debug)]
pub(crate) struct ExportArguments {
    /// The file to write, or `-` for standard output.
    #[arg(long, value_name = "FILE")]
    pub(crate) out: PathBuf,
    /// Export the files in this node data directory instead of querying nodes. May be repeated.
    #[arg(long, value_name = "DIR")]
    pub(crate) files: Vec<PathBuf>,
}

/// Writes the export; exit code 0 means that every node's log is in it.
pub(crate) async fn run(global: &GlobalOptions, arguments: ExportArguments) -> Result<(), Failure> {
    let source = log_source(global, &arguments.files).await?;
    let missing = if arguments.out == Path::new("-") {
        let mut exporter = Exporter::begin(Stdout::lock())?;
        source.read(&mut exporter).await?;
        let (out, missing) = exporter.finish();
        out.finish()?;
        missing
    } else {
        let mut file = OutFile::create(&arguments.out)?;
        let mut exporter = Exporter::begin(&mut file.writer)?;
        source.read(&mut exporter).await?;
        let (_, missing) = exporter.finish();
        file.finish()?;
        missing
    };
    match missing {
        None => Ok(()),
        Some((node, why)) => {
            let number = NodeNames::load(&global.data_dir)?.number_of(node);
            let number = number.unwrap_or(node);
            Err(Failure::from(why).of(format!("the export omits the log of node-{number}")))
        }
    }
}
