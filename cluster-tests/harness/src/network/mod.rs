//! The network between processes: relays that inject faults, captures, and namespaces that stand
//! for hosts.

pub mod capture;
pub mod faulty_link;
pub mod namespaces;
pub mod relay;
pub mod socket_owner;
