//! Ward's use of the operating system: wiping allocator, process hardening, clocks, owned tasks,
//! durable files, reserved ports, logs, shutdown and readiness.
//!
//! The one crate of the workspace with `unsafe` code, in [`alloc`], [`connect`],
//! [`descriptor_table`], [`ethernet`], [`huge_page`], `isolation`, [`page_cache`], [`scheduling`],
//! [`tcp`] and [`udp`] alone. Every other crate takes the time, its tasks and its files from here,
//! so that a wrong clock can be tested and every task has a name.
//!
//! # Where to change what
//!
//! * Files that survive a power cut: `file.rs`
//! * Syncs, and what follows a failed one: `durable.rs`
//! * Large files that are written once: `append_file.rs`, `huge_page.rs`, `page_cache.rs`
//! * Free space, and the reserve for a full disk: `disk/`
//! * Calls on a disk or share that may hang: `store_thread.rs`, `descriptor_table.rs`,
//!   `process_table.rs`
//! * Files that others must not read: `private_file.rs`
//! * The owner of what root creates: `owner.rs`
//! * Memory for payloads, and when it is wiped: `buffer.rs`
//! * Escaping for terminals: `terminal.rs`

pub mod alloc;
pub mod append_file;
pub mod buffer;
pub mod clock;
pub mod connect;
pub mod crash;
pub mod descriptor_table;
pub mod disk;
pub mod durable;
pub mod ethernet;
pub mod file;
pub mod harden;
pub mod huge_page;
mod isolation;
pub mod log;
pub mod memory;
pub mod notify;
pub mod owner;
pub mod page_cache;
pub mod port;
pub mod private_file;
pub mod process_table;
pub mod program;
pub mod removal;
pub mod scheduling;
pub mod shutdown;
pub mod store_thread;
pub mod task;
pub mod tcp;
pub mod terminal;
pub mod text;
pub mod udp;
pub mod unix_socket;
