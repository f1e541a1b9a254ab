//! What runs on a host of the hospital's FreeRADIUS server (ADR 0122).
//!
//! * The files that connect FreeRADIUS to Ward: `setup.rs`, and `deploy/freeradius/`
//! * The settings: `settings.rs`
//! * The follower's tasks: `follow.rs`, `cluster.rs`; what it remembers: `state.rs`
//! * The text of the entries: `entries.rs`
//! * Checking, reloading and querying FreeRADIUS: `server.rs`
//! * The progress of quarantines: `orders.rs`; the requests to switches: `switch.rs`
//! * Reading accounting: `accounting.rs`
//! * RADIUS on the wire: `packet.rs`, `exchange.rs`

mod accounting;
mod cluster;
mod entries;
mod exchange;
mod follow;
mod orders;
mod packet;
mod server;
mod settings;
mod setup;
mod state;
mod switch;

pub(crate) use follow::follow;
pub(crate) use settings::Folder;
pub(crate) use setup::install;
