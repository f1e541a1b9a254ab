//! Routes and services (ADR 0052): their types, their checks, and the policies for flows. The tool,
//! the nodes and the gateways all use this crate, so that they agree on what a valid route is.
#![warn(missing_docs)]

#[cfg(feature = "flow-policy")]
pub mod flow_policy;
#[cfg(feature = "flow-policy")]
pub mod flow_policy_end;
mod graph;
mod route;

pub use self::graph::RouteGraph;
pub use self::route::*;
