//! Settings files with every released key are understood. Nothing that they name is opened.

use gateway_proxy::config::LoadedConfig;
use kms_server::config::{Config, ConfigFile};

use crate::released::file;

#[test]
fn settings_of_gateways_are_understood() {
    for name in ["settings/edge.toml", "settings/core.toml"] {
        if let Err(problems) = LoadedConfig::load(&file(name)) {
            panic!("{name}: {problems}");
        }
    }
}

#[test]
fn settings_of_nodes_are_understood() {
    let settings = ConfigFile::load(&file("settings/node.toml")).expect("it is understood");
    let problems = Config::problems(&settings);
    assert!(problems.is_empty(), "{problems:?}");
}
