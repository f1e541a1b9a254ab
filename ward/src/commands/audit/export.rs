//! `ward audit export`: everything that an auditor needs, in one file or stream.

use std::fs::OpenOptions;
use std::io::BufWriter;
use std::os::unix::fs::OpenOptionsExt;
use std::path::{Path, PathBuf};

use audit_reader::{Exporter, LogSource};
use clap::Args;

use crate::arguments::GlobalOptions;
use crate::audit_logs::log_source;
use crate::error::Failure;
use crate::node_names::NodeNames;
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
        to_file(&source, &arguments.out).await?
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

/// Writes beside `path` first: a file of that name is always whole.
async fn to_file(
    source: &LogSource,
    path: &Path,
) -> Result<Option<(u64, audit_reader::Error)>, Failure> {
    let partial = path.with_added_extension("partial");
    let failed = |error| Failure::io(format!("cannot write {}", path.display()), &error);
    let mut options = OpenOptions::new();
    // It names people and devices: for its owner alone, until the owner decides otherwise.
    options.write(true).create(true).truncate(true).mode(0o600);
    let file = options.open(&partial).map_err(failed)?;
    let mut exporter = Exporter::begin(BufWriter::new(file))?;
    source.read(&mut exporter).await?;
    let (out, missing) = exporter.finish();
    let file = out
        .into_inner()
        .map_err(|error| failed(error.into_error()))?;
    sys::durable::sync(&file).map_err(failed)?;
    sys::file::rename(&partial, path).map_err(failed)?;
    Ok(missing)
}
