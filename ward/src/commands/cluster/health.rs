//! The verdicts on nodes and gateways, in the short forms of `ward cluster status`.

use kms_client::health::{FailingNode, Problem, Verdict};

use crate::screen;

/// The cell of a node or a gateway in the column HEALTH.
pub(super) fn cell(verdict: &Verdict) -> String {
    match verdict {
        Verdict::Good(_) => "healthy".to_owned(),
        Verdict::Problem(Problem::NodeUnconfirmed) => "without a leader".to_owned(),
        Verdict::Problem(Problem::NodeCatchingUp { caught_up, needed }) => match caught_up {
            Some(time) => format!("caught up for {} of {} s", time.as_secs(), needed.as_secs()),
            None => "catching up".to_owned(),
        },
        Verdict::Problem(problem) => problem.to_string(),
    }
}

/// The nodes as a whole, in a line: which have problems, and how many voters may fail. `name_of`
/// names a node by its member id.
pub(super) fn summary(
    verdict: &Verdict,
    failure_tolerance: u32,
    name_of: impl Fn(u64) -> String,
) -> String {
    let may_fail = match failure_tolerance {
        0 => screen::choose("one more failed voter can stop it", "no voter may fail").to_owned(),
        1 => "1 voter may fail".to_owned(),
        more => format!("{more} voters may fail"),
    };

    // A pipe keeps the released ending, also of a cluster that has stopped.
    let stopped_ending = screen::choose("", "; no voter may fail");
    let listed = |failing: &[FailingNode]| {
        let named = |node: &FailingNode| format!("{} {}", name_of(node.id), node.faults_text());
        failing.iter().map(named).collect::<Vec<_>>().join("; ")
    };

    match verdict {
        Verdict::Good(_) => format!("healthy; {may_fail}\n"),
        Verdict::Problem(Problem::NoLeader { .. }) => {
            format!("not healthy: no leader answers{stopped_ending}\n")
        }
        Verdict::Problem(Problem::NotServing { failing }) => {
            let failing = listed(failing);
            format!("not healthy: {failing}; the cluster serves no keys{stopped_ending}\n")
        }
        Verdict::Problem(Problem::NodesFailing { failing, .. }) => {
            format!("not healthy: {}; {may_fail}\n", listed(failing))
        }
        Verdict::Problem(Problem::CheckFailed { cause, .. }) => {
            format!("not healthy: {cause}; {may_fail}\n")
        }
        Verdict::Problem(problem) => format!("{problem}; {may_fail}\n"),
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use common::status::Status;
    use kms_client::health::{NodeFault, NodeFaultKind};

    use super::*;

    fn good() -> Verdict {
        Status::observed_now("it answered").into()
    }

    #[test]
    fn the_health_of_a_node_is_worded() {
        let learner = |caught_up_ms: Option<u64>| {
            Verdict::Problem(Problem::NodeCatchingUp {
                caught_up: caught_up_ms.map(Duration::from_millis),
                needed: Duration::from_secs(5),
            })
        };

        assert_eq!(cell(&good()), "healthy");
        assert_eq!(cell(&learner(None)), "catching up");
        assert_eq!(cell(&learner(Some(3_999))), "caught up for 3 of 5 s");
        assert_eq!(cell(&Problem::NodeUnconfirmed.into()), "without a leader");
    }

    #[test]
    fn the_summary_names_failing_nodes_and_how_many_more_may_fail() {
        let text = |verdict: Verdict, spare| summary(&verdict, spare, |id| format!("node-{id}"));
        let second = FailingNode {
            id: 2,
            address: String::new(),
            faults: vec![NodeFault {
                kind: NodeFaultKind::Unreachable,
                last_contact: None,
            }],
        };
        let one_failing = Problem::NodesFailing {
            failing: vec![second],
            failure_tolerance: 0,
        };
        let no_leader = Problem::NoLeader { failing: vec![] };

        assert_eq!(text(good(), 2), "healthy; 2 voters may fail\n");
        assert_eq!(
            text(one_failing.into(), 0),
            "not healthy: node-2 does not answer; no voter may fail\n"
        );
        assert!(text(no_leader.into(), 0).contains("no leader answers"));
        assert_eq!(
            text(Status::bad("a log is lost", "mount it").into(), 1),
            "not healthy: a log is lost; 1 voter may fail\n"
        );
    }
}
