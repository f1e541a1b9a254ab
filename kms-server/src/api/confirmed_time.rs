//! The time by which a node rotates and deletes, which one wrong clock does not change (ADR 0066).

use futures::future::join_all;

use crate::api::context::NodeContext;
use crate::api::key_peers;
use crate::api::retention::Evidence;

/// What the members know. Without the clocks of most voters, no time counts as passed.
pub(crate) async fn evidence(node: &NodeContext) -> Evidence {
    let (mut evidence, agreed_ms) = tokio::join!(key_peers::evidence(node), agreed_ms(node));
    evidence.now_ms = evidence.now_ms.min(agreed_ms.unwrap_or_default());
    evidence
}

/// The time by most voters' wall clocks; none if fewer than most of them answer.
///
/// It is never after the cluster time, which follows a jump of the clocks a moment later. An entry
/// cannot be dated after that, so a key's next period would begin before the jump and be over.
pub(crate) async fn agreed_ms(node: &NodeContext) -> Option<u64> {
    let members = node.replica.status().members;
    let voters: Vec<_> = members.into_iter().filter(|member| member.voter).collect();
    let requests = voters.iter().map(async |voter| match voter.node_id {
        own if own == node.id => Some(sys::clock::wall_ms()),
        other => node.peers.wall_ms(other, &voter.member).await,
    });
    let clocks = join_all(requests).await.into_iter().flatten().collect();
    agreed(clocks, voters.len()).map(|ms| ms.min(node.replica.now_ms()))
}

/// The median clock, or the lower one of two: rotating or deleting slightly late does no harm.
fn agreed(mut clocks: Vec<u64>, voters: usize) -> Option<u64> {
    clocks.sort_unstable();
    let middle = clocks.len().checked_sub(1)? / 2;
    (clocks.len() > voters / 2).then(|| clocks[middle])
}

#[cfg(test)]
mod tests {
    use super::agreed;

    const NOW: u64 = 1_795_000_000_000;
    const YEAR: u64 = 365 * 24 * 60 * 60 * 1_000;

    // Mutation: the greatest of them, as the state's clock is, and one node rotates everything.
    #[test]
    fn one_wrong_clock_of_three_changes_nothing() {
        for wrong in [NOW + YEAR, 0] {
            let clocks = agreed(vec![NOW, wrong, NOW + 7], 3).unwrap();
            assert!((NOW..=NOW + 7).contains(&clocks), "{wrong}");
        }
        // Of two clocks, either may be wrong: the later one is not used.
        assert_eq!(agreed(vec![NOW + YEAR, NOW], 3), Some(NOW));
        assert_eq!(agreed(vec![NOW + YEAR, NOW], 2), Some(NOW));
        assert_eq!(agreed(vec![NOW], 1), Some(NOW));
    }

    #[test]
    fn fewer_than_most_voters_agree_on_nothing() {
        assert_eq!(agreed(vec![NOW], 2), None);
        assert_eq!(agreed(vec![NOW], 3), None);
        assert_eq!(agreed(vec![NOW, NOW], 4), None);
        assert_eq!(agreed(Vec::new(), 0), None);
    }
}
