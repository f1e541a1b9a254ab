//! `ward demo`: its arguments, and the console that it opens when it stays.

use std::convert::Infallible;
use std::io::IsTerminal;
use std::path::Path;
use std::time::Duration;

use clap::Args;
use web_console::{Access, Console};

use crate::arguments::GlobalOptions;
use crate::error::Failure;
use crate::loopback_console::{BROWSER, serve_with_addresses};
use crate::output::Format;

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
    let browser = (!arguments.no_browser).then_some(Path::new(BROWSER));
    let console = async |client| serve_on_loopback(client, browser).await;
    crate::demo::run(global.typed_data_dir(), stays.then_some(console))
}

/// Serves as `ward console` does by default, under the identity of `client`.
async fn serve_on_loopback(
    client: kms_client::Client,
    browser: Option<&Path>,
) -> Result<Infallible, Failure> {
    let session_lifetime = Duration::from_hours(12);
    let console = Box::pin(Console::bind(client, Access::Loopback(0), session_lifetime)).await?;
    serve_with_addresses(&console, Format::Text, browser).await
}
