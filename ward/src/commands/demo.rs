//! `ward demo`: its arguments, and the console that it opens when it stays.

use std::io::IsTerminal;
use std::path::Path;

use clap::Args;

use super::console;
use crate::arguments::GlobalOptions;
use crate::error::Failure;

/// What happens after the steps.
#[derive(Args, Debug)]
pub(crate) struct DemoArguments {
    /// Go on as a small hospital, with the console, until Ctrl-C [default: at a terminal].
    #[arg(long)]
    stay: bool,
    /// End after the steps, also at a terminal.
    #[arg(long, conflicts_with = "stay")]
    no_stay: bool,
    /// Only print the console's address.
    #[arg(long)]
    no_browser: bool,
}

pub(crate) fn run(global: &GlobalOptions, arguments: &DemoArguments) -> Result<(), Failure> {
    let at_terminal = std::io::stdin().is_terminal() && std::io::stdout().is_terminal();
    let stays = arguments.stay || (at_terminal && !arguments.no_stay);
    let browser = (!arguments.no_browser).then_some(Path::new(console::BROWSER));
    let console = async |client| console::serve_on_loopback(client, browser).await;
    crate::demo::run(global.typed_data_dir(), stays.then_some(console))
}
