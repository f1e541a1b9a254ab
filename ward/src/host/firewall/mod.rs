//! The firewall rules of a gateway's host: as a script, in the kernel, and loaded as routes change
//! (ADR 0030). And those of a router that follows the segments.

mod backstop;
mod bridge;
mod cables;
mod delivery;
mod kernel;
mod loader;
mod port_audit;
mod port_table;
mod resets;
mod script;
mod segment_table;
mod uplink;

pub(crate) use bridge::{GROUP_FORWARD_MASK, script as box_script};
pub(crate) use loader::Loader;
pub(crate) use port_table::PortTable;
pub(crate) use resets::Resets;
pub(crate) use script::recording_script;
pub(crate) use segment_table::SegmentTable;
pub(crate) use uplink::UplinkMonitor;
