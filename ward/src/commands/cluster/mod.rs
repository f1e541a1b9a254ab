//! `ward cluster …`.

pub(crate) mod archive_format;
pub(crate) mod backups;
pub(crate) mod check;
mod collector_report;
pub(crate) mod confirm_time;
mod delivery;
mod disks;
mod failed_routes;
mod groups;
mod health;
pub(crate) mod local_node;
pub(crate) mod offline_allowance;
pub(crate) mod status;
pub(crate) mod transfer;
mod versions;

use clap::Subcommand;

use self::transfer::TransferArguments;
use crate::gateway_revocation::RevokeGatewayArguments;

/// What to ask of the cluster.
#[derive(Debug, Subcommand)]
pub(crate) enum ClusterVerb {
    /// Show leader, nodes and gateways, their problems, and how many nodes may fail.
    Status(check::CheckArguments),
    /// Make another node the leader, before you work on the host of this one.
    #[command(alias = "transfer")]
    TransferLeadership(TransferArguments),
    /// Confirm the time after a clock has jumped or a host was off, so that postponed destructions
    /// and deletions take place.
    ///
    /// Asks for confirmation at a terminal.
    ConfirmTime(confirm_time::ConfirmTimeArguments),
    /// Show the format in which core gateways archive, or switch to format 2.
    ///
    /// Format 2 takes less space, and stores devices with different retention apart. Programs
    /// before 0.4.0 cannot read it, and the switch cannot be undone. Asks for confirmation at a
    /// terminal.
    ArchiveFormat(archive_format::ArchiveFormatArguments),
    /// Show or set for how long gateways that cannot reach the KMS serve devices.
    ///
    /// It applies to all devices without an allowance of their own, and lists those of life support
    /// or unknown criticality that have a limit. A new cluster has none; one that was created
    /// before 0.5.0 has an hour.
    OfflineAllowance(offline_allowance::OfflineAllowanceArguments),
    /// Revoke a gateway that is lost, stolen or taken out of use.
    ///
    /// Asks for confirmation at a terminal.
    RevokeGateway(RevokeGatewayArguments),
    /// State that the former host of a revoked or replaced gateway is off, so that orders wait for
    /// it no longer.
    ///
    /// For a gateway with the fault IDENTITY_SHARED, it states that only one of its hosts is left.
    ///
    /// Ward cannot check this. Asks for confirmation at a terminal.
    ConfirmGatewayOff(RevokeGatewayArguments),
}
