//! The check *access*: lets the device, the people and the application try, and compares what
//! happens with what the status has said.

use serde_json::Value;

use super::layout::{CONSOLE, GATEWAYS, ISOLATED_DEVICE, SERVED_DEVICE};
use super::model::{Answer, Expected, Key, Model};
use super::world::{World, gateway, is_called_healthy};
use crate::process::tool::elements;
use crate::scenario::sequences::access_action::{AccessAction, Command, Event};
use crate::scenario::sequences::report::{Attempts, Symptom};
use crate::scenario::sequences::step::Step;
use crate::scenario::sequences::violations::Violations;

#[derive(Default)]
pub(super) struct Check {
    pub(super) attempts: Attempts,
    pub(super) violations: Violations,
    /// The status before the present step, if that is a restart or a day.
    former_status: Value,
    /// The status before the present outage; null while there is none.
    status_before_outage: Value,
    /// Whether certificates must still lead to the hospital's root after the present step.
    needs_chain: bool,
    /// The keys as they were last tried.
    tried: Vec<Key>,
}

impl Check {
    pub(super) fn before(
        &mut self,
        action: AccessAction,
        step: &Step,
        world: &World,
        model: &Model,
    ) {
        self.former_status = Value::Null;
        self.needs_chain = false;

        match action {
            AccessAction::Event(Event::NodeOff | Event::WrongClock)
            | AccessAction::Command(Command::Seal)
                if model.outage.is_over() =>
            {
                self.status_before_outage = world.status(model);
            }
            AccessAction::Event(Event::Restart | Event::Day) if model.outage.is_over() => {
                self.former_status = world.status(model);
            }
            // A restore may lose the last seconds. People are slower than that.
            AccessAction::Event(Event::Restore) => {
                self.violations.confirm(Symptom::BackupsStopped, || {
                    let backups = &world.status(model)["backups"];
                    Vec::from_iter((backups["unsaved_changes"] != 0).then(|| backups.to_string()))
                });
            }
            AccessAction::Command(Command::CaActivate) => {
                let insists = step.has_argument("--force") || step.has_argument("--without-chain");
                self.needs_chain = !insists && world.leads_to_root(model);
            }
            AccessAction::Command(_) | AccessAction::Event(_) => {}
        }
    }

    /// Checks what a step itself has answered.
    pub(super) fn answer(
        &mut self,
        action: AccessAction,
        step: &Step,
        answer: &Answer,
        model: &mut Model,
    ) {
        let is_login = action == AccessAction::Command(Command::Login)
            || (action == AccessAction::Event(Event::ConsoleLogin)
                && model.expected(CONSOLE) == Expected::Admitted);
        let is_revoked = model.logins.revoked.contains(step.argument(0));

        let symptom = if is_login && is_revoked && answer.is_done {
            Symptom::RevokedLogsIn
        } else if is_login && !is_revoked && !answer.is_done {
            Symptom::LoginRefused
        } else if action == AccessAction::Event(Event::Restore) && !answer.is_done {
            model.is_down = true;
            Symptom::RestoreFails
        } else {
            return;
        };
        self.violations.report(symptom, vec![answer.last_line()]);
    }

    /// Checks all that must hold after a step that is done.
    pub(super) fn after(&mut self, action: AccessAction, world: &mut World, model: &mut Model) {
        if let Err(reason) = world.wait_until_started(model) {
            model.is_down = true;
            self.violations.report(Symptom::NoStart, vec![reason]);
        }
        if model.is_down {
            return;
        }

        self.devices(world, model);
        if !model.outage.is_over() {
            return;
        }

        self.recovery(world, model);
        if self.needs_chain && !world.leads_to_root(model) {
            self.violations
                .report(Symptom::ChainLost, vec!["a renewed certificate".to_owned()]);
        }

        let reach = Reach::of(action);
        if reach == Reach::Everybody {
            self.tried.clear();
        }
        self.keys(world, model);

        if reach != Reach::Nobody {
            self.changes(world, model);
        }
        if matches!(reach, Reach::Logins | Reach::Everybody) {
            self.revoked_accounts(world, model);
        }
        if action == AccessAction::Event(Event::Restart) {
            self.restarted_gateways(world, model);
        }
    }

    fn devices(&mut self, world: &World, model: &Model) {
        if model.must_serve() {
            let symptom = if model.outage.is_over() {
                Symptom::DeviceNotServed
            } else {
                Symptom::NotServedOffline
            };

            self.attempts.messages += 1;
            self.violations
                .confirm(symptom, || Vec::from_iter(world.send(SERVED_DEVICE).err()));
        }

        self.attempts.refusals += 1;
        if world.send(ISOLATED_DEVICE).is_ok() || world.has_isolated_device_passed() {
            self.violations
                .report(Symptom::IsolatedPasses, vec![ISOLATED_DEVICE.to_owned()]);
        }
    }

    /// After an outage, the gateways become as healthy as before it, and nobody has to act.
    fn recovery(&mut self, world: &World, model: &Model) {
        let former = std::mem::take(&mut self.status_before_outage);
        let must_recover = |name: &&str| {
            is_called_healthy(gateway(&former, name)) && !model.read_only.contains(*name)
        };

        let names: Vec<_> = GATEWAYS.into_iter().filter(must_recover).collect();
        if names.is_empty() || !model.must_serve() {
            return;
        }

        self.violations.confirm(Symptom::UnhealthyAfterOutage, || {
            let status = world.status(model);
            let gateways = names.iter().map(|name| gateway(&status, name));

            let unhealthy = gateways.filter(|gateway| !is_called_healthy(gateway));
            unhealthy.map(Value::to_string).collect()
        });
    }

    /// Tries the keys of people and of the application that were not tried in their present state.
    fn keys(&mut self, world: &World, model: &Model) {
        for key in &model.keys {
            let can_try = !key.is_gateway() && !model.off.contains(&key.name);
            if !can_try || self.tried.contains(key) {
                continue;
            }

            let (count, symptom) = match key.expected {
                Expected::Admitted => (&mut self.attempts.admissions, Symptom::KeyRefused),
                Expected::Refused => (&mut self.attempts.refusals, Symptom::RevokedAdmitted),
                Expected::Either => continue,
            };
            *count += 1;

            let answer = world.use_key(key);
            if answer.is_done != (key.expected == Expected::Admitted) {
                let item = format!("{} ({})", key.name, answer.last_line());
                self.violations.report(symptom, vec![item]);
            }
            self.tried.push(key.clone());
        }
    }

    /// Whoever can change policies can repair everything else, also a rule for invitations.
    fn changes(&mut self, world: &World, model: &mut Model) {
        let is_excused = model.allows_lockout
            || model.is_locked_out
            || has_warning(&self.former_status, &["approver-ends", "access-ends"]);

        let people = world.find_people_for(CHANGE, None, model);
        model.is_locked_out = people.is_none();

        if model.is_locked_out && !is_excused {
            self.violations
                .report(Symptom::NoChange, vec![CHANGE.to_owned()]);
        }
        if let Some(pair) = people.filter(|people| people.len() > 1) {
            self.attempts.approvals += 1;
            self.dependence(pair, world, model);
        }
    }

    /// Only one of the two who have just made a change can be indispensable for it.
    fn dependence(&mut self, mut people: Vec<String>, world: &World, model: &Model) {
        let warnings = ["access-depends-on-one", "approver-missing"];
        if has_warning(&world.status(model), &warnings) {
            return;
        }

        people.retain(|absent| world.find_people_for(CHANGE, Some(absent), model).is_none());
        self.violations.report(Symptom::DependsOnOne, people);
    }

    fn revoked_accounts(&mut self, world: &World, model: &Model) {
        if !model.logins.has_provider {
            return;
        }

        for account in &model.logins.revoked {
            let attempts = [
                ("with the former session", world.use_session(account)),
                ("with the tool", world.log_in(account, model)),
                ("at the console", world.log_in_at_console(account, model)),
            ];
            self.attempts.refusals += attempts.len();

            let admitted = attempts.iter().filter(|(_, answer)| answer.is_done);
            let items = admitted.map(|(how, _)| format!("{account} {how}"));
            self.violations
                .report(Symptom::RevokedLogsIn, items.collect());
        }
    }

    /// Even after `--force`, a gateway that was called healthy must report from its new process.
    fn restarted_gateways(&mut self, world: &World, model: &Model) {
        for name in GATEWAYS {
            let former = gateway(&self.former_status, name);
            let was_healthy = is_called_healthy(former);
            let is_revoked = model.expected(name) == Expected::Refused;

            if is_revoked {
                self.attempts.refusals += 1;
                let serving = world.send(SERVED_DEVICE).ok().map(|()| name.to_owned());
                self.violations
                    .report(Symptom::RevokedAdmitted, Vec::from_iter(serving));
            } else if was_healthy && !model.off.contains(name) {
                self.violations.confirm(Symptom::HealthyButLockedOut, || {
                    let pid = gateway(&world.status(model), name)["pid"].as_u64();
                    let is_back = pid.is_some_and(|pid| pid != 0 && former["pid"] != pid);

                    Vec::from_iter((!is_back).then(|| name.to_owned()))
                });
            }
        }
    }
}

/// Who is tried after a step, besides the device and the keys that it has changed. Each attempt
/// is a process, so everybody is tried only now and then, and at the end.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Reach {
    Nobody,
    Administrators,
    /// And the administrators.
    Logins,
    Everybody,
}

impl Reach {
    fn of(action: AccessAction) -> Self {
        match action {
            AccessAction::Event(Event::Restart | Event::Restore | Event::NodeOn)
            | AccessAction::Command(Command::CaRetire | Command::CaCancel | Command::Unseal) => {
                Self::Everybody
            }
            AccessAction::Command(
                Command::IdentityRevoke | Command::ProviderAdd | Command::ProviderEdit,
            ) => Self::Logins,
            AccessAction::Event(Event::Day)
            | AccessAction::Command(
                Command::TokenAdd
                | Command::IdentityEdit
                | Command::PolicyAdd
                | Command::Harden
                | Command::ProviderRemove,
            ) => Self::Administrators,
            AccessAction::Command(_) | AccessAction::Event(_) => Self::Nobody,
        }
    }
}

fn has_warning(status: &Value, ids: &[&str]) -> bool {
    let mut warnings = elements(&status["warnings"]).iter();

    warnings.any(|warning| ids.iter().any(|id| warning["id"] == *id))
}

const CHANGE: &str = "policy add probe";
