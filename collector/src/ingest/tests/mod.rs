//! Reports into a real store, at given times and with a given view of the cluster.

mod alarms;
mod duplicates;
mod identity;
mod numbering;
mod scope;
mod times;

use std::sync::Arc;

use collector_api::event::EventKind;
use collector_api::v1::{ConversationCounter, ConversationId, ConversationSeen, Counters};
use common::time::{DAY_MS, HOUR_MS};
use tempfile::TempDir;

use super::*;
use crate::cluster::view::Enrolled;

const START_MS: u64 = 20_000 * DAY_MS + 12 * HOUR_MS;

/// A collector without its network. `pump-1` is assigned to `edge-1`.
struct Site {
    dir: TempDir,
    store: Store,
    observations: Observations,
    view: ClusterView,
    now_ms: u64,
    /// How far the gateways' clocks are ahead.
    offset_ms: i64,
    /// The last number that the gateways say was acknowledged.
    acknowledged: u64,
    declarations: Option<Arc<Declarations>>,
}

impl Site {
    fn new() -> Self {
        let mut site = Self::open(tempfile::tempdir().unwrap(), START_MS);
        site.assign("edge-1");
        site
    }

    fn open(dir: TempDir, now_ms: u64) -> Self {
        let mut store = Store::open(dir.path(), 1 << 30).unwrap();
        Self {
            observations: store.load(now_ms).unwrap(),
            view: ClusterView::default(),
            dir,
            store,
            now_ms,
            offset_ms: 0,
            acknowledged: 0,
            declarations: None,
        }
    }

    fn restart(self) -> Self {
        drop(self.store);
        Self {
            view: self.view,
            ..Self::open(self.dir, self.now_ms)
        }
    }

    fn assign(&mut self, edge: &str) {
        let pump = Enrolled {
            gateway: edge.to_owned(),
            is_revoked: false,
            is_contained: false,
            ordered_ms: 0,
        };
        self.view.devices = Arc::new([("pump-1".to_owned(), pump)].into());
        let changes = super::scope::assignments(&self.observations, &self.view, self.now_ms);
        self.commit(changes);
    }

    fn commit(&mut self, mut changes: Changes) {
        changes.limit_hosts(&self.observations);
        self.store.commit(&changes, self.now_ms).unwrap();
        self.observations.apply(changes);
    }

    /// A gateway whose id begins with `core` is one.
    fn report(&mut self, gateway: &str, sent: &[Record]) -> Tally {
        self.report_bytes(gateway, sent.iter().map(Message::encode_to_vec).collect())
    }

    fn report_bytes(&mut self, gateway: &str, sent: Vec<Vec<u8>>) -> Tally {
        let request = ReportRequest {
            records: sent,
            ..ReportRequest::default()
        };
        self.send_report(gateway, request)
    }

    fn send_report(&mut self, gateway: &str, request: ReportRequest) -> Tally {
        let report = Report {
            gateway: gateway.parse().unwrap(),
            request: ReportRequest {
                now_ms: self.now_ms.saturating_add_signed(self.offset_ms),
                log_id: 7,
                acknowledged: self.acknowledged,
                ..request
            },
            received_ms: self.now_ms,
            declarations: self.declarations.clone(),
        };
        let role = if gateway.starts_with("core") {
            GatewayRole::Core
        } else {
            GatewayRole::Edge
        };
        let mut changes = Changes::to(&self.observations);
        let stored = (&self.observations, &self.store);
        let tally = records(stored, (&self.view, role), &report, &mut changes).unwrap();
        self.commit(changes);
        tally
    }

    /// The stored events of a kind, the oldest first.
    fn events(&self, kind: EventKind) -> Vec<Event> {
        let all = self.store.reader().unwrap().events_after(0, 1_000).unwrap();
        all.into_iter().filter(|it| it.is(kind)).collect()
    }

    fn pump(&self) -> &Device {
        &self.observations.devices["pump-1"]
    }

    /// The stored flows of the pump, by the start of their hour.
    fn flows(&self) -> Vec<(u64, u64)> {
        let period_ms = START_MS - DAY_MS..=START_MS + DAY_MS;
        let mut reader = self.store.reader().unwrap();
        let number = self.pump().conversations[0].number;
        let points = reader.traffic(number, false, &period_ms).unwrap();
        points.iter().map(|it| (it.start_ms, it.flows)).collect()
    }
}

fn conversation() -> ConversationId {
    ConversationId {
        device_id: "pump-1".to_owned(),
        service: "lab".to_owned(),
        protocol: "hl7".to_owned(),
        reverse: false,
    }
}

fn record(sequence: u64, time_ms: u64, content: Content) -> Record {
    Record {
        log_id: 7,
        sequence,
        time_ms,
        event: Some(content),
        ..Record::default()
    }
}

/// The pump has talked to the laboratory; the reporting gateway saw this address.
fn seen(sequence: u64, time_ms: u64, address: &str) -> Record {
    let seen = ConversationSeen {
        conversation: Some(conversation()),
        address: address.to_owned(),
        ..ConversationSeen::default()
    };
    record(sequence, time_ms, Content::Conversation(seen))
}

/// So many flows of the pump in the hour of `time_ms`.
fn counted(sequence: u64, time_ms: u64, flows: u64) -> Record {
    let counter = ConversationCounter {
        conversation: Some(conversation()),
        flows,
        last_ms: time_ms,
        ..ConversationCounter::default()
    };
    let counters = Counters {
        hour_ms: time_ms - time_ms % HOUR_MS,
        conversations: vec![counter],
    };
    record(sequence, time_ms, Content::Counters(counters))
}

#[test]
fn a_period_without_rules_is_an_event_with_its_length() {
    let mut site = Site::new();
    let gap = |sequence, upper_bound| {
        let gap = collector_api::v1::FirewallGap {
            duration_ms: 42,
            upper_bound,
            missing: vec!["nftables".to_owned()],
            failed_closed: !upper_bound,
        };
        record(sequence, START_MS, Content::FirewallGap(gap))
    };
    site.report("edge-1", &[gap(1, false), gap(2, true)]);

    let events = site.events(EventKind::FirewallGap);
    let lengths = events.iter().map(|it| [&*it.before, &*it.after]);
    assert_eq!(Vec::from_iter(lengths), [["42", "42"], ["0", "42"]]);
    assert!(
        events[1]
            .message
            .contains("at most 42 ms. Routed traffic may have passed")
    );
}
