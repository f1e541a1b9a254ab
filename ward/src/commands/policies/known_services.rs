//! Whether the services of a `--level restrict` are there.
//!
//! The cluster does not know what services are called: each core's gateway.toml names its own. A
//! name that none has keeps nothing open, so that restricting to it cuts the device off. In a data
//! directory of `ward up` the only core's file is at hand.

use std::path::Path;

use gateway_proxy::config::file::ConfigFile;
use kms_server::nearest::nearest;
use kms_server::policy::{Named, PolicySet, PolicyText};

use crate::arguments::GlobalOptions;
use crate::cluster_file::ClusterFile;
use crate::output::print_note;

/// Warns of requested services that match nothing, as far as that is known here; this never blocks
/// an order in an emergency.
pub(crate) fn check(global: &GlobalOptions, device_id: &str, requested: &[String]) {
    let Some(first) = requested.first() else {
        return;
    };
    let Some(served) = served(&global.data_dir, device_id) else {
        print_note(format_args!(
            "A service is called what its core's gateway.toml names it; the cluster cannot tell \
             whether one is called `{first}`. A name that no core has keeps nothing open."
        ));
        return;
    };
    let reaches = match served.as_slice() {
        [] => "the device has none".to_owned(),
        _ => format!("the device has {}", served.join(", ")),
    };
    for unknown in requested.iter().filter(|service| !served.contains(service)) {
        print_note(format_args!(
            "The core here has no `{unknown}` for {device_id}, so that it keeps nothing open: \
             {reaches}."
        ));
    }
}

/// What the settings of gateways say of a flow that policies permit: they decide it besides.
pub(super) fn settings_of(global: &GlobalOptions, device_id: &str, service: &str) -> String {
    match served(&global.data_dir, device_id) {
        Some(served) if served.iter().any(|it| it == service) => {
            format!("the settings of the core here open {service} to {device_id} too")
        }
        Some(_) => format!(
            "the core here denies it all the same: it opens {service} to {device_id} only with \
             {device_id} in `devices` of its [[service]], or in a [[reverse_listener]]"
        ),
        None => format!(
            "a core denies it all the same unless its gateway.toml has {device_id} in `devices` of \
             the [[service]] {service}, or in a [[reverse_listener]]"
        ),
    }
}

/// Says which services a policy names that the core here does not have. They are gateways' own, so
/// that the cluster does not know them.
pub(super) fn check_policy(global: &GlobalOptions, text: &str) {
    let text = PolicyText { name: "", text };
    let Ok(set) = PolicySet::with(&[text], 0) else {
        return;
    };
    let Some(core) = core(&global.data_dir) else {
        return;
    };
    let listeners = core.reverse_listeners.iter().map(|it| &*it.service);
    let known = core.services.iter().map(|it| &*it.name).chain(listeners);
    let known: Vec<_> = known.collect();
    for Named { id, .. } in set.named().iter().filter(|named| named.kind == "Service") {
        if !known.contains(&&**id) {
            let meant = nearest(id, known.iter().copied());
            let meant = meant.map(|name| format!("; did you mean {name}?"));
            let meant = meant.unwrap_or_default();
            print_note(format_args!(
                "warning: the core here has no service {id}{meant}"
            ));
        }
    }
}

/// What the core of this data directory has for the device; `None` when the directory is not one
/// of `ward up`.
fn served(dir: &Path, device_id: &str) -> Option<Vec<String>> {
    core(dir).map(|core| of_device(core, device_id))
}

/// The settings of the core of this data directory; `None` when it is not one of `ward up`.
fn core(dir: &Path) -> Option<ConfigFile> {
    ClusterFile::load(&dir.join("cluster.toml")).ok()??;
    ConfigFile::load(&dir.join("core").join("gateway.toml")).ok()
}

/// What the device may reach, and by what it may be reached.
fn of_device(core: ConfigFile, device_id: &str) -> Vec<String> {
    let services = core.services.into_iter();
    let reaches = services.filter(|service| service.devices.iter().any(|it| it == device_id));
    let listeners = core.reverse_listeners.into_iter();
    let reached_by = listeners.filter(|listener| listener.device == device_id);
    let names = reaches.map(|service| service.name);
    names
        .chain(reached_by.map(|listener| listener.service))
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn both_ways_of_a_device_have_names() {
        let core = r#"
            id = "core"
            role = "core"
            identity_dir = "/i"
            state_dir = "/s"
            ops = { listen = "127.0.0.1:1" }
            service = [
                { name = "pacs", protocol = "dicom", upstream = "h:1", devices = ["ct-1"] },
                { name = "ehr", protocol = "hl7", upstream = "h:2", devices = ["mon-1"] },
            ]
            [[reverse_listener]]
            device = "ct-1"
            protocol = "dicom"
            listen = "127.0.0.1:2"
            service = "ct-back"
            [[reverse_listener]]
            device = "mr-1"
            protocol = "dicom"
            listen = "127.0.0.1:3"
            service = "mr-back"
        "#;
        let core: ConfigFile = toml::from_str(core).unwrap();
        assert_eq!(of_device(core, "ct-1"), ["pacs", "ct-back"]);
    }
}
