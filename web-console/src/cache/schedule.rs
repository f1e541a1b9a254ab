//! When the cluster's devices are read: soon after a change and otherwise rarely, since each read
//! writes audit records.

use std::time::Duration;

use common::backoff::Backoff;
use inventory::{Declared, Gateway, GatewayRow, Row, Snapshot, State};
use kms_client::model::EntryStatus;

use crate::limits::{
    DECLARED_AGE_MAX, DECLARED_AGE_MIN, DECLARED_PAUSE_MAX, DECLARED_PAUSE_MIN,
    DECLARED_QUIET_AFTER,
};

pub(super) struct Schedule {
    read_at: Duration,
    pauses: Backoff,
    unsettled_ages: Backoff,
}

impl Schedule {
    pub(super) fn new(now: Duration) -> Self {
        Self {
            read_at: now,
            pauses: Backoff::new(DECLARED_PAUSE_MIN, DECLARED_PAUSE_MAX),
            unsettled_ages: Backoff::new(DECLARED_AGE_MIN, DECLARED_AGE_MAX),
        }
    }

    /// How long to wait for a change before reading without one.
    pub(super) fn age_max(&mut self, is_settled: bool) -> Duration {
        if is_settled {
            self.unsettled_ages.reset();
            return DECLARED_AGE_MAX;
        }
        self.unsettled_ages.next_pause()
    }

    /// How long to wait between a change and the read.
    pub(super) fn pause_after_change(&mut self, now: Duration) -> Duration {
        self.unsettled_ages.reset();
        if now >= self.read_at + DECLARED_QUIET_AFTER {
            self.pauses.reset();
        }
        self.pauses.next_pause()
    }

    pub(super) fn set_read(&mut self, now: Duration) {
        self.read_at = now;
    }
}

/// Whether nothing is missing, or expected to change without an event of the watch.
pub(super) fn is_settled(declared: &Declared) -> bool {
    let is_healthy = |gateway: &Gateway| !gateway.may_lack_lease() && gateway.faults.is_empty();
    let mut verdicts = declared.route_verdicts.values().flatten();

    declared.notices.is_empty()
        && !verdicts.any(|verdict| verdict.is_fault)
        && declared.gateways.iter().all(is_healthy)
        && are_routes_in_force(declared)
}

/// Whether the gateways have applied every route, reverse route and service.
pub(super) fn are_routes_in_force(declared: &Declared) -> bool {
    let routes = declared.routes.iter().map(|(_, status)| status);
    let reverse = declared.reverse_routes.iter().map(|it| &it.status);
    let services = declared.services.iter().map(|(_, status)| status);
    let mut entries = routes.chain(reverse).chain(services);
    entries.all(EntryStatus::is_in_force)
}

/// Whether the collector knows of something that the cluster's half may lack.
pub(super) fn suggests_change(before: &Snapshot, after: &Snapshot) -> bool {
    let [was, is] = [before, after].map(|it| it.gateways.iter().map(GatewayRow::is_reporting));
    let [loaded, loads] = [before, after].map(|it| it.firewalls.iter().map(|it| &it.segments));
    after.unlisted > before.unlisted
        || !loaded.eq(loads)
        || !was.eq(is)
        || refused(after) < refused(before)
        || sending_after_refusal(after) > sending_after_refusal(before)
        || last_unrouted_ms(after) > last_unrouted_ms(before) + JITTER_MS
}

/// A refusal mostly ends because a route was corrected.
fn refused(snapshot: &Snapshot) -> usize {
    snapshot
        .rows
        .iter()
        .filter(|row| row.state == State::Refused)
        .count()
}

/// Those may have got a route to another service.
fn sending_after_refusal(snapshot: &Snapshot) -> usize {
    let has_sent = |row: &&Row| {
        row.refusal
            .as_ref()
            .is_some_and(|refusal| refusal.time_ms < row.last_seen_ms)
    };
    snapshot.rows.iter().filter(has_sent).count()
}

/// When a flow was last opened by a route of the cluster that the snapshot lacks.
fn last_unrouted_ms(snapshot: &Snapshot) -> u64 {
    let rows = snapshot.rows.iter().filter(|_| !snapshot.lacks_routes);
    let unrouted = rows.flat_map(|row| {
        row.peers
            .iter()
            .filter(|peer| row.routes.iter().all(|route| route.service != peer.name))
    });
    let answers = unrouted.filter_map(|peer| peer.conversation.as_ref()?.answers.as_ref());
    answers
        .filter(|answers| answers.cluster_route)
        .map(|answers| answers.opened_ms)
        .max()
        .unwrap_or(0)
}

/// The same moment differs by less in two reports.
const JITTER_MS: u64 = 200;

#[cfg(test)]
mod tests {
    use collector_api::v1;
    use inventory::{Peer, RowRoute};

    use super::*;

    /// The reads in an hour in which `wait` says how long each waits.
    fn reads(wait: impl Fn(&mut Schedule, Duration) -> Duration) -> usize {
        let mut schedule = Schedule::new(Duration::ZERO);
        let mut now = Duration::ZERO;
        let mut reads = 0;
        while now < Duration::from_secs(3600) {
            now += wait(&mut schedule, now);
            schedule.set_read(now);
            reads += 1;
        }
        reads
    }

    #[test]
    fn neither_a_lasting_problem_nor_constant_changes_flood_the_audit_log() {
        assert_eq!(reads(|it, _| it.age_max(true)), 12);
        assert!(reads(|it, _| it.age_max(false)) < 20);
        assert!(reads(Schedule::pause_after_change) < 240);
    }

    /// A device that was refused at 2 000 ms, after a flow by a route that the snapshot lacks.
    fn snapshot() -> Snapshot {
        let answers = v1::Answers {
            cluster_route: true,
            opened_ms: 1_000,
            ..v1::Answers::default()
        };
        let conversation = v1::Conversation {
            answers: Some(answers),
            ..v1::Conversation::default()
        };
        let row = Row {
            state: State::Refused,
            refusal: Some(Box::new(v1::Event {
                time_ms: 2_000,
                ..v1::Event::default()
            })),
            peers: vec![Peer {
                conversation: Some(conversation),
                ..Peer::default()
            }],
            ..Row::default()
        };
        Snapshot {
            rows: vec![row],
            gateways: vec![GatewayRow::default()],
            ..Snapshot::default()
        }
    }

    fn answers(snapshot: &mut Snapshot) -> &mut v1::Answers {
        let conversation = snapshot.rows[0].peers[0].conversation.as_mut();
        conversation.unwrap().answers.as_mut().unwrap()
    }

    fn is_read_after(change: impl FnOnce(&mut Snapshot)) -> bool {
        let mut after = snapshot();
        change(&mut after);
        assert!(!suggests_change(&after, &after), "one change, one read");
        suggests_change(&snapshot(), &after)
    }

    #[test]
    fn routes_are_read_again_when_observations_suggest_that_they_have_changed() {
        assert!(is_read_after(|after| after.unlisted = 1));
        assert!(is_read_after(
            |after| after.firewalls = vec![v1::Firewall::default()]
        ));
        assert!(is_read_after(|after| after.rows[0].state = State::Active));
        assert!(is_read_after(|after| after.rows[0].last_seen_ms = 3_000));
        assert!(is_read_after(|after| answers(after).opened_ms = 3_000));
        assert!(is_read_after(|after| {
            after.gateways[0].reporter.get_or_insert_default().reporting = true;
        }));
    }

    #[test]
    fn a_flow_that_needs_no_new_route_causes_no_read() {
        assert!(!is_read_after(|after| answers(after).opened_ms += JITTER_MS));
        let explanations: [fn(&mut Snapshot); 3] = [
            |after| after.rows[0].routes.push(RowRoute::default()),
            |after| after.lacks_routes = true,
            |after| answers(after).cluster_route = false,
        ];
        for explain in explanations {
            assert!(!is_read_after(|after| {
                answers(after).opened_ms = 3_000;
                explain(after);
            }));
        }
    }
}
