//! What a restore of the cluster changed at this gateway. Nobody else may know it any more, so it
//! is saved, and `ward gateway status` shows it until an operator deletes the file.

use std::collections::BTreeMap;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::{Mutex, PoisonError};

use common::generation::Generation;
use common::ids::DeviceId;
use common::offline_allowance::NO_LIMIT;
use kms_client::model::ContainLevel;
use routes::EntryName;
use serde_json::json;

use crate::admission::ContainmentState;
use crate::config::merge::Entries;

#[must_use]
pub fn path(state_dir: &Path) -> PathBuf {
    state_dir.join("undone.txt")
}

/// Its lines; none where there is no file.
pub fn load(state_dir: &Path) -> io::Result<Vec<String>> {
    match std::fs::read_to_string(path(state_dir)) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(Vec::new()),
        text => Ok(text?.lines().map(str::to_owned).collect()),
    }
}

/// Logs differences, and adds them to the file.
pub(crate) fn record(state_dir: &Path, generation: Generation, differences: &[String]) {
    // Routes and orders arrive in different tasks.
    static WRITING: Mutex<()> = Mutex::new(());
    if differences.is_empty() {
        return;
    }
    for difference in differences {
        tracing::warn!(%generation, difference, "the restore of the cluster undid a change");
    }
    let _writing = WRITING.lock().unwrap_or_else(PoisonError::into_inner);
    let saved = load(state_dir).and_then(|mut lines| {
        lines.extend(
            differences
                .iter()
                .map(|it| format!("generation {generation}: {it}")),
        );
        // Both processes of an upgrade find the same.
        lines.sort();
        lines.dedup();
        sys::file::write_atomic(
            &path(state_dir),
            (lines.join("\n") + "\n").as_bytes(),
            0o600,
        )
    });
    if let Err(error) = saved {
        tracing::error!(%error, "what the restore undid is only in this log; check the disk");
    }
}

/// How a device differs in the restored cluster, if it does.
pub(crate) fn of_device(
    device: &DeviceId,
    before: &ContainmentState,
    now: Option<&ContainmentState>,
) -> Option<String> {
    let is_unchanged = now.is_some_and(|now| {
        now.level == before.level
            && (now.level == ContainLevel::None || now.services == before.services)
            && now.gateway == before.gateway
            && now.allowance.as_secs() == before.allowance.as_secs()
    });
    if is_unchanged {
        return None;
    }

    let describe = |state: &ContainmentState| {
        let order = if state.level == ContainLevel::None {
            "not contained".to_owned()
        } else {
            format!(
                "at level {} {}",
                state.level.as_str(),
                state.services.join(" ")
            )
        };
        let allowance = match state.allowance {
            NO_LIMIT => "none".to_owned(),
            limit => format!("{} s", limit.as_secs()),
        };
        let edge = state.gateway.as_deref().unwrap_or("any edge");
        format!(
            "{} ({edge}, offline allowance {allowance})",
            order.trim_end()
        )
    };
    let before = describe(before);
    let now = now.map_or_else(|| "not enrolled".to_owned(), describe);
    Some(format!("device {device} was {before}, and is {now}"))
}

/// How routes and services differ, each with all its fields, so that it can be entered again.
pub(crate) fn of_routes(before: &Entries, now: &Entries) -> Vec<String> {
    let by_name = |entries: &Entries| -> BTreeMap<_, _> {
        let routes = entries
            .routes
            .iter()
            .map(|it| (it.route.name(), json!(it.route)));
        let services = entries.services.iter();
        let reverse = entries.reverse_routes.iter();
        routes
            .chain(reverse.map(|it| (it.name(), json!(it))))
            .chain(services.map(|it| (EntryName::Service(it.name.clone()), json!(it))))
            .collect()
    };
    let mut now = by_name(now);
    let mut differences = Vec::new();
    for (name, before) in by_name(before) {
        match now.remove(&name) {
            None => differences.push(format!("{name} is missing, and was {before}")),
            Some(now) if now != before => {
                differences.push(format!("{name} differs, and was {before}"))
            }
            Some(_) => {}
        }
    }
    differences.extend(
        now.keys()
            .map(|name| format!("{name} exists, and did not before")),
    );
    differences
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn missing_changed_and_returned_routes_are_named_and_saved_once() {
        let entries = |routes: [(&str, u16); 3]| {
            let routes = routes.map(|(device, port)| {
                json!({"route": {"device": device, "service": "emr", "protocol": "hl7",
                    "edge": "edge", "listen": format!("10.0.0.1:{port}"), "from": ["any"]}})
            });
            serde_json::from_value(json!({"routes": routes, "services": []})).unwrap()
        };
        let before = entries([("added", 1), ("changed", 2), ("same", 3)]);
        let now = entries([("changed", 4), ("removed", 5), ("same", 3)]);
        let dir = tempfile::tempdir().unwrap();
        for _ in 0..2 {
            record(dir.path(), Generation::new(2), &of_routes(&before, &now));
        }
        let lines = load(dir.path()).unwrap();
        let expected = [
            ["added", "is missing", "10.0.0.1:1"],
            ["changed", "differs", "10.0.0.1:2"],
            ["removed", "exists", "generation 2"],
        ];
        assert_eq!(lines.len(), expected.len(), "{lines:?}");
        for (line, parts) in lines.iter().zip(expected) {
            assert!(parts.iter().all(|part| line.contains(part)), "{line}");
        }
    }
}
