//! What people have chosen at the bed with a box, and what is out of order there.

use std::collections::{BTreeMap, BTreeSet};
use std::net::SocketAddr;

use crate::scenario::sequences::inline::{
    Action, BOX, DEVICE, Firewall, HOST_NUMBERS, Message, Stream, Unit,
};
use crate::scenario::sequences::step::Step;

/// The device's criticality stays unknown.
#[derive(Clone, Debug)]
pub(crate) struct InlineState {
    /// The last part of the device's addresses.
    pub(crate) host_number: u8,
    /// A reverse route has its target.
    pub(crate) routes: BTreeMap<Stream, Option<SocketAddr>>,
    /// The streams that are sent also without a route.
    pub(crate) begun: BTreeSet<Stream>,
    pub(crate) further_answers: Vec<Message>,
    /// The routes that the device's order leaves open. An isolation leaves none.
    pub(crate) order: Option<Vec<Stream>>,
    /// The ports of the segment's entries.
    pub(crate) permitted_ports: BTreeSet<u16>,
    /// Whether the box enforces the segment, with the device named.
    pub(crate) is_enforced: bool,
    pub(crate) stopped: BTreeSet<Unit>,
    /// Whether the box has lost a table while no process follows its rules.
    pub(crate) lacks_table: bool,
    /// The same for the core's host.
    pub(crate) core_lacks_table: bool,
    /// Whether the core's host may have rules for a UDP service. They outlast its routes.
    pub(crate) had_udp_route: bool,
    /// By the gateway of their host.
    pub(crate) firewalls: BTreeMap<Unit, Firewall>,
}

impl InlineState {
    pub(crate) fn new() -> Self {
        Self {
            host_number: HOST_NUMBERS[0],
            routes: BTreeMap::new(),
            begun: BTreeSet::new(),
            further_answers: Vec::new(),
            order: None,
            permitted_ports: BTreeSet::new(),
            is_enforced: false,
            stopped: BTreeSet::new(),
            lacks_table: false,
            core_lacks_table: false,
            had_udp_route: false,
            firewalls: BTreeMap::new(),
        }
    }

    pub(crate) fn is_sent(&self, stream: Stream) -> bool {
        self.routes.contains_key(&stream) || self.begun.contains(&stream)
    }

    /// Whether Ward has all that it needs to serve routes. It restores lost rules itself.
    pub(crate) fn is_intact(&self) -> bool {
        let mut firewalls = self.firewalls.values();

        self.stopped.is_empty() && firewalls.all(|firewall| *firewall != Firewall::Strict)
    }

    /// Whether the stream has a route that fits the device's address, and that no order cuts.
    pub(crate) fn has_open_route(&self, stream: Stream) -> bool {
        let Some(target) = self.routes.get(&stream) else {
            return false;
        };
        let fits = target.is_none_or(|target| target == stream.device(self.host_number));

        fits && self
            .order
            .as_ref()
            .is_none_or(|open| open.contains(&stream))
    }

    /// Whether the stream is sent past Ward, and nobody has chosen that it stops.
    pub(crate) fn permits_unrouted(&self, stream: Stream) -> bool {
        let is_isolated = self.order.as_ref().is_some_and(Vec::is_empty);
        let is_filtered = self.is_enforced || self.order.is_some();
        let is_permitted = !is_filtered || self.permitted_ports.contains(&stream.port());

        !stream.is_routable() && self.is_sent(stream) && is_permitted && !is_isolated
    }

    /// Whether a host without its tables cannot tell the stream from that of a route: fragments
    /// have no port, and a server may answer from any.
    pub(crate) fn resembles_route(&self, stream: Stream) -> bool {
        let at_box = self.lacks_table && stream.has_fragments();
        let at_core = self.core_lacks_table && self.had_udp_route && stream.is_udp();

        at_box || at_core
    }

    pub(super) fn apply(&mut self, action: Action, step: &Step) {
        let services: Vec<Stream> = step.values("--service").flat_map(str::parse).collect();

        match action {
            Action::RouteAdd | Action::RouteEdit => {
                let target = step.value("--target").and_then(|text| text.parse().ok());
                self.routes
                    .extend(services.iter().map(|stream| (*stream, target)));
            }
            Action::RouteRemove => self.routes.retain(|stream, _| !services.contains(stream)),
            Action::Contain => self.order = (!step.has_argument("observe")).then_some(services),
            Action::Release => self.order = None,
            Action::Allow => {
                let ports = step.values("--port").flat_map(str::parse::<u16>);
                self.permitted_ports.extend(ports);
            }
            Action::Enforce => self.is_enforced |= step.has_argument(DEVICE),
            Action::Audit => self.is_enforced = false,

            Action::LoadFirewall => _ = self.firewalls.insert(step.parsed(0), step.parsed(1)),
            Action::UnloadFirewall | Action::Flush | Action::LoadSavedTables => {
                self.firewalls.remove(&step.parsed(0));
            }
            Action::Stop => _ = self.stopped.insert(step.parsed(0)),
            Action::Start | Action::Restart => _ = self.stopped.remove(&step.parsed(0)),

            Action::Addresses => self.host_number = step.parsed(0),
            Action::Begin => _ = self.begun.insert(step.parsed(0)),
            Action::End => _ = self.begun.remove(&step.parsed(0)),
            Action::Answers => {
                let positions = 0..step.arguments.len();
                self.further_answers = positions.map(|position| step.parsed(position)).collect();
            }

            Action::Upgrade | Action::Prune | Action::Unplug => {}
            Action::DeleteTable | Action::DeleteRoutingRule => {}
        }

        self.note_lost_table(action, step);
    }

    fn note_lost_table(&mut self, action: Action, step: &Step) {
        let removes_table = matches!(action, Action::Flush | Action::DeleteTable)
            || action == Action::LoadSavedTables
            || step.argument(1).parse() == Ok(Firewall::Flushing);

        self.lacks_table |= removes_table && step.has_argument(BOX);
        self.lacks_table &= self.stopped.contains(&Unit::BoxRules);

        self.core_lacks_table |= removes_table && !step.has_argument(BOX);
        self.core_lacks_table &= self.stopped.contains(&Unit::CoreRules);
        self.had_udp_route |= self.routes.keys().any(|stream| stream.is_udp());
    }
}

#[cfg(test)]
mod tests {
    use strum::IntoEnumIterator;

    use super::*;
    use crate::scenario::sequences::model::Model;

    /// `expected` are the streams that nobody has chosen to stop.
    #[track_caller]
    fn check(line: &str, expected: &str) {
        let lines = format!(
            "inline route add ecg-1 --service results
             inline route add ecg-1 --service worklists --target 10.23.0.64:2705
             inline begin alerts
             inline begin fetches
             inline segment allow bay out udp 10.31.0.7 --port 2707
             inline {line}"
        );
        let mut model = Model::new();
        for step in Step::parse_all(&lines).unwrap() {
            model.apply(&step);
        }

        let state = model.inline;
        let open = Stream::iter()
            .filter(|stream| state.has_open_route(*stream) || state.permits_unrouted(*stream));
        assert_eq!(
            Vec::from_iter(open.map(|stream| stream.to_string())).join(" "),
            expected
        );
    }

    #[test]
    fn only_a_choice_for_the_device_or_its_new_address_ends_a_stream() {
        check("flush box-1", "results worklists alerts fetches");
        check("segment enforce bay", "results worklists alerts fetches");
        check(
            "segment enforce bay --include ecg-1",
            "results worklists alerts",
        );
        check(
            "device contain ecg-1 --level restrict --service results",
            "results alerts",
        );
        check("device contain ecg-1 --level isolate", "");
        check("addresses 65 64", "results alerts fetches");
    }
}
