//! The gRPC API, with a file or folder of handlers for each noun.
//!
//! A request passes [`server`], [`middleware`], its row in [`verbs`], and its handler. A handler
//! takes a [`request::RequestContext`] and the decoded message. It fails with an
//! [`error::ApiError`], which `wire_error` turns into a gRPC status.

mod access;
mod app_hosts;
pub(crate) mod approval_draft;
mod approvals;
pub(crate) mod audit;
mod authorities;
pub(crate) mod backup_guard;
pub(crate) mod backup_schedule;
pub(crate) mod backups;
pub(crate) mod caller;
mod chains;
pub(crate) mod cluster;
pub(crate) mod context;
mod convert;
mod crypto;
pub(crate) mod destructions;
mod devices;
pub(crate) mod documents;
pub(crate) mod error;
pub(crate) mod execute_forwarded;
mod explicit_grants;
pub(crate) mod folder_secrets;
pub(crate) mod forward;
pub(crate) mod forwarded_write;
pub(crate) mod gateways;
mod grpc_errors;
pub(crate) mod health;
pub(crate) mod identities;
mod key_lookup;
pub(crate) mod key_peers;
pub(crate) mod key_ring_change;
pub(crate) mod keys;
mod lockout_guard;
mod logins;
mod lost;
mod member_pace;
mod member_scope;
mod middleware;
pub(crate) mod node_backups;
pub(crate) mod node_checks;
pub(crate) mod node_clients;
pub(crate) mod node_keys;
mod page;
mod policies;
pub(crate) mod policy_refresh;
mod port_rules;
mod propose;
pub(crate) mod provider_keys;
mod quotas;
pub(crate) mod recent_readers;
pub(crate) mod refusals;
pub(crate) mod refused_calls;
pub(crate) mod request;
pub(crate) mod request_limits;
pub(crate) mod retention;
pub(crate) mod rewraps;
mod route_entries;
mod routes;
mod seals;
pub(crate) mod secret_locks;
pub(crate) mod secrets;
pub(crate) mod server;
mod session_principal;
mod special_case;
mod unknown;
pub(crate) mod unseal;
mod verb_modes;
mod verb_service;
pub(crate) mod verbs;
mod wire_error;
pub(crate) mod write_tasks;

pub(crate) use approval_draft::ApprovableRequest;
