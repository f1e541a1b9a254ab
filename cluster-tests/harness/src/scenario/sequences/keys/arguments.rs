//! Draws the arguments of each kind of step: what might be typed or happen in the present state.

use fastrand::Rng;
use strum::IntoEnumIterator;

use super::layout::{
    APPLICATION_KEYS, CORES, DEVICES, KMIP_NAMES, Process, RETENTION, SECRETS, Volume, key_of,
};
use super::model::{Custody, Key, Model, Right, Scope, Secret};
use crate::scenario::sequences::key_action::{Command, Event, KeyAction, Kmip, Request};
use crate::scenario::sequences::sequence::State;
use crate::scenario::sequences::step::{Kind, Step};

impl State for Model {
    fn draw_arguments(&self, kind: Kind, random: &mut Rng) -> Option<String> {
        let Kind::Keys(action) = kind else {
            return None;
        };

        let mut arguments = Arguments {
            random,
            model: self,
        };
        let text = match action {
            KeyAction::Command(command) => arguments.command(command),
            KeyAction::Request(request) => arguments.request(request),
            KeyAction::Event(event) => arguments.event(event),
            KeyAction::Kmip(kmip) => arguments.kmip(kmip),
        };

        text.filter(|text| self.hosts.is_possible(action, &Step::new(kind, text)))
    }

    /// The restore comes first, so that it meets whatever is broken.
    fn final_steps(&self) -> Vec<Step> {
        let steps = [
            (KeyAction::Command(Command::BackupRestore), ""),
            (KeyAction::Event(Event::Free), ""),
            (KeyAction::Event(Event::Mount), "archive"),
            (KeyAction::Event(Event::Start), "core"),
            (KeyAction::Event(Event::Start), "core-2"),
        ];

        let if_possible = |(action, text)| {
            Some(Step::new(Kind::Keys(action), text))
                .filter(|step| self.hosts.is_possible(action, step))
        };
        steps.into_iter().filter_map(if_possible).collect()
    }
}

struct Arguments<'a> {
    random: &'a mut Rng,
    model: &'a Model,
}

impl<'a> Arguments<'a> {
    fn command(&mut self, command: Command) -> Option<String> {
        let model = self.model;

        match command {
            Command::KeyAdd => self.application_key(|key| key.is_none()),
            Command::KeyRotate => Some(self.key(|key| !key.disabled.contains(&None))?.0.clone()),
            Command::KeyRewrap => Some(self.key(|key| key.versions.len() > 1)?.0.clone()),
            Command::KeyEdit => {
                let (name, key) = self.key(|key| key.versions.len() > 1)?;
                Some(format!(
                    "{name} --minimum-decrypt {}",
                    self.one_of(&key.versions)?
                ))
            }
            Command::KeyDisable => self.key_or_version(),
            Command::KeyEnable => {
                let (name, key) = self.key(|key| key.disabled.len() > key.destructions.len())?;
                Some(scoped(name, *self.random.choice(&key.disabled)?))
            }
            Command::KeyDestroy => self.key_destroy(),

            Command::SecretAdd => self.one_of(SECRETS),
            Command::SecretRotate => self.secret(),
            Command::SecretEdit => self.max_versions(),
            Command::SecretRemove if self.random.bool() => self.secret(),
            Command::SecretRemove | Command::SecretConfirm => self.version(Secret::readable),
            Command::SecretUndelete | Command::SecretErase => {
                self.version(|secret| secret.recoverable(Right::Operator))
            }

            Command::ArchiveHold => self.hold(false),
            Command::ArchiveRelease => self.hold(true),
            Command::ApplyRetention => self.core_with_waiting_retention(),
            Command::DeclareLost => self.writer_of_former_archive(),
            Command::ArchiveFormat => Some("2".to_owned()),
            Command::BackupSave | Command::BackupRestore => Some(String::new()),
            Command::BackupRemove => self.one_of(["oldest", "newest"]),
            Command::StoreAccept => self.volume_to_accept(),
            Command::ConfirmTime => (model.confirmed_day < model.today).then(String::new),
        }
    }

    fn request(&mut self, request: Request) -> Option<String> {
        let model = self.model;

        match request {
            Request::Create => self.application_key(|key| key.is_none()),
            Request::Rotate | Request::Encrypt | Request::DataKey => {
                self.application_key(|key| key.is_some_and(Key::can_encrypt))
            }
            Request::Rewrap => {
                let old = model
                    .required_rows()
                    .filter(|row| row.versions.present < model.kms.keys[&row.key].primary());
                self.one_of(old.map(|row| &row.key))
            }

            Request::Put => self.one_of(SECRETS),
            Request::Delete | Request::Destroy => self.version(Secret::readable),
            Request::Undelete => self.version(|secret| secret.recoverable(Right::Application)),
            Request::Configure => self.max_versions(),
            Request::Remove => self.secret(),
        }
    }

    fn event(&mut self, event: Event) -> Option<String> {
        let hosts = &self.model.hosts;

        match event {
            Event::Send => self.route(),
            // While everything works, the other steps let enough time pass.
            Event::Wait => self
                .one_of([3, 8])
                .filter(|_| !hosts.can_archive(Process::Core)),
            Event::Days => self.one_of([2, 6, 8, 11]),
            Event::Stop => Some(self.one_of(Process::iter())? + &self.one_of(["", " kill"])?),
            Event::Start => self.one_of(&hosts.stopped),
            Event::Set => self.setting(),
            Event::Unmount => Some(self.one_of(Volume::iter())? + &self.one_of(["", " empty"])?),
            Event::Hang => self.one_of(Volume::iter()),
            Event::Mount => self.one_of(&hosts.unmounted),
            Event::Fill => self.one_of([98, 100]),
            Event::Free | Event::Practise | Event::CopyHost => Some(String::new()),

            Event::EnrolCore => self.absent_core(),
            Event::LoseCore => self.one_of(CORES),
            Event::Adopt => self.writer_of_former_archive().and(self.one_of(CORES)),
            Event::RevertHost => self.one_of(["", "new-id"]),
        }
    }

    fn kmip(&mut self, kmip: Kmip) -> Option<String> {
        let keys = &self.model.kms.kmip;
        let names = KMIP_NAMES.into_iter();

        match kmip {
            Kmip::AddArray => Some(String::new()),
            Kmip::Create | Kmip::Register => self.one_of(names.filter(|it| !keys.has_name(it))),
            Kmip::Rekey | Kmip::Destroy => self.one_of(names.filter(|it| keys.has_name(it))),
            Kmip::DestroyAll => keys.live().next().map(|_| String::new()),
            Kmip::UndeleteAll | Kmip::EraseAll => keys.destroyed().next().map(|_| String::new()),
        }
    }

    fn route(&mut self) -> Option<String> {
        let device = self.one_of(DEVICES)?;
        let has_second = self.model.hosts.runs(Process::SecondCore);

        if has_second && self.random.bool() {
            return Some(format!("{device} {}", Process::SecondCore));
        }
        Some(device)
    }

    fn setting(&mut self) -> Option<String> {
        if self.random.u8(..3) == 0 {
            return self.one_of(["node refuse_unsaved_keys true", "node retention_days 3"]);
        }

        let hosts = &self.model.hosts;
        let core = self.one_of(CORES.into_iter().filter(|core| hosts.runs(*core)))?;
        Some(format!(
            "{core} {RETENTION} {}",
            self.one_of([3, 10, 3650])?
        ))
    }

    /// The first core is replaced soon, since most steps need it.
    fn absent_core(&mut self) -> Option<String> {
        let core = self.model.hosts.absent.first()?;

        (*core == Process::Core || self.random.u8(..3) == 0).then(|| core.to_string())
    }

    fn core_with_waiting_retention(&mut self) -> Option<String> {
        let archives = &self.model.archives;
        let waiting = archives.numbers(|it| it.custody == Custody::Written && it.shorter.is_some());

        self.one_of(waiting.iter().map(|number| archives.get(*number).writer))
    }

    fn writer_of_former_archive(&mut self) -> Option<String> {
        let archives = &self.model.archives;
        let former = archives.numbers(|it| it.custody == Custody::Former);

        self.one_of(former.iter().map(|number| archives.get(*number).writer))
    }

    /// One that is missing, or the new archive of a core that was replaced.
    fn volume_to_accept(&mut self) -> Option<String> {
        let mut volumes = self.model.hosts.unmounted.clone();
        if self.model.archives.written_by(Process::Core) > Some(0) {
            volumes.insert(Volume::Archive);
        }

        self.one_of(volumes)
    }

    fn key_destroy(&mut self) -> Option<String> {
        if self.random.bool()
            && let Some((name, key)) = self.key(|key| !key.destructions.is_empty())
        {
            let scope = self.random.choice(key.destructions.keys())?;
            return Some(scoped(name, *scope) + " --cancel");
        }

        let days = self.one_of([7, 7, 14])?;
        Some(format!("{} --in {days}d --force", self.key_or_version()?))
    }

    /// The whole key takes the turn of its primary version.
    fn key_or_version(&mut self) -> Option<String> {
        let (name, key) = self.key(|key| !key.destructions.contains_key(&None))?;
        let version = self.random.choice(&key.versions).copied();

        Some(scoped(
            name,
            version.filter(|version| *version != key.primary()),
        ))
    }

    fn key(&mut self, is_suitable: impl Fn(&Key) -> bool) -> Option<(&'a String, &'a Key)> {
        let keys = self.model.kms.keys.iter();
        let suitable: Vec<_> = keys.filter(|(_, key)| is_suitable(key)).collect();

        self.random.choice(suitable)
    }

    fn application_key(&mut self, is_suitable: impl Fn(Option<&Key>) -> bool) -> Option<String> {
        let keys = &self.model.kms.keys;
        let names = APPLICATION_KEYS.into_iter();

        self.one_of(names.filter(|name| is_suitable(keys.get(*name))))
    }

    fn secret(&mut self) -> Option<String> {
        let secrets = self.model.kms.secrets.iter();
        let readable = secrets.filter(|(_, secret)| !secret.readable().is_empty());

        self.one_of(readable.map(|(name, _)| name))
    }

    fn version(&mut self, candidates: impl Fn(&Secret) -> Vec<u64>) -> Option<String> {
        let (name, secret) = self.random.choice(&self.model.kms.secrets)?;
        let version = self.random.choice(candidates(secret))?;

        Some(scoped(name, Some(version)))
    }

    fn max_versions(&mut self) -> Option<String> {
        let limit = self.random.u8(1..=3);

        Some(format!("{} --max-versions {limit}", self.secret()?))
    }

    fn hold(&mut self, is_held: bool) -> Option<String> {
        let mut choices = Vec::new();
        for device in DEVICES {
            for case in ["case", "appeal"] {
                let key = key_of(device);
                if self.model.holds.cases(&key).any(|held| held == case) == is_held {
                    choices.push(format!("{device} --reason {case}"));
                }
            }
        }

        self.one_of(choices)
    }

    fn one_of(&mut self, choices: impl IntoIterator<Item = impl ToString>) -> Option<String> {
        Some(self.random.choice(Vec::from_iter(choices))?.to_string())
    }
}

fn scoped(name: &str, scope: Scope) -> String {
    match scope {
        Some(version) => format!("{name} --version {version}"),
        None => name.to_owned(),
    }
}
