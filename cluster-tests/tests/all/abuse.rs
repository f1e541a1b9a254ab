//! Abuse of a gateway's ports.

use std::path::Path;
use std::time::Duration;

use cluster_harness::scenario::abuse;

/// Mutations: a core without a limit on handshakes, or an accept loop that ends without a
/// descriptor.
#[test]
#[ignore = "ci, alone: loads the machine"]
fn devices_are_served_while_others_abuse_the_gateways() {
    let dir = tempfile::tempdir().expect("a temporary folder");
    let size = abuse::Size {
        clients: 1_000,
        time: Duration::from_secs(3),
    };
    let ward = Path::new(env!("CARGO_BIN_EXE_ward-cluster"));
    let phases = abuse::run(ward, dir.path(), size);
    eprintln!("{}", abuse::HEADING);
    for phase in &phases {
        eprintln!("{phase}");
    }
    phases.iter().for_each(abuse::Phase::check);
}
