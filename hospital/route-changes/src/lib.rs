//! Plans changes of routes and services, stores them, and waits until the gateways have applied
//! them. Nothing here prints or asks. What needs no cluster is in `routes`.

pub mod boxes;
pub mod contained;
pub mod edit;
pub mod firewall;
pub mod import;
pub mod learned;
pub mod lookup;
pub mod outdated;
pub mod precheck;
pub mod reverse;
pub mod rollout;
