//! `ward device …`.

use clap::Subcommand;
use common::text::nearest;
use inventory::{Fields, Row, edit};
use kms_client::Client;
use kms_client::model::{Inventory, NewDevice};
use segments::care;

use super::absence::{self, AbsenceArguments};
use super::arguments::{
    AllowanceArguments, ContainArguments, DevicesArguments, RetireArguments, RevokeArguments,
};
use super::contain;
use super::describe::{self, AnyName};
use super::export::{self, ExportArguments};
use super::import::{self, ImportArguments};
use super::list::{self, ListArguments};
use super::plaintext::{self, PlainArguments};
use super::relocate::{self, MoveArguments};
use super::report::{self, ReportArguments};
use super::update::{self, EnrollArguments, UpdateArguments};
use super::vex::{self, VexArguments};
use super::view::DeviceView;
use crate::arguments::GlobalOptions;
use crate::backup_wait;
use crate::client::client;
use crate::error::Failure;
use crate::file_routes::AllRoutesOption;
use crate::known_device::known;
use crate::notices::print_warnings;
use crate::offline_allowance::{DeviceAllowance, how_long};
use crate::output::{print, print_change, print_note};

/// What to do with devices.
#[derive(Debug, Subcommand)]
pub(crate) enum DeviceVerb {
    /// Enrol a device and make its key `device/ID`; `ward route add` also connects it.
    #[command(alias = "enroll")]
    Add(Box<EnrollArguments>),
    /// Change the inventory or offline allowance of devices; only what is given changes, and ''
    /// empties a field.
    #[command(alias = "update")]
    Edit(Box<UpdateArguments>),
    /// Assign a device to another edge gateway, with its routes.
    ///
    /// Key, archive and containment stay as they are. The certificate that the former gateway has
    /// for the device is refused from then on, and the new one gets its own.
    Move(MoveArguments),
    /// Take devices out of service: their routes are removed and their connections end.
    ///
    /// Their archive and history stay, and `add --anew` can use their ids again. Asks for
    /// confirmation at a terminal.
    Retire(RetireArguments),
    /// List devices and unknown hosts: what each is, when it was last seen, whom it talks to.
    List(ListArguments),
    /// Show one device: what was declared, what was observed, the progress of its containment.
    ///
    /// It lists the latest 32 orders and releases; the audit log has older ones.
    #[command(alias = "describe")]
    Show {
        #[command(flatten)]
        device: AnyName,
        #[command(flatten)]
        all: AllRoutesOption,
    },
    /// Say why a device does not get through, and what to do.
    ///
    /// The exit status is 0 whatever the cause; programs read `cause`, `reason` and `status` of the
    /// JSON.
    Diagnose(AnyName),
    /// Plan, show or end the absence of a device, in which it is not reported as silent.
    Absence(AbsenceArguments),
    /// Compare with the list of a maintenance system in CSV, and take its values.
    ///
    /// The columns may have any names: a mapping is proposed, confirmed once, and kept. Rows are
    /// matched by id, asset number, serial and MAC address; those that match no device are
    /// enrolled. An empty cell erases nothing. Unreadable rows and cells are left out, and the exit
    /// status is then 1.
    ///
    /// Lines that begin with `# ` are comments.
    Import(ImportArguments),
    /// Write devices as CSV, CSV for NetBox, or CycloneDX.
    Export(ExportArguments),
    /// Write a CSAF VEX document: which vulnerabilities affect a device, and what Ward mitigates.
    ///
    /// It names the routes and policies in force, the evidence, and what stays in clear. A device
    /// that no advisory concerns has no document.
    Vex(VexArguments),
    /// Report which devices are missing, unknown or changed since the last signed report; sign it.
    #[command(alias = "report")]
    Reconcile(ReportArguments),
    /// Contain devices; the order replaces the one in force.
    ///
    /// At a terminal it first says what stops and whom to call, and asks if a device is life
    /// support or has a clinical contact. Each device has its own result; the exit status is 1 if
    /// any has failed.
    Contain(ContainArguments),
    /// End the containment of devices.
    Release(DevicesArguments),
    /// Revoke devices permanently: flows, identity and new data keys; their archive stays readable.
    ///
    /// Asks for confirmation at a terminal.
    Revoke(RevokeArguments),
    /// Set for how long gateways that cannot reach the KMS serve a device.
    #[command(alias = "allowance", hide = true)]
    OfflineAllowance(AllowanceArguments),
    /// Let a device's connections go to its server in plain text while no core can forward them.
    /// Another operator must approve it.
    ///
    /// Applies only to routes with `plain` in their edge's gateway.toml. Repeat exactly the same
    /// command once it is approved.
    #[command(alias = "plain")]
    AllowPlaintext(PlainArguments),
}

impl DeviceVerb {
    /// The devices that were named, for orders that take several.
    fn devices(&self) -> Option<&DevicesArguments> {
        let (Self::Contain(ContainArguments { devices, .. })
        | Self::Release(devices)
        | Self::Retire(RetireArguments { devices, .. })
        | Self::Revoke(RevokeArguments { devices, .. })) = self
        else {
            return None;
        };
        Some(devices)
    }

    pub(crate) fn names_several(&self) -> bool {
        self.devices().is_some_and(|devices| devices.ids.len() > 1)
    }

    /// What one argument alone does not show to be wrong.
    pub(crate) fn conflict(&self) -> Option<String> {
        if let Some(problem) = self.devices()?.conflict() {
            return Some(problem);
        }
        let Self::Contain(contain) = self else {
            return None;
        };
        contain.level.conflict(&contain.service)
    }
}

pub(crate) async fn run(global: &GlobalOptions, verb: DeviceVerb) -> Result<(), Failure> {
    let client = client(global)?;
    let client = &client;
    let format = global.format();
    match verb {
        DeviceVerb::List(arguments) => list::run(client, format, &arguments).await,
        DeviceVerb::Show { device, all } => describe::run(client, format, &device, all).await,
        DeviceVerb::Diagnose(device) => describe::diagnose(client, format, &device).await,
        DeviceVerb::Absence(arguments) => absence::run(client, format, &arguments).await,
        DeviceVerb::Import(arguments) => import::run(client, format, &arguments).await,
        DeviceVerb::Export(arguments) => export::run(client, &arguments).await,
        DeviceVerb::Vex(arguments) => vex::run(client, format, &arguments).await,
        DeviceVerb::Reconcile(arguments) => report::run(client, format, &arguments).await,
        DeviceVerb::Contain(arguments) => contain::contain(global, client, arguments).await,
        DeviceVerb::Revoke(arguments) => contain::revoke(global, client, arguments).await,
        DeviceVerb::Retire(arguments) => contain::retire(global, client, arguments).await,
        DeviceVerb::Release(devices) => contain::release(global, client, &devices.ids).await,
        DeviceVerb::Move(arguments) => relocate::run(client, format, &arguments).await,
        DeviceVerb::Add(device) => {
            let id = &device.id;
            let change = format!("{id} is enrolled; `ward route add {id}` connects it");
            print_change(format, &enroll(client, *device).await?, change)
        }
        DeviceVerb::AllowPlaintext(arguments) => {
            let id = arguments.device.id.as_str();
            let view = known(client, id, plaintext::run(client, &arguments)).await?;
            print(format, &view).and_then(|()| view.check(&arguments))
        }
        DeviceVerb::Edit(arguments) => update::run(client, format, &arguments).await,
        DeviceVerb::OfflineAllowance(arguments) => {
            let id = arguments.device.id.as_str();
            let device = known(client, id, arguments.seconds.set(client, id)).await?;
            let time = how_long(device.offline_allowance);
            let change = format!("{id} is served {time} by gateways that cannot reach the KMS");
            print_change(format, &DeviceView::from(device), change)
        }
    }
}

/// Enrols a device. Warns if its gateway does not exist yet, since any other one is refused.
async fn enroll(client: &Client, arguments: EnrollArguments) -> Result<DeviceView, Failure> {
    let replace_revoked = arguments.replace_revoked;
    let changes = arguments.inventory.changes();
    let fields = arguments.inventory.fields();
    edit::check(&changes)?;
    arguments.inventory.warn_of_unknown_values();
    let device = new_device(arguments, fields.inventory());
    if let Some(edge) = &device.gateway {
        print_warnings(
            care::guard(
                client,
                care::Change::Move {
                    device: &device.id,
                    edge,
                },
            )
            .await?,
        );
    }
    let declared = [(device.id.as_str(), changes.clone())].into();
    print_warnings(care::guard_fields(client, &declared).await?);

    let device = if replace_revoked {
        let change = care::Change::EnrollAgain {
            device: &device.id,
            criticality: &device.inventory.criticality,
        };
        print_warnings(care::guard(client, change).await?);
        client.reenroll_device(&device).await?
    } else {
        client.enroll_device(&device).await?
    };
    if replace_revoked {
        backup_wait::wait_or_warn(client).await
    } else {
        backup_wait::warn_if_failing(client).await
    }
    if let Some(gateway) = &device.gateway
        && let Ok(report) = client.cluster_report().await
    {
        let ids = report.status.gateways.iter().map(|gateway| &*gateway.id);
        let known: Vec<_> = ids.chain(report.groups.names()).collect();
        if !known.contains(&&**gateway) {
            let meant = nearest(gateway, known).map(|id| format!("; did you mean {id}?"));
            print_note(format_args!(
                "no gateway {gateway} is known, and no other one serves {}{}",
                device.id,
                meant.unwrap_or_default()
            ));
        }
    }
    if fields.document(0) != Fields::default().document(0) {
        let updated = edit::update_device(client, &device.id, &changes, None).await;
        let partly = format!(
            "{} is enrolled, without kind, contact and asset number",
            device.id
        );
        updated.map_err(|error| Failure::from(error).of(partly))?;
    }
    let row = Row {
        declared: fields,
        ..Row::default()
    };
    Ok(DeviceView::from(device).with_row(&row))
}

fn new_device(arguments: EnrollArguments, inventory: Inventory) -> NewDevice {
    NewDevice {
        id: arguments.id.to_string(),
        inventory,
        gateway: Some(arguments.gateway).filter(|gateway| !gateway.is_empty()),
        offline_allowance: arguments.offline_allowance.and_then(DeviceAllowance::own),
    }
}
