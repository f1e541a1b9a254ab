//! Draws the arguments of each kind of step: what might be typed or happen in the present state.

use fastrand::Rng;
use strum::IntoEnumIterator;

use super::layout::{ACCOUNTS, APPLICATION_HOSTS, FIRST_OPERATOR, GATEWAYS, PEOPLE, POLICIES};
use super::model::{Expected, Model, Rotation};
use crate::peers::provider::Habit;
use crate::scenario::sequences::access_action::{AccessAction, Command, Event};
use crate::scenario::sequences::sequence::State;
use crate::scenario::sequences::step::{Kind, Step};

impl State for Model {
    fn draw_arguments(&self, kind: Kind, random: &mut Rng) -> Option<String> {
        let Kind::Access(action) = kind else {
            return None;
        };

        let mut arguments = Arguments {
            random,
            model: self,
        };
        let text = match action {
            AccessAction::Command(command) => arguments
                .repetition(action)
                .or_else(|| arguments.command(command)),
            AccessAction::Event(event) => arguments.event(event),
        };

        text.filter(|text| self.is_possible(action, &Step::new(kind, text)))
    }

    fn is_stuck(&self) -> bool {
        self.is_down || self.is_locked_out
    }

    fn final_steps(&self) -> Vec<Step> {
        if self.is_down {
            return Vec::new();
        }

        let mut lines = self.outage.repairs();
        if self.is_locked_out && !self.is_up {
            lines.push(format!("restore {SECOND_OPERATOR}"));
        }
        lines.extend(self.off.iter().map(|name| format!("host-on {name}")));
        lines.push("restart".to_owned());

        Step::parse_all(&lines.join("\n")).expect("steps of this topic")
    }
}

struct Arguments<'a> {
    random: &'a mut Rng,
    model: &'a Model,
}

impl Arguments<'_> {
    /// People mostly continue a request that waits before they make another of its kind.
    fn repetition(&mut self, action: AccessAction) -> Option<String> {
        let model = self.model;
        let can_continue =
            |step: &&Step| step.kind == Kind::Access(action) && model.is_possible(action, step);
        let step = model.paused.iter().find(can_continue)?;

        (!self.is_one_in(3)).then(|| step.arguments.join(" "))
    }

    fn command(&mut self, command: Command) -> Option<String> {
        let model = self.model;
        let has_provider = model.logins.has_provider;
        let has_first_operator = model.expected(FIRST_OPERATOR) != Expected::Refused;
        let only_if = |condition: bool| condition.then(String::new);

        let text = match command {
            Command::IdentityPrepare => return self.invited_person(),
            Command::Login => return self.one_of(ACCOUNTS),
            Command::Logout => return self.one_of(model.logins.identities.keys()),

            Command::TokenAdd => self.invitation()?,
            Command::IdentityEdit => self.identity_edit()?,
            Command::ExpireUnused => self.one_of(["7d", "90d", "never"])?,
            Command::IdentityRevoke => self.revoked_identity()? + self.insistence(),
            // No device is served after this, and so less is checked.
            Command::RevokeGateway if self.random.bool() => return None,
            Command::RevokeGateway => self.one_of(GATEWAYS)?,

            Command::PolicyAdd => self.one_of(POLICIES.map(|(name, _)| name))?,
            Command::PolicyRemove => self.one_of(&model.policies)?,
            // The manual says to revoke the first operator before.
            Command::Harden if has_first_operator && !self.is_one_in(6) => return None,
            Command::Harden => only_if(!model.policies.contains("harden"))?,

            Command::ProviderAdd => only_if(!has_provider)?,
            Command::ProviderEdit => self.provider_edit().filter(|_| has_provider)?,
            Command::ProviderRemove => only_if(has_provider)? + self.insistence(),

            Command::CaPrepare => only_if(model.rotation == Rotation::None)?,
            Command::CaActivate => self.rotation_step(Rotation::Prepared)?,
            Command::CaRetire => self.rotation_step(Rotation::Activated)?,
            Command::CaCancel => {
                only_if(model.rotation != Rotation::None)? + self.one_in(5, "--force")
            }

            Command::SealRemove if !model.has_spare_seal => return None,
            Command::SealRemove => self.one_of(["OLDEST", "OLDEST", "NEWEST"])?,
            Command::SealRotateFile => self.one_in(2, "--delete-backups").to_owned(),
            Command::Unseal => only_if(model.outage.is_sealed)?,
            Command::CaImportChain | Command::SealAddFile | Command::Seal => String::new(),
            Command::SealRotateRoot | Command::SealRotateTerm => String::new(),
        };

        let administrators = model.people().filter(|key| key.is_administrator());
        let names = administrators.map(|key| &key.name);
        let requester = if command == Command::TokenAdd {
            self.often_first(names)?
        } else {
            self.one_of(names)?
        };

        let pause = self.pause(command, &text);
        Some(format!("{text} --by {requester} {pause}"))
    }

    fn pause(&mut self, command: Command, text: &str) -> &'static str {
        // An account may have another identity by the time of the repetition.
        let names_account = ACCOUNTS.iter().any(|account| text.contains(account));
        if !command.can_pause() || names_account || self.model.paused.len() >= PAUSED_MAX {
            return "";
        }

        match self.random.u8(..8) {
            0 => "--pause requested",
            1 => "--pause approved",
            _ => "",
        }
    }

    fn event(&mut self, event: Event) -> Option<String> {
        let model = self.model;

        match event {
            Event::Install => {
                let mut text = self.one_of(["up", "separate", "separate"])?;
                for habit in Habit::iter() {
                    text += self.one_in(4, &format!(" {habit}"));
                }
                Some(text)
            }
            Event::Restart => Some(self.one_in(3, "kill").to_owned()),
            Event::Restore => Some(self.one_in(2, SECOND_OPERATOR).to_owned()),
            Event::Day => {
                let is_awaited = model.rotation != Rotation::None && !model.has_waited;
                (is_awaited || self.is_one_in(6)).then(String::new)
            }
            Event::HostOff => {
                let hosts = model
                    .current()
                    .filter(|key| key.is_gateway() || key.is_application());
                self.one_of(hosts.map(|key| &key.name))
            }
            Event::HostOn => self.one_of(&model.off),
            Event::ReadOnly | Event::Writable | Event::Reboot => self.one_of(GATEWAYS),
            Event::NodeOff | Event::NodeOn => Some(String::new()),
            Event::DaysWithoutKms => self.one_of([2, 7, 14]),
            Event::WrongClock => {
                let days = self.one_of([-30, -3, 3, 30])?;
                Some(format!("{} {days}", self.one_of(GATEWAYS)?))
            }
            Event::RightClock => self.one_of(model.outage.wrong_clocks.keys()),
            Event::ConsoleLogin => self.one_of(ACCOUNTS),
        }
    }

    /// People first invite whoever waits for it, and enough colleagues.
    fn invitation(&mut self) -> Option<String> {
        let model = self.model;
        let role = if self.is_one_in(6) {
            "security"
        } else {
            "administrator"
        };

        if !self.is_one_in(4)
            && let Some(name) = self.one_of(model.prepared.keys())
        {
            return Some(format!("{name} --role {role} --fingerprint FINGERPRINT"));
        }

        let gateway = self.one_of(GATEWAYS)?;
        let may_be_lost = model.expected(&gateway) != Expected::Admitted;
        if !model.is_up && self.is_one_in(if may_be_lost { 2 } else { 20 }) {
            return Some(format!("{gateway} --role {gateway}"));
        }

        if model.people().count() > 3 && !self.is_one_in(3) {
            return Some(format!(
                "{} --role app",
                self.often_first(APPLICATION_HOSTS)?
            ));
        }
        Some(format!("{} --role {role}", self.invited_person()?))
    }

    /// Mostly a newcomer.
    fn invited_person(&mut self) -> Option<String> {
        let model = self.model;
        let may_have_key = self.is_one_in(5);
        let is_eligible = |name: &&str| may_have_key || model.expected(name) == Expected::Refused;

        self.one_of(PEOPLE.into_iter().filter(is_eligible))
    }

    fn identity_edit(&mut self) -> Option<String> {
        let name = self.one_of(self.model.people().map(|key| &key.name))?;
        let change = self.one_of([
            "--roles administrator",
            "--roles security",
            "--roles viewer",
            "--ends TODAY+1",
            "--ends TODAY+30",
            "--ends never",
        ])?;

        Some(format!("operator:{name} {change}{}", self.insistence()))
    }

    fn revoked_identity(&mut self) -> Option<String> {
        let model = self.model;
        let hosts = model.current().filter(|key| key.is_application());
        let accounts = model.logins.identities.keys();

        match self.random.u8(..6) {
            0 => {
                let host = self.one_of(hosts.map(|key| &key.name))?;
                let suffix = if host.contains('@') {
                    ""
                } else {
                    self.one_in(2, "@default")
                };
                Some(format!("app:{host}{suffix}"))
            }
            1 | 2 => Some(format!("operator:{}", self.one_of(accounts)?)),
            // Somebody of a small staff seldom leaves before a successor has come.
            _ if model.people().count() < 4 && !self.is_one_in(3) => None,
            _ => {
                let name = self.often_first(model.people().map(|key| &key.name))?;
                Some(format!("operator:{name}"))
            }
        }
    }

    fn provider_edit(&mut self) -> Option<String> {
        let logins = &self.model.logins;
        let account = self.one_of(ACCOUNTS)?;

        if self.random.bool() {
            return self.one_of(["--issuer PROVIDER/staff", "--issuer PROVIDER/realms/staff"]);
        }
        if logins.listed.contains(&account) {
            return Some(format!("--remove-subject {account}{}", self.insistence()));
        }

        // Whoever lists a revoked person may mean to admit them again.
        (!logins.revoked.contains(&account)).then(|| format!("--subject SUBJECT={account}"))
    }

    /// Most people wait the day that Ward demands.
    fn rotation_step(&mut self, from: Rotation) -> Option<String> {
        if self.model.rotation != from {
            return None;
        }

        if self.model.has_waited {
            self.one_of(["", "", "", "", "--without-chain", "--force"])
        } else if self.is_one_in(3) {
            self.one_of(["", "--force", "--force"])
        } else {
            None
        }
    }

    fn insistence(&mut self) -> &'static str {
        self.one_in(15, " --allow-lockout")
    }

    fn one_in<'t>(&mut self, odds: u8, text: &'t str) -> &'t str {
        if self.is_one_in(odds) { text } else { "" }
    }

    fn is_one_in(&mut self, odds: u8) -> bool {
        self.random.u8(..odds) == 0
    }

    fn often_first(&mut self, items: impl IntoIterator<Item = impl ToString>) -> Option<String> {
        let count = if self.random.bool() { 1 } else { usize::MAX };

        self.one_of(items.into_iter().take(count))
    }

    fn one_of(&mut self, items: impl IntoIterator<Item = impl ToString>) -> Option<String> {
        self.random
            .choice(Vec::from_iter(items))
            .map(|item| item.to_string())
    }
}

/// Far fewer than one person may have waiting, so that the check can still make its requests.
const PAUSED_MAX: usize = 4;

const SECOND_OPERATOR: &str = "--second-operator second";
