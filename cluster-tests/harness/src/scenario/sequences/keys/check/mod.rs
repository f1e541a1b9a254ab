//! The check *keys, records*: reads everything back as its owner would, and compares what Ward
//! reports with what the steps have broken. Each function returns what is affected.

mod archives;
mod kmip;

use self::archives::{
    destroyed_versions, incomplete_rewraps, missing_messages, uncounted_messages,
    unreadable_messages,
};
use super::layout::{Process, Volume, receiver_of};
use super::model::{Answer, Model};
use super::world::{Export, World};
use crate::process::tool::elements;
use crate::scenario::sequences::key_action::{Command, Event, KeyAction};
use crate::scenario::sequences::report::{Opened, Symptom};
use crate::scenario::sequences::step::Step;
use crate::scenario::sequences::violations::Violations;

#[derive(Default)]
pub(super) struct Check {
    pub(super) opened: Opened,
    pub(super) violations: Violations,
}

impl Check {
    pub(super) fn wait_for_backup(&mut self, world: &World) {
        self.violations.confirm(Symptom::BackupsStopped, || {
            let backups = &world.read_json("cluster status")["backups"];
            let is_saved = backups["unsaved_changes"] == 0 && backups["failure"].is_null();

            Vec::from_iter((!is_saved).then(|| backups.to_string()))
        });
    }

    pub(super) fn wait_for_census(&mut self, world: &World, model: &mut Model, core: Process) {
        if model.hosts.can_archive(core) {
            self.violations.confirm(Symptom::CensusOmits, || {
                uncounted_messages(world, model, core)
            });
        }
    }

    /// Checks what a step itself has answered.
    pub(super) fn answer(
        &mut self,
        action: KeyAction,
        step: &Step,
        answer: &Answer,
        before: &Model,
        after: &Model,
    ) {
        if !after.hosts.can_back_up() && !answer.has_warning {
            self.violations
                .report(Symptom::NoBackupWarning, after.kms.newer_than(&before.kms));
        }

        let must_serve =
            action == KeyAction::Event(Event::Send) && after.hosts.runs(receiver_of(step));
        if must_serve && !answer.is_done {
            self.violations
                .report(Symptom::DeviceNotServed, vec![answer.text.clone()]);
        }

        let is_practice = action == KeyAction::Event(Event::Practise);
        if is_practice && before.hosts.can_back_up() && !answer.is_done {
            self.violations
                .report(Symptom::RestoreFails, vec![answer.text.replace('\n', " ")]);
        }

        if action != KeyAction::Command(Command::BackupRestore) {
            return;
        }
        if !answer.is_done {
            self.violations
                .report(Symptom::RestoreFails, vec![answer.text.replace('\n', " ")]);
        }

        let undone = elements(&answer.data["undone"]["changes"]);
        let mut lost = before.kms.newer_than(&after.kms);
        lost.retain(|name| !undone.iter().any(|change| change["resource"] == *name));
        self.violations.report(Symptom::LossNotNamed, lost);
    }

    /// Checks what must hold when the node has stopped.
    pub(super) fn outage(&mut self, world: &World, model: &Model) {
        self.violations
            .report(Symptom::KmipAnswersOutage, kmip::answers(world, model));
    }

    /// Checks all that must hold while the node runs.
    pub(super) fn state(&mut self, world: &World, model: &mut Model) {
        self.violations
            .confirm(Symptom::RowLost, || lost_rows(world, model));
        self.violations
            .confirm(Symptom::SecretLost, || lost_secrets(world, model));
        self.violations
            .confirm(Symptom::WrongSecret, || wrong_secrets(world, model));

        self.violations
            .confirm(Symptom::KmipKeyLost, || kmip::lost_keys(world, model));
        self.violations
            .confirm(Symptom::KmipKeyErased, || kmip::erased_keys(world, model));
        self.opened.kmip_keys += model.kms.kmip.live().count();

        let secrets = model.kms.secrets.values();
        self.opened.secret_versions += secrets.flat_map(|secret| secret.readable()).count();
        self.opened.rows += model.required_rows().count();

        if !model.readable_archives().is_empty() {
            self.archives(world, model);
            self.exports(world, model);
        }
        if model.hosts.runs(Process::Core) {
            self.disk(world, model);
        }

        self.violations
            .confirm(Symptom::StatusOmitsUnsaved, || unlisted(world, model));
        self.violations
            .report(Symptom::KeyDestroyed, destroyed_keys(world, model));
    }

    fn archives(&mut self, world: &World, model: &mut Model) {
        self.violations
            .confirm(Symptom::MessageMissing, || missing_messages(world, model));
        self.violations.confirm(Symptom::MessageUnreadable, || {
            unreadable_messages(world, model)
        });
        self.violations.confirm(Symptom::RewrapCalledComplete, || {
            incomplete_rewraps(world, model)
        });
        self.violations
            .confirm(Symptom::NeededVersionDestroyed, || {
                destroyed_versions(world, model)
            });
        self.opened.messages += model.required_messages().count();
    }

    /// One reader names all archives that are left. Another knows only the newest.
    fn exports(&mut self, world: &World, model: &Model) {
        let all = model.readable_archives();
        let mut selections = vec![&all[..], &all[all.len() - 1..]];
        selections.dedup();

        for archives in selections {
            let mut is_partial = false;

            self.violations.confirm(Symptom::ExportSilent, || {
                let export = world.export(archives, model);
                let mut lacking = lacking_messages(&export, model);

                is_partial = !lacking.is_empty();
                lacking.retain(|_| !export.admits_lack);
                lacking
            });
            self.opened.partial_exports += usize::from(is_partial);
        }
    }

    fn disk(&mut self, world: &World, model: &Model) {
        if !model.hosts.is_mounted(Volume::Archive) {
            self.violations
                .confirm(Symptom::StatusGoodWithoutDisk, || good_core(world));
        } else if model.hosts.is_disk_full {
            self.violations
                .confirm(Symptom::StatusGoodWithFullDisk, || good_disk(world));
        }
    }
}

fn lost_rows(world: &World, model: &Model) -> Vec<String> {
    let lost = model
        .required_rows()
        .filter(|row| world.agent.decrypt(row) != row.plaintext);

    lost.map(|row| format!("{} version {}", row.key, row.versions.present))
        .collect()
}

fn lost_secrets(world: &World, model: &Model) -> Vec<String> {
    let mut lost = Vec::new();

    for (name, secret) in &model.kms.secrets {
        for number in secret.readable() {
            let read = &world.agent.read_secret(name, Some(number))["data"]["value"];
            let written = secret.versions[&number].value.as_ref();

            if read.is_null() || written.is_some_and(|value| read != value) {
                lost.push(format!("{name} version {number}"));
            }
        }
    }
    lost
}

fn wrong_secrets(world: &World, model: &Model) -> Vec<String> {
    let mut wrong = Vec::new();

    for (name, secret) in &model.kms.secrets {
        let Some(in_use) = secret
            .in_use
            .filter(|number| secret.readable().contains(number))
        else {
            continue;
        };

        let served = &world.agent.read_secret(name, None)["metadata"]["version"];
        if *served != in_use {
            wrong.push(format!("{name} version {served} instead of {in_use}"));
        }
    }
    wrong
}

/// A key that awaits its destruction opens nothing, so only Ward can show that it is still there.
fn destroyed_keys(world: &World, model: &Model) -> Vec<String> {
    let mut destroyed = Vec::new();

    for (name, key) in &model.kms.keys {
        if key
            .disabled
            .iter()
            .all(|scope| key.may_be_destroyed(*scope))
        {
            continue;
        }

        for destruction in elements(&world.read_json(&format!("key destruction {name}"))) {
            let is_deleted = destruction["stage"] != "scheduled";

            if is_deleted && !key.may_be_destroyed(destruction["version"].as_u64()) {
                destroyed.push(name.clone());
            }
        }
    }
    destroyed
}

/// Those that have expired or were given up count too, since a recipient knows nothing of that.
fn lacking_messages(export: &Export, model: &Model) -> Vec<String> {
    let names = model.ever_listed.iter();

    names
        .filter(|name| !export.has_message(name))
        .cloned()
        .collect()
}

/// What no backup has, and the status does not list.
fn unlisted(world: &World, model: &Model) -> Vec<String> {
    let mut unsaved = model.kms.newer_than(&model.saved);
    if unsaved.is_empty() {
        return unsaved;
    }

    let status = world.read_json("cluster status");
    let listed = elements(&status["backups"]["unsaved_keys"]);

    unsaved.retain(|name| !listed.iter().any(|key| key == name));
    unsaved
}

fn good_core(world: &World) -> Vec<String> {
    let core = world.core_status(Process::Core);
    let is_good = core["healthy"] == true && elements(&core["faults"]).is_empty();

    Vec::from_iter(is_good.then(|| "core".to_owned()))
}

fn good_disk(world: &World) -> Vec<String> {
    let state = &world.read_json("cluster status")["disk_status"]["state"];

    // A release without that status has only the faults of its gateways.
    if state.is_null() {
        return good_core(world);
    }
    Vec::from_iter((state == "good").then(|| "core".to_owned()))
}
