//! Many members of edge groups. `just scenario members` measures the same with 2 000.

use std::path::Path;
use std::time::Duration;

use cluster_harness::scenario::members::{self, Size};

const WARD: &str = env!("CARGO_BIN_EXE_ward-cluster");

/// Every member that took part would add an entry, and one that is off would keep an order pending.
#[test]
#[ignore = "ci: real processes"]
fn an_order_and_a_route_edit_take_few_entries_and_all_members_return_after_cold_starts() {
    let dir = tempfile::tempdir().expect("a temporary folder");
    let size = Size {
        members: 30,
        rounds: 6,
        idle: Duration::ZERO,
    };
    let report = members::run(Path::new(WARD), dir.path(), size);
    for series in [&report.orders, &report.route_edits] {
        assert!((3.0..=10.0).contains(&series.entries_each), "{report:?}");
    }
}
