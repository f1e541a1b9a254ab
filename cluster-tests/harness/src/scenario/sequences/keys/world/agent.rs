//! The application: it uses its keys and secrets through the agent's HTTP API.

use std::fs;
use std::net::SocketAddr;
use std::path::PathBuf;

use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use serde_json::{Value, json};

use crate::peers::raw_http::exchange_plaintext;
use crate::process::tool::elements;
use crate::scenario::sequences::key_action::Request;
use crate::scenario::sequences::keys::layout::APPLICATION_PREFIX;
use crate::scenario::sequences::keys::model::{Answer, Model, Row};
use crate::scenario::sequences::report::Inconclusive;
use crate::scenario::sequences::step::Step;

pub(in super::super) struct Agent {
    pub(super) address: SocketAddr,
    pub(super) token_file: PathBuf,
}

impl Agent {
    /// The plaintext in base64, or null.
    pub(crate) fn decrypt(&self, row: &Row) -> Value {
        let body = json!({"ciphertext": row.ciphertext});
        let (_, answer) = self.send("POST /v1/transit/decrypt/NAME", &row.key, &body);

        answer["data"]["plaintext"].clone()
    }

    /// Its `data` and `metadata`, or null.
    pub(crate) fn read_secret(&self, name: &str, version: Option<u64>) -> Value {
        let query = version.map_or(String::new(), |version| format!("?version={version}"));
        let (_, answer) = self.send(
            &format!("GET /v1/secret/data/NAME{query}"),
            name,
            &json!({}),
        );

        answer["data"].clone()
    }

    pub(super) fn is_healthy(&self) -> bool {
        self.send("GET /v1/auth/token/lookup-self", "", &json!({}))
            .0
            == 200
    }

    pub(super) fn request(
        &self,
        request: Request,
        step: &Step,
        value: &str,
        model: &Model,
    ) -> Result<Answer, Inconclusive> {
        let value = BASE64_STANDARD.encode(value);
        let body = body(request, step, &value, model);
        let (status, answer) = self.send(target(request), step.argument(0), &body);

        // A rewrap changes nothing in Ward, and so its failure is always a refusal.
        let is_refused =
            status == 503 && (request == Request::Rewrap || !model.hosts.can_back_up());
        if status >= 500 && !is_refused {
            return Err(Inconclusive(format!(
                "it was neither done nor refused: {answer}"
            )));
        }

        Ok(Answer {
            is_done: status < 300,
            text: format!("{status} {} {}", answer["errors"], answer["warnings"]),
            data: answer["data"].clone(),
            has_warning: !elements(&answer["warnings"]).is_empty(),
            value,
            ..Answer::default()
        })
    }

    /// `target` is a method and a path, in which NAME stands for the key or secret.
    fn send(&self, target: &str, name: &str, body: &Value) -> (u16, Value) {
        let target = target.replace("NAME", name.trim_start_matches(APPLICATION_PREFIX));
        let token = fs::read_to_string(&self.token_file).expect("the agent's token");
        let body = body.to_string();

        // In HTTP/1.0 the answer has no chunks, and ends with the connection.
        let request = format!(
            "{target} HTTP/1.0\r\nHost: {}\r\nX-Vault-Token: {}\r\n\
             Content-Length: {}\r\n\r\n{body}",
            self.address,
            token.trim(),
            body.len(),
        );
        let answer = exchange_plaintext(self.address, request.as_bytes());
        let answer = String::from_utf8_lossy(&answer);

        let (head, text) = answer.split_once("\r\n\r\n").expect("an HTTP answer");
        let status = head.split(' ').nth(1).and_then(|code| code.parse().ok());

        (
            status.expect("a status"),
            serde_json::from_str(text).unwrap_or_default(),
        )
    }
}

fn target(request: Request) -> &'static str {
    match request {
        Request::Create => "POST /v1/transit/keys/NAME",
        Request::Rotate => "POST /v1/transit/keys/NAME/rotate",
        Request::Encrypt => "POST /v1/transit/encrypt/NAME",
        Request::DataKey => "POST /v1/transit/datakey/plaintext/NAME",
        Request::Rewrap => "POST /v1/transit/rewrap/NAME",
        Request::Put => "POST /v1/secret/data/NAME",
        Request::Delete => "POST /v1/secret/delete/NAME",
        Request::Undelete => "POST /v1/secret/undelete/NAME",
        Request::Destroy => "POST /v1/secret/destroy/NAME",
        Request::Configure => "POST /v1/secret/metadata/NAME",
        Request::Remove => "DELETE /v1/secret/metadata/NAME",
    }
}

fn body(request: Request, step: &Step, value: &str, model: &Model) -> Value {
    match request {
        Request::Create | Request::Rotate | Request::DataKey | Request::Remove => json!({}),
        Request::Encrypt => json!({"plaintext": value}),
        Request::Rewrap => {
            let rows = model.rows.iter().filter(|row| row.key == step.argument(0));
            let batch: Vec<_> = rows
                .map(|row| json!({"ciphertext": row.ciphertext}))
                .collect();

            json!({"batch_input": batch})
        }
        Request::Put => json!({"data": {"value": value}}),
        Request::Delete | Request::Undelete | Request::Destroy => {
            json!({"versions": [step.number("--version")]})
        }
        Request::Configure => json!({"max_versions": step.number("--max-versions")}),
    }
}
