//! What all formats show of a record. Its texts are neither cut nor escaped yet.

use std::net::{IpAddr, SocketAddr};

use collector_api::finding::UNRATED;
use collector_api::v1;
use serde_json::{Map, Value, json};

use crate::siem::limits::DETAIL_NAME_BYTES_MAX;
use crate::siem::record::{Body, CallOutcome, Record, Stream};

/// Texts are empty where a record has none.
#[derive(Default)]
pub(super) struct Summary {
    /// The event's kind, `finding_` and the change's kind, or the action of a call.
    pub(super) code: String,
    pub(super) message: String,
    /// The gateway or node that made the record, or `collector`.
    pub(super) reporter: String,
    pub(super) device_id: String,
    pub(super) source: Option<IpAddr>,
    pub(super) source_mac: String,
    pub(super) source_port: Option<u16>,
    /// For a call to a node.
    pub(super) call: Option<Call>,
    /// Texts, numbers and truth values under names of `a-z 0-9 _`, the most important first.
    pub(super) details: Vec<(String, Value)>,
}

/// Who called a node, about what, and with which result.
pub(super) struct Call {
    pub(super) principal: String,
    pub(super) resource: String,
    /// The name of a [`CallOutcome`], or one of a newer version.
    pub(super) outcome: String,
    pub(super) reason: String,
}

impl Call {
    pub(super) fn is(&self, outcome: CallOutcome) -> bool {
        self.outcome.parse() == Ok(outcome)
    }
}

/// What the action of a call does with its resource.
#[derive(Clone, Copy)]
pub(super) enum Access {
    Create,
    Read,
    Update,
    Delete,
    Execute,
}

impl Summary {
    pub(super) fn of(record: &Record) -> Self {
        let stream = record.stream;
        let number = record.number;
        let mut summary = match &record.body {
            Body::Event(event) => Self::event(event),
            Body::Change(change) => Self::change(change),
            Body::Audit(fields) => Self::audit(stream, fields),
            Body::Gap { first } => Self::notice(
                "stream_gap",
                format!("Records {first} to {number} of {stream} were deleted before delivery."),
                json!({ "first_missing": first, "missing": record.missing() }),
            ),
            Body::Rewound => Self::notice(
                "stream_rewound",
                format!(
                    "A line that was sent is no longer in {stream}; the stream continues after \
                     number {number}. Run `ward audit verify`."
                ),
                json!({}),
            ),
        };
        if summary.reporter.is_empty() {
            "collector".clone_into(&mut summary.reporter);
        }
        summary
    }

    /// By the first word of the action's name.
    pub(super) fn access(&self) -> Access {
        let mut letters = self.code.char_indices().skip(1);
        let capital = letters.find(|(_, letter)| letter.is_ascii_uppercase());
        match &self.code[..capital.map_or(self.code.len(), |(index, _)| index)] {
            "Create" | "Enroll" | "Import" | "Add" | "Issue" => Access::Create,
            "Read" | "List" | "Describe" | "Get" | "Watch" | "Follow" => Access::Read,
            "Put" | "Set" | "Update" | "Rotate" | "Enable" | "Disable" | "Contain" | "Release"
            | "Revoke" | "Retire" | "Redirect" => Access::Update,
            "Delete" | "Remove" => Access::Delete,
            _ => Access::Execute,
        }
    }

    fn notice(code: &str, message: String, details: Value) -> Self {
        let mut summary = Self {
            code: code.to_owned(),
            message,
            ..Self::default()
        };
        summary.add("", &details);
        summary
    }

    fn event(event: &v1::Event) -> Self {
        let details = json!({
            "subject": event.subject,
            "before": event.before,
            "after": event.after,
            "gateway": event.gateway,
            "gateway_sequence": Some(event.sequence).filter(|it| *it != 0),
        });
        let mut summary = Self::notice(&event.kind, event.message.clone(), details);
        summary.reporter.clone_from(&event.gateway);
        summary.device_id.clone_from(&event.device_id);
        if let Some(alarm) = &event.alarm {
            let details =
                json!({ "rule": alarm.rule, "service": alarm.service, "detail": alarm.subject });
            summary.add("", &details);
        }
        if let Some(refused) = &event.refused {
            summary.source = refused.source.parse().ok();
            summary.source_mac.clone_from(&refused.source_mac);
            let details = json!({
                "reason": refused.reason,
                "count": refused.count,
                "service": refused.service,
                "listen": refused.listen,
                "source_mac": refused.source_mac,
                "permitted": refused.permitted,
                "detail": refused.detail,
            });
            summary.add("", &details);
        }
        summary
    }

    fn change(change: &v1::FindingChange) -> Self {
        let (no_finding, no_occurrence) = Default::default();
        let finding = change.finding.as_ref().unwrap_or(&no_finding);
        let occurrence = change.occurrence.as_ref().unwrap_or(&no_occurrence);
        let decision = occurrence.decision.as_ref();
        let patch = occurrence.patch.as_ref();
        let vulnerabilities = vulnerabilities(finding, occurrence);
        let details = json!({
            "finding": finding.id(),
            "rule": finding.rule,
            "state": occurrence.state,
            "known_exploited": vulnerabilities.iter().any(|it| it.known_exploited)
                || finding.exploited_family.is_some(),
            "unrated": (finding.severity == UNRATED).then_some(true),
            "location": occurrence.location,
            "mac": occurrence.mac,
            "title": finding.title,
            "subject": finding.subject,
            "why": occurrence.why,
            "criticality": occurrence.criticality,
            "advisory": finding.advisory.as_ref().map(|it| &it.id),
            "advisory_entry": occurrence.entry,
            "vulnerability_ids": vulnerabilities.iter().map(|it| &it.id).collect::<Vec<_>>(),
            "software_version": occurrence.version,
            "decision_owner": decision.map(|it| &it.owner),
            "decision_author": decision.map(|it| &it.author),
            "decision_reason": decision.map(|it| &it.reason),
            "decision_until_ms": decision.map(|it| it.until_ms).filter(|it| *it != 0),
            "patch": patch.map(|it| &it.state),
        });
        let code = format!("finding_{}", change.kind);
        let mut summary = Self::notice(&code, change.message.clone(), details);
        summary.device_id.clone_from(&occurrence.device_id);
        let host = occurrence.device_id.strip_prefix('?');
        summary.source = host.unwrap_or(&occurrence.address).parse().ok();
        summary.source_mac.clone_from(&occurrence.mac);
        summary
    }

    fn audit(stream: Stream, fields: &Map<String, Value>) -> Self {
        let text = |name: &str| fields.get(name).and_then(Value::as_str).unwrap_or_default();
        let kind = text("kind");
        let action = text("action");
        let mut summary = Self {
            code: format!("audit_{}", kind.replace('-', "_")),
            message: format!("A line of the kind {kind} in the audit log."),
            ..Self::default()
        };
        if let Stream::Audit(node) = stream {
            summary.reporter = format!("node-{node}");
        }
        if kind == "call" && !action.is_empty() {
            let [principal, resource, outcome, reason] =
                ["principal", "resource", "outcome", "reason"].map(|name| text(name).to_owned());
            let principal = Some(principal).filter(|it| !it.is_empty());
            let principal = principal.unwrap_or_else(|| "anonymous".to_owned());
            let peer = text("peer").parse::<SocketAddr>().ok();
            summary.source = peer.map(|it| it.ip());
            summary.source_port = peer.map(|it| it.port());
            action.clone_into(&mut summary.code);
            summary.message = format!("{action} of {resource} by {principal}: {outcome}.");
            summary.call = Some(Call {
                principal,
                resource,
                outcome,
                reason,
            });
        }
        for (name, value) in fields {
            if summary.call.is_none() || !OF_CALL.contains(&name.as_str()) {
                summary.add(name, value);
            }
        }
        summary
    }

    /// Adds the fields of an object one by one, and a list as one text.
    fn add(&mut self, name: &str, value: &Value) {
        let value = match value {
            Value::Object(fields) => {
                for (inner, value) in fields {
                    self.add(format!("{name}_{inner}").trim_start_matches('_'), value);
                }
                return;
            }
            Value::Array(items) => items.iter().map(plain).collect::<Vec<_>>().join(",").into(),
            Value::Null => return,
            Value::Bool(_) | Value::Number(_) | Value::String(_) => value.clone(),
        };
        let is_permitted = |byte| matches!(byte, b'a'..=b'z' | b'0'..=b'9' | b'_');
        let is_name = (1..=DETAIL_NAME_BYTES_MAX).contains(&name.len());
        if is_name && name.bytes().all(is_permitted) && value != "" {
            self.details.push((name.to_owned(), value));
        }
    }
}

/// The advisory's vulnerabilities that concern the device, the worst first.
pub(super) fn vulnerabilities<'a>(
    finding: &'a v1::Finding,
    occurrence: &v1::Occurrence,
) -> Vec<&'a v1::FindingVulnerability> {
    let all = finding.vulnerabilities_on(occurrence);
    all.filter(|it| !it.id.is_empty()).collect()
}

pub(super) fn plain(value: &Value) -> String {
    value.as_str().map_or_else(|| value.to_string(), Into::into)
}

/// The fields of a call that have positions of their own in each format.
const OF_CALL: [&str; 5] = ["kind", "action", "principal", "resource", "peer"];
