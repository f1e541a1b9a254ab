//! Routes and services (ADR 0052): their types, their checks, and the policies for flows. The tool,
//! the nodes and the gateways all use this crate, so that they agree on what a valid route is.
//!
//! # Where to change what
//!
//! * Whether one route or service is valid: `check/`
//! * Values as people type them: `values.rs`
//! * The fields by name, as in CSV: `fields.rs`
//! * Routes that lead back to themselves: `graph.rs`
//! * Routes from the network to a server on loopback: `loopback.rs`
//! * Whether a route delivers, as gateways and nodes report it: `delivery.rs`
//! * The reasons of a gateway's faults: `faults.rs`
//! * Which services the policies let a device reach: `flow_policy.rs`

mod allow_mode;
#[cfg(feature = "checks")]
pub mod check;
pub mod delivery;
mod faults;
#[cfg(feature = "checks")]
pub mod fields;
#[cfg(feature = "flow-policy")]
#[warn(missing_docs)]
pub mod flow_policy;
#[cfg(feature = "flow-policy")]
pub mod flow_policy_end;
mod graph;
#[cfg(feature = "checks")]
pub mod loopback;
#[warn(missing_docs)]
mod reverse;
#[warn(missing_docs)]
mod route;
#[cfg(feature = "checks")]
pub mod values;

pub use self::allow_mode::{AllowMode, RulesDigest};
pub use self::faults::*;
pub use self::graph::RouteGraph;
pub use self::reverse::ReverseRoute;
pub use self::route::*;
