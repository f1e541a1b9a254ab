//! What keeps gateways from the KMS, and which steps can happen meanwhile.

use std::collections::BTreeMap;

use crate::scenario::sequences::access_action::{AccessAction, Command, Event};

/// People change nothing during an outage, so the gateways have all that they need to know.
#[derive(Default)]
pub(super) struct Outage {
    pub(super) is_node_off: bool,
    pub(super) is_sealed: bool,
    /// The error in days, by gateway.
    pub(super) wrong_clocks: BTreeMap<String, i64>,
}

impl Outage {
    fn has_kms(&self) -> bool {
        !self.is_node_off && !self.is_sealed
    }

    pub(super) fn is_over(&self) -> bool {
        self.has_kms() && self.wrong_clocks.is_empty()
    }

    pub(super) fn permits(&self, action: AccessAction) -> bool {
        match action {
            AccessAction::Command(Command::Unseal) | AccessAction::Event(Event::NodeOff) => {
                !self.is_node_off
            }
            AccessAction::Event(Event::NodeOn) => self.is_node_off,
            AccessAction::Event(Event::DaysWithoutKms) => !self.has_kms(),
            AccessAction::Event(
                Event::Restart | Event::Reboot | Event::WrongClock | Event::RightClock,
            ) => true,
            AccessAction::Command(_) | AccessAction::Event(_) => self.is_over(),
        }
    }

    /// The steps that end it.
    pub(super) fn repairs(&self) -> Vec<String> {
        let gateways = self.wrong_clocks.keys();
        let mut lines: Vec<_> = gateways.map(|name| format!("right-clock {name}")).collect();

        if self.is_node_off {
            lines.push("node-on".to_owned());
        }
        if self.is_sealed {
            lines.push("unseal".to_owned());
        }
        lines
    }
}
