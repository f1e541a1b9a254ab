//! What a request would do, in one sentence without a subject: "destroy a key".

use std::time::Duration;

use common::document::DocumentKind;
use common::duration::written;
use common::local_time::local;
use common::text::first_of;
use findings::{Decision, Outcome, Target, Who};
use kms_client::model::{Approval, ApprovalRequest, RouteChanges};
use routes::flow_policy::PLAIN_ORDER_PREFIX;
use routes::{Service, fields};

/// What a request would do, for the person who is to approve it.
#[must_use]
pub fn sentence(request: &ApprovalRequest) -> String {
    let document = request.document(DocumentKind::Decision);
    if let Some(decision) = document.and_then(|(_, body)| serde_json::from_slice(&body).ok()) {
        return of_decision(&decision);
    }
    if let Some(changes) = request.route_changes() {
        return of_routes(&changes);
    }
    let name = request.approval.request_name();
    let resource = &request.approval.resource;
    let values = request.values().unwrap_or_default();
    of_fields(name, &values).unwrap_or_else(|| title(name, resource))
}

/// Whether its [`sentence`] has more than its [`title`].
pub(crate) fn needs_request(approval: &Approval) -> bool {
    matches!(
        approval.request_name(),
        "ChangeRoutes"
            | "DeleteBackup"
            | "CreateJoinToken"
            | "PutPolicy"
            | "SetLoginProvider"
            | "SetOperatorRoles"
    ) || approval.resource.starts_with("document/decision/")
}

/// What a request would do, by its name and resource alone.
pub(crate) fn title(request: &str, resource: &str) -> String {
    let kind = resource
        .strip_prefix("document/")
        .and_then(|rest| rest.split('/').next());
    let text = match (request, kind) {
        ("PutDocument", Some("decision")) => "decide about a finding",
        ("PutDocument", Some("firmware")) => "approve firmware, or a vendor's key",
        ("PutDocument", Some("share")) => "share a case with others",
        ("PutDocument", Some("absence")) => "plan or end the absence of a device",
        ("PutDocument", Some("patch")) => "record the state of a patch",
        ("PutDocument", Some("assignment")) => "assign a finding",
        ("PutDocument", Some("device")) | ("UpdateDevice", _) => "change the data of a device",
        ("PutDocument", Some(kind)) => return format!("store a record of the kind {kind}"),
        ("PutPolicy", _) if resource.starts_with(PLAIN_ORDER_PREFIX) => {
            "allow plain text for a device"
        }
        ("PutPolicy", _) => "add or replace a policy",
        ("ChangeRoutes", _) => "change routes or services",
        ("ChangeReverseRoute", _) => "change a reverse route",
        ("ChangeAuthority", _) => match resource {
            "authority/prepare" => "make the next certificate authority, which everybody trusts",
            "authority/activate" => "let the next certificate authority sign",
            "authority/retire" => "retire the former certificate authority, and delete its key",
            "authority/cancel" => "cancel the rotation of the certificate authority",
            "authority/import-chain" => "store another CA's chain for the certificate authority",
            _ => "change the certificate authority",
        },
        ("SetArchiveFormat", _) => "switch archives to a format that older programs cannot read",
        ("SetDefaultAllowance", _) => "set for how long devices are served without the cluster",
        ("CreateJoinToken", _) => "invite into the cluster",
        ("SetOperatorEnd", _) => "change when keys of people end",
        ("SetLoginProvider", _) => "set the provider for single sign-on",
        ("SetOperatorRoles", _) => "change the roles of a person",
        ("ReleaseDevice", _) => "release a contained device",
        ("ScheduleDestruction", _) => "destroy a key",
        ("ReleaseHold", _) => "release a legal hold, so that records can be deleted",
        ("DeclareArchiveLost", _) => "give up a former archive",
        ("ApplyRetention", _) => "delete archived records by a shorter retention at once",
        ("UndeleteSecret", _) => "bring deleted versions of a secret back",
        ("EraseSecret", _) => "erase deleted versions of a secret, which cannot be undone",
        ("PutKmipClient", _) => "give a KMIP client all keys of a scope",
        ("SetKmipQuota", _) => "change how many KMIP objects a scope may have",
        ("SetKmipCertificate", _) => "set the certificate that KMIP clients must trust",
        ("HideKmipObjects", _) => "destroy KMIP objects, so that their clients lose them",
        ("UndeleteKmipObjects", _) => "bring destroyed KMIP objects back",
        ("EraseKmipObjects", _) => "erase destroyed KMIP objects, which cannot be undone",
        ("ConfigureSecret", _) => "change how many versions a secret retains, or its notes",
        _ => {
            let text = request.chars().flat_map(|letter| {
                let blank = letter.is_uppercase().then_some(' ');
                blank.into_iter().chain(letter.to_lowercase())
            });
            return text.collect::<String>().trim_start().to_owned();
        }
    };
    text.to_owned()
}

/// The sentence of a request whose [`ApprovalRequest::fields`] say more than its [`title`].
fn of_fields(request: &str, values: &[(String, String)]) -> Option<String> {
    let field = |name: &str| {
        let (_, value) = values.iter().find(|(path, _)| path == name)?;
        Some(value.as_str())
    };
    let number = |name: &str| field(name)?.parse::<u64>().ok();
    let roles = (0..values.len()).map_while(|index| field(&format!("operator_roles[{index}]")));
    let roles = roles.collect::<Vec<_>>().join(", ");

    let parts = match request {
        "CreateJoinToken" => vec![
            Some(match (field("role")?, field("id")) {
                (role, Some(id)) => format!("invite the {role} {id}"),
                (role, None) => format!("invite a new {role}"),
            }),
            (!roles.is_empty()).then(|| format!("as {roles}")),
            number("key_ends_ms").map(|ms| format!("until {}", local(ms))),
        ],
        "PutPolicy" => vec![
            Some(match field("policy_id")? {
                id if id.starts_with(PLAIN_ORDER_PREFIX) => title(request, id),
                id => format!("put the policy {id} in force"),
            }),
            number("ttl_ms").map(|ms| format!("for {}", written(Duration::from_millis(ms), "mhd"))),
        ],
        "DeleteBackup" => {
            let further = values
                .iter()
                .filter(|(path, _)| path.starts_with("further_backup_ids["));
            let count = further.count() + 1;
            return (count > 1).then(|| format!("delete {count} backups"));
        }
        "SetOperatorRoles" if !roles.is_empty() => {
            return Some(format!("change the roles of {} to {roles}", field("id")?));
        }
        "SetLoginProvider" => {
            let issuer = field("provider.issuer")?;
            return Some(format!("let people log in through {issuer}"));
        }
        _ => return None,
    };
    Some(parts.into_iter().flatten().collect::<Vec<_>>().join(" "))
}

fn of_decision(decision: &Decision) -> String {
    let title = &decision.title;
    let targets: Vec<_> = decision.targets.iter().map(of_target).collect();
    let devices = first_of(&targets, PARTS_SHOWN);
    match decision.outcome {
        Outcome::Accepted => {
            let until = local(decision.until_ms());
            format!("accept the risk of {title:?} on {devices} until {until}")
        }
        Outcome::Affected => format!("record that {title:?} affects {devices}"),
        Outcome::NotAffected => format!("record that {title:?} does not affect {devices}"),
        Outcome::AnotherProduct if decision.product.is_some() => {
            format!("record, for later advisories too, that {title:?} is none of {devices}")
        }
        Outcome::AnotherProduct => {
            format!("record that {title:?} is about another product than {devices}")
        }
        Outcome::Withdrawn => format!("withdraw the decision about {title:?} on {devices}"),
    }
}

fn of_target(target: &Target) -> String {
    let devices = match &target.who {
        Who::Devices(ids) => first_of(ids, PARTS_SHOWN),
        Who::Class(_) => "all present and later devices of one class".to_owned(),
        Who::Model { vendor, model } => format!("all present and later {vendor} {model}"),
    };
    match &*target.version {
        "" if target.match_digest.is_some() => format!("{devices} (all versions)"),
        "" => devices,
        version => format!("{devices} (version {version})"),
    }
}

/// Services come first: a changed server concerns every device that has a route to it.
fn of_routes(changes: &RouteChanges) -> String {
    let mut parts: Vec<_> = changes.services.iter().map(of_service).collect();
    for route in &changes.routes {
        let device = &route.device;
        let service = &route.service;
        let summary = fields::summary(route);
        parts.push(format!("let {device} reach {service} ({summary})"));
    }
    parts.extend(changes.remove.iter().map(|name| format!("remove {name}")));
    first_of(&parts, PARTS_SHOWN)
}

pub(crate) fn of_service(service: &Service) -> String {
    let name = &service.name;
    let server = &service.upstream;
    format!("send everything for the service {name} to {server}")
}

/// What a request does to the policy that `ward harden` stores.
pub(crate) fn on_hardening(request: &str, policy_id: &str) -> Option<String> {
    let verb = match request {
        "PutPolicy" => "changes",
        "DeletePolicy" => "removes",
        _ => return None,
    };
    (policy_id == "harden").then(|| {
        format!(
            "this {verb} the two-person rules of `ward harden`: afterwards one administrator may \
             be able to do everything alone"
        )
    })
}

/// Of a list in a sentence; the others are counted.
const PARTS_SHOWN: usize = 3;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_request_is_named_for_people() {
        assert_eq!(
            title("PutDocument", "document/decision/95"),
            "decide about a finding"
        );
        assert_eq!(title("RotateKeyRing", "cluster"), "rotate key ring");
    }

    #[test]
    fn a_sentence_names_who_gets_what_and_for_how_long() {
        for (request, fields, expected) in [
            (
                "CreateJoinToken",
                "role: operator\nid: eve\noperator_roles[0]: viewer\noperator_roles[1]: auditor",
                "invite the operator eve as viewer, auditor",
            ),
            ("CreateJoinToken", "role: node", "invite a new node"),
            (
                "CreateJoinToken",
                "role: edge\nid: icu",
                "invite the edge icu",
            ),
            (
                "PutPolicy",
                "policy_id: lab\nttl_ms: 3600000",
                "put the policy lab in force for 1h",
            ),
            (
                "SetOperatorRoles",
                "id: eve\noperator_roles[0]: viewer",
                "change the roles of eve to viewer",
            ),
            (
                "SetLoginProvider",
                "provider.issuer: https://login.example",
                "let people log in through https://login.example",
            ),
        ] {
            let values: Vec<_> = fields
                .lines()
                .map(|line| line.split_once(": ").unwrap())
                .map(|(path, value)| (path.to_owned(), value.to_owned()))
                .collect();
            assert_eq!(of_fields(request, &values).unwrap(), expected);
        }
    }

    #[test]
    fn a_decision_names_its_finding_and_that_it_covers_later_devices() {
        let body = r#"{"outcome": "not_affected", "title": "CVE-1", "owner": "", "reason": "",
            "rule": "advisory", "subject": "A-1",
            "targets": [{"version": "2.1", "model": {"vendor": "Acme", "model": "P3"}}]}"#;
        assert_eq!(
            of_decision(&serde_json::from_str(body).unwrap()),
            "record that \"CVE-1\" does not affect all present and later Acme P3 (version 2.1)"
        );
    }

    #[test]
    fn a_change_of_the_two_person_rules_says_so() {
        let effect = |request: &str| on_hardening(request, "harden").unwrap();
        assert!(effect("PutPolicy").contains("changes"));
        assert!(effect("DeletePolicy").contains("removes"));
        assert_eq!(on_hardening("DeletePolicy", "harden-lab"), None);
    }

    #[test]
    fn a_redirected_service_names_its_new_server() {
        let changes = RouteChanges {
            services: vec![Service::new("lab", "hl7", "lis:2575")],
            ..RouteChanges::default()
        };
        assert_eq!(
            of_routes(&changes),
            "send everything for the service lab to lis:2575"
        );
    }
}
