//! The kinds of step at the bed with a box. Their lines begin with `inline`.

use strum::{Display, EnumIter};

/// One action of a person or of the surroundings.
#[derive(Clone, Copy, Debug, Default, Display, EnumIter, PartialEq, Eq, PartialOrd, Ord)]
#[strum(serialize_all = "kebab-case")]
pub enum Action {
    #[default]
    #[strum(serialize = "route add")]
    RouteAdd,
    #[strum(serialize = "route edit")]
    RouteEdit,
    #[strum(serialize = "route remove")]
    RouteRemove,
    #[strum(serialize = "device contain")]
    Contain,
    #[strum(serialize = "device release")]
    Release,
    #[strum(serialize = "segment allow")]
    Allow,
    #[strum(serialize = "segment enforce")]
    Enforce,
    #[strum(serialize = "segment audit")]
    Audit,
    /// `GATEWAY`: `ward gateway upgrade` on its host.
    Upgrade,
    /// `GATEWAY`: `ward gateway firewall-rules --prune` on its host.
    Prune,
    /// `GATEWAY`: `nft flush ruleset` on its host.
    Flush,
    /// `GATEWAY N`: its host loses one table of nftables.
    DeleteTable,
    /// `GATEWAY N`: its host loses one routing rule that a new host does not have.
    DeleteRoutingRule,
    /// `GATEWAY FIREWALL`
    LoadFirewall,
    /// `GATEWAY`
    UnloadFirewall,
    /// `UNIT TERM` or `UNIT KILL`: it stays down during the next steps.
    Stop,
    /// `UNIT`
    Start,
    /// `UNIT TERM` or `UNIT KILL`
    Restart,
    /// `HOST SECONDS`: the cable of the box's uplink or of the device is pulled for so long.
    Unplug,
    /// `DEVICE NEIGHBOUR`: the last parts of their new addresses.
    Addresses,
    /// `STREAM`: it is sent from now on, also without a route.
    Begin,
    /// `STREAM`: it is sent only while it has a route.
    End,
    /// `MESSAGE…`: the further answers that the receivers of routes send from now on.
    Answers,
    /// `core`: its host loads the tables that it had at the former such step, as from an
    /// `/etc/nftables.conf` into which somebody has saved them.
    LoadSavedTables,
}
