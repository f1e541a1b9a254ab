//! Five nodes, one of which fails permanently: it is removed and replaced, and no write fails.

use serde_json::Value;

use crate::harness::wait_for;
use crate::nodes::{Nodes, Writer};

/// Waits for this failure tolerance; returns the status of one node at that time.
fn until_tolerance(nodes: &Nodes, tolerance: u64, node_id: u64) -> Option<Value> {
    wait_for("the tolerance", || {
        let status = nodes.status()?;
        let reported = status["nodes"].as_array()?.clone();
        let node = reported.into_iter().find(|node| node["node_id"] == node_id);
        (status["failure_tolerance"] == tolerance).then_some(node)
    })
}

// Mutations: a tolerance that counts all voters stays at 2; one that counts removed nodes is 1 of
// four after the removal only by accident, and the third wait detects it.
#[test]
#[ignore = "ci: real processes"]
fn a_dead_node_of_five_is_replaced_while_writes_continue() {
    let mut nodes = Nodes::of(5);
    let writer = Writer::start(&nodes, "replace");

    nodes.kill(5);
    let dead = until_tolerance(&nodes, 1, 5).unwrap();
    assert_eq!(dead["healthy"], false, "{dead}");
    // Every node reports it in its metrics as well.
    for number in 1..=4 {
        let reported = |name: &str| nodes.metric(number, name);
        let tolerance = reported("ward_cluster_failure_tolerance");
        assert_eq!(tolerance.as_deref(), Some("1"), "node {number}");
        let dead = reported("ward_node_healthy{node=\"5\"}");
        assert_eq!(dead.as_deref(), Some("0"), "node {number}");
    }
    let removed = nodes.json(&["node", "remove", "5"]);
    assert_eq!(removed["voters"], serde_json::json!([1, 2, 3, 4]));
    nodes.until_healthy(4, 1);

    let number = nodes.add();
    assert_eq!(number, 6, "ids are never given twice");
    nodes.until_healthy(5, 2);

    // Two nodes may fail now, and do, including the leader.
    let leader = wait_for("a leader", || nodes.status()?["leader"].as_u64());
    let other = [6, 1].into_iter().find(|node| *node != leader).unwrap();
    nodes.kill(leader);
    nodes.kill(other);
    until_tolerance(&nodes, 0, other);
    let written = writer.finish(&nodes);
    println!(
        "{} writes, the longest took {:?}",
        written.keys.len(),
        written.longest
    );
    assert!(written.keys.len() > 10, "{}", written.keys.len());
}
