//! Runs the steps of people as real commands, with what the manual has them do before and after.

use std::path::Path;
use std::time::Duration;

use super::World;
use super::logins::TOOL_CLIENT;
use crate::process::files;
use crate::process::tool::{elements, text_of};
use crate::scenario::sequences::access::layout::{GATEWAYS, SEAL_FILE, gateway_folder};
use crate::scenario::sequences::access::model::{Answer, Model};
use crate::scenario::sequences::access_action::Command;
use crate::scenario::sequences::step::Step;

impl World {
    pub(super) fn command(&mut self, command: Command, step: &Step, model: &Model) -> Answer {
        let name = step.argument(0);
        let requester = model.requester(step).map_or("", |key| &key.folder);
        let mut line = self.command_line(step, model);

        match command {
            Command::Login => return self.log_in(name, model),
            Command::Logout => return self.run(name, "logout"),
            Command::TokenAdd => return self.invite(requester, &line, step, model),
            Command::SealAddFile | Command::SealRotateFile => {
                return self.run_with_new_seal(requester, &line, model);
            }
            Command::IdentityPrepare => {
                let folder = self.unique(name);
                let answer = self.run(&folder, &format!("{line} --out {folder} --output json"));

                return Answer { folder, ..answer };
            }

            Command::Harden => line += " --yes",
            Command::ProviderAdd => line += &self.provider_options(),
            Command::CaImportChain => line += &format!(" --file {}", self.certify(requester)),
            Command::CaActivate | Command::CaRetire | Command::CaCancel => {
                // This renews. The colleague who does so too may be unable to approve.
                self.run(requester, "ca status");

                let colleagues = model.people().filter(|key| key.folder != requester);
                if let Some(colleague) = colleagues.last() {
                    self.run(&colleague.folder, "ca status");
                }
            }

            Command::IdentityEdit | Command::ExpireUnused | Command::IdentityRevoke => {}
            Command::RevokeGateway | Command::PolicyAdd | Command::PolicyRemove => {}
            Command::ProviderEdit | Command::ProviderRemove | Command::CaPrepare => {}
            Command::SealRotateRoot | Command::SealRotateTerm | Command::SealRemove => {}
            Command::Seal | Command::Unseal => {}
        }

        self.run_step(requester, &line, step, model)
    }

    fn command_line(&self, step: &Step, model: &Model) -> String {
        let mut line = step.kind.to_string();
        let is_for_ward = |text: &&String| !matches!(text.as_str(), "--by" | "--pause");

        for argument in step.arguments.iter().take_while(is_for_ward) {
            let value = self.value_of(argument, step, model);
            line += &format!(" {}", value.as_ref().unwrap_or(argument));
        }
        line
    }

    /// What an argument stands for in this run; `None` if it is meant as it is.
    fn value_of(&self, argument: &str, step: &Step, model: &Model) -> Option<String> {
        let (head, rest) = argument
            .split_once([':', '+', '/', '='])
            .unwrap_or((argument, ""));

        match head {
            "operator" => model.logins.identities.get(rest).cloned(),
            "PROVIDER" => Some(format!("{}/{rest}", self.provider.url())),
            "SUBJECT" => Some(format!(
                "{}={rest}",
                self.provider.subject(rest, TOOL_CLIENT)
            )),
            "OLDEST" => self.seals(model).into_iter().next(),
            "NEWEST" => self.seals(model).pop(),
            "FINGERPRINT" => {
                let prepared = model.prepared.get(step.argument(0))?;
                Some(text_of(&prepared.data["fingerprint"]).to_owned())
            }
            "TODAY" => {
                let days: u64 = rest.parse().ok()?;
                let ahead = self.clock_offset + Duration::from_hours(24 * days);
                Some(common::time::date(
                    sys::clock::wall_ms() + ahead.as_secs() * 1000,
                ))
            }
            _ => None,
        }
    }

    fn invite(&mut self, requester: &str, line: &str, step: &Step, model: &Model) -> Answer {
        let name = step.argument(0);
        let invitation = self.run_step(requester, &format!("{line} --output json"), step, model);
        if !invitation.is_done {
            return invitation;
        }

        let is_gateway = GATEWAYS.contains(&name);
        let folder = match model.prepared.get(name) {
            Some(prepared) => prepared.folder.clone(),
            None if is_gateway => gateway_folder(name),
            None => self.unique(name),
        };
        let enroll = format!(
            "enroll --endpoint {} --ca-sha256 {} --token {} --out {folder}",
            text_of(&invitation.data["endpoint"]),
            text_of(&invitation.data["ca_sha256"]),
            text_of(&invitation.data["token"]),
        );

        let enrolment = if is_gateway {
            self.enroll_gateway_again(name, &enroll)
        } else {
            self.run_until_decided(&folder, &enroll)
        };
        Answer {
            data: invitation.data,
            folder,
            ..enrolment
        }
    }

    fn enroll_gateway_again(&mut self, name: &str, enroll: &str) -> Answer {
        let folder = gateway_folder(name);

        self.stop(name);
        for file in ["cert.pem", "key.pem"] {
            files::remove(&Path::new(&self.path(&folder)).join(file));
        }

        let answer = self.run_until_decided(&folder, &format!("{enroll} --role {name}"));
        self.start(name);
        answer
    }

    /// A command may fail after it has added the seal, so the list of seals decides about the file.
    fn run_with_new_seal(&self, requester: &str, line: &str, model: &Model) -> Answer {
        let new_file = format!("{SEAL_FILE}.new");
        let former = self.seals(model);

        let secret = ring::rand::generate::<[u8; 32]>(&ring::rand::SystemRandom::new());
        self.write(&new_file, secret.expect("random bytes").expose());
        let answer = self.run_approved(requester, line, model);

        if self.seals(model) == former {
            files::remove(Path::new(&self.path(&new_file)));
        } else {
            self.rename(&new_file, SEAL_FILE);
        }
        answer
    }

    /// Their names, oldest first.
    fn seals(&self, model: &Model) -> Vec<String> {
        let status = self.read_json("seal status", model);

        let mut seals = Vec::from_iter(elements(&status["seals"]));
        seals.sort_by_key(|seal| text_of(&seal["added"]));
        seals
            .iter()
            .map(|seal| text_of(&seal["name"]).to_owned())
            .collect()
    }
}
