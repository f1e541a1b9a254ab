//! `ward vlan list`.

use std::collections::BTreeMap;

use clap::Args;
use collector_api::v1::RadiusHost;
use common::status::Status;
use kms_client::Client;
use segments::vlan::{
    Assignment, Assignments, Mac, Observations, Quarantine, Sessions, SwitchState, VlanSite,
    host_status, lasting_switch_effect,
};
use serde::Serialize;
use sys::terminal::visible_value;

use super::reports::{read_reports, retaining_host};
use super::results::{cell, invalid};
use crate::error::Failure;
use crate::listing::count_line;
use crate::output::{Format, Output, print};
use crate::text::Table;

#[derive(Args, Debug)]
pub(crate) struct ListArguments {
    /// Only the devices of this segment.
    #[arg(long, value_name = "NAME")]
    segment: Option<String>,
    /// Only the devices that have a note.
    #[arg(long)]
    notes: bool,
}

#[derive(Serialize)]
struct ListView<'a> {
    /// The VLAN of each segment that assigns one.
    segments: &'a BTreeMap<String, u32>,
    /// 0 for none.
    quarantine_vlan: u32,
    hosts: BTreeMap<&'a str, Status>,
    devices: Vec<DeviceView<'a>>,
    #[serde(skip)]
    device_count: usize,
    /// Only the reports of RADIUS hosts, if there are any, say whom those leave out.
    #[serde(skip)]
    has_reports: bool,
}

#[derive(Serialize)]
struct DeviceView<'a> {
    #[serde(flatten)]
    assignment: &'a Assignment,
    /// Whether RADIUS servers are to give it the quarantine VLAN instead of `vlan`.
    is_quarantined: bool,
    /// That of its present session; 0 if accounting does not show it.
    observed_vlan: u32,
    notes: Vec<String>,
}

pub(super) async fn run(
    client: &Client,
    format: Format,
    arguments: &ListArguments,
) -> Result<(), Failure> {
    let site = VlanSite::load(client).await?;
    let assignments = Assignments::new(&site.documents, &site.declared);
    let settings = &site.documents.settings.value;
    if arguments
        .segment
        .as_ref()
        .is_some_and(|name| !site.documents.segments.contains_key(name))
    {
        return Err(invalid("no segment has this name; see `ward segment list`"));
    }

    let (observations, reports) = futures::join!(
        Box::pin(Observations::load_sessions(client, &site)),
        Box::pin(read_reports(client)),
    );
    let mut devices = device_views(&site, &assignments, &observations?.sessions);
    add_reports(&mut devices, &site, reports.as_deref().ok());
    let device_count = devices.len();
    devices.retain(|view| {
        let segment = &view.assignment.segment;
        let has_segment = arguments
            .segment
            .as_ref()
            .is_none_or(|name| name == segment);
        has_segment && !(arguments.notes && view.notes.is_empty())
    });

    let digest = site.digest(&assignments);
    let hosts = settings.hosts.iter().map(|id| match &reports {
        Ok(reports) => (id.as_str(), host_status(id, reports, Some(&digest))),
        Err(error) => (id.as_str(), Status::unknown(error.message())),
    });
    let view = ListView {
        segments: &settings.segments,
        quarantine_vlan: settings.quarantine_vlan,
        hosts: hosts.collect(),
        devices,
        device_count,
        has_reports: reports.is_ok() || settings.hosts.is_empty(),
    };
    print(format, &view)
}

fn device_views<'a>(
    site: &VlanSite,
    assignments: &'a Assignments,
    sessions: &Sessions,
) -> Vec<DeviceView<'a>> {
    let mut quarantines = BTreeMap::<_, Vec<Quarantine>>::new();
    for quarantine in site.quarantines(assignments, sessions) {
        quarantines
            .entry(quarantine.device.clone())
            .or_default()
            .push(quarantine);
    }

    let mut former_macs = BTreeMap::<_, Vec<(&Mac, u32)>>::new();
    for (mac, entry) in assignments
        .entries
        .iter()
        .filter(|(_, entry)| entry.vlan != 0)
    {
        if assignments.devices[&entry.device].mac.as_ref() != Some(mac) {
            former_macs
                .entry(&entry.device)
                .or_default()
                .push((mac, entry.vlan));
        }
    }

    let views = assignments.devices.values().map(|assignment| {
        let own = quarantines
            .get(&assignment.device)
            .map_or(&[][..], Vec::as_slice);
        let left_out = own.iter().filter(|it| !it.left_out.is_empty());
        let former = former_macs.get(&assignment.device).into_iter().flatten();

        let mut notes =
            Vec::from_iter(left_out.map(|it| format!("not quarantined: {}", it.left_out)));
        notes.extend(note(assignment));
        notes.extend(former.map(|(mac, vlan)| format!("its former address {mac} retains {vlan}")));

        let session = assignment
            .mac
            .as_ref()
            .and_then(|mac| sessions.with_vlan(mac));
        DeviceView {
            assignment,
            is_quarantined: own.iter().any(|it| it.left_out.is_empty()),
            observed_vlan: session.map_or(0, |session| session.vlan),
            notes,
        }
    });
    views.collect()
}

/// Adds where RADIUS hosts and switches differ from the cluster. `reports` is `None` if the
/// collector has not answered.
fn add_reports(views: &mut [DeviceView<'_>], site: &VlanSite, reports: Option<&[RadiusHost]>) {
    let settings = &site.documents.settings.value;
    let devices = site.declared.devices.iter();
    let ordered = devices.filter(|it| it.containment.ordered_ms != 0 && !settings.hosts.is_empty());
    let orders = BTreeMap::from_iter(ordered.map(|it| (&it.id, &it.containment)));

    for view in views {
        let Assignment { device, vlan, .. } = view.assignment;

        if let Some(host) = retaining_host(reports.unwrap_or_default(), device) {
            view.notes
                .push(format!("not in force: {host} gives it its former VLAN"));
        }

        let order = orders.get(device);
        let effect = order.and_then(|it| lasting_switch_effect(settings, reports, device, it));
        if let Some(effect) = effect.filter(|it| it.state < SwitchState::Quarantined) {
            view.is_quarantined &= !effect.is_left_out;
            view.notes.retain(|note| !effect.message.contains(note));
            view.notes.push(effect.message);
        } else if !view.is_quarantined && view.observed_vlan != 0 {
            let is_in_quarantine = view.observed_vlan == settings.quarantine_vlan;
            if is_in_quarantine || ![0, view.observed_vlan].contains(vlan) {
                view.notes
                    .push("its switch has it in another VLAN".to_owned());
            }
        }
    }
}

/// Why a device lacks the VLAN of its segment.
fn note(assignment: &Assignment) -> Option<String> {
    let planned = assignment.planned_vlan;

    if !assignment.problem.is_empty() {
        Some(assignment.problem.clone())
    } else if planned == assignment.vlan {
        None
    } else if planned == 0 {
        Some("stays until `ward vlan remove`".to_owned())
    } else if assignment.is_critical || assignment.due_vlan == planned {
        Some(format!("would get {planned} if it is included"))
    } else {
        Some(format!("would get {planned}"))
    }
}

impl Output for ListView<'_> {
    fn text(&self) -> String {
        let mut table = Table::new(&["DEVICE", "MAC", "SEGMENT", "ASSIGNED", "SEEN IN", "NOTE"]);
        for view in &self.devices {
            let assignment = view.assignment;
            let by_model = if assignment.is_by_model {
                " (by model)"
            } else {
                ""
            };
            let assigned = if view.is_quarantined && !self.has_reports {
                "not known".to_owned()
            } else if view.is_quarantined {
                format!("{} (quarantine)", self.quarantine_vlan)
            } else {
                cell(assignment.vlan)
            };

            table.row([
                assignment.device.clone(),
                assignment
                    .mac
                    .as_ref()
                    .map(Mac::to_string)
                    .unwrap_or_default(),
                format!("{}{by_model}", assignment.segment),
                assigned,
                cell(view.observed_vlan),
                view.notes.join("; "),
            ]);
        }

        let mut text = table.text() + &count_line(self.devices.len(), self.device_count, "device");
        let segments = Vec::from_iter(
            self.segments
                .iter()
                .map(|(name, vlan)| format!("{name} ({vlan})")),
        );
        text += &match segments.as_slice() {
            [] => "\nNo segment assigns its VLAN.\n".to_owned(),
            all => format!("\nSegments that assign their VLAN: {}.\n", all.join(", ")),
        };
        text += &match self.quarantine_vlan {
            0 => "There is no quarantine VLAN.\n".to_owned(),
            vlan => format!("The quarantine VLAN is {vlan}.\n"),
        };

        for (id, status) in &self.hosts {
            text += &format!(
                "{}\n",
                visible_value(&format!("RADIUS host {id}: {status}"))
            );
        }
        if self.hosts.is_empty() {
            text += "No RADIUS host is registered, so what your servers answer is not known.\n";
        }
        text
    }
}
