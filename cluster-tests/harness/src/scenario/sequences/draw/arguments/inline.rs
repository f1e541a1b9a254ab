//! Draws the arguments of the steps at the bed with a box.

use strum::IntoEnumIterator;

use super::{Arguments, repeated};
use crate::scenario::sequences::inline::{
    Action, BOX, DEVICE, Firewall, HOST_NUMBERS, Message, SEGMENT, Stream, Unit,
};
use crate::scenario::sequences::layout::CORE;

impl Arguments<'_> {
    pub(super) fn inline(&mut self, action: Action) -> Option<String> {
        let state = &self.model.inline;
        let gateway = self.one_of([Unit::Box, Unit::Box, Unit::Core])?;
        let signal = self.one_of(["TERM", "KILL"])?;
        let running = Unit::iter().filter(|unit| !state.stopped.contains(unit));

        Some(match action {
            Action::RouteAdd => self.inline_route()?,
            Action::RouteEdit => self.new_target()?,
            Action::RouteRemove => self.removed_route()?,
            Action::Contain => self.inline_order()?,
            Action::Release => state.order.as_ref().map(|_| DEVICE.to_owned())?,
            Action::Allow => self.inline_entry()?,
            Action::Enforce => self.port_enforcement(),
            Action::Audit => state
                .is_enforced
                .then(|| format!("{SEGMENT} --box {BOX}"))?,

            Action::Upgrade | Action::Prune | Action::Flush => gateway.to_string(),
            Action::DeleteTable | Action::DeleteRoutingRule => {
                format!("{gateway} {}", self.random.usize(..POSITIONS))
            }
            Action::LoadSavedTables => Unit::Core.to_string(),
            Action::LoadFirewall => format!("{gateway} {}", self.one_of(Firewall::iter())?),
            Action::UnloadFirewall => self.one_of(state.firewalls.keys())?.to_string(),

            // All devices need the core. The step `outage` has the checks for its absence.
            Action::Stop => {
                let unit = self.one_of(running.filter(|unit| *unit != Unit::Core))?;
                format!("{unit} {signal}")
            }
            Action::Start => self.one_of(&state.stopped)?.to_string(),
            Action::Restart => format!("{} {signal}", self.one_of(running)?),

            Action::Unplug => self.pulled_cable()?,
            Action::Addresses => self.host_numbers(),
            Action::Begin => self.new_stream()?.to_string(),
            Action::End => self.one_of(&state.begun)?.to_string(),
            Action::Answers => repeated("", self.some_of(FURTHER_ANSWERS, 3)),
        })
    }

    fn inline_route(&mut self) -> Option<String> {
        let state = &self.model.inline;
        let routable = Stream::iter().filter(|stream| stream.is_routable());
        let stream = self.one_of(routable.filter(|stream| !state.routes.contains_key(stream)))?;

        if !stream.is_reverse() {
            return Some(format!(
                "{DEVICE} --service {stream} --edge {BOX} --from {}",
                stream.network()
            ));
        }

        Some(format!(
            "{DEVICE} --reverse --service {stream} --protocol {} --target {} \
             --listen {CORE}={} --from {}",
            stream.transport(),
            stream.device(state.host_number),
            stream.destination(state.host_number),
            stream.server().ip(),
        ))
    }

    fn new_target(&mut self) -> Option<String> {
        let state = &self.model.inline;
        let stream = self.one_of(state.routes.keys().filter(|stream| stream.is_reverse()))?;
        let any_host = self.one_of(HOST_NUMBERS)?;
        let target = stream.device(self.one_of([state.host_number, any_host])?);

        Some(format!("{DEVICE} --service {stream} --target {target}"))
    }

    fn removed_route(&mut self) -> Option<String> {
        let stream = self.one_of(self.model.inline.routes.keys())?;

        Some(format!("{DEVICE} --service {stream}"))
    }

    fn inline_order(&mut self) -> Option<String> {
        let open = self.some_of(self.model.inline.routes.keys(), 3);
        let restrict = format!("restrict{}", repeated("--service", open));
        let level = self.one_of(["observe", &restrict, "isolate"])?;

        Some(format!("{DEVICE} --level {level}"))
    }

    fn inline_entry(&mut self) -> Option<String> {
        let state = &self.model.inline;
        let lacks_entry = |stream: &&Stream| {
            !stream.is_routable() && !state.permitted_ports.contains(&stream.port())
        };
        let stream = self.one_of(state.begun.iter().filter(lacks_entry))?;
        let direction = if stream.is_from_server() { "in" } else { "out" };

        Some(format!(
            "{SEGMENT} {direction} {} {} --port {} --reason {stream}",
            stream.transport(),
            stream.server().ip(),
            stream.port(),
        ))
    }

    fn port_enforcement(&mut self) -> String {
        let included = (!self.one_in(4)).then_some(DEVICE);

        format!(
            "{SEGMENT} --box {BOX} --anyway{}",
            repeated("--include", included)
        )
    }

    /// A box passes the loss of its uplink on to the device after 5 s.
    fn pulled_cable(&mut self) -> Option<String> {
        let host = self.one_of([BOX, DEVICE])?;
        let seconds = self.one_of([1, 1, 7])?;

        Some(format!("{host} {seconds}"))
    }

    fn host_numbers(&mut self) -> String {
        let mut numbers = HOST_NUMBERS;
        self.random.shuffle(&mut numbers);

        format!("{} {}", numbers[0], numbers[1])
    }

    /// Without its route, a reverse stream has no listener.
    fn new_stream(&mut self) -> Option<Stream> {
        let state = &self.model.inline;

        self.one_of(Stream::iter().filter(|stream| !state.is_sent(*stream) && !stream.is_reverse()))
    }
}

const FURTHER_ANSWERS: [Message; 3] = [Message::Late, Message::ToOwnPort, Message::FromOtherPort];

/// More than a host has tables or routing rules. A position counts round.
const POSITIONS: usize = 24;
