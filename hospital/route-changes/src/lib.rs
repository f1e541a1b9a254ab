//! Plans changes of routes and services, stores them, and waits until the gateways have applied
//! them. Nothing here prints or asks. What needs no cluster is in `routes`.
//!
//! # Where to change what
//!
//! * A change of one route or service: `edit.rs`
//! * A file of routes: `import/`
//! * The check of bounds before a change is stored: `precheck.rs`
//! * Storing a change, and waiting for the gateways: `rollout.rs`
//! * Rules for routes, learned from what devices have sent: `learned.rs`

pub mod boxes;
pub mod contained;
pub mod edit;
pub mod exposed;
pub mod firewall;
pub mod import;
pub mod learned;
pub mod lookup;
pub mod outdated;
pub mod precheck;
pub mod reverse;
pub mod rollout;
