//! Prints what devices observe while the certificate authority is rotated.

use std::path::{Path, PathBuf};

use cluster_harness::scenario::authority;

#[derive(clap::Args)]
pub(super) struct Arguments {
    /// Open connections of each of the four devices.
    #[arg(long, default_value_t = 25)]
    flows: usize,
    /// The program of one edge and one core; `.ci/versions` builds it.
    #[arg(long, default_value = "target/versions/741cdddd")]
    released: PathBuf,
}

pub(super) fn run(ward: &Path, dir: &Path, arguments: &Arguments) {
    let released = arguments.released.canonicalize();
    let released = released.expect("run .ci/versions, or give --released FILE");
    let counts = authority::run(ward, Some(&released), dir, arguments.flows);
    let counts = counts.expect("faketime is installed");
    println!(
        "{} flows, {} cut; {} new connections, {} refused; old audit logs, a backup and a \
         certificate of destruction verify",
        counts.flows, counts.cut, counts.opened, counts.refused
    );
    assert_eq!((counts.cut, counts.refused), (0, 0));
}
