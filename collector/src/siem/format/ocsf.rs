//! OCSF 1.8: the class of each record, and the attributes that all classes have.
//!
//! What has no attribute in the schema is in `unmapped`. Empty attributes are left out.

use std::net::SocketAddr;

use collector_api::event::EventKind;
use collector_api::v1;
use common::version::VERSION;
use serde_json::{Map, Value, json};

use super::budget::Budget;
use super::ocsf_finding;
use super::summary::{Access, Call, Summary};
use crate::siem::record::{Body, CallOutcome, Record};

/// A class by its `class_uid`, the `activity_id` in it, and the attributes of that class.
type Class = (u32, u32, Value);

pub(super) fn render(record: &Record, summary: &Summary, budget: &Budget) -> String {
    let (class, activity, attributes) = match (&record.body, &summary.call) {
        (Body::Event(event), _) => event_class(record, event, summary),
        (Body::Change(change), _) => ocsf_finding::class(change, budget),
        (Body::Audit(_), Some(call)) => call_class(call, summary),
        (Body::Audit(_), None) => (BASE_EVENT, OTHER, json!({ "activity_name": summary.code })),
        (Body::Gap { .. } | Body::Rewound, _) => (APPLICATION_ERROR, 1, json!({})),
    };
    let has_device = !summary.device_id.is_empty();
    let details = budget.details(&summary.details).iter().cloned();
    let mut event = json!({
        "metadata": {
            "log_name": record.stream.to_string(),
            "sequence": record.number,
            "uid": record.uid(),
            "event_code": summary.code,
            "log_provider": summary.reporter,
            "version": "1.8.0",
            "product": { "name": "Ward", "vendor_name": "Ward", "version": VERSION },
            "profiles": has_device.then_some(["host"]),
        },
        "time": record.time_ms,
        "category_uid": class / 1000,
        "class_uid": class,
        "activity_id": activity,
        "type_uid": class * 100 + activity,
        "severity_id": if record.is_unrated() { 0 } else { record.severity() as u8 },
        "message": summary.message,
        "device": has_device.then(|| device(record, summary)),
        "unmapped": details.collect::<Map<String, Value>>(),
    });
    if let (Value::Object(event), Value::Object(attributes)) = (&mut event, attributes) {
        event.extend(attributes);
    }
    prune(&mut event, budget);
    if budget.is_truncated() {
        event["metadata"]["is_truncated"] = true.into();
    }
    event.to_string()
}

fn event_class(record: &Record, event: &v1::Event, summary: &Summary) -> Class {
    let has_device = !event.device_id.is_empty();
    let base = || (BASE_EVENT, OTHER, json!({ "activity_name": event.kind }));
    let Some(kind) = event.kind() else {
        return base();
    };
    match kind {
        EventKind::ConversationNew | EventKind::PlaintextFallback | EventKind::FlowsObserved => (
            NETWORK_ACTIVITY,
            1,
            endpoints(event, &event.subject, summary),
        ),
        EventKind::Audited => (
            NETWORK_ACTIVITY,
            6,
            endpoints(event, &event.subject, summary),
        ),
        EventKind::FlowsCut => (NETWORK_ACTIVITY, 3, endpoints(event, "", summary)),
        EventKind::Rejected => {
            let mut attributes = endpoints(event, &event.subject, summary);
            attributes["status_id"] = FAILURE.into();
            attributes["status_code"] = json!(event.after);
            (NETWORK_ACTIVITY, 4, attributes)
        }
        EventKind::Refused => {
            let refused = event.refused.as_ref();
            let mut attributes = endpoints(event, refused.map_or("", |it| &it.service), summary);
            attributes["status_id"] = FAILURE.into();
            attributes["status_code"] = json!(refused.map(|it| &it.reason));
            attributes["count"] = json!(refused.map(|it| it.count));
            (NETWORK_ACTIVITY, 5, attributes)
        }
        EventKind::DeviceNew | EventKind::FactChanged | EventKind::ActiveAgain if has_device => {
            (DEVICE_INVENTORY_INFO, 2, json!({}))
        }
        EventKind::VersionChanged | EventKind::PeerChanged | EventKind::TlsChanged
            if has_device =>
        {
            (DEVICE_CONFIG_STATE_CHANGE, 2, json!({}))
        }
        EventKind::DuplicateHardware | EventKind::DuplicateAeTitle | EventKind::Silent => {
            detection(record, event, &event.kind)
        }
        EventKind::Alarm => detection(record, event, &event.subject),
        EventKind::GatewayStarted => {
            let app =
                json!({ "name": "Ward gateway", "uid": event.gateway, "version": event.after });
            (APPLICATION_LIFECYCLE, 3, json!({ "app": app }))
        }
        EventKind::ArchiveGap
        | EventKind::FirewallGap
        | EventKind::SequenceGap
        | EventKind::StoreLost
        | EventKind::EventsLost
        | EventKind::LogRestored
        | EventKind::ClockWrong
        | EventKind::RecordsIgnored
        | EventKind::DetailDeleted => (APPLICATION_ERROR, 1, json!({})),
        EventKind::DeviceNew
        | EventKind::FactChanged
        | EventKind::ActiveAgain
        | EventKind::VersionChanged
        | EventKind::PeerChanged
        | EventKind::TlsChanged
        | EventKind::FeedAdded
        | EventKind::FeedRemoved
        | EventKind::AdvisoryChanged => base(),
    }
}

fn detection(record: &Record, event: &v1::Event, kind: &str) -> Class {
    let info = json!({ "uid": record.uid(), "title": event.message, "types": [kind] });
    (
        ocsf_finding::DETECTION_FINDING,
        1,
        json!({ "finding_info": info }),
    )
}

/// The device, and the gateway at which it has connected for a service.
fn endpoints(event: &v1::Event, service: &str, summary: &Summary) -> Value {
    let listen = event.refused.as_ref().map(|it| &it.listen);
    let listen = listen.and_then(|it| it.parse::<SocketAddr>().ok());
    json!({
        "src_endpoint": { "uid": event.device_id, "ip": summary.source, "mac": summary.source_mac },
        "dst_endpoint": {
            "name": summary.reporter,
            "svc_name": service,
            "ip": listen.map(|it| it.ip()).filter(|ip| !ip.is_unspecified()),
            "port": listen.map(|it| it.port()),
        },
    })
}

fn call_class(call: &Call, summary: &Summary) -> Class {
    let (activity, name) = match summary.access() {
        Access::Create => (1, "Create"),
        Access::Read => (2, "Read"),
        Access::Update => (3, "Update"),
        Access::Delete => (4, "Delete"),
        Access::Execute => (OTHER, "Execute"),
    };
    let principal = &call.principal;
    let attributes = json!({
        "activity_name": name,
        "api": { "operation": summary.code, "service": { "name": "Ward KMS" } },
        "actor": { "user": { "name": principal } },
        "src_endpoint": { "uid": principal, "ip": summary.source, "port": summary.source_port },
        "dst_endpoint": { "name": summary.reporter },
        "resources": [{ "name": call.resource }],
        "status_id": if call.is(CallOutcome::Allowed) { SUCCESS } else { FAILURE },
        "status_code": call.reason,
    });
    (API_ACTIVITY, activity, attributes)
}

/// The schema has no type for medical devices.
fn device(record: &Record, summary: &Summary) -> Value {
    let mut device = json!({ "uid": summary.device_id, "name": summary.device_id, "type_id": 0 });
    if let Body::Change(change) = &record.body
        && let Some(occurrence) = &change.occurrence
    {
        device["vendor_name"] = json!(occurrence.vendor);
        device["model"] = json!(occurrence.model);
        device["ip"] = json!(summary.source);
        device["mac"] = json!(summary.source_mac);
    }
    device
}

/// Cuts all texts and removes what is empty. Answers whether anything is left.
fn prune(value: &mut Value, budget: &Budget) -> bool {
    match value {
        Value::Null => false,
        Value::Bool(_) | Value::Number(_) => true,
        Value::String(text) => {
            *text = budget.text(text);
            !text.is_empty()
        }
        Value::Array(items) => {
            items.retain_mut(|item| prune(item, budget));
            !items.is_empty()
        }
        Value::Object(fields) => {
            fields.retain(|_, field| prune(field, budget));
            !fields.is_empty()
        }
    }
}

const BASE_EVENT: u32 = 0;
/// Its activities: 1 Open, 3 Reset, 5 Refuse, 6 Traffic.
const NETWORK_ACTIVITY: u32 = 4001;
/// Activity 2 is Collect, in the next class too.
const DEVICE_INVENTORY_INFO: u32 = 5001;
const DEVICE_CONFIG_STATE_CHANGE: u32 = 5019;
/// Activity 3 is Start.
const APPLICATION_LIFECYCLE: u32 = 6002;
const API_ACTIVITY: u32 = 6003;
/// Activity 1 is General Error.
const APPLICATION_ERROR: u32 = 6008;
/// The activity that `activity_name` names.
const OTHER: u32 = 99;

const SUCCESS: u32 = 1;
const FAILURE: u32 = 2;
