//! Confirmation before a command cuts off, seals or destroys: says what stops, and asks. Scripts
//! have no terminal and are not asked.

use std::io::IsTerminal;
use std::path::Path;

use common::criticality::Criticality;
use gateway_proxy::flow::FlowState;
use kms_client::Client;

use crate::arguments::GlobalOptions;
use crate::cut_off::CutOff;
use crate::dialog::Dialog;
use crate::error::{Failure, Reason};
use crate::output::print_note;

pub(crate) async fn confirm_devices(
    global: &GlobalOptions,
    client: &Client,
    ids: &[String],
) -> Result<(), Failure> {
    let Some(dialog) = Dialog::open() else {
        return Ok(());
    };
    describe_devices(&dialog, global, client, ids).await;
    dialog.show(
        "After this they are cut off permanently, and their certificates are refused; their \
         archive stays. `contain --level isolate` cuts them off until `release`.",
    );
    confirm(&dialog, "revoke", &ids.join(" "))
}

pub(crate) async fn confirm_retirement(
    global: &GlobalOptions,
    client: &Client,
    ids: &[String],
) -> Result<(), Failure> {
    let Some(dialog) = Dialog::open() else {
        return Ok(());
    };
    describe_devices(&dialog, global, client, ids).await;
    dialog.show(
        "After this their routes are removed and they are cut off. Their archive and history stay, \
         and `ward device add ID --anew` can use their ids again.",
    );
    confirm(&dialog, "retire", &ids.join(" "))
}

/// Warns if the device is declared life support, and then asks unless `is_confirmed`.
pub(crate) async fn confirm_route_removal(
    client: &Client,
    device_id: &str,
    service: &str,
    is_confirmed: bool,
) -> Result<(), Failure> {
    // A caller may be permitted to change routes, and not to read devices.
    let device = client.describe_device(device_id).await.ok();
    let inventory = device.and_then(|device| device.inventory);
    if inventory.is_none_or(|it| Criticality::of(&it.criticality) != Criticality::LifeSupport) {
        return Ok(());
    }

    let warning = format!(
        "warning: {device_id} is life support, and without this route it is cut off from {service}"
    );
    print_note(&warning);

    let Some(dialog) = Dialog::open().filter(|_| !is_confirmed) else {
        return Ok(());
    };
    dialog.repeat(&warning);
    if dialog.agrees(&format!("Remove the route of {device_id}?"))? {
        return Ok(());
    }
    Err(Failure::new(Reason::INTERRUPTED, "nothing was removed"))
}

/// Confirms that an operator or application, `ROLE:ID`, is revoked.
pub(crate) fn confirm_identity(name: &str, hosts: &[String]) -> Result<(), Failure> {
    let Some(dialog) = Dialog::open() else {
        return Ok(());
    };
    dialog.show(format_args!(
        "After this every request of {name} is refused, until it enrols again with a new token."
    ));
    if hosts.len() > 1 {
        dialog.show(format_args!(
            "This revokes all its hosts: {}.",
            hosts.join(", ")
        ));
    }
    confirm(&dialog, "revoke", name)
}

/// Confirms that the login provider is removed.
pub(crate) fn confirm_provider(issuer: &str) -> Result<(), Failure> {
    let Some(dialog) = Dialog::open() else {
        return Ok(());
    };
    dialog.show("This ends all logins. Only operators with a key of their own keep their access.");
    confirm(&dialog, "remove", issuer)
}

pub(crate) async fn confirm_seal(client: &Client) -> Result<(), Failure> {
    let Some(dialog) = Dialog::open() else {
        return Ok(());
    };
    dialog.show(
        "This stops all use of keys until `ward unseal`. Devices with an offline allowance are cut \
         off when it ends. `ward seal --help` lists the commands for seals.",
    );
    show_cut_off(&dialog, client, None).await;
    if dialog.prompt("To seal the cluster, type seal: ")? != "seal" {
        return Err(Failure::new(
            Reason::INVALID_ARGUMENT,
            "the cluster was not sealed",
        ));
    }
    Ok(())
}

/// Confirms that something is destroyed, such as a secret or a backup, by having its name typed.
pub(crate) fn confirm_by_name(verb: &str, name: &str, effect: &str) -> Result<(), Failure> {
    let Some(dialog) = Dialog::open() else {
        return Ok(());
    };
    dialog.show(effect);
    confirm(&dialog, verb, name)
}

/// Prints what each device is, and how many connections it has.
async fn describe_devices(
    dialog: &Dialog,
    global: &GlobalOptions,
    client: &Client,
    ids: &[String],
) {
    let known = client.list_devices().await.unwrap_or_default();
    let flows = flows_here(&global.data_dir, "edge");
    for id in ids {
        if let Some(device) = known.iter().find(|device| device.id == *id) {
            let inventory = device.inventory.as_ref();
            let what = inventory.map(|it| format!("{} {}", it.vendor, it.model));
            let what = what.map(|what| what.trim().to_owned());
            let what = what.filter(|what| !what.is_empty());
            let what = what.map_or(String::new(), |what| format!(" ({what})"));
            dialog.show(format_args!(
                "{id}{what}: {}",
                connections(&flows, |flow| flow.device == *id)
            ));
        }
    }
}

pub(crate) async fn confirm_gateway(
    global: &GlobalOptions,
    client: &Client,
    id: &str,
) -> Result<(), Failure> {
    let Some(dialog) = Dialog::open() else {
        return Ok(());
    };
    let devices = client.list_devices().await.unwrap_or_default();
    let report = client.cluster_report().await;
    let groups = report.map(|report| report.groups).unwrap_or_default();
    let is_only_edge = |name: &str| groups.edges_named(name) == [id];
    let of_gateway = devices
        .iter()
        .filter(|device| device.gateway.as_deref().is_some_and(is_only_edge));
    let of_gateway: Vec<_> = of_gateway.map(|device| &*device.id).collect();
    // For a core, that no device is bound to it would be no good news.
    let devices = match of_gateway.len() {
        0 => String::new(),
        count => format!(
            "; no other gateway serves {count} devices: {}",
            of_gateway.join(", ")
        ),
    };
    let flows = flows_here(&global.data_dir, id);
    dialog.show(format_args!(
        "{id}: {}{devices}",
        connections(&flows, |_| true)
    ));
    dialog.show(
        "After this it serves no route, and its certificate is refused permanently. A box still \
         bridges its port.",
    );
    show_cut_off(&dialog, client, Some(id)).await;
    confirm(&dialog, "revoke", id)
}

/// Of a gateway's revocation, or else of a seal.
async fn show_cut_off(dialog: &Dialog, client: &Client, gateway_id: Option<&str>) {
    for line in CutOff::preview(client, gateway_id).await.text().lines() {
        dialog.show(line);
    }
}

/// Asks before orders stop waiting for the former host of a gateway.
pub(crate) fn confirm_host_off(id: &str) -> Result<(), Failure> {
    let Some(dialog) = Dialog::open() else {
        return Ok(());
    };
    dialog.show(format_args!(
        "If a former host of {id} still runs, it may forward for a device whose containment is \
         shown as complete. Declare it off only if somebody has seen that it is."
    ));
    confirm(&dialog, "declare", id)
}

/// Whether a person sees standard error and can answer. It is for commands that change nothing
/// without an answer. Those that go on without a person ask through a [`Dialog`].
pub(crate) fn is_at_terminal() -> bool {
    std::io::stdin().is_terminal() && std::io::stderr().is_terminal()
}

/// The flows of a gateway of this machine's `ward up`; none where it does not answer.
fn flows_here(data_dir: &Path, gateway: &str) -> Option<Vec<FlowState>> {
    crate::gateway_socket::flows_of(&data_dir.join(gateway).join("gateway.toml")).ok()
}

fn connections(flows: &Option<Vec<FlowState>>, which: impl Fn(&FlowState) -> bool) -> String {
    match flows {
        Some(flows) => {
            let count = flows.iter().filter(|flow| which(flow)).count();
            format!("{count} connections are open now")
        }
        None => "its connections end".to_owned(),
    }
}

/// `verb` is a regular one, such as `revoke` or `destroy`.
fn confirm(dialog: &Dialog, verb: &str, id: &str) -> Result<(), Failure> {
    let typed = dialog.prompt(&format!("To {verb}, type {id} again: "))?;
    if typed.split_whitespace().eq(id.split_whitespace()) {
        return Ok(());
    }

    let stem = verb.trim_end_matches('e');
    let sentence = format!("nothing was {stem}ed: the ids do not match");
    Err(Failure::new(Reason::INVALID_ARGUMENT, sentence))
}
