//! Nodes in this process, real listeners, the real client.
//!
//! `harness` makes clusters; each other file shows one side of a node's behaviour.

#![expect(clippy::unwrap_used, reason = "a test that cannot go on has failed")]

mod access;
mod alias_rights;
mod aliases;
mod anchors;
mod app_hosts;
mod applications;
mod approvals;
mod archive_reads;
mod audit;
mod authorities;
mod backup_guard;
mod backups;
mod batch;
mod bindings;
mod clones;
mod console_links;
mod containment;
mod containment_waits;
mod destruction;
mod device_lifecycle;
mod documents;
mod early_records;
mod flow_policies;
mod groups;
mod hardening;
mod harness;
mod health;
mod imports;
mod incarnations;
mod key_streams;
mod local_orders;
mod login_provider;
mod logins;
mod matrix;
mod one_node;
mod paths;
mod quotas;
mod reasons;
mod recovery;
mod reflection;
mod refusals;
mod register;
mod reported_orders;
mod restore;
mod reverse_routes;
mod rewraps;
mod roles;
mod routes;
mod sealed;
mod seals;
mod secret_access;
mod secrets;
mod server_names;
mod signatures;
mod three_nodes;
mod transfer;
mod unauthenticated;
mod versions;
