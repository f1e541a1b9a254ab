//! End-to-end tests of the tool: real processes, real files, real signals.
//!
//! One module per subject; `harness` starts `ward up` and runs verbs, `servers` are the core's
//! upstreams.

#![expect(
    clippy::unwrap_used,
    clippy::print_stderr,
    reason = "a test that panics has failed, and says why"
)]

mod advisory_check;
mod agent;
mod alarms;
mod anchors;
mod approvals;
mod archive;
mod archive_clock;
mod archive_completeness;
mod archive_queries;
mod archive_search;
mod audit;
mod backup;
mod backup_forks;
mod backup_rollback;
mod backup_site;
mod cases_calls;
mod cases_commands;
mod cases_indicators;
mod cases_patients;
mod cases_report;
mod cases_response;
mod cases_share;
mod clocks;
mod collector;
mod console;
mod contain;
mod crypt;
#[cfg(feature = "demo")]
mod delivery;
mod demo;
mod destruction;
mod devices;
mod faults;
mod feeds;
mod findings;
mod findings_queue;
mod firmware;
mod flow_policies;
mod followed_logs;
mod forgery;
mod full_disk;
mod gateways;
mod hanging_share;
mod hardening;
mod harness;
mod hosts;
mod hygiene;
mod identities;
mod imports;
mod incarnations;
mod inventory;
mod inventory_observed;
mod keys;
mod languages;
mod lifecycle;
mod local_orders;
mod medallion;
mod membership;
mod memory;
mod mistyped;
mod monitoring;
mod nodes;
mod offline_allowance;
mod paths;
mod plain_text;
mod policies;
mod program;
mod questions;
mod quotas;
mod readers;
mod readiness;
mod refusals;
mod register;
mod register_copies;
mod released;
mod released_holds;
mod released_readers;
mod replace;
mod replaced_edge;
mod replay;
mod reverse_routes;
mod rewrap;
mod rotation;
mod routes;
mod rule_audit;
mod seals;
mod second;
mod second_identity;
mod secrets;
mod servers;
mod service_check;
mod several_archives;
mod sign;
mod state_folder;
mod store;
mod sudo;
mod talk;
mod terminal;
mod test_message;
mod three_nodes;
mod typing;
mod udp;
mod up_hardened;
mod up_routes;
mod upgrade;
mod wall_clock;
mod wiping;
