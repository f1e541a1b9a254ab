//! Which program each node and gateway runs.
//!
//! Programs get no verdict: in the middle of an upgrade, versions differ and files are replaced
//! while everything works.

use std::collections::BTreeMap;

use common::version::ProgramReport;

use super::gateways::has_lease;
use crate::v1::{GetClusterStatusResponse, Program};

/// Has every node and gateway, also those whose program is unknown.
#[derive(Clone, Debug, Default)]
pub struct ClusterPrograms {
    /// By member id.
    pub nodes: BTreeMap<u64, ProgramReport>,
    pub gateways: BTreeMap<String, ProgramReport>,
    /// By the id of each gateway that sees a rules process on its host.
    pub rules: BTreeMap<String, ProgramReport>,
}

impl ClusterPrograms {
    pub(super) fn reported(status: &GetClusterStatusResponse) -> Self {
        let mut all = Self::default();
        for node in &status.nodes {
            all.nodes
                .insert(node.node_id, or_unknown(node.program.as_ref()));
        }

        for gateway in &status.gateways {
            let id = &gateway.gateway_id;

            // A gateway whose lease has ended may run anything by now.
            let recent = gateway.health.as_ref().filter(|health| has_lease(health));
            let condition = recent.and_then(|health| health.condition.as_ref());

            let program = condition.and_then(|condition| condition.program.as_ref());
            all.gateways.insert(id.clone(), or_unknown(program));

            if let Some(rules) = condition.and_then(|condition| condition.rules_program.as_ref()) {
                all.rules.insert(id.clone(), rules.into());
            }
        }
        all
    }

    /// Every process with its name for people. `name_of` names a node by its member id.
    pub fn named(&self, name_of: impl Fn(u64) -> String) -> Vec<(String, ProgramReport)> {
        let mut named = Vec::new();
        for (id, program) in &self.nodes {
            named.push((name_of(*id), program.clone()));
        }
        named.extend(self.gateways.clone());
        for (id, program) in &self.rules {
            named.push((format!("{id} (rules)"), program.clone()));
        }
        named
    }
}

impl From<ProgramReport> for Program {
    fn from(report: ProgramReport) -> Self {
        Self {
            version: report.version.unwrap_or_default(),
            replaced: report.is_replaced,
        }
    }
}

impl From<&Program> for ProgramReport {
    fn from(message: &Program) -> Self {
        Self::checked(Some(message.version.as_str()), message.replaced)
    }
}

fn or_unknown(message: Option<&Program>) -> ProgramReport {
    message.map(ProgramReport::from).unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::v1;

    #[test]
    fn a_version_is_known_only_from_a_recent_report() {
        let mut status = GetClusterStatusResponse::default();
        status.nodes.push(v1::NodeStatus::default());

        for (id, age_ms) in [("box-1", 0), ("box-2", 10_001)] {
            let mut gateway = v1::GatewayStatus {
                gateway_id: id.to_owned(),
                ..v1::GatewayStatus::default()
            };
            let health = gateway.health.get_or_insert_default();
            health.heard_ms = age_ms;
            health.lease_ms = 10_000;

            let condition = health.condition.get_or_insert_default();
            condition.program = Some(ProgramReport::checked(Some("0.4.0"), Some(true)).into());
            condition.rules_program = Some(Program::default());
            status.gateways.push(gateway);
        }

        let named = ClusterPrograms::reported(&status).named(|id| format!("node-{id}"));
        let lines = named.iter().map(|(name, it)| format!("{name}: {it}"));
        let expected = [
            "node-0: version unknown",
            "box-1: version 0.4.0, program file replaced",
            "box-2: version unknown",
            "box-1 (rules): version unknown",
        ];
        assert_eq!(lines.collect::<Vec<_>>(), expected);
    }
}
