//! `ward secret get`: one value, to a terminal, a pipe or a new file.

use std::fs::{self, OpenOptions};
use std::io::{self, Write};
use std::os::unix::fs::OpenOptionsExt;
use std::path::{Path, PathBuf};

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use clap::{Args, value_parser};
use kms_client::Client;
use kms_client::model::SecretValue;
use serde::Serialize;
use sys::terminal::visible;
use zeroize::Zeroizing;

use crate::error::Failure;
use crate::output::{Format, Output, Stdout, print, print_note};
use crate::screen;

/// Which value, and why.
#[derive(Args, Debug)]
pub(crate) struct GetArguments {
    /// The secret's name, such as device/pump-7/admin.
    name: String,
    /// Why it is read, for the audit log: one line of at most 200 bytes.
    #[arg(long, value_name = "TEXT")]
    reason: String,
    /// This version [default: the newest].
    #[arg(long, value_name = "N", value_parser = value_parser!(u32).range(1..))]
    version: Option<u32>,
    /// Write the value to this new file, which only you can read.
    #[arg(long, value_name = "FILE")]
    out: Option<PathBuf>,
}

pub(super) async fn run(
    client: &Client,
    format: Format,
    arguments: GetArguments,
) -> Result<(), Failure> {
    let name = &arguments.name;
    let read = client.read_secret(name, arguments.version, &arguments.reason);
    let read = read.await?;
    if arguments.version.is_none() {
        note_unconfirmed(&read);
    }
    let value = read.value.expose();
    let mut view = ValueView {
        name,
        version: read.version,
        version_in_use: read.version_in_use,
        file: arguments.out.as_deref(),
        value: None,
        value_base64: None,
    };
    if let Some(path) = view.file {
        let failed = |error| Failure::io(format!("cannot create {}", path.display()), &error);
        write_new(path, value).map_err(failed)?;
        return print(format, &view);
    }
    if format == Format::Text && !screen::is_terminal() {
        let mut out = Stdout::lock();
        let written = out.write_all(value);
        written.map_err(|error| Failure::io("cannot write to standard output", &error))?;
        return out.finish();
    }
    let encoded = Zeroizing::new(STANDARD.encode(value));
    (view.value, view.value_base64) = (str::from_utf8(value).ok(), Some(encoded.as_str()));
    if format == Format::Text && view.printable().is_none() {
        print_note("The value is not printable text. This is its base64; --out writes its bytes.");
    }
    print(format, &view)
}

fn note_unconfirmed(read: &SecretValue) {
    if let Some(in_use) = read.version_in_use.filter(|it| *it != read.version) {
        print_note(format_args!(
            "This is version {}, which is not confirmed. The device may still have version \
             {in_use}: --version {in_use}",
            read.version
        ));
    }
}

/// Replaces no file, follows no link, and leaves no partial file.
fn write_new(path: &Path, value: &[u8]) -> io::Result<()> {
    let mut options = OpenOptions::new();
    let mut file = options
        .write(true)
        .create_new(true)
        .mode(0o600)
        .open(path)?;
    let written = file
        .write_all(value)
        .and_then(|()| sys::durable::sync(&file));
    written.inspect_err(|_| drop(fs::remove_file(path)))
}

/// A value, or the file that has it.
#[derive(Serialize)]
struct ValueView<'a> {
    name: &'a str,
    version: u32,
    version_in_use: Option<u32>,
    #[serde(skip_serializing_if = "Option::is_none")]
    file: Option<&'a Path>,
    /// Only if it is UTF-8.
    #[serde(skip_serializing_if = "Option::is_none")]
    value: Option<&'a str>,
    #[serde(skip_serializing_if = "Option::is_none")]
    value_base64: Option<&'a str>,
}

impl ValueView<'_> {
    /// The value, if a terminal shows it as it is: an escape could be taken for a part of it.
    fn printable(&self) -> Option<&str> {
        self.value.filter(|text| visible(text) == *text)
    }
}

impl Output for ValueView<'_> {
    fn text(&self) -> String {
        if let Some(file) = self.file {
            let version = self.version;
            let name = self.name;
            return format!("version {version} of {name} is in {}\n", file.display());
        }
        let shown = self.printable().or(self.value_base64).unwrap_or_default();
        format!("{shown}\n")
    }
}
