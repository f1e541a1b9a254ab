//! `auth/token/lookup-self` and `renew-self`. The agent's one token never expires: it is valid for
//! as long as the cluster accepts the application.

use kms_client::Client;
use serde_json::{Value, json};

use crate::health::confirm_identity;
use crate::request::{Operation, Request};
use crate::response::{Answer, Refusal, Result};

pub(crate) async fn respond(client: &Client, token: &str, path: &str, request: &Request) -> Result {
    let answer = match path {
        "token/lookup-self" => {
            let data = json!({
                "accessor": "", "creation_time": 0, "creation_ttl": LEASE_S,
                "display_name": format!("app:{}", client.id().id()), "entity_id": "",
                "expire_time": null, "explicit_max_ttl": 0, "id": token, "meta": null,
                "num_uses": 0, "orphan": false, "path": "auth/token/create", "policies": POLICIES,
                "renewable": true, "ttl": LEASE_S, "type": "service",
            });
            Answer::new("token", &data)
        }
        "token/renew-self" => {
            request.require(Operation::Write)?;
            let requested = request.fields.seconds("increment")?.filter(|it| *it > 0);
            Answer::new("token", &Value::Null).with_auth(json!({
                "client_token": token, "accessor": "", "policies": POLICIES,
                "token_policies": POLICIES, "metadata": null,
                "lease_duration": requested.unwrap_or(LEASE_S), "renewable": true, "entity_id": "",
                "token_type": "service", "orphan": false, "mfa_requirement": null, "num_uses": 0,
            }))
        }
        "token/create" => {
            let remedy = "the agent has one token; in Terraform, set skip_child_token = true";
            return Err(Refusal::unknown_path(remedy));
        }
        _ => {
            let remedy = "the agent has no logins and one token, which is in its token file";
            return Err(Refusal::unknown_path(remedy));
        }
    };
    confirm_identity(client).await?;
    answer.ok()
}

const POLICIES: [&str; 1] = ["default"];

/// Given a token without a lease, Vault Agent logs in again every second.
const LEASE_S: u64 = 86_400;
