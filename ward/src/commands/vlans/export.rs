//! `ward vlan export`.

use std::collections::BTreeMap;

use collector_api::v1::RadiusHost;
use common::text::first_of;
use kms_client::Client;
use segments::vlan::{Assignments, Mac, Observations, Quarantine, VlanSite};

use super::reports::{read_reports, refuse_while_retained};
use super::results::NAMES_SHOWN;
use crate::error::{Failure, Reason};
use crate::notices::print_plain;
use crate::out_file::OutArguments;

pub(super) async fn run(client: &Client, out: &OutArguments) -> Result<(), Failure> {
    let site = VlanSite::load(client).await?;
    let assignments = Assignments::new(&site.documents, &site.declared);
    let observations = Observations::load_sessions(client, &site).await?;
    let mut quarantines = site.quarantines(&assignments, &observations.sessions);
    if !site.documents.settings.value.hosts.is_empty() {
        let reports = read_reports(client).await.unwrap_or_default();
        agree_with_hosts(&mut quarantines, &reports)?;
    }

    let mut rows = BTreeMap::new();
    for (mac, entry) in assignments
        .entries
        .iter()
        .filter(|(_, entry)| entry.vlan != 0)
    {
        rows.insert(mac, (entry.segment.as_str(), entry.vlan, &entry.device));
    }

    let vlan = site.documents.settings.value.quarantine_vlan;
    let mut on_unknown_ports = Vec::new();
    for quarantine in &quarantines {
        let id = &quarantine.device;
        match quarantine
            .mac
            .as_ref()
            .filter(|_| quarantine.left_out.is_empty())
        {
            Some(mac) => {
                rows.insert(mac, (QUARANTINE_GROUP, vlan, id));
                on_unknown_ports.extend((!observations.sessions.0.contains_key(mac)).then_some(id));
            }
            None => print_plain(format!("{id} is not quarantined: {}", quarantine.left_out)),
        }
    }

    let heading = ["MAC address", "Group", "VLAN", "Device"]
        .map(str::to_owned)
        .to_vec();
    let cells = rows.iter().map(|(mac, (group, vlan, device))| {
        let mac = mac.as_str().to_ascii_uppercase();
        vec![
            mac,
            (*group).to_owned(),
            vlan.to_string(),
            (*device).clone(),
        ]
    });
    out.write(&spreadsheet::write::table(
        [heading].into_iter().chain(cells),
    ))?;

    if !on_unknown_ports.is_empty() {
        print_plain(format!(
            "warning: Ward does not know whether life support shares the switch port of {}",
            first_of(&on_unknown_ports, NAMES_SHOWN)
        ));
    }
    print_omissions(&assignments);
    Ok(())
}

/// RADIUS hosts know of shared ports and of restores, which the cluster does not.
fn agree_with_hosts(quarantines: &mut [Quarantine], hosts: &[RadiusHost]) -> Result<(), Failure> {
    refuse_while_retained(hosts).map_err(|failure| failure.of("nothing was exported"))?;

    for quarantine in quarantines.iter_mut().filter(|it| it.left_out.is_empty()) {
        let mac = quarantine.mac.as_ref().map_or("", Mac::as_str);
        let orders = hosts.iter().flat_map(|host| &host.orders);
        let own =
            orders.filter(|it| it.mac == mac && it.epoch == quarantine.epoch && !it.is_release);

        let Some(order) = own.max_by_key(|order| &order.left_out) else {
            let sentence = format!(
                "nothing was exported: no RADIUS host has said yet whether life support shares the \
                 port of {}; check the hosts with `ward vlan list`, and repeat this",
                quarantine.device
            );
            return Err(Failure::new(Reason::UNAVAILABLE, sentence));
        };
        quarantine.left_out.clone_from(&order.left_out);
    }
    Ok(())
}

fn print_omissions(assignments: &Assignments) {
    let devices = assignments.devices.values();
    let lacking =
        devices.filter(|it| it.vlan == 0 && (it.planned_vlan != 0 || !it.problem.is_empty()));
    let ids = Vec::from_iter(lacking.map(|it| &it.device));

    if !ids.is_empty() {
        let ids = first_of(&ids, NAMES_SHOWN);
        print_plain(format!(
            "without a VLAN: {ids}; `ward vlan list --notes` says why"
        ));
    }
}

/// No segment can have this name.
const QUARANTINE_GROUP: &str = "Quarantine";
