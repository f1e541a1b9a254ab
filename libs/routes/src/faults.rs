//! The reasons of a gateway's faults. Gateways report them, nodes add some, and the manual's page
//! of errors is made from their comments.

/// Several gateways of the group have the floating address. Permit VRRP (IP protocol 112) between
/// their hosts. It also shows for up to 5 s after the active host has failed.
pub const ADDRESS_CONFLICT: &str = "ADDRESS_CONFLICT";

/// The host no longer has a listener's address, and `floating` does not name it.
pub const ADDRESS_LOST: &str = "ADDRESS_LOST";

/// None of the group's running gateways has the floating address. Check keepalived and the cables.
pub const ADDRESS_UNASSIGNED: &str = "ADDRESS_UNASSIGNED";

/// A folder of `[[archive.adopt]]` is missing, or the cluster refuses it. `ward gateway status`
/// says why.
pub const ADOPTION_FAILED: &str = "ADOPTION_FAILED";

/// Closed segments do not reach the share or the S3 store. Devices are served and archived, and the
/// copy catches up by itself.
pub const ARCHIVE_COPY_FAILING: &str = "ARCHIVE_COPY_FAILING";

/// The archive has lost a segment, its ledger or a file of data keys, or one is damaged. The core
/// goes on archiving. Destroy no key version until you have copied the files back, or accepted
/// their loss with `ward store accept`.
pub const ARCHIVE_DAMAGED: &str = "ARCHIVE_DAMAGED";

/// A `capacity_gib` is used up. A full archive deletes nothing to make room.
pub const ARCHIVE_FULL: &str = "ARCHIVE_FULL";

/// The archive's folder is missing, hangs, or is not the one that the core used before. Messages go
/// to the spool meanwhile. Mount the disk.
pub const ARCHIVE_MISSING: &str = "ARCHIVE_MISSING";

/// The archive's disk is full, or refuses writes. `fail_mode` decides whether devices continue.
pub const ARCHIVE_STALLED: &str = "ARCHIVE_STALLED";

/// Another firewall on a box drops the device's traffic that has no route, such as alarms.
pub const BRIDGE_BLOCKED: &str = "BRIDGE_BLOCKED";

/// A box is plugged in the wrong way round. Its routes get no answer.
pub const CABLES_SWAPPED: &str = "CABLES_SWAPPED";

/// The cores refuse a device's certificate as expired. Check the clocks and the KMS.
pub const CERTIFICATE_EXPIRED: &str = "CERTIFICATE_EXPIRED";

/// The gateway could not store a certificate that a rotation of the authority needs. Make its
/// folders writable before it restarts.
pub const CERTIFICATE_NOT_STORED: &str = "CERTIFICATE_NOT_STORED";

/// The gateway's certificate is of a retired authority, and only open connections work. Enrol it
/// again.
pub const CERTIFICATE_RETIRED: &str = "CERTIFICATE_RETIRED";

/// The clock of a core differs from the cluster's by more than five minutes, so archived objects
/// get wrong times.
pub const CLOCK_WRONG: &str = "CLOCK_WRONG";

/// No core gateway answers. With `partly_served`, only some routes lack theirs, and `ward gateway
/// status` names that core.
pub const CORE_UNREACHABLE: &str = "CORE_UNREACHABLE";

/// The gateway was revoked.
pub const DENIED: &str = "DENIED";

/// The settings name a device that is not enrolled.
pub const DEVICE_NOT_FOUND: &str = "DEVICE_NOT_FOUND";

/// The firewall rules were loaded by hand, so nothing would notice their removal. Enable
/// `ward-gateway-rules-follow`.
pub const FIREWALL_UNCONFIRMED: &str = "FIREWALL_UNCONFIRMED";

/// Another firewall on a box or router drops a route's packets. Ward notices that only after a
/// packet is lost.
pub const HOST_FIREWALL: &str = "HOST_FIREWALL";

/// Several hosts have run with this gateway's identity, such as a cloned virtual machine. Switch
/// the copy off, and run `ward cluster confirm-gateway-off`.
pub const IDENTITY_SHARED: &str = "IDENTITY_SHARED";

/// The archive is not the one that the cluster has recorded, as after restoring an older copy. Run
/// `ward archive verify`.
pub const LEDGER_DIVERGED: &str = "LEDGER_DIVERGED";

/// DNS fails, so the gateway uses the last known addresses, also after a restart.
pub const NAME_SERVER_FAILED: &str = "NAME_SERVER_FAILED";

/// A box or router serves its routes, but would pass plain text after a flush of nftables. Restart
/// `ward-gateway-rules-follow`. A box needs `tc` and the modules `sch_ingress` and `cls_bpf`. A
/// router needs `xfrm_user`, and no other program may mark its routes' packets.
pub const NO_BACKSTOP: &str = "NO_BACKSTOP";

/// A device has no certificate yet. Check that it is enrolled at this edge, and the KMS.
pub const NO_CERTIFICATE: &str = "NO_CERTIFICATE";

/// The KMS gives no data key for a device, so its messages wait in memory. Do not restart the core:
/// it would lose them.
pub const NO_DATA_KEY: &str = "NO_DATA_KEY";

/// keepalived does not check this gateway, or its link to the devices is down.
pub const NO_FAILOVER: &str = "NO_FAILOVER";

/// A route's firewall rules are not loaded. A router then passes its traffic unencrypted, and a box
/// that has loaded none since its boot passes nothing. Enable `ward-gateway-rules-follow`.
pub const NO_FIREWALL_RULES: &str = "NO_FIREWALL_RULES";

/// The KMS has never answered this gateway. Or devices have an offline allowance, and the KMS was
/// away for longer, or has not answered since the host booted.
pub const NO_LEASE: &str = "NO_LEASE";

/// A service with `keep_source` has several cores, and only this one can serve it. Give the service
/// only this core.
pub const NO_SPARE: &str = "NO_SPARE";

/// Routes fail here that work at the other edge, so this one leaves the floating address to it.
/// `ward cluster status` names the cause.
pub const PARTNER_DOES_BETTER: &str = "PARTNER_DOES_BETTER";

/// A route cannot be applied. `ward route list --state failed` says why.
pub const ROUTE_NOT_APPLIED: &str = "ROUTE_NOT_APPLIED";

/// A box cannot look up a server's host name, or listen at one of its addresses. The device may
/// reach that server unencrypted.
pub const SERVER_UNGUARDED: &str = "SERVER_UNGUARDED";

/// The state folder is not the one that the gateway used before. It fills a new one from the KMS:
/// see `ward store list`.
pub const STATE_MISSING: &str = "STATE_MISSING";

/// The state folder cannot be written. The gateway enforces new orders, but confirms none, and
/// forgets them at a restart.
pub const STATE_NOT_SAVED: &str = "STATE_NOT_SAVED";

/// The gateway has started with a damaged `routes.json` or `containment.toml`. It lacks those
/// routes or orders until it reaches the KMS.
pub const STATE_UNREADABLE: &str = "STATE_UNREADABLE";
