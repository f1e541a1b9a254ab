//! `ward vlan setup`, `register` and `unregister`.

use clap::Args;
use common::ids::is_id;
use kms_client::Client;
use net::identity::SpiffeId;
use segments::vlan::{load_settings, store_settings};
use serde_json::json;

use super::reports::{read_reports, refuse_while_retained};
use super::results::{Explained, invalid};
use crate::error::Failure;
use crate::notices::print_plain;
use crate::output::{Format, print};
use crate::radius::{self, Folder};

#[derive(Args, Debug)]
pub(crate) struct HostId {
    /// The application's id, as in `ward token add ID --role app`.
    id: String,
}

pub(super) fn setup(format: Format, folder: &Folder) -> Result<(), Failure> {
    let files = radius::install(folder)?;

    let mut lines = Vec::from_iter(files.iter().map(|path| format!("wrote {}", path.display())));
    lines.extend(NEXT_STEPS.map(str::to_owned));
    let result = json!({"files": files});
    print(format, &Explained { result, lines })
}

pub(super) async fn register(
    client: &Client,
    format: Format,
    host: &HostId,
) -> Result<(), Failure> {
    let id = &host.id;
    let policy = policy_name(id)?;
    let mut settings = load_settings(client).await?;
    let is_new = !settings.value.hosts.contains(id);
    if is_new && !settings.value.hosts.is_empty() {
        Box::pin(check_other_hosts(client)).await?;
    }

    client
        .put_policy(&policy, &policy_text(&policy, id))
        .await?;
    if is_new {
        settings.value.hosts.push(id.clone());
        store_settings(client, &mut settings).await?;
    }

    let lines = vec![format!(
        "The policy {policy} lets the application {id} read devices and VLANs, and report to the \
         collector. No quarantine counts as confirmed while it does not report."
    )];
    let result = json!({"id": id, "policy": policy});
    print(format, &Explained { result, lines })
}

/// Without the collector it only warns, since the new host may replace one that has failed.
async fn check_other_hosts(client: &Client) -> Result<(), Failure> {
    match read_reports(client).await {
        Ok(reports) => {
            refuse_while_retained(&reports).map_err(|failure| failure.of("nothing was changed"))
        }
        Err(error) => {
            print_plain(format!(
                "warning: after a restore, other hosts may have VLANs that this one will lack; \
                 that is not known: {}",
                error.message()
            ));
            Ok(())
        }
    }
}

pub(super) async fn unregister(
    client: &Client,
    format: Format,
    host: &HostId,
) -> Result<(), Failure> {
    let id = &host.id;
    let policy = policy_name(id)?;
    let mut settings = load_settings(client).await?;
    if !settings.value.hosts.contains(id) {
        return Err(invalid("no RADIUS host has this id; see `ward vlan list`"));
    }

    let policies = client.list_policies().await?;
    if policies.iter().any(|it| it.id == policy) {
        client.delete_policy(&policy).await?;
    }
    settings.value.hosts.retain(|other| other != id);
    store_settings(client, &mut settings).await?;

    let lines = vec![format!(
        "{id} is no RADIUS host any more. If its FreeRADIUS still runs, that goes on with its last \
         entries: remove it from the switches."
    )];
    let result = json!({"id": id});
    print(format, &Explained { result, lines })
}

fn policy_name(id: &str) -> Result<String, Failure> {
    if !is_id(id, SpiffeId::ID_BYTES_MAX - POLICY_PREFIX.len()) {
        return Err(invalid("write an id of at most 58 of a-z 0-9 - . _"));
    }
    Ok(format!("{POLICY_PREFIX}{id}"))
}

fn policy_text(policy: &str, id: &str) -> String {
    format!(
        r#"// Written by `ward vlan register`. A RADIUS host changes nothing in the cluster.
@id("{policy}-reads-devices")
permit (
  principal == Ward::App::"{id}",
  action in [
    Ward::Action::"ListDevices",
    Ward::Action::"ReadRoutes",
    Ward::Action::"ImportObservations"
  ],
  resource
);

@id("{policy}-reads-vlans")
permit (
  principal == Ward::App::"{id}",
  action == Ward::Action::"ReadDocuments",
  resource
) when {{ ["collector", "device", "segment"].contains(context.kind) }};
"#
    )
}

const POLICY_PREFIX: &str = "vlans-";

const NEXT_STEPS: [&str; 4] = [
    "FreeRADIUS answers as before. Next:",
    "1. In its site (sites-enabled/default), add a line `ward` first in `authorize`, last in \
     `post-auth`, and in `accounting`. Restart it.",
    "2. Fill in the secret and the switches in ward.toml.",
    "3. Enrol this host as an application, name it in `ward vlan register`, and start \
     ward-radius.service.",
];
