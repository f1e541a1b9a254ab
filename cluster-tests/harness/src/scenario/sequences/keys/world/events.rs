//! Runs the steps of devices, hosts and time.

use std::fs;
use std::thread::sleep;
use std::time::Duration;

use super::World;
use crate::cluster::clock::CLOCKS_FOLLOW;
use crate::peers::hl7;
use crate::process::files::create_private_folder;
use crate::process::wait;
use crate::scenario::sequences::key_action::Event;
use crate::scenario::sequences::keys::layout::{Process, Volume, receiver_of};
use crate::scenario::sequences::keys::model::{Answer, Model};
use crate::scenario::sequences::step::Step;

impl World {
    /// The bytes of the message with this name. Three in ten are large enough for direct I/O.
    pub(crate) fn message(name: &str) -> Vec<u8> {
        let message = hl7::message_from(name, name, "DOE^JANE");

        if name.ends_with(['2', '5', '8']) {
            return hl7::with_document(&message, 2 * sys::append_file::DIRECT_BYTES_MIN);
        }
        message
    }

    pub(super) fn event(&mut self, event: Event, step: &Step, model: &Model) -> Answer {
        match event {
            Event::Send => return self.send(step.argument(0), receiver_of(step)),
            Event::Set => return self.set(step.parsed(0), step.argument(1), step.argument(2)),
            Event::Adopt => return self.adopt(step.parsed(0), model),
            Event::Practise => return self.practise(),

            Event::Wait => sleep(Duration::from_secs(step.parsed(0))),
            Event::Days => self.advance_clocks(step.parsed(0)),
            Event::Stop if step.has_argument("kill") => {
                drop(self.processes.remove(step.argument(0)))
            }
            Event::Stop => assert!(self.stop_process(step.parsed(0)), "{step}"),
            Event::Start => self.start_process(step.parsed(0)),
            Event::Unmount => self.unmount(step),
            Event::Hang => self.volumes.hang(step.parsed(0)),
            Event::Mount => self.volumes.mount(step.parsed(0)),
            Event::Fill => self.volumes.fill(step.parsed(0)),
            Event::Free => self.volumes.free(),
            Event::EnrolCore => self.enrol_core(step.parsed(0)),
            Event::LoseCore => self.lose_core(step.parsed(0), model),
            Event::CopyHost => self.copy_host(),
            Event::RevertHost => return self.revert_host(step.has_argument("new-id")),
        }

        Answer {
            is_done: true,
            ..Answer::default()
        }
    }

    /// A gateway may have to start or reconnect first.
    fn send(&mut self, device: &str, core: Process) -> Answer {
        let listener = self.listeners[&(device, core)];

        let answered = wait::within(wait::DEADLINE, || {
            let value = self.unique_value();
            let time_ms = sys::clock::wall_ms() + self.clock_offset.as_secs() * 1000;
            hl7::exchange(listener, &Self::message(&value)).ok()?;

            Some(Answer {
                is_done: true,
                text: format!("{value} is answered"),
                value,
                time_ms,
                ..Answer::default()
            })
        });

        answered.unwrap_or_else(|| Answer {
            text: format!("{device} has no answer"),
            ..Answer::default()
        })
    }

    /// A release may lack the setting, so it is checked first.
    pub(super) fn set(&mut self, process: Process, setting: &str, value: &str) -> Answer {
        let file = self.settings_file(process);
        let former = fs::read_to_string(&file).expect("its settings");

        let changed = format!("{}{setting} = {value}\n", without(&former, setting));
        fs::write(&file, changed).expect("a file");

        let answer = Answer::of(&self.run(&format!("{} --check", self.command_of(process))));
        if answer.is_done {
            self.stop_process(process);
            self.start_process(process);
        } else {
            fs::write(&file, former).expect("a file");
        }
        answer
    }

    fn advance_clocks(&mut self, days: u64) {
        self.clock_offset += Duration::from_hours(24 * days);
        self.clock.set(self.clock_offset, true);
        self.is_connected = false;

        // The clock of a process cannot be read from outside.
        sleep(CLOCKS_FOLLOW);
    }

    fn unmount(&mut self, step: &Step) {
        let volume = step.parsed(0);
        let restarts_core = volume == Volume::Archive && self.stop_process(Process::Core);

        assert!(self.volumes.unmount(volume), "{step}");
        if step.has_argument("empty") {
            create_private_folder(&self.volumes.folder(volume));
        }

        if restarts_core {
            self.start_process(Process::Core);
        }
    }
}

/// The text of a file of settings, without the line of one setting.
pub(super) fn without(settings: &str, setting: &str) -> String {
    let lines = settings.split_inclusive('\n');

    lines.filter(|line| !line.starts_with(setting)).collect()
}
