//! `ward vlan …`: the VLANs that the hospital's RADIUS servers give to devices.

mod assign;
mod export;
mod hosts;
mod list;
mod quarantine;
mod reports;
mod results;
mod sessions;

use clap::{Args, Subcommand};

use self::assign::{AssignArguments, UnassignArguments};
use self::hosts::HostId;
use self::list::ListArguments;
use self::quarantine::QuarantineArguments;
use self::sessions::SessionsArguments;
use crate::arguments::GlobalOptions;
use crate::client::{call_kms, client};
use crate::error::Failure;
use crate::out_file::OutArguments;
use crate::radius::{self, Folder};

/// What to do with VLANs.
#[derive(Debug, Subcommand)]
pub(crate) enum VlanVerb {
    /// List the VLAN of each device, what `assign` would change, and the RADIUS hosts.
    List(ListArguments),
    /// Let RADIUS servers give the devices of a segment its VLAN.
    ///
    /// Devices that are life support or of unknown criticality are left out unless they are
    /// included, and so are those that they depend on. `ward vlan unassign` undoes it.
    Assign(AssignArguments),
    /// Leave the devices of a segment to the RADIUS servers' own rules.
    ///
    /// A device that would be left out of `assign` keeps its VLAN unless it is included.
    Unassign(UnassignArguments),
    /// Leave devices to the RADIUS servers' own rules, until their segment is assigned again.
    Remove(DeviceIds),
    /// Set the VLAN that isolated and revoked devices get.
    Quarantine(QuarantineArguments),
    /// List where switches have seen MAC addresses, from RADIUS accounting.
    Sessions(SessionsArguments),
    /// Write a CSV of MAC address, group and VLAN, for ISE, ClearPass and other servers.
    Export(OutArguments),
    /// Write the files that connect this host's FreeRADIUS to Ward. Needs root.
    Setup(Folder),
    /// Keep this host's FreeRADIUS current, and have switches end the sessions of isolated devices.
    ///
    /// It runs until it is stopped. FreeRADIUS answers without it, and without the cluster.
    Follow(Folder),
    /// Permit an application what `follow` needs, and expect its reports from now on.
    Register(HostId),
    /// Take that permission away, and expect no more reports.
    Unregister(HostId),
}

#[derive(Args, Debug)]
pub(crate) struct DeviceIds {
    /// The ids of the devices.
    #[arg(value_name = "DEVICE", required = true)]
    devices: Vec<String>,
}

pub(super) fn run(global: &GlobalOptions, verb: VlanVerb) -> Result<(), Failure> {
    // The host is not enrolled yet.
    if let VlanVerb::Setup(folder) = &verb {
        return hosts::setup(global.format(), folder);
    }
    call_kms(global, run_with_cluster(global, verb))
}

async fn run_with_cluster(global: &GlobalOptions, verb: VlanVerb) -> Result<(), Failure> {
    let client = &client(global)?;
    let format = global.format();

    match verb {
        VlanVerb::List(arguments) => list::run(client, format, &arguments).await,
        VlanVerb::Assign(arguments) => Box::pin(assign::assign(client, format, &arguments)).await,
        VlanVerb::Unassign(arguments) => {
            Box::pin(assign::unassign(client, format, &arguments)).await
        }
        VlanVerb::Remove(it) => assign::remove(client, format, &it.devices).await,
        VlanVerb::Quarantine(arguments) => quarantine::run(client, format, &arguments).await,
        VlanVerb::Sessions(arguments) => sessions::run(client, format, &arguments).await,
        VlanVerb::Export(out) => export::run(client, &out).await,
        VlanVerb::Setup(folder) => hosts::setup(format, &folder),
        VlanVerb::Follow(folder) => {
            Box::pin(radius::follow(client, &folder, &global.data_dir)).await
        }
        VlanVerb::Register(host) => hosts::register(client, format, &host).await,
        VlanVerb::Unregister(host) => hosts::unregister(client, format, &host).await,
    }
}
