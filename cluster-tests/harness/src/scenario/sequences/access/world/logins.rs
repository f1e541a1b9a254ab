//! People log in at the provider, with the tool or at a console. An account's name is its folder.

use std::net::{SocketAddr, TcpStream};
use std::process::Command;

use serde_json::{Value, json};

use super::World;
use crate::process::ports::free_address;
use crate::process::tool::text_of;
use crate::process::wait;
use crate::scenario::sequences::access::layout::{ACCOUNTS, CONSOLE};
use crate::scenario::sequences::access::model::{Answer, Model};

impl World {
    pub(crate) fn use_session(&self, account: &str) -> Answer {
        self.run_until_decided(account, "key list")
    }

    pub(crate) fn log_in(&self, account: &str, model: &Model) -> Answer {
        let settings = self.read_json("provider show", model);
        let line = format!(
            "login --endpoint {} --ca-sha256 {} --output json",
            text_of(&settings["endpoint"]),
            text_of(&settings["ca_sha256"]),
        );
        self.provider.select(account, self.clock_offset);

        // A person tries again after a timeout, but not for long.
        let mut answer = self.run(account, &line);
        if answer.is_undecided {
            answer = self.run(account, &line);
        }
        Answer {
            is_undecided: false,
            ..answer
        }
    }

    /// The console runs only for this login, so it always has the present issuer.
    pub(crate) fn log_in_at_console(&self, account: &str, model: &Model) -> Answer {
        let address = free_address();
        let mut console = self.spawn(CONSOLE, &self.console_command(address, model));

        let listens = wait::within(wait::DEADLINE, || match console.exit_status() {
            Some(_) => Some(false),
            None => TcpStream::connect(address).ok().map(|_| true),
        });
        if listens != Some(true) {
            return Answer {
                text: self.read("console.log"),
                ..Answer::default()
            };
        }

        let begun = self.post(address, "login", &json!({}));
        if !begun.is_done {
            return begun;
        }

        self.provider.select(account, self.clock_offset);
        let redirect = self.provider.authorize(text_of(&begun.data["url"]));
        self.post(address, "callback", &redirect)
    }

    /// Once they are listed, both accounts may approve, and the first is an administrator.
    pub(super) fn provider_options(&self) -> String {
        let [first, second] = ACCOUNTS;

        format!(
            " --issuer {}/staff --ca web-ca.pem \
             --client-id {TOOL_CLIENT} --console-client-id {CONSOLE_CLIENT} \
             --group {first}=viewer --group {first}=administrator --group {second}=security",
            self.provider.url()
        )
    }

    fn console_command(&self, address: SocketAddr, model: &Model) -> String {
        let settings = self.read_json("provider show", model);
        let issuer = text_of(&settings["issuer"]);
        let dir = self.dir.path().display();

        format!(
            "--data-dir {dir}/{CONSOLE} console --allow-changes --listen {address} \
             --url https://{address} --tls-cert {dir}/web.pem --tls-key {dir}/web.key \
             --oidc-issuer {issuer} --oidc-ca {dir}/web-ca.pem --oidc-client-id {CONSOLE_CLIENT} \
             --oidc-client-secret-file {dir}/client-secret"
        )
    }

    /// Calls the console's API as its page does.
    fn post(&self, console: SocketAddr, path: &str, body: &Value) -> Answer {
        let line = format!(
            "--silent --fail-with-body --max-time 60 --noproxy * --cacert web-ca.pem \
             --cookie cookies --cookie-jar cookies --header Origin:https://{console} \
             --header Content-Type:application/json --data {body} https://{console}/api/{path}"
        );
        let output = Command::new("curl")
            .args(line.split(' '))
            .current_dir(&self.dir)
            .output();

        Answer {
            is_undecided: false,
            ..Answer::of(&output.expect("curl"))
        }
    }
}

pub(super) const TOOL_CLIENT: &str = "ward";
const CONSOLE_CLIENT: &str = "ward-console";
