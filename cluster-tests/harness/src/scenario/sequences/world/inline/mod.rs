//! The running bed with a box: its steps, its traffic, and what the tap has seen.

mod hosts;
mod install;
mod streams;
mod tap;

use std::collections::BTreeSet;
use std::net::{Ipv4Addr, UdpSocket};
use std::thread;
use std::time::Duration;

use self::streams::Streams;
use self::tap::Tap;
use super::World;
use super::commands::Outcome;
use crate::process::wait;
use crate::scenario::sequences::inline::{Action, BOX, Message, Name, Stream, Unit};
use crate::scenario::sequences::report::Inconclusive;
use crate::scenario::sequences::step::Step;

pub(super) struct Bed {
    streams: Streams,
    tap: Tap,
}

impl World {
    pub(crate) fn has_box(&self) -> bool {
        self.bed.is_some()
    }

    pub(crate) fn add_box(&mut self) {
        self.install_box();

        self.bed = Some(Bed {
            tap: Tap::start(&self.network),
            streams: Streams::start(&self.network),
        });
    }

    pub(crate) fn streams(&self) -> &Streams {
        &self.bed().streams
    }

    pub(crate) fn act(&mut self, action: Action, step: &Step) -> Result<Outcome, Inconclusive> {
        let network = &self.network;
        let host = || step.parsed::<Unit>(0).host();

        let command = match action {
            Action::Prune => Some(self.rules_command(step.parsed(0), "--prune")),
            Action::Flush => Some("nft flush ruleset".to_owned()),
            Action::DeleteTable => hosts::table_deletion(network, host(), step.parsed(1)),
            Action::DeleteRoutingRule => hosts::rule_deletion(network, host(), step.parsed(1)),
            Action::LoadSavedTables => Some(hosts::saved_tables_command(&self.path("saved.nft"))),
            Action::LoadFirewall => Some(hosts::firewall_command(step.parsed(1))),
            Action::UnloadFirewall => Some(format!("nft '{}'", hosts::NO_FIREWALL)),

            Action::RouteAdd
            | Action::RouteEdit
            | Action::RouteRemove
            | Action::Contain
            | Action::Release
            | Action::Allow
            | Action::Enforce
            | Action::Audit => {
                return self.execute(&step.without_prefix());
            }
            Action::Upgrade => return Ok(self.upgrade(step.parsed(0))),
            Action::Stop | Action::Start | Action::Restart => {
                self.change_unit(action, step);
                return Ok(Outcome::DONE);
            }
            Action::Unplug => {
                let duration = Duration::from_secs(step.parsed(1));
                hosts::unplug(network, step.argument(0), duration);
                return Ok(Outcome::DONE);
            }
            Action::Addresses => {
                hosts::set_addresses(network, step.parsed(0), step.parsed(1));
                return Ok(Outcome::DONE);
            }
            // The streams take these from the model.
            Action::Begin | Action::End | Action::Answers => return Ok(Outcome::DONE),
        };

        Ok(self.change_rules(host(), command))
    }

    /// The names that have passed a switch since the last call.
    ///
    /// The box's host sends a last one over its uplink. Once the tap has that, it is known to work,
    /// and to have read all earlier frames.
    pub(crate) fn tapped_names(&self) -> Result<BTreeSet<Name>, Inconclusive> {
        // Also the streams that no check has awaited must have sent, and been answered.
        thread::sleep(2 * streams::INTERVAL);

        let control = Name {
            stream: Stream::Alerts,
            message: Message::Control,
            epoch: self.streams().epoch(),
        };
        let socket = self
            .network
            .within(BOX, || UdpSocket::bind((Ipv4Addr::UNSPECIFIED, 0)));
        let socket = socket.expect("a free port");

        let mut names = BTreeSet::new();
        let seen = wait::within(wait::DEADLINE, || {
            drop(socket.send_to(
                control.to_string().as_bytes(),
                (hosts::ROUTER, DISCARD_PORT),
            ));
            names.extend(self.bed().tap.take());

            names.contains(&control).then_some(())
        });

        if seen.is_none() {
            return Err(Inconclusive("the tap misses its control".to_owned()));
        }
        if !Tap::is_complete(&self.network) {
            return Err(Inconclusive("the tap may have dropped frames".to_owned()));
        }
        Ok(names)
    }

    fn change_unit(&mut self, action: Action, step: &Step) {
        let unit: Unit = step.parsed(0);

        // Dropping kills it.
        if action != Action::Start
            && let Some(mut process) = self.processes.remove(&unit.to_string())
            && step.has_argument("TERM")
        {
            process.terminate();
        }

        if action != Action::Stop {
            self.start_unit(unit);
        }
    }

    fn upgrade(&mut self, unit: Unit) -> Outcome {
        let outcome = self.run_on(unit.host(), &self.gateway_command(unit, "upgrade"));

        if outcome.is_done {
            let process = self.processes.get_mut(&unit.to_string());
            process.expect("it has answered").adopt_successor();
        }
        outcome
    }

    /// Without a command the step has nothing to act on, and counts as refused.
    fn change_rules(&self, host: &str, command: Option<String>) -> Outcome {
        let Some(command) = command else {
            return Outcome::default();
        };

        let mut outcome = self.streams().in_burst(|| self.run_on(host, &command));
        outcome.text.insert_str(0, &format!("$ {command}\n"));
        outcome
    }

    fn run_on(&self, host: &str, command: &str) -> Outcome {
        let output = self.network.on(host, "sh").args(["-c", command]).output();

        Outcome::of(&output.expect("`ip` can be started"))
    }

    fn bed(&self) -> &Bed {
        self.bed.as_ref().expect("the box is installed")
    }
}

const DISCARD_PORT: u16 = 9;
