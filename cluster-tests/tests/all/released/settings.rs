//! Settings files with every released key are understood. Nothing that they name is opened.

use gateway_proxy::config::LoadedConfig;
use kms_server::config::{Config, ConfigFile};

use crate::released::file;

#[test]
fn settings_of_gateways_are_understood() {
    for name in [
        "settings/edge.toml",
        "settings/core.toml",
        "741cdddd/settings/edge.toml",
        "741cdddd/settings/core.toml",
        "a86ed214/settings/edge.toml",
        "a86ed214/settings/box.toml",
        "a86ed214/settings/core.toml",
        "66aa8d31/settings/edge.toml",
        "66aa8d31/settings/core.toml",
    ] {
        if let Err(problems) = LoadedConfig::load(&file(name)) {
            panic!("{name}: {problems}");
        }
    }
}

#[test]
fn settings_of_nodes_are_understood() {
    for name in [
        "settings/node.toml",
        "741cdddd/settings/node.toml",
        "741cdddd/settings/node-s3.toml",
        "a86ed214/settings/node.toml",
        "66aa8d31/settings/node.toml",
    ] {
        let settings = ConfigFile::load(&file(name)).expect("it is understood");
        let problems = Config::problems(&settings);
        assert!(problems.is_empty(), "{name}: {problems:?}");
    }
}

#[test]
fn settings_of_the_collector_are_understood() {
    for (name, destinations) in [
        ("741cdddd/settings/collector.toml", 3),
        ("a86ed214/settings/collector.toml", 1),
    ] {
        let settings = collector::Config::load(&file(name)).expect("it is understood");
        assert_eq!(settings.siem.len(), destinations, "{name}");
    }
}
