//! The descriptions of mounts below `sys/`, by which clients find the version of KV.

use serde_json::{Map, Value, json};

use crate::mounts::{Engine, Mount, Mounts};
use crate::request::{Operation, Request};
use crate::response::{Answer, Refusal, Result};

pub(crate) fn respond(mounts: &Mounts, path: &str, request: &Request) -> Result {
    let path = path.trim_end_matches('/');
    if let Some(path) = path.strip_prefix("internal/ui/mounts/") {
        request.require(Operation::Read)?;
        let found = mounts.find(path);
        let (mount, _) = found.ok_or_else(|| Refusal::denied(&mounts.remedy()))?;
        let mut data = described(mount);
        data["path"] = format!("{}/", mount.path).into();
        return Answer::new("", &data).ok();
    }
    if path != "mounts" && !path.starts_with("mounts/") {
        let remedy =
            "below sys/ the agent serves only health, init, seal-status, leader and mounts";
        return Err(Refusal::unknown_path(remedy));
    }
    if request.operation != Operation::Read {
        let remedy = "name it with --transit or --kv when you start the agent";
        return Err(Refusal::unsupported("changing a mount", remedy));
    }
    let data = match path.strip_prefix("mounts/") {
        None => {
            let entry = |mount: &Mount| (format!("{}/", mount.path), described(mount));
            Value::Object(mounts.all().iter().map(entry).collect::<Map<_, _>>())
        }
        Some(path) => match mounts.find(path) {
            Some((mount, "")) => described(mount),
            Some((mount, "tune")) => tuning(mount),
            Some(_) | None => return Err(Refusal::invalid(mounts.remedy())),
        },
    };
    Answer::new("system", &data).with_data_at_top_level().ok()
}

fn described(mount: &Mount) -> Value {
    let (name, options) = match mount.engine {
        Engine::Transit => ("transit", json!({})),
        Engine::Kv => ("kv", json!({ "version": "2" })),
    };
    json!({
        "accessor": format!("{name}_{}", mount.path),
        "config": { "default_lease_ttl": 0, "force_no_cache": false, "max_lease_ttl": 0 },
        "deprecation_status": "supported", "description": description(mount),
        "external_entropy_access": false, "local": false, "options": options,
        "plugin_version": "", "running_plugin_version": "", "running_sha256": "",
        "seal_wrap": false, "type": name, "uuid": "",
    })
}

fn tuning(mount: &Mount) -> Value {
    let mut data = json!({
        "default_lease_ttl": 0, "description": description(mount), "force_no_cache": false,
        "max_lease_ttl": 0,
    });
    if mount.engine == Engine::Kv {
        data["options"] = json!({ "version": "2" });
    }
    data
}

fn description(mount: &Mount) -> String {
    match mount.engine {
        Engine::Transit => format!("Ward's keys below {}", mount.prefix),
        Engine::Kv => format!("Ward's secrets below {}", mount.prefix),
    }
}
