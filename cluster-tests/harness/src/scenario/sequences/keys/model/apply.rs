//! The effect of each step on the model.

use serde_json::Value;

use super::{Answer, Model, Right, Row, Versions};
use crate::process::tool::elements;
use crate::scenario::sequences::key_action::{Command, Event, KeyAction, Request};
use crate::scenario::sequences::keys::layout::{Process, RETENTION, Volume, key_of};
use crate::scenario::sequences::step::Step;

impl Model {
    pub(in super::super) fn apply(&mut self, action: KeyAction, step: &Step, answer: &Answer) {
        if !self.hosts.is_possible(action, step) {
            return;
        }

        match action {
            KeyAction::Command(command) if answer.is_done => self.command(command, step, answer),
            KeyAction::Request(request) if answer.is_done => self.request(request, step, answer),
            KeyAction::Event(event) if answer.is_done => self.event(event, step, answer),
            KeyAction::Kmip(kmip) => self.kmip(kmip, step.argument(0), answer),

            // Ward owes these, so the check demands the version also after a refusal.
            KeyAction::Command(Command::SecretUndelete) => {
                self.undelete(step, Right::Operator, answer)
            }
            KeyAction::Request(Request::Undelete) => {
                self.undelete(step, Right::Application, answer)
            }
            KeyAction::Command(Command::BackupRestore) => {
                self.hosts.stopped.insert(Process::Node);
            }
            KeyAction::Command(_) | KeyAction::Request(_) | KeyAction::Event(_) => {}
        }

        self.expire();
        self.update_messages();

        if self.hosts.can_back_up() {
            self.saved = self.kms.clone();
        }
    }

    fn command(&mut self, command: Command, step: &Step, answer: &Answer) {
        let name = step.argument(0);
        let version = step.number("--version");
        let reason = step.value("--reason").unwrap_or_default();
        let kms = &mut self.kms;

        match command {
            Command::KeyAdd | Command::KeyRotate => {
                kms.key(name)
                    .versions
                    .insert(number(&answer.data["primary_version"]));
            }
            Command::KeyRewrap => kms.key(name).has_rewrap_job = true,
            Command::KeyEdit => {
                kms.key(name).minimum_decrypt = number(&answer.data["minimum_decrypt"]);
            }
            Command::KeyDisable => kms.key(name).disabled.extend([version]),
            Command::KeyEnable => kms.key(name).disabled.retain(|scope| *scope != version),
            Command::KeyDestroy => kms.key(name).destroy(step, self.today),

            Command::SecretAdd => self.write_secret(name, answer, Some(answer.value.clone())),
            Command::SecretRotate => self.write_secret(name, answer, None),
            Command::SecretConfirm => kms.secret(name).in_use = version,
            Command::SecretEdit => kms.secret(name).max_versions = step.number("--max-versions"),
            Command::SecretRemove => kms
                .secret(name)
                .delete(version, Right::Operator, self.today),
            Command::SecretUndelete => self.undelete(step, Right::Operator, answer),
            Command::SecretErase => kms.secret(name).erase(version),

            Command::ArchiveHold => self.holds.hold(key_of(name), reason, &self.hosts),
            Command::ArchiveRelease => self.holds.release(&key_of(name), reason),
            Command::ApplyRetention => self.archives.end_wait(self.archive_of(step.parsed(0))),
            Command::DeclareLost => self.declare_lost(step.parsed(0)),
            Command::BackupSave => self.saved = kms.clone(),
            Command::BackupRemove | Command::ArchiveFormat => {}
            Command::BackupRestore => self.restore(),
            Command::StoreAccept => self.accept(step.parsed(0)),
            Command::ConfirmTime => self.confirmed_day = self.today,
        }
    }

    fn request(&mut self, request: Request, step: &Step, answer: &Answer) {
        let name = step.argument(0);
        let version = step.number("--version");
        let kms = &mut self.kms;

        match request {
            Request::Create | Request::Rotate => {
                kms.key(name)
                    .versions
                    .insert(number(&answer.data["latest_version"]));
            }
            Request::Encrypt | Request::DataKey => self.add_row(name, answer),
            Request::Rewrap => self.replace_rows(name, answer),

            Request::Put => self.write_secret(name, answer, Some(answer.value.clone())),
            Request::Delete => kms
                .secret(name)
                .delete(version, Right::Application, self.today),
            Request::Destroy | Request::Remove => {
                kms.secret(name)
                    .delete(version, Right::Operator, self.today);
            }
            Request::Undelete => self.undelete(step, Right::Application, answer),
            Request::Configure => kms.secret(name).max_versions = step.number("--max-versions"),
        }
    }

    fn event(&mut self, event: Event, step: &Step, answer: &Answer) {
        let hosts = &mut self.hosts;

        match event {
            Event::Send => self.add_message(step, answer),
            Event::Days => self.today += step.parsed::<u64>(0),
            Event::Stop => {
                hosts.stopped.insert(step.parsed(0));
                self.end_process(step.parsed(0), step.has_argument("kill"));
            }
            Event::Start => hosts.stopped.retain(|process| *process != step.parsed(0)),
            Event::Set => self.set(step),
            Event::Wait | Event::Practise => {}

            Event::Unmount => self.unmount(step.parsed(0)),
            Event::Hang => {
                hosts.unmounted.insert(step.parsed(0));
                hosts.hanging.insert(step.parsed(0));
            }
            Event::Mount => hosts.mount(step.parsed(0)),
            Event::Fill => hosts.is_disk_full = true,
            Event::Free => hosts.is_disk_full = false,

            Event::EnrolCore => self.enrol_core(step.parsed(0)),
            Event::LoseCore => self.lose_core(step.parsed(0)),
            Event::Adopt => self.adopt(step.parsed(0)),
            Event::CopyHost => self.copy_host(),
            Event::RevertHost => self.revert_host(),
        }
    }

    fn set(&mut self, step: &Step) {
        let process = step.parsed(0);
        self.end_process(process, false);

        if step.argument(1) == RETENTION {
            self.archives
                .set_retention(process, step.parsed(2), self.today);
        }
    }

    fn unmount(&mut self, volume: Volume) {
        self.hosts.unmounted.insert(volume);

        if volume == Volume::Archive {
            self.end_process(Process::Core, false);
        }
    }

    fn add_row(&mut self, key: &str, answer: &Answer) {
        let data = &answer.data;
        let version = number(&data["key_version"]);

        // Encrypting creates a key that does not exist.
        self.kms.key(key).versions.insert(version);
        self.rows.push(Row {
            key: key.to_owned(),
            versions: Versions::new(version),
            plaintext: data["plaintext"]
                .as_str()
                .unwrap_or(&answer.value)
                .to_owned(),
            ciphertext: data["ciphertext"].as_str().expect("a text").to_owned(),
        });
    }

    fn replace_rows(&mut self, key: &str, answer: &Answer) {
        let rows = self.rows.iter_mut().filter(|row| row.key == key);

        for (row, result) in rows.zip(elements(&answer.data["batch_results"])) {
            if let Some(ciphertext) = result["ciphertext"].as_str() {
                row.ciphertext = ciphertext.to_owned();
                row.versions.present = number(&result["key_version"]);
            }
        }
    }

    fn write_secret(&mut self, name: &str, answer: &Answer, value: Option<String>) {
        let version = number(&answer.data["version"]);

        self.kms.secret(name).write(version, value, self.today);
    }

    fn undelete(&mut self, step: &Step, right: Right, answer: &Answer) {
        let secret = self.kms.secret(step.argument(0));

        let owed = step
            .number("--version")
            .filter(|version| secret.recoverable(right).contains(version));
        let listed = elements(&answer.data["versions"]).iter();

        for version in listed.map(|listed| number(&listed["version"])).chain(owed) {
            secret.undelete(version);
        }

        // A removed secret comes back with these.
        let restored = |field: &str| answer.data[field].as_u64().filter(|number| *number > 0);
        secret.in_use = secret.in_use.or(restored("version_in_use"));
        secret.max_versions = secret.max_versions.or(restored("max_versions"));
    }

    fn restore(&mut self) {
        self.kms = self.saved.clone();
        self.holds.restore();
        self.end_all_waits();
        self.hosts.stopped.remove(&Process::Node);
        self.hosts.mount(Volume::Backups);

        // Another key may get the name of a lost one.
        self.rows.retain(|row| self.kms.keys.contains_key(&row.key));
    }

    fn accept(&mut self, volume: Volume) {
        let was_missing = self.hosts.unmounted.remove(&volume);

        if was_missing && volume == Volume::Archive {
            self.abandon_disk();
        }
    }

    fn expire(&mut self) {
        let day = self.confirmed_day;

        for (name, key) in &mut self.kms.keys {
            if !self.holds.is_held(name) {
                key.permit_due_destructions(day);
            }
        }
        for secret in self.kms.secrets.values_mut() {
            secret.expire(day);
        }
        self.expire_messages();
    }
}

fn number(value: &Value) -> u64 {
    value.as_u64().expect("the answer has a number")
}
