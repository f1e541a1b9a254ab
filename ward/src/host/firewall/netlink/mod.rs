//! Reads the kernel's network state over netlink, which starts no process. Changes are left to
//! `nft`, `ip` and `tc`.

pub(super) mod message;
pub(super) mod nftables;
pub(super) mod notifications;
pub(super) mod routing;
pub(super) mod socket;
pub(super) mod subscription;
