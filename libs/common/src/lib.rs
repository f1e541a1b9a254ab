//! What nodes, gateways and the client library share: errors, identities, TLS, flow policies.
//!
//! A closed list of modules, which `tidy` holds: what only one crate needs stays in that crate.

pub mod address;
pub mod archive_read;
pub mod backoff;
pub mod case_id;
pub mod confirmed_time;
pub mod crypto_provider;
pub mod dates;
pub mod decision;
pub mod document;
pub mod error;
#[cfg(feature = "flow-policy")]
pub mod flow_policy;
#[cfg(feature = "flow-policy")]
pub mod flow_policy_end;
pub mod generation;
pub mod identity;
pub mod ids;
pub mod join;
pub mod limiter;
pub mod networks;
pub mod operator_role;
#[cfg(feature = "pages")]
pub mod page_server;
pub mod reason;
pub mod route;
pub mod secret;
pub mod signature;
pub mod status;
#[cfg(any(test, feature = "testing"))]
pub mod testing;
#[cfg(feature = "time")]
pub mod time;
pub mod tls;
