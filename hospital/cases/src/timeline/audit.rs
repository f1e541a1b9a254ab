//! The records of all nodes' audit logs that name a case or concern its devices, as lines.

use std::collections::{BTreeMap, BTreeSet, HashMap};

use common::archive_read::ArchiveRead;
use common::local_time::local;
use common::reason::Reason;
use common::text::{counted, identity};
use common::time::parse_rfc3339;
use kms_client::Client;
use serde::Deserialize;

use super::{LINES_MAX, Line, Scope, Source};

/// Returns lines and gaps.
pub(super) async fn read(client: &Client, scope: &Scope<'_>) -> (Vec<Line>, Vec<String>) {
    let mut reader = Reader::default();
    // A record that names the case counts also after it was closed.
    let period = scope.period.start..u64::MAX;
    let found = |node: u64, line: &[u8]| reader.add(scope, node, line);
    let searched = Box::pin(audit_reader::search_cluster(
        client, &period, "\"seq\":", found,
    ))
    .await;
    let (lines, mut gaps) = reader.finish();
    match searched {
        Ok(searched) => {
            for (node, why) in searched.missing {
                gaps.push(format!("The audit log of node-{node} is missing: {why}."));
            }
            for node in searched.removed {
                gaps.push(format!(
                    "The audit log of node-{node} is missing: it was removed."
                ));
            }
        }
        Err(why) => gaps.push(format!("The audit logs are missing: {why}.")),
    }
    (lines, gaps)
}

#[derive(Default)]
struct Reader {
    lines: Vec<Line>,
    /// The devices that `text` records name, until their call is read: by node, principal, action
    /// and resource.
    named: HashMap<(u64, [String; 3]), BTreeSet<String>>,
    last_sequences: BTreeMap<u64, u64>,
    /// By node, the time of the last record before which others are missing.
    interrupted: BTreeMap<u64, u64>,
    unreadable: u64,
    is_full: bool,
}

/// What is used of a line of the log.
#[derive(Default, Deserialize)]
#[serde(default)]
struct Record {
    seq: u64,
    time: String,
    kind: String,
    principal: String,
    action: String,
    resource: String,
    outcome: String,
    reason: String,
    order: String,
    subject: String,
    text: String,
    count: u64,
    read: Option<ArchiveRead>,
}

impl Reader {
    fn add(&mut self, scope: &Scope<'_>, node: u64, line: &[u8]) {
        let record = serde_json::from_slice::<Record>(line).ok();
        let time_ms = record.as_ref().and_then(|it| parse_rfc3339(&it.time));
        let Some((time_ms, record)) = time_ms.zip(record) else {
            self.unreadable += 1;
            return;
        };
        let last = self.last_sequences.insert(node, record.seq).unwrap_or(0);
        if record.seq != last.saturating_add(1) && time_ms > scope.period.start {
            self.interrupted.insert(node, time_ms);
        }
        let is_of_case = |id: &&str| scope.devices.contains(*id);
        if record.kind == "text" {
            let ids = record.text.split('"').filter(is_of_case).map(str::to_owned);
            self.named
                .entry(record.request(node))
                .or_default()
                .extend(ids);
            return;
        }
        if record.kind != "call" {
            return;
        }
        let mut devices = BTreeSet::new();
        if !self.named.is_empty() {
            devices = self.named.remove(&record.request(node)).unwrap_or_default();
        }
        if time_ms < scope.period.start || record.is_routine() {
            return;
        }
        let ids = [&record.resource, &record.principal].map(|path| device_in(path));
        devices.extend(
            ids.into_iter()
                .flatten()
                .filter(is_of_case)
                .map(str::to_owned),
        );
        if record.names(&scope.case.id) {
            if devices.is_empty() {
                let is_device =
                    record.action.ends_with("Device") || record.resource.contains("device/");
                devices.insert(ids[0].filter(|_| is_device).unwrap_or_default().to_owned());
            }
        } else if !scope.period.contains(&time_ms) {
            return;
        }
        for device in devices {
            self.is_full |= self.lines.len() == LINES_MAX;
            if !self.is_full {
                self.lines.push(record.line(time_ms, device));
            }
        }
    }

    fn finish(self) -> (Vec<Line>, Vec<String>) {
        let mut gaps = Vec::new();
        for (node, time_ms) in self.interrupted {
            let time = local(time_ms);
            gaps.push(format!(
                "The audit log of node-{node} lacks records before {time}."
            ));
        }
        if self.unreadable > 0 {
            let records = counted(self.unreadable, "audit record");
            gaps.push(format!(
                "{records} cannot be read; run `ward audit verify`."
            ));
        }
        if self.is_full {
            let records = counted(LINES_MAX as u64, "audit record");
            gaps.push(format!(
                "Only {records} are included; `ward audit export` has all."
            ));
        }
        (self.lines, gaps)
    }
}

impl Record {
    fn request(&self, node: u64) -> (u64, [String; 3]) {
        (
            node,
            [&self.principal, &self.action, &self.resource].map(String::clone),
        )
    }

    /// An action of a later version is not routine.
    fn is_routine(&self) -> bool {
        match self.outcome.as_str() {
            "allowed" => ROUTINE.iter().any(|start| self.action.starts_with(start)),
            _ => self.reason == Reason::NotLeader.as_str(),
        }
    }

    /// The writes of the case's own documents are its entries, so only their refusals count.
    fn names(&self, id: &str) -> bool {
        let has_id = |text: &str| {
            text.match_indices(id).any(|(at, _)| {
                !text[..at].ends_with(char::is_alphanumeric)
                    && !text[at + id.len()..].starts_with(char::is_alphanumeric)
            })
        };
        has_id(&self.order)
            || self.read.as_ref().is_some_and(|read| has_id(&read.reason))
            || (self.outcome == "denied" && has_id(&self.resource))
    }

    fn line(&self, time_ms: u64, device: String) -> Line {
        let mut who = identity(&self.principal)
            .trim_start_matches("operator:")
            .to_owned();
        if !self.subject.is_empty() {
            who += &format!(" for {}", self.subject);
        }
        let mut text = format!("{} {}", self.action, self.resource);
        if !self.order.is_empty() {
            text += &format!(": {}", self.order);
        }
        if let Some(read) = &self.read {
            text += &format!(": {} of the archive", read.purpose.as_str());
            for (label, value) in [(" to ", &read.destination), (", reason: ", &read.reason)] {
                if !value.is_empty() {
                    text += &format!("{label}{value}");
                }
            }
        }
        if self.count > 1 {
            text += &format!(" (count {})", self.count);
        }
        if self.outcome != "allowed" {
            text += &format!(" ({}: {})", self.outcome, self.reason);
        }
        Line {
            time_ms,
            source: Source::Audit,
            who,
            device,
            text,
        }
    }
}

/// The id that a resource or a principal has in the position of a device's.
fn device_in(path: &str) -> Option<&str> {
    let parts: Vec<_> = path.split('/').collect();
    match *parts {
        ["document", "case" | "case-entry", _] => None,
        [id] | ["document", _, id] => Some(id),
        _ => parts
            .windows(2)
            .find(|pair| pair[0] == "device")
            .map(|pair| pair[1]),
    }
}

/// How the actions begin that are left out if they were allowed.
const ROUTINE: [&str; 16] = [
    "AnchorArchive",
    "Describe",
    "Encrypt",
    "GenerateDataKey",
    "GetPublicKey",
    "IssueDeviceCertificate",
    "List",
    "ReEncryptTo",
    "ReadCensus",
    "ReadDestructions",
    "ReadDocuments",
    "ReadObservations",
    "ReadRoutes",
    "Renew",
    "Report",
    "RewrapDataKeys",
];

#[cfg(test)]
mod tests {
    use common::time::rfc3339_or_unknown;
    use serde_json::{Value, json};

    use super::*;
    use crate::entry::Action;
    use crate::testing::{OPENED_MS, case_of, write};

    /// Reads records, a second apart, for a case of pump-1 that is closed after ten seconds.
    fn check(records: &[(u64, Value)], expected: &[&str]) -> Vec<String> {
        let mut case = case_of(&["pump-1"]);
        write(&mut case, OPENED_MS + 10_000, Action::Closed.body("", ""));
        let scope = Scope::of(&case);
        let mut reader = Reader::default();
        for (second, (node, fields)) in (0_u64..).zip(records) {
            let mut record = json!({
                "seq": reader.last_sequences.get(node).map_or(1, |last| last + 1),
                "time": rfc3339_or_unknown(OPENED_MS + second * 1_000),
                "kind": "call",
                "principal": "spiffe://ward.local/operator/alice",
                "outcome": "allowed",
            });
            record
                .as_object_mut()
                .unwrap()
                .extend(fields.as_object().unwrap().clone());
            reader.add(&scope, *node, record.to_string().as_bytes());
        }
        let (lines, gaps) = reader.finish();
        let texts: Vec<_> = lines.iter().map(|line| line.text.as_str()).collect();
        assert_eq!(texts, expected);
        gaps
    }

    fn call(action: &str, resource: &str, order: &str) -> Value {
        json!({"action": action, "resource": resource, "order": order})
    }

    #[test]
    fn records_of_its_devices_and_those_that_name_it_are_selected() {
        let refusal = json!({
            "action": "Encrypt", "resource": "device/pump-1",
            "outcome": "denied", "reason": "DENIED",
        });
        let routes = json!({
            "kind": "text", "action": "PutRoutes", "resource": "routes", "text": "+ {\"pump-1\"}",
        });
        let records = [
            call("ContainDevice", "pump-10", "isolate case=2027-0031"),
            call("ContainDevice", "pump-9", "isolate case=2027-003"),
            call("DescribeDevice", "pump-1", ""),
            call("PutDocument", "document/case-entry/2027-003.0002", ""),
            refusal,
            routes,
            call("PutRoutes", "routes", ""),
            call("PutRoutes", "routes", ""),
            call("PutSecret", "secret/device/pump-1/admin", ""),
            call("Encrypt", "device/pump-1", ""),
            call("Encrypt", "device/pump-1", ""),
            call("UpdateDevice", "pump-1", "changed=location"),
            call("ReadSecret", "secret/vpn", "reason=case 2027-003."),
        ];
        let expected = [
            "ContainDevice pump-9: isolate case=2027-003",
            "Encrypt device/pump-1 (denied: DENIED)",
            "PutRoutes routes",
            "PutSecret secret/device/pump-1/admin",
            "ReadSecret secret/vpn: reason=case 2027-003.",
        ];
        assert!(check(&records.map(|record| (1, record)), &expected).is_empty());
    }

    #[test]
    fn equal_records_of_two_nodes_are_both_shown() {
        let record = call("ReleaseDevice", "pump-1", "");
        check(
            &[(1, record.clone()), (2, record)],
            &["ReleaseDevice pump-1"; 2],
        );
    }

    #[test]
    fn missing_and_damaged_records_are_gaps() {
        let gaps = check(&[(2, json!({"seq": 7})), (1, json!({"time": ""}))], &[]);
        assert!(gaps[0].contains("node-2 lacks records"), "{gaps:?}");
        assert!(
            gaps[1].contains("1 audit record cannot be read"),
            "{gaps:?}"
        );
    }
}
