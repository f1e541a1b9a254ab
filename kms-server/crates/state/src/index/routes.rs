//! Reads of routes, services, and the reports of gateways on them.

use std::ops::Bound::{Included, Unbounded};

use crate::{
    EntryRecord, Index, Record, RecordId, RouteKey, RouteProgressRecord, RouteReportRecord,
};

impl Index {
    /// Rises with each change of any route or service; 0 before the first.
    pub fn routes_revision(&self) -> u64 {
        match self.get(&RecordId::RoutesRevision) {
            Some(Record::RoutesRevision(revision)) => *revision,
            Some(_) | None => 0,
        }
    }

    /// A route or a service.
    pub fn route_entry(&self, key: &RouteKey) -> Option<&EntryRecord> {
        let Record::RouteEntry(found) = self.get(&RecordId::RouteEntry(key.clone()))? else {
            return None;
        };
        Some(found)
    }

    /// Services by name, then routes by device and service, beginning with `first`.
    pub fn route_entries(
        &self,
        first: RouteKey,
    ) -> impl Iterator<Item = (&RouteKey, &EntryRecord)> {
        self.range((Included(RecordId::RouteEntry(first)), Unbounded))
            .map_while(|found| {
                let (RecordId::RouteEntry(key), Record::RouteEntry(entry)) = found else {
                    return None;
                };
                Some((key, &**entry))
            })
    }

    /// The routes of a device; for an empty id, the services.
    pub fn routes_of<'a>(
        &'a self,
        device_id: &'a str,
    ) -> impl Iterator<Item = (&'a RouteKey, &'a EntryRecord)> {
        let first = RouteKey {
            device_id: device_id.to_owned(),
            service: String::new(),
        };
        self.route_entries(first)
            .take_while(move |(key, _)| key.device_id == device_id)
    }

    /// The latest report of a gateway.
    pub fn route_report(&self, gateway_id: &str) -> Option<&RouteReportRecord> {
        let id = RecordId::RouteReport(gateway_id.to_owned());
        let Record::RouteReport(found) = self.get(&id)? else {
            return None;
        };
        Some(found)
    }

    /// What a gateway has reported as under way for the revision of its latest report.
    pub fn route_progress(&self, gateway_id: &str) -> Option<&RouteProgressRecord> {
        let id = RecordId::RouteProgress(gateway_id.to_owned());
        let Record::RouteProgress(found) = self.get(&id)? else {
            return None;
        };
        (found.revision == self.route_report(gateway_id)?.revision).then_some(&**found)
    }

    /// What each gateway has last reported of its settings file, by its id.
    pub fn all_gateway_settings(&self) -> impl Iterator<Item = (&str, &[u8])> {
        let first = RecordId::GatewaySettings(String::new());
        self.range((Included(first), Unbounded)).map_while(|found| {
            let (RecordId::GatewaySettings(id), Record::GatewaySettings(message)) = found else {
                return None;
            };
            Some((id.as_str(), message.as_slice()))
        })
    }

    /// The latest orders to end outdated flows, each with its revision.
    pub fn flow_end_orders(&self) -> &[(RouteKey, u64)] {
        match self.get(&RecordId::FlowEndOrders) {
            Some(Record::FlowEndOrders(orders)) => orders,
            Some(_) | None => &[],
        }
    }
}
