//! Orders that were given on a gateway's own host, and concern a device (ADR 0110).

use common::local_order::{LocalOrder, LocalOrderKind};

use super::Diagnoser;
use super::diagnosis::{Cause, Diagnosis};
use crate::phrases;
use crate::row::Row;

impl Diagnoser<'_> {
    /// The orders against the device or one of its edges, each with the id of its gateway.
    pub(crate) fn local_orders(&self, row: &Row) -> Vec<(String, LocalOrder)> {
        let mut found = Vec::new();

        for gateway in self.with_local_orders.iter().map(|it| &it.gateway) {
            let orders = gateway.local_orders.iter();
            let own = orders.filter(|order| match order.kind {
                LocalOrderKind::IsolateDevice => order.target == row.id,
                LocalOrderKind::RefuseEdge => self.edges_of(row).contains(&&*order.target),
            });
            found.extend(own.map(|order| (gateway.id.clone(), order.clone())));
        }
        found
    }

    /// A refused edge is no cause while the device has another one that nobody refuses.
    pub(super) fn by_local_order(&self, row: &Row) -> Option<Diagnosis> {
        let orders = self.local_orders(row);
        let is_refused = |edge: &&str| {
            let mut orders = orders.iter();
            orders.any(|(_, order)| order.applies_to(LocalOrderKind::RefuseEdge, edge))
        };
        let (gateway, order) = orders.iter().find(|(_, order)| {
            order.kind == LocalOrderKind::IsolateDevice || self.edges_of(row).iter().all(is_refused)
        })?;

        let since = phrases::clock(order.began.time_ms, self.now_ms);
        let why = format!(
            "{} at {gateway} since {since}, by {} on that host. Only that gateway follows it.",
            order.effect(),
            order.began.by
        );
        let advice = format!(
            "When its cause is removed, end the order on the host of {gateway} ({}).",
            order.end_command()
        );
        Some(Diagnosis::bad(Cause::Contained, why, advice))
    }

    fn edges_of<'a>(&'a self, row: &'a Row) -> Vec<&'a str> {
        let of_routes = row.routes.iter().map(|route| &route.edge);
        let names = of_routes.chain([&row.gateway]).filter(|it| !it.is_empty());
        let groups = names.map(|name| self.groups.group_of(name).unwrap_or(name));
        groups.flat_map(|it| self.groups.edges_named(it)).collect()
    }
}
