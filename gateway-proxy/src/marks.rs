//! The marks that packets have in the kernel of a box, for its firewall rules.

/// A route has taken it from the device. `W`, which nobody else is likely to use.
pub const TAKEN: u32 = 0x57;

/// Any other frame to the box. The interface does not identify them: with `br_netfilter`, bridged
/// frames pass the same hook.
pub const RECEIVED: u32 = 0x58;

/// The gateway sends it for a reverse route. It leaves by the device's port, or not at all.
pub const DECRYPTED: u32 = 0x59;

/// It goes to a route's server, and nftables has found that it belongs to no route.
pub const UNROUTED: u32 = 0x5a;
