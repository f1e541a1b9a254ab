//! The command-line tool of Ward, as a library so that it can be tested and linked.
//!
//! A command goes from `commands` (one file or folder a noun: arguments, work, text) through
//! `kms_client` to `output`. A command uses no other one: what several need is a module here.
//! `stack` runs everything on one machine, `host` makes the files of a node or gateway on its own
//! host, `demo` shows it all.
//!
//! # Where to change what
//!
//! Help, input and output:
//!
//! * A command's options, help and output: its noun's file or folder in `commands/`
//! * The groups of `--help`: `help/overview.rs`
//! * Its examples: `help/examples.txt`
//! * Answers to wrong guesses: `help/guesses.rs`
//! * Printing: `output.rs`
//! * Terminal or pipe, and colours: `screen.rs`
//! * The progress line: `progress.rs`
//! * Tables: `text.rs`
//! * Fitting a table to the terminal's width: `table_layout.rs`
//! * The order and count of lists: `listing.rs`
//! * Times that people type: `time.rs`
//! * The options of imports and exports: `table_file.rs`
//!
//! Running and installing:
//!
//! * `ward up`: `stack/`
//! * `ward init`, `ward token` and `ward enroll`: `commands/join/`
//! * `ward init --restore`: `commands/backups/restore.rs`
//! * The first node of a cluster: `first_node.rs`
//! * The settings files that these commands write: `host/`
//! * Loading firewall rules: `host/firewall/`
//! * What a box takes over from its uplink: `host/box_ports.rs`
//! * Its files for systemd-networkd: `host/box_files.rs`; its rules: `host/firewall/bridge.rs`
//! * The rules that watch a router or a mirror port: `host/discovery_rules.rs`
//! * The checks of `--check` and `ward doctor`: `checks/`
//!
//! Others:
//!
//! * Which identity a command uses: `client.rs`
//! * An operator's key under a passphrase or in a token: `protected_key/`
//! * `ward ca`: `commands/authorities/`; `ward service`: `commands/routes/services.rs`
//! * The routes of `ward up --route` and of settings files, in lists: `file_routes.rs`
//! * `ward provider`: `commands/login/provider.rs`
//! * `ward device reconcile`: `commands/devices/report.rs`
//! * `ward cluster revoke-gateway` and `confirm-gateway-off`: `gateway_revocation.rs`
//! * Which audit logs a command reads: `audit_logs.rs`
//! * A router that follows the segments: `commands/segments/follow.rs`
//! * A RADIUS host that follows the VLANs: `radius/`; what both followers share: `following.rs`
//! * Importing scans and sensors' logs: `sightings/`; following a log: `sightings/follow.rs`
//! * The agent's options and token file: `commands/agent/`
//! * The demo: `demo/`
//! * The checks and notes of a containment: `containment/`

mod allowed_texts;
mod archive_location;
mod arguments;
mod audit_logs;
mod backup_file;
mod backup_wait;
mod checks;
mod client;
mod cluster_file;
mod commands;
mod confirm;
mod containment;
mod context;
mod critical_devices;
mod cut_off;
#[cfg(feature = "demo")]
mod demo;
mod dialog;
mod disk_lines;
mod duration;
mod error;
mod field_options;
mod file_routes;
mod first_node;
mod following;
mod gateway_revocation;
mod gateway_socket;
mod grant;
mod help;
mod hidden_input;
mod host;
mod key_limit;
mod known_authorities;
mod known_device;
mod known_services;
pub(crate) mod layout;
mod listing;
mod local_order_text;
mod lockout_option;
mod login_folder;
mod loopback_console;
mod new_policy;
mod node_names;
mod notices;
mod offline_allowance;
mod out_file;
mod output;
mod plain_text_end;
pub(crate) mod ports;
mod progress;
mod protected_key;
mod radius;
mod receiver_tls;
mod report;
mod report_file;
mod reverse_routes;
mod roles;
mod rollout;
mod route;
mod route_delivery;
mod runtime;
mod screen;
mod security_warnings;
mod serve_arguments;
mod sha256;
mod shares;
mod sightings;
mod stack;
mod table_file;
mod table_layout;
mod taxii;
mod terminal;
mod text;
mod time;
mod versioned;

use std::process::ExitCode;

/// Runs the command that was typed, and answers with the exit code of the contract: 0 when it
/// worked, 1 with one line `error[REASON]: …`, 2 when it was used wrongly, 10 with such a line from
/// a node that was removed from its cluster.
pub fn main() -> ExitCode {
    // Started through /proc/self/exe, a child would be listed as `exe`.
    drop(std::fs::write("/proc/self/comm", "ward"));
    let warnings = sys::harden::process();
    let cli = match commands::Cli::read(std::env::args_os()) {
        Ok(cli) => cli,
        Err(refusal) => return output::print_usage_error(&refusal),
    };
    if cli.global.format() == output::Format::Text {
        screen::detect();
    }
    protected_key::enable(cli.global.passphrase_file.clone());
    let done = if cli.verb.serves() {
        commands::run(cli, &warnings)
    } else {
        if screen::get().is_some() {
            inventory::phrases::show_whole_times();
        }
        progress::around(|| commands::run(cli, &warnings))
    };
    match done {
        Ok(()) => ExitCode::SUCCESS,
        Err(failure) => {
            output::print_failure(&failure);
            failure.exit_code()
        }
    }
}
