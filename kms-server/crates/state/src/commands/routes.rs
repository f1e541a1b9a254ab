//! Changes of routes and services, and the reports of gateways on them. The leader has checked the
//! entries against each other at one revision; apply refuses them at any other.

use serde::{Deserialize, Serialize};

use super::devices::{EnrollDevice, MoveDevice};
use super::reverse_records;
use super::routes_revision::next_revision;
use crate::context::ApplyContext;
use crate::{
    EntryRecord, Index, Outcome, Record, RecordId, Refusal, RouteKey, RouteProgressRecord,
    RouteReportRecord,
};

/// Routes and services that are stored and removed together, with their devices.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ChangeRoutes {
    /// The revision of all routes that this was checked against.
    pub checked_revision: u64,
    /// What changes, each entry once.
    pub entries: Vec<ChangedEntry>,
    /// Devices that are not enrolled yet, each once.
    pub enroll: Vec<EnrollDevice>,
    /// Devices whose routes go to another edge, each once.
    pub moves: Vec<MoveDevice>,
    /// The SPIFFE URI of the operator.
    pub by: String,
}

/// A route or service that is stored or removed.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ChangedEntry {
    pub key: RouteKey,
    pub edge: String,
    /// As in [`EntryRecord`]; empty to remove it.
    #[serde(with = "serde_bytes")]
    pub message: Vec<u8>,
}

impl ChangeRoutes {
    pub(super) fn apply(&self, context: &mut ApplyContext<'_>) -> Result<Outcome, Refusal> {
        let index = context.index;
        let is_enrolled = |device: &EnrollDevice| index.device(&device.device_id).is_some();
        if index.routes_revision() != self.checked_revision
            || self.enroll.iter().any(is_enrolled)
            || self.entries.iter().any(|it| self.is_moved_away(index, it))
        {
            return Err(Refusal::Conflict);
        }
        for device in &self.enroll {
            apply_apart(context, |context| device.apply(context))?;
        }
        for device in &self.moves {
            apply_apart(context, |context| device.assign(context))?;
            reverse_records::follow_device(context, &device.device_id, &device.gateway);
        }
        let revision = if self.entries.is_empty() {
            self.checked_revision
        } else {
            next_revision(context)
        };
        for entry in &self.entries {
            let id = RecordId::RouteEntry(entry.key.clone());
            if entry.message.is_empty() {
                context.writes.remove(id);
                continue;
            }
            let record = EntryRecord {
                edge: entry.edge.clone(),
                message: entry.message.clone(),
                revision,
                changed_ms: context.now_ms,
                by: self.by.clone(),
            };
            context
                .writes
                .put_new(id, Record::RouteEntry(Box::new(record)));
        }
        Ok(Outcome::RoutesChanged {
            revision,
            enrolled: u32::try_from(self.enroll.len()).unwrap_or(u32::MAX),
        })
    }

    /// Changes when one of these entries does, and not with others: an approval remains valid while
    /// other routes are added.
    pub(super) fn entries_revision(&self, index: &Index) -> u64 {
        let stored = self.entries.iter();
        let stored = stored.filter_map(|entry| index.route_entry(&entry.key));
        stored.fold(0, |sum, entry| sum.wrapping_add(entry.revision))
    }

    /// Whether the device of a route was assigned to another edge since this was checked.
    fn is_moved_away(&self, index: &Index, entry: &ChangedEntry) -> bool {
        let Some(device) = index.device(&entry.key.device_id) else {
            return false;
        };
        !entry.message.is_empty()
            && !device.gateway.is_empty()
            && device.gateway != entry.edge
            && !self.moves.iter().any(|it| it.device_id == device.device_id)
    }
}

/// Applies a part whose records no other part changes, so that thousands of parts take linear time.
fn apply_apart(
    context: &mut ApplyContext<'_>,
    part: impl FnOnce(&mut ApplyContext<'_>) -> Result<Outcome, Refusal>,
) -> Result<(), Refusal> {
    let earlier = std::mem::take(&mut context.writes);
    part(context)?;
    let own = std::mem::replace(&mut context.writes, earlier);
    context.writes.append_new(own);
    Ok(())
}

/// What a gateway has made of its routes and services.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ReportRoutes {
    /// Which gateway; its id is its certificate's.
    pub gateway_id: String,
    /// Replaces its former report.
    pub report: RouteReportRecord,
}

impl ReportRoutes {
    pub(super) fn apply(&self, context: &mut ApplyContext<'_>) -> Result<Outcome, Refusal> {
        // It would count for changes that the gateway has not seen.
        if self.report.revision > context.index.routes_revision() {
            return Err(Refusal::Conflict);
        }
        let id = RecordId::RouteReport(self.gateway_id.clone());
        let record = Record::RouteReport(Box::new(self.report.clone()));
        context.writes.put(id, record);
        Ok(Outcome::Stored)
    }
}

/// A gateway's report, with what is still under way.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ReportRouteProgress {
    pub routes: ReportRoutes,
    /// Replaces its former progress.
    pub progress: RouteProgressRecord,
}

impl ReportRouteProgress {
    pub(super) fn apply(&self, context: &mut ApplyContext<'_>) -> Result<Outcome, Refusal> {
        let outcome = self.routes.apply(context)?;
        let id = RecordId::RouteProgress(self.routes.gateway_id.clone());
        let record = Record::RouteProgress(Box::new(self.progress.clone()));
        context.writes.put(id, record);
        Ok(outcome)
    }
}

/// What a gateway's settings file says about routes.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ReportSettings {
    /// Which gateway; its id is its certificate's.
    pub gateway_id: String,
    /// The encoded message `ward.v1.GatewaySettings`, which replaces the former one.
    #[serde(with = "serde_bytes")]
    pub message: Vec<u8>,
}

impl ReportSettings {
    /// Whether it would change nothing.
    pub fn is_stored(&self, index: &Index) -> bool {
        let stored = index.get(&RecordId::GatewaySettings(self.gateway_id.clone()));
        matches!(stored, Some(Record::GatewaySettings(message)) if *message == self.message)
    }

    #[expect(clippy::unnecessary_wraps, reason = "the table of commands calls it")]
    pub(super) fn apply(&self, context: &mut ApplyContext<'_>) -> Result<Outcome, Refusal> {
        let id = RecordId::GatewaySettings(self.gateway_id.clone());
        let record = Record::GatewaySettings(self.message.clone());
        context.writes.put(id, record);
        Ok(Outcome::Stored)
    }
}

/// An order to end flows. Each gateway gets it once, with the next revision of its routes.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct EndOutdatedFlows {
    /// The routes and services whose former versions the flows use.
    pub entries: Vec<RouteKey>,
}

impl EndOutdatedFlows {
    pub(super) fn apply(&self, context: &mut ApplyContext<'_>) -> Result<Outcome, Refusal> {
        let revision = next_revision(context);
        let mut orders = context.index.flow_end_orders().to_vec();
        orders.extend(self.entries.iter().map(|key| (key.clone(), revision)));
        orders.drain(..orders.len().saturating_sub(FLOW_END_ORDERS_MAX));
        context
            .writes
            .put(RecordId::FlowEndOrders, Record::FlowEndOrders(orders));
        Ok(Outcome::RoutesChanged {
            revision,
            enrolled: 0,
        })
    }
}

/// Stored for gateways that are offline. Part of the state's format.
const FLOW_END_ORDERS_MAX: usize = 5_000;
