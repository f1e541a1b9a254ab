//! Real processes and real faults: fixtures, scenarios and attacks for the whole stack.
//!
//! [`process`] starts programs and waits for them, [`network`] relays and captures their traffic.
//! [`stack`] is a whole `ward up`, [`cluster`] single KMS nodes with injected faults, [`site`] such
//! a cluster with gateways, [`hosts`] the hosts of the documentation; [`peers`] are the devices and
//! servers around them. [`scenario`] uses all of these at any size: the tests run them small, `just
//! scenario` large. [`history`] checks the answers that clients got, [`attack`] sends what broke
//! other systems.

pub mod attack;
pub mod cluster;
mod console;
pub mod history;
pub mod hosts;
pub mod network;
pub mod peers;
pub mod process;
pub mod scenario;
pub mod site;
pub mod stack;
pub mod statistics;
