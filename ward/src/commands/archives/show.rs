//! `ward archive show`: one object as text for people.

use archive_access::reading::{Decryptor, Reading};
use archive_access::render;
use archive_access::selection::handshakes::MqttVersions;
use common::archive_read::Purpose;
use serde::Serialize;

use super::get::GetArguments;
use super::list::ObjectView;
use super::open::locate;
use crate::arguments::GlobalOptions;
use crate::client::client;
use crate::error::Failure;
use crate::output::{Format, json_lines, text_lines};

/// Shows the object, or its authentic beginning; only exit code 0 means that it was all.
pub(super) async fn run(global: &GlobalOptions, arguments: &GetArguments) -> Result<(), Failure> {
    let (archive, located) = locate(global, arguments.object)?;
    let client = client(global)?;
    let reading = Reading::new(&client, Purpose::Show, arguments.reason.text()).of(&located);
    let archives = [archive];
    let chunk = [(0, located.clone())];
    let (bytes, opened) = Decryptor::new(&archives, &reading).decrypt(&chunk[0]).await;
    let opened = opened.map_err(Failure::from);
    let object = match &opened {
        Ok(object) => object,
        Err(failure) if bytes.is_empty() => return Err(failure.clone()),
        Err(_) => &located,
    };

    let mut versions = MqttVersions::default();
    versions.load(&archives, &chunk)?;
    let lines = render::lines(&object.protocol, &bytes, versions.of(object.flow));
    match global.format() {
        Format::Text => text_lines(&render::heading(object, bytes.len()), lines.map(Ok))?,
        Format::Json => json_lines([Ok(ShownView {
            object: object.clone().into(),
            lines: lines.collect(),
        })])?,
    }
    opened.map(drop)
}

/// An object with its text.
#[derive(Serialize)]
struct ShownView {
    #[serde(flatten)]
    object: ObjectView,
    lines: Vec<String>,
}
