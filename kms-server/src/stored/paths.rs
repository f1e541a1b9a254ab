//! Values of what gateways report of their settings files.

use super::text;
use crate::state::commands::*;
use crate::state::*;

pub(super) fn ids() -> Vec<RecordId> {
    vec![RecordId::GatewaySettings(text("edge"))]
}

pub(super) fn records() -> Vec<Record> {
    vec![Record::GatewaySettings(report().message)]
}

pub(super) fn commands() -> Vec<Command> {
    vec![Command::ReportSettings(report())]
}

pub(super) fn report() -> ReportSettings {
    ReportSettings {
        gateway_id: text("edge"),
        message: b"settings".to_vec(),
    }
}
