//! The options that every verb takes, before or after its name.

use std::ffi::OsString;
use std::path::PathBuf;

use clap::Args;
use clap::builder::TypedValueParser;

use crate::output::Format;
use crate::screen;

/// Where the cluster is, which node to call, how to print.
#[derive(Args, Clone, Debug)]
#[command(next_help_heading = "Options of every command")]
pub(crate) struct GlobalOptions {
    /// The data directory of `ward up`, or the folder of a node, a gateway or another identity.
    #[arg(
        long,
        global = true,
        env = "WARD_HOME",
        value_name = "DIR",
        default_value = DATA_DIR,
        value_parser = clap::builder::OsStringValueParser::new().map(PathBuf::from)
    )]
    pub(crate) data_dir: PathBuf,
    /// Whether that was typed, and is not a default or from the environment.
    #[arg(skip)]
    pub(crate) data_dir_typed: bool,
    /// The archive's folder, where it is not in the data directory; or its location in a store,
    /// `s3://BUCKET/PREFIX`, with the usual AWS variables. May be repeated.
    #[arg(long, global = true, value_name = "DIR")]
    pub(crate) archive_dir: Vec<PathBuf>,
    /// Whether the command runs for several archives in turn, and `archive_dir` is one of them.
    #[arg(skip)]
    pub(crate) is_one_of_several: bool,
    /// A file with the passphrase of your key, or the PIN of its token [default: ask].
    #[arg(long, global = true, env = "WARD_PASSPHRASE_FILE", value_name = "FILE")]
    pub(crate) passphrase_file: Option<PathBuf>,
    /// Call this node only (the N of node-N); it serves or forwards.
    #[arg(long, global = true, value_name = "N", value_parser = clap::value_parser!(u64).range(1..))]
    pub(crate) node: Option<u64>,
    /// The output format [default: text; `archive list` and `archive gaps` into a pipe: json].
    #[arg(long, global = true, value_name = "FORMAT", value_enum)]
    pub(crate) output: Option<Format>,
}

pub(crate) const DATA_DIR: &str = "./ward-data";

impl GlobalOptions {
    #[cfg(feature = "demo")]
    pub(crate) fn typed_data_dir(&self) -> Option<PathBuf> {
        self.data_dir_typed.then(|| self.data_dir.clone())
    }

    /// Of an option before and after a verb clap takes only the later one, and an archive would be
    /// left out unnoticed.
    pub(crate) fn lost_archive_dir(&self, args: &[OsString]) -> Option<String> {
        let options = args.iter().map(|arg| arg.to_string_lossy());
        let options = options.take_while(|arg| arg != "--");
        let typed = options.filter(|arg| arg.split('=').next() == Some("--archive-dir"));
        (typed.count() > self.archive_dir.len())
            .then(|| "write every --archive-dir before the command, or all after it".to_owned())
    }

    /// The format for commands whose output is mainly for people.
    pub(crate) fn format(&self) -> Format {
        self.output.unwrap_or(Format::Text)
    }

    /// The format for commands whose output is mainly for programs, unless it goes to a screen.
    pub(crate) fn format_of_lists(&self) -> Format {
        let default = screen::choose(Format::Text, Format::Json);
        self.output.unwrap_or(default)
    }
}
