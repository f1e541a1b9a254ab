//! The health of the cluster and its nodes, as `ward cluster status` words it.

use std::fmt;
use std::time::Duration;

use common::status::Status;
use kms_client::model::{ClusterHealth, NodeStatus};

use crate::screen;

#[derive(Debug, PartialEq, Eq)]
pub(super) enum State {
    Healthy,
    /// It reports no problem of its own, and no leader confirms that it takes part.
    NoLeader,
    CatchingUp,
    /// It has caught up for the first time, and votes after the second.
    CaughtUp(Duration, Duration),
    Failing(Vec<String>),
}

impl State {
    pub(super) fn of(
        node: &NodeStatus,
        problems: Vec<String>,
        health: Option<&ClusterHealth>,
    ) -> Self {
        if !problems.is_empty() {
            return Self::Failing(problems);
        }
        if health.is_some_and(|health| health.told_by.is_none()) {
            return Self::NoLeader;
        }
        match (node.voter, node.steady, health) {
            (true, _, _) | (_, _, None) => Self::Healthy,
            (false, None, Some(_)) => Self::CatchingUp,
            (false, Some(elapsed), Some(health)) => Self::CaughtUp(elapsed, health.steady_needed),
        }
    }
}

impl fmt::Display for State {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Healthy => out.write_str("healthy"),
            Self::NoLeader => out.write_str("without a leader"),
            Self::CatchingUp => out.write_str("catching up"),
            Self::CaughtUp(caught_up, needed) => {
                let caught_up = caught_up.as_secs();
                let needed = needed.as_secs();
                write!(out, "caught up for {caught_up} of {needed} s")
            }
            Self::Failing(problems) => out.write_str(&problems.join(", ")),
        }
    }
}

/// The cluster as a whole, in a line: how many voters may fail, and which nodes have problems.
pub(super) fn summary<'a>(
    health: Option<&ClusterHealth>,
    nodes: impl Iterator<Item = (String, &'a State)>,
) -> String {
    let Some(health) = health else {
        return String::new();
    };
    if health.told_by.is_none() {
        let tolerance = screen::choose("", "; no voter may fail");
        return format!("not healthy: no leader answers{tolerance}\n");
    }
    let failing = nodes.filter(|(_, state)| matches!(state, State::Failing(_)));
    let failing: Vec<_> = failing
        .map(|(name, state)| format!("{name} {state}"))
        .collect();
    let may_fail = match health.failure_tolerance {
        0 => screen::choose("one more failed voter can stop it", "no voter may fail").to_owned(),
        1 => "1 voter may fail".to_owned(),
        more => format!("{more} voters may fail"),
    };
    let status = if health.healthy {
        Status::observed_now("healthy")
    } else {
        Status::bad(format!("not healthy: {}", failing.join("; ")), "")
    };
    format!("{status}; {may_fail}\n")
}

#[cfg(test)]
mod tests {
    use kms_client::model::NodeRole;
    use net::identity::NodeId;

    use super::*;

    fn node(voter: bool, caught_up_ms: Option<u64>) -> NodeStatus {
        NodeStatus {
            id: NodeId(2),
            api_address: String::new(),
            role: NodeRole::Follower,
            sealed: false,
            applied_index: 0,
            pid: None,
            join_address: String::new(),
            voter,
            ailments: Vec::new(),
            last_contact: Some(Duration::from_millis(12_900)),
            lag_entries: None,
            steady: caught_up_ms.map(Duration::from_millis),
            format_known: None,
        }
    }

    fn health(healthy: bool, failure_tolerance: u32, reporter: Option<NodeId>) -> ClusterHealth {
        ClusterHealth {
            healthy,
            failure_tolerance,
            steady_needed: Duration::from_secs(5),
            told_by: reporter,
        }
    }

    #[test]
    fn a_node_is_healthy_only_if_a_leader_confirms_it() {
        let check = |node: &NodeStatus, expected: &str| {
            let state = State::of(node, Vec::new(), Some(&health(true, 1, Some(NodeId(1)))));
            assert_eq!(state.to_string(), expected);
        };
        check(&node(true, Some(60_000)), "healthy");
        check(&node(false, None), "catching up");
        check(&node(false, Some(3_999)), "caught up for 3 of 5 s");
        let alone = State::of(&node(true, None), Vec::new(), Some(&health(false, 0, None)));
        assert_eq!(alone, State::NoLeader);
    }

    #[test]
    fn the_summary_names_failing_nodes_and_how_many_more_may_fail() {
        let state = |problems| State::of(&node(true, None), problems, None);
        let states = [state(Vec::new()), state(vec!["does not answer".to_owned()])];
        let names = ["node-1", "node-2"].map(str::to_owned);
        let text = |health: &ClusterHealth| {
            let nodes = names.iter().cloned().zip(&states);
            summary(Some(health), nodes)
        };
        let by = Some(NodeId(1));
        assert_eq!(text(&health(true, 2, by)), "healthy; 2 voters may fail\n");
        assert_eq!(
            text(&health(false, 0, by)),
            "not healthy: node-2 does not answer; no voter may fail\n"
        );
        assert!(text(&health(false, 0, None)).contains("no leader answers"));
    }
}
