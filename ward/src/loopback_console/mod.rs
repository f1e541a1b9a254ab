//! The console on this machine, with addresses for one login each: for `ward console` and
//! `ward demo`.

mod browser;
mod enter_key;

use std::convert::Infallible;
use std::path::Path;

use serde::Serialize;
use web_console::Console;

use self::browser::LaunchFile;
use crate::error::Failure;
use crate::output::{self, Format, Output, print_note};

/// Prints an address for one login, and another whenever Enter is pressed.
pub(crate) async fn serve_with_addresses(
    console: &Console,
    format: Format,
    browser: Option<&Path>,
) -> Result<Infallible, Failure> {
    let addresses = async {
        let mut presses = enter_key::presses();
        loop {
            let url = print_url(format, console)?;
            let _file = browser.and_then(|program| LaunchFile::open(program, &url));
            print_note("The address works once. Enter prints a new one; Ctrl-C stops the console.");
            if presses.recv().await.is_none() {
                return std::future::pending().await;
            }
        }
    };
    tokio::select! {
        error = Box::pin(console.serve()) => Err(error.into()),
        failure = addresses => failure,
    }
}

pub(crate) fn print_url(format: Format, console: &Console) -> Result<String, Failure> {
    let address = Address {
        url: console.new_url()?,
        self_signed_sha256: console.self_signed_sha256().map(hex::encode),
    };
    output::print(format, &address)?;
    Ok(address.url)
}

/// Opens a file with the program that the desktop has for it.
pub(crate) const BROWSER: &str = "xdg-open";

#[derive(Serialize)]
struct Address {
    url: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    self_signed_sha256: Option<String>,
}

impl Output for Address {
    fn text(&self) -> String {
        let mut text = format!("{}\n", self.url);
        if let Some(sha256) = &self.self_signed_sha256 {
            text += &format!("self-signed certificate, SHA-256 fingerprint {sha256}\n");
        }
        text
    }
}
