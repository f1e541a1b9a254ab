//! Records of messages that rules in audit mode would have refused. They were forwarded, so they
//! are no refusals of the device.

use collector_api::event::EventKind;
use collector_api::v1::{Audited, AuditedMessages};
use common::text::counted;
use inventory::rule_audit::is_learning;
use kms_client::model::GatewayRole;
use protocols::filter::ReportedViolation;

use super::messages::is_query;
use super::{Ignored, Ingest, validate};
use crate::limits::COUNT_MAX;
use crate::model::audit;

impl Ingest<'_> {
    pub(super) fn audited(&mut self, device_id: &str, audited: Audited) -> Result<(), Ignored> {
        let is_edge = self.scope.role == GatewayRole::Edge;
        let id = audited.conversation.filter(validate::is_conversation);
        let id = id.filter(|id| is_edge && (device_id.is_empty() || id.device_id == device_id));
        let id = id.ok_or(Ignored::Malformed)?;
        let time_ms = self.time.ms;
        let device_id = id.device_id.as_str();
        let service = id.service.as_str();
        let rules = validate::text(&audited.audited_rules);
        let messages = AuditedMessages {
            reason: validate::label(&audited.reason),
            detail: validate::text(&audited.detail),
            count: audited.count.clamp(1, COUNT_MAX),
            last_ms: time_ms,
        };
        let detail = if messages.detail.is_empty() {
            messages.reason.clone()
        } else {
            messages.detail.clone()
        };
        let message = format!(
            "In audit mode, the route of {device_id} to {service} would have refused {}: {detail}.",
            counted(messages.count, "message")
        );
        let is_expected = self.is_being_learned((device_id, service), &detail, &rules);
        self.with_device((device_id, service), time_ms, |ingest, device, _| {
            let index = ingest.find_or_add(device, &id, time_ms);
            audit::add(&mut device.conversations[index], &rules, messages);
            let event = ingest.event(EventKind::Audited, device_id, message);
            ingest.push(event, [service, "", &detail]);
            if !is_expected {
                let remark = "its route's rules at that time would have refused it";
                ingest.not_allowed((device_id, service), device, &detail, remark);
            }
        })
    }

    /// An empty list audits every message, so that says nothing about one. A kind that is new to
    /// the device raises its alarm in `check_new_kinds`; a query raises one in any case.
    fn is_being_learned(
        &self,
        (device_id, service): (&str, &str),
        detail: &str,
        digest: &str,
    ) -> bool {
        let violation = ReportedViolation::parse(detail);
        let Some(kind) = violation.message_kind() else {
            return false;
        };
        let declared = self.declarations.map(|it| &it.declared.routes);
        let mut routes = declared.into_iter().flatten().map(|(route, _)| route);
        let route = routes.find(|it| it.device == device_id && it.service == service);
        !is_query(kind) && is_learning(violation.code, digest, route)
    }
}
