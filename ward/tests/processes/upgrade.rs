//! Nodes go to a newer version one after the other, across a change of the state's format: with two
//! builds of the tool, of which the newer knows one format more and writes what the older cannot
//! read.

use std::path::Path;

use testkit::builds;

use crate::harness::{WARD, reason_of, wait_for};
use crate::nodes::{Nodes, Writer};

fn format_of(nodes: &Nodes) -> u64 {
    wait_for("the format", || nodes.status()?["format_version"].as_u64())
}

// Mutations: a leader that raises the format before all nodes support it stops those that do not;
// snapshots or logs marked with the newest supported format, not that of their content, lock the
// older build out too early; a log not marked with its format is finally reported as damaged.
#[test]
#[ignore = "release-check: other versions"]
fn three_nodes_go_to_a_newer_format_one_by_one_and_no_write_fails() {
    let Some(newer) = builds::find(builds::NEWER) else {
        return;
    };
    let older = Path::new(WARD);
    let mut nodes = Nodes::of(3);
    let before = format_of(&nodes);
    let writer = Writer::start(&nodes, "upgrade");
    for number in 1..=3 {
        assert_eq!(format_of(&nodes), before, "before node {number}");
        nodes.stop(number);
        nodes.start(number, &newer);
        nodes.until_healthy(3, 1);
        if number == 1 {
            // Not yet raised: a downgrade is possible.
            nodes.stop(number);
            nodes.start(number, older);
            nodes.until_healthy(3, 1);
            nodes.stop(number);
            nodes.start(number, &newer);
            nodes.until_healthy(3, 1);
        }
    }
    wait_for("the newer format", || {
        (format_of(&nodes) == before + 1).then_some(())
    });
    let written = writer.finish(&nodes);
    println!(
        "{} writes, the longest took {:?}",
        written.keys.len(),
        written.longest
    );
    assert!(written.keys.len() > 10, "{}", written.keys.len());

    // From here on a downgrade is refused, with the reason.
    nodes.stop(2);
    let stderr = nodes.refused(2, older);
    assert_eq!(reason_of(&stderr), "VERSION_NEWER", "{stderr}");
    nodes.start(2, &newer);
    nodes.until_healthy(3, 1);

    // Nor does one of the older version join: it is sent entries that it cannot read, by a leader
    // whose address it never received.
    let late = nodes.enroll();
    let stderr = nodes.refused(late, older);
    assert_eq!(reason_of(&stderr), "VERSION_NEWER", "{stderr}");
}
