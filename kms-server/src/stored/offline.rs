//! Values of what came with serving devices without a limit.

use super::text;
use crate::state::commands::*;
use crate::state::*;

pub(super) fn ids() -> Vec<RecordId> {
    vec![
        RecordId::DefaultAllowance,
        RecordId::OwnAllowance(text("mon-1")),
        RecordId::PlainTextEnd(text("mon-1")),
        RecordId::FormerRole(text("edge")),
    ]
}

pub(super) fn records() -> Vec<Record> {
    vec![
        Record::DefaultAllowance(1),
        Record::OwnAllowance,
        Record::PlainTextEnd(2),
        Record::FormerRole(GatewayRole::Core),
    ]
}

pub(super) fn commands() -> Vec<Command> {
    vec![
        Command::SetDefaultAllowance(SetDefaultAllowance { allowance_s: 1 }),
        Command::SettleAtOneEnd(SettleAtOneEnd {
            order: SettleContainment {
                device_id: text("mon-1"),
                epoch: 2,
            },
            by: vec![text("by")],
        }),
        Command::EndReplacedHosts(EndReplacedHosts {
            gateway_id: text("edge"),
            through: 3,
        }),
    ]
}
