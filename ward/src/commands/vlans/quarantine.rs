//! `ward vlan quarantine`.

use clap::Args;
use common::text::first_of;
use kms_client::Client;
use kms_client::model::ContainLevel;
use segments::vlan::{Assignments, Observations, Sessions, VlanSite, store_settings};
use serde_json::json;

use super::results::{Explained, NAMES_SHOWN, invalid};
use crate::critical_devices::CriticalArguments;
use crate::error::Failure;
use crate::output::{Format, print};

#[derive(Args, Debug)]
pub(crate) struct QuarantineArguments {
    /// Its number; 0 for none, which ends every quarantine.
    #[arg(value_name = "NUMBER", value_parser = clap::value_parser!(u32).range(..4095))]
    vlan: u32,
    #[command(flatten)]
    critical: CriticalArguments,
    /// Set it although accounting shows devices in it that are not isolated.
    #[arg(long)]
    anyway: bool,
}

pub(super) async fn run(
    client: &Client,
    format: Format,
    arguments: &QuarantineArguments,
) -> Result<(), Failure> {
    let mut site = VlanSite::load(client).await?;
    let assignments = Assignments::new(&site.documents, &site.declared);
    let vlan = arguments.vlan;
    refuse_used(&site, &assignments, vlan)?;

    let sessions = Observations::load_sessions(client, &site).await?.sessions;
    if !arguments.anyway && vlan != site.documents.settings.value.quarantine_vlan {
        refuse_occupied(&site, &assignments, &sessions, vlan)?;
    }

    // The orders that exist are listed also when the quarantine ends.
    let settings = &mut site.documents.settings.value;
    let former = settings.quarantine_vlan;
    settings.quarantine_vlan = vlan.max(former);

    let mut isolated = site.quarantines(&assignments, &sessions);
    isolated.retain(|it| it.left_out.is_empty() && vlan != former);
    let mut ids = Vec::from_iter(isolated.iter().map(|it| it.device.as_str()));
    ids.dedup();

    // Until now, such a device has kept its traffic within its subnet.
    let mut critical = ids.clone();
    critical.retain(|id| {
        former == 0
            && assignments
                .devices
                .get(*id)
                .is_some_and(|it| it.is_critical)
    });
    let unnamed = arguments.critical.left_out(&critical)?;
    if !unnamed.is_empty() {
        return Err(invalid(format!(
            "nothing was changed: isolated devices of life support or unknown criticality would \
             lose the traffic within their subnet too ({}). Release them, or name each with --include",
            first_of(&unnamed, NAMES_SHOWN)
        )));
    }

    site.documents.settings.value.quarantine_vlan = vlan;
    store_settings(client, &mut site.documents.settings).await?;

    let mut lines = vec![match vlan {
        0 => "Isolated and revoked devices stay in their VLANs.".to_owned(),
        _ => format!("Isolated and revoked devices get VLAN {vlan}."),
    }];
    if !ids.is_empty() {
        let ids = first_of(&ids, NAMES_SHOWN);
        lines.push(format!(
            "This is to move {ids} now; see `ward device show` for each."
        ));
    }

    let result = json!({"quarantine_vlan": vlan, "devices": ids});
    print(format, &Explained { result, lines })
}

/// An infected device must not join others.
fn refuse_used(site: &VlanSite, assignments: &Assignments, vlan: u32) -> Result<(), Failure> {
    let documents = &site.documents;
    let declared = documents
        .segments
        .iter()
        .map(|(name, it)| (name, it.value.vlan));
    let assigned = documents
        .settings
        .value
        .segments
        .iter()
        .map(|(name, vlan)| (name, *vlan));
    let stored = assignments
        .entries
        .values()
        .map(|entry| (&entry.device, entry.vlan));

    match declared
        .chain(assigned)
        .chain(stored)
        .find(|(_, own)| *own == vlan && vlan != 0)
    {
        Some((user, _)) => Err(invalid(format!(
            "{vlan} is the VLAN of {user}; a quarantine needs one of its own"
        ))),
        None => Ok(()),
    }
}

fn refuse_occupied(
    site: &VlanSite,
    assignments: &Assignments,
    sessions: &Sessions,
    vlan: u32,
) -> Result<(), Failure> {
    let devices = site.declared.devices.iter();
    let others = devices.filter(|device| device.containment.level < ContainLevel::Isolate);

    let inside = others.filter(|device| {
        let mac = assignments
            .devices
            .get(&device.id)
            .and_then(|it| it.mac.as_ref());
        mac.and_then(|mac| sessions.with_vlan(mac))
            .is_some_and(|it| it.vlan == vlan)
    });
    let ids = Vec::from_iter(inside.map(|device| &device.id));
    if ids.is_empty() {
        return Ok(());
    }

    Err(invalid(format!(
        "nothing was changed: switches have {} in VLAN {vlan}, where isolated devices would join \
         them. Check the number; to set it all the same, add --anyway",
        first_of(&ids, NAMES_SHOWN)
    )))
}
