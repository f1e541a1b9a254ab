//! Tells the settings files of gateways and collectors from those of nodes.

use std::path::Path;

/// Only a gateway has a role.
pub(crate) fn is_gateway(config: &Path) -> bool {
    let text = sys::text::read(config).unwrap_or_default();
    text.lines()
        .any(|line| line.trim_start().starts_with("role"))
}

/// A node's `listen` is a table.
pub(crate) fn is_collector(config: &Path) -> bool {
    let table = sys::text::read(config)
        .unwrap_or_default()
        .parse::<toml::Table>();
    table.is_ok_and(|table| table.get("listen").is_some_and(toml::Value::is_str))
}
