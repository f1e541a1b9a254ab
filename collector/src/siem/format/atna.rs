//! The audit message of IHE ATNA: XML by the schema of DICOM PS3.15 A.5.1.
//!
//! Records for which DICOM has no code (`atna_codes`) have one of the private scheme `99WARD`.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use common::text::escape_markup;

use super::atna_codes::{self, APPLICATION_ACTIVITY, AUDIT_LOG_USED, Code, SECURITY_ALERT};
use super::budget::Budget;
use super::summary::{Access, Summary, plain};
use crate::siem::record::{CallOutcome, Record, Severity};

pub(super) fn render(record: &Record, summary: &Summary, budget: &Budget) -> String {
    let text = |text: &str| escape_markup(&budget.text(text));
    let (id, kind) = atna_codes::of(record, summary);
    let mut xml = r#"<?xml version="1.0" encoding="UTF-8"?><AuditMessage>"#.to_owned();
    xml += &identification(record, summary, (id, kind), budget);

    let reporter = text(&summary.reporter);
    let device = text(&summary.device_id);
    let caller = summary.call.as_ref().map(|call| text(&call.principal));
    let address = summary
        .source
        .map(|ip| format!(r#" NetworkAccessPointID="{ip}" NetworkAccessPointTypeCode="2""#));
    let source = summary.source.map(|ip| ip.to_string());
    let subject = Some(device).filter(|it| !it.is_empty()).or(source);
    if let Some(user) = caller.as_ref().or(subject.as_ref()) {
        xml += &format!(
            r#"<ActiveParticipant UserID="{user}" UserIsRequestor="{}"{}/>"#,
            caller.is_some(),
            address.unwrap_or_default()
        );
    }
    xml += &format!(r#"<ActiveParticipant UserID="{reporter}" UserIsRequestor="false">"#);
    if id == Some(APPLICATION_ACTIVITY) {
        xml += &format!("<RoleIDCode {}/>", coded("110150", DCM, "Application"));
    }
    xml += "</ActiveParticipant>";
    xml += &format!(r#"<AuditSourceIdentification AuditSourceID="{reporter}">"#);
    // A security server.
    xml += r#"<AuditSourceTypeCode csd-code="6"/></AuditSourceIdentification>"#;

    let resource = summary.call.as_ref().map(|call| text(&call.resource));
    let (object, id_type) = match resource.filter(|it| !it.is_empty()) {
        Some(resource) => (resource, coded("resource", WARD, "Resource")),
        None => (subject.unwrap_or(reporter), coded("110182", DCM, "Node ID")),
    };
    let mut details = String::new();
    if id == Some(SECURITY_ALERT) {
        details += &detail("Alert Description", &budget.text(&summary.message));
    }
    for (name, value) in budget.details(&summary.details) {
        details += &detail(name, &budget.text(&plain(value)));
    }
    xml += &if id == Some(AUDIT_LOG_USED) {
        let uri = format!("ward:{}", record.stream);
        let id_type = coded("12", "RFC-3881", "URI");
        participant_object(
            &uri,
            SECURITY_RESOURCE,
            &id_type,
            "Security Audit Log",
            &details,
        )
    } else {
        participant_object(&object, "", &id_type, &object, &details)
    };

    let position = format!("{}/{}", record.stream, record.number);
    let truncated = budget.is_truncated().then(|| detail("truncated", "true"));
    xml += &participant_object(
        &position,
        "",
        &coded("record", WARD, "Stream and number"),
        &record.uid(),
        &truncated.unwrap_or_default(),
    );
    xml + "</AuditMessage>"
}

fn identification(
    record: &Record,
    summary: &Summary,
    (id, kind): (Option<Code>, Option<Code>),
    budget: &Budget,
) -> String {
    let standard = |(code, meaning): Code| coded(code, DCM, meaning);
    let (id, action) = match (id, &summary.call) {
        (Some(AUDIT_LOG_USED), _) => (standard(AUDIT_LOG_USED), 'R'),
        (Some(id), _) => (standard(id), 'E'),
        (None, None) => (coded("observation", WARD, "Observation"), 'E'),
        (None, Some(_)) => {
            let action = match summary.access() {
                Access::Create => 'C',
                Access::Read => 'R',
                Access::Update => 'U',
                Access::Delete => 'D',
                Access::Execute => 'E',
            };
            (coded("call", WARD, "Call to the key service"), action)
        }
    };
    let has_failed = atna_codes::is_problem(record)
        || (summary.call.as_ref()).is_some_and(|call| !call.is(CallOutcome::Allowed));
    let outcome = match record.severity() {
        Severity::High | Severity::Critical => 8,
        Severity::Informational | Severity::Low | Severity::Medium if has_failed => 4,
        Severity::Informational | Severity::Low | Severity::Medium => 0,
    };
    let time = common::time::rfc3339(record.time_ms);
    let time = time.as_deref().unwrap_or("1970-01-01T00:00:00.000Z");
    let [code, message] =
        [&summary.code, &summary.message].map(|it| escape_markup(&budget.text(it)));
    let second = kind.map(|it| format!("<EventTypeCode {}/>", standard(it)));
    let kind = coded(&code, WARD, &code);
    [
        format!(r#"<EventIdentification EventActionCode="{action}" EventDateTime="{time}""#),
        format!(r#" EventOutcomeIndicator="{outcome}"><EventID {id}/><EventTypeCode {kind}/>"#),
        second.unwrap_or_default(),
        format!("<EventOutcomeDescription>{message}</EventOutcomeDescription>"),
        "</EventIdentification>".to_owned(),
    ]
    .concat()
}

/// A system object; all arguments are XML.
fn participant_object(id: &str, role: &str, id_type: &str, name: &str, details: &str) -> String {
    [
        format!(r#"<ParticipantObjectIdentification ParticipantObjectID="{id}"{role}"#),
        format!(r#" ParticipantObjectTypeCode="2"><ParticipantObjectIDTypeCode {id_type}/>"#),
        format!("<ParticipantObjectName>{name}</ParticipantObjectName>{details}"),
        "</ParticipantObjectIdentification>".to_owned(),
    ]
    .concat()
}

/// The attributes of a coded value.
fn coded(code: &str, scheme: &str, meaning: &str) -> String {
    format!(r#"csd-code="{code}" codeSystemName="{scheme}" originalText="{meaning}""#)
}

fn detail(name: &str, value: &str) -> String {
    let value = STANDARD.encode(value);
    format!(r#"<ParticipantObjectDetail type="{name}" value="{value}"/>"#)
}

const SECURITY_RESOURCE: &str = r#" ParticipantObjectTypeCodeRole="13""#;
const DCM: &str = "DCM";
const WARD: &str = "99WARD";
