//! Vault's KV version 2 over Ward's secrets. A version's value is the JSON text of its `data`.

mod data;
mod deletion;
mod json;
mod metadata;
mod settings;

use common::secret::check_name;
use kms_client::Client;

pub(crate) use self::data::WriteLocks;
use crate::request::{Operation, Request};
use crate::response::{Refusal, Result};

pub(crate) async fn respond(
    client: &Client,
    locks: &WriteLocks,
    prefix: &str,
    path: &str,
    request: Request,
) -> Result {
    let (endpoint, path) = path.split_once('/').unwrap_or((path, ""));
    let name = format!("{prefix}{path}");
    let valid_name = check_name(&name).map(|()| name.as_str());

    match (endpoint, request.operation) {
        ("data" | "metadata", Operation::Read) if valid_name.is_err() => Err(Refusal::not_found()),
        ("data", Operation::Read) => data::read(client, &name, &request.fields).await,
        ("data", Operation::Write) => data::write(client, locks, valid_name?, &request).await,
        ("data", Operation::Patch) => data::patch(client, locks, valid_name?, &request).await,
        ("data", Operation::Delete) => deletion::delete_current(client, valid_name?).await,

        ("metadata", Operation::List) => metadata::list(client, &name, &request.fields).await,
        ("metadata", Operation::Read) => metadata::read(client, &name).await,
        ("metadata", Operation::Write | Operation::Patch) => {
            settings::configure(client, valid_name?, &request).await
        }
        ("metadata", Operation::Delete) => deletion::remove(client, valid_name?).await,

        ("delete", _) => deletion::delete(client, valid_name?, &request).await,
        ("undelete", _) => deletion::undelete(client, valid_name?, &request).await,
        ("destroy", _) => deletion::destroy(client, valid_name?, &request).await,

        ("config", Operation::Read) => settings::read_mount(),
        ("config", _) => Err(Refusal::unsupported(
            "writing config",
            "set max_versions or cas_required for each secret, with metadata/PATH",
        )),
        ("subkeys" | "detailed-metadata", _) => {
            Err(Refusal::unsupported(endpoint, "read data/PATH instead"))
        }
        _ => Err(Refusal::unknown_path(
            "this is KV version 2: read and write data/PATH, and list metadata/PATH",
        )),
    }
}
