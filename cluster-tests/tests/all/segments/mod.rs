//! Segments with the kernel's nftables in network namespaces, with Aerleon, and with FreeRADIUS.

#![expect(clippy::unwrap_used, reason = "a test that fails says where")]

mod exports;
mod port;
mod router;
mod vlans;

use cluster_harness::network::namespaces::Network;

fn is_possible() -> bool {
    let has_nft = std::process::Command::new("nft").arg("-v").output().is_ok();
    if !(Network::is_possible() && has_nft) {
        testkit::skip("segments (network namespaces and nftables)");
        return false;
    }
    true
}
