//! What the hospitals on loopback share: the settings of their node, and their gateways' enrolment.

use std::fs;
use std::path::Path;

use crate::process::files::create_private_folder;
use crate::process::ports::{free_address, free_addresses};
use crate::process::tool::Tool;
use crate::site::settings;

/// They end with the table `[backup]`.
pub(super) fn node_settings(home: &str, seal: &str, backups: &str) -> String {
    let [api, peer, join, ops] = free_addresses();

    format!(
        "data_dir = '{home}'\n\
         [listen]\napi = '{api}'\npeer = '{peer}'\njoin = '{join}'\nops = '{ops}'\n\
         [seal.file]\npath = '{seal}'\n{}",
        backup_settings(backups)
    )
}

pub(super) fn backup_settings(folder: &str) -> String {
    format!("[backup]\nfolder = '{folder}'\nincrement_seconds = 1\n")
}

/// Its role is also its id. Its settings are `gateway.toml` in `home`.
pub(super) fn install_gateway(tool: &Tool, home: &str, role: &str, tables: &str) {
    let text = settings::gateway(home, role, role, free_address(), tables);

    create_private_folder(Path::new(home));
    fs::write(format!("{home}/gateway.toml"), text).expect("a file");

    tool.enroll(
        &["--role", role, "--id", role],
        &["--role", role, "--out", home],
    );
}
