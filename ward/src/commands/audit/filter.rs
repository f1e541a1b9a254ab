//! Which records `ward audit tail` shows, and hints where a filter selects none.

use std::collections::BTreeSet;

use clap::Args;
use common::app_host;
use common::text::nearest;
use kms_server::policy::Action;
use serde_json::Value;

use crate::route::DeviceName;
use crate::text::identity;

#[derive(Args, Clone, Debug, Default)]
pub(super) struct FilterArguments {
    /// Only records about this device, its key, routes and secrets.
    #[arg(long, value_name = "ID")]
    device: Option<DeviceName>,
    /// Only what this person or identity did: alice, operator:alice, the account of a login, or
    /// client:NAME for KMIP.
    #[arg(long, value_name = "WHO")]
    by: Option<String>,
    /// Only this action, in any case, such as ContainDevice; may be repeated.
    #[arg(long, value_name = "ACTION", value_delimiter = ',')]
    action: Vec<String>,
}

pub(super) struct Filter {
    arguments: FilterArguments,
    /// The identity whose permitted readings of the log are left out.
    reader: Option<String>,
    /// The names in the records that were examined, for hints.
    actions: BTreeSet<String>,
    people: BTreeSet<String>,
    /// The ids that the selected person's logins gave, and that `--by` does not select.
    other_ids: BTreeSet<String>,
    has_device: bool,
}

/// Which parts of a filter are met. Each may be met by another record of one request.
#[derive(Clone, Copy, Default)]
pub(super) struct Matched {
    device: bool,
    person_and_action: bool,
}

impl Matched {
    pub(super) fn add(&mut self, other: Self) {
        self.device |= other.device;
        self.person_and_action |= other.person_and_action;
    }

    pub(super) fn is_selected(self) -> bool {
        self.device && self.person_and_action
    }
}

impl Filter {
    pub(super) fn new(arguments: FilterArguments, reader: Option<String>) -> Self {
        Self {
            reader: reader.filter(|_| arguments.action.is_empty()),
            arguments,
            actions: BTreeSet::new(),
            people: BTreeSet::new(),
            other_ids: BTreeSet::new(),
            has_device: false,
        }
    }

    pub(super) fn is_set(&self) -> bool {
        let FilterArguments { device, by, action } = &self.arguments;
        device.is_some() || by.is_some() || !action.is_empty()
    }

    pub(super) fn examine(&mut self, record: &Value) -> Matched {
        let field = |name: &str| record[name].as_str().unwrap_or_default();
        let action = field("action");
        let principal = field("principal");
        // A login is anonymous, and its resource is the identity that it gives.
        let is_login = action == "Login" && field("resource").starts_with("spiffe://");
        let typed = identity(if is_login {
            field("resource")
        } else {
            principal
        });
        let id = typed.split_once(':').map_or(typed.as_str(), |(_, id)| id);
        // An application stands for all its hosts, and `app:ID@default` for the unnamed one.
        let host = typed.starts_with("app:").then(|| app_host::full_id(&typed));
        let client = kmip_client(&typed, field("order"));
        let people = [
            &typed,
            id,
            app_host::application(&typed),
            app_host::application(id),
            host.as_deref().unwrap_or(id),
            without_hash(id),
            field("subject"),
            field("account"),
            client.as_deref().unwrap_or(id),
        ];
        note(&mut self.actions, action);
        people.iter().for_each(|name| note(&mut self.people, name));

        let FilterArguments {
            device,
            by,
            action: actions,
        } = &self.arguments;
        let is_of_device = device
            .as_ref()
            .is_none_or(|it| is_about(record, it.as_str()));
        self.has_device |= is_of_device;
        let is_own_reading = self.reader.as_deref() == Some(principal)
            && action == Action::ReadAudit.name()
            && field("outcome") == "allowed";
        let is_named = |name: &&str| by.as_ref().is_none_or(|by| name.eq_ignore_ascii_case(by));
        let is_by_person = people.iter().any(is_named);
        if is_login && is_by_person && ![&typed, id, without_hash(id)].iter().any(is_named) {
            note(&mut self.other_ids, id);
        }
        let is_action =
            actions.is_empty() || actions.iter().any(|it| it.eq_ignore_ascii_case(action));
        Matched {
            device: is_of_device,
            person_and_action: is_by_person && is_action && !is_own_reading,
        }
    }

    /// A sentence for each typed name that no examined record has, and for each other id.
    pub(super) fn hints(&self) -> Vec<String> {
        let FilterArguments { device, by, action } = &self.arguments;
        let mut hints = Vec::new();
        for typed in action.iter().filter(|typed| !has(&self.actions, typed)) {
            let mut known = self.actions.clone();
            known.extend(Action::ALL.iter().map(|action| action.name().to_owned()));
            hints.push(format!(
                "no record has the action {typed}{}",
                suggestion(typed, &known)
            ));
        }
        if let Some(typed) = by.as_ref().filter(|typed| !has(&self.people, typed)) {
            let meant = suggestion(typed, &self.people);
            hints.push(format!("no record is by {typed}{meant}"));
        }
        for id in &self.other_ids {
            hints.push(format!(
                "this person logged in as {id}; `--by {id}` shows their changes"
            ));
        }
        if let Some(id) = device.as_ref().filter(|_| !self.has_device) {
            hints.push(format!(
                "no record is about {id}; `ward device list` shows the ids"
            ));
        }
        hints
    }
}

/// `client:NAME`, if a KMIP listener has called for one.
fn kmip_client(caller: &str, order: &str) -> Option<String> {
    let (name, _) = order.strip_prefix("client=")?.split_once(' ')?;
    caller.starts_with("app:").then(|| format!("client:{name}"))
}

/// `erin` of `erin.7eacb0a0`, the id that a login gives.
fn without_hash(id: &str) -> &str {
    let is_hash = |text: &str| text.len() == 8 && text.bytes().all(|it| it.is_ascii_hexdigit());
    let parts = id.rsplit_once('.').filter(|(_, end)| is_hash(end));
    parts.map_or(id, |(name, _)| name)
}

fn is_about(record: &Value, id: &str) -> bool {
    let field = |name: &str| record[name].as_str().unwrap_or_default();
    let names_it = |path: &str| {
        let parts: Vec<_> = path.split('/').collect();
        matches!(*parts, [only] | ["document", _, only] if only == id)
            || parts.windows(2).any(|pair| pair == ["device", id])
    };
    names_it(field("resource"))
        || names_it(field("principal"))
        // The text of a change of routes, or of a policy.
        || field("text").contains(&format!("\"{id}\""))
}

fn note(names: &mut BTreeSet<String>, name: &str) {
    if !name.is_empty() && names.len() < NAMES_MAX && !names.contains(name) {
        names.insert(name.to_owned());
    }
}

fn has(names: &BTreeSet<String>, typed: &str) -> bool {
    names.iter().any(|name| name.eq_ignore_ascii_case(typed))
}

/// The end of a hint: the names that contain what was typed, or the most similar one.
fn suggestion(typed: &str, known: &BTreeSet<String>) -> String {
    if has(known, typed) {
        return String::new();
    }
    let part = typed.to_lowercase();
    let names = known.iter().map(String::as_str);
    let mut meant: Vec<_> = names
        .clone()
        .filter(|it| part.len() >= PART_BYTES_MIN && it.to_lowercase().contains(&part))
        .collect();
    if meant.is_empty() {
        meant.extend(nearest(typed, names));
    }
    meant.truncate(SUGGESTIONS_MAX);
    if meant.is_empty() {
        return "; `ward audit tail` shows how the records name them".to_owned();
    }
    format!("; did you mean {}?", meant.join(" or "))
}

const NAMES_MAX: usize = 10_000;
/// A shorter text is a part of unrelated names.
const PART_BYTES_MIN: usize = 3;
const SUGGESTIONS_MAX: usize = 5;

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    const ALICE: &str = "spiffe://ward.local/operator/alice";

    impl Filter {
        fn selects(&mut self, record: &Value) -> bool {
            self.examine(record).is_selected()
        }
    }

    fn filter(device: &str, by: &str, action: &str) -> Filter {
        let given = |text: &str| (!text.is_empty()).then(|| text.to_owned());
        let arguments = FilterArguments {
            device: device.parse().ok(),
            by: given(by),
            action: given(action).into_iter().collect(),
        };
        Filter::new(arguments, Some(ALICE.to_owned()))
    }

    fn record(action: &str, resource: &str) -> Value {
        json!({"principal": ALICE, "action": action, "resource": resource, "outcome": "allowed"})
    }

    #[test]
    fn a_device_is_found_in_the_names_of_its_things() {
        for (resource, expected) in [
            ("mon-1", true),
            ("device/mon-1", true),
            ("secret/device/mon-1/admin", true),
            ("document/absence/mon-1", true),
            ("device/mon-10", false),
            ("gateway/mon-1", false),
        ] {
            let selected = filter("mon-1", "", "").selects(&record("Any", resource));
            assert_eq!(selected, expected, "{resource}");
        }
    }

    #[test]
    fn all_filters_must_select_a_record() {
        let contained = record("ContainDevice", "mon-1");
        assert!(filter("mon-1", "operator:alice", "containdevice").selects(&contained));
        assert!(filter("", "alice", "").selects(&contained));
        assert!(!filter("mon-1", "bob", "").selects(&contained));
        assert!(!filter("", "alice", "ReleaseDevice").selects(&contained));
    }

    #[test]
    fn an_application_is_found_with_all_hosts_or_with_one() {
        let records = ["portal", "portal@web", "portal2"]
            .map(|id| json!({"principal": format!("spiffe://ward.local/app/{id}")}));

        for (by, expected) in [
            ("app:portal", [true, true, false]),
            ("app:portal@web", [false, true, false]),
            ("app:portal@default", [true, false, false]),
        ] {
            let selected = records.each_ref().map(|it| filter("", by, "").selects(it));
            assert_eq!(selected, expected, "{by}");
        }
    }

    #[test]
    fn a_person_is_found_by_account_and_by_the_id_of_their_login() {
        let id = "spiffe://ward.local/operator/erin.7eacb0a0";
        let login = json!({
            "principal": "anonymous", "action": "Login", "resource": id, "account": "erin@x.org"
        });
        let change = json!({"principal": id, "action": "UpdateDevice"});
        for by in ["erin", "erin.7eacb0a0", "operator:erin.7eacb0a0"] {
            let mut filter = filter("", by, "");
            assert!(filter.selects(&login) && filter.selects(&change), "{by}");
            assert!(filter.hints().is_empty(), "{by}");
        }
        assert!(!filter("", "erin.00000000", "").selects(&change));
        let mut filter = filter("", "erin@x.org", "");
        assert!(filter.selects(&login));
        assert!(filter.hints().concat().contains("--by erin.7eacb0a0"));
    }

    #[test]
    fn only_own_permitted_readings_are_left_out() {
        let mut reading = record("ReadAudit", "node-1");
        assert!(!filter("", "", "").selects(&reading));
        assert!(filter("", "", "ReadAudit").selects(&reading));
        reading["principal"] = "spiffe://ward.local/operator/bob".into();
        assert!(filter("", "", "").selects(&reading));
    }

    #[test]
    fn a_typo_gets_a_hint() {
        let mut filter = filter("mon-2", "alcie", "contain");
        filter.selects(&record("Encrypt", "mon-1"));
        let hints = filter.hints().join("\n");
        for expected in ["ContainDevice", "did you mean alice?", "about mon-2"] {
            assert!(hints.contains(expected), "{hints}");
        }
    }

    #[test]
    fn one_letter_suggests_no_action() {
        let hints = filter("", "", "X").hints().join("\n");
        assert!(!hints.contains("did you mean"), "{hints}");
    }
}
