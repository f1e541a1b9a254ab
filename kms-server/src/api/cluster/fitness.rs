//! Finds the member that is best able to lead, before leadership is transferred.

use futures::StreamExt;
use futures::stream::FuturesOrdered;

use crate::api::context::NodeContext;
use crate::raft::peer::LeaderFitness;
use crate::state::NodeId;

/// The fittest voter, if it is fitter than `than`; of several, the one with the most log entries.
pub(crate) async fn better_leader(node: &NodeContext, than: LeaderFitness) -> Option<NodeId> {
    let found = fittest(node, node.replica.transfer_targets(), than).await;
    found.map(|(_, candidate)| candidate)
}

/// The first of the fittest candidates with its fitness, if it is fitter than `than`.
pub(crate) async fn fittest(
    node: &NodeContext,
    candidates: Vec<NodeId>,
    than: LeaderFitness,
) -> Option<(LeaderFitness, NodeId)> {
    let candidates = candidates.into_iter();
    first_fittest(
        candidates.map(async |candidate| (fitness_of(node, candidate).await, candidate)),
        than,
    )
    .await
}

/// Queries all at once, since each may be slow, and does not wait for the candidates behind one
/// that is fit.
async fn first_fittest(
    queries: impl Iterator<Item: Future<Output = (LeaderFitness, NodeId)>>,
    than: LeaderFitness,
) -> Option<(LeaderFitness, NodeId)> {
    let mut responses: FuturesOrdered<_> = queries.collect();
    let mut best = None;
    while let Some((fitness, candidate)) = responses.next().await {
        if fitness > best.map_or(than, |(fitness, _)| fitness) {
            best = Some((fitness, candidate));
        }
        if fitness == LeaderFitness::Fit {
            break;
        }
    }
    best
}

pub(crate) async fn fitness_of(node: &NodeContext, member: NodeId) -> LeaderFitness {
    match node.replica.member(member) {
        Some(known) => node.peers.fitness(member, &known).await,
        None => LeaderFitness::Unable,
    }
}

#[cfg(test)]
mod tests {
    use std::future::{pending, ready};

    use LeaderFitness::{ClockWrong, Fit, Unable, Unfit};
    use futures::FutureExt;
    use futures::future::Either;
    use tokio::sync::Barrier;

    use super::*;
    use crate::state::NodeId;

    fn check(
        reported: &[LeaderFitness],
        than: LeaderFitness,
        expected: Option<(LeaderFitness, u64)>,
    ) {
        let candidates = (1..).map(NodeId);
        let queries = reported.iter().copied().zip(candidates).map(ready);
        let found = first_fittest(queries, than).now_or_never();
        let expected = expected.map(|(fitness, node)| (fitness, NodeId(node)));
        assert_eq!(found, Some(expected), "{reported:?} above {than:?}");
    }

    #[test]
    fn the_first_of_the_fittest_is_chosen_if_it_is_fitter_than_the_leader() {
        check(&[], Unable, None);
        check(&[Unable, Unable], Unable, None);
        check(&[Unfit, ClockWrong, Unable], Unable, Some((ClockWrong, 2)));
        check(&[Unfit, ClockWrong], ClockWrong, None);
        check(&[ClockWrong, Fit, Fit], ClockWrong, Some((Fit, 2)));
        check(&[Unfit, Unfit], Unable, Some((Unfit, 1)));
    }

    // Mutation: if they are queried one after the other, the first waits for the others for ever.
    #[test]
    fn all_candidates_are_queried_at_once() {
        let all = Barrier::new(3);
        let fitness = [Unable, Unable, Fit];
        let queries = fitness.into_iter().zip((1..).map(NodeId));
        let queries = queries.map(async |reported| {
            all.wait().await;
            reported
        });
        let found = first_fittest(queries, Unable).now_or_never();
        assert_eq!(found, Some(Some((Fit, NodeId(3)))));
    }

    #[test]
    fn candidates_behind_a_fit_one_are_not_waited_for() {
        let unresponsive = pending::<(LeaderFitness, NodeId)>();
        let queries = [
            Either::Left(ready((Fit, NodeId(1)))),
            Either::Right(unresponsive),
        ];
        let found = first_fittest(queries.into_iter(), Unable).now_or_never();
        assert_eq!(found, Some(Some((Fit, NodeId(1)))));
    }
}
