//! Whom people have admitted, revoked or given up, and the state of the hosts.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::Value;

use super::layout::{ACCOUNTS, CONSOLE, FIRST_OPERATOR, GATEWAYS, OPERATOR_FOLDER, gateway_folder};
use super::outage::Outage;
use crate::scenario::sequences::access_action::{AccessAction, Command, Event};
use crate::scenario::sequences::step::Step;

#[derive(Default)]
pub(crate) struct Model {
    /// Whether `ward up` runs the processes.
    pub(super) is_up: bool,
    /// Oldest first; none before the installation.
    pub(super) keys: Vec<Key>,
    /// The answers of `identity prepare` whose keys have not enrolled, by person.
    pub(super) prepared: BTreeMap<String, Answer>,
    /// The people whose key was given an end, which a later key inherits.
    ending: BTreeSet<String>,
    /// Whether keys end that are not used.
    limits_unused_keys: bool,
    pub(super) policies: BTreeSet<String>,
    /// The steps that would continue the requests that wait.
    pub(super) paused: Vec<Step>,
    pub(super) logins: Logins,
    pub(super) rotation: Rotation,
    /// Whether a day has passed since the last step of the rotation.
    pub(super) has_waited: bool,
    pub(super) has_spare_seal: bool,
    pub(super) outage: Outage,
    pub(super) off: BTreeSet<String>,
    pub(super) read_only: BTreeSet<String>,
    /// Whether somebody has insisted on a change that may lock people out.
    pub(super) allows_lockout: bool,
    /// Whether the check has found that no change can be made.
    pub(super) is_locked_out: bool,
    /// Whether the check has found that the node is lost.
    pub(super) is_down: bool,
}

/// The key of a person, of a gateway, or of a host of the application.
#[derive(Clone, PartialEq, Eq)]
pub(super) struct Key {
    pub(super) name: String,
    /// As in `ward token add`.
    pub(super) role: String,
    pub(super) folder: String,
    pub(super) expected: Expected,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Expected {
    Admitted,
    /// It has an end, or somebody has forced a step that may lock it out.
    Either,
    Refused,
}

#[derive(Default)]
pub(super) struct Logins {
    pub(super) has_provider: bool,
    /// The identity that `ward login` has named, by account.
    pub(super) identities: BTreeMap<String, String>,
    pub(super) listed: BTreeSet<String>,
    pub(super) revoked: BTreeSet<String>,
}

#[derive(Clone, Copy, Default, PartialEq, Eq)]
pub(super) enum Rotation {
    #[default]
    None,
    Prepared,
    Activated,
}

/// How a step has ended.
#[derive(Clone, Default)]
pub(super) struct Answer {
    pub(super) is_done: bool,
    /// Whether it has failed although it may take effect.
    pub(super) is_undecided: bool,
    /// Whether its request was left waiting.
    pub(super) is_paused: bool,
    pub(super) text: String,
    pub(super) data: Value,
    /// Where it has put a new key.
    pub(super) folder: String,
    /// The folder of the person who has approved it.
    pub(super) approver: Option<String>,
}

impl Key {
    pub(super) fn is_gateway(&self) -> bool {
        GATEWAYS.contains(&self.role.as_str())
    }

    pub(super) fn is_application(&self) -> bool {
        self.role == "app"
    }

    pub(super) fn is_administrator(&self) -> bool {
        self.role == "administrator"
    }

    /// Whether `identity revoke` of this id means it. The id of an application means all hosts.
    fn is_named_by(&self, id: &str) -> bool {
        match id.strip_suffix("@default") {
            Some(application) => self.name == application,
            None => self.name == id || self.name.starts_with(&format!("{id}@")),
        }
    }
}

impl Model {
    /// The keys that are neither revoked nor replaced.
    pub(super) fn current(&self) -> impl Iterator<Item = &Key> {
        self.keys
            .iter()
            .filter(|key| key.expected != Expected::Refused)
    }

    pub(super) fn people(&self) -> impl Iterator<Item = &Key> {
        self.current()
            .filter(|key| !key.is_gateway() && !key.is_application() && key.name != CONSOLE)
    }

    pub(super) fn expected(&self, name: &str) -> Expected {
        let key = self.current().find(|key| key.name == name);

        key.map_or(Expected::Refused, |key| key.expected)
    }

    /// Who runs a command.
    pub(super) fn requester(&self, step: &Step) -> Option<&Key> {
        match step.value("--by") {
            Some(name) => self.people().find(|key| key.name == name),
            None => self.people().find(|key| key.is_administrator()),
        }
    }

    pub(super) fn must_serve(&self) -> bool {
        let works =
            |name: &&str| self.expected(name) == Expected::Admitted && !self.off.contains(*name);

        GATEWAYS.iter().all(works)
    }

    pub(super) fn is_possible(&self, action: AccessAction, step: &Step) -> bool {
        if self.keys.is_empty() {
            return action == AccessAction::Event(Event::Install);
        }

        if self.is_down || !self.outage.permits(action) {
            return false;
        }

        let name = step.argument(0);
        let is_gateway = GATEWAYS.contains(&name);
        let is_managed = is_gateway && self.is_up;

        match action {
            AccessAction::Command(Command::Login | Command::Logout)
            | AccessAction::Event(Event::ConsoleLogin) => {
                self.logins.has_provider && ACCOUNTS.contains(&name)
            }
            AccessAction::Command(_) if self.requester(step).is_none() => false,
            AccessAction::Command(Command::TokenAdd) => {
                let has_name = !name.is_empty() && !name.starts_with('-');
                let can_enroll = !self.off.contains(name) && !self.read_only.contains(name);

                has_name && can_enroll && !is_managed
            }
            // Otherwise it is another command, such as `seal status`.
            AccessAction::Command(Command::Seal) => matches!(name, "" | "--by"),
            AccessAction::Command(_) => !step.has_argument("--dry-run"),

            AccessAction::Event(Event::Install) => false,
            AccessAction::Event(Event::Restart | Event::Day) => true,
            AccessAction::Event(Event::Restore) => !self.is_up,
            AccessAction::Event(Event::HostOff) => !self.off.contains(name) && !is_managed,
            AccessAction::Event(Event::HostOn) => self.off.contains(name),
            AccessAction::Event(Event::ReadOnly) => is_gateway && !self.read_only.contains(name),
            AccessAction::Event(Event::Writable) => self.read_only.contains(name),

            AccessAction::Event(Event::NodeOff | Event::NodeOn) => !self.is_up,
            // Nobody could extend or use a key in time.
            AccessAction::Event(Event::DaysWithoutKms) => {
                self.ending.is_empty() && !self.limits_unused_keys
            }
            AccessAction::Event(Event::Reboot | Event::WrongClock) => {
                is_gateway && !is_managed && !self.off.contains(name)
            }
            AccessAction::Event(Event::RightClock) => self.outage.wrong_clocks.contains_key(name),
        }
    }

    /// Notes whether a step has left a request waiting, or has ended one.
    pub(super) fn note_request(&mut self, step: &Step, answer: &Answer) {
        let mut repetition = step.clone();
        if let Some(position) = step.arguments.iter().position(|text| text == "--pause") {
            repetition.arguments.truncate(position);
        }

        self.paused.retain(|paused| *paused != repetition);
        if answer.is_paused {
            self.paused.push(repetition);
        }
    }

    /// Notes a step that is done.
    pub(super) fn apply(&mut self, action: AccessAction, step: &Step, answer: &Answer) {
        self.allows_lockout |= step.has_argument("--allow-lockout");

        match action {
            AccessAction::Command(command) => self.apply_command(command, step, answer),
            AccessAction::Event(event) => self.apply_event(event, step, answer),
        }
    }

    fn apply_command(&mut self, command: Command, step: &Step, answer: &Answer) {
        let name = named_id(step);

        match command {
            Command::IdentityPrepare => _ = self.prepared.insert(name.to_owned(), answer.clone()),
            Command::TokenAdd => self.invite(step, answer),
            Command::IdentityEdit => self.edit(name, step),
            Command::IdentityRevoke | Command::RevokeGateway => self.revoke(name),

            Command::PolicyAdd => _ = self.policies.insert(name.to_owned()),
            Command::Harden => _ = self.policies.insert("harden".to_owned()),
            Command::PolicyRemove => _ = self.policies.remove(name),

            Command::ProviderAdd => self.logins.has_provider = true,
            Command::ProviderEdit => self.logins.edit(step),
            Command::ProviderRemove => self.logins.remove_provider(),
            Command::Login => {
                let identity = answer.data["identity"].as_str().unwrap_or_default();
                self.logins
                    .identities
                    .insert(name.to_owned(), identity.to_owned());
            }

            Command::CaPrepare => self.rotate(Rotation::Prepared, step),
            Command::CaActivate => self.rotate(Rotation::Activated, step),
            Command::CaCancel if self.rotation == Rotation::Activated => {
                self.rotate(Rotation::Prepared, step);
            }
            Command::CaRetire | Command::CaCancel => self.rotate(Rotation::None, step),

            Command::SealAddFile => self.has_spare_seal = true,
            Command::SealRotateFile | Command::SealRemove => self.has_spare_seal = false,
            Command::Seal => self.outage.is_sealed = true,
            Command::Unseal => self.outage.is_sealed = false,

            Command::ExpireUnused => self.limits_unused_keys = name != "never",
            Command::Logout | Command::CaImportChain => {}
            Command::SealRotateRoot | Command::SealRotateTerm => {}
        }
    }

    fn apply_event(&mut self, event: Event, step: &Step, answer: &Answer) {
        let name = step.argument(0);

        match event {
            Event::Install => {
                self.is_up = name == "up";
                self.add(FIRST_OPERATOR, "administrator", OPERATOR_FOLDER);
                self.add(CONSOLE, "viewer", CONSOLE);

                for gateway in GATEWAYS {
                    self.add(gateway, gateway, &gateway_folder(gateway));
                }
            }
            Event::Restore => {
                self.restore_operator(FIRST_OPERATOR, &answer.folder);

                if let Some(second) = step.value("--second-operator") {
                    self.restore_operator(second, &format!("{}-second", answer.folder));
                    self.allows_lockout = false;
                    self.is_locked_out = false;
                }
            }
            Event::Day => self.has_waited = true,
            Event::HostOff => _ = self.off.insert(name.to_owned()),
            Event::HostOn => _ = self.off.remove(name),
            Event::ReadOnly => _ = self.read_only.insert(name.to_owned()),
            Event::Writable => _ = self.read_only.remove(name),
            Event::NodeOff => self.outage.is_node_off = true,
            Event::NodeOn => self.outage.is_node_off = false,
            Event::WrongClock => {
                let days = step.parsed(1);
                self.outage.wrong_clocks.insert(name.to_owned(), days);
            }
            Event::RightClock => _ = self.outage.wrong_clocks.remove(name),
            Event::Restart | Event::Reboot | Event::DaysWithoutKms | Event::ConsoleLogin => {}
        }
    }

    fn invite(&mut self, step: &Step, answer: &Answer) {
        let name = step.argument(0);
        let role = step.value("--role").unwrap_or_default();

        // A person has one key. Whoever invites an application again may mean a further host.
        if role != "app" || answer.data["replaces_key"] == true {
            self.set_expected(Expected::Refused, |key| key.name == name);
        }

        self.prepared.remove(name);
        self.add(name, role, &answer.folder);
    }

    fn edit(&mut self, name: &str, step: &Step) {
        if let Some(role) = step.value("--roles")
            && let Some(key) = self.keys.iter_mut().rfind(|key| key.name == name)
        {
            key.role = role.to_owned();
        }

        if step.value("--ends").is_some_and(|end| end != "never") {
            self.ending.insert(name.to_owned());
            self.set_expected(Expected::Either, |key| key.name == name);
        }
    }

    fn revoke(&mut self, name: &str) {
        self.set_expected(Expected::Refused, |key| key.is_named_by(name));
        self.ending.remove(name);

        if ACCOUNTS.contains(&name) {
            self.logins.revoked.insert(name.to_owned());
        }
    }

    fn rotate(&mut self, rotation: Rotation, step: &Step) {
        self.rotation = rotation;
        self.has_waited = false;

        if step.has_argument("--force") || step.has_argument("--accept-unreported") {
            self.set_expected(Expected::Either, |_| true);
        }
    }

    fn restore_operator(&mut self, name: &str, folder: &str) {
        self.revoke(name);
        self.add(name, "administrator", folder);
    }

    fn add(&mut self, name: &str, role: &str, folder: &str) {
        let expected = if self.ending.contains(name) {
            Expected::Either
        } else {
            Expected::Admitted
        };

        self.keys.push(Key {
            name: name.to_owned(),
            role: role.to_owned(),
            folder: folder.to_owned(),
            expected,
        });
    }

    /// A refused key stays refused.
    fn set_expected(&mut self, expected: Expected, is_affected: impl Fn(&Key) -> bool) {
        for key in &mut self.keys {
            if key.expected != Expected::Refused && is_affected(key) {
                key.expected = expected;
            }
        }
    }
}

impl Logins {
    /// A person who is listed, or no longer, has another identity from the next login on.
    fn edit(&mut self, step: &Step) {
        if let Some((_, account)) = step
            .value("--subject")
            .and_then(|pair| pair.split_once('='))
        {
            self.listed.insert(account.to_owned());
            self.identities.remove(account);
        }

        if let Some(account) = step.value("--remove-subject") {
            self.listed.remove(account);
            self.identities.remove(account);
        }
    }

    fn remove_provider(&mut self) {
        self.has_provider = false;
        self.identities.clear();
        self.listed.clear();
    }
}

/// The first argument, without the role of an identity.
fn named_id(step: &Step) -> &str {
    let name = step.argument(0);

    name.split_once(':').map_or(name, |(_, id)| id)
}
